//! Sorts the parts of a hash table after they are written, within the output.

use std::ops::Range;

use smallvec::SmallVec;

/// Maximum number of parts that are sorted without an allocation.
const INLINE: usize = 32;

/// Number of bytes that are copied at once.
const BLOCK: usize = 32;

/// Keys with an equal prefix of this many bytes are compared whole. This limits the recursion.
const PREFIX_MAX: usize = 48;

/// The last elements or members in the output. They have commas between them.
#[derive(Default)]
pub(super) struct Unsorted {
    parts: SmallVec<[Part; INLINE]>,
}

struct Part {
    start: usize,
    /// The number of bytes that decide the order.
    key_length: usize,
    length: usize,
}

impl Unsorted {
    #[inline]
    pub(super) fn reserve(&mut self, count: usize) {
        if count > INLINE {
            self.parts.reserve(count);
        }
    }

    /// Adds a part that begins with its sort key.
    #[inline(always)]
    pub(super) fn push(&mut self, key: Range<usize>, end: usize) {
        self.parts.push(Part { start: key.start, key_length: key.end - key.start, length: end - key.start });
    }

    /// Puts the parts into the order of their keys, and removes them from this list.
    #[inline]
    pub(super) fn sort(&mut self, out: &mut Vec<u8>) {
        if self.parts.len() > 1 {
            reorder(&self.parts, out);
        }
        self.parts.clear();
    }
}

fn reorder(parts: &[Part], out: &mut Vec<u8>) {
    let start = parts[0].start;
    let end = out.len();

    // A copy follows the text. The padding after both allows whole blocks.
    out.extend_from_slice(&[b','; BLOCK]);
    out.extend_from_within(start..);
    let (text, copy) = out.split_at_mut(end + BLOCK);

    let index_bytes = parts.len().ilog2() as usize / 8 + 1;
    let sorter = Sorter { parts, text, index_bytes };
    let mut ranks: SmallVec<[u64; INLINE]> = (0..parts.len() as u64).collect();
    sorter.sort(&mut ranks, sorter.common_prefix());

    let mut at = start;
    for &rank in &ranks {
        let part = &parts[index(rank, index_bytes)];
        let from = &copy[part.start - start..];
        let to = &mut text[at..];
        // Each part takes the comma after it along.
        match (to.first_chunk_mut::<BLOCK>(), from.first_chunk()) {
            (Some(to), Some(from)) if part.length < BLOCK => *to = *from,
            _ => to[..=part.length].copy_from_slice(&from[..=part.length]),
        }
        at += part.length + 1;
    }
    out.truncate(end);
}

/// Sorts parts as integers. Such a rank has some bytes of the key, and in its lowest bytes the index of the part.
struct Sorter<'a> {
    parts: &'a [Part],
    text: &'a [u8],
    index_bytes: usize,
}

impl Sorter<'_> {
    /// The length of the prefix that all keys share, as in `"key-1"` and `"key-2"`. At most eight bytes count.
    fn common_prefix(&self) -> usize {
        // Such keys fit into a rank with their prefix.
        if self.parts[0].key_length + self.index_bytes < 7 {
            return 0;
        }
        let first = self.bytes_at(self.parts[0].start);
        let differing = self.parts.iter().fold(0, |bits, part| bits | (self.bytes_at(part.start) ^ first));
        differing.leading_zeros() as usize / 8
    }

    /// Sorts the ranks of parts whose keys have an equal prefix of `prefix` bytes.
    fn sort(&self, ranks: &mut [u64], prefix: usize) {
        if prefix >= PREFIX_MAX {
            return ranks.sort_unstable_by_key(|&rank| {
                let part = &self.parts[index(rank, self.index_bytes)];
                &self.text[part.start..][..part.key_length]
            });
        }

        let index_bits = 8 * self.index_bytes;
        for rank in &mut *ranks {
            let index = index(*rank, self.index_bytes);
            *rank = self.key_bytes(&self.parts[index], prefix) >> index_bits << index_bits | index as u64;
        }
        ranks.sort_unstable();

        for ties in ranks.chunk_by_mut(|one, other| (one ^ other) >> index_bits == 0) {
            if ties.len() > 1 {
                self.sort(ties, prefix + 8 - self.index_bytes);
            }
        }
    }

    /// Eight bytes of a key from `offset` on. Zeros follow the key: JSON text has none, so a shorter key comes first.
    #[inline(always)]
    fn key_bytes(&self, part: &Part, offset: usize) -> u64 {
        if offset >= part.key_length {
            return 0;
        }
        let length = (part.key_length - offset).min(8);
        self.bytes_at(part.start + offset) & u64::MAX << (8 * (8 - length))
    }

    #[inline(always)]
    fn bytes_at(&self, start: usize) -> u64 {
        u64::from_be_bytes(*self.text[start..].first_chunk().expect("padding follows the text"))
    }
}

#[inline(always)]
#[allow(clippy::cast_possible_truncation, reason = "it was an index")]
const fn index(rank: u64, index_bytes: usize) -> usize {
    (rank & !(u64::MAX << (8 * index_bytes))) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_with_common_prefixes_of_any_length_are_sorted() {
        let mut rng = fastrand::Rng::with_seed(1);
        for prefix in 0..PREFIX_MAX + 10 {
            for count in [0, 1, 2, INLINE, INLINE + 1, 255, 256, 257] {
                let mut texts: Vec<_> =
                    (0..count).map(|_| format!("{:x<prefix$}{}", "", rng.u16(..2000))).collect();
                let mut out = b"[0".to_vec();
                let mut unsorted = Unsorted::default();
                for text in &texts {
                    out.push(b',');
                    out.extend_from_slice(text.as_bytes());
                    unsorted.push(out.len() - text.len()..out.len(), out.len());
                }
                unsorted.sort(&mut out);

                texts.sort();
                texts.insert(0, "[0".to_owned());
                assert_eq!(String::from_utf8(out).unwrap(), texts.join(","));
            }
        }
    }
}
