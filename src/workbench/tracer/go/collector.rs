//! Keeps stalls away from the start and the end of a Go program's garbage collections.
//!
//! At the end of a collection, Go's sweeper spins without a system call until each processor has confirmed the end. With a
//! stalled thread it would spin until a tick of real time stops it, at another instruction in each run.
//!
//! Nor is a thread stalled while the runtime stops all goroutines, as for `runtime.ReadMemStats`. The tracer needs a
//! symbol to recognise these phases, so a program without symbols has no such protection.

use nix::unistd::Pid;
use object::Object as _;

use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::program_file::Examiner;
use crate::workbench::tracer::threads::thread::{NEVER, State, Thread, Wait};

/// The semaphore that the runtime holds in these phases, and whenever it stops all goroutines. It is 0 while it is held.
const SEMAPHORE: &str = "runtime.worldsema";

const FILE_BYTES_MAX: u64 = 512 * 1024 * 1024;

/// Returns the address of the semaphore in a Go program that starts at `entry`. A stripped program has no symbol for it.
pub(crate) fn find_semaphore(process: Pid, entry: u64) -> Option<u64> {
    // The distance from the entry is the same wherever the program is loaded.
    static DISTANCES: Examiner<u64> =
        Examiner::new(FILE_BYTES_MAX, |file| Some(file.symbol(SEMAPHORE)?.wrapping_sub(file.elf.entry())));
    DISTANCES.result(process).map(|distance| entry.wrapping_add(distance))
}

impl Node {
    /// Whether the process of a stopped thread holds the [`SEMAPHORE`].
    pub(crate) fn holds_world_semaphore(&self, index: usize) -> bool {
        let Thread { tid, go_semaphore, .. } = self.threads[index];
        go_semaphore.is_some_and(|semaphore| memory::read_u32(tid, semaphore) == 0)
    }

    /// Ends the stalls in the process of a stopped thread, if it holds the [`SEMAPHORE`].
    pub(crate) fn end_stalls_for_collection(&mut self, index: usize) {
        let process = self.threads[index].process;
        // A thread without a deadline is held for a crash.
        let is_stalled = |thread: &Thread| {
            thread.process == process
                && matches!(thread.state, State::Held(Wait::Stall))
                && thread.deadline != NEVER
        };
        if self.threads.iter().any(is_stalled) && self.holds_world_semaphore(index) {
            while let Some(stalled) = self.threads.iter().position(is_stalled) {
                self.end_wait(stalled);
            }
        }
    }
}
