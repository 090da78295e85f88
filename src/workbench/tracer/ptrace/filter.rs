//! The seccomp filter, which selects the system calls that stop a thread.

use std::collections::BTreeMap;

use nix::libc;
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, sock_filter,
};

use super::condition::Condition;
use crate::workbench::tracer::arch::{self, TARGET};
use crate::workbench::tracer::syscalls::{disk_call, file, path, process};

/// Maximum bytes that one write puts into a pipe completely or not at all.
const PIPE_BUF: u64 = 4096;

/// System calls that always stop the thread. If another call blocks, a tick finds it.
const TRACED: &[i64] = &[
    libc::SYS_clock_gettime,
    libc::SYS_gettimeofday,
    libc::SYS_clock_settime,
    libc::SYS_settimeofday,
    libc::SYS_adjtimex,
    libc::SYS_clock_adjtime,
    arch::SYS_TIME,
    libc::SYS_clock_nanosleep,
    libc::SYS_nanosleep,
    libc::SYS_futex,
    arch::SYS_EPOLL_WAIT,
    libc::SYS_epoll_pwait,
    libc::SYS_epoll_pwait2,
    arch::SYS_POLL,
    libc::SYS_ppoll,
    arch::SYS_SELECT,
    libc::SYS_pselect6,
    libc::SYS_read,
    libc::SYS_readv,
    libc::SYS_writev,
    libc::SYS_recvfrom,
    libc::SYS_recvmsg,
    libc::SYS_recvmmsg,
    libc::SYS_sendto,
    libc::SYS_sendmsg,
    libc::SYS_sendmmsg,
    libc::SYS_accept,
    libc::SYS_accept4,
    libc::SYS_connect,
    libc::SYS_listen,
    libc::SYS_flock,
    libc::SYS_fsync,
    libc::SYS_fdatasync,
    libc::SYS_msync,
    libc::SYS_sync,
    libc::SYS_syncfs,
    libc::SYS_semop,
    libc::SYS_semtimedop,
    libc::SYS_msgsnd,
    libc::SYS_msgrcv,
    libc::SYS_mq_timedsend,
    libc::SYS_mq_timedreceive,
    libc::SYS_sched_yield,
    libc::SYS_sched_getaffinity,
    libc::SYS_getcpu,
    libc::SYS_rseq,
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
    arch::SYS_SIGNALFD,
    libc::SYS_signalfd4,
    arch::SYS_PAUSE,
    arch::SYS_ALARM,
    libc::SYS_setitimer,
    libc::SYS_getitimer,
    libc::SYS_timer_create,
    libc::SYS_timer_settime,
    libc::SYS_timer_gettime,
    libc::SYS_timer_delete,
    libc::SYS_timerfd_create,
    libc::SYS_timerfd_settime,
    libc::SYS_timerfd_gettime,
    libc::SYS_exit,
    libc::SYS_exit_group,
    libc::SYS_io_uring_setup,
    libc::SYS_futex_waitv,
    arch::SYS_FUTEX_WAKE,
    arch::SYS_FUTEX_WAIT,
];

/// The calls that a filter stops, in addition to those that virtual time needs.
#[derive(Clone, Copy, Default)]
pub(crate) struct FilterScope {
    pub(crate) writes: TracedWrites,
    /// Whether it stops every call that can change the data folder. That includes all writes.
    pub(crate) has_disk_faults: bool,
}

/// The short writes to stdout and stderr that a filter stops.
#[derive(Clone, Copy, Default)]
pub(crate) enum TracedWrites {
    #[default]
    None,
    /// Those to stderr, to find their places among the writes to stdout.
    Stderr,
    /// All, because a thread can stall at them.
    All,
}

/// Returns the instructions of the filter. A call of another architecture kills its process with `SIGSYS`.
pub(in crate::workbench::tracer) fn filter(scope: FilterScope) -> Vec<[u8; 8]> {
    let rules = compile(scope).expect("the rules are constant and valid");
    arch::FILTER_PREFIX.iter().chain(&rules).map(encode).collect()
}

/// Returns the instructions of a filter that stops only these calls.
pub(in crate::workbench::tracer) fn filter_for(
    calls: impl Iterator<Item = (i64, Condition)>,
) -> Vec<[u8; 8]> {
    let rules: Result<_, _> = calls.map(|(call, condition)| Ok((call, condition.rules()?))).collect();
    rules.and_then(assemble).expect("the rules are constant and valid").iter().map(encode).collect()
}

fn compile(scope: FilterScope) -> Result<BpfProgram, BackendError> {
    const STDERR: u64 = 2;
    let is_command = |command: i32| rule(1, SeccompCmpOp::Eq, command.cast_unsigned().into());

    // A call without rules always matches.
    let mut rules: BTreeMap<_, _> = TRACED.iter().map(|&call| (call, Vec::new())).collect();
    // A short line on stdout or stderr needs no stop: it is written completely or not at all.
    rules.insert(
        libc::SYS_write,
        vec![rule(0, SeccompCmpOp::Gt, STDERR)?, rule(2, SeccompCmpOp::Gt, PIPE_BUF)?],
    );
    let commands = [libc::F_SETLKW, libc::F_OFD_SETLKW, libc::F_SETOWN];
    rules.insert(libc::SYS_fcntl, commands.into_iter().map(is_command).collect::<Result<_, _>>()?);
    for (call, condition) in process::traced().chain(file::traced()).chain(path::traced()) {
        rules.insert(call, condition.rules()?);
    }
    if scope.has_disk_faults {
        for (call, condition) in disk_call::traced() {
            rules.insert(call, condition.rules()?);
        }
    }
    let writes = rules.entry(libc::SYS_write).or_default();
    match scope {
        FilterScope { writes: TracedWrites::All, .. } | FilterScope { has_disk_faults: true, .. } => {
            writes.clear()
        }
        FilterScope { writes: TracedWrites::Stderr, .. } => writes.push(rule(0, SeccompCmpOp::Eq, STDERR)?),
        FilterScope { writes: TracedWrites::None, .. } => {}
    }

    assemble(rules)
}

/// Gives a call without rules one instruction in place of five: a long filter slows down the start of a node.
fn assemble(rules: BTreeMap<i64, Vec<SeccompRule>>) -> Result<BpfProgram, BackendError> {
    let instruction = |code: u32, jt, k| sock_filter { code: code as u16, jt, jf: 0, k };
    let (always, sometimes): (BTreeMap<_, _>, _) = rules.into_iter().partition(|(_, rules)| rules.is_empty());
    let mut program: BpfProgram =
        SeccompFilter::new(sometimes, SeccompAction::Allow, SeccompAction::Trace(0), TARGET)?.try_into()?;

    // The last instruction allows the other calls. The number of the call is at offset 0.
    let allow = program.pop();
    program.push(instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0));
    for (index, &call) in always.keys().enumerate() {
        let to_stop = u8::try_from(always.len() - index).expect("fewer than 256 calls are traced");
        program.push(instruction(
            libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K,
            to_stop,
            call.cast_unsigned() as u32,
        ));
    }
    program.extend(allow);
    program.push(instruction(libc::BPF_RET | libc::BPF_K, 0, libc::SECCOMP_RET_TRACE));
    Ok(program)
}

/// Returns a rule that compares the lower 32 bits of the argument with this index.
fn rule(index: u8, comparison: SeccompCmpOp, value: u64) -> Result<SeccompRule, BackendError> {
    SeccompRule::new(vec![SeccompCondition::new(index, SeccompCmpArgLen::Dword, comparison, value)?])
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::tracer::launch::FILTER_BYTES_MAX;

    #[test]
    fn the_filter_fits_below_the_stack_pointer() {
        const RED_ZONE: u64 = 128;
        for has_disk_faults in [false, true] {
            let filter = filter(FilterScope { writes: TracedWrites::Stderr, has_disk_faults });
            assert!(filter.as_flattened().len() as u64 + RED_ZONE <= FILTER_BYTES_MAX);
        }
    }
}
