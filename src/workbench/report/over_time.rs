//! Charts of a test over time: how long operations took, and how many there were.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use super::intervals;
use crate::time::{Duration, Instant};
use crate::workbench::checker::Completion;
use crate::workbench::history::Invocation;
use crate::workbench::text::chart::{COLOURS, Chart, SERIES_MAX, Scale, Series, micros};
use crate::workbench::text::format::millis;
use crate::workbench::verdict::counts::counted_operations;
use crate::workbench::workload::Picture;
use crate::workbench::world::World;

/// Minimum number of operations for a chart. Fewer operations are easier to read in the list of the page.
const OPERATIONS_MIN: usize = 200;

/// Latencies up to this count as zero. In virtual time with a latency of 0, an operation takes a few microseconds.
const NEGLIGIBLE_LATENCY: Duration = Duration::from_micros(10);

const FAILED_COLOUR: &str = "#dc2626";
const INDETERMINATE_COLOUR: &str = "#d97706";

/// The colour of the successes of all kinds without a colour of their own.
const OTHER_COLOUR: &str = COLOURS[SERIES_MAX];

/// The charts of a test, if it had enough operations. They have the operations of the page's table.
pub(super) fn draw(world: &World) -> Vec<Picture> {
    let operations = counted_operations(world.history(), world.workload(), world.settings());
    let completed: Vec<&Invocation> = operations.filter(|invocation| invocation.is_complete()).collect();
    if completed.len() < OPERATIONS_MIN {
        return Vec::new();
    }

    let kinds: BTreeSet<&str> = completed.iter().map(|invocation| invocation.operation.f).collect();
    let free = COLOURS.into_iter().filter(|colour| ![FAILED_COLOUR, INDETERMINATE_COLOUR].contains(colour));
    let colours = kinds.into_iter().zip(free.chain(iter::repeat(OTHER_COLOUR))).collect();
    let bounds = rate_bounds(world, &completed);
    let times = completed.iter().map(|invocation| invocation.interval.completed);
    let end = times.chain(bounds.last().copied()).max().unwrap_or_default();
    let charts = Charts { world, completed, colours, bounds, end };

    charts.latency().into_iter().chain([charts.rate()]).collect()
}

/// Returns the operations that count for a rate.
fn before_final_phase<'a>(operations: &[&'a Invocation]) -> impl Iterator<Item = &'a Invocation> {
    operations.iter().copied().filter(|invocation| !invocation.is_final)
}

/// Returns the bounds of the intervals in the chart of rates.
fn rate_bounds(world: &World, completed: &[&Invocation]) -> Vec<Instant> {
    let time = |invocation: &Invocation| invocation.interval.completed.as_micros();
    let end = before_final_phase(completed).map(time).max().unwrap_or(0) + 1;

    let is_success_of_node = |invocation: &&Invocation| invocation.answer().is_some() && !invocation.is_local;
    let mut successes: Vec<_> = before_final_phase(completed).filter(is_success_of_node).map(time).collect();
    successes.sort_unstable();

    let faults =
        world.faults().iter().map(|fault| fault.from.as_micros()..fault.to.map_or(end, Instant::as_micros));
    intervals::bounds(end, &successes, &faults.collect::<Vec<_>>())
        .into_iter()
        .map(Instant::from_micros)
        .collect()
}

struct Charts<'a> {
    world: &'a World,
    completed: Vec<&'a Invocation>,
    /// The colour of each kind of operation.
    colours: BTreeMap<&'a str, &'static str>,
    /// The bounds of the intervals in the chart of rates.
    bounds: Vec<Instant>,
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

        chart.dots(self.completed.iter().map(|invocation| {
            (invocation.interval.invoked, positive_millis(latency(invocation)), self.colour(invocation))
        }));

        Some(Picture {
            file: "latency.svg".to_owned(),
            caption: "A dot covers operations with similar latencies and times of request. Faults are shaded"
                .to_owned(),
            svg: chart.finish(),
        })
    }

    /// Draws the completed operations per second, with a line for each colour. A line is level within each interval.
    fn rate(&self) -> Picture {
        let mut rates_by_colour: BTreeMap<&str, Vec<f64>> = BTreeMap::new();
        for invocation in before_final_phase(&self.completed) {
            let index = self.bounds.partition_point(|&bound| bound <= invocation.interval.completed) - 1;
            let rates = rates_by_colour.entry(self.colour(invocation));
            rates.or_insert_with(|| vec![0.0; self.bounds.len() - 1])[index] += 1.0;
        }
        // A burst in a short interval between two outages would flatten the other rates, so it does not set the scale.
        let duration = self.bounds.last().map_or(0, |end| end.as_micros());
        let seconds_min = micros(Instant::from_micros(duration / intervals::INTERVALS / 2)) / 1e6;
        let mut highest = f64::MIN_POSITIVE;
        for rates in rates_by_colour.values_mut() {
            for (rate, interval) in rates.iter_mut().zip(self.bounds.windows(2)) {
                let seconds = (micros(interval[1]) - micros(interval[0])) / 1e6;
                highest = highest.max(*rate / seconds.max(seconds_min));
                *rate /= seconds;
            }
        }

        let scale = Scale::up_to(if rates_by_colour.is_empty() { 1.0 } else { highest });
        let is_cut = rates_by_colour.values().flatten().any(|&rate| scale.height(rate) > 1.0);
        let mut chart = self.empty_chart("operations per second", "", scale);
        for (colour, rates) in rates_by_colour {
            let steps = self.bounds.windows(2).zip(rates);
            let points = steps.flat_map(|(interval, rate)| [(interval[0], rate), (interval[1], rate)]);
            chart.line(points, colour, colour == FAILED_COLOUR);
        }

        Picture {
            file: "rate.svg".to_owned(),
            caption: format!(
                "Operations by kind and result, at the time of their end, without final reads. Faults are shaded{}",
                if is_cut { ", and short bursts are cut off at the top" } else { "" }
            ),
            svg: chart.finish(),
        }
    }

    /// Returns a chart with its legend and the faults.
    fn empty_chart(&self, title: &str, unit: &str, scale: Scale) -> Chart {
        let mut series: Vec<_> = self.colours.iter().map(|(kind, colour)| (*kind, *colour)).collect();
        if let Some(first_other) = series.iter().position(|&(_, colour)| colour == OTHER_COLOUR) {
            series.splice(first_other.., [("other kinds", OTHER_COLOUR)]);
        }
        series.extend([("failed", FAILED_COLOUR), ("indeterminate", INDETERMINATE_COLOUR)]);
        let legend: Vec<_> =
            series.into_iter().map(|(name, colour)| Series { name: name.to_owned(), colour }).collect();

        let mut chart = Chart::new(title, unit, scale, self.end, &legend);
        for window in self.world.faults() {
            chart.shade(window.from, window.to, &format!("{} {}", window.fault.name(), window.target));
        }
        chart
    }

    fn colour(&self, invocation: &Invocation) -> &'static str {
        match invocation.outcome.completion() {
            Completion::Ok => self.colours[invocation.operation.f],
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
