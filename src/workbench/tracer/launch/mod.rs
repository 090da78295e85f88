//! Starts a program under the tracer. The [stub] waits until the tracer has set it up, and then becomes the program.
//!
//! The set-up runs system calls in the stub. So no code of this crate runs in the new process, and any program that
//! uses the library can start nodes.

mod exec;
mod hardware_random;
mod random_device;
pub(super) mod spawns;
mod stack;
pub(super) mod stub;

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, ExitStatus, Stdio};

use nix::libc;
use nix::sched::{sched_getaffinity, sched_setaffinity};
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use rustix::process::{Resource, prlimit};

use super::arch::{Call, EXEC_RESETS_CLOCK_TRAP, to_arg};
use super::ptrace::inject::run_call;
use super::ptrace::memory;
use super::ptrace::stop::{Stop, run_to_edge, wait};
use crate::workbench::{open_files, search_path, starter};

const TRACE_OPTIONS: Options = Options::PTRACE_O_TRACESECCOMP
    .union(Options::PTRACE_O_TRACECLONE)
    .union(Options::PTRACE_O_TRACEFORK)
    .union(Options::PTRACE_O_TRACEVFORK)
    .union(Options::PTRACE_O_TRACEVFORKDONE)
    .union(Options::PTRACE_O_TRACEEXEC)
    .union(Options::PTRACE_O_TRACESYSGOOD)
    .union(Options::PTRACE_O_EXITKILL);

/// Bytes below the stub's stack pointer that the seccomp filter may use.
pub(super) const FILTER_BYTES_MAX: u64 = 8192;

/// Starts the program of a command, with pipes. Returns when the program has been loaded, before it runs.
pub(super) fn launch(command: &Command, filter: &[[u8; 8]]) -> io::Result<(Child, Pid)> {
    let mut stub = stub_for(command)?;
    let spawning = spawns::SPAWNS.begin();
    let mut child = starter::spawn(&mut stub)?;
    let tid = Pid::from_raw(child.id().cast_signed());
    if let Err(error) = set_up(tid, filter) {
        let _ = child.kill();
        let _ = child.wait();
        return Err(error);
    }

    drop(spawning);

    if let Some(stdin) = &mut child.stdin {
        stdin.write_all(b"\n")?;
    }
    run_to_exec(tid)?;
    Ok((child, tid))
}

/// Returns the stub that becomes the program of a command.
fn stub_for(command: &Command) -> io::Result<Command> {
    let program = command.get_program();
    let mut stub = stub::command()?;
    stub.arg0(search_path::find(program.as_ref())?).arg(program).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => stub.env(name, value),
            None => stub.env_remove(name),
        };
    }

    stub.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    // Use a separate process group, so that a Ctrl-C in the terminal reaches only the test.
    stub.process_group(0);
    Ok(stub)
}

/// Makes a system call with each of these arguments in a new stub, and ignores the results.
///
/// This is for calls that have no safe function.
pub(super) fn run_in_stub(number: i64, calls: impl Iterator<Item = [u64; 3]>) -> io::Result<()> {
    let _spawning = spawns::SPAWNS.begin();
    let mut child =
        stub::command()?.arg0("messenger").arg("calls").stdin(Stdio::piped()).process_group(0).spawn()?;
    let tid = Pid::from_raw(child.id().cast_signed());
    let result = attach(tid).map(|entry| {
        for args in calls {
            let _ = run_call(tid, entry, number, &args);
        }
    });
    child.kill()?;
    child.wait()?;
    result
}

/// Attaches to the stub, and stops it after its `read`. Returns the registers at the entry of that call.
fn attach(tid: Pid) -> io::Result<Call> {
    ptrace::seize(tid, TRACE_OPTIONS)?;
    ptrace::interrupt(tid)?;
    let entry = run_to_read(tid)?;
    // ARM64 cannot skip a call without the filter, but a read of no bytes returns at once.
    let [fd, buffer, ..] = entry.args();
    entry.with_args(&[fd, buffer, 0]).write(tid)?;
    run_to_edge(tid)?;
    Ok(entry)
}

/// Attaches to the stub, and sets the properties that the program inherits.
fn set_up(tid: Pid, filter: &[[u8; 8]]) -> io::Result<()> {
    let entry = attach(tid)?;

    // A node shares the processor of its tracer, also if another thread has started it.
    let _ = sched_getaffinity(Pid::from_raw(0)).and_then(|processors| sched_setaffinity(tid, &processors));
    // All nodes get the same limit, also after this process has raised its own.
    if let Some(limit) = open_files::original_limit() {
        let _ = prlimit(rustix::process::Pid::from_raw(tid.as_raw()), Resource::Nofile, limit);
    }
    // Docker refuses this call by default. `has_random_addresses` shows the result.
    let _ = run_call(tid, entry, libc::SYS_personality, &[to_arg(libc::ADDR_NO_RANDOMIZE)]);
    if !EXEC_RESETS_CLOCK_TRAP {
        run_call(tid, entry, libc::SYS_prctl, &[to_arg(libc::PR_SET_TSC), to_arg(libc::PR_TSC_SIGSEGV)])?;
    }
    // The signals that this process has inherited as blocked must not change a test.
    memory::write_words(tid, entry.scratch(), [0]);
    run_call(
        tid,
        entry,
        libc::SYS_rt_sigprocmask,
        &[to_arg(libc::SIG_SETMASK), entry.scratch(), 0, u64::from(u64::BITS / 8)],
    )?;
    run_call(tid, entry, libc::SYS_prctl, &[to_arg(libc::PR_SET_NO_NEW_PRIVS), 1, 0, 0, 0])?;
    install_filter(tid, entry, filter)?;

    entry.again().write(tid)
}

/// Whether the kernel chooses other addresses for a launched program in each run.
pub(super) fn has_random_addresses(process: Pid) -> bool {
    let read = |path: &str| i32::from_str_radix(fs::read_to_string(path).ok()?.trim(), 16).ok();
    read(&format!("/proc/{process}/personality")).is_some_and(|flags| flags & libc::ADDR_NO_RANDOMIZE == 0)
        && read("/proc/sys/kernel/randomize_va_space") != Some(0)
}

/// Runs the stub to the entry of its `read`, because [`run_call`] needs the instruction of a system call.
fn run_to_read(tid: Pid) -> io::Result<Call> {
    loop {
        match wait(Some(tid))? {
            (_, Stop::CallEdge) => {
                // An interrupted `read` starts again. The only other edge is the exit of the stub's own `execve`.
                let call = Call::read(tid)?;
                if call.number() == libc::SYS_read {
                    return Ok(call);
                }
            }
            (_, Stop::Ended(status)) => return Err(start_error(status)),
            _ => {}
        }
        ptrace::syscall(tid, None)?;
    }
}

fn install_filter(tid: Pid, entry: Call, filter: &[[u8; 8]]) -> io::Result<()> {
    let instructions = (entry.stack() - FILTER_BYTES_MAX) & !15;
    memory::write(tid, instructions, filter.as_flattened());

    // A `struct sock_fprog`.
    let program = instructions - 16;
    memory::write_words(tid, program, [filter.len() as u64, instructions]);

    run_call(tid, entry, libc::SYS_seccomp, &[libc::SECCOMP_SET_MODE_FILTER.into(), 0, program])?;
    Ok(())
}

/// Runs the stub until it has loaded the program.
fn run_to_exec(tid: Pid) -> io::Result<()> {
    let mut signal = None;
    loop {
        ptrace::cont(tid, signal.take())?;
        match wait(Some(tid))? {
            (_, Stop::Exec) => return Ok(()),
            (_, Stop::Ended(status)) => return Err(start_error(status)),
            // The kernel sends this signal if it finds a damaged program after it has removed the stub.
            (_, Stop::Signal(libc::SIGSEGV)) => signal = Some(Signal::SIGSEGV),
            _ => {}
        }
    }
}

/// Returns the error of a stub that has ended.
fn start_error(status: ExitStatus) -> io::Error {
    match status.code() {
        Some(errno @ 1..) => io::Error::from_raw_os_error(errno),
        _ => io::Error::other(format!("the program was not loaded ({status})")),
    }
}
