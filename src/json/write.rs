//! Writes values as JSON.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::Write as _;

use super::scan::{find_special, has_newline, has_special};
use super::value::{Integer, OwnedValue, Value};

/// Appends exactly one JSON value to `out`.
pub trait WriteJson {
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
    #[inline]
    fn write_json(&self, out: &mut Vec<u8>) {
        out.reserve(self.len() + 2);
        out.push(b'"');
        if has_special(self.as_bytes()) {
            write_escaped(self.as_bytes(), out);
        } else {
            out.extend_from_slice(self.as_bytes());
        }
        out.push(b'"');
    }
}

/// Appends a comma, the key of a member, and a colon.
#[inline(always)]
pub(crate) fn write_next_key(name: &str, out: &mut Vec<u8>) {
    // If the name is a constant, the compiler computes the whole key.
    let mut key = [b'"'; 32];
    if let Some([comma, _, inner @ .., _, colon]) = key.get_mut(..name.len() + 4)
        && find_special(name.as_bytes()).is_none()
    {
        (*comma, *colon) = (b',', b':');
        inner.copy_from_slice(name.as_bytes());
        out.extend_from_slice(&key[..name.len() + 4]);
    } else {
        write_any_key(name, out);
    }
}

#[inline(never)]
fn write_any_key(name: &str, out: &mut Vec<u8>) {
    out.push(b',');
    name.write_json(out);
    out.push(b':');
}

/// Appends a comma and a member.
pub(crate) fn write_member(name: &str, value: &impl WriteJson, out: &mut Vec<u8>) {
    write_any_key(name, out);
    value.write_json(out);
}

#[cold]
fn write_escaped(text: &[u8], out: &mut Vec<u8>) {
    const HEX: &[u8; 16] = b"0123456789abcdef";
    let mut rest = text;
    while let Some(at) = find_special(rest) {
        out.extend_from_slice(&rest[..at]);
        match rest[at] {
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
        rest = &rest[at + 1..];
    }
    out.extend_from_slice(rest);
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
    fn write_json(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(if *self { b"true" } else { b"false" });
    }
}

/// Appends a number of at most eight digits. The digits stay in a register: copying them from a buffer would have to wait
/// for the stores into that buffer.
fn write_small(number: u64, out: &mut Vec<u8>) {
    if let Ok(digit @ ..10) = u8::try_from(number) {
        return out.push(b'0' + digit);
    }
    // Each step splits all groups of digits in half. A multiplication and a shift divide each group by 100 or 10.
    let fours = (number / 10_000) | ((number % 10_000) << 32);
    let high = ((fours * 10_486) >> 20) & 0x7f_0000_007f;
    let twos = high | ((fours - 100 * high) << 16);
    let high = ((twos * 103) >> 10) & 0x000f_000f_000f_000f;
    let digits = high | ((twos - 10 * high) << 8);
    let zeros = digits.trailing_zeros() as usize / 8;
    let text = (digits | u64::from_le_bytes([b'0'; 8])) >> (8 * zeros);
    append_first(out, &text.to_le_bytes(), 8 - zeros);
}

/// Appends the first `length` bytes of a block. Copying a block of constant size takes less time than a call of `memcpy`.
#[inline(always)]
pub(crate) fn append_first<const SIZE: usize>(line: &mut Vec<u8>, block: &[u8; SIZE], length: usize) {
    let end = line.len() + length;
    line.extend_from_slice(block);
    line.truncate(end);
}

macro_rules! numbers {
    ($($integer:ty)*; $($float:ty)*) => {
        $(impl WriteJson for $integer {
            fn write_json(&self, out: &mut Vec<u8>) {
                match u64::try_from(*self) {
                    Ok(small @ ..100_000_000) => write_small(small, out),
                    _ => out.extend_from_slice(itoa::Buffer::new().format(*self).as_bytes()),
                }
            }
        })*
        /// The shortest digits that read back as the same number, or `null` for infinities and NaN, which JSON lacks.
        $(impl WriteJson for $float {
            fn write_json(&self, out: &mut Vec<u8>) {
                if self.is_finite() {
                    write!(out, "{self:?}").expect("memory takes it");
                } else {
                    out.extend_from_slice(b"null");
                }
            }
        })*
    };
}

numbers! { i8 i16 i32 i64 i128 isize u8 u16 u32 u64 u128 usize; f32 f64 }

impl<T: WriteJson> WriteJson for Option<T> {
    fn write_json(&self, out: &mut Vec<u8>) {
        match self {
            Some(value) => value.write_json(out),
            None => out.extend_from_slice(b"null"),
        }
    }
}

macro_rules! tuples {
    ($($first:ident $(, $member:ident $place:tt)*;)*) => {$(
        impl<$first: WriteJson, $($member: WriteJson),*> WriteJson for ($first, $($member,)*) {
            fn write_json(&self, out: &mut Vec<u8>) {
                out.push(b'[');
                self.0.write_json(out);
                $(
                    out.push(b',');
                    self.$place.write_json(out);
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
        for (n, element) in self.iter().enumerate() {
            if n > 0 {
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
        for (n, (key, value)) in self.iter().enumerate() {
            if n > 0 {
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
        let mut out = Vec::new();
        value.write_json(&mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn integers_have_their_decimal_digits() {
        // Each group of four digits in both halves, and the numbers around each power of ten.
        let groups = (0..10_000_i64).flat_map(|group| [group, group * 10_001, group * 10_000 + 9_999]);
        let edges = (0..19).map(|power| 10_i64.pow(power)).flat_map(|edge| [edge - 1, edge, -edge]);
        for number in groups.chain(edges) {
            assert_eq!(written(number), number.to_string());
        }
    }

    #[test]
    fn a_newline_is_found_at_each_place() {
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
