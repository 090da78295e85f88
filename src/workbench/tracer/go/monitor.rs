//! The monitor thread of a Go program (`sysmon`), which would cause most stops of the program.
//!
//! The monitor preempts goroutines that run for long, and takes Go's processors away from threads that block in system
//! calls. It sleeps between 20 µs and 10 ms at a time. Here it sleeps 1 ms or more, and a second while it has no such work.
//!
//! A *processor* here is a `P` of Go's scheduler, not a CPU: a thread needs one to run goroutines.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::threads::thread::{State, Thread, Wait};

/// The monitor's first sleep, in nanoseconds.
const FIRST_SLEEP: u64 = 20_000;

/// Minimum sleep of the monitor, and its delay after a wake-up, in nanoseconds.
pub(crate) const DELAY: u64 = 1_000_000;

/// Additional delay of a monitor without work, in nanoseconds.
const IDLE_DELAY: u64 = 1_000_000_000;

/// Additional delay of a monitor while a thread of its process is stalled, in nanoseconds.
///
/// The program has spare processors in a test with stalls, so goroutines rarely wait for the monitor.
const STALL_DELAY: u64 = 9 * DELAY;

impl Node {
    /// Marks a thread that is about to sleep for `length` nanoseconds, if it is the monitor.
    pub(crate) fn detect_monitor(&mut self, index: usize, length: u64) {
        let Thread { process, is_go, .. } = self.threads[index];
        if !is_go || length != FIRST_SLEEP {
            return;
        }

        // The monitor is the first thread that a Go program starts.
        let earlier_threads = self.threads[..index].iter().filter(|thread| thread.process == process).count();
        self.threads[index].is_monitor |= earlier_threads == 1;
    }

    /// The time at which the wait of a held thread ends, in nanoseconds.
    pub(crate) fn due(&self, thread: &Thread) -> u64 {
        let is_stalled = |other: &Thread| {
            other.process == thread.process && matches!(other.state, State::Held(Wait::Stall))
        };
        let delay = match thread.is_monitor {
            true if !self.needs_monitor(thread.process) => IDLE_DELAY,
            true if self.faults.delays_monitor && self.threads.iter().any(is_stalled) => STALL_DELAY,
            _ => 0,
        };
        thread.deadline.saturating_add(delay)
    }

    /// Whether goroutines may wait for a processor: a thread is busy, or blocked threads may hold all processors.
    fn needs_monitor(&self, process: Pid) -> bool {
        let mut readers = 0;
        for thread in self.threads.iter().filter(|thread| thread.process == process && !thread.is_monitor) {
            let may_block_goroutines = match (thread.state, &thread.call) {
                (State::Held(Wait::Stdin), _) => {
                    readers += 1;
                    readers > 1 || !self.go.has_spare_processor
                }
                // Idle threads of the runtime use `FUTEX_WAIT`. The C library waits with `FUTEX_WAIT_BITSET`.
                (State::Held(Wait::Futex(_)), Some(call)) => call.futex_command() != libc::FUTEX_WAIT,
                (State::Held(Wait::Kernel), Some(call)) => call.number() != libc::SYS_epoll_pwait,
                _ => true,
            };
            if may_block_goroutines {
                return true;
            }
        }
        false
    }

    /// Notes that a thread blocks in a read of stdin, where it keeps its processor.
    pub(crate) fn note_reader(&mut self) {
        if self.go.has_woken {
            // Go wakes a thread only if there is a processor for it.
            self.go.has_spare_processor = true;
        } else if self.go.follows_poll {
            // Perhaps no thread waits for timers and sockets in place of this one.
            self.go.has_spare_processor = false;
        }
    }
}
