//! Runs system calls of the tracer in a thread of a node.

use std::io;

use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::stop::{Stop, wait};
use crate::workbench::tracer::arch::Call;

/// Runs a system call in a stopped thread.
///
/// `registers` are those of one of the thread's own calls. The caller has to restore the thread's registers afterwards.
pub(crate) fn run_call(tid: Pid, registers: Call, number: i64, args: &[u64]) -> io::Result<i64> {
    registers.instead(number, args).again().write(tid)?;

    let mut is_entered = false;
    let mut deferred_signals = Vec::new();
    let result = loop {
        ptrace::syscall(tid, None)?;
        match wait(Some(tid))? {
            (_, Stop::CallEdge) => {
                let call = Call::read(tid)?;
                // The first edge may be the exit of the call at which the thread stopped.
                if call.number() != number {
                    continue;
                }
                if is_entered {
                    break call.result();
                }
                is_entered = true;
            }
            (_, Stop::Signal(signal)) => deferred_signals.extend(Signal::try_from(signal)),
            (_, Stop::Ended(_)) => return Err(io::ErrorKind::NotFound.into()),
            _ => {}
        }
    };

    for signal in deferred_signals {
        let _ = kill(tid, signal);
    }
    // Linux returns an error as its negated number, which is at most 4095.
    match i32::try_from(result) {
        Ok(error @ -4095..0) => Err(io::Error::from_raw_os_error(-error)),
        _ => Ok(result),
    }
}
