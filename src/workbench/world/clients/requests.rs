//! Requests of clients, their responses and their timeouts.

use super::{
    ClientEvent, Clients, Closing, Cluster, EndedRequest, PendingRequest, RequestEnd, Role, SetupRequest,
    ToClosed, Worker,
};
use crate::time::{Duration, Instant};
use crate::workbench::cluster::{ProtocolError, ProtocolErrorKind, Response, ResponsePart};
use crate::workbench::history::interval::Interval;
use crate::workbench::history::{ErrorKind, Outcome};
use crate::workbench::workload::{CallFailure, MalformedReply, Rpc, Step};

/// Time for the response to the setup request if the node lacks CPU time, after the time for `init`.
const SLOW_SETUP_TIMEOUT: Duration = Duration::from_secs(50);

impl Clients {
    /// Sends a request of an operation and starts its timeout.
    pub(super) fn send_request(
        &mut self,
        cluster: &mut Cluster,
        worker: usize,
        invocation: usize,
        rpc: &'static Rpc,
        members: &[u8],
    ) {
        let timeout = cluster.schedule(cluster.now + self.timeout, ClientEvent::Timeout(worker));

        let worker = &mut self.workers[worker];
        let msg_id = worker.next_msg_id;
        worker.next_msg_id += 1;
        worker.pending = Some(PendingRequest { msg_id, rpc, timeout, invocation });
        cluster.request(worker.client_number, worker.node, msg_id, rpc.request, members);
    }

    /// Sends a node the setup request of the workload, from a new client.
    pub(super) fn send_setup(&mut self, cluster: &mut Cluster, node: usize) {
        let Some(setup) = self.setup.take() else { return };
        let client = self.open_client(cluster, Role::Setup(node));
        cluster.request(client, node, 1, setup.rpc.request, &setup.members);
        self.setup = Some(setup);
    }

    /// Ends the test if a node has not responded to the setup request.
    pub(super) fn handle_setup_timeout(&mut self, cluster: &mut Cluster) {
        let Some(setup) = &self.setup else { return };
        let Some(&node) = self.unprepared.first() else { return };

        let deadline = Instant::START + self.settings.init_timeout() + SLOW_SETUP_TIMEOUT;
        if cluster.nodes[node].is_slow && cluster.now < deadline {
            cluster.schedule(cluster.now + self.timeout, ClientEvent::SetupTimeout);
        } else {
            let waited = Duration::from_secs(self.timeout.as_micros() / 1_000_000);
            cluster.fail_for_timeout(node, setup.rpc.request, waited);
        }
    }

    /// Handles the response to a setup request. The test goes on even if the response is wrong.
    fn handle_setup_response(
        &mut self,
        cluster: &mut Cluster,
        node: usize,
        response: &Response<'_>,
    ) -> Result<(), ProtocolError> {
        self.roles[response.client] = Role::Closed { sent: 1 };
        let Some(SetupRequest { rpc, .. }) = self.setup else { return Ok(()) };

        let is_restarted = !self.unprepared.contains(&node);
        self.unprepared.retain(|unprepared| *unprepared != node);
        self.start_if_prepared(cluster);
        // A restarted node may still be busy: ignore its errors.
        if is_restarted {
            return Ok(());
        }

        match rpc.read(response.body) {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => {
                let problem = format!("expected {:?}, found the error: {}", rpc.reply, error.text);
                Err(wrong_response(rpc, ResponsePart::Error, &problem))
            }
            Err(MalformedReply(problem)) => Err(wrong_response(rpc, malformed_part(rpc, response), &problem)),
        }
    }

    /// Handles a message of a node to a client.
    pub(super) fn handle_response(
        &mut self,
        cluster: &mut Cluster,
        response: &Response<'_>,
    ) -> Result<(), ProtocolError> {
        let &Response { client, in_reply_to, line, .. } = response;
        let role = self.roles.get(client).copied().unwrap_or(Role::Init);
        let closing = match role {
            // The cluster takes the first response to `init`.
            Role::Init => Some(Closing::InitOk),
            _ => self.unexpected.closing(client, matches!(role, Role::Worker(_)), in_reply_to),
        };
        if let Some(after) = closing {
            self.unexpected.first_to_closed.get_or_insert(ToClosed {
                node: response.node,
                at: cluster.now,
                after,
            });
        }

        match role {
            Role::Setup(node) if in_reply_to == Some(1) => {
                return self.handle_setup_response(cluster, node, response);
            }
            Role::Setup(_) => {
                self.unexpected.note(client, 1, in_reply_to, line);
            }
            Role::Worker(worker) => {
                // Another node can send the response for the node that got the request.
                let Worker { node, next_msg_id, ref mut pending, .. } = self.workers[worker];
                if let Some(request) = pending.take_if(|request| Some(request.msg_id) == in_reply_to) {
                    self.probes.note_response(node);
                    return self.handle_expected(cluster, worker, &request, response);
                }
                self.note_unexpected(response, next_msg_id - 1, node, cluster.now);
            }
            Role::Init => self.note_unexpected(response, 1, response.node, cluster.now),
            Role::Closed { sent } => self.note_unexpected(response, sent, response.node, cluster.now),
        }
        Ok(())
    }

    /// Counts a response of `node` that no client waits for. Its client has sent this many requests.
    fn note_unexpected(&mut self, response: &Response<'_>, sent: u64, node: usize, now: Instant) {
        let &Response { client, in_reply_to, line, .. } = response;
        if self.unexpected.note(client, sent, in_reply_to, line)
            && let Some(msg_id) = in_reply_to
        {
            self.probes.note_response(node);
            self.by_type.note_late_response(client, msg_id, now);
        }
    }

    /// Counts the end of a worker's request, and notes if Maelstrom would then close the client.
    fn note_end(&mut self, worker: usize, request: &PendingRequest, end: RequestEnd, now: Instant) {
        let invocation = &self.operations.history[request.invocation];
        // The test has chosen the probes, and not the workload or the plan. Maelstrom sends none.
        if invocation.is_probe {
            return;
        }
        let interval = Interval { invoked: invocation.interval.invoked, completed: now };
        let (kind, operation) = (request.rpc.request, request.invocation);
        let client = self.workers[worker].client_number;
        self.by_type.add(
            EndedRequest { node: invocation.node, kind, operation, interval, end },
            client,
            request.msg_id,
        );

        let cause = match end {
            RequestEnd::Timeout | RequestEnd::Late => Closing::Timeout,
            RequestEnd::Error(code) if !code.is_definite() => Closing::IndeterminateError,
            RequestEnd::Error(_) | RequestEnd::Success => return,
        };
        if !self.workload.properties().keeps_client_after.contains(&invocation.operation.f) {
            self.unexpected.close(client, cause, request.msg_id);
        }
    }

    /// Handles the response that a worker waits for. A malformed response leaves the operation indeterminate.
    fn handle_expected(
        &mut self,
        cluster: &mut Cluster,
        worker: usize,
        request: &PendingRequest,
        response: &Response<'_>,
    ) -> Result<(), ProtocolError> {
        cluster.cancel(request.timeout);
        match self.pass_to_client(worker, request, response) {
            Ok((step, end)) => {
                self.note_end(worker, request, end, cluster.now);
                self.take_step(cluster, worker, request.invocation, step);
                Ok(())
            }
            Err(error) => {
                self.operations.history[request.invocation].error = Some(ErrorKind::Malformed);
                self.complete(
                    cluster,
                    worker,
                    request.invocation,
                    Outcome::Info("malformed response".into()),
                );
                Err(error)
            }
        }
    }

    /// Checks a response and passes it to the worker's client. Returns the client's next step, and the kind of response.
    fn pass_to_client(
        &mut self,
        worker: usize,
        request: &PendingRequest,
        response: &Response<'_>,
    ) -> Result<(Step, RequestEnd), ProtocolError> {
        let rpc = request.rpc;
        if let Err(error) = &response.header
            && response.body.kind != "error"
        {
            return Err(wrong_response(rpc, ResponsePart::Header, &error.to_string()));
        }

        let client = &mut self.workers[worker].client;
        let invocation = &mut self.operations.history[request.invocation];
        match rpc.read(response.body) {
            Ok(Ok(reply)) => client
                .reply(&invocation.operation, reply, &mut self.request_body)
                .map(|step| (step, RequestEnd::Success))
                .map_err(|MalformedReply(problem)| wrong_response(rpc, ResponsePart::Value, &problem)),
            Ok(Err(error)) => {
                let code = error.code;
                let step =
                    client.failed(&invocation.operation, &CallFailure::Error(error), &mut self.request_body);
                // After an error, a client can also send another request, or end the operation as `ok`.
                if matches!(step, Step::Done(Outcome::Fail(_) | Outcome::Info(_))) {
                    invocation.error = Some(ErrorKind::Code(code));
                }
                Ok((step, RequestEnd::Error(code)))
            }
            Err(MalformedReply(problem)) => Err(wrong_response(rpc, malformed_part(rpc, response), &problem)),
        }
    }

    /// Handles the timeout of a worker's request.
    pub(super) fn handle_timeout(&mut self, cluster: &mut Cluster, worker: usize) {
        let Worker { node, client_number, ref mut pending, .. } = self.workers[worker];
        let Some(request) = pending.take() else { return };
        self.probes.note_timeout(node);
        self.unexpected.note_timeout(client_number, request.msg_id);
        self.note_end(worker, &request, RequestEnd::Timeout, cluster.now);

        let operation = self.operations.operation(request.invocation);
        let step =
            self.workers[worker].client.failed(operation, &CallFailure::Timeout, &mut self.request_body);
        self.take_step(cluster, worker, request.invocation, step);
    }
}

fn wrong_response(rpc: &Rpc, part: ResponsePart, problem: &str) -> ProtocolError {
    ProtocolError {
        kind: ProtocolErrorKind::WrongResponse { request: rpc.request, part },
        reason: format!("its response to `{}`: {problem}", rpc.request),
    }
}

/// The wrong part of a response that [`Rpc::read`] has rejected.
fn malformed_part(rpc: &Rpc, response: &Response<'_>) -> ResponsePart {
    let is_known = |name: &str| rpc.reply_fields.iter().any(|field| field.name == name);
    if response.body.kind != rpc.reply {
        ResponsePart::Type
    } else if response.body.unknown_name(is_known).is_some() {
        ResponsePart::UnknownField
    } else {
        ResponsePart::Field
    }
}
