//! Explains why an operation did not see an earlier write: finds where the written value was at that time.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::carried::{holds, is_about};
use super::evidence::{Evidence, first, is_there, numbers};
use super::reason::Why;
use crate::time::Instant;
use crate::workbench::checker::question::Missed;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::history::Invocation;
use crate::workbench::text::format::{Seconds, counted, list};

/// Maximum number of responses that are followed back to the node or service that sent them.
const HOPS: usize = 3;

/// A node whose response should include a written value.
struct Reader<'a> {
    evidence: Evidence<'a>,
    missed: &'a Missed,
    write: &'a Invocation,
    /// When the request of the write arrived.
    written: Instant,
    node: usize,
    /// When the node received the request, and when it responded.
    at: (Instant, Instant),
}

pub(super) fn why<'a>(evidence: Evidence<'a>, missed: &'a Missed) -> Option<Why> {
    let (write, read) = (evidence.operation(missed.write)?, evidence.operation(missed.read)?);
    let (written, asked) = (evidence.asked(write)?.arrived, evidence.asked(read)?.arrived);
    let at = (asked, read.interval.completed);
    if at.1 < written {
        return None;
    }
    let mut reader = Reader { evidence, missed, write, written, node: read.node, at };
    let (mut text, mut messages) = (reader.beginning(read), Vec::new());
    for _ in 0..HOPS {
        let Some((request, response)) = reader.source() else { break };
        let (from, saw) = (request.dest, missed.saw.as_ref().map_or("?", |saw| &*saw.0));
        // Writing to a string cannot fail.
        let _ = write!(text, "n{} asked {from} at {} and got {saw}; ", reader.node, Seconds(request.sent));
        messages.extend([request, response]);
        let (Some(arrived), Some(node)) = (first(request), from.node()) else {
            text += &reader.in_service(request)?;
            return Some(Why::new(text, &messages, &[missed.write, missed.read]));
        };
        (reader.node, reader.at) = (node, (arrived, response.sent));
    }
    let (reason, of_reason) = reader.reason()?;
    messages.extend(of_reason);
    Some(Why::new(text + &reason, &messages, &[missed.write, missed.read]))
}

/// Explains why two operations did not see each other's writes: they overlapped.
pub(super) fn crossed(
    evidence: Evidence<'_>,
    (one, other): (usize, usize),
    names: &[String; 2],
) -> Option<Why> {
    let (first, second) = (evidence.operation(one)?, evidence.operation(other)?);
    let overlap = first.interval.invoked <= second.interval.completed
        && second.interval.invoked <= first.interval.completed;
    if !overlap || first.answer().is_none() || second.answer().is_none() {
        return None;
    }
    let of = |name: &str, of: &Invocation| {
        let (from, to) = (Seconds(of.interval.invoked), Seconds(of.interval.completed));
        format!("{name} (n{}, {from} to {to})", of.node)
    };
    Some(Why::new(
        format!(
            "{} and {} overlapped and were both acknowledged, though each had read before the other wrote",
            of(&names[0], first),
            of(&names[1], second)
        ),
        &[],
        &[one, other],
    ))
}

impl<'a> Reader<'a> {
    /// Names the read and the write, unless the value alone identifies them.
    fn beginning(&self, read: &Invocation) -> String {
        if self.missed.mark.key.is_none() {
            return String::new();
        }
        let (name, node) = (&self.missed.name, self.write.node);
        let written = match self.write.answer() {
            Some(_) => format!("n{node} acknowledged at {}", Seconds(self.write.interval.completed)),
            None => format!("n{node} received at {}", Seconds(self.written)),
        };
        format!(
            "{} of n{} at {} misses {name}, which {written}: ",
            read.operation.f,
            read.node,
            Seconds(read.interval.completed)
        )
    }

    fn name(&self) -> &str {
        if self.missed.mark.key.is_some() { "it" } else { &self.missed.name }
    }

    /// Finds the last response to the node that has the key's old value. Returns the request and this response.
    fn source(&self) -> Option<(&'a Entry, &'a Entry)> {
        let (key, (_, value)) = (self.missed.mark.key.as_deref()?, self.missed.saw.as_ref()?);
        let (from, to) = self.at;
        let calls = self.evidence.calls(Address::Node(self.node), from, to).into_iter();
        calls
            .filter_map(|(request, response)| Some((request, response.filter(|entry| is_there(entry, to))?)))
            .filter(|(request, response)| is_about(&request.body, key) && holds(&response.body, value))
            .max_by_key(|(_, response)| response.id)
    }

    /// Explains where the value was when a service responded without it.
    fn in_service(&self, request: &Entry) -> Option<String> {
        let (service, name) = (request.dest, self.name());
        let to_it = || {
            let (until, by) = (request.sent.min(self.write.interval.completed), self.write.node);
            let all = self.evidence.carrying(&self.missed.mark, self.written, until);
            all.filter(move |entry| entry.dest == service && entry.src.node() == Some(by))
        };
        if let Some(there) = to_it().find(|entry| is_there(entry, request.sent)) {
            return Some(format!(
                "{} had sent {name} to {service} at {}, but {service} returned an older value",
                there.src,
                Seconds(there.sent)
            ));
        }
        let last = to_it().last()?;
        let (sender, fate) = (last.src, self.evidence.fate(last));
        Some(format!("{sender} sent {name} to {service} at {}, but {fate}", Seconds(last.sent)))
    }

    /// Explains where the value was when the node responded without it.
    fn reason(&self) -> Option<(String, Vec<&'a Entry>)> {
        let Self { evidence, node, .. } = *self;
        let (asked, answered) = self.at;
        let name = self.name();
        let mut carrying: Vec<&Entry> =
            evidence.carrying(&self.missed.mark, self.written, answered).collect();
        let completed = self.write.interval.completed;
        let is_its_own = self.write.node == node && self.write.answer().is_some() && completed <= asked;
        if !self.missed.is_unique {
            // Messages of other nodes, and later messages of the writing node, can have the value of another write.
            let is_of_it =
                |entry: &&Entry| entry.src.node() == Some(self.write.node) && entry.sent <= completed;
            let to_it = |entry: &&Entry| entry.dest.node() == Some(node);
            let is_doubtful = carrying.iter().filter(|entry| to_it(entry)).any(|entry| !is_of_it(entry));
            if is_doubtful && !is_its_own {
                return None;
            }
            carrying.retain(is_of_it);
        }
        let to_it: Vec<&Entry> =
            carrying.iter().copied().filter(|entry| entry.dest.node() == Some(node)).collect();
        let sent = |entry: &Entry| {
            let field = self.missed.mark.field(&entry.body).filter(|field| !field.is_empty());
            let field = field.map_or_else(String::new, |field| format!(" in the field `{field}`"));
            format!("{} sent {name} to n{node}{field}", entry.src)
        };
        if let Some(&entry) = to_it.iter().find(|entry| is_there(entry, asked)) {
            let arrived = first(entry)?;
            let received = format!("{}, where it arrived at {}", sent(entry), Seconds(arrived));
            return Some((self.lacks(&received, arrived), vec![entry]));
        }
        if is_its_own {
            let acknowledged = match self.missed.mark.key {
                Some(_) => format!("n{node} had acknowledged it itself"),
                None => format!("n{node} had acknowledged {name} itself at {}", Seconds(completed)),
            };
            return Some((self.lacks(&acknowledged, completed), Vec::new()));
        }
        let Some(&last) = to_it.last() else { return self.never_sent(&carrying) };
        // If a message arrived between the request and the response, it is unclear whether it was too late.
        if first(last).is_some_and(|arrived| arrived <= answered) {
            return None;
        }
        let often = match to_it.len() {
            1 => "once,".to_owned(),
            count => format!("{count} times, the last time"),
        };
        let (sent, at, fate) = (sent(last), Seconds(last.sent), evidence.fate(last));
        let retry = if first(last).is_none() { "; no node sent it there again before that read" } else { "" };
        Some((format!("{sent} {often} at {at}; {fate}{retry}"), vec![last]))
    }

    /// Explains a missing value if no message to the node has the value in readable form.
    fn never_sent(&self, carrying: &[&'a Entry]) -> Option<(String, Vec<&'a Entry>)> {
        let Self { evidence, node, at: (asked, answered), .. } = *self;
        let (name, mark) = (self.name(), &self.missed.mark);
        let alone = match mark.key {
            None => String::new(),
            Some(_) if evidence.is_alone(node, asked, answered) => {
                format!("; n{node} answered without asking another node")
            }
            // The node's answer depends on a response of another node or service.
            Some(_) => return None,
        };
        if let Some(example) = carrying.first() {
            let others: BTreeSet<Address> = carrying.iter().map(|entry| entry.dest).collect();
            let what = match &mark.key {
                Some(key) => format!("key {key} and {}", mark.value),
                None => mark.value.to_string(),
            };
            let others = list(others);
            let sentence = format!(
                "no message with {what} was sent to n{node} before that read, only to {others}{alone}"
            );
            return Some((sentence, vec![example]));
        }
        // Nodes can encode values. Then the only proof is that no message could contain the value.
        let reached = evidence.reached(self.write, answered)?;
        if reached.contains_key(&Address::Node(node)) {
            return None;
        }
        let has_it = |entry: &&Entry| reached.get(&entry.src).is_some_and(|since| *since <= entry.sent);
        let sent = evidence.between_servers(self.written, answered);
        let sent: Vec<&Entry> = sent.filter(has_it).filter(|entry| entry.dest.node() == Some(node)).collect();
        let who = list(reached.keys());
        let reason = match sent.last() {
            Some(last) => format!(
                "{who} sent {} there since then, but no message had arrived; the last message was {} from {} at {}: {}",
                counted(sent.len(), "message"),
                numbers(last).kind,
                last.src,
                Seconds(last.sent),
                evidence.fate(last)
            ),
            None => {
                format!("only {who} could have it, and since then no message was sent from there to n{node}")
            }
        };
        let sentence = format!("{name} cannot have reached n{node}: {reason}{alone}");
        Some((sentence, sent.last().copied().into_iter().collect()))
    }

    /// States that the node had the value, but that its response does not include it. Mentions a kill in between.
    fn lacks(&self, had: &str, since: Instant) -> String {
        let Self { evidence, node, at: (asked, answered), .. } = *self;
        match evidence.killed(node, since, asked) {
            Some(window) => {
                format!("{had}; n{node} was killed at {} and restarted without it", Seconds(window.from))
            }
            None => format!("{had}, but its response at {} does not include it", Seconds(answered)),
        }
    }
}
