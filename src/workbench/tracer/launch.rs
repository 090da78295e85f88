//! Starts a program under the tracer. A shell waits until the tracer has set it up, and then becomes the program.
//!
//! The set-up runs system calls in the shell. So no code of this crate runs in the new process, and any program that
//! uses the library can start nodes.

use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

use nix::libc;
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::arch::{AUDIT_ARCH, Call, TIME, after_rdtsc};
use super::memory;
use super::stop::{Stop, wait};

/// System calls that always stop the thread.
const TRACED: [i64; 49] = [
    libc::SYS_clock_gettime,
    libc::SYS_gettimeofday,
    TIME,
    libc::SYS_clock_nanosleep,
    libc::SYS_nanosleep,
    libc::SYS_futex,
    libc::SYS_epoll_wait,
    libc::SYS_epoll_pwait,
    libc::SYS_epoll_pwait2,
    libc::SYS_poll,
    libc::SYS_ppoll,
    libc::SYS_select,
    libc::SYS_pselect6,
    libc::SYS_read,
    libc::SYS_readv,
    libc::SYS_recvfrom,
    libc::SYS_recvmsg,
    libc::SYS_accept,
    libc::SYS_accept4,
    libc::SYS_connect,
    libc::SYS_sched_yield,
    libc::SYS_sched_getaffinity,
    libc::SYS_getrandom,
    libc::SYS_getpid,
    libc::SYS_wait4,
    libc::SYS_waitid,
    libc::SYS_kill,
    libc::SYS_tkill,
    libc::SYS_tgkill,
    libc::SYS_rt_sigqueueinfo,
    libc::SYS_rt_tgsigqueueinfo,
    libc::SYS_pidfd_send_signal,
    libc::SYS_rt_sigtimedwait,
    libc::SYS_rt_sigsuspend,
    libc::SYS_signalfd,
    libc::SYS_signalfd4,
    libc::SYS_pause,
    libc::SYS_alarm,
    libc::SYS_setitimer,
    libc::SYS_timer_create,
    libc::SYS_timer_settime,
    libc::SYS_timer_delete,
    libc::SYS_timerfd_settime,
    libc::SYS_exit,
    libc::SYS_exit_group,
    libc::SYS_io_uring_setup,
    libc::SYS_futex_waitv,
    // futex_wake and futex_wait, which the kernel has since 6.7.
    454,
    455,
];

/// Calls after which another descriptor may be readable. They stop the thread if their own descriptor is above 2.
const OUTPUT: [i64; 7] = [
    libc::SYS_write,
    libc::SYS_writev,
    libc::SYS_sendto,
    libc::SYS_sendmsg,
    libc::SYS_close,
    libc::SYS_shutdown,
    libc::SYS_splice,
];

/// Waits for a line, then becomes the program. Without a tracer there is no line, and the shell ends.
const SHELL: &str = r#"read -r _ && exec "$@""#;

/// Starts the program of a command, with pipes. Returns when the program has been loaded, before it runs.
pub(super) fn launch(command: &Command) -> io::Result<(Child, Pid)> {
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
    let mut child = shell.process_group(0).spawn()?;
    let tid = Pid::from_raw(child.id().cast_signed());
    set_up(tid).inspect_err(|_| {
        let _ = child.kill();
        let _ = child.wait();
    })?;
    if let Some(stdin) = &mut child.stdin {
        stdin.write_all(b"\n")?;
    }
    loop {
        ptrace::cont(tid, None)?;
        match wait(Some(tid))? {
            (_, Stop::Exec) => return Ok((child, tid)),
            (_, Stop::Ended(status)) => {
                return Err(io::Error::other(format!("it was not started ({status})")));
            }
            // The loader reads the processor's clock, which causes this signal.
            (_, Stop::Signal(libc::SIGSEGV)) => {
                after_rdtsc(tid, 0).map_or(Ok(()), |after| after.write(tid))?;
            }
            _ => {}
        }
    }
}

/// Attaches to the shell, and sets the properties that the program inherits.
fn set_up(tid: Pid) -> io::Result<()> {
    const OPTIONS: Options = Options::PTRACE_O_TRACESECCOMP
        .union(Options::PTRACE_O_TRACECLONE)
        .union(Options::PTRACE_O_TRACEFORK)
        .union(Options::PTRACE_O_TRACEVFORK)
        .union(Options::PTRACE_O_TRACEVFORKDONE)
        .union(Options::PTRACE_O_TRACEEXEC)
        .union(Options::PTRACE_O_TRACESYSGOOD)
        .union(Options::PTRACE_O_EXITKILL);
    ptrace::seize(tid, OPTIONS)?;
    ptrace::interrupt(tid)?;
    // Run to the entry of any system call, because `run_call` needs its instruction.
    let entry = loop {
        match wait(Some(tid))? {
            (_, Stop::CallEdge) => {
                let call = Call::read(tid)?;
                if call.result() == -i64::from(libc::ENOSYS) {
                    break call;
                }
            }
            (_, Stop::Ended(status)) => return Err(io::Error::other(format!("/bin/sh ended ({status})"))),
            _ => {}
        }
        ptrace::syscall(tid, None)?;
    };
    let run = |number, args: &[u64]| run_call(tid, entry, number, args);
    // Docker refuses this call by default. Without it, only programs that sort objects by address differ between runs.
    let _ = run(libc::SYS_personality, &[libc::ADDR_NO_RANDOMIZE.cast_unsigned().into()]);
    run(
        libc::SYS_prctl,
        &[libc::PR_SET_TSC.cast_unsigned().into(), libc::PR_TSC_SIGSEGV.cast_unsigned().into()],
    )?;
    run(libc::SYS_prctl, &[libc::PR_SET_NO_NEW_PRIVS.cast_unsigned().into(), 1, 0, 0, 0])?;
    let filter = filter();
    let addr = (entry.stack() - 4096) & !15;
    memory::write(tid, addr, filter.as_flattened());
    let head = [(filter.len() as u64).to_ne_bytes(), addr.to_ne_bytes()];
    memory::write(tid, addr - 16, head.as_flattened());
    run(libc::SYS_seccomp, &[libc::SECCOMP_SET_MODE_FILTER.into(), 0, addr - 16])?;
    entry.again().write(tid)
}

/// Runs a system call in a stopped thread. `at` has the thread's registers at one of the thread's own calls. The caller
/// has to restore the thread's registers afterwards.
pub(super) fn run_call(tid: Pid, at: Call, number: i64, args: &[u64]) -> io::Result<i64> {
    at.instead(number, args).again().write(tid)?;
    let (mut is_entered, mut signals) = (false, Vec::new());
    let result = loop {
        ptrace::syscall(tid, None)?;
        match wait(Some(tid))? {
            (_, Stop::CallEdge) => {
                let call = Call::read(tid)?;
                // The first edge may be the exit of the call at which the thread stopped.
                if call.number() == number && std::mem::replace(&mut is_entered, true) {
                    break call.result();
                }
            }
            (_, Stop::Signal(signal)) => signals.extend(Signal::try_from(signal)),
            (_, Stop::Ended(_)) => return Err(io::ErrorKind::NotFound.into()),
            _ => {}
        }
    };
    for signal in signals {
        let _ = kill(tid, signal);
    }
    match i32::try_from(result) {
        Ok(error @ -4095..0) => Err(io::Error::from_raw_os_error(-error)),
        _ => Ok(result),
    }
}

/// The seccomp filter: instructions of 8 bytes, see `linux/filter.h`.
fn filter() -> Vec<[u8; 8]> {
    const LOAD: u16 = 0x20;
    const JUMP_IF_EQUAL: u16 = 0x15;
    const JUMP_IF_GREATER: u16 = 0x25;
    const RETURN: u16 = 0x06;
    /// Offsets in `struct seccomp_data`.
    const NUMBER: u32 = 0;
    const ARCH: u32 = 4;
    const FIRST_ARG: u32 = 16;
    let instruction = |code: u16, then: usize, otherwise: usize, value: u32| {
        let [low, high] = code.to_ne_bytes();
        let jump = |count| u8::try_from(count).expect("the filter has fewer than 256 instructions");
        let [a, b, c, d] = value.to_ne_bytes();
        [low, high, jump(then), jump(otherwise), a, b, c, d]
    };
    let calls = || TRACED.iter().map(|call| (call, 3)).chain(OUTPUT.iter().map(|call| (call, 1)));
    let mut filter = vec![
        instruction(LOAD, 0, 0, ARCH),
        instruction(JUMP_IF_EQUAL, 0, calls().count() + 6, AUDIT_ARCH),
        instruction(LOAD, 0, 0, NUMBER),
    ];
    // These instructions follow the list: allow; load the descriptor; compare it; trace; allow; end a 32-bit program.
    for (place, (&call, target)) in calls().enumerate() {
        let number = u32::try_from(call).expect("numbers of calls are small");
        filter.push(instruction(JUMP_IF_EQUAL, calls().count() - place - 1 + target, 0, number));
    }
    filter.extend([
        instruction(RETURN, 0, 0, libc::SECCOMP_RET_ALLOW),
        instruction(LOAD, 0, 0, FIRST_ARG),
        instruction(JUMP_IF_GREATER, 0, 1, 2),
        instruction(RETURN, 0, 0, libc::SECCOMP_RET_TRACE),
        instruction(RETURN, 0, 0, libc::SECCOMP_RET_ALLOW),
        instruction(RETURN, 0, 0, libc::SECCOMP_RET_KILL_PROCESS),
    ]);
    filter
}
