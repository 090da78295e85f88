//! The seccomp filter, which selects the system calls that stop a thread.

use std::collections::BTreeMap;

use nix::libc;
use seccompiler::{BackendError, BpfProgram, SeccompAction, SeccompFilter, SeccompRule, sock_filter};

use super::condition::Condition;
use crate::workbench::tracer::arch::{self, TARGET};
use crate::workbench::tracer::syscalls::table;

/// The calls that a filter stops, in addition to those that virtual time needs.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct FilterScope {
    pub(crate) writes: TracedWrites,
    /// Whether it stops every call that can change the data folder. That includes all writes.
    pub(crate) has_disk_faults: bool,
}

/// The short writes to stdout and stderr that a filter stops.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum TracedWrites {
    #[default]
    None,
    /// Those to stderr, to find their places among the writes to stdout.
    Stderr,
    /// All, because a thread can stall at them.
    All,
}

/// Returns the instructions of the filter. A call of another architecture kills its process with `SIGSYS`.
pub(crate) fn filter(scope: FilterScope) -> Vec<[u8; 8]> {
    let rules = compile(scope).expect("the rules are constant and valid");
    arch::FILTER_PREFIX.iter().chain(&rules).map(encode).collect()
}

/// Returns the instructions of the [filter for lookups](crate::workbench::tracer::ids::lookups).
pub(crate) fn lookup_filter() -> Vec<[u8; 8]> {
    let lookups = table::all().filter_map(|syscall| Some((syscall.number, syscall.stops_as_lookup?)));
    rules(lookups).and_then(assemble).expect("the rules are constant and valid").iter().map(encode).collect()
}

fn compile(scope: FilterScope) -> Result<BpfProgram, BackendError> {
    const IS_STDERR: Condition = Condition::OneOf { arg: 0, values: &[libc::STDERR_FILENO] };

    let mut rules = rules(table::all().filter_map(|syscall| {
        let for_faults = syscall.stops_for_disk_faults.filter(|_| scope.has_disk_faults);
        Some((syscall.number, for_faults.or(syscall.stops)?))
    }))?;

    let writes = rules.entry(libc::SYS_write).or_default();
    match scope {
        // A call without rules always matches.
        FilterScope { writes: TracedWrites::All, .. } | FilterScope { has_disk_faults: true, .. } => {
            writes.clear();
        }
        FilterScope { writes: TracedWrites::Stderr, .. } => writes.extend(IS_STDERR.rules()?),
        FilterScope { writes: TracedWrites::None, .. } => {}
    }
    assemble(rules)
}

fn rules(
    calls: impl Iterator<Item = (i64, Condition)>,
) -> Result<BTreeMap<i64, Vec<SeccompRule>>, BackendError> {
    calls.map(|(number, condition)| Ok((number, condition.rules()?))).collect()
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
        // A match jumps over the remaining comparisons and `allow`.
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
