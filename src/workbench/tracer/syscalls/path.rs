//! Calls that look up a path. A path in `/proc` may contain virtual ids.

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{self, Call};
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::condition::Condition;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::threads::thread::Thread;

/// Maximum bytes of a path with virtual ids, with its final zero. It has to fit into the [scratch](Call::scratch).
const PROC_PATH_MAX: usize = 128;

/// The calls, with the index of the path. With `AT_EMPTY_PATH`, a call examines a descriptor.
const LOOKUPS: &[(i64, usize, Condition)] = &[
    (arch::SYS_OPEN, 0, Condition::Always),
    (libc::SYS_openat, 1, Condition::Always),
    (arch::SYS_STAT, 0, Condition::Always),
    (arch::SYS_LSTAT, 0, Condition::Always),
    (libc::SYS_newfstatat, 1, Condition::Lacks { arg: 3, flag: libc::AT_EMPTY_PATH }),
    (libc::SYS_statx, 1, Condition::Lacks { arg: 2, flag: libc::AT_EMPTY_PATH }),
    (arch::SYS_ACCESS, 0, Condition::Always),
    (libc::SYS_faccessat, 1, Condition::Always),
    (libc::SYS_faccessat2, 1, Condition::Always),
    (arch::SYS_READLINK, 0, Condition::Always),
    (libc::SYS_readlinkat, 1, Condition::Always),
    (libc::SYS_chdir, 0, Condition::Always),
];

/// The calls that stop each process, because they can return its id.
pub(in crate::workbench::tracer) fn traced() -> impl Iterator<Item = (i64, Condition)> {
    [(arch::SYS_READLINK, Condition::Always), (libc::SYS_readlinkat, Condition::Always)].into_iter()
}

/// The calls that stop a process that [may know an id](crate::workbench::tracer::ids::lookups).
pub(in crate::workbench::tracer) fn lookups() -> impl Iterator<Item = (i64, Condition)> {
    LOOKUPS.iter().map(|&(call, _, condition)| (call, condition))
}

pub(super) fn is_lookup(call: &Call) -> bool {
    path_index(call).is_some()
}

fn path_index(call: &Call) -> Option<usize> {
    LOOKUPS.iter().find_map(|&(number, index, _)| (number == call.number()).then_some(index))
}

impl Node {
    pub(super) fn look_up(&self, tid: Pid, call: &Call) -> Action {
        self.with_real_path(tid, call).map_or(Action::Make, Action::Observe)
    }

    /// `readlink` and `readlinkat`.
    pub(super) fn readlink(&self, index: usize, call: &Call) -> Action {
        let [path, buffer, size] = match (call.number(), call.args()) {
            (libc::SYS_readlinkat, [_, path, buffer, size, ..]) | (_, [path, buffer, size, ..]) => {
                [path, buffer, size]
            }
        };
        let Thread { tid, process, .. } = self.threads[index];
        let [process, thread] = [process, tid].map(|real| self.ids.visible(real.as_raw()));

        let target = match paths::read::<PROC_PATH_MAX>(tid, path).as_deref() {
            Some(b"/proc/self") => process.to_string(),
            Some(b"/proc/thread-self") => format!("{process}/task/{thread}"),
            _ => return self.look_up(tid, call),
        };
        // The result is often part of the next path.
        if !self.ids.is_published() {
            self.ids.publish();
            return Action::Rewind;
        }
        let Ok(size @ 1..) = usize::try_from(arch::int(size)) else { return Action::Make };
        let length = target.len().min(size);
        memory::write(tid, buffer, &target.as_bytes()[..length]);
        Action::Return(length as i64)
    }

    /// Returns the same call with real ids, if its path contains a virtual id.
    pub(super) fn with_real_path(&self, tid: Pid, call: &Call) -> Option<Call> {
        let index = path_index(call)?;
        let mut args = call.args();
        let path =
            paths::read::<PROC_PATH_MAX>(tid, args[index]).filter(|path| path.starts_with(b"/proc/"))?;
        let path = String::from_utf8(path).ok()?;
        let real_path = paths::replace_ids(&path, |id| self.real_id(id));
        if real_path == path {
            return None;
        }

        // A real id has no more digits than a virtual one.
        memory::write(tid, call.scratch(), format!("{real_path}\0").as_bytes());
        args[index] = call.scratch();
        Some(call.with_args(&args))
    }
}
