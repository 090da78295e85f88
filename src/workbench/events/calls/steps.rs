//! Lists the messages of one operation as lines.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

use super::owners::{Relations, index, relations};
use crate::json::text::{beginning, excerpt};
use crate::time::Instant;
use crate::workbench::environment::journal::Entry;
use crate::workbench::text::format::{Seconds, counted};
use crate::workbench::verdict::why::calls::{arrival, header, without_ids};
use crate::workbench::verdict::why::service::{Effect, Exchange, exchanges};
use crate::workbench::world::World;

/// Maximum messages of an operation. Of more, the first and the last half are shown.
const MESSAGES_MAX: usize = 40;

/// Maximum characters of a body, and of one of its values. A longer value keeps both ends, because lists grow at their end.
const BODY_MAX: usize = 600;
const VALUE_MAX: usize = 240;

/// A call and its response share a line if it has at most this length, and so fits a terminal.
const JOINED_MAX: usize = 74;

/// A line about a message, about a call with its response, or about what is left out.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Step {
    pub(crate) time_us: Option<u64>,
    pub(crate) messages: Vec<usize>,
    /// Whether no other request of the node can have caused the messages.
    pub(crate) is_certain: bool,
    pub(crate) text: String,
}

impl Step {
    pub(crate) fn line(&self) -> String {
        format!("{} {}", if self.is_certain { ' ' } else { '?' }, self.text)
    }
}

/// The messages of a test, with their relations.
pub(super) struct Messages<'a> {
    world: &'a World,
    entries: &'a [Entry],
    relations: Vec<Relations>,
    /// For each message, the operation for which it was sent, and whether that is certain.
    operations: Vec<Option<(usize, bool)>>,
    exchanges: Vec<Exchange<'a>>,
}

/// A message of the operation.
#[derive(Clone, Copy)]
struct Shown {
    message: usize,
    /// For a response, its request.
    call: Option<usize>,
    is_certain: bool,
}

impl<'a> Messages<'a> {
    pub(super) fn of(world: &'a World) -> Self {
        let entries = world.journal().entries();
        let mut messages = Self {
            world,
            entries,
            relations: relations(world),
            operations: Vec::new(),
            exchanges: exchanges(entries),
        };
        // The owner of a message is an earlier one.
        for message in 0..entries.len() {
            messages.operations.push(messages.find_operation(message));
        }
        messages
    }

    /// Returns no steps if the journal ends before the operation does.
    pub(super) fn steps(&self, operation: usize) -> Vec<Step> {
        let journal = self.world.journal();
        let is_full = (self.entries.len() as u64) < journal.clients.sent + journal.servers.sent;
        let end = self.world.history().get(operation).map(|invocation| invocation.interval.completed);
        if is_full && end >= self.entries.last().map(|last| last.sent) {
            return Vec::new();
        }

        let shown = self.in_order(operation);
        let mut steps = Vec::new();
        if shown.len() > MESSAGES_MAX {
            self.add_steps(&shown[..MESSAGES_MAX / 2], operation, &mut steps);
            steps.push(remark(format!("… {}", counted(shown.len() - MESSAGES_MAX, "more message"))));
            self.add_steps(&shown[shown.len() - MESSAGES_MAX / 2..], operation, &mut steps);
        } else {
            self.add_steps(&shown, operation, &mut steps);
        }
        if let count @ 1.. = self.count_unassigned(&shown, end.unwrap_or(Instant::END)) {
            // A short screen keeps the first and the last line, which are the request and usually its response.
            steps.insert(
                1,
                remark(format!("not shown: {} whose operation is unknown", counted(count, "message"))),
            );
        }
        steps
    }

    fn find_operation(&self, message: usize) -> Option<(usize, bool)> {
        let Relations { owner, operation, .. } = self.relations[message];
        let Some(owner) = owner else { return Some((operation?, true)) };
        let (operation, is_certain) = self.operations[owner.request]?;
        self.is_followed(owner.request).then_some((operation, is_certain && owner.is_certain))
    }

    /// Whether the receiver of a message works for its operation. Gossip is not followed, because it can reach all nodes.
    fn is_followed(&self, message: usize) -> bool {
        let Relations { owner, expects_response, arrived, .. } = self.relations[message];
        let Some(owner) = owner else { return true };
        let Some(response) = self.relations[owner.request].response else { return expects_response };
        let responds_itself = self.entries[response].src == self.entries[message].dest;
        responds_itself || (expects_response && arrived < self.relations[response].sent)
    }

    /// Returns the messages of an operation. A response has the place of its arrival, because its node goes on from there.
    fn in_order(&self, operation: usize) -> Vec<Shown> {
        let mut shown = BTreeMap::new();
        for (message, relations) in self.relations.iter().enumerate() {
            let Some((_, is_certain)) = self.operations[message].filter(|&(own, _)| own == operation) else {
                continue;
            };
            shown.insert(relations.sent.or(relations.arrived), Shown { message, call: None, is_certain });
            if let Some(response) = relations.response {
                let Relations { sent, arrived, .. } = self.relations[response];
                shown.insert(arrived.or(sent), Shown { message: response, call: Some(message), is_certain });
            }
        }
        shown.into_values().collect()
    }

    fn add_steps(&self, shown: &[Shown], operation: usize, steps: &mut Vec<Step>) {
        for &Shown { message, call, is_certain } in shown {
            let entry = &self.entries[message];
            let fate = self.fate(message, call).map(|fate| format!("({fate}) ")).unwrap_or_default();
            let text = fate + &describe(entry);
            let can_join = |step: &&mut Step| {
                call.is_some_and(|call| step.messages == [call] && self.entries[call].dest == entry.src)
                    && step.text.len() + " => ".len() + text.len() <= JOINED_MAX
            };
            if let Some(step) = steps.last_mut().filter(can_join) {
                step.text = format!("{} => {text}", step.text);
                step.messages.push(message);
            } else {
                let at = call.and(arrival(entry)).unwrap_or(entry.sent);
                let text = format!("{} -> {} {text}", entry.src, entry.dest);
                steps.push(Step { time_us: Some(at.as_micros()), messages: vec![message], is_certain, text });
            }
            steps.extend(self.last_write(message, operation).map(remark));
        }
    }

    /// Says what is unusual about the delivery of a message.
    fn fate(&self, message: usize, call: Option<usize>) -> Option<String> {
        let (entry, relations) = (&self.entries[message], &self.relations[message]);
        match (entry.received.len(), entry.dropped) {
            (0, Some(cause)) => Some(format!("dropped: {}", cause.name())),
            (0, None) => Some("still in transit".to_owned()),
            _ if relations.expects_response && relations.response.is_none() => Some("no response".to_owned()),
            (copies @ 2.., _) if call.is_none() => Some(format!("arrived {copies} times")),
            _ => self.earlier_response(call?).map(|kind| format!("after {} sent {kind}", entry.dest)),
        }
    }

    /// Returns the type of the response that a node sent without waiting for the result of its call.
    fn earlier_response(&self, call: usize) -> Option<String> {
        let own = self.relations[self.relations[call].owner?.request].response?;
        let result = self.relations[call].response?;
        let is_early = self.entries[own].src == self.entries[call].src
            && self.relations[own].sent < self.relations[result].arrived;
        is_early.then(|| excerpt(&header(&self.entries[own]).kind).to_string())
    }

    /// For a service's response to a read, describes the last write to that key, unless the operation made it itself.
    fn last_write(&self, response: usize, reader: usize) -> Option<String> {
        let position =
            self.exchanges.binary_search_by_key(&response, |exchange| index(exchange.response)).ok()?;
        let read = Some(&self.exchanges[position]).filter(|read| read.effect == Effect::Read)?;
        let mut earlier = self.exchanges[..position].iter();
        let Some(write) = earlier.rfind(|write| write.is_change() && write.place() == read.place()) else {
            return Some("  last write: none".to_owned());
        };

        let operation = match self.operations[index(write.request)] {
            Some((writer, _)) if writer == reader => return None,
            Some((writer, is_certain)) => {
                let doubt = if is_certain { "" } else { " probably" };
                format!("{doubt} for operation {writer} ({})", self.world.history()[writer].operation.f)
            }
            None => String::new(),
        };
        let value = write.value().map(|value| shortened(&value)).unwrap_or_default();
        let value = if write.value() == read.value() { "this value" } else { &value };
        let Entry { src, .. } = write.request;
        let late = self
            .earlier_response(index(write.request))
            .map(|kind| format!(", still unconfirmed at its {kind},"))
            .unwrap_or_default();
        Some(format!("  last write: {value}{late} by {src}{operation} at {}", Seconds(write.response.sent)))
    }

    /// Counts the messages without an owner that a node sent while it worked for the operation.
    fn count_unassigned(&self, shown: &[Shown], end: Instant) -> usize {
        let mut spans = BTreeMap::new();
        for &Shown { message, .. } in shown {
            if let Relations { expects_response: true, arrived: Some(arrived), response, .. } =
                self.relations[message]
            {
                let responded = response.map_or(end, |response| self.entries[response].sent.min(end));
                let (from, to) = spans.entry(self.entries[message].dest).or_insert((arrived, responded));
                (*from, *to) = (arrived.min(*from), responded.max(*to));
            }
        }
        // A call without `await` ends after the response, and its task goes on from there.
        for result in
            shown.iter().filter(|shown| shown.call.is_some()).map(|shown| &self.entries[shown.message])
        {
            if let (Some((_, to)), Some(arrived)) = (spans.get_mut(&result.dest), arrival(result)) {
                *to = arrived.max(*to);
            }
        }
        let unassigned =
            self.entries.iter().zip(&self.relations).filter(|(_, of)| of.owner.is_none() && !of.is_response);
        unassigned
            .filter(|(entry, of)| {
                spans.get(&entry.src).is_some_and(|&(from, to)| of.sent > Some(from) && entry.sent <= to)
            })
            .count()
    }
}

const fn remark(text: String) -> Step {
    Step { time_us: None, messages: Vec::new(), is_certain: true, text }
}

/// Formats a body as `cas key="sum" from=1 to=2`.
fn describe(entry: &Entry) -> String {
    let mut fields: Vec<_> =
        without_ids(&entry.body).into_iter().flatten().filter(|(name, _)| name != "type").collect();
    // A terminal cuts the end of a line.
    fields.sort_by_key(|(name, _)| (name != "key", name == "create_if_not_exists"));

    let mut text = header(entry).kind;
    for (name, value) in fields {
        let _ = write!(text, " {name}={}", shortened(&value));
    }
    beginning(&text, BODY_MAX).into_owned()
}

fn shortened(value: &serde_json::Value) -> String {
    let mut text: Vec<char> = value.to_string().chars().collect();
    if text.len() > VALUE_MAX {
        text.splice(VALUE_MAX / 2..text.len() - VALUE_MAX / 2, ['…']);
    }
    String::from_iter(text)
}
