//! Finds all processes of a submission, limits them, and ends them.
//!
//! This process adopts orphans, so no process leaves its descendants. Those of the submission have a further seccomp
//! filter, which they cannot remove. A limit of the kernel would hold for one process, or for all processes of the user.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;
use std::{fs, io, process, thread};

use rustix::process::{Pid, Signal, getpid, kill_process, kill_process_group, set_child_subreaper};

use crate::workbench::driver::confinement::permissions::Limits;
use crate::workbench::driver::load;
use crate::workbench::text::flag::{MAX_MEMORY, MAX_PROCESSES};

const INTERVAL: Duration = Duration::from_millis(200);

/// Maximum rounds of signals. A process can start another one before it is killed.
const KILL_ROUNDS: usize = 1_000;

/// See the [module](self). Dropping it ends the processes.
pub(in crate::workbench::driver::confinement) struct Watch(Arc<Shared>);

struct Shared {
    limits: Limits,
    /// The number of seccomp filters that this process has.
    own_filters: u64,
    /// The first process of each node.
    nodes: Mutex<BTreeSet<u32>>,
    excess: OnceLock<String>,
}

/// What `/proc/PID/status` shows.
struct Status {
    id: u32,
    filters: u64,
    /// The memory that no file backs.
    kibibytes: u64,
    has_ended: bool,
}

impl Watch {
    pub(in crate::workbench::driver::confinement) fn start(limits: Limits) -> io::Result<Self> {
        set_child_subreaper(Some(getpid()))?;
        let own_filters = Status::read(process::id())?.filters;
        let shared =
            Arc::new(Shared { limits, own_filters, nodes: Mutex::default(), excess: OnceLock::new() });
        let watched = Arc::downgrade(&shared);
        thread::Builder::new().spawn(move || {
            thread::sleep(INTERVAL);
            while let Some(shared) = watched.upgrade() {
                shared.enforce();
                thread::sleep(INTERVAL);
            }
        })?;
        Ok(Self(shared))
    }

    /// Returns a function that gives a process and its children limits of their own.
    pub(in crate::workbench::driver::confinement) fn node_counter(&self) -> impl Fn(u32) + Send + use<> {
        let shared = Arc::clone(&self.0);
        move |id| {
            shared.nodes.lock().expect("no thread panicked").insert(id);
        }
    }

    /// Says which limit the submission has exceeded.
    pub(in crate::workbench::driver::confinement) fn excess(&self) -> Option<String> {
        self.0.excess.get().cloned()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.0.kill_all();
    }
}

impl Shared {
    fn enforce(&self) {
        let Limits { mebibytes, processes } = self.limits;
        for family in self.families().into_values() {
            let excess = if family.iter().filter(|process| !process.has_ended).count() > processes {
                format!(
                    "the submission was stopped: a node had more than {processes} processes ({MAX_PROCESSES})"
                )
            } else if family.iter().map(|process| process.kibibytes).sum::<u64>() >> 10 > mebibytes {
                format!(
                    "the submission was stopped: a node used more than {mebibytes} MiB of memory ({MAX_MEMORY})"
                )
            } else {
                continue;
            };
            self.excess.get_or_init(|| excess);
            return self.kill_all();
        }
    }

    /// Returns the processes of the submission by their node. All orphans count as one node, `None`.
    fn families(&self) -> BTreeMap<Option<u32>, Vec<Status>> {
        let mut children = load::children_by_parent();
        let nodes = self.nodes.lock().expect("no thread panicked").clone();
        let mut families = BTreeMap::<_, Vec<_>>::new();
        for first in children.remove(&process::id()).unwrap_or_default() {
            let family = families.entry(nodes.get(&first).copied()).or_default();
            let mut open = vec![first];
            while let Some(id) = open.pop() {
                family.extend(Status::read(id).ok().filter(|status| status.filters > self.own_filters));
                open.extend(children.remove(&id).unwrap_or_default());
            }
        }
        families
    }

    fn kill_all(&self) {
        for _ in 0..KILL_ROUNDS {
            let running = self.families().into_values().flatten().filter(|process| !process.has_ended);
            let ids: Vec<_> = running.filter_map(|process| Pid::from_raw(process.id.cast_signed())).collect();
            if ids.is_empty() {
                return;
            }
            for id in ids {
                // A group with this id is one that the process has created. Its signal also reaches the newest members.
                let _ = kill_process_group(id, Signal::KILL);
                let _ = kill_process(id, Signal::KILL);
            }
            thread::sleep(Duration::from_millis(1));
        }
    }
}

impl Status {
    fn read(id: u32) -> io::Result<Self> {
        // The name of a process can have any bytes.
        let bytes = fs::read(format!("/proc/{id}/status"))?;
        let text = String::from_utf8_lossy(&bytes);
        let field =
            |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next());
        let number = |name: &str| field(name).and_then(|value| value.parse().ok()).unwrap_or(0);
        Ok(Self {
            id,
            filters: number("Seccomp_filters:"),
            kibibytes: number("RssAnon:") + number("RssShmem:") + number("VmSwap:"),
            // A process lives on after the end of its first thread.
            has_ended: field("State:") == Some("Z") && number("Threads:") <= 1,
        })
    }
}
