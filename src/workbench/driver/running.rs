//! A process that is killed together with its children.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, ExitStatus};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, getpgid, kill_process, kill_process_group};

use crate::workbench::starter;

/// How often the exit status is polled, and the pause after each poll.
const EXIT_POLLS: u32 = 20;
const EXIT_POLL_PAUSE: Duration = Duration::from_millis(5);

/// The process group of each [`Running`] process, by its mark.
static GROUPS: Mutex<BTreeMap<String, u32>> = Mutex::new(BTreeMap::new());

/// A process. Dropping it kills the process and its children.
pub(crate) struct Running {
    child: Child,
    /// An entry `name=value` in the environment, by which the children of the process are found, even if they leave its group.
    mark: String,
}

impl Running {
    /// The variable for the mark of a process that is no node of a test.
    pub(crate) const OUTSIDE_TEST: &str = "MESSENGER_PROCESS_MARK";

    /// Starts a process, with a unique value in the environment variable `variable`.
    pub(crate) fn spawn(command: &mut Command, variable: &str) -> io::Result<Self> {
        static STARTED: AtomicU64 = AtomicU64::new(0);

        let value = format!("{}-{}", std::process::id(), STARTED.fetch_add(1, Ordering::Relaxed));

        // A separate process group, which Ctrl-C in the terminal does not reach.
        command.process_group(0).env(variable, &value);

        // With the lock, no process starts unlisted during `kill_all_and_exit`.
        let mut groups = groups();
        let child = if variable == Self::OUTSIDE_TEST { command.spawn() } else { starter::spawn(command) }?;
        let running = Self { child, mark: format!("{variable}={value}") };
        groups.insert(running.mark.clone(), running.group());
        Ok(running)
    }

    /// Kills all running processes and their children, and calls `exit`, which runs no destructors.
    #[cfg(feature = "cli")]
    pub(crate) fn kill_all_and_exit(exit: impl FnOnce()) {
        let groups = groups();
        for (mark, &group) in groups.iter() {
            kill_family(group, mark);
        }
        exit();
    }

    /// Takes the stdin, stdout and stderr of the process, if all three are pipes.
    pub(crate) fn pipes(&mut self) -> Option<(ChildStdin, ChildStdout, ChildStderr)> {
        Some((self.child.stdin.take()?, self.child.stdout.take()?, self.child.stderr.take()?))
    }

    /// The process group of the program.
    pub(super) fn group(&self) -> u32 {
        self.child.id()
    }

    /// Returns the exit status, if the process has exited.
    pub(crate) fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        self.child.try_wait()
    }

    #[cfg(feature = "cli")]
    pub(crate) fn wait(&mut self) -> io::Result<ExitStatus> {
        self.child.wait()
    }

    /// Waits briefly for the process to exit. Returns its exit status.
    pub(crate) fn wait_briefly(&mut self) -> io::Result<Option<ExitStatus>> {
        for _ in 0..EXIT_POLLS {
            if let Some(status) = self.child.try_wait()? {
                return Ok(Some(status));
            }
            thread::sleep(EXIT_POLL_PAUSE);
        }
        Ok(None)
    }

    /// Returns the process and its children: all processes in its group or with its mark.
    pub(crate) fn processes(&self) -> impl Iterator<Item = Pid> {
        find_processes(|folder| {
            super::load::group(folder) == Some(self.group()) || has_mark(folder, &self.mark)
        })
    }

    /// The CPU time of the running threads of its group. It is zero without `/proc`.
    #[cfg(feature = "cli")]
    pub(crate) fn cpu_time(&self) -> Duration {
        Duration::from_nanos(super::load::of_groups(&[self.group()])[0].ran)
    }

    /// Kills the process and its children.
    pub(crate) fn kill(&mut self) {
        kill_family(self.group(), &self.mark);
        let _ = self.child.wait();
    }

    /// Sends a signal to the process and its children.
    pub(super) fn signal(&self, signal: Signal) {
        signal_family(self.group(), &self.mark, signal);
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.kill();
        groups().remove(&self.mark);
    }
}

fn groups() -> MutexGuard<'static, BTreeMap<String, u32>> {
    GROUPS.lock().expect("no thread panics while it has the lock")
}

fn kill_family(group: u32, mark: &str) {
    // A process may start another process before it is killed.
    const ROUNDS: usize = 10;

    for _ in 0..ROUNDS {
        if !signal_family(group, mark, Signal::KILL) {
            break;
        }
    }
}

/// Sends a signal to a group, and to the processes with a mark. Returns whether it found others than the group's leader.
fn signal_family(group: u32, mark: &str, signal: Signal) -> bool {
    let pid = i32::try_from(group).ok().and_then(Pid::from_raw);
    if let Some(pid) = pid {
        // The process may have exited.
        let _ = kill_process_group(pid, signal);
    }

    let marked = find_processes(|folder| has_mark(folder, mark));
    let others: Vec<Pid> = marked.filter(|&other| Some(other) != pid).collect();
    // A member of the group has the signal already, and many programs exit at once after a second SIGTERM.
    for &other in others.iter().filter(|&&other| getpgid(Some(other)).ok() != pid) {
        let _ = kill_process(other, signal);
    }
    !others.is_empty()
}

/// Returns the processes whose folder in `/proc` matches. Systems without `/proc` return no processes.
fn find_processes(matches: impl Fn(&Path) -> bool) -> impl Iterator<Item = Pid> {
    fs::read_dir("/proc").into_iter().flatten().filter_map(move |process| {
        let process = process.ok()?;
        let pid = Pid::from_raw(process.file_name().to_str()?.parse().ok()?)?;
        matches(&process.path()).then_some(pid)
    })
}

/// Whether a process has this mark in its environment.
fn has_mark(process: &Path, mark: &str) -> bool {
    let environment = fs::read(process.join("environ")).unwrap_or_default();
    environment.split(|&byte| byte == 0).any(|entry| entry == mark.as_bytes())
}
