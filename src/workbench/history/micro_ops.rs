//! Reads the micro-operations of a transaction, such as `["r", 1, [2, 3]]` and `["append", 1, 4]`.

use super::data::Data;

pub(crate) fn is_read(micro_op: &Data) -> bool {
    micro_op.item(0).is_some_and(|f| f.as_text() == Some("r"))
}

/// Returns the key of each read of a register, and its value unless that is null.
pub(crate) fn registers(transaction: &Data) -> impl Iterator<Item = (i64, Option<i64>)> {
    select(transaction, |f| f == "r", |result| Some(result.as_int()))
}

/// Returns each value or element that a read has returned, with its key.
pub(crate) fn seen(transaction: &Data) -> impl Iterator<Item = (i64, i64)> {
    let elements =
        lists(transaction).flat_map(|(key, list)| list.into_iter().map(move |element| (key, element)));
    select(transaction, |f| f == "r", Data::as_int).chain(elements)
}

/// Returns the key and the elements of each read that has returned a list.
pub(crate) fn lists(transaction: &Data) -> impl Iterator<Item = (i64, Vec<i64>)> {
    select(transaction, |f| f == "r", |result| result.as_ints().map(<[i64]>::to_vec))
}

/// Returns the key and the value of each write or append.
pub(crate) fn writes(transaction: &Data) -> impl Iterator<Item = (i64, i64)> {
    select(transaction, |f| f != "r", Data::as_int)
}

pub(crate) fn appends(transaction: &Data) -> impl Iterator<Item = (i64, i64)> {
    select(transaction, |f| f == "append", Data::as_int)
}

fn select<T>(
    transaction: &Data,
    is_wanted: fn(&str) -> bool,
    read_value: fn(&Data) -> Option<T>,
) -> impl Iterator<Item = (i64, T)> {
    transaction.items().filter_map(move |micro_op| {
        micro_op.item(0)?.as_text().filter(|f| is_wanted(f))?;
        Some((micro_op.item(1)?.as_int()?, read_value(&*micro_op.item(2)?)?))
    })
}
