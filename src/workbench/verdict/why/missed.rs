//! Explains why an operation did not see an earlier write: finds where the written value was at that time.

use std::collections::BTreeSet;

use super::carried::{NumberPair, has_key, has_value};
use super::evidence::{Call, Evidence, arrival, has_arrived, header};
use super::reason::Why;
use super::stale::StaleRead;
use crate::time::Instant;
use crate::workbench::checker::question::{Mark, Missed};
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::history::Invocation;
use crate::workbench::history::data::Data;
use crate::workbench::text::format::{counted, list};

/// Maximum number of responses that are followed back to the node or service that sent them.
const HOPS_MAX: usize = 3;

/// Maximum number of reads after a kill that are searched for a value.
const READS_MAX: usize = 100;

/// A node whose response should include a written value.
struct Reader<'a> {
    evidence: Evidence<'a>,
    missed: &'a Missed,
    write: &'a Invocation,
    /// When the request of the write arrived.
    written: Instant,
    node: usize,
    /// When the node received the request.
    requested: Instant,
    /// When the node responded without the value.
    responded: Instant,
}

/// Where a value was when a node or service responded without it.
struct Cause<'a> {
    text: String,
    /// The message that proves the text.
    message: Option<&'a Entry>,
}

pub(super) fn why<'a>(evidence: Evidence<'a>, missed: &'a Missed) -> Option<Why> {
    let write = evidence.operation(missed.write)?;
    let read = evidence.operation(missed.read)?;
    if evidence.is_delegated(write) || evidence.is_delegated(read) {
        return None;
    }

    let mut reader = Reader {
        evidence,
        missed,
        write,
        written: evidence.first_request(write)?.arrived,
        node: read.node,
        requested: evidence.first_request(read)?.arrived,
        responded: evidence.responded(read),
    };
    if reader.responded < reader.written || has_read(read, &missed.mark) {
        return None;
    }

    let operations = [missed.write, missed.read];
    let mut text = reader.introduction(read);
    let mut messages = Vec::new();
    for _ in 0..HOPS_MAX {
        let Some((request, response)) = reader.stale_call() else { break };
        text += &reader.describe_call(request);
        messages.extend([request, response]);

        let (Some(arrived), Some(node)) = (arrival(request), request.dest.node()) else {
            text += &reader.cause_in_service(request, response)?;
            return Some(Why::new(text, &messages, &operations));
        };
        reader = Reader { node, requested: arrived, responded: response.sent, ..reader };
    }

    let cause = reader.cause()?;
    if cause.message.is_some_and(|message| reader.is_value_constant(message)) {
        return None;
    }
    messages.extend(cause.message);
    Some(Why::new(text + &cause.text, &messages, &operations))
}

/// Whether a transaction read a list with the value. If reads have different orders, a cycle can include such a read.
fn has_read(transaction: &Invocation, mark: &Mark) -> bool {
    let is_text = |data: &Data, text: &str| data.as_int().is_some_and(|number| number.to_string() == text);
    let (Some(micro_ops), Some(key)) = (transaction.answer(), &mark.key) else { return false };
    micro_ops.items().any(|micro_op| {
        micro_op.item(1).is_some_and(|other| is_text(&other, key))
            && micro_op.item(2).is_some_and(|list| list.items().any(|item| is_text(&item, &mark.value)))
    })
}

/// Explains why two operations did not see each other's writes: they overlapped.
pub(super) fn crossed(evidence: Evidence<'_>, operations: [usize; 2], names: &[String; 2]) -> Option<Why> {
    let first = evidence.operation(operations[0])?;
    let second = evidence.operation(operations[1])?;
    let overlap = first.interval.invoked <= second.interval.completed
        && second.interval.invoked <= first.interval.completed;
    if !overlap || first.answer().is_none() || second.answer().is_none() {
        return None;
    }

    let describe = |name: &str, invocation: &Invocation| {
        let invoked = evidence.time(invocation.interval.invoked);
        let completed = evidence.time(invocation.interval.completed);
        format!("{name} (n{}, {invoked} to {completed})", invocation.node)
    };
    let sentence = format!(
        "{} and {} overlapped and were both acknowledged, though each had read before the other wrote",
        describe(&names[0], first),
        describe(&names[1], second)
    );
    Some(Why::new(sentence, &[], &operations))
}

impl<'a> Reader<'a> {
    /// Names the read and the write, unless the value alone identifies them.
    fn introduction(&self, read: &Invocation) -> String {
        if self.missed.mark.key.is_none() {
            return String::new();
        }

        let Self { evidence, write, .. } = *self;
        let written = match write.answer() {
            Some(_) => format!("n{} acknowledged at {}", write.node, evidence.time(write.interval.completed)),
            None => format!("n{} received at {}", write.node, evidence.time(self.written)),
        };
        format!(
            "{} of n{} at {} misses {}, which {written}: ",
            read.operation.f,
            read.node,
            evidence.time(self.responded),
            self.missed.name
        )
    }

    /// The name of the value after the [introduction](Self::introduction).
    fn name(&self) -> &str {
        if self.missed.mark.key.is_some() { "it" } else { &self.missed.name }
    }

    fn is_receiver(&self, entry: &Entry) -> bool {
        entry.dest.node() == Some(self.node)
    }

    /// Finds the last response to the node that has the key's old value. Returns the request and this response.
    fn stale_call(&self) -> Option<(&'a Entry, &'a Entry)> {
        let key = self.missed.mark.key.as_deref()?;
        let (_, old_value) = self.missed.saw.as_ref()?;

        let calls = self.evidence.calls(Address::Node(self.node), self.requested, self.responded);
        calls
            .into_iter()
            .filter_map(|Call { request, response }| Some((request, response?)))
            .filter(|(_, response)| has_arrived(response, self.responded))
            .filter(|(request, response)| has_key(&request.body, key) && has_value(&response.body, old_value))
            .max_by_key(|(_, response)| response.id)
    }

    /// Describes the [call](Self::stale_call) that returned the old value.
    fn describe_call(&self, request: &Entry) -> String {
        let old_value = self.missed.saw.as_ref().map_or("?", |(name, _)| name);
        let sent = self.evidence.time(request.sent);
        format!("n{} asked {} at {sent} and got {old_value}; ", self.node, request.dest)
    }

    /// Explains where the value was when a service responded without it.
    fn cause_in_service(&self, request: &'a Entry, response: &'a Entry) -> Option<String> {
        let evidence = self.evidence;
        let service = request.dest;
        let writer = Address::Node(self.write.node);
        let name = self.name();

        let until = request.sent.min(self.write.interval.completed);
        let carrying = evidence.carrying(&self.missed.mark, self.written, until);
        let sent_to_service: Vec<&Entry> =
            carrying.filter(|entry| entry.src == writer && entry.dest == service).collect();
        if let Some(delivered) = sent_to_service.iter().find(|entry| has_arrived(entry, request.sent)) {
            // The service can also have rejected the write, or a later write can have replaced it.
            StaleRead::find(evidence, request, response)?;
            let sent = evidence.time(delivered.sent);
            return Some(format!(
                "{writer} had sent {name} to {service} at {sent}, but {service} returned an older value"
            ));
        }

        let last = sent_to_service.last()?;
        let delivery = evidence.describe_delivery(last);
        Some(format!("{writer} sent {name} to {service} at {}, but {delivery}", evidence.time(last.sent)))
    }

    /// Explains where the value was when the node responded without it.
    fn cause(&self) -> Option<Cause<'a>> {
        let Self { evidence, node, .. } = *self;
        let carrying = self.messages_with_value()?;
        let incoming: Vec<&Entry> =
            carrying.iter().copied().filter(|entry| self.is_receiver(entry)).collect();

        if let Some(&entry) = incoming.iter().find(|entry| has_arrived(entry, self.requested)) {
            let arrived = arrival(entry)?;
            let received =
                format!("{}, where it arrived at {}", self.describe_sending(entry), evidence.time(arrived));
            return Some(Cause { text: self.describe_loss(&received, arrived), message: Some(entry) });
        }

        if self.has_acknowledged_write() {
            let completed = self.write.interval.completed;
            let acknowledged = match self.missed.mark.key {
                Some(_) => format!("n{node} had acknowledged it itself"),
                None => {
                    format!("n{node} had acknowledged {} itself at {}", self.name(), evidence.time(completed))
                }
            };
            return Some(Cause { text: self.describe_loss(&acknowledged, completed), message: None });
        }

        // The remaining causes state that the node did not get the value.
        if evidence.is_sent_by_service(&self.missed.mark, node, self.written, self.responded)
            || self.may_be_in_pair()
        {
            return None;
        }
        let Some(&last) = incoming.last() else { return self.never_sent(&carrying) };
        // If a message arrived between the request and the response, it is unclear whether it was too late.
        if has_arrived(last, self.responded) {
            return None;
        }
        let times = match incoming.len() {
            1 => "once,".to_owned(),
            count => format!("{count} times, the last time"),
        };
        let retry =
            if arrival(last).is_none() { "; no node sent it there again before that read" } else { "" };
        let text = format!(
            "{} {times} at {}; {}{retry}",
            self.describe_sending(last),
            evidence.time(last.sent),
            evidence.describe_delivery(last)
        );
        Some(Cause { text, message: Some(last) })
    }

    /// Whether a message to the node has the key and the value as numbers that can also be an offset and a message.
    fn may_be_in_pair(&self) -> bool {
        let (mark, pair) = (&self.missed.mark, self.evidence.number_pair());
        let is_unclear =
            |body| mark.field(body, NumberPair::KeyAndValue).is_some() && mark.field(body, pair).is_none();
        let mut messages = self.evidence.between_servers(self.written, self.responded);
        pair == NumberPair::OffsetAndMessage
            && messages.any(|entry| self.is_receiver(entry) && is_unclear(&entry.body))
    }

    /// Whether a message has the value only by chance: all messages of its type have it, also one from before the write.
    fn is_value_constant(&self, message: &Entry) -> bool {
        let kind = header(message).kind;
        let has_value =
            |entry: &Entry| self.missed.mark.field(&entry.body, self.evidence.number_pair()).is_some();
        let all = self.evidence.between_servers(Instant::START, Instant::END);
        let mut same_type = all.filter(|entry| header(entry).kind == kind);
        same_type.next().is_some_and(|first| first.sent < self.written && has_value(first))
            && same_type.all(has_value)
    }

    /// Whether the node itself acknowledged the write before it received the request.
    fn has_acknowledged_write(&self) -> bool {
        self.write.node == self.node
            && self.write.answer().is_some()
            && self.write.interval.completed <= self.requested
    }

    /// The messages with the written value before the node's response. `None` if a message to the node has the value, but
    /// perhaps from another write.
    fn messages_with_value(&self) -> Option<Vec<&'a Entry>> {
        let mut carrying: Vec<&Entry> =
            self.evidence.carrying(&self.missed.mark, self.written, self.responded).collect();
        if self.missed.is_unique {
            return Some(carrying);
        }

        // Messages of other nodes, and later messages of the writing node, can have the value of another write.
        let is_from_write = |entry: &Entry| {
            entry.src.node() == Some(self.write.node) && entry.sent <= self.write.interval.completed
        };
        let is_ambiguous = carrying.iter().any(|entry| self.is_receiver(entry) && !is_from_write(entry));
        if is_ambiguous && !self.has_acknowledged_write() {
            return None;
        }
        carrying.retain(|entry| is_from_write(entry));
        Some(carrying)
    }

    /// States who sent the value to the node, and in which field.
    fn describe_sending(&self, entry: &Entry) -> String {
        let sent = format!("{} sent {} to n{}", entry.src, self.name(), self.node);
        match self.missed.mark.field(&entry.body, self.evidence.number_pair()) {
            Some(field) if !field.is_empty() => format!("{sent} in the field `{field}`"),
            _ => sent,
        }
    }

    /// Explains a missing value if no message to the node has the value in readable form.
    fn never_sent(&self, carrying: &[&'a Entry]) -> Option<Cause<'a>> {
        let Self { evidence, node, .. } = *self;
        let is_keyed = self.missed.mark.key.is_some();
        // The node's response can depend on a response of another node or service.
        if is_keyed && !evidence.is_alone(node, self.requested, self.responded) {
            return None;
        }

        let Cause { mut text, message } = match carrying {
            [] => self.unreachable()?,
            _ => self.sent_elsewhere(carrying),
        };
        if is_keyed {
            text = format!("{text}; n{node} answered without asking another node");
        }
        Some(Cause { text, message })
    }

    /// States that the messages with the value went to other receivers.
    fn sent_elsewhere(&self, carrying: &[&'a Entry]) -> Cause<'a> {
        let mark = &self.missed.mark;
        let what = match &mark.key {
            Some(key) => format!("key {key} and {}", mark.value),
            None => mark.value.to_string(),
        };
        let receivers: BTreeSet<Address> = carrying.iter().map(|entry| entry.dest).collect();
        let text = format!(
            "no message with {what} was sent to n{} before that read, only to {}",
            self.node,
            list(receivers)
        );
        Cause { text, message: carrying.first().copied() }
    }

    /// Proves that no message can have brought the value to the node. This is the only proof if nodes encode values.
    fn unreachable(&self) -> Option<Cause<'a>> {
        let Self { evidence, node, .. } = *self;
        let reached = evidence.reached(self.write, self.responded)?;
        if reached.contains_key(&Address::Node(node)) {
            return None;
        }

        let may_have_value =
            |entry: &Entry| reached.get(&entry.src).is_some_and(|since| *since <= entry.sent);
        let messages = evidence.between_servers(self.written, self.responded);
        let sent: Vec<&Entry> =
            messages.filter(|entry| may_have_value(entry) && self.is_receiver(entry)).collect();

        let holders = list(reached.keys());
        let reason = match sent.last() {
            Some(last) => format!(
                "{holders} sent {} there since then, but no message had arrived; the last message was {}",
                counted(sent.len(), "message"),
                evidence.describe_message(last)
            ),
            None => format!(
                "only {holders} could have it, and since then no message was sent from there to n{node}"
            ),
        };
        let text = format!("{} cannot have reached n{node}: {reason}", self.name());
        Some(Cause { text, message: sent.last().copied() })
    }

    /// States that the node had the value, but that its response does not include it. Mentions a kill in between.
    fn describe_loss(&self, had: &str, since: Instant) -> String {
        let Self { evidence, node, .. } = *self;
        // If reads do not show which kill took the value, it is only certain that the last restart was without it.
        match evidence.kills_between(node, since, self.requested).rfind(|kill| !self.is_cleared(kill, since))
        {
            Some(kill) => {
                format!("{had}; n{node} was killed at {} and restarted without it", evidence.time(kill.from))
            }
            None => {
                format!("{had}, but its response at {} does not include it", evidence.time(self.responded))
            }
        }
    }

    /// Whether reads of a set show that a kill has not taken the value, which the node has had `since` a time: the last read
    /// before the kill lacks the value, or a read after the kill has it.
    fn is_cleared(&self, kill: &Window, since: Instant) -> bool {
        let Missed { mark, read, .. } = self.missed;
        // With keys, a later write can have replaced the value, and a read can be of another key.
        if mark.key.is_some() {
            return false;
        }

        let history = self.evidence.world.history();
        let reads = |from: Instant, to: Instant| {
            let is_between = move |other: &&Invocation| {
                (other.node, other.operation.f) == (self.node, history[*read].operation.f)
                    && from < other.interval.invoked
                    && other.interval.completed < to
            };
            history.iter().filter(is_between).filter_map(Invocation::answer)
        };
        let shows_value = |set: &Data| set.items().any(|element| element.to_string() == *mark.value);
        reads(since, kill.from).next_back().is_some_and(|set| !shows_value(set))
            || reads(kill.from, self.requested).take(READS_MAX).any(shows_value)
    }
}
