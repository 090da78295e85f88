//! Evidence from the journal: the request of an operation, which nodes it can have reached, and why a message was dropped.

use std::collections::BTreeMap;

use super::calls::Call;
use super::service::{self, Exchange};
use crate::time::Instant;
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::environment::journal::{Address, Dropped, Entry};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::history::{Invocation, Names};
use crate::workbench::verdict::calls::CallIndex;
use crate::workbench::verdict::calls::body::field;
use crate::workbench::world::World;

/// A completed test whose journal has every message, with its true sender.
pub(super) struct Evidence<'a> {
    pub(super) world: &'a World,
    pub(super) index: &'a CallIndex,
    names: &'a Names,
    calls: Vec<Call<'a>>,
    exchanges: Vec<Exchange<'a>>,
    inputs: BTreeMap<Address, Vec<Input<'a>>>,
}

/// The arrival of a message, or of a copy of it.
pub(super) type Input<'a> = (Instant, &'a Entry);

impl<'a> Evidence<'a> {
    /// Returns `None` if the journal is incomplete, or if a node used a `src` other than its own.
    pub(super) fn new(world: &'a World, index: &'a CallIndex, names: &'a Names) -> Option<Self> {
        if !world.journal().is_complete() {
            return None;
        }
        Self::of_first_part(world, index, names)
    }

    /// Like [`new`](Self::new), but the journal can lack the later messages. Only a rule that needs none of them may use it.
    pub(super) fn of_first_part(world: &'a World, index: &'a CallIndex, names: &'a Names) -> Option<Self> {
        let entries = world.journal().entries();
        if world.borrowed_names().count > 0 {
            return None;
        }

        let mut inputs = BTreeMap::<_, Vec<_>>::new();
        for entry in entries {
            inputs.entry(entry.dest).or_default().extend(entry.received.iter().map(|&at| (at, entry)));
        }
        for of_node in inputs.values_mut() {
            of_node.sort_by_key(|&(at, _)| at);
        }
        let calls = entries.iter().filter(|entry| index.is_call(entry.index())).map(|request| Call {
            request,
            kind: &index.header(request.index()).kind,
            response: index.response(request.index()).map(|response| &entries[response]),
        });
        let exchanges = service::exchanges(entries, index);
        Some(Self { world, index, names, calls: calls.collect(), exchanges, inputs })
    }

    /// The `type` of a message.
    pub(super) fn kind(&self, entry: &Entry) -> &'a str {
        &self.index.header(entry.index()).kind
    }

    pub(super) fn is_error(&self, response: &Entry) -> bool {
        self.index.is_error(response.index())
    }

    /// The type of a response, with the code of an error: `read_ok`, `error 22`.
    pub(super) fn result(&self, response: &Entry) -> String {
        match field(response, "code") {
            Some(code) if self.is_error(response) => format!("error {code}"),
            _ => self.kind(response).to_owned(),
        }
    }

    /// Formats a time as the checker does.
    pub(super) fn time(&self, at: Instant) -> String {
        self.names.time(at)
    }

    /// Formats the times of one sentence, with enough digits to differ.
    pub(super) fn times<const N: usize>(&self, times: [Instant; N]) -> [String; N] {
        times.map(|at| self.names.time_among(at, &times))
    }

    /// The operation with this index in the history, if its node is known.
    pub(super) fn operation(&self, index: usize) -> Option<&'a Invocation> {
        self.world.history().get(index).filter(|invocation| invocation.node != UNKNOWN_NODE)
    }

    /// Messages between nodes and services that were sent in a span of time.
    pub(super) fn between_servers(
        &self,
        from: Instant,
        to: Instant,
    ) -> impl DoubleEndedIterator<Item = &'a Entry> + use<'a> {
        sent(self.world, from, to).iter().filter(|entry| entry.is_between_servers())
    }

    /// The requests of clients and nodes that were sent in a span of time.
    pub(super) fn calls(&self, from: Instant, to: Instant) -> &[Call<'a>] {
        within(&self.calls, from, to, |call| call.request.sent)
    }

    /// The calls to key-value services, in the order of their effects.
    pub(super) fn exchanges(&self) -> &[Exchange<'a>] {
        &self.exchanges
    }

    /// The messages that arrived at a node in a span of time, in the order of their arrival.
    pub(super) fn inputs(&self, node: Address, from: Instant, to: Instant) -> &[Input<'a>] {
        within(self.inputs.get(&node).map_or(&[], Vec::as_slice), from, to, |&(at, _)| at)
    }

    /// The request of an operation, and when it arrived. A poll has further requests for its commit.
    pub(super) fn request(&self, index: usize) -> Option<(&Call<'a>, Instant)> {
        let invocation @ Invocation { process, operation, interval, .. } = self.operation(index)?;
        let client = self.world.client_of(invocation)?;
        let calls = self.calls(interval.invoked, interval.completed);
        let mut own = calls.iter().filter(|call| call.request.src == client);

        // Earlier operations of the client can have a request at the same time.
        let earlier = self.world.history()[..index].iter().rev();
        let simultaneous = earlier.take_while(|other| other.interval.invoked == interval.invoked);
        let rank = simultaneous.filter(|other| (other.process, other.operation.f) == (*process, operation.f));
        let call =
            own.clone().filter(|call| call.kind == operation.f).nth(rank.count()).or_else(|| own.next())?;
        Some((call, call.request.arrival()?))
    }

    /// Whether the receiver of a request responded itself, without an exchange of messages in between.
    pub(super) fn is_local(&self, call: &Call<'_>) -> bool {
        let (node, Some(response)) = (call.request.dest, call.response) else { return false };
        let mut sent = self.between_servers(call.request.sent, response.sent);
        let first = sent.find(|entry| entry.src == node && call.encloses(entry));
        let is_reply = |first: &Entry, input: &Entry| !input.src.is_client() && input.id > first.id;
        let has_reply = first.is_some_and(|first| {
            self.inputs(node, first.sent, response.sent).iter().any(|(_, input)| is_reply(first, input))
        });
        response.src == node && !has_reply
    }

    /// Returns the nodes and services that a request can have reached through messages, and the earliest time for each.
    pub(super) fn reached(&self, request: &Entry, until: Instant) -> BTreeMap<Address, Instant> {
        let mut reached = BTreeMap::from_iter(request.arrival().map(|arrived| (request.dest, arrived)));
        for entry in self.between_servers(request.sent, until) {
            if let Some(arrived) = entry.arrival().filter(|&arrived| arrived <= until)
                && reached.get(&entry.src).is_some_and(|since| *since <= entry.sent)
            {
                let since = reached.entry(entry.dest).or_insert(arrived);
                *since = arrived.min(*since);
            }
        }
        reached
    }

    /// The time of the last kill of a node between two times, if there was one.
    pub(super) fn last_kill(&self, node: Address, from: Instant, to: Instant) -> Option<Instant> {
        let node = node.node()?;
        let kills =
            self.world.faults().iter().filter(|window| window.fault.kills() && window.nodes.contains(&node));
        kills.map(|window| window.from).filter(|at| (from..=to).contains(at)).max()
    }

    /// The remedy for a message that a fault has dropped.
    ///
    /// A sender that was killed afterwards may have lost its retries. Its later requests of another type can be a repair
    /// that needs no retries, such as an exchange of digests.
    pub(super) fn retry(&self, entry: Option<&Entry>) -> Option<&'static str> {
        let lost = entry.filter(|entry| entry.is_lost())?;
        let kind = self.kind(lost);
        let later = self.between_servers(lost.sent, Instant::END);
        let mut on_link = later
            .filter(|other| (other.src, other.dest) == (lost.src, lost.dest))
            .map(|other| self.index.header(other.index()));
        let may_repair = on_link.any(|other| other.in_reply_to.is_none() && other.kind != kind);
        let was_killed = self.last_kill(lost.src, lost.sent, Instant::END).is_some();
        (!may_repair && !was_killed).then_some("send each value again until the receiver acknowledges it")
    }

    /// The type, sender and time of a message, and [its delivery](Self::describe_delivery).
    pub(super) fn describe_message(&self, entry: &Entry) -> String {
        let delivery = self.describe_delivery(entry);
        format!("{} from {} at {}: {delivery}", self.kind(entry), entry.src, self.time(entry.sent))
    }

    /// States which fault dropped or delayed a message, or else when it arrived.
    pub(super) fn describe_delivery(&self, entry: &Entry) -> String {
        let delaying = self.world.journal().delaying_fault(entry.id);
        if let Some(window) = delaying.and_then(|index| self.world.faults().get(index)) {
            let until =
                entry.arrival().map(|arrived| format!(" until {}", self.time(arrived))).unwrap_or_default();
            return format!("{} delayed it{until}", self.describe_fault(window));
        }
        if let Some(arrived) = entry.arrival() {
            return format!("it arrived at {}", self.time(arrived));
        }

        let fault = entry.fault.and_then(|index| self.world.faults().get(index));
        match (entry.dropped, fault) {
            (Some(Dropped::Partition | Dropped::Loss), Some(window)) => {
                format!("{} dropped it", self.describe_fault(window))
            }
            (Some(Dropped::Partition), None) => "a partition dropped it".to_owned(),
            (Some(Dropped::Loss), None) => "the network lost it".to_owned(),
            (Some(Dropped::DeadReceiver), Some(window)) => {
                format!("{} was killed at {}, before it arrived", entry.dest, self.time(window.from))
            }
            (Some(Dropped::DeadReceiver), None) => format!("{} was killed before it arrived", entry.dest),
            (None, _) => "it was still in transit at the end of the test".to_owned(),
        }
    }

    /// Formats a fault with the time in which it was active.
    fn describe_fault(&self, window: &Window) -> String {
        let span = match window.to {
            Some(to) => self.times([window.from, to]).join(" to "),
            None => format!("from {} on", self.time(window.from)),
        };
        format!("{} {} ({span})", window.fault.name(), window.target)
    }
}

/// Returns the messages that were sent from one time to another, including both times.
pub(super) fn sent(world: &World, from: Instant, to: Instant) -> &[Entry] {
    within(world.journal().entries(), from, to, |entry| entry.sent)
}

/// Returns the items of a sorted list from one time to another, including both times.
pub(super) fn within<T>(items: &[T], from: Instant, to: Instant, time: impl Fn(&T) -> Instant) -> &[T] {
    let start = items.partition_point(|item| time(item) < from);
    let end = items.partition_point(|item| time(item) <= to);
    &items[start..end.max(start)]
}
