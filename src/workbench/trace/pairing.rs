//! The rule that pairs requests with their responses. Traces, diagrams and the causes of a failure all use it.

use std::collections::{BTreeMap, BTreeSet};

use crate::time::{Duration, Instant};
use crate::workbench::history::address::Address;

/// Maximum time from an input of a node to a message that it causes. A later message can come from a timer.
pub(crate) const REACTION_MAX: Duration = Duration::from_millis(1);

/// The name of a sender or a receiver.
pub(crate) trait Party: Copy + Ord {
    /// Returns `None` for a name that Maelstrom does not use.
    fn address(self) -> Option<Address>;

    fn is_client(self) -> bool {
        matches!(self.address(), Some(Address::Client(_)))
    }

    fn is_service(self) -> bool {
        matches!(self.address(), Some(Address::Service(_)))
    }

    fn is_node(self) -> bool {
        !self.is_client() && !self.is_service()
    }
}

impl Party for Address {
    fn address(self) -> Option<Address> {
        Some(self)
    }
}

impl Party for &str {
    fn address(self) -> Option<Address> {
        Address::parse(self)
    }
}

/// What a request and its responses have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CallKey<P> {
    caller: P,
    /// `None` if the caller is a client, because any node can respond to a client.
    callee: Option<P>,
    msg_id: Option<i64>,
}

impl<P: Party> CallKey<P> {
    /// Returns `None` if no response can name the message. A service also responds to a request without a `msg_id`.
    pub(crate) fn of_request(src: P, dest: P, msg_id: Option<i64>) -> Option<Self> {
        if msg_id.is_none() && !dest.is_service() {
            return None;
        }
        let callee = if src.is_client() { None } else { Some(dest) };
        Some(Self { caller: src, callee, msg_id })
    }

    /// Returns `None` if the message is no response.
    pub(crate) fn of_response(src: P, dest: P, in_reply_to: Option<i64>) -> Option<Self> {
        Self::of_request(dest, src, in_reply_to)
    }
}

/// The facts of a message that decide about its pair.
pub(crate) struct Envelope<'a, P> {
    pub(crate) src: P,
    pub(crate) dest: P,
    pub(crate) kind: &'a str,
    pub(crate) msg_id: Option<i64>,
    pub(crate) in_reply_to: Option<i64>,
    pub(crate) sent: Instant,
    /// The first arrival.
    pub(crate) arrived: Option<Instant>,
}

/// How a message relates to others, which are given by their indexes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Pair {
    /// Whether the message is a request that expects a response.
    pub(crate) is_call: bool,
    /// For a call, the first response that arrived, or else the last one that was sent.
    pub(crate) response: Option<usize>,
    /// For a response, the latest request that it names.
    pub(crate) request: Option<usize>,
}

/// The requests with one key. A retry can have the same `msg_id`.
#[derive(Default)]
struct Attempts {
    latest: usize,
    /// Those that were sent after the last response that has arrived.
    open: Vec<usize>,
    /// The last response, and the number of open requests before it.
    response: Option<(usize, usize)>,
}

/// Returns the pair of each message. The messages are in the order of their sending.
pub(crate) fn pair<P: Party>(messages: &[Envelope<'_, P>]) -> Vec<Pair> {
    let mut pairs = vec![Pair::default(); messages.len()];
    let mut attempts = BTreeMap::<_, Attempts>::new();

    for (index, message) in messages.iter().enumerate() {
        if let Some(key) = CallKey::of_response(message.src, message.dest, message.in_reply_to) {
            let Some(attempts) = attempts.get_mut(&key) else { continue };
            pairs[index].request = Some(attempts.latest);
            attempts.response = Some((index, attempts.open.len()));
            if message.arrived.is_some() {
                attempts.open.drain(..).for_each(|call| pairs[call].response = Some(index));
            }
        } else if let Some(key) = CallKey::of_request(message.src, message.dest, message.msg_id) {
            let attempts = attempts.entry(key).or_default();
            attempts.latest = index;
            if message.msg_id.is_some() {
                attempts.open.push(index);
                // A response that is still in transit also ends a retry.
                let earlier = attempts.response.map(|(response, _)| response);
                let response = earlier.filter(|&response| messages[response].arrived > Some(message.sent));
                pairs[index] = Pair { is_call: true, response, request: None };
            }
        }
    }

    for Attempts { open, response, .. } in attempts.values() {
        if let Some((lost, calls)) = *response
            && messages[lost].arrived.is_none()
        {
            open[..calls].iter().for_each(|&call| pairs[call].response = Some(lost));
        }
    }

    let one_way = one_way_types(messages, &pairs);
    for (message, pair) in messages.iter().zip(&mut pairs) {
        if message.is_between_nodes() && one_way.contains(message.kind) {
            pair.is_call = false;
        }
    }
    pairs
}

/// For each sender, receiver and type, the times at which such messages were sent.
type Links<'a, P> = BTreeMap<(P, P), BTreeMap<&'a str, Vec<Instant>>>;

/// Returns the types of messages between nodes that have a `msg_id`, but expect no response.
///
/// Many libraries give each message a `msg_id`. So a type is one-way if it never gets a response, and if the nodes went on
/// after such a message: a client of its sender was served, or its receiver at once sent back a message of another type.
fn one_way_types<'a, P: Party>(messages: &[Envelope<'a, P>], pairs: &[Pair]) -> BTreeSet<&'a str> {
    let mut last_to_client = BTreeMap::new();
    let mut links = Links::new();
    for (index, message) in messages.iter().enumerate() {
        // An error can report that a call has timed out.
        if message.dest.is_client() && message.kind != "error" {
            last_to_client.insert(message.src, index);
            // A node that has passed a request on need not respond to it.
            last_to_client.extend(pairs[index].request.map(|request| (messages[request].dest, index)));
        } else if message.is_between_nodes() {
            let types = links.entry((message.src, message.dest)).or_default();
            types.entry(message.kind).or_default().push(message.sent);
        }
    }

    let (mut answered, mut passed) = (BTreeSet::new(), BTreeSet::new());
    for (index, (message, pair)) in messages.iter().zip(pairs).enumerate() {
        if !pair.is_call || !message.is_between_nodes() {
            continue;
        }
        if pair.response.is_some() {
            answered.insert(message.kind);
        } else if last_to_client.get(&message.src) > Some(&index) || message.has_reaction(&links) {
            passed.insert(message.kind);
        }
    }
    &passed - &answered
}

impl<P: Party> Envelope<'_, P> {
    fn is_between_nodes(&self) -> bool {
        self.src.is_node() && self.dest.is_node()
    }

    /// Whether the receiver at once sent back a message of another type.
    fn has_reaction(&self, links: &Links<'_, P>) -> bool {
        let (Some(arrived), Some(back)) = (self.arrived, links.get(&(self.dest, self.src))) else {
            return false;
        };
        back.iter().filter(|(kind, _)| **kind != self.kind).any(|(_, times)| {
            let next = times.get(times.partition_point(|&sent| sent < arrived));
            next.is_some_and(|&sent| sent <= arrived + REACTION_MAX)
        })
    }
}
