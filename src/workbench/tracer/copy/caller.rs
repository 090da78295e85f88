//! Makes system calls in the stopped threads of an original or a copy.

use std::io;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{CLONE_CHILD_TID, CLONE_TLS, Call, to_arg};
use crate::workbench::tracer::ptrace::inject::run_call;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::stop::{Stop, wait};
use crate::workbench::tracer::threads::thread::Thread;

/// Bytes of the memory for the arguments of calls. The frame of a signal has to fit, with all vector registers.
pub(super) const SCRATCH_BYTES: u64 = 64 * 1024;

/// A stopped thread that is not at the entry of a call.
#[derive(Clone, Copy)]
pub(super) struct Caller {
    pub(super) tid: Pid,
    /// The registers at a call of the program, whose instruction all calls use.
    pub(super) registers: Call,
    /// The address of [`SCRATCH_BYTES`] bytes that the program does not use.
    pub(super) scratch: u64,
}

/// A stopped process with one thread. Dropping this value kills it.
pub(super) struct Fork(Pid);

impl Caller {
    /// Takes a held thread out of its call. It has no scratch memory yet.
    pub(super) fn take_over(thread: &mut Thread) -> io::Result<Self> {
        thread.inject(libc::SYS_sched_yield, &[])?;
        Ok(Self { tid: thread.tid, registers: thread.call(), scratch: 0 })
    }

    /// The caller for a thread that this one has started.
    pub(super) const fn in_thread(self, tid: Pid) -> Self {
        Self { tid, ..self }
    }

    /// The same caller with the scratch memory of another thread of its process.
    pub(super) const fn sharing(self, other: &Self) -> Self {
        Self { scratch: other.scratch, ..self }
    }

    pub(super) fn call(&self, number: i64, args: &[u64]) -> io::Result<u64> {
        run_call(self.tid, self.registers, number, args).map(i64::cast_unsigned)
    }

    pub(super) fn map_scratch(&mut self) -> io::Result<()> {
        const NO_FILE: u64 = u64::MAX;

        let protection = to_arg(libc::PROT_READ | libc::PROT_WRITE);
        let flags = to_arg(libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
        self.scratch = self.call(libc::SYS_mmap, &[0, SCRATCH_BYTES, protection, flags, NO_FILE, 0])?;
        Ok(())
    }

    /// Removes the scratch memory, so that the program's next allocations get the addresses that a new start gives.
    pub(super) fn unmap_scratch(&self) -> io::Result<()> {
        self.call(libc::SYS_munmap, &[self.scratch, SCRATCH_BYTES]).map(drop)
    }

    /// Writes bytes to the scratch memory. Returns their address.
    pub(super) fn put(&self, bytes: &[u8]) -> u64 {
        memory::write(self.tid, self.scratch, bytes);
        self.scratch
    }

    /// Forks the process. The new process is a child of the tracer, as each node is.
    pub(super) fn fork(&self, id_address: u64) -> io::Result<Fork> {
        self.clone_with(libc::CLONE_PARENT | libc::SIGCHLD, id_address, 0).map(Fork)
    }

    /// Calls `clone`, and waits until the new thread has stopped.
    ///
    /// The kernel writes the thread's id to `id_address`, unless that is 0, and clears it when the thread exits.
    pub(super) fn clone_with(&self, flags: i32, id_address: u64, tls: u64) -> io::Result<Pid> {
        let mut args = [0; 5];
        args[0] = to_arg(flags | libc::CLONE_CHILD_SETTID | libc::CLONE_CHILD_CLEARTID);
        args[CLONE_CHILD_TID] = id_address;
        args[CLONE_TLS] = tls;

        let child = Pid::from_raw(self.call(libc::SYS_clone, &args)? as i32);
        match wait(Some(child))? {
            (_, Stop::Ended(_)) => Err(io::ErrorKind::NotFound.into()),
            _ => Ok(child),
        }
    }
}

impl Fork {
    pub(super) const fn id(&self) -> Pid {
        self.0
    }

    /// Lets the process outlive this value.
    pub(super) const fn release(self) {
        std::mem::forget(self);
    }
}

impl Drop for Fork {
    fn drop(&mut self) {
        // This fails if the process was killed from outside and a test has reaped it. Then its id may be reused.
        if ptrace::interrupt(self.0).is_ok() {
            let _ = kill(self.0, Signal::SIGKILL);
            while !matches!(wait(Some(self.0)), Ok((_, Stop::Ended(_))) | Err(_)) {}
        }
    }
}
