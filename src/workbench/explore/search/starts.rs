//! Lets the tests of a search share the starts of their nodes.
//!
//! Most seeds get a [start seed](crate::workbench::environment::settings::SearchOptions::start_seed). If the start of the
//! program is long, it is that of their group. Then a thread starts each node once, and copies it for each test.
//! A program with a short start, as in Go or C, starts anew for each seed, and is copied only for reductions. A restart
//! after a kill is always a new start. With `--plan`, the plan's own seed keeps the plan's start.
//!
//! Copies can differ from new starts, for example if a thread holds a recursive lock of the C library during the start.
//! So each failure of copies and a sample of the other tests run again with new starts, as does each seed with
//! `--check-determinism`. Only the second run counts, unless the first has changed files outside the data folder. If the
//! runs differ, the search stops copying.
//!
//! A program is not copied if it:
//!
//! - uses sockets with an address or System V IPC, or changes files outside its data folder and `__pycache__`
//! - changes its data folder before it first waits
//! - has one of these when it first waits: a child process, shared memory, a `timerfd`, a pending signal, a file that is open
//!   for writing, more than 64 open files, or more than 4 KiB in a pipe
//! - is linked with musl, or uses RDRAND

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::workbench::environment::network::mix;

/// Number of consecutive seeds in a group. They also share the state of a generator that the program seeds at its start.
const GROUP_SEEDS: u64 = 16;

/// One of this many seeds has no start seed, for bugs that depend on the start or on an early `init`.
const PLAIN_START_EVERY: u64 = 8;

/// One of this many tests of copies is compared with new starts, whatever its verdict is.
const COMPARED_EVERY: u64 = 64;

pub(super) const REACHES_MACHINE: &str = "it uses sockets or IPC, or changes files outside its data folder";
pub(super) const COPY_DIFFERS: &str = "a test of its copies differs from a test with new starts";

/// What a search shares. That is nothing until the [check](super::copy_check) has passed.
#[derive(Default)]
pub(super) struct Sharing {
    /// Whether a test that has a start seed may use copies.
    has_copies: AtomicBool,
    /// Whether the seeds of a group have one start seed.
    has_groups: AtomicBool,
    /// The first two seeds whose tests have changed what other tests can see.
    reaching: Mutex<BTreeSet<u64>>,
}

impl Sharing {
    /// Allows copies. Seeds share only a long start: more different starts are worth more than a short time.
    pub(super) fn begin(&self, has_long_start: bool) {
        self.has_copies.store(true, Ordering::Relaxed);
        self.has_groups.store(has_long_start, Ordering::Relaxed);
    }

    /// The start seed for the test of a seed.
    pub(super) fn start_seed(&self, seed: u64) -> Option<u64> {
        let start_seed = if self.has_groups() { start_seed_of_group(seed) } else { shortened(mix(seed)) };
        (!mix(seed).is_multiple_of(PLAIN_START_EVERY)).then_some(start_seed)
    }

    /// The number of consecutive seeds, from this one on, that one thread should run because they share a start.
    pub(super) fn rest_of_group(&self, seed: u64) -> u64 {
        if self.has_groups() && self.has_copies() { GROUP_SEEDS - seed % GROUP_SEEDS } else { 1 }
    }

    pub(super) fn has_copies(&self) -> bool {
        self.has_copies.load(Ordering::Relaxed)
    }

    pub(super) fn has_groups(&self) -> bool {
        self.has_groups.load(Ordering::Relaxed)
    }

    /// Later tests start their nodes anew, and keep their start seeds.
    pub(super) fn end_copies(&self) {
        self.has_copies.store(false, Ordering::Relaxed);
    }

    /// Notes that the test of a seed has changed what other tests can see.
    ///
    /// Later seeds have starts of their own: with one start seed, programs would choose the same names and ports.
    pub(super) fn note_reach(&self, seed: u64) {
        self.end_copies();
        self.has_groups.store(false, Ordering::Relaxed);
        let mut reaching = self.reaching.lock().expect("no thread panicked");
        if reaching.len() < 2 {
            reaching.insert(seed);
        }
    }

    pub(super) fn has_reached_machine(&self) -> bool {
        !self.reaching.lock().expect("no thread panicked").is_empty()
    }

    /// Whether the test of another seed may have disturbed that of this one.
    pub(super) fn is_disturbed(&self, seed: u64) -> bool {
        self.reaching.lock().expect("no thread panicked").iter().any(|&other| other != seed)
    }
}

pub(super) const fn start_seed_of_group(seed: u64) -> u64 {
    shortened(mix(!(seed / GROUP_SEEDS)))
}

/// A start seed has 32 bits, so that each program that reads a plan as JSON keeps its digits.
const fn shortened(random: u64) -> u64 {
    random >> u32::BITS
}

/// Whether a seed belongs to the sample that is compared with new starts.
pub(super) const fn is_sampled(seed: u64) -> bool {
    mix(seed) % COMPARED_EVERY == 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_seeds_share_the_start_seed_of_their_group() {
        let sharing = Sharing { has_groups: true.into(), has_copies: true.into(), ..Sharing::default() };
        let shared: Vec<_> = (0..1_024).filter_map(|seed| sharing.start_seed(seed)).collect();
        assert!((768..960).contains(&shared.len()), "{}", shared.len());
        assert_eq!(shared.chunk_by(|one, next| one == next).count(), 64);
        assert_eq!(BTreeSet::from_iter(shared).len(), 64);
        assert_eq!([0, 15, 16, 21].map(|seed| sharing.rest_of_group(seed)), [16, 1, 16, 11]);
    }

    #[test]
    fn after_a_test_has_reached_the_machine_each_seed_has_its_own_start() {
        let sharing = Sharing { has_groups: true.into(), has_copies: true.into(), ..Sharing::default() };
        sharing.note_reach(7);
        assert!(!sharing.has_copies() && !sharing.is_disturbed(7) && sharing.is_disturbed(8));
        sharing.note_reach(8);
        assert!(sharing.is_disturbed(7));

        let start_seeds: Vec<_> = (0..GROUP_SEEDS).filter_map(|seed| sharing.start_seed(seed)).collect();
        assert_eq!(BTreeSet::from_iter(&start_seeds).len(), start_seeds.len());
    }
}
