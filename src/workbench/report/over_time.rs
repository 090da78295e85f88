//! Charts of a test over time: how long operations took, and how many there were.

use std::collections::{BTreeMap, BTreeSet};

use crate::time::{Duration, Instant};
use crate::workbench::checker::Completion;
use crate::workbench::history::Invocation;
use crate::workbench::text::drawing::{COLOURS, Chart, Scale, float, micros};
use crate::workbench::workload::Picture;
use crate::workbench::world::World;

/// Minimum number of operations for a chart. Fewer operations are easier to read in the list of the page.
const OPERATIONS_MIN: usize = 200;

/// Latencies up to this count as zero. In virtual time without latency, an operation takes a few microseconds.
const INSTANT: Duration = Duration::from_micros(10);

/// Number of intervals for which operations are counted.
const SPANS: usize = 50;

const FAILED: (&str, &str) = ("failed", "#dc2626");
const INDETERMINATE: (&str, &str) = ("indeterminate", "#d97706");

/// The charts of a test, if it had enough operations.
pub fn draw(world: &World) -> Vec<Picture> {
    let completed: Vec<&Invocation> = world.history().iter().filter(|of| of.is_complete()).collect();
    if completed.len() < OPERATIONS_MIN {
        return Vec::new();
    }
    let kinds: BTreeSet<&str> = completed.iter().map(|of| of.operation.f).collect();
    let kinds: BTreeMap<&str, &str> = kinds.into_iter().zip(COLOURS).collect();
    let end = completed.iter().map(|of| of.interval.completed).max().unwrap_or_default();
    let charts = Charts { world, completed, kinds, end };
    charts.latency().into_iter().chain([charts.rate()]).collect()
}

struct Charts<'a> {
    world: &'a World,
    completed: Vec<&'a Invocation>,
    /// The colour of each kind of operation.
    kinds: BTreeMap<&'a str, &'static str>,
    end: Instant,
}

impl Charts<'_> {
    fn chart(&self, title: &str, unit: &str, scale: Scale) -> Chart {
        let ends = [FAILED, INDETERMINATE];
        let series = self.kinds.iter().map(|(kind, colour)| (*kind, *colour)).chain(ends);
        let series: Vec<_> = series.map(|(name, colour)| (name.to_owned(), colour)).collect();
        let mut chart = Chart::new(title, unit, scale, self.end, &series);
        for window in self.world.faults() {
            chart.shade(window.from, window.to, &format!("{} {}", window.fault.name(), window.target));
        }
        chart
    }

    fn colour(&self, of: &Invocation) -> &'static str {
        match of.outcome.completion() {
            Completion::Ok => self.kinds.get(of.operation.f).copied().unwrap_or(COLOURS[0]),
            Completion::Fail => FAILED.1,
            Completion::Info => INDETERMINATE.1,
        }
    }

    /// Draws the latency of each operation. `None` if no operation had a latency.
    fn latency(&self) -> Option<Picture> {
        let took = |of: &Invocation| of.interval.completed - of.interval.invoked;
        if self.completed.iter().all(|of| took(of) <= INSTANT) {
            return None;
        }
        let millis = |took: Duration| micros(Instant::START + took).max(1.0) / 1e3;
        let of_all = || self.completed.iter().map(|of| millis(took(of)));
        let (low, high) = (of_all().fold(f64::MAX, f64::min), of_all().fold(0.0, f64::max));
        let power = (-3..12).filter(|power| 10_f64.powi(*power) <= low).max().unwrap_or(-3);
        let highest = (power + 1..12).find(|power| 10_f64.powi(*power) >= high).unwrap_or(12);
        let mut chart = self.chart("latency of operations", " ms", Scale::Decades(power, highest));
        let dot = |of: &&Invocation| (self.colour(of), chart.cell(of.interval.invoked, millis(took(of))));
        let dots: BTreeSet<_> = self.completed.iter().map(dot).collect();
        for (colour, cell) in dots {
            chart.dot(cell, colour);
        }
        Some(Picture {
            file: "latency.svg".to_owned(),
            caption: "A dot is an operation, at the time of its request. Faults are shaded".to_owned(),
            svg: chart.svg(),
        })
    }

    fn rate(&self) -> Picture {
        let (end, spans) = (self.end.as_micros().max(1), SPANS as u64 - 1);
        let mut counts: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for of in &self.completed {
            let span = of.interval.completed.as_micros() * spans / end;
            let counts = counts.entry(self.colour(of)).or_insert_with(|| vec![0; SPANS]);
            counts[usize::try_from(span).unwrap_or_default()] += 1;
        }
        let seconds = micros(self.end) / 1e6 / float(SPANS);
        let most = counts.values().flatten().copied().max().unwrap_or(1);
        let mut chart = self.chart("operations per second", "", Scale::up_to(float(most) / seconds));
        for (colour, counts) in counts {
            let points = (0..).zip(counts);
            let points = points
                .map(|(span, count)| (Instant::from_micros(end * span / spans), float(count) / seconds));
            chart.line(points, colour, false);
        }
        Picture {
            file: "rate.svg".to_owned(),
            caption: "Operations by kind and result. Faults are shaded".to_owned(),
            svg: chart.svg(),
        }
    }
}
