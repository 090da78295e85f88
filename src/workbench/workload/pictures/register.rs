//! The picture of a register that is not linearizable: the longest valid order, and the operation without a place in it.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use crate::time::Instant;
use crate::workbench::checker::linearizable::{Action, Anomaly, RegisterOperation};
use crate::workbench::checker::{Completion, UNKNOWN_NODE};
use crate::workbench::history::Names;
use crate::workbench::text::drawing::{FAINT, INK, LINE, WRONG, end_link, link, open, rectangle, text};
use crate::workbench::workload::contract::Picture;

/// Maximum number of operations in the picture. It shows the last operations of the order.
const SHOWN: usize = 16;

// All lengths are in pixels.
const LABELS: usize = 130;
const STEP: usize = 44;
const LANE: usize = 40;
const BAR: usize = 24;
const TOP: usize = 40;

/// Draws the last operations of a key's order. `place` returns an operation's place in the history, and its node.
pub fn draw(
    anomaly: &Anomaly,
    _names: &Names,
    place: impl Fn(&RegisterOperation) -> Option<(usize, usize)>,
) -> Picture {
    let Anomaly { operation, order, .. } = anomaly;
    let cut = order.len().saturating_sub(SHOWN);
    let (before, shown) = order.split_at(cut);
    let earlier = match cut {
        0 => "The key was missing at first".to_owned(),
        _ => format!("{cut} earlier operations left the value {}", held(after(before, None))),
    };
    Picture {
        file: format!("key-{}.svg", operation.key),
        caption: format!(
            "Key {}: the longest valid order of its operations. A bar is an operation from request to response. Its \
             number is its place in the order; the value of the key is below it. {earlier}. The red operation \
             has no place: the key could only hold {}",
            operation.key,
            values(anomaly)
        ),
        svg: Drawing::of(anomaly, shown, place).svg(after(before, None)),
    }
}

/// The events of an operation. Each event has a column.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Asked,
    TakesEffect,
    Answered,
}

struct Bar<'a> {
    operation: &'a RegisterOperation,
    /// The operation's place in the history, and its node.
    place: Option<(usize, usize)>,
    /// The columns of the operation's events. Without a response, the bar extends to the right edge.
    columns: [Option<usize>; 3],
}

struct Drawing<'a> {
    anomaly: &'a Anomaly,
    /// The operations of the order, and the operation without a place in it.
    bars: Vec<Bar<'a>>,
    lanes: BTreeMap<u64, usize>,
    columns: usize,
}

impl<'a> Drawing<'a> {
    fn of(
        anomaly: &'a Anomaly,
        shown: &'a [RegisterOperation],
        place: impl Fn(&RegisterOperation) -> Option<(usize, usize)>,
    ) -> Self {
        let mut events: Vec<(Instant, Event, usize)> = Vec::new();
        let mut at = Instant::START;
        let all: Vec<&RegisterOperation> = shown.iter().chain([&anomaly.operation]).collect();
        for (number, operation) in all.iter().enumerate() {
            events.push((operation.interval.invoked, Event::Asked, number));
            // An operation takes effect as early as possible after the previous ones.
            at = at.max(operation.interval.invoked);
            events.push((at, Event::TakesEffect, number));
            if operation.completion == Completion::Ok {
                events.push((operation.interval.completed.max(at), Event::Answered, number));
            }
        }
        events.sort_unstable();
        let mut bars: Vec<Bar<'_>> = all
            .iter()
            .map(|operation| Bar { operation, place: place(operation), columns: [None; 3] })
            .collect();
        for (column, &(_, event, number)) in events.iter().enumerate() {
            bars[number].columns[event as usize] = Some(column);
        }
        let mut lanes: BTreeMap<u64, usize> = all.iter().map(|operation| (operation.process, 0)).collect();
        lanes.values_mut().enumerate().for_each(|(number, lane)| *lane = number);
        Self { anomaly, bars, lanes, columns: events.len() }
    }

    fn svg(&self, first: Option<i64>) -> String {
        let bottom = TOP + LANE * self.lanes.len();
        let (width, height) = (LABELS + STEP * (self.columns + 1) + 40, bottom + 70);
        let mut svg = open(width, height);
        let title = format!("key {}: the longest valid order", self.anomaly.operation.key);
        text(&mut svg, 8, 20, INK, "start", &title);
        for (process, lane) in &self.lanes {
            let y = TOP + LANE * lane;
            let node =
                self.bars.iter().find(|bar| bar.operation.process == *process).and_then(|bar| bar.place);
            let node = node.filter(|(_, node)| *node != UNKNOWN_NODE);
            let node = node.map_or_else(String::new, |(_, node)| format!(" · n{node}"));
            text(&mut svg, LABELS - 8, y + LANE / 2 + 4, FAINT, "end", &format!("process {process}{node}"));
            rectangle(&mut svg, LABELS, y + LANE - 1, width - LABELS, 1, LINE);
        }
        text(&mut svg, LABELS - 8, bottom + 22, INK, "end", "value after it");
        let mut value = first;
        let last = self.bars.len() - 1;
        for (number, bar) in self.bars.iter().enumerate() {
            self.write_bar(&mut svg, bar, number == last);
            if let Some(column) = bar.columns[Event::TakesEffect as usize].filter(|_| number < last) {
                let before = value;
                value = after(&[*bar.operation], value);
                let (x, y, end) = (x_of(column), self.y_of(bar) + BAR, bottom + 8);
                let _ = write!(
                    svg,
                    "<line x1=\"{x}\" x2=\"{x}\" y1=\"{y}\" y2=\"{end}\" stroke=\"{FAINT}\" stroke-dasharray=\"2 3\"/>\
                     <circle cx=\"{x}\" cy=\"{y}\" r=\"8\" fill=\"{INK}\"/>"
                );
                text(&mut svg, x, y + 4, "#ffffff", "middle", &(number + 1).to_string());
                let colour = if value == before { FAINT } else { INK };
                text(&mut svg, x, bottom + 22, colour, "middle", &held(value));
            }
        }
        let (what, values) = (label(self.anomaly.operation.action), values(self.anomaly));
        let why = format!("{what} has no place in the order: the key could only hold {values}");
        text(&mut svg, LABELS, bottom + 50, WRONG, "start", &why);
        svg + "</svg>"
    }

    fn y_of(&self, bar: &Bar<'_>) -> usize {
        TOP + LANE * self.lanes[&bar.operation.process] + 4
    }

    fn write_bar(&self, svg: &mut String, bar: &Bar<'_>, is_wrong: bool) {
        let [asked, _, answered] = bar.columns;
        let from = x_of(asked.unwrap_or_default());
        let to = answered.map_or(x_of(self.columns), x_of);
        let y = self.y_of(bar);
        let fill = match bar.operation.completion {
            _ if is_wrong => WRONG,
            Completion::Ok => "#dbeafe",
            _ => "#fef3c7",
        };
        let operation = bar.place.map(|(place, _)| place);
        link(svg, operation);
        rectangle(svg, from, y, to - from, BAR, fill);
        let ink = if is_wrong { "#ffffff" } else { INK };
        text(svg, from + 5, y + 12, ink, "start", &label(bar.operation.action));
        end_link(svg, operation);
    }
}

fn after(operations: &[RegisterOperation], first: Option<i64>) -> Option<i64> {
    operations.iter().rev().find_map(RegisterOperation::writes).or(first)
}

fn x_of(column: usize) -> usize {
    LABELS + STEP * column + STEP / 2
}

fn label(action: Action) -> String {
    match action {
        Action::Read(value) => format!("read {}", held(value)),
        Action::Write(value) => format!("write {value}"),
        Action::Cas { from, to } => format!("cas {from} to {to}"),
    }
}

fn held(value: Option<i64>) -> String {
    value.map_or_else(|| "nothing".to_owned(), |value| value.to_string())
}

fn values(anomaly: &Anomaly) -> String {
    let values: Vec<String> = anomaly.values.iter().take(8).map(|value| held(*value)).collect();
    values.join(" or ")
}
