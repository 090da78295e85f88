//! A thread of a node: its state, and the call that it makes.

use nix::unistd::Pid;

use super::arch::Call;
use super::descriptors::Watch;
use super::disk::Unfinished;
use super::fifo::FifoEnds;

/// The deadline of a wait without a timeout, and of a timer that is stopped.
pub(super) const NEVER: u64 = u64::MAX;

pub(super) struct Thread {
    pub(super) tid: Pid,
    /// The process that the thread belongs to.
    pub(super) process: Pid,
    /// The parent of that process.
    pub(super) parent: Pid,
    pub(super) state: State,
    pub(super) position: Position,
    /// The thread's registers at the entry of its latest call.
    pub(super) call: Option<Call>,
    pub(super) progress: Progress,
    /// When the thread's wait ends. A repeated call keeps this time.
    pub(super) deadline: u64,
    /// How the thread continues after the deadline.
    pub(super) expiry: Resume,
    pub(super) signal: PendingSignal,
    /// Address of a futex that is cleared and woken when the thread exits.
    pub(super) exit_futex: u64,
    pub(super) activity: Activity,
    /// Whether the thread belongs to a Go program.
    pub(super) is_go: bool,
    /// Whether the thread is the [monitor](super::monitor) of a Go program.
    pub(super) is_monitor: bool,
}

#[derive(Clone, Copy)]
pub(super) enum State {
    /// The thread runs, or is about to exit.
    Running,
    /// The thread waits for its turn.
    Ready(Resume),
    /// The thread waits for this event, its deadline or a signal.
    Held(Wait),
    /// The kernel resumes the thread when its child has started a program or exited.
    Vfork(Pid),
    /// A signal has [stopped](super::jobs) the thread's process.
    Stopped,
    /// A main thread that has exited before other threads of its process.
    Zombie,
}

/// Where a thread is stopped.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Position {
    /// Between two instructions of the program.
    Program,
    /// At the entry of its call, which the kernel has not made.
    Entry,
    /// At the exit of its call. If the call was interrupted, the kernel repeats it or runs a signal's handler.
    Exit,
}

/// How a thread continues in its turn.
#[derive(Clone, Copy)]
pub(super) enum Resume {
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
pub(super) enum Wait {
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
pub(super) struct FutexWait {
    pub(super) addr: u64,
    pub(super) bits: u32,
    /// Whether other processes may wake the futex.
    pub(super) is_shared: bool,
    /// Waiters with lower tickets have waited longer.
    pub(super) ticket: u64,
}

/// The state of a call that takes several stops.
#[derive(Default)]
pub(super) struct Progress {
    /// Whether the thread's next call is a repetition of this one.
    pub(super) is_repeated: bool,
    /// The number of a call that has blocked, but that the filter does not stop.
    pub(super) untraced: Option<i64>,
    /// Why the thread stops at the exit of the call.
    pub(super) exit: Option<ExitStop>,
    /// The code with which the call was last [suspended](Thread::suspend).
    pub(super) restart_code: Option<i64>,
    /// Bytes that earlier attempts have sent or received.
    pub(super) transferred: u64,
    /// Whether the call writes to a regular file.
    pub(super) writes_file: bool,
    pub(super) reads_boot_id: bool,
    pub(super) disk_call: Option<Unfinished>,
    /// What can end the wait of a call that would block.
    pub(super) watch: Watch,
    /// The number of [changes](super::blocked) at which the call could not succeed.
    pub(super) checked: u64,
    pub(super) fifo: FifoEnds,
}

#[derive(Clone, Copy)]
pub(super) enum ExitStop {
    /// The call is made without waiting. After its deadline, it returns this result.
    Try {
        timed_out: i64,
    },
    Observe,
}

/// Whether a signal may be pending for a thread.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PendingSignal {
    None,
    Unchecked,
    /// A signal is pending, but the thread blocks it during its wait.
    Blocked,
}

/// Counts by which the tracer recognises a thread that never waits.
#[derive(Default)]
pub(super) struct Activity {
    /// Number of calls that polled, yielded or read the time, since the thread last waited.
    pub(super) spins: u32,
    /// Number of further such calls that do not count, because the node has new input.
    pub(super) free_spins: u32,
    /// Number of consecutive short sleeps.
    pub(super) short_sleeps: u32,
    /// The thread's processor time at the latest tick that found it running, in nanoseconds.
    pub(super) processor_time: u64,
    /// The thread's processor time at the first tick after its latest stop, in nanoseconds.
    pub(super) busy_since: Option<u64>,
    /// Why a tick interrupted the thread.
    pub(super) interrupted: Option<Interrupted>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Interrupted {
    /// The thread used much processor time without a stop.
    Busy,
    /// The thread waits in the kernel, in the call with this number.
    Blocked(i64),
}

impl Thread {
    /// Returns a running thread.
    pub(super) fn new(tid: Pid, process: Pid, parent: Pid) -> Self {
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
            activity: Activity::default(),
            is_go: false,
            is_monitor: false,
        }
    }

    pub(super) const fn is_running(&self) -> bool {
        matches!(self.state, State::Running)
    }

    pub(super) const fn is_held(&self) -> bool {
        matches!(self.state, State::Held(_))
    }

    /// The registers at the entry of the call in which the thread is stopped.
    pub(super) const fn call(&self) -> Call {
        self.call.expect("the thread is in a call")
    }

    /// Notes the call at whose entry the thread has stopped.
    pub(super) fn begin_call(&mut self, call: Call) {
        let previous = self.call.replace(call);
        let is_same = previous.is_some_and(|previous| previous.number() == call.number());
        if !(is_same && self.progress.is_repeated) {
            self.progress = Progress::default();
            self.deadline = NEVER;
        }
        self.position = Position::Entry;
    }

    /// Holds the thread until an event or the deadline.
    pub(super) fn hold(&mut self, wait: Wait, deadline: u64, expiry: Resume) {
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
