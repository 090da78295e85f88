//! The tracer's reaction to each traced system call.

use std::fs::OpenOptions;
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt as _;

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

use crate::workbench::tracer::arch::{Call, TIME};
use crate::workbench::tracer::clock::POLL_SPINS;
use crate::workbench::tracer::memory::{read, read_time, read_words, write};
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::procfs::{file_name, is_nonblocking, signals};
use crate::workbench::tracer::thread::{Action, Attempt, State, TimerKind, Wait};

/// Maximum bytes that one write puts into a pipe completely or not at all.
const PIPE_BUF: u64 = 4096;

const MILLISECOND: u64 = 1_000_000;

/// Process id that a node sees for its first process: this number plus the node's number. All real ids are lower.
const PID: u64 = 5_000_000;

/// Processors that a node sees. Some runtimes need two.
const PROCESSORS: u64 = 2;

impl Node {
    /// Handles a thread that is about to make a traced system call.
    pub(super) fn handle_call(&mut self, at: usize) -> io::Result<()> {
        let thread = &mut self.threads[at];
        let tid = thread.tid;
        let call = Call::read(tid)?;
        (thread.attempt, thread.is_at_epoll) = (None, false);
        let former = thread.call.replace(call).map(|former| former.number());
        let is_repeated = std::mem::take(&mut thread.is_repeated) && former == Some(call.number());
        if thread.is_piped && !is_repeated {
            self.note_change();
        }
        let thread = &mut self.threads[at];
        let kept = thread.deadline;
        if !matches!(
            call.number(),
            libc::SYS_clock_gettime | libc::SYS_nanosleep | libc::SYS_clock_nanosleep | libc::SYS_epoll_pwait
        ) {
            thread.short_sleeps = 0;
        }
        let action =
            if std::mem::take(&mut thread.is_readable) { Action::Make } else { self.decide(at, &call)? };
        let thread = &mut self.threads[at];
        let deadline = |until| if is_repeated { kept } else { until };
        match action {
            Action::Make => ptrace::cont(tid, None)?,
            Action::Return(result) => {
                call.returned(result).write(tid)?;
                ptrace::cont(tid, None)?;
            }
            Action::Yield(result) => self.make_ready(at, Some(call.returned(result))),
            Action::Hold(wait, until, result) => {
                if !matches!(wait, Wait::Turn) {
                    thread.spins = 0;
                }
                (thread.state, thread.deadline, thread.result) = (State::Held(wait), deadline(until), result);
            }
            Action::Try(other, until, attempt) => {
                (thread.deadline, thread.attempt) = (deadline(until), Some(attempt));
                other.write(tid)?;
                ptrace::syscall(tid, None)?;
            }
            Action::Leave => {}
            Action::Refuse(name) => {
                thread.state = State::Held(Wait::Sleep);
                self.unsupported = Some(name.to_owned());
            }
        }
        Ok(())
    }

    /// Handles a thread that has made a call without waiting.
    pub(super) fn handle_exit(&mut self, at: usize) -> io::Result<()> {
        let thread = &mut self.threads[at];
        let tid = thread.tid;
        let (Some(attempt), Some(call)) = (thread.attempt.take(), thread.call) else {
            return Ok(ptrace::cont(tid, None)?);
        };
        let result = Call::read(tid)?.result();
        let mut after = call.returned(result);
        let has_found_nothing = attempt.has_found_nothing(tid, result);
        let hold = if has_found_nothing && thread.deadline > self.clock {
            thread.spins = 0;
            thread.attempt = Some(attempt);
            Some((Wait::Change { is_stale: false }, thread.deadline))
        } else if has_found_nothing || matches!(attempt, Attempt::Poll(_)) {
            // V8 collects garbage in steps: it wakes its own poll until enough time has passed.
            self.spin(at, if has_found_nothing { POLL_SPINS } else { 1 }).map(|until| (Wait::Turn, until))
        } else {
            match attempt {
                Attempt::Read => {
                    thread.is_readable = true;
                    after = call.again();
                }
                Attempt::Send(process, only) => {
                    if call.arg(signal_place(call.number())) == u64::from(libc::SIGKILL.cast_unsigned()) {
                        self.note_killed();
                    }
                    self.interrupt(process, only);
                }
                _ => {}
            }
            None
        };
        if let Some((wait, until)) = hold {
            let thread = &mut self.threads[at];
            (thread.state, thread.deadline, thread.result) = (State::Held(wait), until, result);
            return Ok(());
        }
        after.write(tid)?;
        Ok(ptrace::cont(tid, None)?)
    }

    fn decide(&mut self, at: usize, call: &Call) -> io::Result<Action> {
        let tid = self.threads[at].tid;
        let process = self.threads[at].process;
        let arg = |place| call.arg(place);
        let after = |node: &Self, nanos: Option<u64>| {
            nanos.map_or(u64::MAX, |nanos| node.deadline(nanos, false, false))
        };
        Ok(match call.number() {
            libc::SYS_clock_gettime | libc::SYS_gettimeofday | TIME => self.read_clock(at, call),
            libc::SYS_nanosleep | libc::SYS_clock_nanosleep => self.sleep(at, call),
            libc::SYS_futex => self.futex(at, call),
            libc::SYS_epoll_wait | libc::SYS_epoll_pwait => {
                let timeout = u64::try_from(call.int(3)).ok().map(|millis| millis * MILLISECOND);
                if timeout == Some(0) && self.may_poll(at, POLL_SPINS) {
                    return Ok(Action::Make);
                }
                self.wait_for_epoll(at, call, after(self, timeout))
            }
            libc::SYS_poll => {
                let timeout = u64::try_from(call.int(2)).ok().map(|millis| millis * MILLISECOND);
                if timeout == Some(0) && self.may_poll(at, POLL_SPINS) {
                    return Ok(Action::Make);
                }
                Action::Try(call.with_arg(2, 0), after(self, timeout), Attempt::Poll(Vec::new()))
            }
            number @ (libc::SYS_epoll_pwait2 | libc::SYS_ppoll | libc::SYS_select | libc::SYS_pselect6) => {
                let place = match number {
                    libc::SYS_epoll_pwait2 => 3,
                    libc::SYS_ppoll => 2,
                    _ => 4,
                };
                let unit = if number == libc::SYS_select { 1_000 } else { 1 };
                let timeout = (arg(place) != 0).then(|| read_time(tid, arg(place), unit));
                let mut sets = Vec::new();
                if place == 4 {
                    let mut bytes = vec![0; usize::try_from(call.int(0)).unwrap_or(0).div_ceil(64) * 8];
                    for addr in [arg(1), arg(2), arg(3)].into_iter().filter(|&addr| addr != 0) {
                        read(tid, addr, &mut bytes);
                        sets.push((addr, bytes.clone()));
                    }
                }
                write(tid, call.scratch(), &[0; 16]);
                Action::Try(call.with_arg(place, call.scratch()), after(self, timeout), Attempt::Poll(sets))
            }
            libc::SYS_read | libc::SYS_readv => self.read(at, call),
            libc::SYS_recvfrom | libc::SYS_recvmsg | libc::SYS_accept | libc::SYS_accept4 => {
                Self::read_when_ready(tid, call)
            }
            libc::SYS_getrandom => Action::Return(self.fill(tid, arg(0), arg(1))),
            libc::SYS_sched_yield => match self.spin(at, 1) {
                Some(until) => Action::Hold(Wait::Turn, until, 0),
                None => Action::Yield(0),
            },
            libc::SYS_sched_getaffinity => {
                write(tid, arg(2), &((1 << PROCESSORS) - 1_u64).to_ne_bytes());
                Action::Return(8)
            }
            libc::SYS_getpid => Action::Return(if process == self.main() {
                (PID + self.place).cast_signed()
            } else {
                process.as_raw().into()
            }),
            libc::SYS_wait4 => {
                let options = arg(2) | u64::from(libc::WNOHANG.cast_unsigned());
                let until = if options == arg(2) { 0 } else { u64::MAX };
                Action::Try(call.with_arg(2, options), until, Attempt::Child)
            }
            libc::SYS_waitid => {
                let options = arg(3) | u64::from(libc::WNOHANG.cast_unsigned());
                let until = if options == arg(3) { 0 } else { u64::MAX };
                let info = if arg(2) == 0 { call.scratch() } else { arg(2) };
                Action::Try(call.with_arg(3, options).with_arg(2, info), until, Attempt::ChildInfo(info))
            }
            libc::SYS_rt_sigtimedwait => {
                let timeout = (arg(2) != 0).then(|| read_time(tid, arg(2), 1));
                write(tid, call.scratch(), &[0; 16]);
                Action::Try(call.with_arg(2, call.scratch()), after(self, timeout), Attempt::Signal)
            }
            number @ (libc::SYS_pause | libc::SYS_rt_sigsuspend) => {
                let (sent, mut blocked) = signals(tid);
                if number == libc::SYS_rt_sigsuspend {
                    [blocked] = read_words(tid, arg(0));
                }
                // The call does not wait if a signal is pending.
                if sent & !blocked != 0 { Action::Make } else { Action::Hold(Wait::Sleep, u64::MAX, 0) }
            }
            libc::SYS_kill
            | libc::SYS_tkill
            | libc::SYS_tgkill
            | libc::SYS_rt_sigqueueinfo
            | libc::SYS_rt_tgsigqueueinfo
            | libc::SYS_pidfd_send_signal => self.send_signal(call),
            libc::SYS_signalfd | libc::SYS_signalfd4 => {
                self.descriptors.may_copy = false;
                Action::Make
            }
            libc::SYS_alarm => {
                let first = arg(0) * 1_000 * MILLISECOND;
                self.set_timer(at, TimerKind::Alarm, if first > 0 { self.clock + first } else { 0 }, 0);
                Action::Return(0)
            }
            libc::SYS_setitimer => {
                // Timers of processor time never expire, since computing takes no time.
                if call.int(0) == libc::ITIMER_REAL && arg(1) != 0 {
                    let (every, first) = (read_time(tid, arg(1), 1_000), read_time(tid, arg(1) + 16, 1_000));
                    let first = if first > 0 { self.clock + first } else { 0 };
                    self.set_timer(at, TimerKind::Alarm, first, every);
                }
                Self::without_former(tid, arg(2))
            }
            libc::SYS_timer_create => self.create_timer(at, call),
            libc::SYS_timer_delete => {
                self.set_timer(at, TimerKind::Posix(call.int(0)), 0, 0);
                Action::Return(0)
            }
            libc::SYS_timer_settime | libc::SYS_timerfd_settime => {
                let (every, first) = (read_time(tid, arg(2), 1), read_time(tid, arg(2) + 16, 1));
                let is_absolute = call.int(1) & libc::TIMER_ABSTIME != 0;
                // A value this large is a date: monotonic clocks show less.
                let first = match first {
                    0 => 0,
                    first => self.deadline(first, is_absolute, first > 1_000_000_000_000 * MILLISECOND),
                };
                let without_former = Self::without_former(tid, arg(3));
                if call.number() == libc::SYS_timer_settime {
                    self.set_timer(at, TimerKind::Posix(call.int(0)), first, every);
                    return Ok(without_former);
                }
                self.set_timer(at, TimerKind::File(call.int(0)), first, every);
                // Stop the real timer. Then its file is not readable.
                write(tid, call.scratch(), &[0; 32]);
                Action::Try(call.with_arg(2, call.scratch()).with_arg(3, 0), 0, Attempt::Once)
            }
            number @ (libc::SYS_exit | libc::SYS_exit_group) => {
                self.begin_end(at, number == libc::SYS_exit_group)?;
                Action::Leave
            }
            libc::SYS_connect => {
                self.note_change();
                connect(tid, arg(1))
            }
            // Programs have an alternative to these calls.
            libc::SYS_io_uring_setup | libc::SYS_futex_waitv | 454 | 455 => {
                Action::Return(-i64::from(libc::ENOSYS))
            }
            // Calls that write to a descriptor or close it.
            number => {
                self.note_change();
                if number == libc::SYS_write && arg(2) > PIPE_BUF {
                    make_room(tid, call.int(0), arg(2));
                }
                Action::Make
            }
        })
    }

    /// Handles a wait for an epoll instance. If the tracer can poll the instance, the wait takes one stop instead of four.
    fn wait_for_epoll(&mut self, at: usize, call: &Call, until: u64) -> Action {
        let process = self.threads[at].process;
        match (until > self.clock).then(|| self.descriptors.has_events(process, call.int(0))).flatten() {
            Some(true) if self.may_poll(at, 1) => Action::Make,
            Some(false) => {
                self.threads[at].is_at_epoll = true;
                Action::Hold(Wait::Change { is_stale: false }, until, 0)
            }
            _ => Action::Try(call.with_arg(3, 0), until, Attempt::Poll(Vec::new())),
        }
    }

    fn read(&mut self, at: usize, call: &Call) -> Action {
        let (tid, process, fd) = (self.threads[at].tid, self.threads[at].process, call.int(0));
        if let Some(is_nonblocking) = self.descriptors.is_stdin_nonblocking(process, fd) {
            return self.read_stdin(at, is_nonblocking);
        }
        let name = file_name(tid, fd);
        if self.is_stdin(&name) {
            self.descriptors.note_stdin(process, fd);
            self.read_stdin(at, is_nonblocking(tid, fd))
        } else if call.number() == libc::SYS_read && (name.ends_with("urandom") || name.ends_with("random")) {
            Action::Return(self.fill(tid, call.arg(1), call.arg(2)))
        } else if name.has_root() {
            Action::Make
        } else {
            // The read may make room in the pipe for a writer.
            self.note_change();
            Self::read_when_ready(tid, call)
        }
    }

    fn read_stdin(&mut self, at: usize, is_nonblocking: bool) -> Action {
        if is_nonblocking || self.unread() > 0 {
            self.threads[at].spins = 0;
            return Action::Make;
        }
        self.has_input = false;
        self.note_reader();
        Action::Hold(Wait::Stdin, u64::MAX, 0)
    }

    /// Makes a call that reads from a pipe or socket as soon as there is data.
    fn read_when_ready(tid: Pid, call: &Call) -> Action {
        if is_nonblocking(tid, call.int(0)) {
            return Action::Make;
        }
        let readable = u64::from(libc::POLLIN.cast_unsigned()) << 32;
        write(tid, call.scratch(), &(u64::from(call.word(0)) | readable).to_ne_bytes());
        Action::Try(call.instead(libc::SYS_poll, &[call.scratch(), 1, 0]), u64::MAX, Attempt::Read)
    }

    /// Skips a call that sets a timer and returns its former time. The former time is always reported as 0.
    fn without_former(tid: Pid, addr: u64) -> Action {
        if addr != 0 {
            write(tid, addr, &[0; 32]);
        }
        Action::Return(0)
    }

    /// Fills a buffer with random bytes.
    fn fill(&mut self, tid: Pid, addr: u64, count: u64) -> i64 {
        let mut bytes = vec![0; usize::try_from(count.min(1 << 20)).unwrap_or(0)];
        self.rng.fill(&mut bytes);
        write(tid, addr, &bytes);
        i64::try_from(bytes.len()).unwrap_or(0)
    }

    /// Sends a signal. The id that the node sees for its first process is replaced by the real id.
    fn send_signal(&self, call: &Call) -> Action {
        let is_main = call.number() != libc::SYS_tkill && call.arg(0) == PID + self.place;
        let main = u64::from(self.main().as_raw().cast_unsigned());
        let call = if is_main { call.with_arg(0, main) } else { *call };
        let id = |place| Pid::from_raw(call.int(place));
        let (process, only) = match call.number() {
            libc::SYS_tkill => (self.find(id(0)).map_or(id(0), |at| self.threads[at].process), Some(id(0))),
            libc::SYS_tgkill | libc::SYS_rt_tgsigqueueinfo => (id(0), Some(id(1))),
            // The call identifies the process by a descriptor, so treat every process as a receiver.
            libc::SYS_pidfd_send_signal => (Pid::from_raw(0), None),
            _ => (id(0), None),
        };
        Action::Try(call, 0, Attempt::Send(process, only))
    }
}

/// Makes room in a pipe for a large write. Without room, the thread blocks, and a tick cuts the write short.
fn make_room(tid: Pid, fd: i32, count: u64) {
    const MAX: u64 = 1 << 20;
    if file_name(tid, fd).to_string_lossy().starts_with("pipe:") {
        let pipe =
            OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(format!("/proc/{tid}/fd/{fd}"));
        let _ = pipe.map(|pipe| {
            let unread = rustix::io::ioctl_fionread(&pipe).unwrap_or(0);
            let wanted = 2 * (unread + count).min(MAX / 2);
            let has = rustix::pipe::fcntl_getpipe_size(&pipe).unwrap_or(0);
            if wanted > has as u64 {
                let _ = rustix::pipe::fcntl_setpipe_size(&pipe, usize::try_from(wanted).unwrap_or(0));
            }
        });
    }
}

/// The index of the signal among the arguments of a call that sends a signal.
const fn signal_place(number: i64) -> usize {
    if matches!(number, libc::SYS_tgkill | libc::SYS_rt_tgsigqueueinfo) { 2 } else { 1 }
}

/// Allows only connections to this machine, because other machines do not run in virtual time.
fn connect(tid: Pid, addr: u64) -> Action {
    let mut address = [0; 24];
    read(tid, addr, &mut address);
    let ip: IpAddr = match i32::from(u16::from_ne_bytes([address[0], address[1]])) {
        libc::AF_INET => <[u8; 4]>::try_from(&address[4..8]).expect("4 bytes").into(),
        libc::AF_INET6 => <[u8; 16]>::try_from(&address[8..24]).expect("16 bytes").into(),
        _ => return Action::Make,
    };
    let is_name_server = address[2..4] == [0, 53];
    match ip.to_canonical() {
        ip if ip.is_loopback() || ip.is_unspecified() => Action::Make,
        // Some programs look up their host name at the start, but work without a response.
        _ if is_name_server => Action::Return(-i64::from(libc::ENETUNREACH)),
        _ => Action::Refuse("a connection to another machine"),
    }
}
