//! Reads records with floats that are not finite, which versions up to 0.1.13 store.
//!
//! JSON has no number for such a float, so such a record has `null`. A float field asks the reader for a float, and gets NaN.
//! But for `tag`, `untagged` and `flatten`, serde buffers a value before it knows the types. Then the reader has to know
//! which `null` is a float and which is `None`:
//!
//! | record | method |
//! | --- | --- |
//! | at most [`FEW_NULLS`] nulls | it has the bytes of `serde_json`, and the reader tries each choice |
//! | more nulls | each float has a [mark](MARKED_NULL) |
//! | more nulls, from `serde_json` or a version up to 0.1.4 | a [`Search`] with a limit |

use std::collections::BTreeSet;
use std::iter;

use serde_core::Deserialize;

use super::error::Error;
use super::locate::{explain, superseded};
use super::read::{Reader, Source};
use crate::json::error::SchemaError;
use crate::json::tape::Tree;
use crate::json::text::Text;
use crate::json::walk::Walk;

/// A `null` and a tab, which stand for a float.
const MARKED_NULL: &str = "null\t";

/// This many nulls allow 63 choices.
const FEW_NULLS: usize = 6;

/// The trials of a search end when they have read this many bytes, unless there were fewer than [`TRIALS_MIN`].
const TRIAL_BYTES_MAX: usize = 256 << 20;

const TRIALS_MIN: usize = 100;

/// A `null` in the text.
#[derive(Clone, Copy)]
struct Null<'a> {
    address: usize,
    /// The nearest key before it. Nulls with the same key usually have the same type.
    key: &'a str,
    is_marked: bool,
}

/// Reads a text with NaN for those nulls that do not fit `T` otherwise.
pub(super) fn read_with_nans<'de, T: Deserialize<'de>>(
    text: Text<'de>,
    tree: &Tree<'_>,
    name: &str,
) -> Result<T, SchemaError> {
    let superseded = superseded(text.line);
    let read = |nans: &[Null<'_>]| {
        let nans: Vec<usize> = nans.iter().map(|null| null.address).collect();
        let source = Source { superseded: &superseded, nans: Some(&nans), ..Source::new(text) };
        T::deserialize(Reader::new(&source, tree))
    };

    let mut search = Search {
        read: &|nans| read(nans).map(drop),
        trials_left: TRIALS_MIN.max(TRIAL_BYTES_MAX / text.line.len()),
    };
    read(&[])
        .or_else(|error| {
            search.find_nans(&nulls(text.line).collect::<Vec<_>>()).map_or(Err(error), |nans| read(&nans))
        })
        .map_err(|error| explain(text.line, name, None, *error.0))
}

/// Finds the nulls that have to be NaN. Each method returns `None` at the limit of trials.
struct Search<'r, 'a> {
    /// Reads the text with NaN for these nulls.
    read: &'r dyn Fn(&[Null<'a>]) -> Result<(), Error>,
    trials_left: usize,
}

impl<'a> Search<'_, 'a> {
    fn find_nans(&mut self, nulls: &[Null<'a>]) -> Option<Vec<Null<'a>>> {
        if nulls.len() <= FEW_NULLS {
            return self.smallest_choice(nulls);
        }
        let marked: Vec<_> = nulls.iter().copied().filter(|null| null.is_marked).collect();
        if !marked.is_empty() && self.trial(&marked)?.is_ok() {
            return Some(marked);
        }

        let fitting = self
            .without_refused(nulls, |one, other| one.key == other.key)
            .or_else(|| self.of_one_key(nulls))
            .or_else(|| self.without_refused(nulls, |one, other| one.address == other.address))?;
        self.without_needless(fitting)
    }

    fn trial(&mut self, nans: &[Null<'a>]) -> Option<Result<(), Error>> {
        self.trials_left = self.trials_left.checked_sub(1)?;
        Some((self.read)(nans))
    }

    fn smallest_choice(&mut self, nulls: &[Null<'a>]) -> Option<Vec<Null<'a>>> {
        let mut choices: Vec<u32> = (1..1 << nulls.len()).collect();
        choices.sort_by_key(|choice| choice.count_ones());
        for choice in choices {
            let chosen = nulls.iter().zip(0..).filter(|(_, bit)| choice >> bit & 1 == 1);
            let nans: Vec<_> = chosen.map(|(null, _)| *null).collect();
            if self.trial(&nans)?.is_ok() {
                return Some(nans);
            }
        }
        None
    }

    /// Removes each null whose type refuses a float, together with the similar ones, until the text fits.
    fn without_refused(
        &mut self,
        nulls: &[Null<'a>],
        is_similar: fn(&Null<'a>, &Null<'a>) -> bool,
    ) -> Option<Vec<Null<'a>>> {
        let mut nans = nulls.to_vec();
        while let Err(error) = self.trial(&nans)? {
            let refused = *nans.get(error.refused_nan()?)?;
            nans.retain(|null| !is_similar(null, &refused));
        }
        Some(nans)
    }

    /// Tries the nulls of each key alone, because the error of an `untagged` enum does not name the refused value.
    fn of_one_key(&mut self, nulls: &[Null<'a>]) -> Option<Vec<Null<'a>>> {
        for key in nulls.iter().map(|null| null.key).collect::<BTreeSet<_>>() {
            let nans: Vec<_> = nulls.iter().copied().filter(|null| null.key == key).collect();
            if self.trial(&nans)?.is_ok() {
                return Some(nans);
            }
        }
        None
    }

    /// Removes each null whose type accepts both, such as `Option<f64>`. Most do, so it begins with large groups.
    fn without_needless(&mut self, mut nans: Vec<Null<'a>>) -> Option<Vec<Null<'a>>> {
        let mut group_len = nans.len().next_power_of_two();
        while group_len > 0 {
            let mut start = 0;
            while start < nans.len() {
                let end = nans.len().min(start + group_len);
                let others = [&nans[..start], &nans[end..]].concat();
                if self.trial(&others)?.is_ok() {
                    nans = others;
                } else {
                    start = end;
                }
            }
            group_len /= 2;
        }
        Some(nans)
    }
}

/// The nulls of a text, in their order.
fn nulls(text: &str) -> impl Iterator<Item = Null<'_>> {
    let mut walk = Walk { text, at: 0, escapes: true };
    let mut key = "";
    iter::from_fn(move || {
        loop {
            match walk.peek() {
                0 => return None,
                b'n' => {
                    let is_marked = text[walk.at..].starts_with(MARKED_NULL);
                    return Some(Null { address: walk.value().as_ptr().addr(), key, is_marked });
                }
                b'"' => {
                    let string = walk.value();
                    if walk.peek() == b':' {
                        key = string;
                    }
                }
                _ => walk.at += 1,
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_search_ends_at_its_limit_of_trials() {
        let nulls: Vec<_> = nulls("[null,null,null,null,null,null,null]").collect();
        let read = |nans: &[Null<'_>]| if nans.len() < 7 { Err(Error::expected("a number")) } else { Ok(()) };
        let find = |trials_left| Search { read: &read, trials_left }.find_nans(&nulls).map(|nans| nans.len());
        assert_eq!(find(15), Some(7));
        assert_eq!(find(14), None);
    }
}
