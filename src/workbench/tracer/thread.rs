//! A thread of a node: its state, the call that it makes, and the timers of the node.

use nix::libc;
use nix::unistd::Pid;

use super::arch::Call;
use super::memory::{read_u32, write};

/// The deadline of a wait without a timeout, and of a timer that is stopped.
pub(super) const NEVER: u64 = u64::MAX;

#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Thread {
    pub(super) tid: Pid,
    /// The process that the thread belongs to.
    pub(super) process: Pid,
    /// The parent of that process.
    pub(super) parent: Pid,
    pub(super) state: State,
    /// Whether the thread's stdout is not the node's. Other threads may read this stdout, but writes to it are not traced.
    pub(super) is_piped: bool,
    /// The thread's registers at its latest traced call.
    pub(super) call: Option<Call>,
    /// When the call times out. A repeated call keeps this time.
    pub(super) deadline: u64,
    /// The result of the call after a timeout.
    pub(super) result: i64,
    /// Whether the tracer has made the thread repeat its call.
    pub(super) is_repeated: bool,
    /// Whether the thread is held at the start of a wait for an epoll instance, which the tracer can poll itself.
    pub(super) is_at_epoll: bool,
    /// The call that the thread makes without waiting.
    pub(super) attempt: Option<Attempt>,
    /// Whether the thread's call reads from a descriptor that has data.
    pub(super) is_readable: bool,
    /// Address of a futex that is cleared and woken when the thread exits.
    pub(super) exit_futex: u64,
    /// Number of calls that read the time, yielded or polled, since the thread last waited or read stdin.
    pub(super) spins: u32,
    /// Number of consecutive sleeps of at most 0.1 ms.
    pub(super) short_sleeps: u32,
    /// Whether the thread belongs to a Go program.
    pub(super) is_go: bool,
    /// Whether the thread is the [monitor](super::monitor) of a Go program.
    pub(super) is_monitor: bool,
    /// The thread's processor time at the first tick that found it running, in nanoseconds.
    pub(super) busy_since: Option<u64>,
    /// Why a tick interrupted the thread.
    pub(super) interrupted: Option<Interrupted>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Interrupted {
    /// The thread used much processor time without a stop.
    Busy,
    /// The thread waits in a call that is not traced.
    Blocked,
}

#[derive(Clone, Copy)]
pub(super) enum State {
    /// The thread runs, or is about to exit.
    Running,
    /// The thread waits for its turn. Then it continues with these registers, or with its own registers.
    Ready(Option<Call>),
    /// The thread waits for this event, a timeout or a signal.
    Held(Wait),
    /// The kernel resumes the thread when its child has started a program or exited.
    Vfork(Pid),
    /// A main thread that has exited before other threads of its process.
    Zombie,
}

/// What a thread waits for, apart from its deadline and signals.
#[derive(Clone, Copy)]
pub(super) enum Wait {
    Futex {
        /// `None` if processes may share the futex.
        private_to: Option<Pid>,
        addr: u64,
        bits: u32,
    },
    Sleep,
    /// The thread spins. It waits for a later time or for input.
    Turn,
    Stdin,
    /// A change in the node, after which the call may succeed. Then the wait is stale, and the call is repeated.
    Change {
        is_stale: bool,
    },
}

impl Thread {
    pub(super) const fn new(tid: Pid, process: Pid, parent: Pid, state: State) -> Self {
        Self {
            tid,
            process,
            parent,
            state,
            is_piped: false,
            call: None,
            deadline: NEVER,
            result: 0,
            is_repeated: false,
            is_at_epoll: false,
            attempt: None,
            is_readable: false,
            exit_futex: 0,
            spins: 0,
            short_sleeps: 0,
            is_go: false,
            is_monitor: false,
            busy_since: None,
            interrupted: None,
        }
    }

    pub(super) const fn is_running(&self) -> bool {
        matches!(self.state, State::Running)
    }

    pub(super) const fn is_held(&self) -> bool {
        matches!(self.state, State::Held(_))
    }

    /// Whether a process that wakes this futex with these bits wakes the thread.
    pub(super) fn waits_for_futex(&self, process: Pid, futex: u64, wake_bits: u32) -> bool {
        let State::Held(Wait::Futex { private_to, addr, bits }) = self.state else { return false };
        addr == futex && private_to.is_none_or(|owner| owner == process) && bits & wake_bits != 0
    }

    /// Notes the call at which the thread has stopped. Returns whether it repeats the thread's previous call.
    pub(super) fn begin_call(&mut self, call: Call) -> bool {
        self.attempt = None;
        self.is_at_epoll = false;

        let may_poll_by_sleeping = matches!(
            call.number(),
            libc::SYS_clock_gettime | libc::SYS_nanosleep | libc::SYS_clock_nanosleep | libc::SYS_epoll_pwait
        );
        if !may_poll_by_sleeping {
            self.short_sleeps = 0;
        }

        let previous = self.call.replace(call);
        let is_same = previous.is_some_and(|previous| previous.number() == call.number());
        std::mem::take(&mut self.is_repeated) && is_same
    }

    /// Holds the thread until an event or the deadline. After the deadline, its call returns `result`.
    pub(super) const fn hold(&mut self, wait: Wait, deadline: u64, result: i64) {
        self.state = State::Held(wait);
        self.deadline = deadline;
        self.result = result;
    }
}

/// Facts about the turn of the running thread.
#[derive(Default)]
pub(super) struct Turn {
    /// Whether the thread has waited for an epoll instance before this turn.
    pub(super) follows_poll: bool,
    /// Whether the thread has woken another thread.
    pub(super) has_woken: bool,
}

/// The tracer's reaction to a call.
#[allow(clippy::large_enum_variant, reason = "it lives for one call")]
pub(super) enum Action {
    /// Make the call.
    Make,
    /// Skip the call and return this result.
    Return(i64),
    /// Skip the call. The call returns this result after the turns of the other threads.
    Yield(i64),
    /// Hold the thread until an event or the deadline. After the deadline, the call returns `result`.
    Hold { wait: Wait, deadline: u64, result: i64 },
    /// Make this call instead, which does not wait. If it finds no event, hold the thread until the deadline.
    Try { call: Call, deadline: u64, attempt: Attempt },
    /// Let the thread exit, alone or with its whole process.
    Exit { is_process: bool },
    /// End the test, because this feature is not supported.
    Refuse(&'static str),
}

impl Action {
    /// Skips the call, which fails with this error number.
    pub(super) fn error(errno: i32) -> Self {
        Self::Return(-i64::from(errno))
    }

    /// Holds the thread in a call that returns 0 after the deadline.
    pub(super) const fn hold(wait: Wait, deadline: u64) -> Self {
        Self::Hold { wait, deadline, result: 0 }
    }
}

/// A call that is made without waiting.
pub(super) enum Attempt {
    /// A poll. It overwrites sets of descriptors, which have to be restored before the poll is repeated.
    Poll(Vec<DescriptorSet>),
    /// A poll of the descriptor of a call that reads. If there is data, that call is made next.
    Read,
    /// `wait4`.
    Child,
    /// `waitid`, with the address of its result.
    ChildInfo(u64),
    /// `rt_sigtimedwait`.
    Signal,
    /// A call that does not wait.
    Once,
    /// Sends a signal to a process, or to one of its threads.
    Send { process: Pid, thread: Option<Pid>, is_kill: bool },
}

/// A copy of an `fd_set` in the memory of a thread.
pub(super) struct DescriptorSet {
    pub(super) addr: u64,
    pub(super) bytes: Vec<u8>,
}

impl Attempt {
    /// Restores the arguments that the call has overwritten.
    pub(super) fn restore(&self, tid: Pid) {
        if let Self::Poll(sets) = self {
            for set in sets {
                write(tid, set.addr, &set.bytes);
            }
        }
    }

    /// Whether a call with this result has to wait.
    pub(super) fn has_found_nothing(&self, tid: Pid, result: i64) -> bool {
        /// Offset of the process id in `siginfo_t`.
        const SI_PID: u64 = 16;

        match self {
            Self::Poll(_) | Self::Read | Self::Child => result == 0,
            Self::ChildInfo(addr) => result == 0 && read_u32(tid, addr + SI_PID) == 0,
            Self::Signal => result == -i64::from(libc::EAGAIN),
            Self::Once | Self::Send { .. } => false,
        }
    }
}

/// A timer of a node.
pub(super) struct Timer {
    pub(super) process: Pid,
    pub(super) kind: TimerKind,
    /// The signal that the timer sends, or 0.
    pub(super) signal: i32,
    /// In nanoseconds since the start of the test, or [`NEVER`].
    pub(super) due: u64,
    /// The timer's period in nanoseconds. 0 if the timer expires only once.
    pub(super) period: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TimerKind {
    /// The timer of `alarm` and `setitimer`.
    Alarm,
    /// A timer of `timer_create`, with its number.
    Posix(i32),
    /// A `timerfd`, with its descriptor.
    File(i32),
}
