//! Futexes. The tracer handles them instead of the kernel, because only the tracer may choose the next thread.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::{Action, failure};
use crate::workbench::tracer::arch::{Call, int, uint};
use crate::workbench::tracer::go::monitor;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::shared_location;
use crate::workbench::tracer::threads::thread::{FutexWait, Resume, State, Wait};
use crate::workbench::tracer::time::epoch::Clock;

/// The bit set that matches every waiter.
const ALL_BITS: u32 = u32::MAX;

/// Processes may map a futex at different addresses, but these bits are equal.
const OFFSET_IN_PAGE: u64 = 0xFFF;

/// A futex in the memory of a process.
#[derive(Clone, Copy)]
struct Futex {
    process: Pid,
    addr: u64,
}

impl Node {
    pub(super) fn futex(&mut self, index: usize, call: &Call) -> Action {
        let [addr, ..] = call.args();
        let tid = self.threads[index].tid;
        let futex = Futex { process: self.threads[index].process, addr };
        match call.futex_command() {
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => self.futex_wait(tid, call),
            libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => self.futex_wake(index, futex, call),
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => self.futex_requeue(tid, futex, call),
            libc::FUTEX_WAKE_OP => self.futex_wake_op(tid, futex, call),
            // Locks with priority inheritance: the kernel keeps their owners.
            libc::FUTEX_LOCK_PI => self.futex_lock_pi(tid, call, Clock::Realtime),
            libc::FUTEX_LOCK_PI2 => self.futex_lock_pi(tid, call, timeout_clock(call)),
            _ => Action::Make,
        }
    }

    /// Wakes the threads that wait for the exit of another thread, as `pthread_join` does.
    pub(crate) fn wake_joiners(&mut self, process: Pid, addr: u64) {
        self.wake(Futex { process, addr }, u32::MAX, ALL_BITS);
    }

    fn futex_wait(&self, tid: Pid, call: &Call) -> Action {
        let [addr, operation, expected, timeout, _, bits] = call.args();
        let has_bits = call.futex_command() == libc::FUTEX_WAIT_BITSET;
        // The timeout of `FUTEX_WAIT_BITSET` is absolute.
        let deadline = if has_bits {
            self.deadline_at_timespec(tid, timeout, timeout_clock(call))
        } else {
            self.deadline_after_timespec(tid, timeout)
        };
        let Some(deadline) = deadline else { return Action::Make };
        if memory::read_u32(tid, addr) != uint(expected) {
            return Action::error(libc::EAGAIN);
        }

        let wait = Wait::Futex(FutexWait {
            addr,
            bits: if has_bits { uint(bits) } else { ALL_BITS },
            is_shared: int(operation) & libc::FUTEX_PRIVATE_FLAG == 0,
            ticket: self.changes,
        });
        Action::Hold { wait, deadline, expiry: Resume::Return(failure(libc::ETIMEDOUT)) }
    }

    fn futex_wake(&mut self, index: usize, futex: Futex, call: &Call) -> Action {
        let [_addr, _, count, _, _, bits] = call.args();
        let bits = if call.futex_command() == libc::FUTEX_WAKE_BITSET { uint(bits) } else { ALL_BITS };
        match self.wake(futex, uint(count), bits) {
            0 => Action::Return(0),
            woken => self.stall_after_wake(index, woken),
        }
    }

    fn futex_requeue(&mut self, tid: Pid, futex: Futex, call: &Call) -> Action {
        let [addr, _, wake_count, move_count, target, expected] = call.args();
        if call.futex_command() == libc::FUTEX_CMP_REQUEUE && memory::read_u32(tid, addr) != uint(expected) {
            return Action::error(libc::EAGAIN);
        }

        let woken = self.wake(futex, uint(wake_count), ALL_BITS);
        let moved = self.waiters(futex, uint(move_count), ALL_BITS);
        for &index in &moved {
            if let State::Held(Wait::Futex(wait)) = &mut self.threads[index].state {
                // The waiter's process may map both futexes elsewhere.
                wait.addr = wait.addr.wrapping_add(target.wrapping_sub(addr));
            }
        }
        Action::Return(woken + moved.len() as i64)
    }

    fn futex_wake_op(&mut self, tid: Pid, futex: Futex, call: &Call) -> Action {
        let [_addr, _, count, second_count, second_addr, operation] = call.args();
        let operation = WakeOperation(uint(operation));
        let old = memory::read_u32(tid, second_addr);
        memory::write(tid, second_addr, &operation.new_value(old).to_ne_bytes());

        let mut woken = self.wake(futex, uint(count), ALL_BITS);
        if operation.wakes_second(old) {
            woken += self.wake(Futex { addr: second_addr, ..futex }, uint(second_count), ALL_BITS);
        }
        Action::Return(woken)
    }

    fn futex_lock_pi(&self, tid: Pid, call: &Call, clock: Clock) -> Action {
        let [addr, operation, _, timeout, ..] = call.args();
        let Some(deadline) = self.deadline_at_timespec(tid, timeout, clock) else { return Action::Make };
        let call = call.with_args(&[addr, operation, 0, 0]);
        Action::Try { call, deadline, timed_out: failure(libc::ETIMEDOUT) }
    }

    /// Returns the indices of at most `count` threads that wait for a futex. As in Linux, the longest wait is first.
    fn waiters(&self, futex: Futex, count: u32, bits: u32) -> Vec<usize> {
        let mut waiters = Vec::new();
        for (index, thread) in self.threads.iter().enumerate() {
            if let State::Held(Wait::Futex(wait)) = thread.state
                && wait.bits & bits != 0
                && futex.is_awaited(thread.process, wait)
            {
                waiters.push((wait.ticket, index));
            }
        }

        waiters.sort_unstable();
        waiters.into_iter().map(|(_, index)| index).take(count as usize).collect()
    }

    /// Wakes threads that wait for a futex. Returns their number.
    fn wake(&mut self, futex: Futex, count: u32, bits: u32) -> i64 {
        let woken = self.waiters(futex, count, bits);
        for &index in &woken {
            let thread = &mut self.threads[index];
            if thread.is_monitor {
                thread.hold(Wait::Sleep, self.clock + monitor::DELAY, Resume::Return(0));
            } else {
                self.go.has_woken = true;
                self.make_ready(index, Resume::Return(0));
            }
        }
        woken.len() as i64
    }
}

impl Futex {
    /// Whether this is the futex of a wait in a process.
    fn is_awaited(self, process: Pid, wait: FutexWait) -> bool {
        if process == self.process {
            return wait.addr == self.addr;
        }
        if !wait.is_shared || (wait.addr ^ self.addr) & OFFSET_IN_PAGE != 0 {
            return false;
        }
        let location = shared_location(self.process, self.addr);
        location.is_some() && location == shared_location(process, wait.addr)
    }
}

/// The clock of a call's absolute timeout.
const fn timeout_clock(call: &Call) -> Clock {
    let [_addr, operation, ..] = call.args();
    if int(operation) & libc::FUTEX_CLOCK_REALTIME == 0 { Clock::Monotonic } else { Clock::Realtime }
}

/// The last argument of `FUTEX_WAKE_OP`.
///
/// From the highest bit, it has an operator (4 bits), a comparison (4), the operand (12), and the value to compare
/// with (12).
#[derive(Clone, Copy)]
struct WakeOperation(u32);

impl WakeOperation {
    /// The value that the call writes to the second futex.
    const fn new_value(self, old: u32) -> u32 {
        let operator = (self.0 >> 28).cast_signed();
        let mut operand = signed_12_bits(self.0 >> 12).cast_unsigned();
        if operator & libc::FUTEX_OP_OPARG_SHIFT != 0 {
            operand = 1 << (operand & 31);
        }

        match operator & !libc::FUTEX_OP_OPARG_SHIFT {
            libc::FUTEX_OP_SET => operand,
            libc::FUTEX_OP_ADD => old.wrapping_add(operand),
            libc::FUTEX_OP_OR => old | operand,
            libc::FUTEX_OP_ANDN => old & !operand,
            _ => old ^ operand,
        }
    }

    /// Whether the call also wakes the threads that wait for the second futex.
    const fn wakes_second(self, old: u32) -> bool {
        let old = old.cast_signed();
        let value = signed_12_bits(self.0);
        match (self.0 >> 24 & 0xF).cast_signed() {
            libc::FUTEX_OP_CMP_EQ => old == value,
            libc::FUTEX_OP_CMP_NE => old != value,
            libc::FUTEX_OP_CMP_LT => old < value,
            libc::FUTEX_OP_CMP_LE => old <= value,
            libc::FUTEX_OP_CMP_GT => old > value,
            _ => old >= value,
        }
    }
}

/// Reads the lowest 12 bits as a signed number.
const fn signed_12_bits(bits: u32) -> i32 {
    (bits << 20).cast_signed() >> 20
}
