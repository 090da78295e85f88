//! Descriptions of anomalies.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use super::anomaly::{Anomaly, Cause};
use super::finder::Case;
use super::history::{Action, Key, LogOperation, Message, Spot};
use super::kind::Kind;
use super::logs::Logs;
use crate::workbench::checker::{Completion, Findings, Place};
use crate::workbench::text::format::Seconds;

/// Maximum number of anomalies of a kind that are reported with their cause.
const CAUSES: usize = 3;

impl Logs<'_> {
    /// Sorts the cases of each kind, the worst first, and describes them.
    pub(super) fn describe(
        &self,
        cases: &mut BTreeMap<Kind, Vec<Case>>,
    ) -> BTreeMap<Kind, Findings<Anomaly>> {
        let describe = |(&kind, cases): (&Kind, &mut Vec<Case>)| {
            cases.sort_by_key(|case| {
                let at = self.operation(case.spot).interval.completed;
                (Reverse(case.weight), at, case.key, case.spot.offset)
            });
            let anomaly = |(place, case): (usize, &Case)| Anomaly {
                key: self.history.key_name(case.key).into(),
                offset: case.spot.offset,
                operation: case.spot.operation as usize,
                sentence: format!("key {}: {}", self.history.key_name(case.key), self.sentence(kind, case)),
                cause: if place < CAUSES { self.cause(kind, case) } else { None },
            };
            let listed = cases.iter().enumerate().take(Findings::LISTED).map(anomaly).collect();
            (kind, Findings { total: cases.len(), listed })
        };
        cases.iter_mut().map(describe).collect()
    }

    fn operation(&self, spot: Spot) -> &LogOperation {
        &self.history.operations[spot.operation as usize]
    }

    fn sentence(&self, kind: Kind, case: &Case) -> String {
        let [(message, offset, operation), (before, other_offset, other)] =
            [case.spot, case.other].map(|spot| {
                let message = spot.message.map_or(Cow::Borrowed("?"), |message| self.history.value(message));
                let offset =
                    spot.offset.map_or("an unknown offset".into(), |offset| format!("offset {offset}"));
                (message, offset, who(self.operation(spot)))
            });
        match kind {
            Kind::InconsistentOffsets => {
                format!("two messages are at {offset}: {before} ({other}) and {message} ({operation})")
            }
            Kind::Duplicate => format!(
                "message {message} was sent once, but is at {other_offset} ({other}) and at {offset} ({operation})"
            ),
            Kind::LostWrite => format!(
                "message {message} at {offset} was acknowledged ({operation}), but no poll returned it, although {before} \
                 at {other_offset} was polled ({other})"
            ),
            Kind::Unseen => format!(
                "message {message} at {offset} was acknowledged ({operation}), but no poll returned it by the end of the test"
            ),
            Kind::AbortedRead => format!(
                "message {message} was polled at {offset} ({operation}), but its send had failed ({other})"
            ),
            Kind::Phantom => format!(
                "message {message} was polled at {offset} ({operation}), but no client sent it. Maelstrom has no verdict for \
                 such a test"
            ),
            Kind::ReadBeforeSend => {
                format!("message {message} was polled at {offset} ({operation}) before it was sent ({other})")
            }
            Kind::SkipInPoll | Kind::NonmonotonicInPoll => {
                let what = match kind {
                    Kind::SkipInPoll => format!("without {}", self.left_out(case)),
                    _ => "which is not a later message".to_owned(),
                };
                format!(
                    "one poll ({operation}) returned {before} at {other_offset} and then {message} at {offset}, {what}"
                )
            }
            Kind::Skip | Kind::Nonmonotonic => {
                let what = match kind {
                    Kind::Skip => format!(": it skipped {}", self.left_out(case)),
                    _ => ", which is not a later message".to_owned(),
                };
                format!(
                    "a client's poll ended with {before} at {other_offset} ({other}), and its next poll began with \
                     {message} at {offset} ({operation}){what}"
                )
            }
            Kind::NonmonotonicSend => format!(
                "a client's message {message} got {offset} ({operation}), but its earlier message {before} got {other_offset} \
                 ({other})"
            ),
            Kind::UnaskedKey | Kind::BelowRequested => unreachable!("no check reports these kinds"),
            Kind::CommitFromNowhere => format!(
                "the committed offset ({operation}) is {offset}, but the log ends at {other_offset}. Maelstrom does not report \
                 this: it ignores committed offsets"
            ),
        }
    }

    /// Describes the messages between the two messages of a case: `3 at offset 7`, or `3 at offset 7 and 2 more`.
    fn left_out(&self, case: &Case) -> String {
        let at = |message, offset: i64| format!("{} at offset {offset}", self.history.value(message));
        // A repeated message has the index of its last offset, but the client can have polled it at its first offset.
        let is_twice = |message: &Message| self.facts(*message).first != self.facts(*message).last;
        if let Some(twice) = [case.other, case.spot].iter().filter_map(|spot| spot.message).find(is_twice) {
            let twice = at(twice, self.offset_of(twice).unwrap_or_default());
            return format!("the messages before {twice}, which is its second offset");
        }
        let Some(between) = self.between(case) else { return "?".to_owned() };
        let first = between.start as usize;
        let more = match between.len() {
            1 => String::new(),
            count => format!(" and {} more", count - 1),
        };
        at(self.picked[first], self.offsets[first].1) + &more
    }

    /// Returns the cause of an anomaly, if anomalies of this kind have one.
    fn cause(&self, kind: Kind, case: &Case) -> Option<Cause> {
        let send = |message: Message| Some(self.facts(message).sent? as usize);
        let text = |message| self.history.value(message).into_owned();
        let message = case.spot.message?;
        let seen = case.spot.operation as usize;
        match kind {
            Kind::LostWrite | Kind::Unseen => {
                let send = send(message)?;
                Some(Cause::Missed { send, message: text(message), polls: self.last_polls(case.key, send) })
            }
            Kind::Skip | Kind::SkipInPoll => {
                let missed = self.picked[self.between(case)?.start as usize];
                let is_another = Some(missed) != case.spot.message && Some(missed) != case.other.message;
                let missed = is_another.then_some(missed)?;
                Some(Cause::Missed { send: send(missed)?, message: text(missed), polls: vec![seen] })
            }
            Kind::Duplicate => {
                // Two nodes can each have the message once, at different offsets.
                let node = self.operation(case.spot).node?;
                let is_one_node = self.operation(case.other).node == Some(node);
                is_one_node.then_some(Cause::Twice { send: send(message)?, message: text(message), seen })
            }
            Kind::InconsistentOffsets => {
                let mut sends = [send(case.other.message?)?, send(message)?];
                sends.sort_by_cached_key(|&place| self.history.operations[place].interval.completed);
                Some(Cause::SameOffset { first: sends[0], again: sends[1] })
            }
            _ => None,
        }
    }

    /// Returns the last polls of a key after a send: by the node that got the message, and by any other node.
    fn last_polls(&self, key: Key, of: usize) -> Vec<usize> {
        let operations = &self.history.operations;
        let send = &operations[of];
        // A history that was written by hand can have polls without assigns.
        let has_assigns = operations.iter().any(|of| matches!(of.action, Action::Assign { .. }));
        let mut has_key: BTreeMap<u64, bool> = BTreeMap::new();
        let mut last = [None; 2];
        for (place, of) in operations.iter().enumerate().filter(|(_, of)| of.completion == Completion::Ok) {
            let is_asked = has_key.get(&of.process).copied().unwrap_or(!has_assigns);
            match &of.action {
                Action::Assign { keys, .. } => drop(has_key.insert(of.process, keys.contains(&key))),
                Action::Poll { .. } if is_asked && of.interval.invoked > send.interval.completed => {
                    last[usize::from(of.node != send.node)] = Some(place);
                }
                _ => {}
            }
        }
        last.into_iter().flatten().collect()
    }

    /// The indices between the two messages of a case.
    fn between(&self, case: &Case) -> Option<Range<u32>> {
        let index = |spot: Spot| self.facts(spot.message?).index;
        Some(index(case.other)? + 1..index(case.spot)?).filter(|between| !between.is_empty())
    }
}

/// Formats an operation as `process 3, n1 at 1.203 s`.
fn who(LogOperation { process, node, interval, .. }: &LogOperation) -> String {
    match *node {
        Some(node) => format!("process {process}, {}", Place { node, at: interval.completed }),
        None => format!("process {process}, {}", Seconds(interval.completed)),
    }
}
