//! Explains the figures of a valid test that are above the limits of its task.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::line::{Kind, Lines};
use super::spread::{Hop, Spread, ValuePath, between_servers};
use crate::json::text::beginning;
use crate::workbench::environment::journal::Entry;
use crate::workbench::text::format::{counted, list, millis, thousands};
use crate::workbench::world::World;

/// The starts of the JSON pointers of the figures that have an explanation. A quantile follows the first one.
const LATENCY: &str = "/workload/details/stable_latencies_ms/";
const MESSAGES: &str = "/messages/servers";

/// Maximum types of messages that are named, and maximum characters of each.
const TYPES_MAX: usize = 4;
const TYPE_MAX: usize = 40;

const MEDIAN: f64 = 0.5;

/// What the messages of a test show about its missed limits.
#[derive(Debug, Default)]
pub(crate) struct Excess {
    pub(crate) lines: Lines,
    /// The value at which the page opens.
    pub(crate) path: Option<ValuePath>,
}

impl Excess {
    /// `figures` are JSON pointers into `results.json`, with their values.
    pub(crate) fn of(world: &World, figures: &[(&str, f64)]) -> Self {
        let latency = figures
            .iter()
            .find_map(|&(pointer, ms)| Some((pointer.strip_prefix(LATENCY)?.parse::<f64>().ok()?, ms)));
        let has_many_messages = figures.iter().any(|(pointer, _)| pointer.starts_with(MESSAGES));
        if latency.is_none() && !has_many_messages {
            return Self::default();
        }

        let spread = Spread::of(world);
        let path =
            spread.as_ref().map(|spread| spread.path(latency.map_or(MEDIAN, |(quantile, _)| quantile)));
        let mut lines = Lines::default();
        if has_many_messages {
            lines.add(Kind::Cause, describe_messages(world, spread.as_ref()));
        }
        if let Some(((quantile, measured_ms), path)) = latency.zip(path.as_ref()) {
            lines.add(Kind::Cause, [describe_path(path, quantile, measured_ms)]);
            lines.add(Kind::Hop, path.hops.iter().map(describe_hop));
        }
        Self { lines, path }
    }
}

fn describe_messages(world: &World, spread: Option<&Spread<'_>>) -> Option<String> {
    let mut counts = BTreeMap::<_, usize>::new();
    for entry in between_servers(world) {
        *counts.entry(type_of(entry)).or_default() += 1;
    }
    let total = counts.values().copied().reduce(|sum, count| sum + count)?;
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    if counts.len() > TYPES_MAX {
        let others = counts.drain(TYPES_MAX..).map(|(_, count)| count).sum();
        counts.push(("of other types".to_owned(), others));
    }

    let types = match &counts[..] {
        [(only, _)] => format!("all {only}"),
        _ => list(counts.iter().map(|(name, count)| format!("{} {name}", thousands(*count)))),
    };
    let first = if (total as u64) < world.journal().servers.sent { "first " } else { "" };
    let useless = spread.map(|spread| {
        format!("; {} % brought their receiver no new value", 100 * (total - spread.useful) / total)
    });
    Some(format!(
        "the {first}{} between nodes and services were {types}{}",
        counted(total, "message"),
        useless.unwrap_or_default()
    ))
}

fn describe_path(path: &ValuePath, quantile: f64, measured_ms: f64) -> String {
    let ValuePath { value, added, arrived, hops, .. } = path;
    let sort = if quantile > MEDIAN { "slow" } else { "typical" };
    // Only a node that holds a value back, or a path outside the journal, makes reads lack it for longer.
    let reads = if millis(*arrived - *added) < measured_ms {
        format!("; this does not explain that reads lacked such a value for {measured_ms:.0} ms")
    } else {
        String::new()
    };
    format!(
        "the {sort} value {value} reached its last node after {:.0} ms and {}: it spent {:.0} ms in the network, and waited {:.0} ms in nodes{reads}",
        millis(*arrived - *added),
        counted(hops.len(), "hop"),
        hops.iter().map(|hop| millis(hop.transit)).sum::<f64>(),
        hops.iter().map(|hop| millis(hop.wait)).sum::<f64>(),
    )
}

fn describe_hop(Hop { message, wait, transit }: &Hop) -> String {
    let Entry { src, dest, .. } = message;
    format!(
        "{src} -> {dest}: waited {:.0} ms in {src}, then {:.0} ms in the network as {}",
        millis(*wait),
        millis(*transit),
        type_of(message)
    )
}

fn type_of(message: &Entry) -> String {
    format!("`{}`", beginning(&message.parse_header().kind, TYPE_MAX))
}
