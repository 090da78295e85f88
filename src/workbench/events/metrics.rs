//! Reads the line of [metrics](crate::telemetry::metrics) that a node prints to stderr.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer};

use crate::time::Instant;

/// The metrics of one process of a node.
#[derive(Clone, Debug, Deserialize)]
pub struct NodeMetrics {
    pub(crate) node: String,
    /// The time of the line in the test. `None` for final metrics, which follow SIGTERM.
    #[serde(skip)]
    pub(crate) printed: Option<Instant>,
    pub(crate) service_us: ServiceTimes,
    #[serde(default)]
    pub(crate) round_trip_us: RoundTrips,
    #[serde(default, deserialize_with = "rounded")]
    pub(crate) retries: u64,
    /// Number of types and peers for which the line had no room.
    #[serde(default, deserialize_with = "rounded")]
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
    #[serde(deserialize_with = "rounded")]
    pub(crate) count: u64,
    #[serde(default, deserialize_with = "rounded_option")]
    pub(crate) p50: Option<u64>,
    #[serde(default, deserialize_with = "rounded_option")]
    pub(crate) p99: Option<u64>,
    #[serde(default, deserialize_with = "rounded_option")]
    pub(crate) max: Option<u64>,
    /// `None` if the line does not have this count, as with an earlier version of the library.
    #[serde(default, deserialize_with = "rounded_option")]
    pub(crate) timeouts: Option<u64>,
    #[serde(default, deserialize_with = "rounded_option")]
    pub(crate) errors: Option<u64>,
    #[serde(default, deserialize_with = "rounded")]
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

fn rounded<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    f64::deserialize(deserializer).map(round)
}

fn rounded_option<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    Ok(Option::deserialize(deserializer)?.map(round))
}

#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
fn round(number: f64) -> u64 {
    number.round() as u64
}
