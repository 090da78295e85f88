//! A thread of a node: its state, and the call that it makes.

use std::path::PathBuf;

use nix::unistd::Pid;

use crate::workbench::tracer::arch::Call;
use crate::workbench::tracer::disk::Unfinished;
use crate::workbench::tracer::files::descriptors::{MadeUp, Watch};
use crate::workbench::tracer::files::fifo::FifoEnds;

/// The deadline of a wait without a timeout, and of a timer that is stopped.
pub(crate) const NEVER: u64 = u64::MAX;

/// The deadline of a call whose socket is known to have no timeout.
pub(crate) const NO_SOCKET_TIMEOUT: u64 = NEVER - 1;

pub(crate) struct Thread {
    pub(crate) tid: Pid,
    /// The process that the thread belongs to.
    pub(crate) process: Pid,
    /// The parent of that process.
    pub(crate) parent: Pid,
    pub(crate) state: State,
    pub(crate) position: Position,
    /// The thread's registers at the entry of its latest call.
    pub(crate) call: Option<Call>,
    pub(crate) progress: Progress,
    /// When the thread's wait ends. A repeated call keeps this time.
    pub(crate) deadline: u64,
    /// How the thread continues after the deadline.
    pub(crate) expiry: Resume,
    pub(crate) signal: PendingSignal,
    /// Address of a futex that is cleared and woken when the thread exits.
    pub(super) exit_futex: u64,
    /// Address of the thread-local storage with which the thread has started, or 0.
    pub(crate) tls: u64,
    pub(crate) activity: Activity,
    /// Whether the thread belongs to a Go program.
    pub(crate) is_go: bool,
    /// The address of the semaphore that shows the [phases of a collection](crate::workbench::tracer::go::collector).
    pub(crate) go_semaphore: Option<u64>,
    /// Whether the thread is the [monitor](crate::workbench::tracer::go::monitor) of a Go program.
    pub(crate) is_monitor: bool,
    /// Whether the thread may be about to map libstdc++. Then it stops at the entry and exit of each call.
    pub(crate) loads_libstdcxx: bool,
}

#[derive(Clone, Copy)]
pub(crate) enum State {
    /// The thread runs, or is about to exit.
    Running,
    /// The thread waits for its turn.
    Ready(Resume),
    /// The thread waits for this event, its deadline or a signal.
    Held(Wait),
    /// The kernel resumes the thread when its child has started a program or exited.
    Vfork(Pid),
    /// A signal has [stopped](crate::workbench::tracer::signals::jobs) the thread's process.
    Stopped,
    /// A main thread that has exited before other threads of its process.
    Zombie,
}

/// Where a thread is stopped.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Position {
    /// Between two instructions of the program.
    Program,
    /// At the entry of its call, which the kernel has not made.
    Entry,
    /// At the exit of its call. If the call was interrupted, the kernel repeats it or runs a signal's handler.
    Exit,
}

/// How a thread continues in its turn.
#[derive(Clone, Copy)]
pub(crate) enum Resume {
    /// From where it is stopped. At the entry of a call, the kernel makes the call.
    Continue,
    /// The tracer handles the call at whose entry the thread is stopped.
    Dispatch,
    /// The call returns this result.
    Return(i64),
    /// The thread receives its signals, and makes its call again unless a handler ends the call.
    Repeat,
    /// The call returns this result, unless it can succeed.
    TimeOut(i64),
}

/// What a thread waits for, apart from its deadline and signals.
#[derive(Clone, Copy)]
pub(crate) enum Wait {
    Futex(FutexWait),
    Sleep,
    /// The thread spins or is busy. It waits for a later time or for input.
    Turn,
    Stdin,
    /// A fault holds the thread. Only the deadline ends this wait.
    Stall,
    /// The call would block in the kernel.
    Kernel,
}

#[derive(Clone, Copy)]
pub(crate) struct FutexWait {
    pub(crate) addr: u64,
    pub(crate) bits: u32,
    /// Whether other processes may wake the futex.
    pub(crate) is_shared: bool,
    /// Waiters with lower tickets have waited longer.
    pub(crate) ticket: u64,
}

/// The state of a call that takes several stops.
#[derive(Default)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Progress {
    /// Whether the thread's next call is a repetition of this one.
    pub(crate) is_repeated: bool,
    /// The number of a call that has blocked, but that the filter does not stop.
    pub(crate) untraced: Option<i64>,
    /// Why the thread stops at the exit of the call.
    pub(crate) exit: Option<ExitStop>,
    /// The code with which the call was last [suspended](Thread::suspend).
    pub(crate) restart_code: Option<i64>,
    /// Bytes that earlier attempts have sent or received.
    pub(crate) transferred: u64,
    /// Whether the call is a `connect` that has begun a handshake.
    pub(crate) begins_handshake: bool,
    /// The inode of the socket for whose handshake a `connect` waits.
    pub(crate) connecting: Option<u64>,
    /// Whether the call writes to a regular file.
    pub(crate) writes_file: bool,
    /// A path of the call that had no file at its entry.
    pub(crate) missing_path: Option<PathBuf>,
    /// The file whose text has to be replaced after the call.
    pub(crate) made_up: Option<MadeUp>,
    pub(crate) disk_call: Option<Unfinished>,
    /// What can end the wait of a call that would block.
    pub(crate) watch: Watch,
    /// The number of [changes](super::blocked) at which the call could not succeed. 0 forces another check.
    pub(crate) checked: u64,
    pub(crate) fifo: FifoEnds,
}

#[derive(Clone, Copy)]
pub(crate) enum ExitStop {
    /// The call is made without waiting. After its deadline, it returns this result.
    Try {
        timed_out: i64,
    },
    Observe,
}

/// Whether a signal may be pending for a thread.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PendingSignal {
    None,
    /// The tracer has to read the thread's pending signals from `/proc`.
    Unchecked,
    /// A signal is pending, but does not end this wait: the thread blocks the signal, or is held because it is busy.
    Blocked,
}

/// Counts by which the tracer recognises a thread that never waits.
#[derive(Default)]
pub(crate) struct Activity {
    /// Number of calls that polled, yielded or read the time, since the thread last waited.
    pub(super) spins: u32,
    /// Number of further such calls that do not count, because the node has new input.
    pub(super) free_spins: u32,
    /// Number of consecutive short sleeps.
    pub(crate) short_sleeps: u32,
    /// The thread's CPU time at the latest tick that found it running, in nanoseconds.
    pub(crate) processor_time: u64,
    /// The thread's CPU time at the first tick after its latest stop, in nanoseconds.
    pub(super) busy_since: Option<u64>,
    /// Why a tick interrupted the thread.
    pub(crate) interrupted: Option<Interrupted>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interrupted {
    /// The thread used much CPU time without a stop.
    Busy,
    /// The thread waits in the kernel, in the call with this number.
    Blocked(i64),
}

impl Thread {
    /// Returns a running thread.
    pub(crate) fn new(tid: Pid, process: Pid, parent: Pid) -> Self {
        Self {
            tid,
            process,
            parent,
            state: State::Running,
            position: Position::Program,
            call: None,
            progress: Progress::default(),
            deadline: NEVER,
            expiry: Resume::Continue,
            signal: PendingSignal::None,
            exit_futex: 0,
            tls: 0,
            activity: Activity::default(),
            is_go: false,
            go_semaphore: None,
            is_monitor: false,
            loads_libstdcxx: false,
        }
    }

    /// Returns this held thread with the ids of a copy, which is stopped at the entry of the same call.
    pub(crate) fn copied(&self, tid: Pid, process: Pid) -> Self {
        Self {
            tid,
            process,
            parent: process,
            position: Position::Entry,
            progress: Progress::default(),
            activity: Activity { processor_time: 0, ..self.activity },
            ..*self
        }
    }

    pub(super) const fn is_running(&self) -> bool {
        matches!(self.state, State::Running)
    }

    pub(crate) const fn is_held(&self) -> bool {
        matches!(self.state, State::Held(_))
    }

    /// The registers at the entry of the call in which the thread is stopped.
    pub(crate) const fn call(&self) -> Call {
        self.call.expect("the thread is in a call")
    }

    /// Notes the call at whose entry the thread has stopped.
    pub(crate) fn begin_call(&mut self, call: Call) {
        let previous = self.call.replace(call);
        let is_same = previous.is_some_and(|previous| previous.number() == call.number());
        if !(is_same && self.progress.is_repeated) {
            self.progress = Progress::default();
            self.deadline = NEVER;
        }
        self.position = Position::Entry;
    }

    /// Holds the thread until an event or the deadline.
    pub(crate) fn hold(&mut self, wait: Wait, deadline: u64, expiry: Resume) {
        self.state = State::Held(wait);
        self.deadline = deadline;
        self.expiry = expiry;

        if !matches!(wait, Wait::Turn) {
            self.activity.spins = 0;
        }
        // The call may have a mask of its own.
        if self.signal == PendingSignal::Blocked {
            self.signal = PendingSignal::Unchecked;
        }
    }
}
