//! What the writer refuses or marks in a record.
//!
//! JSON lacks some values of serde's data model. A message loses them as it does with `serde_json`, but a record must not:
//!
//! | value | in a record |
//! | --- | --- |
//! | a float that is not finite | refused |
//! | `Some` around a value that is written as `null` | refused |
//! | two equal keys in an object | refused |
//! | a key of a flattened map that is no string | refused |
//! | an integer of 128 bits inside `tag` or beside `flatten`, where serde may use its buffer | refused |
//! | a key of an integer type | has quotes, and an [`INTEGER_MARK`] |
//! | any other key that is a number, `true` or `false` | has quotes, and a [`KEY_MARK`] |
//!
//! The last two kinds cannot be refused. `Serialize` does not show whether a type will request a number from the reader, as
//! `u64` does, or any value, as an `untagged` enum and serde's buffer do.

use std::cell::Cell;
use std::iter;

use super::unwritable::{Unwritable, Written};
use crate::json::text::excerpt;
use crate::json::walk::next_member;

/// Follows the closing quote of a key that is no string. It is white space for every other reader, and no message has it.
pub(super) const KEY_MARK: u8 = b'\n';

/// The same for a key of an integer type. serde's buffer gets it as a string first, because many types parse it from one.
pub(super) const INTEGER_MARK: u8 = b'\t';

thread_local! {
    /// Whether serde would read the value that is being written from its buffer. A writer has no state, so that it stays
    /// in a register.
    static IS_BUFFERED: Cell<bool> = const { Cell::new(false) };
}

/// Writes a record, or a part of it that serde would read from its buffer.
pub(super) fn write_as(is_buffered: bool, write: impl FnOnce() -> Written) -> Written {
    let outer = IS_BUFFERED.replace(is_buffered);
    let written = write();
    IS_BUFFERED.set(outer);
    written
}

/// Refuses an integer of 128 bits if serde would read it from its buffer.
pub(super) fn check_wide_integer() -> Written {
    if !IS_BUFFERED.get() {
        return Ok(());
    }
    Err(Unwritable::new(
        "expected an integer of at most 64 bits inside `tag` or beside `flatten`, found one of 128 bits",
    ))
}

#[cold]
pub(super) fn not_finite(found: f64) -> Unwritable {
    Unwritable::new(format!("expected a finite number, found {found}"))
}

#[cold]
pub(super) fn some_null() -> Unwritable {
    Unwritable::new("expected a value other than null inside `Some`, found null, which is read as `None`")
}

/// `key` is a JSON string.
#[cold]
pub(super) fn repeated_key(key: &[u8]) -> Unwritable {
    Unwritable::new(format!("expected each key once, found {} twice", excerpt(&String::from_utf8_lossy(key))))
}

/// Refuses an unclosed object with two equal keys. A key with a mark differs from the string with its text.
pub(super) fn check_keys(object: &[u8]) -> Written {
    let members = iter::successors(next_member(object, 0), |(_, value)| next_member(object, value.end));
    let mut keys: Vec<_> = members.map(|(key, _)| (object[key.end] != b':', &object[key])).collect();
    keys.sort_unstable();
    keys.windows(2).find(|pair| pair[0] == pair[1]).map_or(Ok(()), |pair| Err(repeated_key(pair[0].1)))
}

/// `found` is JSON.
#[cold]
pub(super) fn flattened_key(found: &[u8]) -> Unwritable {
    let found = String::from_utf8_lossy(found);
    Unwritable::new(format!("the key of a flattened map: expected a string, found {}", excerpt(&found)))
}
