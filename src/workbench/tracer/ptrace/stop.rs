//! Waiting for traced threads to stop.

use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;

use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;
use rustix::process::{WaitOptions, waitpid};

/// Includes all threads, but not those that other OS threads trace.
const OPTIONS: WaitOptions =
    WaitOptions::from_bits_retain((libc::__WALL | libc::__WNOTHREAD).cast_unsigned());

/// Why a thread stopped.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Stop {
    /// The thread is about to make a traced system call.
    Call,
    /// The thread enters or leaves a system call, and was resumed to stop there.
    CallEdge,
    /// The thread started a thread or process.
    Child { is_vfork: bool },
    /// The child of the thread's `vfork` has started a program or exited.
    VforkDone,
    /// The thread runs another program.
    Exec,
    /// The tracer interrupted the thread, the thread is new, or a signal such as `SIGSTOP` has stopped its process.
    Interrupted,
    /// The thread is about to receive this signal.
    Signal(i32),
    /// The thread has exited.
    Ended(ExitStatus),
}

/// Waits until this thread stops. With `None`, waits for any thread that this OS thread traces.
pub(crate) fn wait(tid: Option<Pid>) -> io::Result<(Pid, Stop)> {
    let tid = tid.and_then(|tid| rustix::process::Pid::from_raw(tid.as_raw()));
    loop {
        let waited = match tid {
            Some(tid) => waitpid(Some(tid), OPTIONS),
            None => rustix::process::wait(OPTIONS),
        };
        match waited {
            Ok(Some((tid, status))) => {
                return Ok((Pid::from_raw(tid.as_raw_pid()), Stop::from_status(status.as_raw())));
            }
            Ok(None) | Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// Lets a thread at the entry of a call run to its exit.
///
/// Fails with `ESRCH` if the thread is killed, and leaves its end for the next [`wait`].
pub(crate) fn run_to_edge(tid: Pid) -> io::Result<()> {
    ptrace::syscall(tid, None)?;
    match peek(tid)? {
        WaitStatus::Exited(..) | WaitStatus::Signaled(..) => Err(io::Error::from_raw_os_error(libc::ESRCH)),
        _ => wait(Some(tid)).map(drop),
    }
}

/// Waits for the next stop of a thread, but leaves it for the next [`wait`].
fn peek(tid: Pid) -> io::Result<WaitStatus> {
    let flags = WaitPidFlag::WEXITED | WaitPidFlag::WSTOPPED | WaitPidFlag::WNOWAIT | WaitPidFlag::__WALL;
    loop {
        match waitid(Id::Pid(tid), flags) {
            Err(Errno::EINTR) => {}
            // `nix` cannot decode some kinds of stop.
            Err(Errno::EINVAL) => return Ok(WaitStatus::StillAlive),
            status => return Ok(status?),
        }
    }
}

/// Takes the stop of a thread without waiting.
pub(crate) fn try_wait(tid: Pid) -> Option<Stop> {
    let tid = rustix::process::Pid::from_raw(tid.as_raw())?;
    let (_, status) = waitpid(Some(tid), OPTIONS | WaitOptions::NOHANG).ok()??;
    Some(Stop::from_status(status.as_raw()))
}

/// Returns the thread or process that a thread at a [`Stop::Child`] has started.
pub(crate) fn new_child(parent: Pid) -> io::Result<Pid> {
    Ok(Pid::from_raw(ptrace::getevent(parent)? as i32))
}

impl Stop {
    fn from_status(status: i32) -> Self {
        /// Marks a stop at the edge of a call, by `PTRACE_O_TRACESYSGOOD`.
        const CALL: i32 = 0x80;

        if !libc::WIFSTOPPED(status) {
            return Self::Ended(ExitStatus::from_raw(status));
        }
        // The number of a ptrace event is above the lower 16 bits. It is 0 for other stops.
        match status >> 16 {
            0 if libc::WSTOPSIG(status) == libc::SIGTRAP | CALL => Self::CallEdge,
            0 => Self::Signal(libc::WSTOPSIG(status)),
            libc::PTRACE_EVENT_SECCOMP => Self::Call,
            libc::PTRACE_EVENT_VFORK => Self::Child { is_vfork: true },
            libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK => Self::Child { is_vfork: false },
            libc::PTRACE_EVENT_VFORK_DONE => Self::VforkDone,
            libc::PTRACE_EVENT_EXEC => Self::Exec,
            _ => Self::Interrupted,
        }
    }
}
