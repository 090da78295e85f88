//! The [replacements](super::stand_in) of sockets that several processes of a node share.
//!
//! The tracer can make calls only in a thread that is stopped at a call. So it keeps a copy of the new socket, and gives
//! it to each other process at the next call of that process.

use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::OwnedFd;

use nix::unistd::Pid;

use crate::workbench::tracer::launch::spawns::SPAWNS;
use crate::workbench::tracer::ptrace::procfs::socket_inodes;

/// The processes of a node, each with one of its threads.
pub(crate) type Processes = BTreeMap<Pid, Pid>;

/// The handovers of one node. Each has an open socket, so the limit of open files bounds them.
#[derive(Default)]
pub(crate) struct Handovers {
    pending: Vec<Handover>,
    /// The sockets that each process had when it was first examined. Only these can be inherited.
    first_seen: BTreeMap<Pid, BTreeSet<u64>>,
}

pub(crate) struct Handover {
    /// The inodes that the socket has had, and the present one.
    pub(crate) old: Vec<u64>,
    new: u64,
    pub(crate) socket: OwnedFd,
    /// The processes that are known not to have an old inode.
    done: BTreeSet<Pid>,
}

/// The old inodes of a replaced socket, and the processes without them.
pub(crate) struct Sharing(Vec<u64>, BTreeSet<Pid>);

impl Handovers {
    /// Examines a socket that one process has replaced. Returns `None` if no other process has it.
    pub(crate) fn sharing(&mut self, inode: u64, own: Pid, processes: &Processes) -> Option<Sharing> {
        let earlier = self.pending.iter().position(|handover| handover.new == inode);
        let mut old = earlier.map(|index| self.remove(index)).unwrap_or_default();

        self.first_seen.retain(|process, _| processes.contains_key(process));
        // A process that has inherited the socket can replace it before its own first examination.
        let mut may_be_shared = !old.is_empty() || !self.first_seen.contains_key(&own);
        if processes.len() == 1 {
            return None;
        }
        for (&process, &tid) in processes {
            let seen = self.first_seen.entry(process).or_insert_with(|| socket_inodes(tid).collect());
            may_be_shared |= seen.contains(&inode);
        }
        old.push(inode);

        let lacks = |tid| !may_be_shared || !socket_inodes(tid).any(|open| old.contains(&open));
        let done: BTreeSet<_> =
            processes.iter().filter(|&(_, &tid)| lacks(tid)).map(|(&process, _)| process).collect();
        (done.len() < processes.len()).then_some(Sharing(old, done))
    }

    pub(crate) fn insert(&mut self, Sharing(old, done): Sharing, new: u64, socket: OwnedFd) {
        self.pending.push(Handover { old, new, socket, done });
        // The new socket is shared, too.
        self.first_seen.clear();
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Whether a process may have an old socket.
    pub(crate) fn await_process(&self, process: Pid) -> bool {
        self.pending.iter().any(|handover| !handover.done.contains(&process))
    }

    /// Returns the handovers that a process may need. They count as done.
    pub(crate) fn take_for(&mut self, process: Pid) -> impl Iterator<Item = &Handover> {
        self.pending
            .iter_mut()
            .filter_map(move |handover| handover.done.insert(process).then_some(&*handover))
    }

    /// Closes the copies that no process needs.
    pub(crate) fn prune(&mut self, processes: &Processes) {
        let is_done = |handover: &Handover| processes.keys().all(|process| handover.done.contains(process));
        while let Some(index) = self.pending.iter().position(is_done) {
            self.remove(index);
        }
    }

    fn remove(&mut self, index: usize) -> Vec<u64> {
        let _guard = SPAWNS.exclude();
        let Handover { old, socket, .. } = self.pending.remove(index);
        drop(socket);
        old
    }
}
