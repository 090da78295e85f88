//! The ids that nodes see for processes and threads. They follow from the seed, and are unique in a test.
//!
//! All virtual ids are above the kernel's maximum. So a call accepts real ids too, such as the thread ids that a C
//! library keeps.

pub(super) mod identity;
mod lookups;

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use nix::unistd::Pid;

use super::ptrace::procfs::state_letter;
use crate::workbench::text::number::digit_runs;

/// No real id is higher.
pub(super) const REAL_MAX: i32 = 1 << 22;

/// Maximum processes outside the test that get an id, such as the parent of the nodes.
const OUTSIDERS_MAX: i32 = 64;

/// The ids of the nodes' processes and threads. They have seven digits, as the highest real ids do.
const FIRST: i32 = REAL_MAX + 1 + OUTSIDERS_MAX;
const LAST: i32 = 9_999_999;

/// Above this number of ids, those of processes and threads that have ended are forgotten.
const KNOWN_MAX: usize = 1 << 15;

/// Maximum files that are noted because an id is in their name.
const FILES_MAX: usize = 10_000;

/// See the [module](self). Clones share the table: a node can read the id of another node from a file.
#[derive(Clone)]
pub(super) struct Ids(Rc<RefCell<Table>>);

/// The process or thread that has a virtual id.
#[derive(Clone, Copy)]
struct Entry {
    tid: Pid,
    /// The number of its node, until that node is killed.
    node: Option<usize>,
}

#[derive(Default)]
struct Table {
    next: i32,
    real: HashMap<i32, Entry>,
    visible: HashMap<Pid, i32>,
    /// The keys of `real`. The first one is examined next when the table is full.
    queue: VecDeque<i32>,
    outsiders: Vec<Pid>,
    is_published: bool,
    /// See [`Ids::note_file`].
    files: BTreeSet<PathBuf>,
}

/// The part of the table that decides the ids of later processes.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Numbering {
    next: i32,
    outsiders: Vec<Pid>,
    is_published: bool,
}

/// What a virtual id stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    /// A process or thread of a node. If it has ended, the kernel may have reused this id.
    Traced(Pid),
    Outsider(Pid),
}

impl Ids {
    pub(super) fn new(seed: u64) -> Self {
        /// 2^64 divided by the golden ratio. Its multiples are far apart for seeds that are close together.
        const GOLDEN: u64 = 0x9E37_79B9_7F4A_7C15;

        // The upper 32 bits of the product are a fraction of 2^32. It selects the first id from the range.
        let fraction = (seed.wrapping_mul(GOLDEN) >> 32).cast_signed();
        let offset = (fraction * i64::from(LAST - FIRST)) >> 32;
        Self(Rc::new(RefCell::new(Table { next: FIRST + offset as i32, ..Table::default() })))
    }

    /// Gives a new process or thread of a node the next id.
    pub(super) fn add(&self, node: usize, tid: Pid) {
        let id = self.0.borrow_mut().take_free_id();
        self.add_as(node, tid, id);
    }

    /// Gives a process or thread an id. It takes the place of the id's earlier owner.
    pub(super) fn add_as(&self, node: usize, tid: Pid, id: i32) {
        let mut table = self.0.borrow_mut();
        if let Some(earlier) = table.visible.insert(tid, id) {
            table.real.remove(&earlier);
        }
        if let Some(earlier) = table.real.insert(id, Entry { tid, node: Some(node) }) {
            table.visible.remove(&earlier.tid);
        }
        table.queue.push_back(id);

        // Two steps for each new id make up for the ids that are still in use.
        for _ in 0..2 {
            if table.queue.len() > KNOWN_MAX {
                table.forget_if_ended();
            }
        }
    }

    /// Lets the ids of a killed node stand for nothing. The kernel can keep its processes as zombies.
    pub(super) fn revoke(&self, node: usize) {
        for entry in self.0.borrow_mut().real.values_mut().filter(|entry| entry.node == Some(node)) {
            entry.node = None;
        }
    }

    pub(super) fn numbering(&self) -> Numbering {
        let Table { next, ref outsiders, is_published, .. } = *self.0.borrow();
        Numbering { next, outsiders: outsiders.clone(), is_published }
    }

    pub(super) fn continue_with(&self, numbering: &Numbering) {
        let mut table = self.0.borrow_mut();
        table.next = numbering.next;
        table.outsiders.clone_from(&numbering.outsiders);
        table.is_published = numbering.is_published;
    }

    /// Returns the id that nodes see. Values that stay: 0, errors, the id of `init`, and virtual ids.
    pub(super) fn visible(&self, real: i32) -> i32 {
        if !(2..=REAL_MAX).contains(&real) {
            return real;
        }
        let pid = Pid::from_raw(real);
        let mut table = self.0.borrow_mut();
        table.visible.get(&pid).copied().or_else(|| table.outsider_id(pid)).unwrap_or(real)
    }

    /// Notes that a node gets the id of a process, which it may pass to any process of the test.
    pub(super) fn publish(&self) {
        self.0.borrow_mut().is_published = true;
    }

    pub(super) fn is_published(&self) -> bool {
        self.0.borrow().is_published
    }

    /// Whether a real id has been that of a node's process or thread.
    pub(super) fn is_traced(&self, real: Pid) -> bool {
        self.0.borrow().visible.contains_key(&real)
    }

    /// Notes the first folder or file of a changed path that has a virtual id in its name, if there is one.
    ///
    /// The next test with this seed has the same ids, and would take that file for its own.
    pub(super) fn note_file(&self, path: &Path) {
        let mut table = self.0.borrow_mut();
        let has_id = |path: &&Path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            digit_runs(&name).any(|id| id.parse().is_ok_and(|id| table.real.contains_key(&id)))
        };
        if let Some(named) = path.ancestors().filter(has_id).last()
            && table.files.len() < FILES_MAX
        {
            table.files.insert(named.to_owned());
        }
    }

    pub(super) fn take_files(&self) -> BTreeSet<PathBuf> {
        std::mem::take(&mut self.0.borrow_mut().files)
    }

    pub(super) fn owner(&self, id: i32) -> Option<Owner> {
        let table = self.0.borrow();
        if id >= FIRST {
            let entry = table.real.get(&id)?;
            return entry.node.map(|_| Owner::Traced(entry.tid));
        }
        let index = usize::try_from(id.checked_sub(REAL_MAX + 1)?).ok()?;
        table.outsiders.get(index).copied().map(Owner::Outsider)
    }
}

impl Table {
    fn take_free_id(&mut self) -> i32 {
        loop {
            let id = self.next;
            self.next = if id == LAST { FIRST } else { id + 1 };
            if !self.real.contains_key(&id) {
                return id;
            }
        }
    }

    fn forget_if_ended(&mut self) {
        let Some(id) = self.queue.pop_front() else { return };
        let Some(&Entry { tid, .. }) = self.real.get(&id) else { return };
        if state_letter(tid) == b'X' {
            self.real.remove(&id);
            self.visible.remove(&tid);
        } else {
            self.queue.push_back(id);
        }
    }

    fn outsider_id(&mut self, pid: Pid) -> Option<i32> {
        if !self.outsiders.contains(&pid) && self.outsiders.len() < OUTSIDERS_MAX as usize {
            self.outsiders.push(pid);
        }
        let index = self.outsiders.iter().position(|&outsider| outsider == pid)?;
        Some(REAL_MAX + 1 + index as i32)
    }
}

/// The processes of a node that have the filter of [lookups](super::ids::lookups).
#[derive(Default)]
pub(super) struct Lookups(Vec<Pid>);

impl Lookups {
    pub(super) fn inherit(&mut self, parent: Pid, child: Pid) {
        if self.0.contains(&parent) {
            self.0.push(child);
        }
    }

    pub(super) fn contains(&self, process: Pid) -> bool {
        self.0.contains(&process)
    }

    pub(super) fn remove(&mut self, process: Pid) {
        self.0.retain(|&other| other != process);
    }

    /// Returns whether the process is new.
    pub(super) fn insert(&mut self, process: Pid) -> bool {
        let is_new = !self.0.contains(&process);
        if is_new {
            self.0.push(process);
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_id(seed: u64) -> i32 {
        Ids::new(seed).0.borrow().next
    }

    #[test]
    fn neighbouring_seeds_have_distant_ids() {
        let mut firsts: Vec<_> = (0..64).map(first_id).collect();
        firsts.sort_unstable();
        assert!(firsts.windows(2).all(|pair| pair[1] - pair[0] > 40_000), "{firsts:?}");
    }

    #[test]
    fn ids_wrap_around_and_skip_those_in_use() {
        let ids = Ids::new(0);
        ids.add(0, Pid::from_raw(10));
        ids.0.borrow_mut().next = LAST;
        ids.add(0, Pid::from_raw(11));
        ids.add(0, Pid::from_raw(12));
        assert_eq!([10, 11, 12].map(|real| ids.visible(real)), [FIRST, LAST, FIRST + 1]);
    }

    #[test]
    fn a_reused_real_id_gets_another_virtual_id() {
        let ids = Ids::new(0);
        ids.add(0, Pid::from_raw(10));
        ids.add(0, Pid::from_raw(10));
        assert_eq!((ids.owner(FIRST), ids.visible(10)), (None, FIRST + 1));
    }

    #[test]
    fn only_the_ids_of_a_killed_node_stand_for_nothing() {
        let ids = Ids::new(0);
        ids.add(0, Pid::from_raw(10));
        ids.add(1, Pid::from_raw(11));
        ids.revoke(0);
        assert_eq!(
            [FIRST, FIRST + 1].map(|id| ids.owner(id)),
            [None, Some(Owner::Traced(Pid::from_raw(11)))]
        );
    }

    #[test]
    fn a_full_table_keeps_running_processes() {
        let ids = Ids::new(0);
        ids.add(0, Pid::this());
        for ended in 1..KNOWN_MAX as i32 + 10 {
            ids.add(0, Pid::from_raw(REAL_MAX + ended));
        }
        assert_eq!(ids.0.borrow().real.len(), KNOWN_MAX);
        assert_eq!(ids.owner(FIRST), Some(Owner::Traced(Pid::this())));
    }

    #[test]
    fn outsiders_beyond_the_limit_keep_their_real_ids() {
        let ids = Ids::new(0);
        let visible: Vec<_> = (0..=OUTSIDERS_MAX).map(|index| ids.visible(100 + index)).collect();
        assert_eq!(visible[OUTSIDERS_MAX as usize - 1..], [FIRST - 1, 100 + OUTSIDERS_MAX]);
        assert_eq!(ids.owner(visible[1]), Some(Owner::Outsider(Pid::from_raw(101))));
    }
}
