//! What a held thread waits for, in the words of a report.

use nix::libc;
use nix::unistd::Pid;

use super::thread::{NEVER, NO_SOCKET_TIMEOUT, State, Thread, Wait};
use crate::time::Instant;
use crate::workbench::history::Names;
use crate::workbench::tracer::arch::{Call, int, uint};
use crate::workbench::tracer::files::connections::Connection;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::memory;
use crate::workbench::tracer::ptrace::procfs::{Interest, file_name};
use crate::workbench::tracer::syscalls::syscall::Awaited;
use crate::workbench::tracer::syscalls::table;

/// Maximum descriptors of a call that are examined.
const DESCRIPTORS_MAX: u32 = 1024;

/// Maximum kinds of waits in a description, and kinds of files in a wait.
const WAITS_MAX: usize = 5;
const FILES_MAX: usize = 3;

impl Node {
    /// Returns a text such as `2 threads wait for a lock or condition (futex), 1 thread waits for stdin (read)`.
    pub(crate) fn describe_threads(&self, names: &Names) -> String {
        let mut groups: Vec<(Activity, usize)> = Vec::new();
        for activity in self.threads.iter().filter_map(|thread| self.activity(thread)) {
            match groups.iter_mut().find(|(known, _)| known.is_like(&activity)) {
                Some((known, count)) => {
                    known.deadline = known.deadline.min(activity.deadline);
                    *count += 1;
                }
                None => groups.push((activity, 1)),
            }
        }

        let mut parts: Vec<_> =
            groups.iter().take(WAITS_MAX).map(|(activity, count)| activity.describe(*count, names)).collect();
        match groups.iter().skip(WAITS_MAX).map(|(_, count)| count).sum::<usize>() {
            0 => {}
            others => parts.push(format!("{others} more in other calls")),
        }
        parts.join(", ")
    }

    /// Returns `None` for a thread that has exited, and for Go's monitor.
    fn activity(&self, thread: &Thread) -> Option<Activity> {
        let busy =
            |verb| Activity { verb, object: "without waiting".to_owned(), call: None, deadline: NEVER };
        let (verb, object) = match thread.state {
            _ if thread.is_monitor => return None,
            State::Zombie => return None,
            // A thread that a tick has found busy has no call.
            State::Held(Wait::Turn) if thread.call.is_some() => return Some(busy("loop")),
            State::Held(Wait::Turn) | State::Running | State::Ready(_) => return Some(busy("compute")),
            State::Stopped => ("wait", "for SIGCONT".to_owned()),
            State::Held(Wait::Stall) => ("wait", "for the end of a stall".to_owned()),
            State::Held(Wait::Sleep) => ("sleep", String::new()),
            State::Held(Wait::Futex(_)) => ("wait", "for a lock or condition".to_owned()),
            State::Held(Wait::Stdin) => ("wait", "for stdin".to_owned()),
            State::Held(Wait::Kernel) => match self.describe_target(thread) {
                Some(target) => ("wait", format!("for {target}")),
                None => ("sleep", String::new()),
            },
            State::Vfork(_) => {
                let object = "for a child process".to_owned();
                return Some(Activity {
                    verb: "wait",
                    object,
                    call: Some("vfork".to_owned()),
                    deadline: NEVER,
                });
            }
        };
        Some(Activity { verb, object, call: thread.call.as_ref().map(call_name), deadline: thread.deadline })
    }

    /// Returns a text such as `a file lock (flock)` for a thread with a blocked call.
    pub(crate) fn describe_call(&self, thread: &Thread) -> String {
        let target = self.describe_target(thread).unwrap_or_else(|| "an event".to_owned());
        format!("{target} ({})", call_name(&thread.call()))
    }

    /// Returns `None` for a poll without descriptors.
    fn describe_target(&self, thread: &Thread) -> Option<String> {
        let prefix = match awaited(&thread.call()) {
            Awaited::Child => return Some("a child process".to_owned()),
            Awaited::Signal => return Some("a signal".to_owned()),
            Awaited::Timeout => return Some("a timeout".to_owned()),
            Awaited::Shared(text) => return Some(text.to_owned()),
            Awaited::Output => "room in ",
            Awaited::Input | Awaited::Array | Awaited::Sets | Awaited::Epoll => "",
        };

        let mut files: Vec<_> = descriptors(thread).map(|fd| self.describe_file(thread.tid, fd)).collect();
        files.sort_unstable_by_key(|&file| (file != "stdin", file));
        files.dedup();
        files.truncate(FILES_MAX);
        (!files.is_empty()).then(|| format!("{prefix}{}", files.join(" or ")))
    }

    fn describe_file(&self, tid: Pid, fd: i32) -> &'static str {
        let name = file_name(tid, fd).to_string_lossy().into_owned();
        match name.split_once(':') {
            _ if self.pipes.stdin_inode().is_ok_and(|inode| name == format!("pipe:[{inode}]")) => "stdin",
            Some(("pipe", _)) => "a pipe",
            Some(("socket", _)) => "a socket",
            Some(("anon_inode", "[timerfd]")) => "a timer",
            Some(("anon_inode", "[signalfd]")) => "a signal",
            Some(("anon_inode", "[pidfd]")) => "a child process",
            Some(("anon_inode", _)) => "an event",
            _ => "a named pipe or device",
        }
    }

    /// Returns a text such as `127.0.0.1:5432 (recvfrom)` if a thread waits for a peer outside the test.
    pub(crate) fn awaited_peer(&self) -> Option<String> {
        self.connections.outside().next()?;
        self.blocked_threads().find_map(|thread| {
            let call = thread.call();
            // Go adds each socket to its epoll instance, but a goroutine tries to read before it waits.
            let has_all_sockets = thread.is_go && matches!(awaited(&call), Awaited::Epoll);
            let is_awaited = |connection: &&Connection| connection.was_read || !has_all_sockets;

            let mut outside =
                descriptors(thread).filter_map(|fd| self.connections.find_outside(thread.tid, fd));
            Some(format!("{} ({})", outside.find(is_awaited)?.peer, call_name(&call)))
        })
    }

    /// Whether a program outside the test could end the wait of a thread.
    pub(crate) fn is_exposed(&self) -> bool {
        self.blocked_threads().any(|thread| {
            let is_shared = |fd| {
                let name = file_name(thread.tid, fd);
                // Another program can open a file that has a path, such as a named pipe or a device.
                name.has_root()
                    || name.as_os_str() == "anon_inode:inotify"
                    || self.connections.find_outside(thread.tid, fd).is_some()
            };
            matches!(awaited(&thread.call()), Awaited::Shared(_)) || descriptors(thread).any(is_shared)
        })
    }

    /// Whether the tracer has stopped a thread that does not wait.
    pub(crate) fn is_preempted(&self) -> bool {
        self.threads.iter().any(|thread| matches!(thread.state, State::Held(Wait::Turn)))
    }

    pub(crate) fn blocked_threads(&self) -> impl Iterator<Item = &Thread> {
        self.threads.iter().filter(|thread| matches!(thread.state, State::Held(Wait::Kernel)))
    }
}

/// What a thread does.
struct Activity {
    verb: &'static str,
    object: String,
    call: Option<String>,
    deadline: u64,
}

impl Activity {
    /// Whether both differ only in the time of their deadlines.
    fn is_like(&self, other: &Self) -> bool {
        (self.verb, &self.object, &self.call, self.has_deadline())
            == (other.verb, &other.object, &other.call, other.has_deadline())
    }

    const fn has_deadline(&self) -> bool {
        self.deadline < NO_SOCKET_TIMEOUT
    }

    fn describe(&self, threads: usize, names: &Names) -> String {
        let Self { verb, object, call, deadline } = self;
        let mut words = vec![if threads == 1 {
            format!("1 thread {verb}s")
        } else {
            format!("{threads} threads {verb}")
        }];
        if !object.is_empty() {
            words.push(object.clone());
        }
        if self.has_deadline() {
            let time = names.time(Instant::from_micros(deadline / memory::MICROSECOND));
            words.push(format!("until {time}{}", if threads == 1 { "" } else { " or later" }));
        }
        words.extend(call.iter().map(|call| format!("({call})")));
        words.join(" ")
    }
}

fn call_name(call: &Call) -> String {
    table::find(call)
        .wait
        .map_or_else(|| format!("system call {}", call.number()), |(name, _)| name.to_owned())
}

fn awaited(call: &Call) -> Awaited {
    table::find(call).wait.map_or(Awaited::Shared("the kernel"), |(_, awaited)| awaited)
}

/// The descriptors for which a thread's blocked call waits.
fn descriptors(thread: &Thread) -> impl Iterator<Item = i32> {
    let call = thread.call();
    let [first, ..] = call.args();
    let fds = match awaited(&call) {
        Awaited::Input | Awaited::Output => vec![int(first)],
        Awaited::Array => polled(thread.tid, &call),
        Awaited::Sets => selected(thread.tid, &call),
        Awaited::Epoll => registered(thread.tid, int(first)),
        Awaited::Child | Awaited::Signal | Awaited::Timeout | Awaited::Shared(_) => Vec::new(),
    };
    fds.into_iter()
}

fn polled(tid: Pid, call: &Call) -> Vec<i32> {
    let [fds, count, ..] = call.args();
    // A `struct pollfd` has 8 bytes, and begins with the descriptor.
    let mut entries = vec![[[0; 4]; 2]; uint(count).min(DESCRIPTORS_MAX) as usize];
    memory::read(tid, fds, entries.as_flattened_mut().as_flattened_mut());
    entries.into_iter().map(|[fd, _events]| i32::from_ne_bytes(fd)).filter(|&fd| fd >= 0).collect()
}

fn selected(tid: Pid, call: &Call) -> Vec<i32> {
    const WORDS: usize = (DESCRIPTORS_MAX / u64::BITS) as usize;

    let [count, read_set, write_set, ..] = call.args();
    let sets: [[u64; WORDS]; 2] = [read_set, write_set].map(|set| memory::read_words(tid, set));
    let is_selected =
        |&fd: &u32| sets.iter().any(|set| set[(fd / u64::BITS) as usize] >> (fd % u64::BITS) & 1 == 1);
    (0..uint(count).min(DESCRIPTORS_MAX)).filter(is_selected).map(u32::cast_signed).collect()
}

/// The descriptors of an epoll instance that can report input or room for output.
fn registered(tid: Pid, epoll: i32) -> Vec<i32> {
    let is_active =
        |interest: &Interest| interest.events.cast_signed() & (libc::EPOLLIN | libc::EPOLLOUT) != 0;
    let active = Interest::read_all(tid, epoll).into_iter().filter(is_active);
    active.map(|interest| int(interest.fd)).take(DESCRIPTORS_MAX as usize).collect()
}
