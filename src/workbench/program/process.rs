//! The processes of a workload program. Each gets one line, and returns one.

use std::io::{self, ErrorKind, Read, Write as _};
use std::path::{self, Path};
use std::process::{ChildStderr, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::{Mutex, MutexGuard, mpsc};
use std::time::Duration;
use std::{fmt, thread};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::{Errno, ioctl_fionbio};
use rustix::time::{ClockId, clock_gettime};

use crate::json::text::beginning;
use crate::workbench::driver::running::Running;
use crate::workbench::interrupt;

/// Maximum CPU time and real time of one call.
const CPU_TIME_MAX: Duration = Duration::from_secs(10);
const TIME_MAX: Duration = Duration::from_secs(60);

/// Real time of a call after which a note points to the program.
const NOTE_AFTER: Duration = Duration::from_secs(4);

/// Time between two checks of these limits.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

const LINE_MEBIBYTES_MAX: usize = 16;

/// The end of stderr that is kept, and the lines of it that an error shows. An exception of Node.js has about 17.
const STDERR_BYTES_MAX: usize = 8 << 10;
const STDERR_LINES_MAX: usize = 20;

/// Maximum characters of a call or a result in an error.
pub(super) const SHOWN_MAX: usize = 1_000;

/// As many processes as calls run at a time.
pub(super) struct Pool {
    idle: Mutex<Vec<Process>>,
    /// Leads to the thread that starts the processes. A thread that traces nodes would pass its restrictions on to a child,
    /// and would take that child's exit for one of a node.
    starter: mpsc::Sender<mpsc::Sender<io::Result<Process>>>,
    /// The note about a slow call, until it is printed.
    note: Mutex<Option<String>>,
    print_note: fn(&dyn fmt::Display),
}

impl Pool {
    /// Starts the first process. The calling thread must not be running a test.
    pub(super) fn start(path: &Path, print_note: fn(&dyn fmt::Display)) -> io::Result<Self> {
        let note = format!(
            "the workload program {} has given no result for {} s: it has to flush stdout after each result",
            path.display(),
            NOTE_AFTER.as_secs()
        );
        let path = path::absolute(path)?;
        let (starter, orders) = mpsc::channel();
        let pool = Self { idle: Mutex::default(), starter, note: Some(note).into(), print_note };
        thread::spawn(move || orders.iter().try_for_each(|order| order.send(Process::start(&path)).ok()));
        let first = pool.start_process()?;
        lock(&pool.idle).push(first);
        Ok(pool)
    }

    fn start_process(&self) -> io::Result<Process> {
        let (order, started) = mpsc::channel();
        self.starter.send(order).expect("the thread lives as long as the pool");
        started.recv().expect("the thread responds to each order")
    }

    /// Returns the result of a call, or what is wrong and the lines that show it.
    pub(super) fn call(&self, line: &str) -> Result<String, (String, Vec<String>)> {
        let idle = lock(&self.idle).pop();
        let mut process =
            idle.map_or_else(|| self.start_process(), Ok).map_err(|error| (error.to_string(), Vec::new()))?;
        let result = process
            .call(line, &|| self.note_slow_call())
            .map_err(|error| (error.to_string(), process.last_lines()))?;
        lock(&self.idle).push(process);
        Ok(result)
    }

    fn note_slow_call(&self) {
        if let Some(note) = lock(&self.note).take() {
            (self.print_note)(&note);
        }
    }

    pub(super) fn stop(&self) {
        // A program that ends with its stdin can remove its temporary files. Close each stdin first, so all end together.
        let close_stdin = |Process { running, stdout, stderr, .. }| (running, stdout, stderr);
        let ending: Vec<_> = lock(&self.idle).drain(..).map(close_stdin).collect();
        for (mut running, _stdout, _stderr) in ending {
            let _ = running.wait_briefly();
        }
    }
}

impl fmt::Debug for Pool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pool").finish_non_exhaustive()
    }
}

struct Process {
    running: Running,
    stdin: ChildStdin,
    stdout: ChildStdout,
    /// `None` after its end.
    stderr: Option<ChildStderr>,
    last_errors: Vec<u8>,
}

impl Process {
    fn start(path: &Path) -> io::Result<Self> {
        let mut command = Command::new(path);
        // In the folder of a submission, the program could load the files of that submission.
        command.current_dir(path.parent().unwrap_or(path));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut running = Running::spawn(&mut command, Running::OUTSIDE_TEST).map_err(|error| {
            let advice = match error.kind() {
                _ if !path.is_file() => "expected the file of a workload program",
                ErrorKind::PermissionDenied => "make it executable with `chmod +x`",
                _ => "a script needs a first line such as #!/usr/bin/env python3, without a carriage return or a byte order mark",
            };
            io::Error::other(format!("cannot start it: {error}; {advice}"))
        })?;
        let (stdin, stdout, stderr) = running.pipes().expect("all three are pipes");
        ioctl_fionbio(&stdin, true).and(ioctl_fionbio(&stdout, true)).and(ioctl_fionbio(&stderr, true))?;
        Ok(Self { running, stdin, stdout, stderr: Some(stderr), last_errors: Vec::new() })
    }

    fn call(&mut self, line: &str, note_slow_call: &dyn Fn()) -> io::Result<String> {
        let line = format!("{line}\n");
        let (mut unwritten, mut result) = (line.as_bytes(), Vec::new());
        let mut deadline = Deadline::default();
        loop {
            match self.stdin.write(unwritten) {
                Ok(count) => unwritten = &unwritten[count..],
                Err(error) if is_temporary(&error) => {}
                Err(_) => return Err(self.exit_error()),
            }
            self.wait(!unwritten.is_empty())?;

            let known = result.len();
            if !read_some(&mut self.stdout, &mut result) {
                return Err(self.exit_error());
            }
            if result.strip_suffix(b"\n").unwrap_or(&result).len() > LINE_MEBIBYTES_MAX << 20 {
                return Err(io::Error::other(format!(
                    "its result is too long: the maximum is {LINE_MEBIBYTES_MAX} MiB"
                )));
            }
            if result[known..].contains(&b'\n') {
                // A further line stays part of the result, which is then no JSON.
                return Ok(String::from_utf8_lossy(result.trim_ascii()).into_owned());
            }
            deadline.check(&self.running, note_slow_call)?;
        }
    }

    /// Waits until a pipe is ready, and reads stderr.
    fn wait(&mut self, has_unwritten: bool) -> io::Result<()> {
        let mut pipes = Vec::from_iter(self.stderr.as_ref().map(|stderr| PollFd::new(stderr, PollFlags::IN)));
        pipes.push(PollFd::new(&self.stdout, PollFlags::IN));
        pipes.extend(has_unwritten.then(|| PollFd::new(&self.stdin, PollFlags::OUT)));
        match poll(&mut pipes, Timespec::try_from(CHECK_INTERVAL).ok().as_ref()) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
        if !pipes[0].revents().is_empty() {
            self.read_stderr();
        }
        Ok(())
    }

    fn read_stderr(&mut self) {
        self.stderr.take_if(|stderr| !read_some(stderr, &mut self.last_errors));
        self.last_errors.drain(..self.last_errors.len().saturating_sub(STDERR_BYTES_MAX));
    }

    fn exit_error(&mut self) -> io::Error {
        match self.running.wait_briefly() {
            Ok(Some(status)) => io::Error::other(format!("it exited without a result ({status})")),
            _ => io::Error::other("it closed its stdin or stdout without a result"),
        }
    }

    fn last_lines(&mut self) -> Vec<String> {
        self.read_stderr();
        let text = String::from_utf8_lossy(&self.last_errors);
        let skipped = text.lines().count().saturating_sub(STDERR_LINES_MAX);
        text.lines().skip(skipped).map(|line| format!("stderr: {}", beginning(line, SHOWN_MAX))).collect()
    }
}

/// The limits of one call.
#[derive(Default)]
struct Deadline {
    started: Option<Duration>,
    checks: u32,
    /// The CPU time of the program at the first check.
    earlier_cpu_time: Option<Duration>,
}

impl Deadline {
    fn check(&mut self, running: &Running, note_slow_call: &dyn Fn()) -> io::Result<()> {
        let now = coarse_time();
        let waited = now.saturating_sub(*self.started.get_or_insert(now));
        if waited < CHECK_INTERVAL * (self.checks + 1) {
            return Ok(());
        }
        self.checks += 1;
        let cpu_time = running.cpu_time();
        let limit = if interrupt::signal().is_some() {
            "before the signal".to_owned()
        } else if cpu_time.saturating_sub(*self.earlier_cpu_time.get_or_insert(cpu_time)) >= CPU_TIME_MAX {
            format!("within {} s of CPU time", CPU_TIME_MAX.as_secs())
        } else if waited >= TIME_MAX {
            format!("within {} s; it has to flush stdout after each result", TIME_MAX.as_secs())
        } else {
            if waited >= NOTE_AFTER {
                note_slow_call();
            }
            return Ok(());
        };
        Err(io::Error::other(format!("it wrote no line {limit}")))
    }
}

/// A thread that traces nodes must not read a precise clock: see `tracer::ClockTrap`.
fn coarse_time() -> Duration {
    #[cfg(target_os = "linux")]
    let clock = ClockId::MonotonicCoarse;
    #[cfg(not(target_os = "linux"))]
    let clock = ClockId::Monotonic;
    clock_gettime(clock).try_into().unwrap_or_default()
}

/// Appends what a pipe holds. Returns `false` if the pipe is empty and closed.
fn read_some(pipe: &mut impl Read, bytes: &mut Vec<u8>) -> bool {
    /// A program that writes without end must not keep this thread from its checks.
    const READ_MAX: u64 = 64 << 10;

    pipe.take(READ_MAX).read_to_end(bytes).map_or_else(|error| is_temporary(&error), |count| count > 0)
}

fn is_temporary(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no thread panicked")
}
