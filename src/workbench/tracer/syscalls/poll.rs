//! Calls that wait for descriptors. Each is made without its timeout, which becomes the deadline of the thread.

use nix::libc;
use nix::unistd::Pid;
use rustix::event::PollFlags;
use smallvec::{SmallVec, smallvec};

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{self, Call, int, to_arg, uint};
use crate::workbench::tracer::files::descriptors::{WATCHED_MAX, Watch};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory::{self, MILLISECOND};
use crate::workbench::tracer::threads::thread::{NEVER, Resume, Thread, Wait};

/// A timeout in milliseconds that never ends.
const NO_TIMEOUT: u64 = to_arg(-1);

/// Maximum descriptors of a process in Linux. `select` ignores higher numbers.
const DESCRIPTORS_MAX: u32 = 1 << 20;

/// For each set of `select`: the event that it waits for, and the other events that it reports.
const SELECTS: [(PollFlags, PollFlags); 3] = [
    (PollFlags::IN, PollFlags::HUP.union(PollFlags::ERR)),
    (PollFlags::OUT, PollFlags::ERR),
    (PollFlags::PRI, PollFlags::empty()),
];

/// Descriptors, each with the events that a call waits for.
type Events = SmallVec<[(i32, PollFlags); WATCHED_MAX]>;

impl Node {
    /// `epoll_wait` and `epoll_pwait`.
    pub(super) fn epoll_wait(&mut self, index: usize, call: &Call) -> Action {
        let [epoll, events, events_max, timeout, mask, _] = call.args();
        if int(timeout) == 0 {
            return Action::Make;
        }
        let deadline = self.deadline_after_millis(int(timeout));

        // If the tracer can poll the instance, the wait takes one stop instead of four.
        let has_mask = call.number() == libc::SYS_epoll_pwait && mask != 0;
        if !has_mask && int(events_max) > 0 {
            match self.watch(index) {
                watch @ Watch::Events(_) if watch.may_succeed() => return Action::Make,
                watch @ Watch::Events(_) => return self.hold_at_entry(index, watch, deadline),
                _ => {}
            }
        }
        self.try_poll(call.with_args(&[epoll, events, events_max, NO_TIMEOUT]), Some(deadline))
    }

    /// Holds a thread before its poll, until the watch has an event.
    fn hold_at_entry(&mut self, index: usize, watch: Watch, deadline: u64) -> Action {
        let progress = &mut self.threads[index].progress;
        progress.watch = watch;
        progress.checked = self.changes;
        Action::Hold { wait: Wait::Kernel, deadline, expiry: Resume::TimeOut(0) }
    }

    pub(super) fn epoll_pwait2(&mut self, index: usize, call: &Call) -> Action {
        let [epoll, events, events_max, timeout, ..] = call.args();
        let tid = self.threads[index].tid;
        self.try_poll(
            call.with_args(&[epoll, events, events_max, 0]),
            self.deadline_after_timespec(tid, timeout),
        )
    }

    pub(super) fn poll(&mut self, _: usize, call: &Call) -> Action {
        let [fds, count, timeout, ..] = call.args();
        self.try_poll(
            call.with_args(&[fds, count, NO_TIMEOUT]),
            Some(self.deadline_after_millis(int(timeout))),
        )
    }

    pub(super) fn ppoll(&mut self, index: usize, call: &Call) -> Action {
        let [fds, count, timeout, ..] = call.args();
        let tid = self.threads[index].tid;
        self.try_poll(call.with_args(&[fds, count, 0]), self.deadline_after_timespec(tid, timeout))
    }

    /// `select` and `pselect6`.
    pub(super) fn select(&mut self, index: usize, call: &Call) -> Action {
        let [count, read_set, write_set, error_set, timeout, _] = call.args();
        let tid = self.threads[index].tid;
        let deadline = if call.number() == arch::SYS_SELECT && timeout != 0 {
            memory::read_timeval(tid, timeout).map(|nanos| self.deadline_after(nanos))
        } else {
            self.deadline_after_timespec(tid, timeout)
        };
        let waits_until = deadline.filter(|&deadline| deadline > self.clock);
        waits_until.and_then(|deadline| self.select_in_tracer(index, call, deadline)).unwrap_or_else(|| {
            self.try_poll(call.with_args(&[count, read_set, write_set, error_set, 0]), deadline)
        })
    }

    /// Handles a `select` with one stop, if the tracer can poll its descriptors.
    ///
    /// The kernel cannot make the call without a second stop, because it would report the real time that is left.
    fn select_in_tracer(&mut self, index: usize, call: &Call, deadline: u64) -> Option<Action> {
        let [_count, read_set, write_set, error_set, _timeout, mask] = call.args();
        let Thread { tid, process, .. } = self.threads[index];
        // The last argument points to the address of a mask.
        if call.number() == libc::SYS_pselect6 && mask != 0 && memory::peek(tid, mask) != 0 {
            return None;
        }
        let awaited = selected_events(tid, call).filter(|events| !events.is_empty())?;
        let watch = self.descriptors.watch(process, &awaited);

        let mut sets = [0; 3];
        for (&(fd, flags), reported) in awaited.iter().zip(watch.poll()?) {
            let kind = SELECTS.iter().position(|&(awaited, _)| awaited == flags)?;
            sets[kind] |= u64::from(reported.intersects(flags | SELECTS[kind].1)) << fd;
        }
        if sets == [0; 3] {
            // `poll` reports a closed peer for each set, but `select` only for reading.
            return (!watch.may_succeed()).then(|| self.hold_at_entry(index, watch, deadline));
        }

        for (addr, set) in
            [read_set, write_set, error_set].into_iter().zip(sets).filter(|&(addr, _)| addr != 0)
        {
            memory::write_words(tid, addr, [set]);
        }
        // Only a call that has waited has a deadline. Another one is that of a stall or a delay.
        if self.threads[index].progress.is_repeated {
            self.write_time_left(index);
        }
        Some(Action::Return(sets.into_iter().map(|set| i64::from(set.count_ones())).sum()))
    }

    /// After a timeout, the sets of a `select` are empty.
    pub(super) fn finish_select(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let [count, read_set, write_set, error_set, ..] = call.args();
        if result == 0 {
            let empty =
                vec![0; uint(count).min(DESCRIPTORS_MAX).div_ceil(u64::BITS) as usize * size_of::<u64>()];
            for set in [read_set, write_set, error_set].into_iter().filter(|&set| set != 0) {
                memory::write(self.threads[index].tid, set, &empty);
            }
        }
        self.write_time_left(index);
        Action::Return(result)
    }

    /// Tries a poll without a timeout. The original call is made if its timeout is invalid or 0.
    fn try_poll(&self, call: Call, deadline: Option<u64>) -> Action {
        match deadline {
            Some(deadline) if deadline > self.clock => Action::Try { call, deadline, timed_out: 0 },
            _ => Action::Make,
        }
    }

    /// Returns the deadline for a timeout in milliseconds. A negative timeout never ends.
    fn deadline_after_millis(&self, timeout: i32) -> u64 {
        match u64::try_from(timeout) {
            Ok(millis) => self.deadline_after(millis * MILLISECOND),
            Err(_) => NEVER,
        }
    }
}

/// Returns the events without which a blocked call cannot succeed, if they are known and few.
pub(super) fn awaited_events(tid: Pid, call: &Call) -> Option<Events> {
    let [fd, ..] = call.args();
    match call.number() {
        arch::SYS_EPOLL_WAIT
        | libc::SYS_epoll_pwait
        | libc::SYS_epoll_pwait2
        | libc::SYS_read
        | libc::SYS_readv
        | libc::SYS_splice
        | libc::SYS_accept
        | libc::SYS_accept4 => Some(smallvec![(int(fd), PollFlags::IN)]),
        libc::SYS_recvfrom | libc::SYS_recvmsg => Some(smallvec![(int(fd), PollFlags::IN | PollFlags::PRI)]),
        libc::SYS_sendfile => Some(smallvec![(int(fd), PollFlags::OUT)]),
        arch::SYS_POLL | libc::SYS_ppoll => polled_events(tid, call),
        arch::SYS_SELECT | libc::SYS_pselect6 => selected_events(tid, call),
        _ => None,
    }
}

fn polled_events(tid: Pid, call: &Call) -> Option<Events> {
    let [fds, count, ..] = call.args();
    // A `struct pollfd` has a descriptor of 32 bits, and the requested events in the next 16 bits.
    let entries: [u64; WATCHED_MAX] = memory::read_words(tid, fds);
    let open = entries.get(..uint(count) as usize)?.iter().filter(|&&entry| int(entry) >= 0);
    Some(open.map(|&entry| (int(entry), PollFlags::from_bits_retain((entry >> 32) as u16))).collect())
}

fn selected_events(tid: Pid, call: &Call) -> Option<Events> {
    let [count, read_set, write_set, error_set, ..] = call.args();
    if uint(count) > u64::BITS {
        return None;
    }

    let mut events = Events::new();
    for (set, (flags, _)) in [read_set, write_set, error_set].into_iter().zip(SELECTS) {
        let [bits] = if set == 0 { [0] } else { memory::read_words(tid, set) };
        events.extend((0..int(count)).filter(|fd| bits >> fd & 1 == 1).map(|fd| (fd, flags)));
    }
    Some(events)
}
