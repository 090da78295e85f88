//! Finds a forwarded write that took effect again, because the network delivered it twice.
//!
//! A second response shows that a node handled the copy, but it can come from a cache. So the history has to show the effect
//! too. These rules also hold for a node that forwards a request with the `src` of its client.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::evidence::{sent, within};
use super::reason::Why;
use crate::time::{Duration, Instant};
use crate::workbench::checker::question::Question;
use crate::workbench::checker::{Completion, Interval, Verdict};
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::history::{Invocation, Names, Outcome};
use crate::workbench::trace::pairing::REACTION_MAX;
use crate::workbench::verdict::calls::CallIndex;
use crate::workbench::world::World;

/// The kinds of writes, and the fields that identify one in the body of a message.
const WRITES: [(&str, &[&str]); 4] = [
    ("cas", &["key", "from", "to"]),
    ("write", &["key", "value"]),
    ("txn", &["txn"]),
    ("send", &["key", "msg"]),
];

/// Maximum copies that are tried as the cause. Each one takes a check of its key.
const SUSPECTS_MAX: usize = 8;

/// A forwarded write that arrived twice and got two responses.
struct Redelivery<'a> {
    /// The index of the write in the history.
    write: usize,
    message: &'a Entry,
    responses: [&'a Entry; 2],
}

/// Explains a value that is twice in a list or a log.
pub(super) fn doubled(world: &World, index: &CallIndex, question: &Question, names: &Names) -> Option<Why> {
    let &Question::Doubled { write, read, .. } = question else { return None };
    let seen = world.history().get(read)?.interval.completed;
    let copy = redeliveries(world, index).into_iter().find(|copy| {
        copy.write == write
            && copy.message.received[1] <= seen
            && !copy.responses.iter().any(|response| has_type(response, "error"))
    })?;
    Some(copy.explain(world, names, read, "both took effect"))
}

/// Explains an operation on a register that is not linearizable.
///
/// The history must be linearizable if *each* acknowledged copy takes effect between its arrival and its response. With a
/// node that ignores copies, the reads contradict that.
pub(super) fn of_register(world: &World, index: &CallIndex, wrong: usize, names: &Names) -> Option<Why> {
    if world.workload().name() != "lin-kv" {
        return None;
    }
    let history = world.history();
    let wrong_operation = history.get(wrong)?;
    let copies = redeliveries(world, index);
    let mut effects: Vec<_> = copies.iter().filter_map(|copy| Some((copy, copy.effect(history)?))).collect();
    effects.sort_by_key(|(_, effect)| effect.interval.invoked);

    let (suspects, earlier): (Vec<&Redelivery<'_>>, Vec<&Invocation>) = effects
        .iter()
        .filter(|(_, effect)| {
            has_same_key(effect, wrong_operation)
                && effect.interval.invoked <= wrong_operation.interval.completed
        })
        .map(|(copy, effect)| (*copy, effect))
        .unzip();
    let cause = suspects[last_needed(world, wrong_operation, &earlier)?];

    let all = in_order(history.iter().chain(effects.iter().map(|(_, effect)| effect)));
    let is_explained = cause.can_affect(world, wrong_operation)
        && world.workload().check(&all, world.settings()).verdict() == Verdict::Valid;
    let proof = "the history is linearizable if each delivery counts as an operation";
    is_explained.then(|| cause.explain(world, names, wrong, proof))
}

/// Returns the index of the last effect with which `wrong_operation` fits, and without which it does not.
///
/// A `cas` can depend on an earlier copy, so each effect is tried with those before it.
fn last_needed(world: &World, wrong_operation: &Invocation, effects: &[&Invocation]) -> Option<usize> {
    let fits = |count: usize| {
        if count == 0 { Some(false) } else { fits_with(world, wrong_operation, &effects[..count]) }
    };
    let mut fits_with_it = fits(effects.len())?;
    for index in (0..effects.len()).rev().take(SUSPECTS_MAX) {
        let fits_without_it = fits(index)?;
        if fits_with_it && !fits_without_it {
            return Some(index);
        }
        fits_with_it = fits_without_it;
    }
    None
}

/// Whether further operations make the key of `wrong_operation` linearizable up to its response; `None` at the limit of the check.
fn fits_with(world: &World, wrong_operation: &Invocation, further: &[&Invocation]) -> Option<bool> {
    let recorded = world.history().iter().filter(|other| has_same_key(other, wrong_operation));
    let of_key = in_order(recorded.chain(further.iter().copied()));
    let finding = world.workload().check(&of_key, world.settings());
    let is_later = |index: usize| {
        of_key[index] != *wrong_operation
            && of_key[index].interval.completed >= wrong_operation.interval.completed
    };
    (finding.verdict() != Verdict::Unknown)
        .then(|| finding.first_witnesses(&of_key).into_iter().all(is_later))
}

fn has_same_key(one: &Invocation, other: &Invocation) -> bool {
    one.operation.value.item(0) == other.operation.value.item(0)
}

fn in_order<'a>(operations: impl Iterator<Item = &'a Invocation>) -> Vec<Invocation> {
    let mut history: Vec<_> = operations.cloned().collect();
    history.sort_by_key(|invocation| invocation.interval.invoked);
    history
}

impl Redelivery<'_> {
    /// Returns the delivery whose result the client did not get, as an operation, unless it was refused.
    fn effect(&self, history: &[Invocation]) -> Option<Invocation> {
        let write = &history[self.write];
        let are_refused = self.responses.map(|response| has_type(response, "error"));
        let delivery = match (are_refused, write.outcome.completion()) {
            ([false, false], _) | ([true, false], Completion::Fail) => 1,
            ([false, true], Completion::Fail) => 0,
            _ => return None,
        };

        let response = self.responses[delivery];
        let outcome = if write.operation.f == "write" || has_type(response, "cas_ok") {
            Outcome::Ok(write.operation.value.clone())
        } else {
            Outcome::Info("the response does not show the result".into())
        };
        let interval = Interval { invoked: self.message.received[delivery], completed: response.sent };
        Some(Invocation { interval, outcome, error: None, ..write.clone() })
    }

    /// Whether the node of an operation handled the copy, or sent a message before its response. Otherwise the result is
    /// from another replica, which can be stale.
    fn can_affect(&self, world: &World, operation: &Invocation) -> bool {
        let node = Address::Node(operation.node);
        let is_forward = |entry: &Entry| {
            (entry.src == node || Some(entry.src) == world.client_of(operation))
                && entry.dest != node
                && !entry.dest.is_client()
        };
        self.responses[1].src == node
            || sent(world, operation.interval.invoked, operation.interval.completed).iter().any(is_forward)
    }

    fn explain(&self, world: &World, names: &Names, wrong: usize, proof: &str) -> Why {
        let Self { write, message, responses } = *self;
        let Invocation { operation, process, .. } = &world.history()[write];
        let [first, again] = [0, 1].map(|copy| names.time_among(message.received[copy], &message.received));
        let sentence = format!(
            "the network delivered the forwarded {operation} of {} to {} twice, at {first} and at {again}, and {} \
             responded to the copy too; {proof}",
            names.client(*process),
            message.dest,
            responses[1].src,
        );
        Why::new(sentence, &[message, responses[1]], &[write, wrong]).caused_by_duplicate()
    }
}

fn redeliveries<'a>(world: &'a World, index: &CallIndex) -> Vec<Redelivery<'a>> {
    let mut duplicated = world.journal().entries().iter().filter(|entry| entry.received.len() > 1).peekable();
    if duplicated.peek().is_none() {
        return Vec::new();
    }

    let requests = write_requests(world, index);
    if requests.is_empty() {
        return Vec::new();
    }

    let traffic = Traffic::new(world.journal().entries(), index);
    let found = duplicated.filter_map(|message| {
        if index.header(message.index()).in_reply_to.is_some() || traffic.is_replication(message) {
            return None;
        }
        let alike = objects(message).iter().rev().find_map(|object| requests.get(&arguments(object)?))?;
        // Several writes can have the same arguments.
        let earlier = alike.iter().filter(|(_, request)| request.id < message.id);
        let &(write, request) = earlier.max_by_key(|&&(write, request)| {
            let is_open = message.sent <= world.history()[write].interval.completed;
            ([request.src, request.dest].contains(&message.src), is_open)
        })?;
        let responses = traffic.responses(message, request, world.answer_within())?;
        Some(Redelivery { write, message, responses })
    });
    found.collect()
}

/// Returns the requests of the writes by their arguments, each with the index of its operation.
fn write_requests<'a>(world: &'a World, calls: &CallIndex) -> BTreeMap<String, Vec<(usize, &'a Entry)>> {
    let mut requests = BTreeMap::<_, Vec<_>>::new();
    for (index, write) in world.history().iter().enumerate() {
        let is_request = |entry: &&Entry| {
            Some(entry.src) == world.client_of(write) && calls.header(entry.index()).kind == write.operation.f
        };
        if WRITES.iter().any(|(kind, _)| *kind == write.operation.f)
            && let Some(request) =
                sent(world, write.interval.invoked, write.interval.invoked).iter().find(is_request)
            && let Some(arguments) = objects(request).first().and_then(arguments)
        {
            requests.entry(arguments).or_default().push((index, request));
        }
    }
    requests
}

/// The messages that are no responses. Duplicates can multiply messages, so a scan for each copy is too slow.
struct Traffic<'a, 'i> {
    entries: &'a [Entry],
    index: &'i CallIndex,
    /// The messages for each sender and receiver, the earliest first.
    links: BTreeMap<(Address, Address), Vec<usize>>,
    /// The receivers for each sender, time and `type`.
    receivers: BTreeMap<(Address, Instant, &'i str), BTreeSet<Address>>,
}

impl<'a, 'i> Traffic<'a, 'i> {
    fn new(entries: &'a [Entry], index: &'i CallIndex) -> Self {
        let mut traffic = Self { entries, index, links: BTreeMap::new(), receivers: BTreeMap::new() };
        for entry in entries {
            let header = index.header(entry.index());
            if header.in_reply_to.is_none() {
                traffic.links.entry((entry.src, entry.dest)).or_default().push(entry.index());
                traffic
                    .receivers
                    .entry((entry.src, entry.sent, &header.kind))
                    .or_default()
                    .insert(entry.dest);
            }
        }
        traffic
    }

    /// Whether a node sent a message of this type to several receivers at once.
    fn is_replication(&self, message: &Entry) -> bool {
        let kind = &*self.index.header(message.index()).kind;
        message.src.node().is_some() && self.receivers[&(message.src, message.sent, kind)].len() > 1
    }

    /// Returns the responses to both deliveries of a message that forwards the `request` of a client.
    fn responses(&self, message: &Entry, request: &Entry, timeout: Duration) -> Option<[&'a Entry; 2]> {
        let find = |candidates: &[usize], wait, is_sender: &dyn Fn(Address) -> bool| {
            let after = |at, id| {
                let in_time = within(candidates, at, at + wait, |&other| self.entries[other].sent).iter();
                in_time.map(|&other| &self.entries[other]).find(|entry| entry.id > id && is_sender(entry.src))
            };
            let first = after(message.received[0], message.id)?;
            Some([first, after(message.received[1], first.id)?])
        };
        let is_receiver = |sender| sender == message.dest;

        find(self.index.responses(request), timeout, &|sender| sender != request.dest)
            .or_else(|| find(self.index.responses(message), timeout, &is_receiver))
            // Nodes can also pair their messages by a field of their own.
            .or_else(|| find(self.links.get(&(message.dest, message.src))?, REACTION_MAX, &is_receiver))
    }
}

/// Returns the body of a message and the objects that it wraps. Lists are left out, because they hold entries of a log.
fn objects(message: &Entry) -> Vec<Value> {
    let mut objects = Vec::new();
    let mut parts = Vec::from_iter(serde_json::from_str::<Value>(&message.body).ok());
    while let Some(part) = parts.pop() {
        if let Some(fields) = part.as_object() {
            parts.extend(fields.values().filter(|field| field.is_object()).cloned());
            objects.push(part);
        }
    }
    objects
}

/// Returns the kind and the arguments of the write in an object, if it has one.
///
/// A struct of Go can have the fields of all kinds, capitalise their names, and omit those that are 0.
fn arguments(object: &Value) -> Option<String> {
    let fields = object.as_object()?;
    let field = |name: &str| {
        fields.iter().find(|(other, _)| other.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    };
    let is_named =
        |kind: &str| fields.values().filter_map(Value::as_str).any(|text| text.eq_ignore_ascii_case(kind));
    if is_named("read") {
        return None;
    }

    let by_fields = || WRITES.into_iter().find(|(_, names)| names.iter().all(|name| field(name).is_some()));
    let (kind, names) = WRITES.into_iter().find(|(kind, _)| is_named(kind)).or_else(by_fields)?;
    let values: Vec<_> =
        names.iter().map(|name| field(name).map_or_else(|| "0".to_owned(), Value::to_string)).collect();
    Some(format!("{kind} {}", values.join(" ")))
}

fn has_type(message: &Entry, kind: &str) -> bool {
    objects(message).iter().any(|object| object["type"] == kind)
}
