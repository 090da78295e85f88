//! Reads the properties of a thread from `/proc`. A thread that has exited has no files there.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::PathBuf;

use nix::libc;
use nix::unistd::Pid;

/// A thread's state: `R` runs, `S` and `D` wait in the kernel, `t` is stopped by the tracer, `Z` has exited.
pub(super) fn state_letter(tid: Pid) -> u8 {
    let stat = fs::read(format!("/proc/{tid}/stat")).unwrap_or_default();
    let name_end = stat.iter().rposition(|&byte| byte == b')');
    name_end.and_then(|end| stat.get(end + 2).copied()).unwrap_or(b'X')
}

/// Whether a thread waits in a call. State `S` alone is not enough, because some calls check their condition once more
/// in this state.
pub(super) fn is_blocked(tid: Pid) -> bool {
    if state_letter(tid) != b'S' {
        return false;
    }
    let is_in_call = fs::read(format!("/proc/{tid}/syscall")).is_ok_and(|call| !call.starts_with(b"running"));
    is_in_call && state_letter(tid) == b'S'
}

/// Processor time that a thread has used, in nanoseconds. Other programs do not slow this clock down.
pub(super) fn processor_time(tid: Pid) -> u64 {
    let stat = fs::read_to_string(format!("/proc/{tid}/schedstat")).unwrap_or_default();
    stat.split(' ').next().and_then(|time| time.parse().ok()).unwrap_or(0)
}

/// The name of an open file, such as `/dev/urandom` or `pipe:[123]`.
pub(super) fn file_name(tid: Pid, fd: i32) -> PathBuf {
    fs::read_link(format!("/proc/{tid}/fd/{fd}")).unwrap_or_default()
}

/// The value of the line that begins with `name`.
pub(super) fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix(name)).map(str::trim_ascii)
}

/// Whether an open file is non-blocking.
pub(super) fn is_nonblocking(tid: Pid, fd: i32) -> bool {
    // The flags are in the second line, so one short read is enough.
    let mut info = [0; 64];
    let length = File::open(format!("/proc/{tid}/fdinfo/{fd}")).and_then(|mut file| file.read(&mut info));
    is_nonblocking_in(&String::from_utf8_lossy(&info[..length.unwrap_or(0)]))
}

/// Whether the text of a file in `fdinfo` has the flag `O_NONBLOCK`.
pub(super) fn is_nonblocking_in(info: &str) -> bool {
    let flags = field(info, "flags:").and_then(|flags| i32::from_str_radix(flags, 8).ok());
    flags.is_some_and(|flags| flags & libc::O_NONBLOCK != 0)
}

/// Masks with a bit for each signal.
pub(super) struct Signals {
    /// The pending signals of a thread and its process.
    pub(super) pending: u64,
    /// The signals that the thread blocks.
    pub(super) blocked: u64,
}

pub(super) fn signals(tid: Pid) -> Signals {
    let status = fs::read_to_string(format!("/proc/{tid}/status")).unwrap_or_default();
    let mask = |name| field(&status, name).and_then(|mask| u64::from_str_radix(mask, 16).ok()).unwrap_or(0);
    Signals { pending: mask("SigPnd:") | mask("ShdPnd:"), blocked: mask("SigBlk:") }
}
