//! Reads the micro-operations of a transaction, such as `["r", 1, [2, 3]]` and `["append", 1, 4]`.

use super::data::Data;

pub(crate) fn is_read(micro_op: &Data) -> bool {
    micro_op.item(0).is_some_and(|f| f.as_text() == Some("r"))
}

/// Returns the key of each read, and the elements of its result. A register has at most one.
pub(crate) fn reads(transaction: &Data) -> impl Iterator<Item = (i64, Vec<i64>)> {
    transaction.items().filter(|micro_op| is_read(micro_op)).filter_map(|read| {
        let result = read.item(2)?;
        let elements = result.as_int().into_iter().chain(result.items().filter_map(|item| item.as_int()));
        Some((read.item(1)?.as_int()?, elements.collect()))
    })
}

/// Returns the key and the value of each write or append.
pub(crate) fn writes(transaction: &Data) -> impl Iterator<Item = (i64, i64)> {
    let writes = transaction.items().filter(|micro_op| !is_read(micro_op));
    writes.filter_map(|write| Some((write.item(1)?.as_int()?, write.item(2)?.as_int()?)))
}
