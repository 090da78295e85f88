//! Kills a process that makes no progress, so that its test fails and does not hang.
//!
//! The time in which a process waits for a processor or a disk does not count, so a busy machine fails no test. Only Linux
//! shows that time. On other systems, all elapsed time counts as idle.

use std::fs;
use std::process::Child;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

/// The watchdog ends a process at either of these times, which include its descendants.
#[derive(Clone, Copy)]
pub struct Limits {
    /// Total time in which all threads sleep.
    pub idle: Duration,
    /// CPU time. Only an endless loop should need it.
    pub cpu: Duration,
}

const LIMITS: Limits = Limits { idle: Duration::from_secs(180), cpu: Duration::from_secs(600) };

const INTERVAL: Duration = Duration::from_millis(500);

/// The unit of CPU time in `/proc`, on all usual processors.
const TICK: Duration = Duration::from_millis(10);

/// Watches the process until the returned sender is dropped.
pub fn watch(child: &Child) -> Sender<()> {
    watch_with(child, LIMITS)
}

pub fn watch_with(child: &Child, limits: Limits) -> Sender<()> {
    let pid = child.id();
    let (alive, dropped) = mpsc::channel();
    thread::spawn(move || {
        let mut idle = Duration::ZERO;
        while dropped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
            let family = Family::of(pid);
            if !family.is_working {
                idle += INTERVAL;
            }
            if idle >= limits.idle || family.cpu >= limits.cpu {
                eprintln!("process {pid} is killed after {idle:?} of sleep and {:?} of CPU time", family.cpu);
                family.kill();
                return;
            }
        }
    });
    alive
}

/// The state of a process and its descendants.
#[derive(Default)]
struct Family {
    members: Vec<Pid>,
    /// Whether a thread runs, or waits for a processor or a disk.
    is_working: bool,
    cpu: Duration,
}

impl Family {
    fn of(pid: u32) -> Self {
        let mut family = Self::default();
        family.add(&pid.to_string());
        family
    }

    /// Includes the descendants, because they can hold pipes that the test reads to their end.
    fn kill(&self) {
        for &member in &self.members {
            // The process may have ended.
            let _ = kill_process(member, Signal::KILL);
        }
    }

    /// Ignores the processes and threads that end meanwhile.
    fn add(&mut self, pid: &str) {
        self.members.extend(pid.parse().ok().and_then(Pid::from_raw));

        // The times of the process and of its ended children: utime, stime, cutime and cstime in proc_pid_stat(5).
        let ticks = stat(&format!("/proc/{pid}")).into_iter().skip(11).take(4);
        self.cpu += TICK * ticks.filter_map(|ticks| ticks.parse::<u32>().ok()).sum();

        for thread in fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten() {
            let folder = thread.path().display().to_string();
            self.is_working |= stat(&folder).first().is_some_and(|state| state == "R" || state == "D");
            for child in
                fs::read_to_string(format!("{folder}/children")).unwrap_or_default().split_whitespace()
            {
                self.add(child);
            }
        }
    }
}

/// Returns the fields of the file `stat` in this folder, from the state on.
fn stat(folder: &str) -> Vec<String> {
    let text = fs::read_to_string(format!("{folder}/stat")).unwrap_or_default();
    let after_name = text.rsplit(')').next().unwrap_or_default();
    after_name.split_whitespace().map(str::to_owned).collect()
}
