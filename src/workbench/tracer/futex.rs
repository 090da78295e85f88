//! Futexes. The tracer handles them instead of the kernel, because only the tracer may choose the next thread.

use nix::libc;
use nix::unistd::Pid;

use super::arch::Call;
use super::memory::{read_time, read_u32, write};
use super::monitor;
use super::node::Node;
use super::thread::{Action, State, Wait};

impl Node {
    pub(super) fn futex(&mut self, at: usize, call: &Call) -> Action {
        const WOULD_BLOCK: Action = Action::Return(-libc::EAGAIN as i64);
        let (tid, process) = (self.threads[at].tid, self.threads[at].process);
        let (addr, count) = (call.arg(0), call.word(2));
        let (is_real, is_private) =
            (call.int(1) & libc::FUTEX_CLOCK_REALTIME != 0, call.int(1) & libc::FUTEX_PRIVATE_FLAG != 0);
        match call.int(1) & libc::FUTEX_CMD_MASK {
            command @ (libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET) => {
                if read_u32(tid, addr) != call.word(2) {
                    return WOULD_BLOCK;
                }
                let is_absolute = command == libc::FUTEX_WAIT_BITSET;
                let bits = if is_absolute { call.word(5) } else { u32::MAX };
                let until = match call.arg(3) {
                    0 => u64::MAX,
                    timeout => self.deadline(read_time(tid, timeout, 1), is_absolute, is_real),
                };
                let process = is_private.then_some(process);
                Action::Hold(Wait::Futex { process, addr, bits }, until, -i64::from(libc::ETIMEDOUT))
            }
            command @ (libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET) => {
                let bits = if command == libc::FUTEX_WAKE { u32::MAX } else { call.word(5) };
                Action::Return(self.wake(process, addr, count, bits))
            }
            command @ (libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE) => {
                if command == libc::FUTEX_CMP_REQUEUE && read_u32(tid, addr) != call.word(5) {
                    return WOULD_BLOCK;
                }
                let woken = self.wake(process, addr, count, u32::MAX);
                let moved = self.waiters(process, addr, call.word(3), u32::MAX);
                for &waiter in &moved {
                    if let State::Held(Wait::Futex { addr, .. }) = &mut self.threads[waiter].state {
                        *addr = call.arg(4);
                    }
                }
                Action::Return(woken + moved.len().cast_signed() as i64)
            }
            libc::FUTEX_WAKE_OP => {
                let (other, operation) = (call.arg(4), call.word(5));
                let old = read_u32(tid, other);
                write(tid, other, &changed(operation, old).to_ne_bytes());
                let woken = self.wake(process, addr, count, u32::MAX);
                let others = if holds(operation, old) { call.word(3) } else { 0 };
                Action::Return(woken + self.wake(process, other, others, u32::MAX))
            }
            // Locks with priority inheritance: the kernel keeps their owners.
            _ => Action::Make,
        }
    }

    /// At most `count` threads that wait for a futex, in the order of their starts.
    fn waiters(&self, process: Pid, addr: u64, count: u32, bits: u32) -> Vec<usize> {
        let is_meant = |wait| match wait {
            Wait::Futex { process: of, addr: at, bits: wanted } => {
                at == addr && of.is_none_or(|of| of == process) && wanted & bits != 0
            }
            _ => false,
        };
        let waits = |&at: &usize| matches!(self.threads[at].state, State::Held(wait) if is_meant(wait));
        (0..self.threads.len()).filter(waits).take(count as usize).collect()
    }

    /// Wakes threads that wait for a futex. Returns their number.
    pub(super) fn wake(&mut self, process: Pid, addr: u64, count: u32, bits: u32) -> i64 {
        let woken = self.waiters(process, addr, count, bits);
        for &at in &woken {
            let thread = &mut self.threads[at];
            thread.result = 0;
            if thread.is_monitor {
                (thread.state, thread.deadline) = (State::Held(Wait::Sleep), self.clock + monitor::DELAY);
            } else {
                self.turn.has_woken = true;
                self.end_wait(at);
            }
        }
        woken.len().cast_signed() as i64
    }
}

/// Converts a signed argument of 12 bits.
const fn signed(bits: u32) -> i32 {
    (bits << 20).cast_signed() >> 20
}

/// The value that `FUTEX_WAKE_OP` writes to the second futex.
const fn changed(operation: u32, old: u32) -> u32 {
    let arg = signed(operation >> 12 & 0xFFF).cast_unsigned();
    let arg = if operation >> 28 & 8 == 0 { arg } else { 1 << (arg & 31) };
    match operation >> 28 & 7 {
        0 => arg,
        1 => old.wrapping_add(arg),
        2 => old | arg,
        3 => old & !arg,
        _ => old ^ arg,
    }
}

/// Whether `FUTEX_WAKE_OP` also wakes the threads that wait for the second futex.
const fn holds(operation: u32, old: u32) -> bool {
    let (old, arg) = (old.cast_signed(), signed(operation & 0xFFF));
    match operation >> 24 & 15 {
        0 => old == arg,
        1 => old != arg,
        2 => old < arg,
        3 => old <= arg,
        4 => old > arg,
        _ => old >= arg,
    }
}
