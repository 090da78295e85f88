//! The log on stderr, which must not block the node.

use std::borrow::Cow;
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::panic;

use ::log::{LevelFilter, error, info};
use rustix::fs::{FileType, OFlags, fstat};
use rustix::io::Errno;

use super::fd::{PIPE_BUF, open_again};
use crate::node::panic_text;

/// The target of log records that are lines of JSON. These records are written without a prefix.
const REPORT: &str = "messenger::report";

/// Sends a report to the log, at level info.
pub(super) fn report(json: &str) {
    info!(target: REPORT, "{json}");
}

/// Installs a logger that writes to stderr, one line per record, and a panic hook that logs panics.
///
/// If the process already has a logger, that logger stays. If stderr is a full pipe, lines are dropped, because the node
/// must not block. The number of dropped lines is logged when the pipe has room again.
pub fn log_to_stderr(level: LevelFilter) {
    install_logger(level);
    log_panics();
}

/// Installs the logger of [`log_to_stderr`], without the panic hook.
pub(crate) fn install_logger(level: LevelFilter) {
    let _ = env_logger::Builder::new()
        .filter_level(level)
        .format(|line, record| {
            if record.target() == REPORT {
                return writeln!(line, "{}", record.args());
            }
            writeln!(line, "messenger: {}: {}", record.level().as_str().to_lowercase(), record.args())
        })
        .target(env_logger::Target::Pipe(Box::new(Stderr::open())))
        .try_init();
}

/// Replaces the panic hook by a hook that logs the panic. The default hook can block on a full stderr.
pub(crate) fn log_panics() {
    panic::set_hook(Box::new(|panic| {
        let location = panic.location().map(ToString::to_string).unwrap_or_default();
        error!("a panic at {location}: {}", panic_text(panic.payload()));
    }));
}

/// Writes to stderr. A pipe is opened again, to get a private, non-blocking description.
struct Stderr {
    pipe: Option<OwnedFd>,
    /// Number of records dropped since the last notice.
    dropped: u64,
}

impl Stderr {
    fn open() -> Self {
        let stderr = rustix::stdio::stderr();
        let is_pipe = fstat(stderr).is_ok_and(|stat| FileType::from_raw_mode(stat.st_mode) == FileType::Fifo);
        let pipe = if is_pipe { open_again(stderr, OFlags::WRONLY) } else { None };
        Self { pipe, dropped: 0 }
    }
}

impl Write for Stderr {
    /// Writes a record, or drops it if the pipe is full. Records of more than [`PIPE_BUF`] bytes are truncated.
    fn write(&mut self, record: &[u8]) -> io::Result<usize> {
        let length = record.len();
        let mut record = Cow::Borrowed(record);
        if length > PIPE_BUF {
            record.to_mut().truncate(PIPE_BUF - 1);
            record.to_mut().push(b'\n');
        }

        // A panic can end the process before the workbench reads the captured lines.
        #[cfg(feature = "workbench")]
        if crate::telemetry::capture::take_record(&record) && !std::thread::panicking() {
            return Ok(length);
        }

        let Some(pipe) = &self.pipe else {
            return io::stderr().write_all(&record).map(|()| length);
        };

        if self.dropped > 0 {
            let notice = format!("messenger: warn: {} log lines lost: stderr was full\n", self.dropped);
            if rustix::io::write(pipe, notice.as_bytes()).is_ok() {
                self.dropped = 0;
            }
        }
        if let Err(Errno::AGAIN) = rustix::io::write(pipe, &record) {
            self.dropped += 1;
        }
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
