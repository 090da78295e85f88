//! Runs `perf record` and `perf script`.

use std::fs::{self, File};
use std::io::{self, BufReader, ErrorKind, PipeReader, PipeWriter, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

use crate::workbench::bench::settings::Observer;
use crate::workbench::driver::running::Running;
use crate::workbench::text::format::with_path;

/// Maximum size of perf's data. A sample takes 32 KiB.
pub(super) const DATA_MIB_MAX: u64 = 1024;

/// The samples of a thread that is busy during all loads. This decides the frequency, up to [`FREQUENCY_MAX`].
const SAMPLES: u128 = 5000;

/// Maximum samples per second.
const FREQUENCY_MAX: u128 = 999;

/// Two timers, which need no hardware counters. One copies the stack for DWARF's unwinding tables, which Rust and C
/// need. The other follows frame pointers, which Go and JIT compilers need.
const EVENTS: &str =
    "cpu-clock/name=dwarf,call-graph=dwarf,stack-size=32768/,cpu-clock/name=fp,call-graph=fp/";

/// The further options of each attempt to start `perf record`.
const ATTEMPTS: [&[&str]; 3] = [
    // This leaves out the driver's mappings. perf 6.1 keeps them after `exec`, and then cannot unwind through a file
    // that both processes map, such as libc.
    &["--synth=no"],
    // A kernel can refuse its own stacks to a user who may sample only user space.
    &["--synth=no", "--user-callchains"],
    // Versions before 5.16 lack `--synth`.
    &[],
];

/// Maximum time in which `perf record` starts or stops.
const RECORD_TIMEOUT: Duration = Duration::from_secs(60);

/// The interval of [`Observer::on_tick`].
const TICK: Duration = Duration::from_millis(50);

/// Maximum bytes of perf's stderr that an error quotes.
const QUOTE_MAX: u64 = 500;

const NOT_FOUND: &str = "--flamegraph: perf is not on PATH: install it (Debian: linux-perf, Ubuntu: \
    linux-tools-generic, Fedora and Arch: perf)";

const NOT_PERMITTED: &str = "--flamegraph: the system does not permit perf to record: run `sudo sysctl \
    kernel.perf_event_paranoid=1`; a Docker container also needs `--cap-add PERFMON`";

const NO_MEMORY: &str = "--flamegraph: perf cannot lock the memory for its buffers, 516 KiB for each CPU and program: raise \
    `ulimit -l`, or run `sudo sysctl kernel.perf_event_mlock_kb=8192`";

/// Whether stacks have the functions that the compiler has inlined.
#[derive(Clone, Copy)]
pub(super) enum Inlined {
    Shown,
    Hidden,
}

/// A run of `perf record`, and its data. Dropping it kills perf and deletes the data.
pub(super) struct Recording<'a> {
    perf: Perf<'a>,
    /// perf records until its command `cat` has read the end of this pipe.
    input: Option<PipeWriter>,
    data: DataFile,
}

impl<'a> Recording<'a> {
    /// Returns when perf records the thread and all that it starts. perf's data and log are in `folder`.
    pub(super) fn start(
        thread_id: u32,
        folder: &Path,
        time_limit: Duration,
        observer: &'a dyn Observer,
    ) -> io::Result<Self> {
        let log = folder.join("perf.log");
        for options in ATTEMPTS {
            let data = DataFile(folder.join("perf.data"));
            let mut command = Command::new("perf");
            command.args(["record", "--inherit", "--tid", &thread_id.to_string()]).args(options);
            command.args(["--event", EVENTS, "--freq", &frequency(time_limit).to_string()]);
            command.args(["--clockid", "monotonic", "--max-size", &format!("{DATA_MIB_MAX}M")]);
            // Without these, perf takes seconds to stop, and copies the node to `~/.debug`.
            command.args(["--no-bpf-event", "--no-buildid", "--no-buildid-cache"]);
            command.arg("--output").arg(&data.0).args(["--", "cat"]);

            // perf starts `cat` after it has enabled the events, so the echo of this byte shows that it records.
            let (stdin, mut input) = io::pipe()?;
            input.write_all(b"\n")?;
            let mut perf = Perf::spawn(command, stdin.into(), log.clone(), observer)?;
            if perf.read(RECORD_TIMEOUT, |stdout| stdout.read(&mut [0]))? > 0 {
                return Ok(Self { perf, input: Some(input), data });
            }
            if quote(&log).contains("mapping pages") {
                return Err(io::Error::other(NO_MEMORY));
            }
        }
        Err(start_error(&log))
    }

    pub(super) fn stop(&mut self) -> io::Result<()> {
        self.input = None;
        self.perf.read(RECORD_TIMEOUT, |stdout| io::copy(stdout, &mut io::sink()))?;
        // At the limit, perf ends itself with a signal.
        self.perf.wait().or_else(|error| if self.is_full() { Ok(()) } else { Err(error) })
    }

    /// Whether perf has stopped at [`DATA_MIB_MAX`].
    pub(super) fn is_full(&self) -> bool {
        fs::metadata(&self.data.0).is_ok_and(|metadata| metadata.len() >= DATA_MIB_MAX << 20)
    }

    /// Passes the samples as text to `parse`. After `timeout`, the error has the kind [`ErrorKind::TimedOut`].
    pub(super) fn read<T: Send>(
        &self,
        inlined: Inlined,
        timeout: Duration,
        parse: impl FnOnce(BufReader<&mut PipeReader>) -> io::Result<T> + Send,
    ) -> io::Result<T> {
        let mut command = Command::new("perf");
        command.args(["script", "--fields", "comm,time,event,ip,sym,dso", "--input"]).arg(&self.data.0);
        command.arg(match inlined {
            Inlined::Shown => "--inline",
            Inlined::Hidden => "--no-inline",
        });

        let log = self.perf.log.with_file_name("perf-script.log");
        let mut script = Perf::spawn(command, Stdio::null(), log, self.perf.observer)?;
        let parsed = script.read(timeout, |stdout| parse(BufReader::new(stdout)))?;
        script.wait()?;
        Ok(parsed)
    }
}

/// Returns the time on the clock of the samples.
pub(super) fn now() -> Duration {
    clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default()
}

/// Returns samples per second. The number is odd, so that samples are not in step with a round `--rate`.
fn frequency(time_limit: Duration) -> u128 {
    (SAMPLES * 1000 / time_limit.as_millis().max(1)).min(FREQUENCY_MAX) | 1
}

/// A file that is deleted when this is dropped.
struct DataFile(PathBuf);

impl Drop for DataFile {
    fn drop(&mut self) {
        // perf may have failed before it created the file.
        let _ = fs::remove_file(&self.0);
    }
}

/// A process of perf.
struct Perf<'a> {
    running: Running,
    stdout: PipeReader,
    /// The file with its stderr.
    log: PathBuf,
    observer: &'a dyn Observer,
}

impl<'a> Perf<'a> {
    fn spawn(
        mut command: Command,
        stdin: Stdio,
        log: PathBuf,
        observer: &'a dyn Observer,
    ) -> io::Result<Self> {
        let (stdout, writer) = io::pipe()?;
        let stderr = File::create(&log).map_err(with_path(&log))?;
        command.stdin(stdin).stdout(writer).stderr(stderr);
        let running =
            Running::spawn(&mut command, Running::OUTSIDE_TEST).map_err(|error| match error.kind() {
                ErrorKind::NotFound => io::Error::other(NOT_FOUND),
                _ => io::Error::other(format!("--flamegraph: cannot start perf: {error}")),
            })?;
        Ok(Self { running, stdout, log, observer })
    }

    /// Runs `read` on another thread. A timeout or an error of the observer kills perf, which closes its stdout.
    fn read<T: Send>(
        &mut self,
        timeout: Duration,
        read: impl FnOnce(&mut PipeReader) -> io::Result<T> + Send,
    ) -> io::Result<T> {
        let Self { running, stdout, observer, .. } = self;
        let deadline = Instant::now() + timeout;
        let tick = || {
            if Instant::now() >= deadline {
                let text = format!("--flamegraph: perf did not finish within {timeout:?}");
                return Err(io::Error::new(ErrorKind::TimedOut, text));
            }
            observer.on_tick()
        };

        thread::scope(|scope| {
            let (sender, receiver) = mpsc::channel();
            scope.spawn(move || sender.send(read(stdout)));
            loop {
                match receiver.recv_timeout(TICK) {
                    Err(RecvTimeoutError::Timeout) => tick().inspect_err(|_| running.kill())?,
                    result => return result.map_err(io::Error::other)?,
                }
            }
        })
    }

    /// Waits for the exit of a process that has closed its stdout.
    fn wait(&mut self) -> io::Result<()> {
        let status = self.running.wait()?;
        if status.success() {
            return Ok(());
        }
        Err(io::Error::other(format!("--flamegraph: perf failed ({status}): {}", quote(&self.log))))
    }
}

/// Explains why `perf record` has exited before it recorded.
fn start_error(log: &Path) -> io::Error {
    let quote = quote(log);
    if ["perf_event_paranoid", "permission", "not permitted"].iter().any(|words| quote.contains(words)) {
        return io::Error::other(format!("{NOT_PERMITTED}; perf's message is in {}", log.display()));
    }
    io::Error::other(format!("--flamegraph: perf cannot record (it needs version 5.5 or later): {quote}"))
}

/// Returns the beginning of perf's log as one line.
fn quote(log: &Path) -> String {
    let mut bytes = Vec::new();
    // The error that is being reported matters more than an unreadable log.
    let _ = File::open(log).and_then(|log| log.take(QUOTE_MAX).read_to_end(&mut bytes));
    String::from_utf8_lossy(&bytes).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_longer_run_has_a_lower_frequency() {
        let frequencies = [0, 1, 10, 86_400].map(|seconds| frequency(Duration::from_secs(seconds)));
        assert_eq!(frequencies, [FREQUENCY_MAX, FREQUENCY_MAX, 501, 1]);
    }
}
