//! The values on which all nodes have to agree: see [`agree!`](crate::agree).

use std::collections::HashMap;

use crate::json::text::beginning;
use crate::time::Instant;
use crate::workbench::text::format::Seconds;

/// Maximum number of keys, and maximum bytes of all keys and values. Further keys are not checked.
const KEYS_MAX: usize = 100_000;
const BYTES_MAX: usize = 32 * 1024 * 1024;

/// Maximum length of a key or value in a report.
const SHOWN_MAX: usize = 500;

/// The first value of each key.
#[derive(Debug, Default)]
pub(crate) struct Agreements {
    first: HashMap<String, Reported>,
    bytes: usize,
    /// When the first key exceeded a limit.
    full_since: Option<Instant>,
}

#[derive(Debug)]
struct Reported {
    node: usize,
    at: Instant,
    value: String,
}

impl Agreements {
    /// Keeps the first value of a key.
    ///
    /// # Errors
    /// The reason for a report, if the key has another value.
    pub(crate) fn record(&mut self, now: Instant, node: usize, key: &str, value: &str) -> Result<(), String> {
        let Some(first) = self.first.get(key) else {
            self.insert(key, Reported { node, at: now, value: value.to_owned() });
            return Ok(());
        };
        if first.value == value {
            return Ok(());
        }

        let [key, earlier, later] = [key, &first.value, value].map(|text| beginning(text, SHOWN_MAX));
        Err(format!(
            "disagreement on {key}: n{} reported {earlier} at {}, n{node} reported {later} at {}",
            first.node,
            Seconds(first.at),
            Seconds(now),
        ))
    }

    fn insert(&mut self, key: &str, reported: Reported) {
        let bytes = self.bytes + key.len() + reported.value.len();
        if self.first.len() == KEYS_MAX || bytes > BYTES_MAX {
            self.full_since.get_or_insert(reported.at);
            return;
        }
        self.bytes = bytes;
        self.first.insert(key.to_owned(), reported);
    }

    /// Returns a note if some keys were not checked.
    pub(crate) fn unchecked(&self) -> Option<String> {
        Some(format!(
            "new keys of agree! were not checked from {} on: the limit is {KEYS_MAX} keys and {} MiB",
            Seconds(self.full_since?),
            BYTES_MAX >> 20,
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_checks_only_the_keys_that_it_has() {
        for (keys, length) in [(KEYS_MAX, 1), (2, BYTES_MAX / 2 - 1)] {
            let mut table = Agreements::default();
            let value = "a".repeat(length);
            for key in 0..keys {
                table.record(Instant::START, 0, &key.to_string(), &value).unwrap();
            }
            assert_eq!(table.unchecked(), None);

            table.record(Instant::START, 0, "new", "a").unwrap();
            table.record(Instant::START, 1, "new", "b").unwrap();
            assert!(table.unchecked().is_some());
            assert!(table.record(Instant::START, 1, &(keys - 1).to_string(), "b").is_err());
        }
    }
}
