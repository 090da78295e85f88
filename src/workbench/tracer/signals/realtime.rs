//! Delivers real-time signals. .NET suspends threads with one, and glibc uses two for `pthread_cancel` and `setuid`.
//!
//! The safe bindings of `ptrace` pass only standard signals to a thread. So a standard signal, the *carrier*, borrows the
//! action of the real-time signal. When the kernel has entered the handler, the tracer corrects its arguments and masks.

use std::io;
use std::mem::offset_of;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{Call, to_arg};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::control::{EINTR, ERESTARTNOHAND, ERESTARTSYS};
use crate::workbench::tracer::ptrace::inject::run_call;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{self, signal_bit};
use crate::workbench::tracer::ptrace::stop::{Stop, wait};
use crate::workbench::tracer::threads::thread::{NEVER, Resume, Wait};

/// Linux never sends this signal.
const CARRIER: Signal = Signal::SIGSTKFLT;

/// Bytes of the kernel's mask of signals.
const MASK_BYTES: u64 = 8;

impl Node {
    /// Handles a thread that is about to receive a real-time signal.
    pub(super) fn handle_realtime_signal(&mut self, index: usize, number: i32) -> io::Result<()> {
        let (tid, process) = (self.threads[index].tid, self.threads[index].process);
        let signals = procfs::signals(tid);
        if signals.is_ignored(number) {
            return Ok(ptrace::cont(tid, None)?);
        }

        let call =
            self.threads.iter().filter(|thread| thread.process == process).find_map(|thread| thread.call);
        // Without a handler, the signal would kill the process. The carrier can only borrow a handler.
        let Some(call) = call.filter(|_| signals.has_handler(number)) else {
            self.threads[index].hold(Wait::Turn, NEVER, Resume::Continue);
            self.unsupported = Some(format!("the real-time signal {number}"));
            return Ok(());
        };

        let thread = &self.threads[index];
        let suspended = thread.call.zip(thread.progress.restart_code);
        let delivery = Delivery { tid, call, suspended, interrupted: Call::read(tid)? };
        let info = delivery.deliver(number, signals.blocked)?;
        // The handlers of .NET and glibc compare the sender with the result of `getpid`.
        self.show_sender(tid, info);
        Ok(ptrace::cont(tid, None)?)
    }
}

/// The kernel's `struct sigaction`.
#[derive(Clone, Copy)]
struct SignalAction {
    handler: u64,
    flags: u64,
    restorer: u64,
    mask: u64,
}

impl SignalAction {
    const fn has(&self, flag: i32) -> bool {
        self.flags & to_arg(flag) != 0
    }
}

/// A thread that is about to receive a signal.
struct Delivery {
    tid: Pid,
    /// Any call of the thread's process. Its instruction makes the calls of the tracer.
    call: Call,
    /// The thread's latest call and its restart code, if it was suspended.
    suspended: Option<(Call, i64)>,
    /// The registers to which the handler returns.
    interrupted: Call,
}

impl Delivery {
    /// Moves the thread to the start of the signal's handler. Returns the address of the handler's `siginfo_t`.
    fn deliver(&self, number: i32, blocked: u64) -> io::Result<u64> {
        let info = ptrace::getsiginfo(self.tid)?;
        let others = self.take_other_signals()?;

        // A call such as `ppoll` has a mask of its own, so this mask can differ from `blocked`.
        let mask_after_handler = self.replace_mask(!signal_bit(CARRIER as i32))?;
        let action = self.action(number)?;
        let carrier_action = self.action(CARRIER as i32)?;
        self.set_action(
            CARRIER as i32,
            SignalAction { flags: action.flags | to_arg(libc::SA_SIGINFO), ..action },
        )?;

        let entry = self.enter_handler(info, action)?;
        let [_signal, info, context, ..] = entry.args();
        // `si_signo` is the first field. It has the number of the carrier, as the handler's first argument does.
        memory::write(self.tid, info, &number.to_ne_bytes());
        let saved_mask = context + offset_of!(libc::ucontext_t, uc_sigmask) as u64;
        memory::write_words(self.tid, saved_mask, [mask_after_handler]);

        // The frame of the handler can be where the scratch memory was.
        let handler = Self { interrupted: entry, ..*self };
        handler.set_action(CARRIER as i32, carrier_action)?;
        if action.has(libc::SA_RESETHAND) {
            handler.set_action(number, SignalAction { handler: libc::SIG_DFL as u64, ..action })?;
        }
        for other in others {
            run_call(self.tid, self.call, libc::SYS_tkill, &[to_arg(self.tid.as_raw()), to_arg(other)])?;
        }
        let own_bit = if action.has(libc::SA_NODEFER) { 0 } else { signal_bit(number) };
        handler.replace_mask(blocked | action.mask | own_bit)?;

        entry.returned(0).with_args(&[to_arg(number)]).write(self.tid)?;
        Ok(info)
    }

    /// Takes the signals that would arrive before the tracer's first call. They lose their senders and values.
    fn take_other_signals(&self) -> io::Result<Vec<i32>> {
        let mut others = Vec::new();
        while procfs::signals(self.tid).has_deliverable() {
            ptrace::cont(self.tid, None)?;
            others.push(self.await_signal()?);
        }
        Ok(others)
    }

    /// Delivers the carrier to a thread at the exit of a call. Returns the registers at the start of the handler.
    fn enter_handler(&self, mut info: libc::siginfo_t, action: SignalAction) -> io::Result<Call> {
        ptrace::cont(self.tid, CARRIER)?;
        self.await_signal()?;

        info.si_signo = CARRIER as i32;
        ptrace::setsiginfo(self.tid, &info)?;
        self.after_handler(action).write(self.tid)?;
        // A step into a handler ends before its first instruction.
        ptrace::step(self.tid, CARRIER)?;
        self.await_signal()?;
        Call::read(self.tid)
    }

    /// Returns the registers with which the thread continues after the handler.
    ///
    /// On ARM64, the kernel rewinds a call before it reports a signal. The tracer's calls erase its restart code.
    fn after_handler(&self, action: SignalAction) -> Call {
        let rewound = self.suspended.filter(|(call, _)| self.interrupted.is_about_to_repeat(call));
        match rewound {
            Some((call, ERESTARTNOHAND)) => call.returned(EINTR),
            Some((call, ERESTARTSYS)) if !action.has(libc::SA_RESTART) => call.returned(EINTR),
            _ => self.interrupted,
        }
    }

    fn await_signal(&self) -> io::Result<i32> {
        loop {
            match wait(Some(self.tid))? {
                (_, Stop::Signal(number)) => return Ok(number),
                (_, Stop::Ended(_)) => return Err(io::ErrorKind::NotFound.into()),
                _ => ptrace::cont(self.tid, None)?,
            }
        }
    }

    /// Sets the mask of blocked signals, and returns the previous mask.
    fn replace_mask(&self, mask: u64) -> io::Result<u64> {
        let addr = self.interrupted.scratch();
        memory::write_words(self.tid, addr, [mask]);
        let args = [to_arg(libc::SIG_SETMASK), addr, addr, MASK_BYTES];
        run_call(self.tid, self.call, libc::SYS_rt_sigprocmask, &args)?;
        let [previous] = memory::read_words(self.tid, addr);
        Ok(previous)
    }

    fn action(&self, number: i32) -> io::Result<SignalAction> {
        let addr = self.interrupted.scratch();
        run_call(self.tid, self.call, libc::SYS_rt_sigaction, &[to_arg(number), 0, addr, MASK_BYTES])?;
        let [handler, flags, restorer, mask] = memory::read_words(self.tid, addr);
        Ok(SignalAction { handler, flags, restorer, mask })
    }

    fn set_action(&self, number: i32, action: SignalAction) -> io::Result<()> {
        let addr = self.interrupted.scratch();
        memory::write_words(self.tid, addr, [action.handler, action.flags, action.restorer, action.mask]);
        run_call(self.tid, self.call, libc::SYS_rt_sigaction, &[to_arg(number), addr, 0, MASK_BYTES])
            .map(drop)
    }
}
