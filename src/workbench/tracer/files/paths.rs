//! Paths that a thread passes to a system call.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::libc;
use nix::unistd::Pid;

use crate::workbench::tracer::ptrace::memory;

/// The paths whose meaning depends on the process, each with its place in the folder of the process in `/proc`.
const OWN_PATHS: [(&str, &str); 5] = [
    ("/proc/self", ""),
    ("/proc/thread-self", ""),
    ("/dev/fd", "fd"),
    ("/dev/stdout", "fd/1"),
    ("/dev/stderr", "fd/2"),
];

/// Reads a path of less than `LIMIT` bytes.
pub(crate) fn read<const LIMIT: usize>(tid: Pid, addr: u64) -> Option<Vec<u8>> {
    let mut bytes = [0; LIMIT];
    let readable = memory::read(tid, addr, &mut bytes);
    let length = memchr::memchr(0, &bytes[..readable])?;
    Some(bytes[..length].to_vec())
}

/// The path by which the tracer reaches an open file of a thread.
pub(crate) fn of_descriptor(tid: Pid, fd: i32) -> PathBuf {
    match fd {
        libc::AT_FDCWD => format!("/proc/{tid}/cwd").into(),
        _ => format!("/proc/{tid}/fd/{fd}").into(),
    }
}

/// The path by which the tracer reaches a file that a thread names relative to a folder. Null names the descriptor.
pub(crate) fn resolve(tid: Pid, folder: i32, addr: u64) -> PathBuf {
    let Some(path) = read::<{ libc::PATH_MAX as usize }>(tid, addr).filter(|path| !path.is_empty()) else {
        return of_descriptor(tid, folder);
    };
    of_thread(tid, folder, OsStr::from_bytes(&path).as_ref())
}

/// The same for a path that the tracer has.
pub(crate) fn of_thread(tid: Pid, folder: i32, path: &Path) -> PathBuf {
    let own = OWN_PATHS.iter().find_map(|(prefix, place)| Some((place, path.strip_prefix(prefix).ok()?)));
    match own {
        Some((place, rest)) => {
            Path::new(&format!("/proc/{tid}/{place}")).components().chain(rest.components()).collect()
        }
        None => of_descriptor(tid, folder).join(path),
    }
}

/// Replaces the ids in `/proc/ID/…` and `/proc/…/task/ID/…`.
pub(crate) fn replace_ids(path: &str, replace: impl Fn(i32) -> i32) -> String {
    /// The index of the first id among the names, after `""` and `"proc"`.
    const PROCESS: usize = 2;

    let mut names: Vec<String> = path.split('/').map(str::to_owned).collect();
    let thread = names.get(PROCESS + 1).is_some_and(|name| name == "task").then_some(PROCESS + 2);

    for index in [PROCESS].into_iter().chain(thread) {
        if let Some(name) = names.get_mut(index)
            && let Ok(id) = name.parse()
        {
            *name = replace(id).to_string();
        }
    }
    names.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_ids_of_processes_and_threads_are_replaced() {
        for (path, replaced) in [
            ("/proc/1", "/proc/11"),
            ("/proc/1/fd/2", "/proc/11/fd/2"),
            ("/proc/1/task/2/fd/3", "/proc/11/task/12/fd/3"),
            ("/proc/self/task/2", "/proc/self/task/12"),
            ("/proc/", "/proc/"),
        ] {
            assert_eq!(replace_ids(path, |id| id + 10), replaced);
        }
    }
}
