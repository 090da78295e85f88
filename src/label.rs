//! Short strings that repeat, such as names of nodes and types of messages.

use std::borrow::Cow;
use std::fmt;

/// The default limit of a [`Label`].
pub(crate) const LABEL_MAX: usize = 1024;

/// The limit of a [`Label`] that is never truncated.
pub(crate) const WHOLE: usize = usize::MAX;

/// A string that is stored inline if it has fewer than `SIZE` bytes, and is truncated to `MAX` bytes.
///
/// A short string is copied and compared in two overlapping halves of constant size, which takes less time than a call of
/// `memcpy` or `memcmp`. Types such as `append_entries_ok` have more than 16 bytes.
pub(crate) struct Label<const MAX: usize = LABEL_MAX, const SIZE: usize = 24> {
    /// The last byte is the length of a short string, or [`LONG`].
    short: [u8; SIZE],
    long: Option<Box<Long>>,
}

/// A label for a node or a `msg_id`, in three words.
pub(crate) type SmallLabel<const MAX: usize = LABEL_MAX> = Label<MAX, 16>;

const LONG: u8 = u8::MAX;

#[derive(Default)]
struct Long {
    bytes: Vec<u8>,
    is_truncated: bool,
}

impl<const SIZE: usize> Label<WHOLE, SIZE> {
    pub(crate) fn as_str(&self) -> &str {
        str::from_utf8(self.bytes()).expect("it was a string")
    }
}

#[expect(clippy::cast_possible_truncation, reason = "the name is short")]
impl<const MAX: usize, const SIZE: usize> Label<MAX, SIZE> {
    #[inline]
    pub(crate) fn new(name: impl AsRef<[u8]>) -> Self {
        let mut label = Self::default();
        label.set(name);
        label
    }

    #[inline(always)]
    pub(crate) fn set(&mut self, name: impl AsRef<[u8]>) {
        let name = name.as_ref();
        if name.len() >= SIZE {
            return self.set_any(name);
        }
        copy_short(&mut self.short, name);
        self.short[SIZE - 1] = name.len() as u8;
    }

    /// Like [`set`](Self::set), but faster if the name is a part of `text`: it also copies the bytes after it.
    #[inline(always)]
    pub(crate) fn set_from(&mut self, text: &[u8], name: &str) {
        let rest = text.get(name.as_ptr().addr().wrapping_sub(text.as_ptr().addr())..);
        match rest.and_then(<[u8]>::first_chunk) {
            Some(block) if name.len() < SIZE => {
                self.short = *block;
                self.short[SIZE - 1] = name.len() as u8;
            }
            _ => self.set_any(name.as_bytes()),
        }
    }

    #[cold]
    #[inline(never)]
    fn set_any(&mut self, name: &[u8]) {
        if name.len() < SIZE {
            return self.set(name);
        }
        let long = self.long.get_or_insert_default();
        name[..name.len().min(MAX)].clone_into(&mut long.bytes);
        (self.short[SIZE - 1], long.is_truncated) = (LONG, name.len() > MAX);
    }

    /// Frees the memory for long names. A long name becomes empty.
    #[inline]
    pub(crate) fn shrink(&mut self) {
        self.long = None;
    }

    /// Whether the label is this name. A truncated label equals no name.
    #[inline(always)]
    pub(crate) fn is(&self, name: &(impl AsRef<[u8]> + ?Sized)) -> bool {
        let name = name.as_ref();
        if name.len() >= SIZE {
            return self.is_long(name);
        }
        usize::from(self.short[SIZE - 1]) == name.len() && starts_with_short(&self.short, name)
    }

    #[cold]
    fn is_long(&self, name: &[u8]) -> bool {
        self.bytes() == name && self.long.as_ref().is_some_and(|long| !long.is_truncated)
    }

    /// The name, possibly truncated.
    pub(crate) fn text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(self.bytes())
    }

    /// The bytes of the name. If it was truncated, they can end within a character.
    #[inline]
    pub(crate) fn bytes(&self) -> &[u8] {
        self.short
            .get(..self.short[SIZE - 1].into())
            .unwrap_or_else(|| self.long.as_ref().map_or(&[], |long| &long.bytes))
    }

    #[cold]
    fn copy_long(&mut self, from: &Self) {
        let Some(from) = from.long.as_deref().filter(|_| from.short[SIZE - 1] == LONG) else { return };
        let long = self.long.get_or_insert_default();
        long.bytes.clone_from(&from.bytes);
        long.is_truncated = from.is_truncated;
    }
}

impl<const MAX: usize, const SIZE: usize> fmt::Debug for Label<MAX, SIZE> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text().fmt(f)
    }
}

impl PartialEq for Label {
    fn eq(&self, other: &Self) -> bool {
        self.bytes() == other.bytes()
    }
}

impl Eq for Label {}

impl<const MAX: usize, const SIZE: usize> Default for Label<MAX, SIZE> {
    #[inline]
    fn default() -> Self {
        Self { short: [0; SIZE], long: None }
    }
}

impl<const MAX: usize, const SIZE: usize> Clone for Label<MAX, SIZE> {
    fn clone(&self) -> Self {
        let mut label = Self::default();
        label.clone_from(self);
        label
    }

    #[inline(always)]
    fn clone_from(&mut self, from: &Self) {
        self.short = from.short;
        // After a test of the last byte, the compiler would copy the others in four steps.
        if from.long.is_some() {
            self.copy_long(from);
        }
    }
}

/// Copies a name that fits to the start of `short`, in two overlapping halves of constant size.
#[inline(always)]
pub(crate) fn copy_short<const SIZE: usize>(short: &mut [u8; SIZE], name: &[u8]) {
    const { assert!(SIZE <= 64) };
    if name.len() < 4 {
        if name.len() >= 2 { copy_halves::<2>(short, name) } else { copy_halves::<1>(short, name) }
    } else if name.len() <= 16 {
        if name.len() <= 8 { copy_halves::<4>(short, name) } else { copy_halves::<8>(short, name) }
    } else if name.len() <= 32 {
        copy_halves::<16>(short, name);
    } else {
        copy_halves::<32>(short, name);
    }
}

/// Copies a name that has from `N` to `2 * N` bytes.
#[inline(always)]
fn copy_halves<const N: usize>(short: &mut [u8], name: &[u8]) {
    if let (Some(&first), Some(&last)) = (name.first_chunk::<N>(), name.last_chunk::<N>())
        && let Some(end) = short.get_mut(..name.len()).and_then(<[u8]>::last_chunk_mut)
    {
        *end = last;
        *short.first_chunk_mut().expect("a half fits") = first;
    }
}

/// Compares a name that fits into `short` with its start, as [`copy_short`] copies it.
#[inline(always)]
fn starts_with_short(short: &[u8], name: &[u8]) -> bool {
    match name.len() {
        2..4 => same_halves::<2>(short, name),
        4..=8 => same_halves::<4>(short, name),
        9..=16 => same_halves::<8>(short, name),
        17..=32 => same_halves::<16>(short, name),
        _ => short.starts_with(name),
    }
}

/// Compares a name that has from `N` to `2 * N` bytes.
#[inline(always)]
fn same_halves<const N: usize>(short: &[u8], name: &[u8]) -> bool {
    let second = name.len() - N;
    let first_half = short.first_chunk::<N>();
    let second_half = short.get(second..).and_then(<[u8]>::first_chunk::<N>);
    name.first_chunk() == first_half && name.last_chunk() == second_half
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_equals_only_its_name() {
        let mut label = <Label>::default();
        let name = |length: usize, last: char| "n".repeat(length) + &String::from(last);
        for length in (0..40).chain([1022, 1023, 3, 0]) {
            label.set(name(length, 'a'));
            assert_eq!(label.bytes(), name(length, 'a').as_bytes());
            let mut copy = Label::new("another name that is longer than 16 bytes");
            copy.clone_from(&label);
            for label in [&label, &copy, &label.clone()] {
                assert!(label.is(&name(length, 'a')), "{length}");
                let others = [name(length, 'b'), name(length + 1, 'a'), name(length, 'a') + "n", "x".into()];
                assert!(!others.iter().any(|other| label.is(other)), "{length}");
                assert!(!label.is(""));
            }
        }

        label.set("é".repeat(1000));
        assert_eq!((label.bytes().len(), label.is(&"é".repeat(1000))), (1024, false));
        assert!(!label.is(&"é".repeat(512)), "a prefix is another name");

        label.set("");
        assert!(label.is("") && label.bytes().is_empty());
    }

    #[test]
    fn a_label_takes_its_name_from_any_place_in_a_text() {
        let text: String = ('!'..='~').cycle().take(600).collect();
        let mut label = SmallLabel::<300>::default();
        for length in (0..27).chain([255, 256]) {
            let outside = "x".repeat(length);
            for name in [&text[7..7 + length], &text[600 - length..], &outside] {
                label.set_from(text.as_bytes(), name);
                assert_eq!((label.bytes(), label.is(name)), (name.as_bytes(), true));
            }
        }

        label.set_from(text.as_bytes(), &text);
        assert_eq!((&*label.clone().text(), label.clone().is(&text[..300])), (&text[..300], false));
    }
}
