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

/// The keys in the value of an `assign`, which is a map or only the keys.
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

/// The value of a `send`.
pub(super) struct Sent {
    pub(super) key: Box<str>,
    /// Only an acknowledged `send` has an offset.
    pub(super) offset: Option<i64>,
    pub(super) message: Data,
}

/// Reads the value of a `send` before its response. The result has no offset.
pub(super) fn requested_send(value: &Data) -> Option<Sent> {
    let send = value.item(0)?;
    let key = key_text(&*send.item(1)?);
    Some(Sent { key, offset: None, message: send.item(2)?.into_owned() })
}

/// Reads the result of a `send`, which pairs the offset with the message.
pub(super) fn acknowledged_send(result: &Data) -> Option<Sent> {
    let sent = requested_send(result)?;

    // Jepsen omits an unknown offset.
    if sent.message.item_count().is_none() {
        return Some(sent);
    }
    let offset = sent.message.item(0)?.as_int();
    let message = sent.message.item(1)?.into_owned();
    Some(Sent { key: sent.key, offset, message })
}

/// Describes the form that the value or the result of an operation must have. Returns `None` if it has this form.
pub(super) fn expected_form(operation: &Operation, result: Option<&Data>) -> Option<&'static str> {
    let value = result.unwrap_or(&operation.value);
    match operation.f {
        "send" | "poll" if value.item_count().is_some_and(|count| count > 1) => {
            Some("an operation to be one send or one poll, not a transaction of several operations")
        }
        "send" if !is_send(value, result.is_some()) => Some(
            "the value of a send to be [[\"send\", key, message]], and [offset, message] once it succeeded",
        ),
        "poll" if result.is_some() && !is_poll_result(value) => {
            Some("the value of a poll that succeeded to be [[\"poll\", {key: [[offset, message], …]}]]")
        }
        "assign" if keys_of(value).item_count().is_none() && *keys_of(value) != Data::Null => {
            Some("the value of an assign to be a list of keys")
        }
        _ => None,
    }
}

fn is_send(value: &Data, is_acknowledged: bool) -> bool {
    let Some(send) = value.item(0) else { return false };
    let Some(argument) = send.item(2) else { return false };
    if !is_acknowledged {
        return true;
    }

    match argument.item_count() {
        None => true,
        Some(2) => matches!(argument.item(0).as_deref(), Some(Data::Null | Data::Int(_))),
        Some(_) => false,
    }
}

fn is_poll_result(value: &Data) -> bool {
    let Some(poll) = value.item(0) else { return false };
    match poll.item(1).as_deref() {
        Some(Data::Map(lists)) => lists.iter().all(|(_, list)| is_message_list(list)),
        Some(Data::Null) => true,
        _ => lacks_messages(value),
    }
}

/// Whether the result of a `poll` is only its request, `[["poll"]]`. A `history.edn` can have such final polls.
pub(super) fn lacks_messages(result: &Data) -> bool {
    result.item(0).is_some_and(|poll| {
        poll.item_count() == Some(1) && poll.item(0).is_some_and(|f| f.as_text() == Some("poll"))
    })
}

/// Whether a value is a list of `[offset, message]`.
fn is_message_list(list: &Data) -> bool {
    if let Data::Pairs(_) = list {
        return true;
    }
    list.item_count().is_some()
        && list
            .items()
            .all(|pair| pair.item_count() == Some(2) && matches!(pair.item(0).as_deref(), Some(Data::Int(_))))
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
    // `Data::item` would allocate for each pair of integers.
    let (pairs, other_count) = match list {
        Data::Pairs(integers) => (&integers[..], 0),
        others => (&[][..], others.item_count().unwrap_or_default()),
    };
    let others = (0..other_count).filter_map(|index| {
        let pair = list.item(index)?;
        Some((pair.item(0)?.as_int()?, pair.item(1)?.into_owned()))
    });
    pairs.chunks(2).map(|pair| (pair[0], Data::Int(pair[1]))).chain(others)
}

/// The highest offset of each key in the result of a `poll`.
pub(super) fn highest_offsets(value: &Data) -> impl Iterator<Item = (Box<str>, i64)> {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::parser::Parser;

    fn is_valid_result(f: &'static str, json: &str) -> bool {
        let result = Data::from(Parser::new().value(json.as_bytes()).unwrap());
        expected_form(&Operation::new(f, Data::Null), Some(&result)).is_none()
    }

    #[test]
    fn an_operation_is_not_a_transaction() {
        assert!(is_valid_result("poll", r#"[["poll", {}]]"#));
        assert!(!is_valid_result("poll", r#"[["poll", {}], ["poll", {}]]"#));
    }

    #[test]
    fn the_offset_of_a_send_is_an_integer_or_unknown() {
        for argument in ["[0, 7]", "[null, 7]", "7"] {
            assert!(is_valid_result("send", &format!(r#"[["send", "x", {argument}]]"#)), "{argument}");
        }
        for argument in [r#"["0", 7]"#, "[0, 7, 8]"] {
            assert!(!is_valid_result("send", &format!(r#"[["send", "x", {argument}]]"#)), "{argument}");
        }
    }

    #[test]
    fn each_polled_message_has_an_offset() {
        assert!(is_valid_result("poll", r#"[["poll", {"x": [[0, 7]], "y": [[0, "a"]], "z": []}]]"#));
        for list in ["[[null, 7]]", "[7]", "7"] {
            assert!(!is_valid_result("poll", &format!(r#"[["poll", {{"x": {list}}}]]"#)), "{list}");
        }
    }

    #[test]
    fn an_assign_has_a_list_of_keys() {
        assert!(is_valid_result("assign", r#"["x"]"#));
        assert!(is_valid_result("assign", r#"{"keys": ["x"]}"#));
        assert!(!is_valid_result("assign", r#"{"keys": "x"}"#));
    }
}
