//! Calls after which a file changes while the tracer does not see it: `mmap`, `mprotect` and Linux AIO.

use std::path::PathBuf;

use nix::libc;
use nix::unistd::Pid;

use super::disk_call::Decoder;
use crate::workbench::tracer::action::Action;
use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::disk::WHOLE_FILE;
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{OpenFile, shared_mappings};

/// The operations of a `struct iocb`, as in `linux/aio_abi.h`.
const PWRITE: u16 = 1;
const FSYNC: u16 = 2;
const FDSYNC: u16 = 3;
const PWRITEV: u16 = 8;

/// What happens to a file.
enum Effect {
    Write,
    /// A sync whose exact effect is not known. It syncs a file elsewhere, or is the unseen end of a synchronous write.
    InexactSync,
    Sync,
}

impl Node {
    /// Passes the effects of such a call to the model of the disk. No fault changes these calls.
    pub(crate) fn note_unseen_writes(&mut self, index: usize, call: &Call) {
        if self.faults.disk.is_none() {
            return;
        }
        let decoder = self.decoder(index);
        let effects = match (call.number(), call.args()) {
            (libc::SYS_mmap, [_, _, protection, flags, fd, _]) if int(flags) & libc::MAP_ANONYMOUS == 0 => {
                let Some((file, ..)) = decoder.writable_file(fd) else { return };
                self.faults.has_mapped_file = true;
                Vec::from_iter((int(protection) & libc::PROT_WRITE != 0).then_some((file, Effect::Write)))
            }
            (libc::SYS_mprotect, [addr, length, ..]) if self.faults.has_mapped_file => {
                let mappings = shared_mappings(decoder.tid, addr..addr.saturating_add(length));
                decoder.mapped_files(&mappings).into_iter().map(|(file, _)| (file, Effect::Write)).collect()
            }
            (libc::SYS_io_submit, [_, count, list, ..]) => requests(decoder.tid, list, count)
                .filter_map(|request| effect_of_request(&decoder, request))
                .collect(),
            _ => return,
        };

        let Some(disk) = &mut self.faults.disk else { return };
        for (file, effect) in effects {
            match effect {
                Effect::Write => disk.expect_unseen_writes(&file),
                Effect::InexactSync => disk.assume_durable(&file),
                Effect::Sync => disk.sync(&file, &WHOLE_FILE),
            }
        }
    }

    /// Gives the written files the node's time. The kernel sets their times when it accepts a request, not at its end.
    pub(super) fn finish_io_submit(&mut self, index: usize, call: &Call, result: i64) -> Action {
        let (tid, [_, _, list, ..]) = (self.threads[index].tid, call.args());
        for request in requests(tid, list, result.try_into().unwrap_or(0)) {
            let [_data, _key_and_flags, operation_and_fd] = memory::read_words(tid, request);
            if matches!(operation_and_fd as u16, PWRITE | PWRITEV) {
                self.correct_times(&paths::of_descriptor(tid, int(operation_and_fd >> 32)));
            }
        }
        Action::Return(result)
    }
}

/// Returns the addresses of the first requests of an `io_submit`.
fn requests(tid: Pid, list: u64, count: u64) -> impl Iterator<Item = u64> {
    let pointers = (0..count).map(move |index| memory::read_words(tid, list.wrapping_add(index * 8)));
    pointers.map(|[request]| request).take_while(|&request| request != 0)
}

/// Reads a `struct iocb`.
fn effect_of_request(decoder: &Decoder<'_>, request: u64) -> Option<(PathBuf, Effect)> {
    let [_data, key_and_flags, operation_and_fd] = memory::read_words(decoder.tid, request);
    let fd = operation_and_fd >> 32;
    let is_synchronous = |open: &OpenFile| open.is_synchronous(int(key_and_flags >> 32));
    let elsewhere = || (paths::of_descriptor(decoder.tid, int(fd)), Effect::InexactSync);

    match (operation_and_fd as u16, decoder.is_elsewhere(fd)) {
        (PWRITE | PWRITEV, false) => {
            let (file, _, open) = decoder.writable_file(fd)?;
            Some((file, if is_synchronous(&open) { Effect::InexactSync } else { Effect::Write }))
        }
        (PWRITE | PWRITEV, true) => is_synchronous(&OpenFile::read(decoder.tid, int(fd))).then(elsewhere),
        (FSYNC | FDSYNC, false) => Some((decoder.open_file(fd)?.0, Effect::Sync)),
        (FSYNC | FDSYNC, true) => Some(elsewhere()),
        _ => None,
    }
}
