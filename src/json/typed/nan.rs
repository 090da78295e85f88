//! Reads the `null` of a record as NaN where its type needs a float.
//!
//! JSON has no number for a float that is not finite, so the writer stores `null`. A float field asks the reader for a
//! float, and gets NaN. But for `tag`, `untagged` and `flatten`, serde buffers a value before it knows the types. Then only
//! trials show which `null` is a float and which is `None`. Each trial reads the whole record, and there are a few
//! for each buffered `null`.

use serde_core::Deserialize;

use super::error::Error;
use super::locate::{explain, superseded};
use super::read::{Reader, Source};
use crate::json::error::SchemaError;
use crate::json::tape::Tree;
use crate::json::text::Text;
use crate::json::walk::Walk;

/// Reads a text with NaN for those nulls that do not fit `T` otherwise.
pub(super) fn read_with_nans<'de, T: Deserialize<'de>>(
    text: Text<'de>,
    tree: &Tree<'_>,
    name: &str,
) -> Result<T, SchemaError> {
    let superseded = superseded(text.line);
    let trial = |nans: &[usize]| {
        T::deserialize(Reader::new(&Source { text, superseded: &superseded, nans: Some(nans) }, tree))
    };

    trial(&[])
        .or_else(|error| find_nans(nulls(text.line), trial).map_or(Err(error), |nans| trial(&nans)))
        .map_err(|error| explain(text.line, name, None, *error.0))
}

/// Returns those of the nulls that have to be NaN for a trial to succeed.
fn find_nans<T>(mut nans: Vec<usize>, trial: impl Fn(&[usize]) -> Result<T, Error>) -> Option<Vec<usize>> {
    // Remove each null whose type refuses a float.
    while let Err(error) = trial(&nans) {
        nans.remove(error.0.refused_nan.filter(|&index| index < nans.len())?);
    }

    // Remove each null whose type accepts both, such as `Option<f64>`. Most do, so begin with large groups.
    let mut group_len = nans.len().next_power_of_two();
    while group_len > 0 {
        let mut start = 0;
        while start < nans.len() {
            let end = nans.len().min(start + group_len);
            let others = [&nans[..start], &nans[end..]].concat();
            if trial(&others).is_ok() {
                nans = others;
            } else {
                start = end;
            }
        }
        group_len /= 2;
    }
    Some(nans)
}

/// The sorted addresses of the nulls of a text.
fn nulls(text: &str) -> Vec<usize> {
    let mut nulls = Vec::new();
    let mut walk = Walk { text, at: 0, escapes: true };
    loop {
        match walk.peek() {
            0 => return nulls,
            b'n' => nulls.push(walk.value().as_ptr().addr()),
            b'"' => _ = walk.value(),
            _ => walk.at += 1,
        }
    }
}
