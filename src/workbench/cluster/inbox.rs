//! Inboxes of nodes: the lines that a node has not read, its `init`, and the effects of a kill or a pause.

use std::collections::BTreeMap;
use std::mem;

use super::agenda::Event;
use super::failure::FailureKind;
use super::frame::NodeNames;
use super::transit::body_of;
use super::{Cluster, Held, Node, PendingInit};
use crate::json::write::WriteJson as _;
use crate::time::Duration;
use crate::workbench::environment::journal::{Address, Dropped};
use crate::workbench::environment::nemesis::ProcessCommand;
use crate::workbench::text::format::rounded;

/// Additional time for the response to `init` if the node lacks CPU time.
const INIT_EXTENSION_MAX: Duration = Duration::from_secs(20);

/// The timeout of a slow node is extended in steps of this length.
const INIT_EXTENSION: Duration = Duration::from_secs(1);

/// Time in which a node has to react to the release of held messages. It is short, because a slow start also gains it.
const INIT_GRACE: Duration = Duration::from_millis(1500);

/// Minimum number of unread messages from one sender that count as a flood.
const FLOOD_MIN: usize = 1_000;

/// A node that has not read for this long has stopped reading.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

impl<E> Cluster<E> {
    /// Sends a node its `init`.
    pub(crate) fn init(&mut self, node: usize) {
        let client = self.open_client();
        let members = self.init_members(node);
        let timeout = self.agenda.insert(self.now + self.init_timeout, Event::InitTimeout(node));
        self.request(client, node, 1, "init", &members);

        self.nodes[node].pending_init =
            Some(PendingInit { client, timeout, has_grace: false, has_written: false });
        self.nodes[node].started = self.now;
        self.pending_inits += 1;
    }

    /// Keeps a node that has just got its `init` from running for some time. The timeout of `init` starts after it.
    ///
    /// A later `init` alone would not move a timer that starts with the process.
    pub(crate) fn delay_start(&mut self, node: usize, delay: Duration) {
        let Node { pending_init: Some(init), started, .. } = &mut self.nodes[node] else { return };
        if delay == Duration::ZERO {
            return;
        }
        *started += delay;
        self.agenda.cancel(init.timeout);
        init.timeout = self.agenda.insert(*started + self.init_timeout, Event::InitTimeout(node));
        self.agenda.insert(*started, Event::DelayedStart(node));
        self.apply(vec![ProcessCommand::Pause(node)]);
    }

    /// The JSON members of a node's `init` after the type.
    fn init_members(&self, node: usize) -> Vec<u8> {
        let NodeNames { first, given } = &self.names;
        let names: Vec<String> = if given.is_empty() {
            (*first..self.nodes.len()).map(|node| Address::Node(node).to_string()).collect()
        } else {
            given.clone()
        };

        let mut members = b",\"node_id\":".to_vec();
        names[node - first].write_json(&mut members);
        members.extend_from_slice(b",\"node_ids\":");
        names.write_json(&mut members);
        members
    }

    /// Sends the request of a client. `members` are the JSON members of its body after the type, each with its comma.
    /// Messages between clients and nodes arrive at once.
    pub(crate) fn request(&mut self, client: usize, node: usize, msg_id: u64, kind: &str, members: &[u8]) {
        let mut body = mem::take(&mut self.body);
        body.clear();
        body.extend_from_slice(b"{\"type\":");
        kind.write_json(&mut body);
        body.extend_from_slice(members);
        body.extend_from_slice(b",\"msg_id\":");
        msg_id.write_json(&mut body);
        body.push(b'}');
        let text = str::from_utf8(&body).expect("it was written from strings");

        let src = Address::Client(client);
        let dest = Address::Node(node);
        let id = self.journal.sent(self.now, src, dest, text);
        let Node { is_dead, pending_init, inbox, held, .. } = &mut self.nodes[node];
        if *is_dead {
            self.journal.dropped_at(self.now, id, Dropped::DeadReceiver, self.last_kill(node));
        } else if pending_init.is_some() {
            held.push(Held { id, src, line: self.names.frame(id, src, dest, text).into() });
        } else {
            self.journal.received_with(self.now, src, dest, id, || text.into());
            self.names.write_frame(id, src, dest, text, inbox.start_line());
            inbox.end_line();
            self.check_inbox(node);
        }

        self.body = body;
    }

    /// Puts a line into the inbox of a node, unless the node is dead.
    pub(crate) fn deliver(&mut self, node: usize, line: &[u8]) {
        let Node { inbox, is_dead: false, .. } = &mut self.nodes[node] else { return };
        inbox.start_line().extend_from_slice(line);
        inbox.end_line();
        self.check_inbox(node);
    }

    /// Marks a node as killed. The node loses its inbox, and every message that arrives before its restart.
    pub(crate) fn note_killed(&mut self, node: usize) {
        let Node { inbox, held, is_dead, is_paused, .. } = &mut self.nodes[node];
        inbox.consume(inbox.len());
        *is_dead = true;
        *is_paused = false;
        for Held { id, .. } in mem::take(held) {
            self.journal.dropped_at(self.now, id, Dropped::DeadReceiver, self.last_kill(node));
        }
        self.end_init(node);
    }

    /// Ends the wait for the response to `init`, and delivers the messages that waited for this response.
    pub(super) fn end_init(&mut self, node: usize) {
        let Some(init) = self.nodes[node].pending_init.take() else { return };
        self.pending_inits -= 1;
        self.agenda.cancel(init.timeout);

        self.release(node, |_| true);
    }

    /// Delivers the held messages of some senders.
    fn release(&mut self, node: usize, is_wanted: impl Fn(Address) -> bool) {
        let released: Vec<_> = self.nodes[node].held.extract_if(.., |held| is_wanted(held.src)).collect();
        for Held { id, src, line } in released {
            self.journal.received_with(self.now, src, Address::Node(node), id, || {
                body_of(&mut self.parser, &line).into()
            });
            self.deliver(node, &line);
        }
    }

    /// Notes that a node has written to another one. During its `init`, it can now wait for its peers.
    pub(super) fn note_message_to_peer(&mut self, node: usize) {
        if let Some(init) = &mut self.nodes[node].pending_init
            && !mem::replace(&mut init.has_written, true)
        {
            self.has_exchange_in_init |= self.released_at.is_some();
            self.release(node, |src| !src.is_client());
        }
    }

    /// Returns a remark for the failure of a node that can have waited for the response to a held message.
    pub(super) fn describe_held_greeting(&self, node: usize) -> Option<String> {
        self.nodes.get(node)?.pending_init?;
        let is_holding = |peer: &Node| peer.held.iter().any(|held| held.src == Address::Node(node));
        let peer = self.nodes.iter().position(is_holding)?;
        Some(format!(
            "; unlike in Maelstrom, its message to n{peer} is held until n{peer} responds to `init` or writes to a peer"
        ))
    }

    /// Stops holding the messages of nodes, if there are any.
    ///
    /// A node can wait for its peers before it responds to `init`, as in Maelstrom. But some programs cannot handle a message
    /// before that response. So the messages for a node that has written to no peer are held until the test would fail.
    fn release_messages_of_nodes(&mut self) {
        let is_of_node = |src: Address| !src.is_client();
        if self.nodes.iter().flat_map(|node| &node.held).any(|held| is_of_node(held.src)) {
            self.released_at = Some(self.now);
            (0..self.nodes.len()).for_each(|node| self.release(node, is_of_node));
        }
    }

    /// Ends the test if a node has not responded to `init` in time.
    pub(super) fn handle_init_timeout(&mut self, node: usize) {
        let Node { pending_init: Some(init), started, is_slow, may_be_starting, .. } = &mut self.nodes[node]
        else {
            return;
        };
        // The released lines that a node has not read are no sign of a busy machine.
        let (waited, had_grace, is_slow) = (self.now - *started, init.has_grace, *is_slow && !init.has_grace);
        let gets_more_time = is_slow || (*may_be_starting && !had_grace);
        if gets_more_time && waited < self.init_timeout + INIT_EXTENSION_MAX {
            init.timeout = self.agenda.insert(self.now + INIT_EXTENSION, Event::InitTimeout(node));
            return;
        }

        if !is_slow {
            self.release_messages_of_nodes();
        }
        let grace = if self.has_exchange_in_init { self.init_timeout } else { INIT_GRACE };
        let grace_ends = self.released_at.map(|at| at + grace).filter(|&end| end > self.now);
        if let (Some(end), Some(init)) = (grace_ends, &mut self.nodes[node].pending_init) {
            init.has_grace = true;
            init.timeout = self.agenda.insert(end, Event::InitTimeout(node));
        } else if had_grace {
            let reason = format!(
                "{}, and not after it got the messages of other nodes, which were held until then",
                no_response("init", self.init_timeout)
            );
            self.fail(node, FailureKind::Timeout("init"), reason, None);
        } else {
            let extension = Duration::from_secs((waited - self.init_timeout).as_micros() / 1_000_000);
            self.fail_for_timeout(node, "init", self.init_timeout + extension);
        }
    }

    /// Ends the test because a node did not respond to a request. The verdict is unknown if the node lacks processor
    /// time.
    pub(crate) fn fail_for_timeout(&mut self, node: usize, request: &'static str, waited: Duration) {
        let reason = no_response(request, waited);
        if self.nodes[node].is_slow {
            let reason =
                format!("{reason}, but it has not read the request or lacks CPU time: try fewer nodes");
            self.fail(node, FailureKind::Limit("CPU time"), reason, None);
        } else {
            self.fail(node, FailureKind::Timeout(request), reason, None);
        }
    }

    /// Ends the test if the inbox of a node is too full: another node floods it, or the node does not read its stdin.
    fn check_inbox(&mut self, node: usize) {
        let Node { inbox, backlog, read_at, is_paused, .. } = &mut self.nodes[node];
        // The inbox grows with each line, unless the node reads.
        if inbox.len() <= *backlog {
            *read_at = self.now;
        }
        *backlog = inbox.len();

        let limit = self.inbox_max;
        if inbox.len() <= limit {
            return;
        }
        if *is_paused {
            let reason = format!("more than {limit} bytes wait in its inbox while it is paused");
            self.fail(node, FailureKind::Limit("inbox during a pause"), reason, None);
        } else if !self.end_if_flooded(node) {
            let reason = format!("it does not read its stdin: more than {limit} bytes wait there");
            self.fail(node, FailureKind::UnreadInbox, reason, None);
        }
    }

    /// Ends the test if a node cannot keep up with the messages of another node. Returns whether the test ended.
    pub(crate) fn end_if_flooded(&mut self, node: usize) -> bool {
        let Some((sender, count)) = self.main_sender(node) else { return false };
        let is_reading = self.now - self.nodes[node].read_at < READ_TIMEOUT;
        if !is_reading || sender == node || count < FLOOD_MIN {
            return false;
        }

        let reason = format!("it floods n{node}, which cannot keep up: {count} of its messages wait there");
        self.fail(sender, FailureKind::Limit("inbox of a flooded node"), reason, None);
        true
    }

    /// The node that sent most of the lines in an inbox, and the number of these lines.
    fn main_sender(&self, node: usize) -> Option<(usize, usize)> {
        let mut counts = BTreeMap::<&[u8], usize>::new();
        for line in self.nodes[node].inbox.waiting().split(|byte| *byte == b'\n') {
            // Part 5 is the sender: {"id":7,"src":"n0",…
            let sender = line.split(|byte| *byte == b'"').nth(5).unwrap_or_default();
            *counts.entry(sender).or_default() += 1;
        }

        let (name, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        let sender = self.names.address(str::from_utf8(name).ok()?)?;
        Some((sender.node()?, count))
    }
}

fn no_response(request: &str, waited: Duration) -> String {
    format!("it did not respond to `{request}` within {} seconds", rounded(waited.as_secs_f64()))
}
