//! Shares this process's limit of open files among the tests that run side by side.
//!
//! The usual soft limit is 256 on macOS and 1,024 on Linux. It is raised only if tests may need it, because nodes in real
//! time inherit it.

use std::io;
use std::sync::{Condvar, Mutex, MutexGuard, OnceLock};

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Open files outside tests, such as those of reports, signals and workload programs.
const OUTSIDE_TESTS: u64 = 32;

/// `OPEN_MAX` of macOS, whose hard limit is infinite. It can refuse a higher soft limit.
const OPEN_MAX: u64 = 10_240;

/// The limit with which this process has started. It is set when the limit is raised.
static ORIGINAL: OnceLock<Rlimit> = OnceLock::new();

static USAGE: Mutex<Usage> = Mutex::new(Usage { reserved: 0, has_waited: false, note: None });
static RELEASED: Condvar = Condvar::new();

struct Usage {
    reserved: u64,
    has_waited: bool,
    note: Option<String>,
}

/// Room for the open files of one test. Dropping it lets other tests begin.
pub(crate) struct Room {
    count: u64,
}

impl Room {
    /// Raises the limit if necessary, and waits until it has room for `count` files, or until no other test runs.
    pub(crate) fn reserve(count: u64) -> Self {
        /// While a large test waits, no small one may overtake it.
        static QUEUE: Mutex<()> = Mutex::new(());

        let _first = lock(&QUEUE);
        let mut usage = lock(&USAGE);
        // The counts are estimates, so half of the limit is a margin.
        if OUTSIDE_TESTS + usage.reserved + count > limit() / 2 {
            raise_limit();
        }

        while usage.reserved > 0 && OUTSIDE_TESTS + usage.reserved + count > limit() {
            if !usage.has_waited {
                usage.has_waited = true;
                usage.note = Some(format!("fewer tests run at once, because {}", describe_limit()));
            }
            usage = RELEASED.wait(usage).expect(NO_PANIC);
        }
        usage.reserved += count;
        Self { count }
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        lock(&USAGE).reserved -= self.count;
        RELEASED.notify_all();
    }
}

/// Adds the limit to an error that it has caused. Such an error has no kind of its own, so only its text shows the cause.
pub(crate) fn explain(error: io::Error) -> io::Error {
    let text = error.to_string();
    if !text.ends_with(&io::Error::from(Errno::MFILE).to_string()) {
        return error;
    }
    io::Error::new(error.kind(), format!("{text}; {}, or use fewer nodes", describe_limit()))
}

/// Returns a note, once, if a test has waited for room.
pub(crate) fn take_note() -> Option<String> {
    lock(&USAGE).note.take()
}

/// Raises the soft limit as far as the system allows.
pub(crate) fn raise_limit() {
    let original = *ORIGINAL.get_or_init(|| getrlimit(Resource::Nofile));
    let set = |current| setrlimit(Resource::Nofile, Rlimit { current, ..original });
    if set(original.maximum).is_err() && limit() < OPEN_MAX {
        // If this fails too, tests keep to the present limit.
        let _ = set(Some(OPEN_MAX));
    }
}

/// Returns the limit with which this process has started, if it was raised.
pub(crate) fn original_limit() -> Option<Rlimit> {
    ORIGINAL.get().copied()
}

fn limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

fn describe_limit() -> String {
    format!("the limit of open files is {}: raise the hard limit of `ulimit -n`", limit())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect(NO_PANIC)
}

const NO_PANIC: &str = "no thread panics while it has the lock";
