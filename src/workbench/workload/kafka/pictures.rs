//! Pictures of logs: the offsets of a broken key, and how far clients were behind.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::time::Instant;
use crate::workbench::checker::kafka::{Action, History, KafkaResults, Key, Lag, Message};
use crate::workbench::history::Names;
use crate::workbench::text::drawing::{
    COLOURS, Chart, FAINT, INK, SERIES_MAX, Scale, file_name, float, micros, open, rectangle, short, text,
};
use crate::workbench::text::format::Seconds;
use crate::workbench::workload::contract::Picture;

/// Maximum number of keys with a picture.
const GRIDS_MAX: usize = 8;

/// Maximum numbers of offsets and operations in a grid.
const COLUMNS_MAX: usize = 32;
const ROWS_MAX: usize = 48;

const POINTS: usize = 240;

// All lengths are in pixels.
const CELL: usize = 44;
const ROW: usize = 20;
const LABELS: usize = 236;

const WRITTEN: &str = "#dbeafe";
const READ: &str = "#dcfce7";

pub(super) fn draw(history: &History, report: &KafkaResults, _names: &Names) -> Vec<Picture> {
    let grids = report.broken.iter().take(GRIDS_MAX).enumerate().filter_map(|(place, &(key, offset))| {
        let svg = Grid::of(history, key, offset)?.svg();
        let name = history.key_name(key);
        let caption = format!(
            "Key {name}: a row for each operation, a column for each offset; w is a send, r a poll. If an offset has several \
             messages, each has its own colour"
        );
        // Keys may differ only in characters that file names cannot have.
        let is_same = |(other, _): &(Key, _)| file_name(history.key_name(*other)) == file_name(name);
        let number = if report.broken[..place].iter().any(is_same) { format!("{place}-") } else { String::new() };
        Some(Picture { file: format!("log-{number}{}.svg", file_name(name)), caption, svg })
    });
    let of_lags = |by: &str, svg: Option<String>| {
        let caption = format!("Age of the oldest message that a client had not polled yet, by {by}");
        Some(Picture { file: format!("lag-by-{by}.svg"), caption, svg: svg? })
    };
    let by_process = lags(&report.lags_by_process, &|lag| format!("process {}", lag.process));
    let by_key = lags(&report.lags_by_key, &|lag| format!("key {}", report.key_name(lag.key)));
    let charts = [unseen(report), of_lags("client", by_process), of_lags("key", by_key)];
    grids.chain(charts.into_iter().flatten()).collect()
}

/// The picture of the operations around an offset of a key.
struct Grid<'a> {
    history: &'a History,
    key: Key,
    offsets: Vec<i64>,
    marked: Option<usize>,
    messages: Vec<BTreeSet<Message>>,
    rows: Vec<Row>,
    left_out: usize,
}

struct Row {
    label: String,
    is_write: bool,
    cells: Vec<(usize, Message)>,
}

impl<'a> Grid<'a> {
    fn of(history: &'a History, key: Key, offset: Option<i64>) -> Option<Self> {
        let mut seen: BTreeMap<i64, BTreeSet<Message>> = BTreeMap::new();
        for operation in history.operations() {
            for (offset, message) in pairs(history, &operation.action, key) {
                seen.entry(offset).or_default().insert(message);
            }
        }
        if seen.is_empty() {
            return None;
        }
        let place = offset.map_or(0, |offset| seen.range(..offset).count());
        let columns = window(place, seen.len());
        let offsets: Vec<i64> = seen.keys().copied().skip(columns.start).take(columns.len()).collect();
        let messages = seen.into_values().skip(columns.start).take(columns.len()).collect();
        let marked = offset.and_then(|offset| offsets.binary_search(&offset).ok());

        let mut rows: Vec<(Instant, Row)> = Vec::new();
        for operation in history.operations() {
            let cells = pairs(history, &operation.action, key).into_iter();
            let cells =
                cells.filter_map(|(offset, message)| Some((offsets.binary_search(&offset).ok()?, message)));
            let cells: Vec<_> = cells.collect();
            if cells.is_empty() {
                continue;
            }
            let is_write = matches!(operation.action, Action::Send { .. });
            let node = operation.node.map_or_else(String::new, |node| format!(" at n{node}"));
            let (at, what) = (operation.interval.completed, if is_write { "send" } else { "poll" });
            let label = format!("{}  process {}{node}: {what}", Seconds(at), operation.process);
            rows.push((at, Row { label, is_write, cells }));
        }
        rows.sort_by_key(|(at, _)| *at);
        let mut rows: Vec<Row> = rows.into_iter().map(|(_, row)| row).collect();
        let left_out = rows.len().saturating_sub(ROWS_MAX);
        if left_out > 0 {
            // Keep sends and operations at the broken offset first, then the earliest other operations.
            let is_close =
                |row: &Row| row.is_write || row.cells.iter().any(|(column, _)| Some(*column) == marked);
            let mut spare = ROWS_MAX.saturating_sub(rows.iter().filter(|row| is_close(row)).count());
            rows.retain(|row| {
                let is_kept = is_close(row) || spare > 0;
                spare = spare.saturating_sub(usize::from(is_kept && !is_close(row)));
                is_kept
            });
            rows.truncate(ROWS_MAX);
        }
        Some(Self { history, key, offsets, marked, messages, rows, left_out })
    }

    fn svg(&self) -> String {
        let (width, top) = (LABELS + CELL * self.offsets.len() + 8, 44);
        let height = top + ROW * (self.rows.len() + usize::from(self.left_out > 0)) + 8;
        let mut svg = open(width, height);
        text(&mut svg, 8, 16, INK, "start", &format!("key {}", self.history.key_name(self.key)));
        for (column, offset) in self.offsets.iter().enumerate() {
            let x = LABELS + CELL * column;
            if self.marked == Some(column) {
                rectangle(&mut svg, x, 22, CELL, height - 26, "#fee2e2");
            }
            text(&mut svg, x + CELL / 2, 36, FAINT, "middle", &short(&offset.to_string()));
        }
        for (place, row) in self.rows.iter().enumerate() {
            let y = top + ROW * place;
            text(&mut svg, LABELS - 8, y + 14, INK, "end", &row.label);
            for &(column, message) in &row.cells {
                let x = LABELS + CELL * column;
                let messages = &self.messages[column];
                let is_conflict = messages.len() > 1;
                let color = match messages.iter().position(|of| *of == message) {
                    Some(place) if is_conflict => COLOURS[place.min(SERIES_MAX)],
                    _ if row.is_write => WRITTEN,
                    _ => READ,
                };
                rectangle(&mut svg, x + 1, y + 1, CELL - 2, ROW - 2, color);
                let ink = if is_conflict { "#ffffff" } else { INK };
                let letter = if row.is_write { 'w' } else { 'r' };
                let value = short(&self.history.value(message));
                text(&mut svg, x + CELL / 2, y + 14, ink, "middle", &format!("{letter} {value}"));
            }
        }
        if self.left_out > 0 {
            let y = top + ROW * self.rows.len() + 14;
            text(&mut svg, 8, y, FAINT, "start", &format!("{} more operations are not shown", self.left_out));
        }
        svg + "</svg>"
    }
}

/// The offsets of a key in an operation, and their messages.
fn pairs(history: &History, action: &Action, key: Key) -> Vec<(i64, Message)> {
    match action {
        Action::Send { message, offset: Some(offset) } if history.key_of(*message) == key => {
            vec![(*offset, *message)]
        }
        Action::Poll { lists, .. } => {
            lists.iter().filter(|(of, _)| *of == key).flat_map(|(_, list)| list.iter().copied()).collect()
        }
        _ => Vec::new(),
    }
}

fn window(place: usize, count: usize) -> Range<usize> {
    let start = place.saturating_sub(COLUMNS_MAX / 2).min(count.saturating_sub(COLUMNS_MAX));
    start..count.min(start + COLUMNS_MAX)
}

/// A stacked chart of the messages of each key that were acknowledged and not polled yet.
fn unseen(report: &KafkaResults) -> Option<Picture> {
    let end = report.unseen.last()?.0.as_micros().max(1);
    let bucket =
        |at: Instant| usize::try_from(at.as_micros() * (POINTS as u64 - 1) / end).unwrap_or(POINTS - 1);
    // The maximum count of each key in each span of time, and the count at the end of the span.
    let mut counts: BTreeMap<Key, Vec<Option<usize>>> = BTreeMap::new();
    let mut now: BTreeMap<Key, usize> = BTreeMap::new();
    for &(at, key, count) in &report.unseen {
        let place = bucket(at);
        let before = now.insert(key, count).unwrap_or(0);
        let row = counts.entry(key).or_insert_with(|| vec![None; POINTS + 1]);
        row[place] = row[place].max(Some(count.max(before)));
        row[place + 1] = Some(count);
    }
    let peak = |row: &[Option<usize>]| row.iter().flatten().copied().max();
    let mut keys: Vec<Key> = counts.keys().copied().collect();
    keys.sort_by_key(|key| Reverse(peak(&counts[key])));
    let mut series: Vec<(String, Vec<f64>)> = Vec::new();
    for (place, key) in keys.iter().enumerate() {
        let mut last = 0;
        let values = counts[key][..POINTS].iter().map(|count| {
            last = count.unwrap_or(last);
            float(last)
        });
        match series.get_mut(SERIES_MAX) {
            Some((_, others)) => others.iter_mut().zip(values).for_each(|(sum, value)| *sum += value),
            None if place == SERIES_MAX => series.push(("other keys".to_owned(), values.collect())),
            None => series.push((format!("key {}", report.key_name(*key)), values.collect())),
        }
    }
    let sum = |place: usize| series.iter().map(|(_, values)| values[place]).sum::<f64>();
    let scale = Scale::up_to((0..POINTS).map(sum).fold(1.0, f64::max));
    let names: Vec<_> = series.iter().map(|(name, _)| name.clone()).zip(COLOURS).collect();
    let title = "messages acknowledged and not polled yet";
    let mut chart = Chart::new(title, "", scale, Instant::from_micros(end), &names);
    let at = |place: usize| Instant::from_micros(end * place as u64 / (POINTS as u64 - 1));
    let mut below = vec![0.0; POINTS];
    for ((_, values), colour) in series.iter().zip(COLOURS) {
        let above: Vec<f64> = below.iter().zip(values).map(|(below, value)| below + value).collect();
        let outline = above.iter().enumerate().chain(below.iter().enumerate().rev());
        chart.line(outline.map(|(place, value)| (at(place), *value)), colour, true);
        below = above;
    }
    Some(Picture {
        file: "unseen.svg".to_owned(),
        caption: "Messages that were acknowledged and not polled yet, by key".to_owned(),
        svg: chart.svg(),
    })
}

/// A chart of lags. Each of the largest lags has its own colour.
fn lags(lags: &[Lag], name: &dyn Fn(&Lag) -> String) -> Option<String> {
    let end = lags.iter().map(|lag| lag.at).max()?;
    let mut worst: BTreeMap<String, u64> = BTreeMap::new();
    for lag in lags {
        let entry = worst.entry(name(lag)).or_default();
        *entry = lag.lag.as_micros().max(*entry);
    }
    let most = worst.values().copied().max()?.max(1);
    let mut names: Vec<String> = worst.keys().cloned().collect();
    names.sort_by_key(|name| Reverse(worst[name]));
    if names.len() > SERIES_MAX {
        names.truncate(SERIES_MAX);
        names.push("others".to_owned());
    }
    let names: Vec<_> = names.into_iter().zip(COLOURS).collect();
    let seconds = |lag: u64| micros(Instant::from_micros(lag)) / 1e6;
    let mut chart = Chart::new("behind", " s", Scale::up_to(seconds(most)), end, &names);
    let colours: BTreeMap<&str, &str> = names.iter().map(|(name, colour)| (&**name, *colour)).collect();
    let dot = |lag: &Lag| {
        let colour = colours.get(&*name(lag)).copied().unwrap_or(COLOURS[SERIES_MAX]);
        (colour, chart.cell(lag.at, seconds(lag.lag.as_micros())))
    };
    let dots: BTreeSet<_> = lags.iter().map(dot).collect();
    for (colour, cell) in dots {
        chart.dot(cell, colour);
    }
    Some(chart.svg())
}
