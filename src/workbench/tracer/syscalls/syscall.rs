//! The description of a system call in the [table](super::table).

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::Call;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::condition::Condition;

/// Handles a call of the thread with this index, before the kernel makes it.
type Enter = fn(&mut Node, usize, &Call) -> Action;

/// Examines a call of the thread with this index.
type Test = fn(&mut Node, usize, &Call) -> bool;

/// Handles the result of a call that was observed or tried.
type Exit = fn(&mut Node, usize, &Call, i64) -> Action;

/// When a system call stops its thread, and what the tracer does then.
#[derive(Clone, Copy)]
pub(crate) struct Syscall {
    pub(crate) number: i64,
    /// When the call stops a thread in each test.
    pub(crate) stops: Option<Condition>,
    /// When it also stops a process that [may know an id](crate::workbench::tracer::ids::lookups).
    pub(crate) stops_as_lookup: Option<Condition>,
    /// When it stops a thread in a test with faults of the disk.
    pub(crate) stops_for_disk_faults: Option<Condition>,
    /// Whether a stop concerns the tracer, if the filter cannot tell. Another stop has no effect on the test.
    pub(crate) matters: Test,
    pub(super) enter: Enter,
    pub(super) exit: Exit,
    /// The name of the call in a report, and what it waits for.
    pub(crate) wait: Option<(&'static str, Awaited)>,
    /// Whether a thread can make the call in a loop without ever waiting.
    pub(super) is_poll: bool,
    /// Whether the fault `stall` can hold a thread before the call.
    pub(super) may_stall: bool,
    /// Whether the call returns the id of its process, or that of its parent, group or session.
    pub(crate) returns_own_id: bool,
}

/// What can end the wait of a call.
#[derive(Clone, Copy)]
pub(crate) enum Awaited {
    /// The descriptor in the first argument.
    Input,
    Output,
    /// The descriptors of `poll`, `select` or an epoll instance.
    Array,
    Sets,
    Epoll,
    Child,
    Signal,
    Timeout,
    /// Something that other programs can cause, too.
    Shared(&'static str),
}

impl Syscall {
    /// A call that stops no thread. If it blocks, a tick finds it, and it is tried until it succeeds.
    pub(super) const fn untraced(number: i64) -> Self {
        Self {
            number,
            stops: None,
            stops_as_lookup: None,
            stops_for_disk_faults: None,
            matters: |_, _, _| true,
            enter: |_, _, call| Action::block(call),
            exit: |_, _, _, result| Action::Return(result),
            wait: None,
            is_poll: false,
            may_stall: true,
            returns_own_id: false,
        }
    }

    pub(super) const fn exit(self, exit: Exit) -> Self {
        Self { exit, ..self }
    }

    pub(super) const fn only_if(self, matters: Test) -> Self {
        Self { matters, ..self }
    }

    pub(super) const fn waits(self, name: &'static str, awaited: Awaited) -> Self {
        Self { wait: Some((name, awaited)), ..self }
    }

    pub(super) const fn polls(self) -> Self {
        Self { is_poll: true, ..self }
    }

    /// For calls that runtimes make for their own purposes: a stall there does not change the order of a node's work.
    pub(super) const fn never_stalls(self) -> Self {
        Self { may_stall: false, ..self }
    }

    pub(super) const fn returns_own_id(self) -> Self {
        Self { returns_own_id: true, ..self }
    }

    pub(super) const fn is_lookup(self) -> Self {
        Self { stops_as_lookup: Some(Condition::Always), ..self }
    }
}

/// A call that always stops its thread.
pub(super) const fn always(number: i64, enter: Enter) -> Syscall {
    when(number, Condition::Always, enter)
}

/// A call that stops its thread if its arguments meet a condition.
pub(super) const fn when(number: i64, condition: Condition, enter: Enter) -> Syscall {
    Syscall { stops: Some(condition), enter, ..Syscall::untraced(number) }
}

/// A call that stops only a process that may know an id, because its path can contain one.
pub(super) const fn lookup(number: i64, condition: Condition, enter: Enter) -> Syscall {
    Syscall { stops_as_lookup: Some(condition), enter, ..Syscall::untraced(number) }
}

/// A call that stops its thread only in a test with faults of the disk.
pub(super) const fn for_disk_faults(number: i64, condition: Condition) -> Syscall {
    Syscall { stops_for_disk_faults: Some(condition), ..Syscall::untraced(number) }
}
