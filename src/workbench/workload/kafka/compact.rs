//! Conversion of a history for the checker.

use super::value::{assigned, key_text, messages, polled, sent};
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::checker::kafka::{self, Action, Commit, History, Key, Message, Payload};
use crate::workbench::history::Invocation;
use crate::workbench::history::canonical::canonical;
use crate::workbench::history::data::Data;

pub(super) fn compact(history: &[Invocation]) -> History {
    let mut compact = History::default();
    for invocation in history {
        let answer = invocation.answer();
        let value = answer.unwrap_or(&invocation.operation.value);
        let action = match invocation.operation.f {
            // An operation without a valid value has no effect, like a crash.
            "send" => send_action(&mut compact, value, answer.is_some()).unwrap_or(Action::Crash),
            "poll" => poll_action(&mut compact, value),
            "assign" => assign_action(&mut compact, value),
            _ => Action::Crash,
        };
        compact.push(kafka::LogOperation {
            process: invocation.process as u64,
            node: Some(invocation.node).filter(|node| *node != UNKNOWN_NODE),
            interval: invocation.interval,
            completion: invocation.outcome.completion(),
            action,
        });
    }
    compact.finish()
}

fn message(history: &mut History, key: Key, value: &Data) -> Message {
    let payload = match value {
        Data::Int(integer) => Payload::Integer(*integer),
        other => Payload::Text(canonical(&other.to_string()).into()),
    };
    history.message(key, payload)
}

fn send_action(history: &mut History, value: &Data, is_acknowledged: bool) -> Option<Action> {
    let (key, offset, what) = sent(value, is_acknowledged)?;
    let key = history.key(&key);
    Some(Action::Send { message: message(history, key, &what), offset })
}

fn poll_action(history: &mut History, value: &Data) -> Action {
    let mut lists = Vec::with_capacity(polled(value).count());
    for (key, list) in polled(value) {
        let key = history.key(&key_text(key));
        let mut pairs = Vec::with_capacity(list.item_count().unwrap_or_default());
        pairs.extend(messages(list).map(|(offset, sent)| (offset, message(history, key, &sent))));
        lists.push((key, pairs));
    }
    let is_refused = value.item(0).is_some_and(|poll| poll.item(2).is_some());
    let commit = match lists.iter().any(|(_, list)| !list.is_empty()) {
        true if is_refused => Commit::Failed,
        true => Commit::Ok,
        false => Commit::None,
    };
    Action::Poll { lists, commit }
}

fn assign_action(history: &mut History, value: &Data) -> Action {
    let (keys, start) = assigned(value);
    let keys = keys.iter().map(|key| history.key(key)).collect();
    let mut committed = Vec::new();
    if let Some(Data::Map(offsets)) = value.get("committed") {
        for (key, offset) in offsets {
            committed.extend(offset.as_int().map(|offset| (history.key(&key_text(key)), offset)));
        }
    }
    Action::Assign { keys, start, committed }
}
