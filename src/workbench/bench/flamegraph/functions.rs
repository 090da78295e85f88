//! Finds the hottest functions of a profile, and those that differ between two profiles.

#![expect(clippy::cast_precision_loss, reason = "counts are below 2^53")]

use std::collections::{BTreeMap, BTreeSet};

use crate::workbench::bench::figures::Function;

/// Maximum functions in a list.
const LISTED_MAX: usize = 10;

/// A function has changed if its samples differ by this many standard deviations of chance, and by [`DRIFT`].
const DEVIATIONS: f64 = 4.0;

/// The part by which the speed of a machine differs between two profiles.
const DRIFT: f64 = 0.1;

/// The crates of a node's library.
const LIBRARY: &str =
    "messenger simd_json simdutf8 mio rustix slab smallvec hdrhistogram redb fastrand signal_hook";

/// The crates whose time counts for their caller.
const SHARED: &str = "core alloc std hashbrown foldhash memchr itoa zmij wide log lru crc32fast twox_hash futures_util serde serde_core";

/// Whether the innermost function that belongs to the library or to the user's crates is the library's.
pub(super) fn is_of_library<'a>(functions: impl Iterator<Item = &'a str>) -> bool {
    let has = |crates: &str, name: &str| crates.split(' ').any(|known| known == name);
    let mut crates =
        functions.filter_map(|function| Some(function.trim_start_matches(['<', '&']).split_once("::")?.0));
    // `<T as core::Clone>::clone` names no crate of its type.
    crates
        .find(|name| !name.contains([' ', '[', '(', '>']) && !has(SHARED, name))
        .is_some_and(|name| has(LIBRARY, name))
}

/// Returns the innermost function of a folded stack.
pub(super) fn innermost(stack: &str) -> &str {
    stack.rsplit(';').next().unwrap_or(stack)
}

pub(super) fn hottest(folded: &str) -> Vec<Function> {
    let samples = own_samples(folded);
    let total = samples.values().sum();
    largest(samples, total)
}

/// The functions whose CPU time for each request clearly differs.
pub(super) struct Changes<'a> {
    pub(super) samples: BTreeMap<&'a str, f64>,
    total_before: f64,
}

impl<'a> Changes<'a> {
    /// `scale` gives `before` as many requests as `after`.
    pub(super) fn new(before: &'a str, scale: f64, after: &'a str) -> Self {
        let [before, after] = [before, after].map(own_samples);
        let change = |&name: &&'a str| {
            let [old, new] = [&before, &after].map(|samples| samples.get(name).copied().unwrap_or(0.0));
            let noise = DEVIATIONS * (old * scale * scale + new).sqrt() + DRIFT * new.min(old * scale);
            Some((name, new - old * scale)).filter(|(_, change)| change.abs() > noise)
        };
        let names: BTreeSet<_> = before.keys().chain(after.keys()).collect();
        Self {
            samples: names.into_iter().filter_map(change).collect(),
            total_before: before.values().sum::<f64>() * scale,
        }
    }

    pub(super) fn largest(self) -> Vec<Function> {
        largest(self.samples, self.total_before)
    }
}

fn own_samples(folded: &str) -> BTreeMap<&str, f64> {
    let mut samples = BTreeMap::new();
    for (stack, count) in folded.lines().filter_map(|line| line.rsplit_once(' ')) {
        *samples.entry(innermost(stack)).or_default() += count.parse::<u64>().unwrap_or(0) as f64;
    }
    samples
}

fn largest(samples: BTreeMap<&str, f64>, total: f64) -> Vec<Function> {
    let mut samples: Vec<_> = samples.into_iter().collect();
    samples.sort_by(|(_, a), (_, b)| b.abs().total_cmp(&a.abs()));
    let function =
        |(name, count): (&str, f64)| Function { name: name.to_owned(), percent: 100.0 * count / total };
    samples.into_iter().take(LISTED_MAX).map(function).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rounded(functions: &[Function]) -> Vec<String> {
        functions.iter().map(|Function { name, percent }| format!("{name} {percent:.0}")).collect()
    }

    #[test]
    fn a_function_has_its_own_samples_below_all_callers() {
        assert_eq!(rounded(&hottest("t;a;b 30\nt;c;b 30\nt;a 40\n")), ["b 60", "a 40"]);
    }

    #[test]
    fn chance_and_drift_are_no_change() {
        let (before, after) =
            ("t;rare 2\nt;steady 5000\nt;sort 498\n", "t;rare 12\nt;steady 10900\nt;hash 110\n");
        assert_eq!(rounded(&Changes::new(before, 2.0, after).largest()), ["sort -9", "hash 1"]);
    }

    #[test]
    fn the_standard_library_counts_for_its_caller() {
        let handler = "<bank::Shard as messenger::TypedHandler>::on_request";
        for (stack, expected) in [
            (&["memcpy", "alloc::vec::Vec<T>::push", handler, "messenger::node::run"][..], false),
            (
                &[
                    "<u64>::count_ones",
                    "<T as core::Clone>::clone",
                    "<messenger::json::Tape>::parse",
                    handler,
                ],
                true,
            ),
            (&["main.handle", "runtime.goexit"], false),
        ] {
            assert_eq!(is_of_library(stack.iter().copied()), expected, "{stack:?}");
        }
    }
}
