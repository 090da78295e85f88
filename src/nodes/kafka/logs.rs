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
    /// The messages by the numbers of their log and page.
    pages: BTreeMap<(usize, u64), Vec<Slot>>,
}

#[derive(Debug)]
struct Slot {
    offset: u64,
    /// The index of the message's first byte in [`Logs::text`].
    start: usize,
}

impl Logs {
    /// Sets the message at an offset. Returns whether the offset is new.
    #[inline]
    pub(super) fn insert(&mut self, log: usize, offset: u64, message: Value<'_>) -> bool {
        let page = self.pages.entry((log, offset / PAGE)).or_default();
        let found = page.binary_search_by_key(&offset, |slot| slot.offset);
        let slot = Slot { offset, start: self.text.len() };
        match found {
            Ok(index) if message_at(&self.text, page[index].start) == message => return false,
            Ok(index) => page[index] = slot,
            Err(index) => page.insert(index, slot),
        }

        self.text.extend([message.raw(), " "]);
        found.is_err()
    }

    /// The messages of a log from an offset on, with their offsets.
    #[inline]
    pub(super) fn read(&self, log: usize, from: u64) -> impl Iterator<Item = (u64, Value<'_>)> {
        self.pages
            .range((log, from / PAGE)..=(log, u64::MAX))
            .flat_map(move |(_, page)| &page[page.partition_point(|slot| slot.offset < from)..])
            .map(|slot| (slot.offset, message_at(&self.text, slot.start)))
    }
}

#[inline]
fn message_at(text: &str, start: usize) -> Value<'_> {
    Value::of_checked(&text[start..start + value_len(&text.as_bytes()[start..])])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_agree_with_a_sorted_map() {
        let mut logs = Logs::default();
        let mut model = BTreeMap::new();
        let mut rng = fastrand::Rng::with_seed(1);

        for _ in 0..500 {
            let mut position = || (rng.usize(..3), rng.u64(1..4) * PAGE - 5 + rng.u64(..10));
            let (log, offset) = position();
            let (read, from) = position();
            let message = Value::of_checked(["1", "23", r#""a \" b""#, "[1, {}]", "null"][rng.usize(..5)]);
            assert_eq!(logs.insert(log, offset, message), model.insert((log, offset), message).is_none());

            let expected =
                model.range((read, from)..(read + 1, 0)).map(|(&(_, offset), &message)| (offset, message));
            assert!(logs.read(read, from).eq(expected));
        }
    }
}
