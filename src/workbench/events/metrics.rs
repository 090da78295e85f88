//! Reads the line of [metrics](crate::telemetry::metrics) that a node prints to stderr.

use std::collections::BTreeMap;

use serde::Deserialize;

/// The metrics of one process of a node.
#[derive(Clone, Debug, Deserialize)]
pub struct NodeMetrics {
    pub(crate) node: String,
    pub(crate) service_us: ServiceTimes,
    #[serde(default)]
    pub(crate) round_trip_us: RoundTrips,
    #[serde(default)]
    pub(crate) retries: u64,
    /// Number of types and peers for which the line had no room.
    #[serde(default)]
    pub(crate) omitted: u64,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ServiceTimes {
    pub(crate) all: Times,
    #[serde(default)]
    pub(crate) by_type: BTreeMap<String, Times>,
}

#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct RoundTrips {
    pub(crate) all: Times,
    #[serde(default)]
    pub(crate) by_peer: BTreeMap<String, Times>,
}

/// The times of responses in microseconds. Only calls have timeouts and errors, or are cancelled.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
pub(crate) struct Times {
    pub(crate) count: u64,
    pub(crate) p50: u64,
    pub(crate) p99: u64,
    pub(crate) max: u64,
    /// `None` if the line does not have this count, as with an earlier version of the library.
    pub(crate) timeouts: Option<u64>,
    pub(crate) errors: Option<u64>,
    #[serde(default)]
    pub(crate) cancelled: u64,
}

impl NodeMetrics {
    /// Returns `None` for any other line, also for the metrics of another node.
    #[cfg_attr(not(unix), expect(dead_code, reason = "only processes print metrics"))]
    pub(crate) fn parse(line: &str, node: usize) -> Option<Self> {
        // serde also reads a struct from an array.
        let metrics: Self = line.starts_with('{').then(|| serde_json::from_str(line).ok())??;
        (metrics.node == format!("n{node}")).then_some(metrics)
    }
}
