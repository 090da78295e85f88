//! Requests of clients, their responses and their timeouts.

use super::{Clients, Cluster, Reminder, Request, Role, Waits, Worker};
use crate::time::{Duration, Instant};
use crate::workbench::cluster::{Breach, Response};
use crate::workbench::history::Outcome;
use crate::workbench::workload::{CallFailure, MalformedReply, Rpc};

/// Maximum time from the start of the nodes to their responses to the setup request, if they lack processor time.
const SETUP_WITHIN: Duration = Duration::from_secs(60);

impl Clients {
    /// Sends a request of an operation and starts its timeout.
    pub(super) fn ask(
        &mut self,
        cluster: &mut Cluster,
        place: usize,
        invocation: usize,
        rpc: &'static Rpc,
        members: &[u8],
    ) {
        let timeout = cluster.remind(cluster.now + self.patience, Reminder::Timeout(place));
        let worker = &mut self.workers[place];
        let msg_id = worker.next_msg_id;
        worker.next_msg_id += 1;
        worker.waits = Some(Waits { msg_id, rpc, timeout, invocation });
        cluster.request(worker.number, worker.node, msg_id, rpc.request, members);
    }

    /// Sends a node the setup request of the workload, from a new client.
    pub(super) fn set_up(&mut self, cluster: &mut Cluster, node: usize) {
        if let Some(Request { rpc, members }) = self.setup.take() {
            let client = self.open(cluster, Role::Setup(node));
            cluster.request(client, node, 1, rpc.request, &members);
            self.setup = Some(Request { rpc, members });
        }
    }

    /// Ends the test if a node has not responded to the setup request.
    pub(super) fn give_up_setup(&mut self, cluster: &mut Cluster) {
        let (Some(&node), Some(Request { rpc, .. })) = (self.unprepared.first(), &self.setup) else { return };
        if cluster.nodes[node].is_slow && cluster.now < Instant::START + SETUP_WITHIN {
            cluster.remind(cluster.now + self.patience, Reminder::SetupTimeout);
        } else {
            cluster.give_up(node, rpc.request, self.patience);
        }
    }

    /// Handles the response to a setup request. The test goes on even if the response is wrong.
    fn take_setup(
        &mut self,
        cluster: &mut Cluster,
        node: usize,
        response: &Response<'_>,
    ) -> Result<(), Breach> {
        self.roles[response.client] = Role::Closed { sent: 1 };
        let reply = match &self.setup {
            Some(Request { rpc, .. }) => (rpc.read(response.body), rpc),
            None => return Ok(()),
        };
        let wrong = match reply {
            (Err(MalformedReply(text)), rpc) => Some(format!("its response to `{}`: {text}", rpc.request)),
            (Ok(Err(error)), rpc) => Some(format!(
                "its response to `{}`: expected {:?}, found the error: {}",
                rpc.request, rpc.reply, error.text
            )),
            (Ok(Ok(_)), _) => None,
        };
        let is_first = self.unprepared.contains(&node);
        self.unprepared.retain(|unprepared| *unprepared != node);
        self.start_if_prepared(cluster);
        // A restarted node may still be busy: ignore its errors.
        wrong.filter(|_| is_first).map_or(Ok(()), |reason| Err(Breach::of_response(reason)))
    }

    /// Handles a message of a node to a client.
    pub(super) fn take_response(
        &mut self,
        cluster: &mut Cluster,
        response: &Response<'_>,
    ) -> Result<(), Breach> {
        let &Response { node, client, in_reply_to, line, .. } = response;
        match self.roles.get(client).copied().unwrap_or(Role::INIT) {
            Role::Setup(node) if in_reply_to == Some(1) => return self.take_setup(cluster, node, response),
            Role::Setup(_) => drop(self.unexpected.note(client, 1, in_reply_to, line)),
            Role::Worker(place) => {
                let worker = &self.workers[place];
                let expected = worker.waits.as_ref().map(|waits| waits.msg_id);
                // Another node can send the response for the node that got the request.
                let (receiver, sent) = (worker.node, worker.next_msg_id - 1);
                if in_reply_to.is_some() && in_reply_to == expected {
                    self.silence.note_response(receiver);
                    return self.take_expected(cluster, place, response);
                }
                if self.unexpected.note(client, sent, in_reply_to, line) {
                    self.silence.note_response(receiver);
                }
            }
            Role::Closed { sent } => {
                if self.unexpected.note(client, sent, in_reply_to, line) {
                    self.silence.note_response(node);
                }
            }
        }
        Ok(())
    }

    /// Handles the response that a worker waits for. A malformed response leaves the operation indeterminate.
    fn take_expected(
        &mut self,
        cluster: &mut Cluster,
        place: usize,
        response: &Response<'_>,
    ) -> Result<(), Breach> {
        let Some(Waits { timeout, rpc, invocation, .. }) = self.workers[place].waits.take() else {
            return Ok(());
        };
        cluster.forget(timeout);
        let (client, operation) = (&mut self.workers[place].client, self.operations.operation(invocation));
        let read = match &response.is_typed {
            Err(error) if response.body.kind != "error" => Err(MalformedReply(error.to_string())),
            _ => rpc.read(response.body),
        };
        let step = match read {
            Ok(Ok(reply)) => client.reply(operation, reply, &mut self.request),
            Ok(Err(error)) => Ok(client.failed(operation, &CallFailure::Error(error), &mut self.request)),
            Err(malformed) => Err(malformed),
        };
        match step {
            Ok(step) => self.take_step(cluster, place, invocation, step),
            Err(MalformedReply(text)) => {
                self.complete(cluster, place, invocation, Outcome::Info("malformed response".into()));
                return Err(Breach::of_response(format!("its response to `{}`: {text}", rpc.request)));
            }
        }
        Ok(())
    }

    pub(super) fn time_out(&mut self, cluster: &mut Cluster, place: usize) {
        let Worker { node, number, ref mut waits, .. } = self.workers[place];
        let Some(Waits { invocation, msg_id, .. }) = waits.take() else { return };
        self.silence.note_timeout(node);
        self.unexpected.give_up(number, msg_id);
        let (client, operation) = (&mut self.workers[place].client, self.operations.operation(invocation));
        let step = client.failed(operation, &CallFailure::Timeout, &mut self.request);
        self.take_step(cluster, place, invocation, step);
    }
}
