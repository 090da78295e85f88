//! Makes sure that a fork gets all memory of a process, and shares none that it can change.

use std::ops::Range;
use std::{fs, io};

use nix::libc;

use super::caller::Caller;
use crate::workbench::tracer::arch::to_arg;

/// The flags of `/proc/ID/smaps` with which a fork lacks a mapping or its contents, and the advice that removes each.
const FORK_FLAGS: [(&str, i32); 2] = [("dc", libc::MADV_DOFORK), ("wf", libc::MADV_KEEPONFORK)];

/// Prepares the memory of a process for a fork. Returns the bytes that no file backs.
pub(super) fn prepare(caller: &Caller) -> io::Result<u64> {
    let smaps = fs::read(format!("/proc/{}/smaps", caller.tid))?;
    let mut range = 0..0;
    let mut kibibytes = 0;
    for line in String::from_utf8_lossy(&smaps).lines() {
        let words: Vec<_> = line.split_ascii_whitespace().collect();
        match words[..] {
            ["Anonymous:", size, _] => kibibytes += size.parse().unwrap_or(0),
            // `sh` marks a shared mapping of a file that is open for writing, or of no file.
            ["VmFlags:", ref flags @ ..] if flags.contains(&"sh") => {
                return Err(io::Error::other("it has shared memory"));
            }
            ["VmFlags:", ref flags @ ..] => {
                for (_, advice) in FORK_FLAGS.into_iter().filter(|(flag, _)| flags.contains(flag)) {
                    caller
                        .call(libc::SYS_madvise, &[range.start, range.end - range.start, to_arg(advice)])?;
                }
            }
            [first, ..] => range = parse_range(first).unwrap_or(range),
            [] => {}
        }
    }
    Ok(kibibytes * 1024)
}

/// Parses addresses such as `400000-401000`.
fn parse_range(text: &str) -> Option<Range<u64>> {
    let (start, end) = text.split_once('-')?;
    Some(u64::from_str_radix(start, 16).ok()?..u64::from_str_radix(end, 16).ok()?)
}
