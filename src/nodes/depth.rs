//! The limit on the nesting of the values that nodes store for their clients.

use crate::json::text::MAX_DEPTH;
use crate::json::value::Value;
use crate::json::walk::is_deeper_than;
use crate::wire::error::RpcError;

/// Maximum levels that a record or a message of a node has around a value. A snapshot of Raft has that many.
pub(super) const WRAPPING_MAX: usize = 7;

const VALUE_DEPTH_MAX: usize = MAX_DEPTH - WRAPPING_MAX;

/// Checks that the records and messages with this value of a client can be read. `field` names it in the error.
///
/// # Errors
/// Code 12 if the value is nested too deeply.
#[inline]
pub(super) fn check_depth(field: &str, value: Value<'_>) -> Result<(), RpcError> {
    if is_deeper_than(value.raw().as_bytes(), VALUE_DEPTH_MAX) {
        let text = format!("{field}: expected at most {VALUE_DEPTH_MAX} levels of nesting, found more");
        return Err(RpcError::malformed(text));
    }
    Ok(())
}
