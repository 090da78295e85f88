//! Charts of how far clients were behind: in messages, and in time.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::time::{Duration, Instant};
use crate::workbench::checker::kafka::{KafkaResults, Key, Lag};
use crate::workbench::text::chart::{COLOURS, Chart, SERIES_MAX, Scale, Series, float, micros};
use crate::workbench::workload::contract::Picture;

/// Number of spans of time in the chart of unseen messages.
const SPANS: usize = 240;
const LAST_SPAN: u64 = SPANS as u64 - 1;

/// A layer of a stacked chart.
struct Layer {
    name: String,
    /// One for each span of time.
    counts: Vec<usize>,
}

/// A stacked chart of the messages of each key that were acknowledged and not polled yet.
pub(super) fn unseen(results: &KafkaResults) -> Option<Picture> {
    let &(last_change, ..) = results.unseen.last()?;
    let end_us = last_change.as_micros().max(1);
    let layers = layers(results, end_us);

    let totals = (0..SPANS).map(|span| layers.iter().map(|layer| layer.counts[span]).sum::<usize>());
    let scale = Scale::up_to(float(totals.fold(1, usize::max)));
    let legend = legend(layers.iter().map(|layer| layer.name.clone()));
    let title = "messages acknowledged and not polled yet";
    let mut chart = Chart::new(title, "", scale, Instant::from_micros(end_us), &legend);

    let mut below = vec![0; SPANS];
    for (layer, colour) in layers.iter().zip(COLOURS) {
        let above: Vec<usize> = below.iter().zip(&layer.counts).map(|(below, count)| below + count).collect();
        let outline = above.iter().enumerate().chain(below.iter().enumerate().rev());
        chart.area(outline.map(|(span, count)| (span_start(span, end_us), float(*count))), colour);
        below = above;
    }

    Some(Picture {
        file: "unseen.svg".to_owned(),
        caption: "Messages that were acknowledged and not polled yet, by key".to_owned(),
        svg: chart.finish(),
    })
}

const fn span_start(span: usize, end_us: u64) -> Instant {
    Instant::from_micros(end_us * span as u64 / LAST_SPAN)
}

/// Returns a layer for each of the keys with the highest peaks, and one layer for all other keys.
fn layers(results: &KafkaResults, end_us: u64) -> Vec<Layer> {
    let mut keys = Vec::from_iter(peaks_by_span(results, end_us));
    keys.sort_by_cached_key(|(_, peaks)| Reverse(peaks.iter().flatten().copied().max()));

    let mut layers: Vec<Layer> = Vec::new();
    for (rank, (key, peaks)) in keys.into_iter().enumerate() {
        if rank <= SERIES_MAX {
            let name = if rank < SERIES_MAX {
                format!("key {}", results.key_name(key))
            } else {
                "other keys".to_owned()
            };
            layers.push(Layer { name, counts: vec![0; SPANS] });
        }

        let mut count = 0;
        for (sum, peak) in layers[rank.min(SERIES_MAX)].counts.iter_mut().zip(peaks) {
            count = peak.unwrap_or(count);
            *sum += count;
        }
    }
    layers
}

/// Returns the maximum count of each key in each span of time. `None` means the same count as in the previous span.
fn peaks_by_span(results: &KafkaResults, end_us: u64) -> BTreeMap<Key, Vec<Option<usize>>> {
    let mut peaks_by_key = BTreeMap::new();
    let mut current: BTreeMap<Key, usize> = BTreeMap::new();
    for &(at, key, count) in &results.unseen {
        let span = usize::try_from(at.as_micros() * LAST_SPAN / end_us).unwrap_or(SPANS - 1);
        let previous = current.insert(key, count).unwrap_or(0);

        let peaks = peaks_by_key.entry(key).or_insert_with(|| vec![None; SPANS + 1]);
        peaks[span] = peaks[span].max(Some(count.max(previous)));
        // The next span starts with this count.
        peaks[span + 1] = Some(count);
    }
    peaks_by_key
}

/// A chart of lags by client or by key. The series with the largest lags have their own colours.
pub(super) fn lags(lags: &[Lag], by: &str, series_name: impl Fn(&Lag) -> String) -> Option<Picture> {
    let end = lags.iter().map(|lag| lag.at).max()?;
    let longest = lags.iter().map(|lag| lag.age).max()?.max(Duration::from_micros(1));
    let legend = legend(worst_series(lags, &series_name));
    let mut chart = Chart::new("behind", " s", Scale::up_to(seconds(longest)), end, &legend);

    chart.dots(lags.iter().map(|lag| {
        let name = series_name(lag);
        let series = legend.iter().find(|series| series.name == name);
        (lag.at, seconds(lag.age), series.map_or(COLOURS[SERIES_MAX], |series| series.colour))
    }));

    Some(Picture {
        file: format!("lag-by-{by}.svg"),
        caption: format!("Age of the oldest message that a client had not polled yet, by {by}"),
        svg: chart.finish(),
    })
}

/// Returns the names of the series, the one with the largest lag first. `others` replaces those without a colour.
fn worst_series(lags: &[Lag], series_name: impl Fn(&Lag) -> String) -> Vec<String> {
    let mut worst: BTreeMap<String, Duration> = BTreeMap::new();
    for lag in lags {
        let longest = worst.entry(series_name(lag)).or_default();
        *longest = lag.age.max(*longest);
    }

    let mut names: Vec<String> = worst.keys().cloned().collect();
    names.sort_by_key(|name| Reverse(worst[name]));
    if names.len() > SERIES_MAX {
        names.truncate(SERIES_MAX);
        names.push("others".to_owned());
    }
    names
}

fn legend(names: impl IntoIterator<Item = String>) -> Vec<Series> {
    names.into_iter().zip(COLOURS).map(|(name, colour)| Series { name, colour }).collect()
}

fn seconds(lag: Duration) -> f64 {
    micros(Instant::START + lag) / 1e6
}
