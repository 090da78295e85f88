//! Transactions of clients: lists of micro-operations.

use std::iter;

use super::depth::check_depth;
use crate::json::value::OwnedValue;
use crate::node::Request;
use crate::wire::error::RpcError;

/// Maximum micro-operations of a transaction.
const LENGTH_MAX: usize = 10_000;

/// The kind (`r` for a read, or the name of the workload's writes), the key, and the value. `None` stands for `null`. Keys and
/// values can be any JSON, and are compared as JSON texts.
pub(super) type MicroOp = (Box<str>, OwnedValue, Option<OwnedValue>);

pub(super) fn is_read((kind, ..): &MicroOp) -> bool {
    &**kind == "r"
}

/// Reads the micro-operations of a `txn`. `write` is the name of the workload's writes.
///
/// # Errors
/// Code 12 if a micro-operation is invalid.
pub(super) fn read_txn(request: &Request<'_>, write: &str) -> Result<Vec<MicroOp>, RpcError> {
    let ops: Vec<MicroOp> = request.field("txn")?;
    for value in ops.iter().filter(|op| !is_read(op)).flat_map(|(_, key, value)| iter::once(key).chain(value))
    {
        check_depth("txn", value.value())?;
    }

    if ops.len() <= LENGTH_MAX && ops.iter().all(|(kind, ..)| &**kind == "r" || &**kind == write) {
        return Ok(ops);
    }

    let text =
        format!("txn: expected at most {LENGTH_MAX} of [\"r\", key, null] and [\"{write}\", key, value]");
    Err(RpcError::malformed(text))
}
