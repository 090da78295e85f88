//! The logger and the panic hook of a node.

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::fmt::Write as _;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{env, io, panic, thread};

use ::log::{Level, LevelFilter, Log, Metadata, Record, error, info};

use super::fd::PIPE_BUF;
use super::stderr::Stderr;
use crate::node::panic_text;

/// The target of log records that are lines of JSON. These records are written without a prefix.
const REPORT: &str = "messenger::report";

/// The target of a report that a signal has requested. Our logger writes it at any level.
const REQUESTED_REPORT: &str = "messenger::report::requested";

/// The target of the lines of a backtrace, which also have no prefix.
const BACKTRACE: &str = "messenger::backtrace";

/// Whether the logger of the process is ours, which writes to stderr.
static IS_INSTALLED: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// The memory of the last record.
    static LINE: Cell<String> = const { Cell::new(String::new()) };
    /// The records that wait for a flush. `None` if this thread has no [`BufferedLog`].
    static BATCH: RefCell<Option<Batch>> = const { RefCell::new(None) };
}

/// Sends a report to the log, at level info.
pub(super) fn report(json: &str) {
    info!(target: REPORT, "{json}");
}

/// Sends a report to the log, even if its level is below info. Another logger applies its own filter.
#[cold]
pub(super) fn report_on_request(json: &str) {
    let mut record = Record::builder();
    record.level(Level::Info).target(REQUESTED_REPORT);
    ::log::logger().log(&record.args(format_args!("{json}")).build());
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
    if ::log::set_boxed_logger(Box::new(Logger { level, stderr: Stderr::open() })).is_ok() {
        ::log::set_max_level(level);
        IS_INSTALLED.store(true, Ordering::Relaxed);
    }
}

/// Logs an error that comes from a store, and returns it.
pub(crate) fn log_store_error(error: io::Error) -> io::Error {
    crate::store::log_error(error, IS_INSTALLED.load(Ordering::Relaxed) && ::log::log_enabled!(Level::Error))
}

/// Replaces the panic hook by a hook that logs the panic. The default hook can block on a full stderr.
pub(crate) fn log_panics() {
    panic::set_hook(Box::new(|panic| {
        let location = panic.location().map(ToString::to_string).unwrap_or_default();
        error!("a panic at {location}: {}", panic_text(panic.payload()));

        if let Some(style) = env::var_os("RUST_BACKTRACE").filter(|style| style != "0") {
            let frames = Backtrace::force_capture().to_string();
            let frames = if style == "full" { &frames } else { short_backtrace(&frames) };
            frames.lines().for_each(|line| error!(target: BACKTRACE, "{line}"));
        }
    }));
}

/// Returns the frames of a backtrace without those of the hook, the runtime, and the node that has called the handler.
fn short_backtrace(frames: &str) -> &str {
    let frames = frames.split_once("__rust_end_short_backtrace").map_or(frames, |(_, after)| {
        let mut lines = after.split_inclusive('\n');
        let rest_of_name = lines.next().unwrap_or_default();
        let place = lines.next().filter(|line| line.trim_start().starts_with("at ")).unwrap_or_default();
        &after[rest_of_name.len() + place.len()..]
    });
    let end = ["messenger::node::dispatch::", "__rust_begin_short_backtrace"]
        .iter()
        .filter_map(|name| frames.find(name))
        .min();
    let before = end.and_then(|end| frames[..end].rsplit_once('\n'));
    before.map_or(frames, |(frames, _)| frames)
}

/// While this value exists, the records of its thread are written at a flush of the logger, or when they fill a batch.
pub(super) struct BufferedLog(());

impl BufferedLog {
    pub(super) fn start() -> Self {
        static HOOK: Once = Once::new();

        // A panic can abort the process, and the hook of the program need not log it.
        HOOK.call_once(|| {
            let hook = panic::take_hook();
            panic::set_hook(Box::new(move |panic| {
                ::log::logger().flush();
                hook(panic);
            }));
        });
        BATCH.set(Some(Batch { text: String::with_capacity(PIPE_BUF) }));
        Self(())
    }
}

impl Drop for BufferedLog {
    fn drop(&mut self) {
        ::log::logger().flush();
        BATCH.set(None);
    }
}

/// Records that fit into one atomic write.
struct Batch {
    text: String,
}

impl Batch {
    fn write_to(&mut self, stderr: &Stderr) {
        if !self.text.is_empty() {
            stderr.write(&self.text);
            self.text.clear();
        }
    }
}

/// Calls `change` with the batch of this thread. Returns `false` if there is none.
fn with_batch(change: impl FnOnce(&mut Batch)) -> bool {
    // The access fails while the thread ends.
    BATCH.try_with(|batch| batch.borrow_mut().as_mut().map(change).is_some()).unwrap_or(false)
}

struct Logger {
    level: LevelFilter,
    stderr: Stderr,
}

impl Logger {
    fn write(&self, line: &str) {
        // A panic can end the process before the lines are flushed, or before the workbench reads them.
        let may_wait = !thread::panicking();
        #[cfg(feature = "workbench")]
        if crate::telemetry::capture::take_record(line.as_bytes()) && may_wait {
            return;
        }

        let is_in_batch = may_wait
            && with_batch(|batch| {
                if batch.text.len() + line.len() > PIPE_BUF {
                    batch.write_to(&self.stderr);
                }
                batch.text.push_str(line);
            });
        if !is_in_batch {
            self.stderr.write(line);
        }
    }
}

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.level() <= self.level || metadata.target() == REQUESTED_REPORT
    }

    /// Writes a record. A record of more than [`PIPE_BUF`] bytes is truncated.
    fn log(&self, record: &Record<'_>) {
        if !self.enabled(record.metadata()) {
            return;
        }

        // Formatting can log too, so the line is not borrowed.
        let mut line = LINE.try_with(Cell::take).unwrap_or_default();
        line.clear();
        line.push_str(prefix(record));
        let _ = line.write_fmt(*record.args());
        if line.len() >= PIPE_BUF {
            line.truncate((0..PIPE_BUF).rfind(|&end| line.is_char_boundary(end)).unwrap_or(0));
            line.shrink_to(PIPE_BUF);
        }
        line.push('\n');

        self.write(&line);
        let _ = LINE.try_with(|memory| memory.set(line));
    }

    fn flush(&self) {
        with_batch(|batch| batch.write_to(&self.stderr));
    }
}

fn prefix(record: &Record<'_>) -> &'static str {
    match record.level() {
        _ if matches!(record.target(), REPORT | REQUESTED_REPORT | BACKTRACE) => "",
        Level::Error => "messenger: error: ",
        Level::Warn => "messenger: warn: ",
        Level::Info => "messenger: info: ",
        Level::Debug => "messenger: debug: ",
        Level::Trace => "messenger: trace: ",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_backtrace_has_the_frames_between_the_markers() {
        let (end, begin) = ("  1: std::__rust_end_short_backtrace", "  3: std::__rust_begin_short_backtrace");
        for place in ["", "\n     at a.rs:1"] {
            let frames =
                format!("  0: hook{place}\n{end}{place}\n  2: handler{place}\n{begin}{place}\n  4: main\n");
            assert_eq!(short_backtrace(&frames), format!("  2: handler{place}"));
        }
    }

    #[test]
    fn a_short_backtrace_ends_at_the_caller_of_the_handler() {
        let frames =
            "  0: handler\n  1: messenger::node::dispatch::guard\n  2: __rust_begin_short_backtrace\n";
        assert_eq!(short_backtrace(frames), "  0: handler");
    }

    #[test]
    fn a_backtrace_without_symbols_stays_whole() {
        assert_eq!(short_backtrace("  0: <unknown>\n  1: <unknown>\n"), "  0: <unknown>\n  1: <unknown>\n");
    }
}
