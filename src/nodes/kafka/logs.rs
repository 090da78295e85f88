//! The messages of the `kafka` node, stored without an allocation for each message.

use std::collections::BTreeMap;

use crate::json::value::Value;
use crate::json::walk::value_len;

/// Number of offsets in a page. A message that arrives out of order moves at most one page.
const PAGE: u64 = 4096;

/// Numbered logs of messages, each sorted by offset.
#[derive(Debug, Default)]
pub(super) struct Logs {
    /// All messages in the order of their arrival, each with a space after it.
    text: String,
    /// By log and page: the offset of each message, and its place in `text`.
    pages: BTreeMap<(usize, u64), Vec<(u64, usize)>>,
}

impl Logs {
    /// Sets the message at an offset. Returns whether the offset is new.
    pub(super) fn insert(&mut self, log: usize, offset: u64, message: Value<'_>) -> bool {
        let page = self.pages.entry((log, offset / PAGE)).or_default();
        let found = page.binary_search_by_key(&offset, |&(offset, _)| offset);
        match found {
            Ok(place) if message_at(&self.text, page[place].1) == message => return false,
            Ok(place) => page[place].1 = self.text.len(),
            Err(place) => page.insert(place, (offset, self.text.len())),
        }
        self.text.extend([message.raw(), " "]);
        found.is_err()
    }

    /// The messages of a log from an offset on, with their offsets.
    pub(super) fn read(&self, log: usize, from: u64) -> impl Iterator<Item = (u64, Value<'_>)> {
        let pages = self.pages.range((log, from / PAGE)..=(log, u64::MAX));
        let places =
            pages.flat_map(move |(_, page)| &page[page.partition_point(|&(offset, _)| offset < from)..]);
        places.map(|&(offset, start)| (offset, message_at(&self.text, start)))
    }
}

fn message_at(text: &str, start: usize) -> Value<'_> {
    Value::of_checked(&text[start..start + value_len(&text.as_bytes()[start..])])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_agree_with_a_sorted_map() {
        let (mut logs, mut model, mut rng) = (Logs::default(), BTreeMap::new(), fastrand::Rng::with_seed(1));
        for _ in 0..500 {
            let mut place = || (rng.usize(..3), rng.u64(1..4) * PAGE - 5 + rng.u64(..10));
            let ((log, offset), (read, from)) = (place(), place());
            let message = Value::of_checked(["1", "23", r#""a \" b""#, "[1, {}]", "null"][rng.usize(..5)]);
            assert_eq!(logs.insert(log, offset, message), model.insert((log, offset), message).is_none());
            let expected =
                model.range((read, from)..(read + 1, 0)).map(|(place, message)| (place.1, *message));
            assert!(logs.read(read, from).eq(expected));
        }
    }
}
