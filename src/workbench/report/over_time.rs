//! Charts of a test over time: how long operations took, and how many there were.

use std::collections::{BTreeMap, BTreeSet};

use crate::time::{Duration, Instant};
use crate::workbench::checker::Completion;
use crate::workbench::history::Invocation;
use crate::workbench::text::chart::{COLOURS, Chart, Scale, Series, float, micros};
use crate::workbench::text::format::millis;
use crate::workbench::workload::Picture;
use crate::workbench::world::World;

/// Minimum number of operations for a chart. Fewer operations are easier to read in the list of the page.
const OPERATIONS_MIN: usize = 200;

/// Latencies up to this count as zero. In virtual time with a latency of 0, an operation takes a few microseconds.
const NEGLIGIBLE_LATENCY: Duration = Duration::from_micros(10);

/// Number of intervals for which operations are counted.
const SPANS: usize = 50;

const FAILED_COLOUR: &str = "#dc2626";
const INDETERMINATE_COLOUR: &str = "#d97706";

/// The charts of a test, if it had enough operations.
pub(super) fn draw(world: &World) -> Vec<Picture> {
    let completed: Vec<&Invocation> =
        world.history().iter().filter(|invocation| invocation.is_complete()).collect();
    if completed.len() < OPERATIONS_MIN {
        return Vec::new();
    }

    let kinds: BTreeSet<&str> = completed.iter().map(|invocation| invocation.operation.f).collect();
    let colours = kinds.into_iter().zip(COLOURS).collect();
    let end = completed.iter().map(|invocation| invocation.interval.completed).max().unwrap_or_default();
    let charts = Charts { world, completed, colours, end };

    charts.latency().into_iter().chain([charts.rate()]).collect()
}

struct Charts<'a> {
    world: &'a World,
    completed: Vec<&'a Invocation>,
    /// The colour of each kind of operation.
    colours: BTreeMap<&'a str, &'static str>,
    end: Instant,
}

impl Charts<'_> {
    /// Draws the latency of each operation. `None` if no operation had a latency.
    fn latency(&self) -> Option<Picture> {
        let latencies = self.completed.iter().map(|invocation| latency(invocation));
        let shortest = latencies.clone().min()?;
        let longest = latencies.max()?;
        if longest <= NEGLIGIBLE_LATENCY {
            return None;
        }

        let scale = decades(positive_millis(shortest), positive_millis(longest));
        let mut chart = self.empty_chart("latency of operations", " ms", scale);

        let mut dots = BTreeMap::<_, Vec<_>>::new();
        for invocation in &self.completed {
            let cell = chart.cell(invocation.interval.invoked, positive_millis(latency(invocation)));
            dots.entry(self.colour(invocation)).or_default().push(cell);
        }
        for (colour, mut cells) in dots {
            cells.sort_unstable();
            cells.dedup();
            for cell in cells {
                chart.dot(cell, colour);
            }
        }

        Some(Picture {
            file: "latency.svg".to_owned(),
            caption: "A dot is an operation, at the time of its request. Faults are shaded".to_owned(),
            svg: chart.finish(),
        })
    }

    /// Draws the completed operations per second, with a line for each colour.
    fn rate(&self) -> Picture {
        let end = self.end.as_micros().max(1);
        let last_span = SPANS as u64 - 1;
        let span_seconds = micros(self.end) / 1e6 / float(SPANS);

        let mut counts_by_colour: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for invocation in &self.completed {
            let span = invocation.interval.completed.as_micros() * last_span / end;
            let counts = counts_by_colour.entry(self.colour(invocation)).or_insert_with(|| vec![0; SPANS]);
            counts[usize::try_from(span).unwrap_or_default()] += 1;
        }

        let count_max = counts_by_colour.values().flatten().copied().max().unwrap_or(1);
        let scale = Scale::up_to(float(count_max) / span_seconds);
        let mut chart = self.empty_chart("operations per second", "", scale);
        for (colour, counts) in counts_by_colour {
            let times = (0..).map(|span| Instant::from_micros(end * span / last_span));
            let rates = counts.into_iter().map(|count| float(count) / span_seconds);
            chart.line(times.zip(rates), colour);
        }

        Picture {
            file: "rate.svg".to_owned(),
            caption: "Operations by kind and result. Faults are shaded".to_owned(),
            svg: chart.finish(),
        }
    }

    /// Returns a chart with its legend and the faults.
    fn empty_chart(&self, title: &str, unit: &str, scale: Scale) -> Chart {
        let kinds = self.colours.iter().map(|(kind, colour)| (*kind, *colour));
        let series = kinds.chain([("failed", FAILED_COLOUR), ("indeterminate", INDETERMINATE_COLOUR)]);
        let legend: Vec<_> = series.map(|(name, colour)| Series { name: name.to_owned(), colour }).collect();

        let mut chart = Chart::new(title, unit, scale, self.end, &legend);
        for window in self.world.faults() {
            chart.shade(window.from, window.to, &format!("{} {}", window.fault.name(), window.target));
        }
        chart
    }

    fn colour(&self, invocation: &Invocation) -> &'static str {
        match invocation.outcome.completion() {
            Completion::Ok => self.colours.get(invocation.operation.f).copied().unwrap_or(COLOURS[0]),
            Completion::Fail => FAILED_COLOUR,
            Completion::Info => INDETERMINATE_COLOUR,
        }
    }
}

fn latency(invocation: &Invocation) -> Duration {
    invocation.interval.completed - invocation.interval.invoked
}

/// Returns at least one microsecond, because a logarithmic scale has no zero.
fn positive_millis(latency: Duration) -> f64 {
    millis(latency).max(1e-3)
}

/// Returns the smallest logarithmic scale that contains both values.
fn decades(low: f64, high: f64) -> Scale {
    let lowest = (-3..12).filter(|power| 10_f64.powi(*power) <= low).max().unwrap_or(-3);
    let highest = (lowest + 1..12).find(|power| 10_f64.powi(*power) >= high).unwrap_or(12);
    Scale::Decades(lowest, highest)
}
