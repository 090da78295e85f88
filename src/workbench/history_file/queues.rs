//! Queues as Jepsen's tests record them: several queues in one file, and drains that record their dequeues.

use super::shape::{number, pair};
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Outcome};

/// Whether a process can invoke an operation of kind `inner` while its operation of kind `outer` is open.
pub(super) fn is_part_of(inner: &str, outer: &str) -> bool {
    (inner, outer) == ("dequeue", "drain")
}

/// Whether a file has values `[key, value]`. An element can also be a pair, but the request of a dequeue has no element.
pub(super) fn has_keys(history: &[Invocation]) -> bool {
    history.iter().any(|Invocation { operation, .. }| {
        matches!(operation.f, "dequeue" | "drain") && matches!(pair(&operation.value), Some((_, Data::Null)))
    })
}

/// Removes the key from the request and the result of an operation, and returns it.
pub(super) fn take_key(invocation: &mut Invocation, names: &mut Names) -> Option<i64> {
    let (key, value) = pair(&invocation.operation.value)?;
    invocation.operation.value = value;
    if let Outcome::Ok(result) = &mut invocation.outcome
        && let Some((_, value)) = pair(result).filter(|(result_key, _)| *result_key == key)
    {
        *result = value;
    }
    Some(number(&key, names))
}
