//! Writes values as JSON.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::append::append_first;
use super::lanes::{WIDTH, specials};
use super::scan::{find_special, find_special_from, has_newline};
use super::value::{Integer, OwnedValue, Value};
use super::write_number::{write_float, write_signed, write_unsigned};

/// Appends exactly one JSON value to `out`.
pub(crate) trait WriteJson {
    /// Appends the value.
    fn write_json(&self, out: &mut Vec<u8>);
}

impl WriteJson for Value<'_> {
    #[inline(always)]
    fn write_json(&self, out: &mut Vec<u8>) {
        Raw(self.raw().as_bytes()).write_json(out);
    }
}

impl WriteJson for OwnedValue {
    fn write_json(&self, out: &mut Vec<u8>) {
        Raw(self.raw().as_bytes()).write_json(out);
    }
}

/// The text of a JSON value, which is written unchanged.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Raw<'a>(pub(crate) &'a [u8]);

impl WriteJson for Raw<'_> {
    #[inline(always)]
    fn write_json(&self, out: &mut Vec<u8>) {
        match self.0 {
            [b'[' | b'{', ..] => write_in_one_line(self.0, out),
            scalar => out.extend_from_slice(scalar),
        }
    }
}

/// Appends JSON text. Newlines in it are white space, and become spaces, because a newline ends a message.
pub(crate) fn write_in_one_line(text: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    out.extend_from_slice(text);
    if has_newline(text) {
        out[start..].iter_mut().filter(|byte| **byte == b'\n').for_each(|byte| *byte = b' ');
    }
}

impl WriteJson for Integer<'_> {
    fn write_json(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.as_str().as_bytes());
    }
}

impl WriteJson for str {
    #[inline(never)]
    fn write_json(&self, out: &mut Vec<u8>) {
        let text = self.as_bytes();
        match text.len() {
            1..=2 => write_halves::<1>(text, out),
            3..=4 => write_halves::<2>(text, out),
            5..=8 => write_halves::<4>(text, out),
            9..=16 => write_halves::<8>(text, out),
            _ => write_string(text, out),
        }
    }
}

/// Appends a string of `N` to `2 * N` bytes. It is checked and copied as two overlapping halves of constant size.
#[inline(always)]
fn write_halves<const N: usize>(text: &[u8], out: &mut Vec<u8>) {
    const QUOTES: [u8; WIDTH + 2] = [b'"'; WIDTH + 2];
    let first = &text[..N];
    let last = &text[text.len() - N..];
    let mut both = [b' '; WIDTH];
    both[..N].copy_from_slice(first);
    both[N..2 * N].copy_from_slice(last);
    if specials(&both) != 0 || out.capacity() - out.len() < QUOTES.len() {
        return write_string(text, out);
    }

    let start = out.len() + 1;
    append_first(out, &QUOTES, text.len() + 2);
    let inside = &mut out[start..start + text.len()];
    inside[..N].copy_from_slice(first);
    inside[text.len() - N..].copy_from_slice(last);
}

/// Appends a name as a string between two texts. If they are constants, the compiler joins them.
#[cfg_attr(not(debug_assertions), inline(always))]
pub(crate) fn write_name(before: &str, name: &str, after: &str, out: &mut Vec<u8>) {
    const QUOTES: &[u8; 32] = &[b'"'; 32];
    let length = before.len() + name.len() + 2 + after.len();
    // The compiler evaluates the search of a constant only if that is shorter than a block.
    let (first, second) = name.as_bytes().split_at(name.len().min(WIDTH - 1));
    if length <= QUOTES.len() && find_special(first).is_none() && find_special(second).is_none() {
        // Joined on the stack, the parts would be loaded before their stores have ended.
        out.extend_from_slice(&QUOTES[..length]);
        let start = out.len() - length;
        let joined = &mut out[start..];
        joined[..before.len()].copy_from_slice(before.as_bytes());
        joined[before.len() + 1..][..name.len()].copy_from_slice(name.as_bytes());
        joined[length - after.len()..].copy_from_slice(after.as_bytes());
    } else {
        write_any_name(before, name, after, out);
    }
}

#[inline(never)]
fn write_any_name(before: &str, name: &str, after: &str, out: &mut Vec<u8>) {
    out.extend_from_slice(before.as_bytes());
    name.write_json(out);
    out.extend_from_slice(after.as_bytes());
}

/// Appends a comma, the key of a member, and a colon.
#[inline(always)]
pub(crate) fn write_next_key(name: &str, out: &mut Vec<u8>) {
    write_name(",", name, ":", out);
}

/// Like [`write_member`], for a constant name, which the compiler joins with the comma and the colon.
#[cfg(feature = "workbench")]
#[inline(always)]
pub(crate) fn write_field(name: &'static str, value: &(impl WriteJson + ?Sized), out: &mut Vec<u8>) {
    write_next_key(name, out);
    value.write_json(out);
}

/// Appends a comma and a member.
pub(crate) fn write_member(name: &str, value: &impl WriteJson, out: &mut Vec<u8>) {
    out.push(b',');
    name.write_json(out);
    out.push(b':');
    value.write_json(out);
}

#[inline(never)]
fn write_string(text: &[u8], out: &mut Vec<u8>) {
    const HEX: &[u8; 16] = b"0123456789abcdef";

    out.reserve(text.len() + 2);
    out.push(b'"');

    let mut copied = 0;
    while let Some(at) = find_special_from(text, copied) {
        out.extend_from_slice(&text[copied..at]);
        match text[at] {
            b'"' => out.extend_from_slice(b"\\\""),
            b'\\' => out.extend_from_slice(b"\\\\"),
            b'\n' => out.extend_from_slice(b"\\n"),
            b'\r' => out.extend_from_slice(b"\\r"),
            b'\t' => out.extend_from_slice(b"\\t"),
            control => {
                out.extend_from_slice(b"\\u00");
                out.push(HEX[usize::from(control >> 4)]);
                out.push(HEX[usize::from(control & 15)]);
            }
        }
        copied = at + 1;
    }

    out.extend_from_slice(&text[copied..]);
    out.push(b'"');
}

macro_rules! behind_references {
    ($([$($generics:tt)*] $reference:ty)*) => {$(
        impl<$($generics)*> WriteJson for $reference {
            #[inline]
            fn write_json(&self, out: &mut Vec<u8>) {
                (**self).write_json(out);
            }
        }
    )*};
}

behind_references! { [] String  [] Cow<'_, str>  [T: WriteJson + ?Sized] &T  [T: WriteJson] Vec<T> }

impl WriteJson for bool {
    #[inline]
    fn write_json(&self, out: &mut Vec<u8>) {
        if *self {
            out.extend_from_slice(b"true");
        } else {
            out.extend_from_slice(b"false");
        }
    }
}

macro_rules! numbers {
    ($write:ident as $wide:ty: $($number:ty)*) => {$(
        impl WriteJson for $number {
            #[inline(always)]
            fn write_json(&self, out: &mut Vec<u8>) {
                match <$wide>::try_from(*self).ok() {
                    Some(number) => $write(number, out),
                    None => out.extend_from_slice(itoa::Buffer::new().format(*self).as_bytes()),
                }
            }
        }
    )*};
}

numbers! { write_signed as i64: i8 i16 i32 i64 i128 isize }
numbers! { write_unsigned as u64: u8 u16 u32 u64 u128 usize }

impl WriteJson for f32 {
    fn write_json(&self, out: &mut Vec<u8>) {
        write_float(*self, out);
    }
}

impl WriteJson for f64 {
    fn write_json(&self, out: &mut Vec<u8>) {
        write_float(*self, out);
    }
}

impl<T: WriteJson> WriteJson for Option<T> {
    fn write_json(&self, out: &mut Vec<u8>) {
        match self {
            Some(value) => value.write_json(out),
            None => out.extend_from_slice(b"null"),
        }
    }
}

macro_rules! tuples {
    ($($first:ident $(, $member:ident $index:tt)*;)*) => {$(
        impl<$first: WriteJson, $($member: WriteJson),*> WriteJson for ($first, $($member,)*) {
            fn write_json(&self, out: &mut Vec<u8>) {
                out.push(b'[');
                self.0.write_json(out);
                $(
                    out.push(b',');
                    self.$index.write_json(out);
                )*
                out.push(b']');
            }
        }
    )*};
}

tuples! { A, B 1; A, B 1, C 2; A, B 1, C 2, D 3; A, B 1, C 2, D 3, E 4; }

impl<T: WriteJson> WriteJson for [T] {
    fn write_json(&self, out: &mut Vec<u8>) {
        out.push(b'[');
        for (index, element) in self.iter().enumerate() {
            if index > 0 {
                out.push(b',');
            }
            element.write_json(out);
        }
        out.push(b']');
    }
}

impl<K: AsRef<str>, V: WriteJson> WriteJson for BTreeMap<K, V> {
    fn write_json(&self, out: &mut Vec<u8>) {
        out.push(b'{');
        for (index, (key, value)) in self.iter().enumerate() {
            if index > 0 {
                out.push(b',');
            }
            key.as_ref().write_json(out);
            out.push(b':');
            value.write_json(out);
        }
        out.push(b'}');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(value: impl WriteJson) -> String {
        let mut out = Vec::with_capacity(64);
        value.write_json(&mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn a_short_string_is_escaped_at_each_position() {
        for length in 0..20 {
            for quote in 0..=length {
                let text: String = (0..length)
                    .zip('a'..)
                    .map(|(at, letter)| if at == quote { '"' } else { letter })
                    .collect();
                assert_eq!(written(&text), format!("{text:?}"));
            }
        }
    }

    #[test]
    fn a_newline_is_found_at_each_position() {
        for (before, after) in (0..140).flat_map(|before| (0..40).map(move |after| (before, after))) {
            let text = format!("[{:before$}\n{:after$}]", "", "");
            assert_eq!(written(Raw(text.as_bytes())), text.replace('\n', " "));
            assert_eq!(written(&text), format!("{text:?}"));
        }
    }

    #[test]
    fn every_character_of_a_string_reads_back() {
        let all: String = ('\0'..='\u{2ff}').chain("\u{2028}\u{d7ff}\u{1f600}".chars()).collect();
        let mut written = Vec::new();
        BTreeMap::from([(&*all, [Some(&*all), None].as_slice())]).write_json(&mut written);
        assert!(!written.contains(&b'\n'));
        let read: BTreeMap<String, Vec<Option<String>>> = serde_json::from_slice(&written).unwrap();
        assert_eq!(read, BTreeMap::from([(all.clone(), vec![Some(all), None])]));
    }
}
