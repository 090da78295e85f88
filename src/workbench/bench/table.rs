//! The cells and sentences that the terminal and the page share.

#![expect(clippy::cast_precision_loss, reason = "counts and bytes are below 2^53")]

use std::collections::BTreeMap;

use super::figures::{ClusterFigures, Disk, Flamegraph, Function, LoadFigures, NodeFigures, ProgramFigures};
use super::settings::Load;
use crate::workbench::text::format::{brief, list, significant, thousands};

pub(super) type Row = Vec<String>;

type Condition = fn(&LoadFigures) -> bool;

/// The notes on a load, each with its condition.
const LOAD_NOTES: [(Condition, &str); 8] = [
    (
        |figures| figures.throttled,
        "at most four requests were pending, because they competed for one key of a service",
    ),
    (|figures| figures.below_rate, "the throughput stayed below the rate"),
    (
        |figures| figures.unfinished > 0,
        "the node was stopped with requests in its queue, so the latencies are lower bounds",
    ),
    (
        LoadFigures::has_backlog,
        "a backlog remained: the nodes were still busy, or one lacked an acknowledged write, when they were stopped; \
         so the messages and the CPU time are lower bounds",
    ),
    (
        |figures| figures.driver_limited && figures.load.rate().is_none() && figures.cluster.is_none(),
        "the driver was the limit, so the node may be faster; compare CPU/message",
    ),
    (
        |figures| figures.driver_limited && figures.load.rate().is_none() && figures.cluster.is_some(),
        "the driver, which is also the router, was the limit, so the nodes may be faster; compare CPU/operation",
    ),
    (
        |figures| figures.driver_limited && figures.load.rate().is_some() && !figures.machine_busy,
        "the driver was the limit: it sent requests late, which adds to the latencies",
    ),
    (
        |figures| figures.machine_busy,
        "requests were sent late, probably because the machine was busy; this adds to the latencies",
    ),
];

const DEBUG_BUILD: &str =
    "this is a debug build, which can be many times slower: measure the program of `cargo build --release`";

/// Returns the headline of a program, or `None` if its CPU time is not measured.
pub(super) fn capacity(program: &ProgramFigures) -> Option<String> {
    let capacity = program.capacity_per_second?;
    let flood = program.loads.iter().find(|figures| figures.load == Load::Flood);
    let hint = match flood.map(|flood| flood.messages_per_second.median / capacity) {
        None => " at these loads; --flood can show more".to_owned(),
        Some(share @ ..0.5) => format!("; the flood reached only {} % of this", brief(100.0 * share)),
        Some(_) => String::new(),
    };

    let unit = 10_f64.powf(capacity.log10().floor() - 2.0);
    let rounded = brief((capacity / unit).round() * unit);
    Some(format!(
        "capacity: {rounded} {}s/s per core, at {} of CPU time each{hint}",
        program.unit(),
        time(1e6 / capacity)
    ))
}

pub(super) fn headings(unit: &str) -> Row {
    ["load", &format!("{unit}s/s"), &format!("CPU/{unit}"), "latency p50", "p90", "p99", "p99.9", "max"]
        .map(str::to_owned)
        .into()
}

pub(super) fn row(figures: &LoadFigures) -> Row {
    let cpu = time_if_known(figures.cpu_us_per_message.map(|cpu| cpu.median));
    let start = [figures.load.to_string(), brief(figures.messages_per_second.median), cpu];
    start.into_iter().chain(figures.latency_us.measured().map(time_if_known)).collect()
}

/// Whether a load has several types of requests.
pub(super) fn has_types(program: &ProgramFigures) -> bool {
    program.loads.iter().any(|figures| figures.types.len() > 1)
}

/// Returns the headings, and a row for each load and type of request.
pub(super) fn type_table(program: &ProgramFigures) -> Vec<Row> {
    let mut rows = vec![["load: type", "responses", "share", "p50", "p99", "max"].map(str::to_owned).into()];
    for figures in &program.loads {
        // Without the queued requests, the latencies would be too low.
        let is_complete = figures.unfinished == 0;
        for of_type in &figures.types {
            let [p50, _, p99, _, max] =
                of_type.latency_us.measured().map(|micros| time_if_known(micros.filter(|_| is_complete)));
            let share = significant(100.0 * of_type.responses as f64 / figures.responses as f64) + " %";
            rows.push(vec![
                format!("{}: {}", figures.load, of_type.kind),
                count(of_type.responses),
                share,
                p50,
                p99,
                max,
            ]);
        }
    }
    rows
}

/// Returns the lists of the hottest and the changed functions, each with its title.
pub(super) fn function_lists(flamegraph: &Flamegraph) -> Vec<(String, Vec<String>)> {
    let percent = |samples: usize| format!("{:.0} %", 100.0 * samples as f64 / flamegraph.samples as f64);
    let owners = flamegraph.owners;
    let [program, library, kernel] = [owners.program, owners.library, owners.kernel].map(percent);
    let mut lists = Vec::new();
    if flamegraph.samples > 0 {
        let line = |Function { name, percent }: &Function| format!("{percent:5.1} %  {name}");
        let title =
            format!("hottest functions (your code {program}, the library {library}, the kernel {kernel})");
        lists.push((title, flamegraph.hottest.iter().map(line).collect()));
    }
    if flamegraph.differential_file.is_some() {
        let line = |Function { name, percent }: &Function| format!("{percent:+5.1} %  {name}");
        let mut lines: Vec<_> = flamegraph.changed.iter().map(line).collect();
        if lines.is_empty() {
            lines.push("no function has clearly changed".to_owned());
        }
        lists.push(("changed functions of the first program, in % of this one's CPU time".to_owned(), lines));
    }
    lists
}

/// Returns the tables of a cluster, each with its title. They have a column for all nodes, and one for each node.
pub(super) fn node_tables(program: &ProgramFigures) -> Vec<(&'static str, Vec<Row>)> {
    let loads: Vec<_> = clusters(program).collect();
    let Some((_, first)) = loads.first() else { return Vec::new() };
    let table = |all: fn(&ClusterFigures) -> String, each: fn(&NodeFigures) -> String| {
        let names = first.nodes.iter().map(|node| node.node.clone());
        let mut rows: Vec<Row> = vec![["load", "all"].map(str::to_owned).into_iter().chain(names).collect()];
        for (figures, cluster) in &loads {
            let start = [figures.load.to_string(), all(cluster)];
            rows.push(start.into_iter().chain(cluster.nodes.iter().map(each)).collect());
        }
        rows
    };

    let messages = table(
        |cluster| significant(cluster.messages_per_operation),
        |node| significant(node.messages_per_operation),
    );
    let cpu = table(
        |cluster| time_if_known(cluster.nodes.iter().map(|node| node.cpu_us_per_operation).sum()),
        |node| time_if_known(node.cpu_us_per_operation),
    );
    vec![
        ("messages between nodes per operation, by sender (means over the rounds)", messages),
        ("CPU time per operation (means over the rounds; CPU/operation is a median)", cpu),
    ]
}

fn clusters(program: &ProgramFigures) -> impl Iterator<Item = (&LoadFigures, &ClusterFigures)> {
    program.loads.iter().filter_map(|figures| Some((figures, figures.cluster.as_ref()?)))
}

fn time_if_known(micros: Option<f64>) -> String {
    micros.map_or_else(|| "-".to_owned(), time)
}

/// Formats microseconds in a suitable unit.
pub(super) fn time(micros: f64) -> String {
    match micros {
        1e6.. => format!("{} s", brief(micros / 1e6)),
        1e3.. => format!("{} ms", brief(micros / 1e3)),
        _ => format!("{} µs", brief(micros)),
    }
}

/// Returns the lines below the table of a program.
pub(super) fn notes(program: &ProgramFigures) -> Vec<String> {
    let mut notes = vec![memory(program), responses(program), stderr_lines(program)];
    notes.push(disk(program.disk).to_owned());
    notes.extend(program.debug_build.then(|| DEBUG_BUILD.to_owned()));
    notes.extend(program.ignored_options.clone());
    notes.extend(longest_wait(program));
    for (applies, text) in LOAD_NOTES {
        let loads = list(program.loads.iter().filter(|figures| applies(figures)).map(|figures| figures.load));
        if !loads.is_empty() {
            notes.push(format!("{loads}: {text}"));
        }
    }
    if let Some(flamegraph) = &program.flamegraph {
        notes.push("the figures include the cost of perf: measure again without --flamegraph".to_owned());
        notes.extend_from_slice(&flamegraph.notes);
    }
    notes
}

/// Names the load after which a cluster needed the most time to become quiet.
fn longest_wait(program: &ProgramFigures) -> Option<String> {
    let finished = clusters(program).filter(|(_, cluster)| !cluster.backlog);
    let (figures, cluster) =
        finished.max_by(|(_, a), (_, b)| a.quiet_after_us.total_cmp(&b.quiet_after_us))?;
    let wait = time(cluster.quiet_after_us);
    (cluster.quiet_after_us >= 1e4).then(|| {
        format!("longest wait for a quiet cluster: {wait} ({}); the work in it counts", figures.load)
    })
}

fn memory(program: &ProgramFigures) -> String {
    match program.peak_memory_bytes {
        Some(bytes) => {
            let scope = if clusters(program).next().is_some() { ", the sum over all nodes" } else { "" };
            format!("peak memory: {} MiB{scope}", brief(bytes as f64 / f64::from(1 << 20)))
        }
        None => "CPU and memory are not measured: this needs Linux's /proc".to_owned(),
    }
}

const fn disk(disk: Disk) -> &'static str {
    match disk {
        Disk::NoFolder => "disk: not used, because the nodes have no data folder; --disk gives them one",
        Disk::Unused => "disk: not used, because the nodes wrote no file in their data folders",
        Disk::InMemory => "disk: not used, because the data folders are in memory; put --store on a disk",
        Disk::Included => "disk: included; the nodes wrote files in their data folders",
    }
}

fn count(number: u64) -> String {
    thousands(number.try_into().unwrap_or(usize::MAX))
}

fn stderr_lines(program: &ProgramFigures) -> String {
    format!("lines on stderr per request: {}", significant(program.stderr_lines_per_request))
}

fn responses(program: &ProgramFigures) -> String {
    let responses = program.responses();
    let mut errors = BTreeMap::<_, u64>::new();
    for (code, number) in
        program.loads.iter().flat_map(|figures| &figures.types).flat_map(|figures| &figures.errors)
    {
        *errors.entry(code).or_default() += number;
    }

    let checked = format!("checked responses: {}", count(responses));
    if errors.is_empty() {
        return checked;
    }
    let percent = brief(100.0 * errors.values().sum::<u64>() as f64 / responses as f64);
    let codes = list(errors.into_iter().map(|(code, number)| format!("{} with code {code}", count(number))));
    format!("{checked}, of which {percent} % are allowed errors: {codes}")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::workbench::bench::measurement::{Measurement, Round};

    #[test]
    fn the_capacity_has_three_digits_and_a_note_unless_a_flood_reached_half_of_it() {
        for (load, seconds, note) in [
            (Load::Flood, 5, ""),
            (Load::Flood, 30, "; the flood reached only 10.0 % of this"),
            (Load::Closed { concurrency: 1 }, 5, " at these loads; --flood can show more"),
        ] {
            let node_cpu = vec![Duration::from_secs(3)];
            let round = Round {
                responses: 1_000_000,
                elapsed: Duration::from_secs(seconds),
                node_cpu,
                ..Round::default()
            };
            let program =
                ProgramFigures::new("node", &[Measurement { rounds: vec![round], ..Measurement::new(load) }]);
            let expected =
                format!("capacity: 333,000 messages/s per core, at 3.00 µs of CPU time each{note}");
            assert_eq!(capacity(&program), Some(expected));
        }
    }
}
