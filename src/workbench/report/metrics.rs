//! The section of a page with the last metrics of the nodes.

use std::cmp::Reverse;

use maud::{Markup, html};

use super::html::{headings, latency, rows_table};
use crate::json::text::excerpt;
use crate::telemetry::peer_calls::{Failures, severity};
use crate::time::Duration;
use crate::workbench::events::metrics::{NodeMetrics, Times};
use crate::workbench::history::Names;
use crate::workbench::text::format::thousands;

/// Maximum rows by type, and by peer.
const ROWS_MAX: usize = 100;

const NO_VALUE: &str = "–";

const SERVICE_HEADINGS: [&str; 4] = ["responses", "median", "p99", "max"];
const CALL_HEADINGS: [&str; 7] = ["responses", "median", "p99", "max", "timeouts", "errors", "cancelled"];

/// Returns nothing if no node has printed metrics.
pub(super) fn section(nodes: &[NodeMetrics]) -> Markup {
    html! {
        @if !nodes.is_empty() {
            h2 { "Metrics of the nodes" }
            p.note { "A restart resets the metrics of a node. In virtual time, computing takes no time." }
            @if nodes.iter().any(|node| node.printed.is_some()) {
                p.note { "A node with a time printed no final metrics. Its rows omit the rest of the test." }
            }
            (service_times(nodes))
            (round_trips(nodes))
            @if nodes.iter().any(|node| node.omitted > 0) {
                p.note { "The metrics of some nodes had no room for all types and peers." }
            }
        }
    }
}

/// Returns `n0`, or `n0 at 9.000 s` for metrics that are not final.
fn label(NodeMetrics { node, printed, .. }: &NodeMetrics) -> String {
    printed.map_or_else(|| node.clone(), |at| format!("{node} at {}", Names::default().time(at)))
}

fn service_times(nodes: &[NodeMetrics]) -> Markup {
    let row = |name, times: &Times| [vec![name], time_cells(times)].concat();
    let totals: Vec<_> = nodes.iter().map(|node| row(label(node), &node.service_us.all)).collect();

    let mut types = parts(nodes, ": ", |node| &node.service_us.by_type);
    types.sort_by_key(|(_, times)| Reverse(times.p99));
    html! {
        h3 { "Service times" }
        (table(&SERVICE_HEADINGS, &totals))
        @if nodes.iter().any(|node| node.service_us.all.count == 0) {
            p.note { "Responses that a node sends with reply_for, as the built-in Raft does, have no service time." }
        }
        (details("By type, the slowest first", &SERVICE_HEADINGS, types, row))
    }
}

fn round_trips(nodes: &[NodeMetrics]) -> Markup {
    let row = |name, times: &Times| {
        let failures = [times.timeouts, times.errors, Some(times.cancelled)];
        let failures = failures.map(|failures| failures.map_or_else(|| NO_VALUE.to_owned(), count));
        [vec![name], time_cells(times), failures.into()].concat()
    };
    let total =
        |node: &NodeMetrics| [row(label(node), &node.round_trip_us.all), vec![count(node.retries)]].concat();
    let has_calls = |NodeMetrics { round_trip_us: calls, retries, .. }: &NodeMetrics| {
        calls.all.count > 0 || calls.all.timeouts > Some(0) || !calls.by_peer.is_empty() || *retries > 0
    };

    let mut peers = parts(nodes, " to ", |node| &node.round_trip_us.by_peer);
    peers.sort_by_key(|(_, times)| {
        let [timeouts, errors] = [times.timeouts, times.errors].map(Option::unwrap_or_default);
        Reverse((severity(times.count, Failures { timeouts, errors, cancelled: times.cancelled }), times.p99))
    });
    html! {
        @if nodes.iter().any(has_calls) {
            h3 { "Round trips of calls" }
            (table(&[&CALL_HEADINGS[..], &["retries"]].concat(), &nodes.iter().map(total).collect::<Vec<_>>()))
            @if nodes.iter().any(|node| node.printed.is_none() && node.round_trip_us.all.timeouts > Some(0)) {
                p.note { "After the test, the check for endless messages can pause a busy link, which adds timeouts." }
            }
            (details("By peer, those that fail and the slowest first", &CALL_HEADINGS, peers, row))
        }
    }
}

/// Returns the types or the peers of all nodes, with names such as `n0 to n1`.
fn parts<'a, P: IntoIterator<Item = (&'a String, &'a Times)>>(
    nodes: &'a [NodeMetrics],
    separator: &str,
    of_node: impl Fn(&'a NodeMetrics) -> P,
) -> Vec<(String, &'a Times)> {
    let named = |node: &'a NodeMetrics| {
        let parts = of_node(node).into_iter();
        parts.map(move |(name, times)| ([&node.node, separator, &excerpt(name)].concat(), times))
    };
    nodes.iter().flat_map(named).collect()
}

fn details(
    summary: &str,
    names: &[&str],
    parts: Vec<(String, &Times)>,
    row: impl Fn(String, &Times) -> Vec<String>,
) -> Markup {
    let more = parts.len().saturating_sub(ROWS_MAX);
    let rows: Vec<_> = parts.into_iter().take(ROWS_MAX).map(|(name, times)| row(name, times)).collect();
    html! {
        @if !rows.is_empty() {
            details {
                summary { (summary) }
                (table(names, &rows))
                @if more > 0 {
                    p.note { "… and " (thousands(more)) " more, in node-logs." }
                }
            }
        }
    }
}

fn table(names: &[&str], rows: &[Vec<String>]) -> Markup {
    rows_table("Metrics", &html! { th {} (headings(names)) }, rows)
}

fn time_cells(times: &Times) -> Vec<String> {
    let time = |micros| match micros {
        Some(micros) if times.count > 0 => latency(Duration::from_micros(micros)),
        _ => NO_VALUE.to_owned(),
    };
    vec![count(times.count), time(times.p50), time(times.p99), time(times.max)]
}

fn count(number: u64) -> String {
    thousands(usize::try_from(number).unwrap_or(usize::MAX))
}
