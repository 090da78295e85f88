//! Futexes. The tracer handles them instead of the kernel, because only the tracer may choose the next thread.

use nix::libc;
use nix::unistd::Pid;

use super::arch::{Call, int, uint};
use super::node::Node;
use super::thread::{Action, NEVER, State, Wait};
use super::{memory, monitor};

/// The bit set that matches every waiter.
pub(super) const ALL_BITS: u32 = u32::MAX;

impl Node {
    pub(super) fn futex(&mut self, index: usize, call: &Call) -> Action {
        let tid = self.threads[index].tid;
        let process = self.threads[index].process;
        match call.futex_command() {
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => self.futex_wait(tid, process, call),
            libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => self.futex_wake(process, call),
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => self.futex_requeue(tid, process, call),
            libc::FUTEX_WAKE_OP => self.futex_wake_op(tid, process, call),
            // Locks with priority inheritance: the kernel keeps their owners.
            _ => Action::Make,
        }
    }

    fn futex_wait(&self, tid: Pid, process: Pid, call: &Call) -> Action {
        let [addr, operation, expected, timeout, _, bits] = call.args();
        if memory::read_u32(tid, addr) != uint(expected) {
            return Action::error(libc::EAGAIN);
        }

        let has_bits = call.futex_command() == libc::FUTEX_WAIT_BITSET;
        // The timeout of `FUTEX_WAIT_BITSET` is absolute.
        let deadline = if timeout == 0 {
            NEVER
        } else if has_bits {
            let is_realtime = int(operation) & libc::FUTEX_CLOCK_REALTIME != 0;
            Self::deadline_at(memory::read_timespec(tid, timeout), is_realtime)
        } else {
            self.deadline_after(memory::read_timespec(tid, timeout))
        };

        let is_private = int(operation) & libc::FUTEX_PRIVATE_FLAG != 0;
        let bits = if has_bits { uint(bits) } else { ALL_BITS };
        let wait = Wait::Futex { private_to: is_private.then_some(process), addr, bits };
        Action::Hold { wait, deadline, result: -i64::from(libc::ETIMEDOUT) }
    }

    fn futex_wake(&mut self, process: Pid, call: &Call) -> Action {
        let [addr, _, count, _, _, bits] = call.args();
        let bits = if call.futex_command() == libc::FUTEX_WAKE_BITSET { uint(bits) } else { ALL_BITS };
        Action::Return(self.wake(process, addr, uint(count), bits))
    }

    fn futex_requeue(&mut self, tid: Pid, process: Pid, call: &Call) -> Action {
        let [addr, _, wake_count, move_count, target, expected] = call.args();
        if call.futex_command() == libc::FUTEX_CMP_REQUEUE && memory::read_u32(tid, addr) != uint(expected) {
            return Action::error(libc::EAGAIN);
        }

        let woken = self.wake(process, addr, uint(wake_count), ALL_BITS);
        let moved = self.waiters(process, addr, uint(move_count), ALL_BITS);
        for &index in &moved {
            if let State::Held(Wait::Futex { addr, .. }) = &mut self.threads[index].state {
                *addr = target;
            }
        }
        Action::Return(woken + moved.len() as i64)
    }

    fn futex_wake_op(&mut self, tid: Pid, process: Pid, call: &Call) -> Action {
        let [addr, _, count, second_count, second_addr, operation] = call.args();
        let operation = WakeOperation(uint(operation));
        let old = memory::read_u32(tid, second_addr);
        memory::write(tid, second_addr, &operation.new_value(old).to_ne_bytes());

        let mut woken = self.wake(process, addr, uint(count), ALL_BITS);
        if operation.wakes_second(old) {
            woken += self.wake(process, second_addr, uint(second_count), ALL_BITS);
        }
        Action::Return(woken)
    }

    /// Returns the indices of at most `count` threads that wait for a futex, in the order of their starts.
    fn waiters(&self, process: Pid, addr: u64, count: u32, bits: u32) -> Vec<usize> {
        let threads = self.threads.iter().enumerate();
        let waiters = threads.filter(|(_, thread)| thread.waits_for_futex(process, addr, bits));
        waiters.map(|(index, _)| index).take(count as usize).collect()
    }

    /// Wakes threads that wait for a futex. Returns their number.
    pub(super) fn wake(&mut self, process: Pid, addr: u64, count: u32, bits: u32) -> i64 {
        let woken = self.waiters(process, addr, count, bits);
        for &index in &woken {
            let thread = &mut self.threads[index];
            if thread.is_monitor {
                thread.hold(Wait::Sleep, self.clock + monitor::DELAY, 0);
            } else {
                thread.result = 0;
                self.turn.has_woken = true;
                self.end_wait(index);
            }
        }
        woken.len() as i64
    }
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
