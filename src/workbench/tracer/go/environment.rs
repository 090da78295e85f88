//! Pads the environment of a Go program, so that its heap does not depend on the variables.
//!
//! Go copies each variable to its heap. That moves each garbage collection, and a collection reorders goroutines. The
//! allocator rounds sizes up to classes, so a fixed number of strings in each class leaves the same heap. Most of the
//! padding repeats one name: Go hides such duplicates from the program and its children.
//!
//! Before Go 1.24, the size of a map also depends on the hashes of its keys, so other names can still move a collection.

use std::collections::BTreeSet;

/// The sizes of Go's allocator from 16 bytes on, as in `runtime/sizeclasses.go` since Go 1.16.
const SIZE_CLASSES: [usize; 66] = [
    16, 24, 32, 48, 64, 80, 96, 112, 128, 144, 160, 176, 192, 208, 224, 240, 256, 288, 320, 352, 384, 416,
    448, 480, 512, 576, 640, 704, 768, 896, 1024, 1152, 1280, 1408, 1536, 1792, 2048, 2304, 2688, 3072, 3200,
    3456, 4096, 4864, 5376, 6144, 6528, 6784, 6912, 8192, 9472, 9728, 10240, 10880, 12288, 13568, 14336,
    16384, 18432, 19072, 20480, 21760, 24576, 27264, 28672, 32768,
];
const CLASS_MAX: usize = SIZE_CLASSES[SIZE_CLASSES.len() - 1];

/// Each class is filled to a multiple of about this many bytes.
const CLASS_BYTES: usize = 8192;

/// Shorter strings share blocks of this size.
const TINY_BYTES: usize = 16;

/// The number of such blocks is a multiple of this number.
const TINY_BLOCKS: usize = 128;

/// The number of names is a multiple of this number, because Go also puts them into a map.
const NAMES: usize = 200;

/// Each filler is a repetition of this text.
const FILLER: &[u8] = b".=";

/// An entry of the environment: `NAME=value`.
#[derive(Clone, Copy)]
pub(crate) struct Variable<'a> {
    pub(crate) addr: u64,
    pub(crate) text: &'a [u8],
}

/// A padded environment.
pub(crate) struct Padded {
    /// The address of each entry.
    pub(crate) environment: Vec<u64>,
    /// The new entries, and the address for them.
    pub(crate) strings: Vec<u8>,
    pub(crate) addr: u64,
}

#[derive(Clone, Copy)]
struct Entry {
    addr: u64,
    length: usize,
}

/// Strings that grow downwards from an address, as a stack does.
struct Strings {
    addr: u64,
    reversed: Vec<u8>,
}

impl Strings {
    fn push(&mut self, text: &[u8]) -> Entry {
        self.reversed.push(0);
        self.reversed.extend(text.iter().rev());
        self.addr -= text.len() as u64 + 1;
        Entry { addr: self.addr, length: text.len() }
    }
}

/// Two strings whose ends are the fillers of all lengths.
///
/// A filler must start with a whole [`FILLER`], so even and odd lengths need a string each. Only tiny fillers are odd.
struct Fillers {
    even: Entry,
    odd: Entry,
}

impl Fillers {
    fn new(strings: &mut Strings) -> Self {
        let text = FILLER.repeat(CLASS_MAX / FILLER.len());
        Self { even: strings.push(&text), odd: strings.push(&text[..TINY_BYTES - 1]) }
    }

    fn addr(&self, length: usize) -> u64 {
        // One byte is no variable, and the last byte of a block stays unused in any case.
        let length = if length == 1 { 0 } else { length };
        let whole = if length % 2 == 0 { self.even } else { self.odd };
        whole.addr + (whole.length - length) as u64
    }
}

/// Pads an environment with strings that end at the address `end`.
pub(crate) fn pad<'a>(variables: impl Iterator<Item = Variable<'a>>, end: u64) -> Padded {
    let mut strings = Strings { addr: end, reversed: Vec::new() };
    let fillers = Fillers::new(&mut strings);
    let entries = with_fixed_names(variables, &mut strings);
    let with_lengths = |lengths: std::ops::RangeInclusive<usize>| {
        entries.iter().filter(move |entry| lengths.contains(&entry.length))
    };

    // Each tiny string and its filler make up one block.
    let mut environment = Vec::new();
    for entry in with_lengths(1..=TINY_BYTES - 1) {
        environment.extend([entry.addr, fillers.addr(TINY_BYTES - entry.length)]);
    }
    // Each block has two entries, so each further filler is half a block.
    fill(&mut environment, 2 * TINY_BLOCKS, fillers.addr(TINY_BYTES / 2));

    let mut shortest = TINY_BYTES;
    for size in SIZE_CLASSES {
        let mut class: Vec<u64> = with_lengths(shortest..=size).map(|entry| entry.addr).collect();
        fill(&mut class, CLASS_BYTES.div_ceil(size), fillers.addr(size));
        environment.append(&mut class);
        shortest = size + 1;
    }
    environment.extend(with_lengths(shortest..=usize::MAX).map(|entry| entry.addr));

    strings.reversed.reverse();
    Padded { environment, strings: strings.reversed, addr: strings.addr }
}

/// Returns the first variable of each name, and adds empty variables up to a multiple of [`NAMES`].
fn with_fixed_names<'a>(variables: impl Iterator<Item = Variable<'a>>, strings: &mut Strings) -> Vec<Entry> {
    let mut names = BTreeSet::new();
    let mut entries = Vec::new();
    // A parent in Go passes on one filler.
    for Variable { addr, text } in variables.filter(|variable| !variable.text.starts_with(FILLER)) {
        if names.insert(text.split(|&byte| byte == b'=').next().unwrap_or_default()) {
            entries.push(Entry { addr, length: text.len() });
        }
    }

    let missing = entries.len().max(1).next_multiple_of(NAMES) - entries.len();
    let new_names = (0..).map(|number| format!("MESSENGER_PADDING_{number}"));
    let unused = new_names.filter(|name| !names.contains(name.as_bytes()));
    entries.extend(unused.take(missing).map(|name| strings.push(format!("{name}=").as_bytes())));
    entries
}

/// Appends fillers up to a positive multiple of `count`.
fn fill(addrs: &mut Vec<u64>, count: usize, filler: u64) {
    addrs.resize(addrs.len().max(1).next_multiple_of(count), filler);
}

#[cfg(test)]
mod tests {
    use super::*;

    const END: u64 = 1 << 20;

    /// Returns the entries of the padded environment.
    fn padded(texts: &[String]) -> Vec<String> {
        let variables = (END..).zip(texts).map(|(addr, text)| Variable { addr, text: text.as_bytes() });
        let Padded { environment, strings, addr: start } = pad(variables, END);
        let text = |addr: u64| {
            if addr >= END {
                return texts[(addr - END) as usize].clone();
            }
            let text = std::ffi::CStr::from_bytes_until_nul(&strings[(addr - start) as usize..]);
            text.unwrap().to_str().unwrap().to_owned()
        };
        environment.into_iter().map(text).collect()
    }

    fn classes(texts: &[String]) -> Vec<usize> {
        padded(texts).iter().map(|text| SIZE_CLASSES.partition_point(|&size| size < text.len())).collect()
    }

    fn variables(lengths: impl IntoIterator<Item = usize>) -> Vec<String> {
        let variable = |(number, length)| format!("{:x<length$}", format!("V{number}="));
        lengths.into_iter().enumerate().map(variable).collect()
    }

    #[test]
    fn the_classes_are_the_same_up_to_the_limits() {
        let empty = classes(&[]);
        assert_eq!(classes(&variables([3, 15, 16, 17, 700, 4097, CLASS_MAX])), empty);
        assert_eq!(classes(&variables([20; NAMES])), empty);
        assert_eq!(classes(&variables([9; TINY_BLOCKS])), empty);
        assert_eq!(classes(&variables([1024; 8])), empty);
        assert_ne!(classes(&variables([1024; 9])), empty);
    }

    #[test]
    fn each_variable_stays_also_beyond_the_limits() {
        let texts = variables((0..300).chain([9; 200]).chain([CLASS_MAX + 1]));
        let entries = padded(&texts);
        assert!(texts.iter().all(|text| entries.contains(text)));
        assert!(entries.iter().all(|entry| entry.is_empty() || entry.contains('=')));
    }

    #[test]
    fn a_padded_environment_gets_no_more_padding() {
        assert_eq!(classes(&padded(&variables([5, 50]))), classes(&[]));
    }
}
