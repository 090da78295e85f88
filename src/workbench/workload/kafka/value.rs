//! Reads and creates the values of operations. The [parent module](super) has a table of these values.

use crate::workbench::checker::kafka::Start;
use crate::workbench::history::Operation;
use crate::workbench::history::data::Data;

/// The value of an `assign`.
pub(super) fn assign(keys: Data, from: &str, committed: Option<Data>) -> Data {
    let mut members = vec![("keys".into(), keys), ("from".into(), from.into())];
    members.extend(committed.map(|committed| ("committed".into(), committed)));
    Data::Map(members)
}

pub(super) fn keys_of(value: &Data) -> &Data {
    value.get("keys").unwrap_or(value)
}

/// The keys of an `assign`, and the offsets at which it starts.
pub(super) fn assigned(value: &Data) -> (Vec<Box<str>>, Start) {
    let start = match value.get("from").and_then(Data::as_text) {
        Some("beginning") => Start::Rewind,
        Some("committed") => Start::Committed,
        _ => Start::Zero,
    };
    (keys_of(value).items().map(|key| key_text(&key)).collect(), start)
}

/// The key, offset and message of a `send`. Only an acknowledged `send` has an offset.
pub(super) fn sent(value: &Data, is_acknowledged: bool) -> Option<(Box<str>, Option<i64>, Data)> {
    let send = value.item(0)?;
    let (key, what) = (key_text(&*send.item(1)?), send.item(2)?);
    // Jepsen omits an unknown offset.
    match (is_acknowledged, &*what) {
        (true, what) if what.item_count().is_some() => {
            Some((key, what.item(0)?.as_int(), what.item(1)?.into_owned()))
        }
        _ => Some((key, None, what.into_owned())),
    }
}

pub(super) fn misfit(operation: &Operation, answer: Option<&Data>) -> Option<&'static str> {
    let value = answer.unwrap_or(&operation.value);
    if matches!(operation.f, "send" | "poll") && value.item_count().is_some_and(|count| count > 1) {
        return Some("an operation to be one send or one poll, not a transaction of several operations");
    }
    let member = |place| value.item(0).and_then(|of| Some(of.item(place)?.into_owned()));
    let is_pair = |pair: &Data, is_offset: fn(&Data) -> bool| {
        pair.item_count() == Some(2) && pair.item(0).is_some_and(|offset| is_offset(&offset))
    };
    let is_known = |offset: &Data| offset.as_int().is_some();
    let (fits, expected) = match operation.f {
        "send" => {
            let is_message = |what: Data| {
                answer.is_none()
                    || what.item_count().is_none()
                    || is_pair(&what, |offset| matches!(offset, Data::Null | Data::Int(_)))
            };
            let expected = "the value of a send to be [[\"send\", key, message]], and [offset, message] once it succeeded";
            (member(2).is_some_and(is_message), expected)
        }
        "poll" if answer.is_some() => {
            let is_list = |(_, list): &(Data, Data)| {
                matches!(list, Data::Pairs(_))
                    || list.item_count().is_some() && list.items().all(|pair| is_pair(&pair, is_known))
            };
            let expected =
                "the value of a poll that succeeded to be [[\"poll\", {key: [[offset, message], …]}]]";
            (matches!(member(1), Some(Data::Map(lists)) if lists.iter().all(is_list)), expected)
        }
        "assign" => (keys_of(value).item_count().is_some(), "the value of an assign to be a list of keys"),
        _ => return None,
    };
    (!fits).then_some(expected)
}

/// The keys of a `poll` with their messages.
pub(super) fn polled(value: &Data) -> impl Iterator<Item = (&Data, &Data)> {
    let lists = if let Data::List(operations) = value
        && let Some(Data::List(poll)) = operations.first()
        && let Some(Data::Map(lists)) = poll.get(1)
    {
        &lists[..]
    } else {
        &[]
    };
    lists.iter().map(|(key, list)| (key, list))
}

/// The messages of a list, each with its offset.
pub(super) fn messages(list: &Data) -> impl Iterator<Item = (i64, Data)> {
    let (pairs, others) = match list {
        Data::Pairs(integers) => (&integers[..], 0),
        others => (&[][..], others.item_count().unwrap_or_default()),
    };
    let others = (0..others).filter_map(|place| {
        let pair = list.item(place)?;
        Some((pair.item(0)?.as_int()?, pair.item(1)?.into_owned()))
    });
    pairs.chunks(2).map(|pair| (pair[0], Data::Int(pair[1]))).chain(others)
}

pub(super) fn highest(value: &Data) -> impl Iterator<Item = (Box<str>, i64)> {
    polled(value)
        .filter_map(|(key, list)| Some((key_text(key), messages(list).map(|(offset, _)| offset).max()?)))
}

/// The text of a key. Histories written by hand can have numbers as keys.
pub(super) fn key_text(key: &Data) -> Box<str> {
    match key {
        Data::Text(text) => text.clone(),
        other => other.to_string().into(),
    }
}
