//! Finds the polls that requested a message and did not return it.
//!
//! A history does not have the offsets of requests. They follow from the earlier assigns and polls of the process.

use std::collections::BTreeMap;

use crate::workbench::checker::Completion;
use crate::workbench::checker::kafka::history::{Action, History, Key, Message, Start};

/// Returns the indices of the polls that start at or before the offset of a message, and lack the message.
///
/// A poll that returns only earlier messages lacks nothing, because a node can limit the length of a response.
pub(super) fn polls_without(history: &History, key: Key, offset: i64, message: Message) -> Vec<usize> {
    // A history that was written by hand can have polls without assigns.
    let has_assigns =
        history.operations.iter().any(|operation| matches!(operation.action, Action::Assign { .. }));

    // The offset at which the next poll of each process starts, if the key is assigned to it.
    let mut positions = BTreeMap::new();
    let mut polls = Vec::new();
    for (index, operation) in history.operations.iter().enumerate() {
        if operation.completion != Completion::Ok {
            continue;
        }

        let position = positions.entry(operation.process).or_insert((!has_assigns).then_some(0));
        match (&operation.action, *position) {
            (Action::Assign { keys, .. }, _) if !keys.contains(&key) => *position = None,
            (Action::Assign { start: Start::Rewind, .. }, _)
            | (Action::Assign { start: Start::Zero, .. }, None) => {
                *position = Some(0);
            }
            (Action::Assign { committed, .. }, None) => {
                let committed = committed.iter().find(|(other, _)| *other == key);
                *position = Some(committed.map_or(0, |(_, offset)| offset.saturating_add(1)));
            }
            (Action::Poll { lists, .. }, Some(start)) => {
                let mut polled = lists.iter().filter(|(other, _)| *other == key).flat_map(|(_, list)| list);
                let end = polled.clone().map(|&(offset, _)| offset).max();
                let is_in_range = start <= offset && end.is_none_or(|end| offset <= end);
                if is_in_range && polled.all(|&(_, other)| other != message) {
                    polls.push(index);
                }
                *position = Some(end.map_or(start, |end| start.max(end.saturating_add(1))));
            }
            _ => {}
        }
    }
    polls
}
