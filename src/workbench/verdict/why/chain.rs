//! The calls that belong to one request: those of its node, of the nodes that this node calls, and so on.
//!
//! A message does not name the request that caused it. So a call belongs to a request only if the node sent it at once
//! after this request arrived, or after the response to an earlier call of it. The chain ends where that is ambiguous.
//!
//! "At once" is within 1 ms. While the node has other open requests, only the calls in the instant of the request's arrival
//! belong to it. A call to a node is left out if the caller responded within 1 ms of it without its response. All further
//! messages are counted as "other messages", and this count alone is no cause.
//!
//! The owners of the `CallIndex` cannot replace these rules. They make the first call of a request only probable while
//! another handler sleeps, and they go on after a response that can also have released a lock.
//!
//! A chain is a cause only if it is irregular:
//!
//! - the client got no response
//! - a write took effect twice, and its request arrived twice or got no response
//! - the client got a success after a service had refused the last change

use std::collections::{BTreeMap, BTreeSet};

use super::calls::Call;
use super::evidence::Evidence;
use super::reason::{APPLY_ONCE, AWAIT_SUCCESS, Why};
use crate::time::Instant;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::text::format::{counted, list};
use crate::workbench::trace::pairing::REACTION_MAX;

/// Maximum calls of a chain.
const LINKS_MAX: usize = 256;

/// Maximum steps in a sentence. Of more steps, it has the first and the last one.
const STEPS_MAX: usize = 3;

/// Maximum nodes and services in a list.
const NAMES_MAX: usize = 4;

/// The request of a client and its calls.
pub(super) struct Chain<'a> {
    evidence: &'a Evidence<'a>,
    root: &'a Call<'a>,
    /// In the order of their requests.
    pub(super) links: Vec<Link<'a>>,
}

/// A call of a chain.
pub(super) struct Link<'a> {
    pub(super) call: &'a Call<'a>,
    /// The response, if it arrived before the caller sent its own response.
    pub(super) response: Option<&'a Entry>,
    /// Whether the caller can have waited for the response.
    is_awaited: bool,
}

/// Calls with the same sender, type and result.
struct Step<'a> {
    first: &'a Call<'a>,
    result: String,
    receivers: Vec<Address>,
}

/// Describes the calls of the first of these operations, if they show something that can be wrong.
pub(super) fn why(evidence: &Evidence<'_>, operations: &[usize]) -> Option<Why> {
    let refused =
        describe_if(evidence, operations, Chain::ignores_refusal).map(|why| why.with_remedy(AWAIT_SUCCESS));
    refused.or_else(|| describe_if(evidence, operations, |chain| chain.root.response.is_none()))
}

/// Describes the calls of a write that took effect twice, if one arrived twice or got no response.
pub(super) fn doubled(evidence: &Evidence<'_>, write: usize, read: usize) -> Option<Why> {
    // A retry repeats a write in Maelstrom too.
    let retried =
        describe_if(evidence, &[write, read], Chain::has_open_call).map(|why| why.with_remedy(APPLY_ONCE));
    retried
        .or_else(|| describe_if(evidence, &[write, read], Chain::has_duplicate).map(Why::caused_by_duplicate))
}

fn describe_if<'a>(
    evidence: &'a Evidence<'a>,
    operations: &[usize],
    is_irregular: fn(&Chain<'a>) -> bool,
) -> Option<Why> {
    let (call, arrived) = evidence.request(*operations.first()?)?;
    let chain = Chain::of(evidence, call);
    if !is_irregular(&chain) {
        return None;
    }

    let Call { request, kind, response } = call;
    let sentence = format!(
        "{} received {kind} of {client} at {}; {}; {client} got {}",
        request.dest,
        evidence.time(arrived),
        chain.describe()?,
        response.map_or_else(|| "no response".to_owned(), |response| evidence.result(response)),
        client = request.src,
    );
    Some(Why::new(sentence, &chain.messages(), operations))
}

impl<'a> Chain<'a> {
    pub(super) fn of(evidence: &'a Evidence<'a>, root: &'a Call<'a>) -> Self {
        let mut chain = Self { evidence, root, links: Vec::new() };
        chain.follow(root);
        let mut followed = 0;
        while let Some(&Link { call, .. }) = chain.links.get(followed) {
            chain.follow(call);
            followed += 1;
        }
        chain.links.sort_by_key(|link| link.call.request.id);
        chain
    }

    /// Adds the calls that the receiver of a request made for it.
    fn follow(&mut self, served: &Call<'a>) {
        let (node, Some(arrived)) = (served.request.dest, served.request.arrival()) else { return };
        // If another node responds, the messages in between need no responses.
        if served.response.is_some_and(|response| response.src != node) {
            return;
        }
        let mut own_inputs = vec![served.request.id];

        let calls = self.evidence.calls(arrived, served.responded()).iter();
        for call in calls.filter(|call| call.request.src == node && served.encloses(call.request)) {
            // With other open requests, a response can also release a lock or a queue for one of them.
            let is_own = self.reacts_to(call.request, &own_inputs)
                && (call.request.sent == arrived || !self.has_other_request(served, call.request));
            // Nodes often copy a change to others in the background, but the result depends on a service.
            let is_awaited = served.awaits(call);
            if is_own && (is_awaited || call.is_to_service()) && self.links.len() < LINKS_MAX {
                own_inputs.extend(call.response.map(|response| response.id));
                self.links.push(Link { call, response: call.response_by(served.responded()), is_awaited });
            }
        }
    }

    /// Whether a node sent a message at once after inputs that all have one of these ids.
    fn reacts_to(&self, message: &Entry, ids: &[u64]) -> bool {
        let inputs = self.evidence.inputs(message.src, Instant::START, message.sent).iter().rev();
        let mut earlier = inputs.filter(|(_, input)| input.id < message.id).peekable();
        let Some(&&(last, _)) = earlier.peek() else { return false };
        message.sent.saturating_since(last) <= REACTION_MAX
            && earlier.take_while(|(at, _)| *at == last).all(|(_, input)| ids.contains(&input.id))
    }

    /// Whether a node had a request other than `served` to respond to when it sent a message.
    fn has_other_request(&self, served: &Call<'_>, message: &Entry) -> bool {
        let timeout = self.evidence.world.answer_within();
        let is_open = |other: &Call<'_>| {
            let arrived = other.request.arrival().filter(|&arrived| arrived <= message.sent);
            arrived.is_some_and(|arrived| other.response.is_some() || message.sent <= arrived + timeout)
                && other.encloses(message)
        };
        let mut earlier = self.evidence.calls(Instant::START, message.sent).iter().rev();
        earlier.any(|other| {
            other.request.dest == message.src && other.request.id != served.request.id && is_open(other)
        })
    }

    /// The requests and responses of the calls.
    pub(super) fn messages(&self) -> Vec<&'a Entry> {
        let pairs = self.links.iter().map(|link| [Some(link.call.request), link.call.response]);
        pairs.flatten().flatten().collect()
    }

    /// Whether the client got a success, although a service refused the last change and no other message made up for it.
    pub(super) fn ignores_refusal(&self) -> bool {
        let is_refused = |Link { call, response, .. }: &Link<'_>| {
            call.changes_service() && response.is_some_and(|response| self.evidence.is_error(response))
        };
        self.root.response.is_some_and(|response| !self.evidence.is_error(response))
            && self.links.last().is_some_and(is_refused)
            && self.other_messages().is_empty()
    }

    /// Whether a node waited in vain for the response to one of its calls.
    fn has_open_call(&self) -> bool {
        self.links
            .iter()
            .any(|link| link.is_awaited && link.response.is_none() && !self.is_outside_quorum(link))
    }

    fn has_duplicate(&self) -> bool {
        self.links.iter().any(|link| link.call.request.received.len() > 1)
    }

    /// Lists the calls, and counts the other messages that their nodes sent. Returns `None` if there is no call.
    pub(super) fn describe(&self) -> Option<String> {
        let mut clauses: Vec<_> = self.steps().iter().map(Step::describe).collect();
        if clauses.len() > STEPS_MAX {
            clauses.splice(1..clauses.len() - 1, ["…".to_owned()]);
        }

        let Call { kind, response, .. } = self.root;
        let when = if response.is_some() { format!("during the {kind}") } else { "after that".to_owned() };
        let others = self.other_messages();
        let (senders, receivers): (Vec<_>, Vec<_>) =
            others.values().map(|entry| (entry.src, entry.dest)).unzip();
        if !others.is_empty() {
            let count = counted(others.len(), "other message");
            clauses.push(format!("{} sent {count} to {} {when}", names(&senders), names(&receivers)));
        }
        (!self.links.is_empty()).then(|| clauses.join("; "))
    }

    /// The messages outside the chain that a node sent while it had a request of the chain, by their ids.
    fn other_messages(&self) -> BTreeMap<u64, &'a Entry> {
        let mut others = BTreeMap::new();
        let served =
            self.links.iter().map(|link| link.call).filter(|call| call.request.dest.node().is_some());
        for call in served.chain([self.root]) {
            let Some(arrived) = call.request.arrival() else { continue };
            let sent = self.evidence.between_servers(arrived, call.responded());
            let own = sent.filter(|entry| entry.src == call.request.dest && call.encloses(entry));
            others.extend(own.filter(|entry| self.root.encloses(entry)).map(|entry| (entry.id, entry)));
        }
        for message in self.messages() {
            others.remove(&message.id);
        }
        others
    }

    fn steps(&self) -> Vec<Step<'a>> {
        let mut steps: Vec<Step<'a>> = Vec::new();
        for link in self.links.iter().filter(|link| !self.is_outside_quorum(link)) {
            let Link { call, .. } = link;
            let result = self.describe_result(link);
            match steps.iter_mut().find(|step| is_alike(step.first, call) && step.result == result) {
                Some(step) => step.receivers.push(call.request.dest),
                None => steps.push(Step { first: call, result, receivers: vec![call.request.dest] }),
            }
        }
        steps
    }

    /// Whether a call to a node has no response, but the client got one, and so did such a call to another node. That
    /// is normal with quorums.
    fn is_outside_quorum(&self, link: &Link<'_>) -> bool {
        let replaces = |other: &Link<'_>| {
            is_alike(other.call, link.call)
                && other.call.request.dest != link.call.request.dest
                && other.response.is_some()
        };
        link.response.is_none()
            && !link.call.is_to_service()
            && self.root.response.is_some()
            && self.links.iter().any(replaces)
    }

    fn describe_result(&self, link: &Link<'_>) -> String {
        let copies = if link.call.request.received.len() > 1 { ", which arrived twice," } else { "" };
        match link.response {
            Some(response) => format!("{copies} and got {}", self.evidence.result(response)),
            // The node has handled the missing response, so the fault is of no interest.
            None if self.root.response.is_some_and(|response| !self.evidence.is_error(response)) => {
                format!("{copies} and got no response in time")
            }
            None => format!("{copies} and got no response: {}", describe_open(self.evidence, link.call)),
        }
    }
}

impl Step<'_> {
    fn describe(&self) -> String {
        let Self { first, result, .. } = self;
        let is_repeated = self.receivers.len() > BTreeSet::from_iter(&self.receivers).len();
        let count = if is_repeated { format!(" {} times", self.receivers.len()) } else { String::new() };
        format!("{} sent {} to {}{count}{result}", first.request.src, first.kind, names(&self.receivers))
    }
}

/// States where a call without a response ended.
pub(super) fn describe_open(evidence: &Evidence<'_>, call: &Call<'_>) -> String {
    let receiver = call.request.dest;
    match (call.response, call.request.arrival()) {
        (Some(response), _) => {
            format!(
                "{receiver} sent {}, and {}",
                evidence.result(response),
                evidence.describe_delivery(response)
            )
        }
        (None, Some(_)) => format!("{receiver} received it and sent none"),
        (None, None) => evidence.describe_delivery(call.request),
    }
}

fn is_alike(one: &Call<'_>, other: &Call<'_>) -> bool {
    (one.request.src, one.kind) == (other.request.src, other.kind)
}

/// Lists the different nodes and services, or counts them if there are many.
pub(super) fn names(all: &[Address]) -> String {
    let distinct = BTreeSet::from_iter(all);
    if distinct.len() > NAMES_MAX { format!("{} nodes or services", distinct.len()) } else { list(distinct) }
}
