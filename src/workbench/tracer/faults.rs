//! The faults that the tracer injects into one node.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::{io, mem};

use fastrand::Rng;

use super::disk::Disk;
use super::files::shared_memory::SharedMemory;
use super::files::stray::StrayFiles;
use super::ptrace::memory::MICROSECOND;
use super::time::boot::Boot;
use crate::time::Instant;
use crate::workbench::environment::fault::{Action, Crash, Fault, Loss, Skew};
use crate::workbench::environment::nemesis::DiskEffect;

/// The faults of a node. They outlast its processes.
#[derive(Default)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Faults {
    /// The node's data folder, without symbolic links.
    folder: PathBuf,
    /// What a power loss would leave. Only a test with power losses has it.
    pub(super) disk: Option<Disk>,
    /// Whether the present processes have mapped a file of the data folder that they may write.
    pub(super) has_mapped_file: bool,
    pub(super) boot: Boot,
    pub(super) shared_memory: SharedMemory,
    pub(crate) stray_files: StrayFiles,
    /// The random numbers of faults are apart from the node's, so a fault changes none of these.
    rng: Rng,
    /// Whether the test has stalls.
    pub(crate) may_stall: bool,
    /// Whether Go's monitor sleeps longer during a stall. A plan without a start seed has to keep its order of threads.
    pub(crate) delays_monitor: bool,
    /// The longest stall of a thread, in nanoseconds.
    stall_max: u64,
    /// Whether the node has not responded to `init`. Then it does not stall, because that would use up its time.
    pub(crate) is_starting: bool,
    error_rate: f64,
    /// Whether the latest write was short. The next one reports the reason.
    is_full: bool,
    /// Number of calls that may change files before the node crashes.
    writes_left: Option<u32>,
    /// The error of the date, in nanoseconds.
    pub(super) offset: i64,
    /// The part of that error that the clocks of the present processes have.
    pub(super) applied_offset: i64,
    /// The error of the rate of all clocks, as a fraction.
    pub(super) drift: f64,
    /// Whether the node has reached the call at which it crashes.
    pub(crate) has_crashed: bool,
    /// Whether a call of the node's present processes has failed because of a fault.
    pub(crate) has_failed_call: bool,
    /// Numbers of failed calls and of stalls since [`take_effects`](Self::take_effects).
    failed_calls: u64,
    stalls: u64,
}

impl Faults {
    /// Returns the state of a node without an active fault.
    pub(crate) fn new(folder: &Path, seed: u64, boot_seed: u64) -> io::Result<Self> {
        Ok(Self {
            folder: folder.canonicalize()?,
            rng: Rng::with_seed(seed),
            boot: Boot::first(boot_seed),
            ..Self::default()
        })
    }

    /// Begins to record what is durable, for power losses up to this kind.
    pub(crate) fn watch_disk(&mut self, worst: Loss) {
        self.disk = Some(Disk::new(&self.folder, worst));
    }

    /// Undoes a part of what the killed node has not synced, and boots its machine.
    pub(crate) fn lose_power(&mut self, loss: Loss, now: Instant) -> Option<DiskEffect> {
        self.boot = self.boot.next(now.as_micros() * MICROSECOND);
        self.shared_memory = SharedMemory::default();
        self.stray_files.lose_power();
        Some(self.disk.as_mut()?.lose_power(loss, &mut self.rng))
    }

    /// Replaces the active faults. A crash that is still active keeps its count of writes.
    pub(crate) fn activate<'a>(&mut self, actions: impl Iterator<Item = &'a Action>) {
        let writes_left = self.writes_left.take();
        self.stall_max = 0;
        self.error_rate = 0.0;
        self.offset = 0;
        self.drift = 0.0;

        for action in actions {
            match *action {
                Action::Stall(longest, _) => self.stall_max = self.stall_max.max(longest.as_micros() * 1_000),
                Action::DiskError(rate, _) => self.error_rate = self.error_rate.max(rate),
                Action::Clock(Skew::Offset { micros }, _) => self.offset += micros * 1_000,
                Action::Clock(Skew::Drift { percent }, _) => self.drift = percent / 100.0,
                Action::Crash(Crash { after_writes: Some(count), .. }) => {
                    self.writes_left = writes_left.or(Some(count));
                }
                _ => {}
            }
        }
    }

    /// Notes that the node's processes have ended.
    pub(crate) fn end_processes(&mut self) {
        if let Some(disk) = &mut self.disk {
            disk.end_unseen_writes();
        }
        self.has_mapped_file = false;
        self.is_full = false;
        self.applied_offset = 0;
        self.writes_left = None;
        self.has_crashed = false;
        self.has_failed_call = false;
    }

    /// The number of processors that the node sees.
    ///
    /// Some runtimes need two. Threads can overtake a stalled thread only if the runtime has processors for them.
    pub(super) const fn processors(&self) -> u32 {
        if self.may_stall { 4 } else { 2 }
    }

    /// Whether a fault needs to see the calls that change files.
    pub(super) fn watches_files(&self) -> bool {
        self.disk.is_some() || self.writes_left.is_some() || self.error_rate > 0.0
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    pub(super) fn is_in_folder(&self, path: &Path) -> bool {
        path.starts_with(&self.folder)
    }

    /// Counts a call that changes a file. Returns whether the node crashes instead.
    pub(super) fn crashes_at_write(&mut self) -> bool {
        if let Some(left) = &mut self.writes_left {
            self.has_crashed = *left == 0;
            *left = left.saturating_sub(1);
        }
        self.has_crashed
    }

    /// Draws whether a write or sync fails.
    pub(super) fn fails_call(&mut self) -> bool {
        let fails = self.error_rate > 0.0 && self.rng.f64() < self.error_rate;
        self.has_failed_call |= fails;
        self.failed_calls += u64::from(fails);
        fails
    }

    /// Notes the sync of a file outside the data folder.
    pub(super) fn note_stray_sync(&mut self, path: &Path) {
        if self.error_rate > 0.0 {
            self.stray_files.synced = path.canonicalize().ok();
        }
    }

    /// Draws what happens to a call that needs space. A short write has a count in this range.
    pub(super) fn draw_space(&mut self, short: Range<u64>) -> Space {
        if mem::take(&mut self.is_full) && self.error_rate > 0.0 {
            return Space::None;
        }
        if !self.fails_call() {
            return Space::Enough;
        }
        self.is_full = !short.is_empty() && self.rng.bool();
        if self.is_full { Space::Only(self.rng.u64(short)) } else { Space::None }
    }

    /// Draws whether a thread stalls, and for how many nanoseconds.
    pub(super) fn draw_stall(&mut self, chance: f64) -> Option<u64> {
        let stalls = self.stall_max > 0 && !self.is_starting && self.rng.f64() < chance;
        stalls.then(|| self.rng.u64(1..=self.stall_max))
    }

    /// Makes the next draw if it gives no stall, and returns whether it did so.
    pub(super) fn skips_stall(&mut self, chance: f64) -> bool {
        let before = self.rng.clone();
        let stalls = self.draw_stall(chance).is_some();
        if stalls {
            self.rng = before;
        }
        !stalls
    }

    pub(super) const fn count_stall(&mut self) {
        self.stalls += 1;
    }

    /// Returns how often each kind of fault has acted since the last call.
    pub(crate) fn take_effects(&mut self) -> [(Fault, u64); 2] {
        [(Fault::DiskError, mem::take(&mut self.failed_calls)), (Fault::Stall, mem::take(&mut self.stalls))]
    }
}

/// The free space that a call finds on the disk.
pub(super) enum Space {
    Enough,
    /// This number of bytes.
    Only(u64),
    None,
}
