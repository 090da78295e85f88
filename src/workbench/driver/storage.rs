//! Finds out whether a node ended because of the test's disk or file size limit, which is no fault of the node.

use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::ExitStatus;

use rustix::process::{Resource, Signal, getrlimit};

use crate::workbench::text::format::thousands;

/// A disk with less free space counts as full.
const FULL_BYTES: u64 = 64 << 10;

/// A disk with less free space can have refused a write: a node may reserve space, or remove a file after the error.
const SCARCE_BYTES: u64 = 256 << 20;

/// An error of a write that a node reported on stderr.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteError {
    FileTooLarge,
    NoSpace,
    Quota,
}

impl WriteError {
    /// Finds the system's text of an error in a line. Go and Node.js write its first letter in lower case.
    pub(super) fn find(line: &str) -> Option<Self> {
        const TEXTS: [(&str, WriteError); 4] = [
            ("ile too large", WriteError::FileTooLarge),
            // A shell writes this after the signal has ended its child.
            ("ile size limit exceeded", WriteError::FileTooLarge),
            ("o space left on device", WriteError::NoSpace),
            ("isk quota exceeded", WriteError::Quota),
        ];
        TEXTS.into_iter().find(|(text, _)| line.contains(text)).map(|(_, error)| error)
    }
}

/// The limits for the files of a test's nodes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Storage {
    /// The file size limit of this process, which the nodes inherit.
    file_bytes_max: Option<u64>,
    /// Free space on the disk of the data folders, if it is known.
    free_bytes: Option<u64>,
}

impl Storage {
    pub(super) fn measure(folder: &Path) -> Self {
        // Some virtual file systems report no blocks or no inodes at all.
        let disk = rustix::fs::statvfs(folder).ok().filter(|disk| disk.f_blocks > 0);
        let free_bytes = disk.map(|disk| {
            let lacks_inodes = disk.f_files > 0 && disk.f_favail == 0;
            if lacks_inodes { 0 } else { disk.f_bavail.saturating_mul(disk.f_frsize) }
        });
        Self { file_bytes_max: getrlimit(Resource::Fsize).current, free_bytes }
    }

    /// Describes the limit that explains the end of a node, if there is one.
    pub(super) fn reached_limit(
        self,
        status: Option<ExitStatus>,
        error: Option<WriteError>,
    ) -> Option<String> {
        if let Some(bytes) = self.file_bytes_max
            && (error == Some(WriteError::FileTooLarge) || status.is_some_and(is_file_size_signal))
        {
            let bytes = thousands(usize::try_from(bytes).unwrap_or(usize::MAX));
            return Some(format!("it reached the test's file size limit of {bytes} bytes (ulimit -f)"));
        }
        if error == Some(WriteError::Quota) {
            return Some("it reached the disk quota of the test's user".to_owned());
        }

        let needed = if error == Some(WriteError::NoSpace) { SCARCE_BYTES } else { FULL_BYTES };
        (self.free_bytes? < needed).then(|| "the disk of the test's store is full".to_owned())
    }
}

/// Whether SIGXFSZ ended a process, or the child of a shell. A shell exits with 128 plus the signal.
fn is_file_size_signal(status: ExitStatus) -> bool {
    let signal = Signal::XFSZ.as_raw();
    status.signal() == Some(signal) || status.code() == Some(128 + signal)
}

#[cfg(test)]
mod tests {
    use super::*;

    const AMPLE: Storage = Storage { file_bytes_max: None, free_bytes: Some(SCARCE_BYTES) };

    fn is_excused(storage: Storage, stderr: &str) -> bool {
        storage.reached_limit(None, WriteError::find(stderr)).is_some()
    }

    #[test]
    fn an_error_of_a_node_counts_only_if_the_test_has_that_limit() {
        let limited = Storage { file_bytes_max: Some(512), ..AMPLE };
        let scarce = Storage { free_bytes: Some(SCARCE_BYTES - 1), ..AMPLE };
        for (storage, stderr) in [
            (limited, "OSError: [Errno 27] File too large"),
            (limited, "write log: file too large"),
            (scarce, "Error: ENOSPC: no space left on device, write"),
        ] {
            assert!(is_excused(storage, stderr) && !is_excused(AMPLE, stderr), "{stderr}");
            assert!(!is_excused(storage, "KeyError: 3"), "{storage:?}");
        }
    }

    #[test]
    fn a_full_disk_needs_no_error_of_the_node() {
        assert!(is_excused(Storage { free_bytes: Some(FULL_BYTES - 1), ..AMPLE }, ""));
        assert!(!is_excused(Storage { free_bytes: Some(FULL_BYTES), ..AMPLE }, ""));
        assert!(!is_excused(Storage { free_bytes: None, ..AMPLE }, ""));
    }
}
