//! Starts a program under the tracer. A shell waits until the tracer has set it up, and then becomes the program.
//!
//! The set-up runs system calls in the shell. So no code of this crate runs in the new process, and any program that
//! uses the library can start nodes.

use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

use nix::libc;
use nix::sys::ptrace::{self, Options};
use nix::unistd::Pid;

use super::arch::{Call, after_rdtsc, to_arg};
use super::filter::filter;
use super::inject::run_call;
use super::memory;
use super::stop::{Stop, wait};

/// Waits for a line, then becomes the program. Without a tracer there is no line, and the shell ends.
const SHELL: &str = r#"read -r _ && exec "$@""#;

const TRACE_OPTIONS: Options = Options::PTRACE_O_TRACESECCOMP
    .union(Options::PTRACE_O_TRACECLONE)
    .union(Options::PTRACE_O_TRACEFORK)
    .union(Options::PTRACE_O_TRACEVFORK)
    .union(Options::PTRACE_O_TRACEVFORKDONE)
    .union(Options::PTRACE_O_TRACEEXEC)
    .union(Options::PTRACE_O_TRACESYSGOOD)
    .union(Options::PTRACE_O_EXITKILL);

/// Bytes below the shell's stack pointer that the seccomp filter may use.
const FILTER_BYTES_MAX: u64 = 8192;

/// Starts the program of a command, with pipes. Returns when the program has been loaded, before it runs.
pub(super) fn launch(command: &Command) -> io::Result<(Child, Pid)> {
    let mut child = shell_for(command).spawn()?;
    let tid = Pid::from_raw(child.id().cast_signed());
    if let Err(error) = set_up(tid) {
        let _ = child.kill();
        let _ = child.wait();
        return Err(error);
    }

    if let Some(stdin) = &mut child.stdin {
        stdin.write_all(b"\n")?;
    }
    run_to_exec(tid)?;
    Ok((child, tid))
}

/// Returns the shell that becomes the program of a command.
fn shell_for(command: &Command) -> Command {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", SHELL, "sh"]).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => shell.env(name, value),
            None => shell.env_remove(name),
        };
    }

    shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // Use a separate process group, so that a Ctrl-C in the terminal reaches only the test.
    shell.process_group(0);
    shell
}

/// Attaches to the shell, and sets the properties that the program inherits.
fn set_up(tid: Pid) -> io::Result<()> {
    ptrace::seize(tid, TRACE_OPTIONS)?;
    ptrace::interrupt(tid)?;
    let entry = run_to_call(tid)?;

    // Docker refuses this call by default. Without it, only programs that sort objects by address differ between runs.
    let _ = run_call(tid, entry, libc::SYS_personality, &[to_arg(libc::ADDR_NO_RANDOMIZE)]);
    run_call(tid, entry, libc::SYS_prctl, &[to_arg(libc::PR_SET_TSC), to_arg(libc::PR_TSC_SIGSEGV)])?;
    run_call(tid, entry, libc::SYS_prctl, &[to_arg(libc::PR_SET_NO_NEW_PRIVS), 1, 0, 0, 0])?;
    install_filter(tid, entry)?;

    entry.again().write(tid)
}

/// Runs the shell to the entry of any system call, because [`run_call`] needs its instruction.
fn run_to_call(tid: Pid) -> io::Result<Call> {
    loop {
        match wait(Some(tid))? {
            (_, Stop::CallEdge) => {
                let call = Call::read(tid)?;
                let is_entry = call.result() == -i64::from(libc::ENOSYS);
                if is_entry {
                    return Ok(call);
                }
            }
            (_, Stop::Ended(status)) => return Err(io::Error::other(format!("/bin/sh ended ({status})"))),
            _ => {}
        }
        ptrace::syscall(tid, None)?;
    }
}

fn install_filter(tid: Pid, entry: Call) -> io::Result<()> {
    let filter = filter();
    let instructions = (entry.stack() - FILTER_BYTES_MAX) & !15;
    memory::write(tid, instructions, filter.as_flattened());

    // A `struct sock_fprog`.
    let program = instructions - 16;
    memory::write_words(tid, program, [filter.len() as u64, instructions]);

    run_call(tid, entry, libc::SYS_seccomp, &[libc::SECCOMP_SET_MODE_FILTER.into(), 0, program])?;
    Ok(())
}

/// Runs the shell until it has loaded the program.
fn run_to_exec(tid: Pid) -> io::Result<()> {
    loop {
        ptrace::cont(tid, None)?;
        match wait(Some(tid))? {
            (_, Stop::Exec) => return Ok(()),
            (_, Stop::Ended(status)) => {
                return Err(io::Error::other(format!("it was not started ({status})")));
            }
            // The loader reads the processor's clock, which causes this signal.
            (_, Stop::Signal(libc::SIGSEGV)) => {
                if let Some(after) = after_rdtsc(tid, 0) {
                    after.write(tid)?;
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_filter_fits_below_the_stack_pointer() {
        const RED_ZONE: u64 = 128;
        assert!(filter().as_flattened().len() as u64 + RED_ZONE <= FILTER_BYTES_MAX);
    }
}
