//! A second seccomp filter, which stops the calls that look up a path.
//!
//! A program makes hundreds of these calls at its start, but a path can contain a virtual id only after a node has
//! got one. So a process receives the filter at its first stop after that.

use std::io;
use std::sync::LazyLock;

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::Call;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::filter::lookup_filter;
use crate::workbench::tracer::ptrace::inject::run_call;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::syscalls::table;

/// Bytes of a `struct sock_fprog`.
const HEADER_BYTES: u64 = 16;

static FILTER: LazyLock<Vec<[u8; 8]>> = LazyLock::new(lookup_filter);

impl Node {
    /// Gives the filter to a thread at the entry of a call, if it needs it. Returns whether it has made calls for this.
    pub(crate) fn trace_lookups(&mut self, index: usize) -> bool {
        let thread = &mut self.threads[index];
        let call = thread.call();
        if table::find(&call).returns_own_id {
            self.ids.publish();
        }
        // Runtimes ask for the id of each thread, and keep it to themselves. Python does so before most imports.
        let is_loading = thread.tid == thread.process && !self.effort.has_started;
        let may_know_id = self.ids.is_published() || (call.number() == libc::SYS_gettid && !is_loading);
        if !may_know_id || !self.lookups.insert(thread.process) {
            return false;
        }
        install(thread.tid, &call, |args| thread.inject(libc::SYS_seccomp, args));
        true
    }

    /// Gives the filter to a thread at the exit of a call that has started a process. This changes its registers.
    pub(super) fn trace_lookups_of_parent(&mut self, index: usize, exit: Call) {
        let thread = &self.threads[index];
        self.ids.publish();
        if self.lookups.insert(thread.process) {
            install(thread.tid, &exit, |args| run_call(thread.tid, exit, libc::SYS_seccomp, args));
        }
    }
}

/// Installs the filter in all threads of a process. If that fails, the process finds no virtual id in `/proc`.
fn install(tid: Pid, registers: &Call, seccomp: impl FnOnce(&[u64]) -> io::Result<i64>) {
    // The stack may have no room for the filter, so the filter borrows the part that is in use.
    let header = registers.stack();
    let instructions = header + HEADER_BYTES;
    let mut saved = vec![0; HEADER_BYTES as usize + FILTER.as_flattened().len()];
    let length = memory::read(tid, header, &mut saved);

    memory::write_words(tid, header, [FILTER.len() as u64, instructions]);
    memory::write(tid, instructions, FILTER.as_flattened());
    let _ = seccomp(&[libc::SECCOMP_SET_MODE_FILTER.into(), libc::SECCOMP_FILTER_FLAG_TSYNC, header]);
    memory::write(tid, header, &saved[..length]);
}
