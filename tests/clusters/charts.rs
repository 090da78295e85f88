//! The charts and the counts of a page agree with `history.jsonl`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use messenger::internals::report::Report;
use messenger::internals::{World, own};
use messenger::time::Duration;
use messenger::workbench::fault::Fault;
use messenger::workbench::network::{Distribution, Latency};
use messenger::workbench::settings::Settings;
use messenger::workbench::verdict::Results;
use messenger::workbench::workload::Workload;
use messenger::workbench::workload::broadcast::Broadcast;
use messenger::workbench::workload::echo::Echo;
use messenger::workbench::workload::lin_kv::LinKv;
use roxmltree::{Document, Node, ParsingOptions};
use serde_json::Value;

use crate::report::write_whole;
use crate::support::{folder, sample};

/// The error of a coordinate with one decimal, with that of the axis, in pixels.
const ROUNDING: f64 = 0.2;

/// The distance from a value to the centre of its dot, in pixels.
const DOT_DISTANCE: f64 = 3.0 + ROUNDING;

/// A completed operation of `history.jsonl` that is no probe. Times are in seconds.
struct Operation {
    /// Its name in the legend.
    series: String,
    invoked: f64,
    completed: f64,
    is_final: bool,
}

fn read_history(folder: &Path) -> Vec<Operation> {
    let (mut invocations, mut operations) = (BTreeMap::new(), Vec::new());
    for line in fs::read_to_string(folder.join("history.jsonl")).unwrap().lines() {
        let event: Value = serde_json::from_str(line).unwrap();
        let (process, time) = (event["process"].as_u64(), event["time"].as_f64().unwrap() / 1e9);
        let series = match event["type"].as_str().unwrap() {
            "invoke" => {
                invocations.insert(process, time);
                continue;
            }
            _ if event["probe"] == true => continue,
            "ok" => event["f"].as_str().unwrap(),
            "fail" => "failed",
            _ => "indeterminate",
        };
        let (invoked, is_final) = (invocations[&process], event["final"] == true);
        operations.push(Operation { series: series.to_owned(), invoked, completed: time, is_final });
    }
    operations
}

/// The first and the last label of an axis, each with its pixel.
struct Axis([(f64, f64); 2]);

impl Axis {
    fn value(&self, pixel: f64) -> f64 {
        let [(low, from), (high, to)] = self.0;
        low + (high - low) * (pixel - from) / (to - from)
    }

    fn pixel(&self, value: f64) -> f64 {
        Self(self.0.map(|(value, pixel)| (pixel, value))).value(value)
    }
}

/// A chart, as its labels and its legend explain it to a reader.
struct Chart<'a> {
    document: Document<'a>,
}

fn number(text: &str) -> f64 {
    text.split(' ').next().unwrap().replace(',', "").parse().unwrap()
}

impl Chart<'_> {
    fn elements(&self, name: &'static str) -> impl Iterator<Item = Node<'_, '_>> {
        self.document.descendants().filter(move |node| node.tag_name().name() == name)
    }

    /// `scale` makes the values of the axis linear.
    fn axis(&self, anchor: &str, coordinate: &str, scale: fn(f64) -> f64) -> Axis {
        let labels = self.elements("text").filter(|text| text.attribute("text-anchor") == Some(anchor));
        let ticks: Vec<_> = labels
            .map(|text| (scale(number(text.text().unwrap())), number(text.attribute(coordinate).unwrap())))
            .collect();
        Axis([ticks[0], ticks[ticks.len() - 1]])
    }

    fn series(&self, colour: Option<&str>) -> &str {
        let swatch = self.elements("rect").find(|rect| rect.attribute("fill") == colour).unwrap();
        swatch.next_sibling().unwrap().text().unwrap()
    }

    /// Returns the series and the centre of each dot, and of each sector of a dot.
    fn dots(&self) -> Vec<(&str, f64, f64)> {
        let circles = self.elements("circle").map(|dot| (dot, dot.attribute("cx").zip(dot.attribute("cy"))));
        let sectors = self.elements("path").filter(|path| path.has_attribute("fill"));
        let sectors = sectors
            .map(|dot| (dot, dot.attribute("d").unwrap()[1..].split('l').next().unwrap().split_once(' ')));
        let dot = |(dot, centre): (Node<'_, '_>, Option<(&str, &str)>)| {
            let (x, y) = centre.unwrap();
            (self.series(dot.attribute("fill")), number(x), number(y))
        };
        circles.chain(sectors).map(dot).collect()
    }

    /// Returns the level parts of all lines.
    fn steps(&self) -> Vec<Step<'_>> {
        let (time, rate) = (self.axis("middle", "x", f64::from), self.axis("end", "y", f64::from));
        let mut steps = Vec::new();
        for line in self.elements("polyline") {
            let points = line.attribute("points").unwrap().trim_end().split([' ', ',']);
            for step in points.map(number).collect::<Vec<_>>().chunks(4) {
                let &[left, y, right, right_y] = step else { panic!("{step:?} is no step") };
                assert!(left < right && (y - right_y).abs() < ROUNDING, "{step:?} is no step");
                steps.push(Step {
                    series: self.series(line.attribute("stroke")),
                    inner: [left + ROUNDING, right - ROUNDING].map(|x| time.value(x)),
                    outer: [left - ROUNDING, right + ROUNDING].map(|x| time.value(x)),
                    rate: [y + ROUNDING, y - ROUNDING].map(|y| rate.value(y)),
                });
            }
        }
        steps
    }
}

/// A level part of a line, within the precision of its coordinates.
#[derive(Debug)]
struct Step<'a> {
    series: &'a str,
    /// The times that it certainly covers.
    inner: [f64; 2],
    /// The times that it can cover.
    outer: [f64; 2],
    /// The bounds of its value.
    rate: [f64; 2],
}

fn with_chart(folder: &Path, file: &str, check: impl FnOnce(&Chart<'_>)) {
    let svg = fs::read_to_string(folder.join(file)).unwrap();
    check(&Chart { document: Document::parse(&svg).unwrap() });
}

fn assert_rates_agree(chart: &Chart<'_>, history: &[Operation]) {
    let (steps, operations) = (chart.steps(), history.iter().filter(|operation| !operation.is_final));
    let has = |step: &Step<'_>, [from, to]: [f64; 2], operation: &Operation| {
        operation.series == step.series && (from..to).contains(&operation.completed)
    };
    let end = steps.iter().map(|step| step.outer[1]).fold(0.0, f64::max);
    let highest = chart.axis("end", "y", f64::from).0[1].0;
    for step in &steps {
        let count = |span| {
            operations.clone().filter(|operation| has(step, span, operation)).map(|_| 1.0).sum::<f64>()
        };
        let least = count(step.inner) / (step.outer[1] - step.outer[0]);
        let most = count(step.outer) / (step.inner[1] - step.inner[0]);
        let is_cut = step.outer[1] - step.outer[0] < end / 90.0 && step.rate[1] >= highest;
        assert!(
            (least <= step.rate[1] || is_cut) && step.rate[0] <= most,
            "{step:?}: expected {least} to {most}"
        );
    }
    for operation in operations {
        assert!(
            steps.iter().any(|step| has(step, step.outer, operation)),
            "no step at {} s",
            operation.completed
        );
    }
}

fn assert_latencies_agree(chart: &Chart<'_>, history: &[Operation]) {
    let (time, latency) = (chart.axis("middle", "x", f64::from), chart.axis("end", "y", f64::log10));
    let place = |Operation { invoked, completed, .. }: &Operation| {
        (time.pixel(*invoked), latency.pixel((1e3 * (completed - invoked)).max(1e-3).log10()))
    };
    let expected: Vec<_> = history
        .iter()
        .map(|operation| (&*operation.series, place(operation).0, place(operation).1))
        .collect();

    let dots = chart.dots();
    for (ones, others) in [(&expected, &dots), (&dots, &expected)] {
        for one in ones {
            let is_near = |(series, x, y): &(&str, f64, f64)| {
                (x - one.1).abs().max((y - one.2).abs()) <= DOT_DISTANCE && *series == one.0
            };
            assert!(others.iter().any(is_near), "only the chart or only the history has {one:?}");
        }
    }

    let centres: Vec<_> =
        chart.elements("circle").map(|dot| (dot.attribute("cx"), dot.attribute("cy"))).collect();
    assert_eq!(BTreeSet::from_iter(&centres).len(), centres.len(), "a dot hides another one");
}

fn write_report(name: &str, workload: &'static dyn Workload, settings: Settings) -> PathBuf {
    let (mut world, folder) = (World::new(workload, settings).unwrap(), folder(name));
    assert!(own::simulate(&mut world));
    write_whole(&Report::new(&world, &Results::of(&world), "./my-node"), &folder).unwrap();
    folder
}

fn settings(seed: u64) -> Settings {
    let time_limit = Duration::from_secs(10);
    Settings { nodes: 3, workers: 6, rate: Some(100.0), time_limit, seed, ..Settings::default() }
}

#[test]
fn the_charts_of_random_tests_agree_with_their_histories() {
    let mut charts = 0;
    for seed in sample(0..90) {
        let mut rng = fastrand::Rng::with_seed(seed);
        let workload = [&Echo as &dyn Workload, &LinKv, &Broadcast][usize::try_from(seed % 3).unwrap()];
        let millis = rng.u32(3_000..12_000);
        let faults =
            [Fault::Pause, Fault::Partition, Fault::Kill].into_iter().filter(|_| rng.bool()).collect();
        let settings = Settings {
            workers: 12,
            rate: Some(5e5 / f64::from(millis)),
            time_limit: Duration::from_millis(millis.into()),
            latency: Latency {
                mean: Duration::from_millis(rng.u64(1..10)),
                spread: Distribution::Exponential,
            },
            faults,
            fault_interval: Duration::from_millis(rng.u64(500..3_000)),
            ..settings(seed)
        };

        println!("seed {seed}");
        let folder = write_report("random-charts", workload, settings);
        let history = read_history(&folder);
        assert_eq!(folder.join("rate.svg").exists(), history.len() >= 200);
        for (file, check) in [
            ("rate.svg", assert_rates_agree as fn(&Chart<'_>, &[Operation])),
            ("latency.svg", assert_latencies_agree),
        ] {
            if folder.join(file).exists() {
                with_chart(&folder, file, |chart| check(chart, &history));
                charts += 1;
            }
        }
    }
    assert!(charts >= 9, "only {charts} charts");
}

#[test]
fn a_steady_load_does_not_collapse_at_the_end() {
    with_chart(&write_report("steady", &Echo, settings(1)), "rate.svg", |chart| {
        let steps = chart.steps();
        assert!(steps.len() == 50 && steps.iter().all(|step| step.rate[0] > 50.0), "{steps:#?}");
    });
}

#[test]
fn a_burst_between_two_outages_does_not_flatten_the_chart() {
    let planned_faults =
        ["2s for 3s", "5.01s for 1s"].map(|time| format!("pause n0,n1,n2 at {time}").parse().unwrap());
    let settings = Settings { planned_faults: planned_faults.into(), workers: 300, ..settings(1) };
    let folder = write_report("burst", &Echo, settings);
    with_chart(&folder, "rate.svg", |chart| {
        assert_rates_agree(chart, &read_history(&folder));
        assert!(chart.axis("end", "y", f64::from).0[1].0 <= 4_000.0);
    });
    assert!(fs::read_to_string(folder.join("index.html")).unwrap().contains("cut off at the top"));
}

#[test]
fn the_chart_has_no_success_while_all_nodes_are_down() {
    for (seed, fault, from, length) in [
        (1, "kill", 3_070, 2_000),
        (2, "kill", 4_310, 60),
        (3, "pause", 2_950, 330),
        (4, "pause", 8_130, 1_870),
    ] {
        // The nodes go down one after the other.
        let of_node =
            |node: u32| format!("{fault} n{node} at {}ms for {}ms", from - 9 * node, length + 9 * node);
        let planned_faults = (0..3).map(|node| of_node(node).parse().unwrap()).collect();
        let folder = write_report("outage", &Echo, Settings { planned_faults, ..settings(seed) });

        with_chart(&folder, "rate.svg", |chart| {
            assert_rates_agree(chart, &read_history(&folder));
            let [from, to] = [from, from + length].map(|millis| f64::from(millis) / 1e3);
            let mut steps = chart.steps();
            steps.retain(|step| step.series == "echo" && step.inner[0] < to && step.inner[1] > from);
            assert!(
                !steps.is_empty() && steps.iter().all(|step| step.rate[0] <= 0.0),
                "seed {seed}: {steps:#?}"
            );
        });
    }
}

/// Reads and writes of `lin-kv` have the same timeout, but only a read fails.
#[test]
fn timeouts_of_both_results_are_visible_and_probes_count_nowhere() {
    let planned_faults = vec!["kill n0,n1,n2 at 6s for 8s".parse().unwrap()];
    let folder = write_report("timeouts", &LinKv, Settings { planned_faults, workers: 30, ..settings(1) });
    let history = read_history(&folder);
    with_chart(&folder, "latency.svg", |chart| {
        assert_latencies_agree(chart, &history);
        let dots = chart.dots();
        assert!(
            dots.iter().any(|&(series, x, y)| series == "failed" && dots.contains(&("indeterminate", x, y)))
        );
    });

    let html = fs::read_to_string(folder.join("index.html")).unwrap();
    let options = ParsingOptions { allow_dtd: true, ..ParsingOptions::default() };
    let page = Document::parse_with_options(&html, options).unwrap();
    let all = page.descendants().find(|node| node.has_tag_name("th") && node.text() == Some("all")).unwrap();
    let counts: Vec<_> =
        all.next_siblings().skip(1).take(3).map(|cell| cell.text().unwrap().replace(',', "")).collect();
    let count = |series| history.iter().filter(|operation| operation.series == series).count();
    let (fail, info) = (count("failed"), count("indeterminate"));
    assert_eq!(counts, [history.len() - fail - info, fail, info].map(|count| count.to_string()));

    let lines = fs::read_to_string(folder.join("history.jsonl")).unwrap();
    let probes = lines.matches(r#""probe":true"#).count() / 2;
    assert!(
        probes > 0 && html.contains(&format!("also has {probes} uncounted operation")),
        "{probes} probes"
    );
    assert!(!html.contains("<dt>successful operations"));
}

#[test]
fn a_time_limit_has_its_whole_milliseconds_or_three_significant_digits() {
    for (micros, text) in [(83_909, "<dd>0.0839 s</dd>"), (12_250_000, "<dd>12.25 s</dd>")] {
        let settings = Settings { time_limit: Duration::from_micros(micros), ..settings(1) };
        let html = fs::read_to_string(write_report("digits", &Echo, settings).join("index.html")).unwrap();
        assert!(html.contains(text), "{text}");
    }
}
