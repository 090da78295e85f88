//! The seccomp filter, which selects the system calls that stop a thread.

use std::collections::BTreeMap;

use nix::libc;
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, sock_filter,
};

use super::arch::{SYS_FUTEX_WAIT, SYS_FUTEX_WAKE, SYS_TIME, TARGET};

/// System calls that always stop the thread.
const TRACED: [i64; 49] = [
    libc::SYS_clock_gettime,
    libc::SYS_gettimeofday,
    SYS_TIME,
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
    SYS_FUTEX_WAKE,
    SYS_FUTEX_WAIT,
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

/// Returns the instructions of the filter. A call of another architecture kills its process with `SIGSYS`.
pub(super) fn filter() -> Vec<[u8; 8]> {
    compile().expect("the rules are constant and valid").iter().map(encode).collect()
}

fn compile() -> Result<BpfProgram, BackendError> {
    const FD_ARG: u8 = 0;
    const STDERR: u64 = 2;

    let is_above_stderr = SeccompCondition::new(FD_ARG, SeccompCmpArgLen::Dword, SeccompCmpOp::Gt, STDERR)?;
    let output_rule = SeccompRule::new(vec![is_above_stderr])?;

    // A call without rules always matches.
    let mut rules = BTreeMap::from(TRACED.map(|call| (call, Vec::new())));
    rules.extend(OUTPUT.map(|call| (call, vec![output_rule.clone()])));

    SeccompFilter::new(rules, SeccompAction::Allow, SeccompAction::Trace(0), TARGET)?.try_into()
}

/// Returns the bytes of an instruction, as in `linux/filter.h`.
fn encode(instruction: &sock_filter) -> [u8; 8] {
    let mut bytes = [0; 8];
    bytes[..2].copy_from_slice(&instruction.code.to_ne_bytes());
    bytes[2] = instruction.jt;
    bytes[3] = instruction.jf;
    bytes[4..].copy_from_slice(&instruction.k.to_ne_bytes());
    bytes
}
