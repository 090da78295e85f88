//! Calls that look up a path. A path in `/proc` may contain virtual ids.

use nix::unistd::Pid;

use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{self, Call};
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::threads::thread::Thread;

/// Maximum bytes of a path with virtual ids, with its final zero. It has to fit into the [scratch](Call::scratch).
const PROC_PATH_MAX: usize = 128;

impl Node {
    /// For a call that takes a path in the argument with index `PATH`.
    pub(super) fn look_up<const PATH: usize>(&mut self, index: usize, call: &Call) -> Action {
        self.with_real_path(self.threads[index].tid, call, PATH).map_or(Action::Make, Action::Observe)
    }

    /// `readlink` and `readlinkat`. The buffer and its size follow the path.
    pub(super) fn readlink<const PATH: usize>(&mut self, index: usize, call: &Call) -> Action {
        let [path, buffer, size] = [0, 1, 2].map(|offset| call.args()[PATH + offset]);
        let Thread { tid, process, .. } = self.threads[index];
        let [process, thread] = [process, tid].map(|real| self.ids.visible(real.as_raw()));

        let target = match paths::read::<PROC_PATH_MAX>(tid, path).as_deref() {
            Some(b"/proc/self") => process.to_string(),
            Some(b"/proc/thread-self") => format!("{process}/task/{thread}"),
            _ => return self.look_up::<PATH>(index, call),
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

    /// Returns the same call with real ids, if the path in the argument with this index contains a virtual id.
    pub(super) fn with_real_path(&self, tid: Pid, call: &Call, index: usize) -> Option<Call> {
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
