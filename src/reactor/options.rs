//! Reactor options, and their defaults from the environment.

use std::env;
use std::path::PathBuf;

use log::LevelFilter;

use crate::store::{IN_MEMORY, MEMORY};
use crate::time::Duration;
use crate::wire::lines::LINE_MAX;

const DATA: &str = "MESSENGER_DATA";

/// Reactor options. Later versions can add fields, so end a literal with `..Options::default()`.
#[derive(Clone, Debug)]
#[allow(clippy::struct_excessive_bools, reason = "the options are independent")]
pub struct Options {
    /// Maximum length of a line in bytes, without the newline. Longer lines are skipped. A line can take thirty times its
    /// length in memory while it is handled. The memory for a line of over 1 MiB is freed a second after the last such line.
    pub max_line: usize,
    /// Time to wait for pending calls and deferred responses after the end of stdin. After a signal, the time to wait until
    /// the output is written.
    ///
    /// At the end, requests that are still deferred get error 13, unless their clients have
    /// [timed out](crate::Config::answer_within). With zero they get no response.
    pub drain_timeout: Duration,
    /// Interval between logs of the metrics while messages arrive. [`Duration::MAX`] disables these logs. The metrics are
    /// also logged at the end, and on SIGUSR1. SIGUSR1 logs them at any level, and the other logs need level info. Outside
    /// the workbench, the first interval is at most a second, because Maelstrom kills its nodes.
    pub stats_interval: Duration,
    /// A file for all messages received and sent, one line of JSON each. `{node}` in its name becomes the node's id, because
    /// Maelstrom passes the same options to all nodes.
    pub trace: Option<PathBuf>,
    /// The folder for the records that the handler [persists](crate::Context::persist). With `:memory:`, they are lost when
    /// the process ends. With `None`, each record is an error, unless the environment has `MESSENGER_DATA=:memory:`.
    pub data: Option<PathBuf>,
    /// The level of the logger that [`run_with`](crate::run_with) installs, or `None` for no logger.
    pub log_level: Option<LevelFilter>,
    /// Whether [`run_with`](crate::run_with) replaces the panic hook by a hook that logs panics.
    pub log_panics: bool,
    /// Whether the logger of this crate writes the lines of the node's thread in batches, which is faster under load.
    ///
    /// They are written in each turn before its messages, at a panic, and when [`run`](super::run) returns. A kill or
    /// `process::exit` loses up to 4 KiB. The option has no effect in a test of the workbench, which needs each line at
    /// its place among the messages.
    ///
    /// Lines of other threads and of `eprintln!` can overtake a batch.
    pub buffer_log: bool,
    /// Whether the node's thread writes each `HashMap` and `HashSet` in sorted order. If `false`, writing a large table is
    /// faster, but equal tables can have different texts. Then a `cas` of a stored set can fail, and a seed may not repeat a
    /// test.
    pub sort_tables: bool,
}

impl Default for Options {
    /// Lines of up to 64 MiB, 5 seconds to drain, reports every 10 seconds, no trace, the [data folder](data_folder) from
    /// the environment, a logger at level `info`, the panic hook, and sorted hash tables. The log is buffered if
    /// the environment has `MESSENGER_BUFFER_LOG=1`.
    fn default() -> Self {
        Self {
            max_line: LINE_MAX,
            drain_timeout: Duration::from_secs(5),
            stats_interval: Duration::from_secs(10),
            trace: None,
            data: data_folder(),
            log_level: Some(LevelFilter::Info),
            log_panics: true,
            buffer_log: env::var_os("MESSENGER_BUFFER_LOG")
                .is_some_and(|value| value == "1" || value == "true"),
            sort_tables: true,
        }
    }
}

/// The folder in the environment variable `MESSENGER_DATA`, which the workbench sets for each node of a test.
///
/// The value `:memory:` is no folder.
pub fn data_folder() -> Option<PathBuf> {
    env::var_os(DATA).filter(|folder| !folder.is_empty() && folder != MEMORY).map(PathBuf::from)
}

/// Whether the environment chooses memory for a node without a data folder.
pub(super) fn is_memory_chosen() -> bool {
    env::var_os(DATA).is_some_and(|value| value == MEMORY) || env::var_os(IN_MEMORY).is_some()
}
