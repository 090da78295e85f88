//! The inputs of a benchmark.

use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;
use std::{fmt, io};

use serde::Serialize;

use super::mix::Mix;
use super::script::Script;
use crate::workbench::driver::program::Program;
use crate::workbench::text::format::{brief, thousands};
use crate::workbench::workload::Rpc;

/// The settings that all programs of a benchmark share.
pub(crate) struct Settings {
    pub mix: Mix,
    pub source: Source,
    /// The requests of the mix's workload, with their responses.
    pub rpcs: Vec<&'static Rpc>,
    /// Bytes of an echo request, with its newline.
    pub echo_size: usize,
    /// For each node, its neighbours in the request `topology`.
    pub neighbours: Vec<Vec<usize>>,
    /// If this is empty, the loads are a flood, a closed loop, and rates below the flood's throughput.
    pub loads: Vec<Load>,
    /// Time for all loads and rounds of one program.
    pub time_limit: Duration,
    pub rounds: u32,
    /// Maximum time for which a request can be the oldest one without a response. It also limits the wait for a quiet cluster.
    pub timeout: Duration,
}

/// Where the requests come from.
#[derive(Clone)]
#[cfg_attr(not(feature = "cli"), allow(dead_code, reason = "only the command line selects others"))]
pub(crate) enum Source {
    Mix,
    /// The mix with the share of reads that an exercise has.
    Task,
    /// A file replaces the mix.
    File(Rc<Script>),
}

impl Settings {
    /// Maximum measured requests to one process.
    pub(super) fn requests_per_process(&self) -> u64 {
        /// The operations of a test of 3d or 3e. Each second one reads all values.
        const OF_BROADCAST_TASK: u64 = 2_000;

        match self.source {
            Source::Task if self.mix == Mix::Broadcast => OF_BROADCAST_TASK,
            _ => self.mix.requests_per_process(),
        }
    }

    pub(crate) const fn node_count(&self) -> usize {
        self.neighbours.len()
    }

    /// One echo node under the default loads.
    #[cfg(any(test, feature = "internals"))]
    pub(super) fn of_echo(rpc: &'static Rpc, time_limit: Duration, timeout: Duration) -> Self {
        Self {
            mix: Mix::Echo,
            source: Source::Mix,
            rpcs: vec![rpc],
            echo_size: *super::mix::ECHO_SIZES.start(),
            neighbours: vec![Vec::new()],
            loads: Vec::new(),
            time_limit,
            rounds: 1,
            timeout,
        }
    }
}

/// A program to measure.
pub(crate) struct Candidate {
    pub name: String,
    pub program: Program,
    /// The file for its flamegraph, if it is profiled.
    pub flamegraph: Option<PathBuf>,
    /// Whether each node gets `MESSENGER_DATA`.
    pub has_disk: bool,
    pub is_debug_build: bool,
}

/// The rule for when requests are sent.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(tag = "mode", rename_all = "lowercase")]
pub(crate) enum Load {
    /// As many requests as the node can handle.
    Flood,
    /// A constant number of pending requests.
    Closed { concurrency: usize },
    /// A constant number of requests per second, independent of the responses.
    Open { rate: f64 },
}

impl Load {
    pub(crate) const fn rate(self) -> Option<f64> {
        match self {
            Self::Open { rate } => Some(rate),
            Self::Flood | Self::Closed { .. } => None,
        }
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Flood => f.write_str("flood"),
            Self::Closed { concurrency } => write!(f, "{} at a time", thousands(concurrency)),
            Self::Open { rate } => write!(f, "rate {}", brief(rate)),
        }
    }
}

/// Receives the progress of a benchmark.
pub(crate) trait Observer {
    /// Called at the start of each load.
    fn on_load(&self, candidate: &Candidate, load: Load);

    /// Called after all loads, before a flamegraph is drawn.
    fn on_flamegraph(&self, candidate: &Candidate);

    /// Called several times a second. An error ends the benchmark.
    fn on_tick(&self) -> io::Result<()>;
}

/// Ignores the progress.
#[cfg(any(test, feature = "internals"))]
pub(super) struct NoObserver;

#[cfg(any(test, feature = "internals"))]
impl Observer for NoObserver {
    fn on_load(&self, _: &Candidate, _: Load) {}

    fn on_flamegraph(&self, _: &Candidate) {}

    fn on_tick(&self) -> io::Result<()> {
        Ok(())
    }
}
