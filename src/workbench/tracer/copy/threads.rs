//! Saves the threads of an original, and starts them again in a copy.
//!
//! Ptrace has no safe requests for vector registers, signal masks and signal stacks. But the kernel saves them all in the
//! frame of a signal, and `rt_sigreturn` restores them. So each thread of the original receives a signal, and each thread
//! of a copy returns from it.

use std::io;
use std::mem::offset_of;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::unistd::Pid;

use super::caller::{Caller, SCRATCH_BYTES};
use crate::workbench::tracer::arch::{Call, RETURN_ADDRESS_BYTES, to_arg};
use crate::workbench::tracer::ids::Ids;
use crate::workbench::tracer::ptrace::stop::{Stop, run_to_edge, wait};
use crate::workbench::tracer::ptrace::{memory, procfs};
use crate::workbench::tracer::threads::thread::{Position, State, Thread, Wait};

/// Bytes of the kernel's set of signals.
const MASK_BYTES: u64 = 8;

/// An address without code. A jump to it raises `SIGSEGV`.
const NOWHERE: u64 = 8;

/// A thread of an original.
pub(super) struct SavedThread {
    thread: Thread,
    /// The id that the node sees.
    pub(super) id: i32,
    /// Where the C library keeps the thread's real id, or 0.
    pub(super) id_address: u64,
    /// The address and the size of the list of robust locks.
    robust_list: [u64; 2],
    /// The frame of a signal. It ends where the scratch memory does.
    frame: Vec<u8>,
}

/// Checks that a thread waits at a call that a copy can enter again. `clock` is the time of its node.
pub(super) fn check(thread: &Thread, clock: u64) -> io::Result<()> {
    let progress = &thread.progress;
    let can_enter = match thread.state {
        State::Held(Wait::Futex(_) | Wait::Sleep | Wait::Stdin) => thread.position == Position::Entry,
        // The second attempt of the call must neither time out nor repeat a part of the first.
        State::Held(Wait::Kernel) => {
            thread.deadline > clock && progress.untraced.is_none() && progress.transferred == 0
        }
        _ => false,
    };
    if !can_enter {
        return Err(io::Error::other("a thread does not wait at the end of its start"));
    }
    if procfs::signals(thread.tid).pending != 0 {
        return Err(io::Error::other("it has a pending signal"));
    }
    Ok(())
}

/// Gives a process a handler of `SIGSEGV`, so that the signal gets a frame. The handler never runs.
pub(super) fn prepare_saving(caller: &Caller) -> io::Result<()> {
    /// x86-64 needs this flag, which the C library usually sets.
    const SA_RESTORER: i32 = 0x0400_0000;

    // The kernel's `struct sigaction`: the handler, the flags, the restorer and the mask.
    let action = [NOWHERE, to_arg(libc::SA_SIGINFO | SA_RESTORER), NOWHERE, 0];
    memory::write_words(caller.tid, caller.scratch, action);
    caller.call(libc::SYS_rt_sigaction, &[to_arg(libc::SIGSEGV), caller.scratch, 0, MASK_BYTES]).map(drop)
}

impl SavedThread {
    /// Saves a thread after [`prepare_saving`]. The thread cannot run afterwards.
    pub(super) fn save(thread: &Thread, caller: &Caller, ids: &Ids) -> io::Result<Self> {
        let Caller { tid, scratch, .. } = *caller;

        caller.call(libc::SYS_prctl, &[to_arg(libc::PR_GET_TID_ADDRESS), scratch])?;
        let [id_address] = memory::read_words(tid, scratch);
        // With an old id, a thread of a copy could send a signal to an unrelated process.
        if id_address != 0 && memory::read_u32(tid, id_address).cast_signed() != tid.as_raw() {
            return Err(io::Error::other("its C library keeps the ids of threads at an unknown place"));
        }

        caller.call(libc::SYS_get_robust_list, &[0, scratch, scratch + 8])?;
        let robust_list @ [head, _] = memory::read_words(tid, scratch);
        // A lock has the real id of its owner. An empty list points to itself.
        if head != 0 && memory::peek(tid, head) != head {
            return Err(io::Error::other("a thread holds a robust lock"));
        }

        Ok(Self {
            thread: thread.copied(tid, thread.process),
            id: ids.visible(tid.as_raw()),
            id_address,
            robust_list,
            frame: take_frame(caller)?,
        })
    }

    /// The tracer's state of this thread in a copy.
    pub(super) fn thread(&self, tid: Pid, process: Pid) -> Thread {
        self.thread.copied(tid, process)
    }

    /// Starts this thread in the process of the caller. It stops before its first instruction.
    pub(super) fn spawn(&self, main: &Caller) -> io::Result<Pid> {
        const THREAD: i32 = libc::CLONE_VM
            | libc::CLONE_FS
            | libc::CLONE_FILES
            | libc::CLONE_SIGHAND
            | libc::CLONE_SYSVSEM
            | libc::CLONE_THREAD;

        // On ARM64, neither the frame nor the registers have the address of the thread-local storage.
        let tls = self.thread.tls;
        main.clone_with(if tls == 0 { THREAD } else { THREAD | libc::CLONE_SETTLS }, self.id_address, tls)
    }

    /// Gives a new thread all that this one had, except its general registers.
    pub(super) fn restore_context(&self, caller: &Caller) -> io::Result<()> {
        if self.robust_list[0] != 0 {
            caller.call(libc::SYS_set_robust_list, &self.robust_list)?;
        }

        let frame = caller.scratch + SCRATCH_BYTES - self.frame.len() as u64;
        memory::write(caller.tid, frame, &self.frame);
        let registers = caller.registers.with_stack(frame + RETURN_ADDRESS_BYTES);
        registers.instead(libc::SYS_rt_sigreturn, &[]).again().write(caller.tid)?;
        // The entry of the call, and its exit.
        run_to_edge(caller.tid)?;
        run_to_edge(caller.tid)
    }

    /// Moves a new thread to the entry of the call in which this one waits.
    pub(super) fn enter_call(&self, tid: Pid) -> io::Result<()> {
        self.thread.call().again().write(tid)?;
        ptrace::cont(tid, None)?;
        expect(tid, |stop| matches!(stop, Stop::Call))
    }
}

/// Lets a thread receive a signal on the scratch memory, and returns the frame.
fn take_frame(caller: &Caller) -> io::Result<Vec<u8>> {
    let Caller { tid, registers, scratch } = *caller;

    // The thread may block the signal.
    memory::write_words(tid, scratch, [0]);
    caller.call(libc::SYS_rt_sigprocmask, &[to_arg(libc::SIG_SETMASK), scratch, scratch + 8, MASK_BYTES])?;
    let mask: [u64; 1] = memory::read_words(tid, scratch + 8);

    let end = scratch + SCRATCH_BYTES;
    registers.returned(0).at(NOWHERE).with_stack(end).write(tid)?;
    ptrace::cont(tid, None)?;
    expect(tid, |stop| matches!(stop, Stop::Signal(libc::SIGSEGV)))?;
    // The thread stops before the first instruction of the handler.
    ptrace::interrupt(tid)?;
    ptrace::cont(tid, Signal::SIGSEGV)?;
    expect(tid, |stop| matches!(stop, Stop::Interrupted))?;

    let handler = Call::read(tid)?;
    let [_signal, _info, context, ..] = handler.args();
    if !(scratch..end).contains(&handler.stack()) {
        return Err(io::Error::other("the frame of a signal is at an unexpected address"));
    }
    memory::write_words(tid, context + offset_of!(libc::ucontext_t, uc_sigmask) as u64, mask);

    let mut frame = vec![0; (end - handler.stack()) as usize];
    memory::read(tid, handler.stack(), &mut frame);
    Ok(frame)
}

/// Waits for the next stop of a thread, which has to be of a certain kind.
fn expect(tid: Pid, is_expected: impl Fn(Stop) -> bool) -> io::Result<()> {
    match wait(Some(tid))? {
        (_, stop) if is_expected(stop) => Ok(()),
        (_, stop) => Err(io::Error::other(format!("a thread stopped unexpectedly: {stop:?}"))),
    }
}
