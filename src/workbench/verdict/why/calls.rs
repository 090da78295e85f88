//! Pairs the requests of a journal with their responses, by `msg_id` and `in_reply_to`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use crate::time::{Duration, Instant};
use crate::workbench::environment::journal::{Address, BodyHeader, Entry};

/// Maximum time from an input of a node to a message that it causes. A later message can come from a timer.
pub(super) const REACTION_MAX: Duration = Duration::from_millis(1);

/// A request of a client or a node.
pub(crate) struct Call<'a> {
    pub(crate) request: &'a Entry,
    /// The `type` of the request.
    pub(super) kind: String,
    /// The first response that arrived, or else the last one that was sent.
    pub(crate) response: Option<&'a Entry>,
}

impl<'a> Call<'a> {
    /// When the response was sent, or [`Instant::END`] if there is none.
    pub(super) fn responded(&self) -> Instant {
        self.response.map_or(Instant::END, |response| response.sent)
    }

    /// The response, if it had arrived at the time `by`.
    pub(super) fn response_by(&self, by: Instant) -> Option<&'a Entry> {
        self.response.filter(|response| has_arrived(response, by))
    }

    pub(super) const fn is_to_service(&self) -> bool {
        matches!(self.request.dest, Address::Service(_))
    }

    /// Whether this is a write or a compare-and-set of a service.
    pub(super) fn changes_service(&self) -> bool {
        self.is_to_service() && self.kind != "read"
    }

    /// Whether the receiver can have waited for a call before it responded.
    pub(super) fn awaits(&self, call: &Self) -> bool {
        let responded = self.responded();
        call.response_by(responded).is_some() || responded.saturating_since(call.request.sent) > REACTION_MAX
    }

    /// Whether a message was sent after the request and before the response.
    pub(super) fn encloses(&self, entry: &Entry) -> bool {
        self.request.id < entry.id && self.response.is_none_or(|response| entry.id < response.id)
    }
}

/// Returns the calls in the order of their requests.
///
/// Many libraries give each message a `msg_id`. So a message to a node is no call if its type never gets a response, and if
/// the nodes went on after such a message: its sender responded to a client, or its receiver at once sent back a
/// message of another type.
pub(crate) fn pair(entries: &[Entry]) -> Vec<Call<'_>> {
    // Any node can respond to a client.
    let key =
        |caller: Address, callee: Address, msg_id| (caller, (!caller.is_client()).then_some(callee), msg_id);
    let mut calls: Vec<Call<'_>> = Vec::new();
    // A retry can have the same `msg_id`.
    let mut open = BTreeMap::<_, Vec<usize>>::new();
    let mut last_to_client = BTreeMap::new();
    // When a node sent each type to another node.
    let mut on_link = BTreeMap::<_, BTreeMap<String, Vec<Instant>>>::new();

    for entry in entries {
        let header = header(entry);
        if entry.src.node().and(entry.dest.node()).is_some() {
            let kinds = on_link.entry((entry.src, entry.dest)).or_default();
            kinds.entry(header.kind.clone()).or_default().push(entry.sent);
        }
        match header {
            BodyHeader { in_reply_to: Some(msg_id), .. } => {
                let key = key(entry.dest, entry.src, msg_id);
                for &index in open.get(&key).into_iter().flatten() {
                    calls[index].response = Some(entry);
                }
                if arrival(entry).is_some() {
                    open.remove(&key);
                }
            }
            BodyHeader { msg_id: Some(msg_id), kind, .. } => {
                open.entry(key(entry.src, entry.dest, msg_id)).or_default().push(calls.len());
                calls.push(Call { request: entry, kind, response: None });
            }
            _ => {}
        }
        if entry.dest.is_client() {
            last_to_client.insert(entry.src, entry.id);
        }
    }

    let is_between_nodes = |call: &Call<'_>| call.request.src.node().and(call.request.dest.node()).is_some();
    let is_passed = |call: &Call<'_>| {
        let Call { request, .. } = call;
        last_to_client.get(&request.src) > Some(&request.id)
            || on_link.get(&(request.dest, request.src)).is_some_and(|back| has_reaction(call, back))
    };
    let between_nodes = || calls.iter().filter(|call| is_between_nodes(call));
    let with_response: BTreeSet<_> =
        between_nodes().filter(|call| call.response.is_some()).map(|call| &call.kind).collect();
    let one_way: BTreeSet<_> = between_nodes()
        .filter(|call| !with_response.contains(&call.kind) && is_passed(call))
        .map(|call| call.kind.clone())
        .collect();
    calls.retain(|call| !is_between_nodes(call) || !one_way.contains(&call.kind));
    calls
}

/// Whether one of the messages `back` has another type than a request, and was sent at once after its arrival.
fn has_reaction(call: &Call<'_>, back: &BTreeMap<String, Vec<Instant>>) -> bool {
    let Some(arrived) = arrival(call.request) else { return false };
    back.iter().filter(|(kind, _)| **kind != call.kind).any(|(_, times)| {
        let next = times.get(times.partition_point(|&sent| sent < arrived));
        next.is_some_and(|&sent| sent <= arrived + REACTION_MAX)
    })
}

/// Returns the time at which a message first arrived.
pub(crate) fn arrival(entry: &Entry) -> Option<Instant> {
    entry.received.iter().copied().min()
}

/// Whether a message had arrived at the time `by`.
pub(super) fn has_arrived(entry: &Entry, by: Instant) -> bool {
    arrival(entry).is_some_and(|arrived| arrived <= by)
}

/// The `type`, `msg_id` and `in_reply_to` of a message.
pub(crate) fn header(entry: &Entry) -> BodyHeader {
    serde_json::from_str(&entry.body).unwrap_or_default()
}

/// The fields of a body, without `msg_id` and `in_reply_to`. Returns `None` if the body is no object.
pub(crate) fn without_ids(body: &str) -> Option<Map<String, Value>> {
    let mut fields: Map<_, _> = serde_json::from_str(body).ok()?;
    fields.retain(|name, _| name != "msg_id" && name != "in_reply_to");
    Some(fields)
}

/// A field of the body of a message.
pub(super) fn field(entry: &Entry, name: &str) -> Option<Value> {
    serde_json::from_str::<Value>(&entry.body).ok()?.get_mut(name).map(Value::take)
}

pub(super) fn is_error(response: &Entry) -> bool {
    header(response).kind == "error"
}

/// The type of a response, with the code of an error: `read_ok`, `error 22`.
pub(super) fn result(response: &Entry) -> String {
    match field(response, "code").filter(|_| is_error(response)) {
        Some(code) => format!("error {code}"),
        None => header(response).kind,
    }
}
