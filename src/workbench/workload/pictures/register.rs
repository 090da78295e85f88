//! The picture of a register that is not linearizable: the longest valid order, and the operation without a place in it.

use std::collections::BTreeSet;

use crate::time::Instant;
use crate::workbench::checker::linearizable::{Action, Anomaly, RegisterOperation};
use crate::workbench::checker::{Completion, UNKNOWN_NODE};
use crate::workbench::history::Names;
use crate::workbench::text::svg::{Anchor, FAINT, FOCUS, INK, LINE, Svg, WHITE, WRONG, text_width};
use crate::workbench::workload::contract::Picture;

/// Maximum number of operations in the picture. It shows the last operations of the order.
const OPERATIONS_MAX: usize = 16;

/// Maximum number of possible values in a text.
const VALUES_MAX: usize = 8;

// All lengths are in pixels.
const LABELS_WIDTH: usize = 100;
const COLUMN_WIDTH_MIN: usize = 24;
const LANE_HEIGHT: usize = 40;
const BAR_HEIGHT: usize = 24;
const TOP: usize = 40;
/// A wider picture may need scrolling, so it repeats the names of the lanes beside the wrong operation.
const NARROW_MAX: usize = 600;

/// Draws the last operations of a key's order. `locate` returns an operation's index in the history, and its node.
///
/// `others` can have any operations. Those that explain a further possible value are drawn too.
pub(crate) fn draw(
    anomaly: &Anomaly,
    others: &[RegisterOperation],
    names: &Names,
    locate: impl Fn(&RegisterOperation) -> Option<(usize, usize)>,
) -> Picture {
    let key = anomaly.operation.key;
    let (earlier, shown) = anomaly.order.split_at(anomaly.order.len().saturating_sub(OPERATIONS_MAX));
    let first_value = earlier.iter().rev().find_map(RegisterOperation::writes).or(anomaly.initial);
    let start = match earlier.len() {
        0 if first_value.is_none() => "The key was missing at first".to_owned(),
        0 => format!("The initial value was {}", value_name(first_value, names)),
        count => format!("{count} earlier operations left the value {}", value_name(first_value, names)),
    };

    let pending = pending_writes(anomaly, others);
    let pending_note =
        if pending.is_empty() { "" } else { " A bar without a number may have taken effect, too." };
    let operations = shown.iter().chain(pending).chain([&anomaly.operation]);
    let bars = operations.map(|operation| Bar::new(operation, locate(operation))).collect();
    Picture {
        file: format!("key-{key}.svg"),
        caption: format!(
            "Key {}: the longest valid order of its operations. A bar is an operation from request to response. Its \
             number is its place in the order; the value of the key is below it.{pending_note} {start}. The red operation \
             has no place: the key could only hold {}",
            names.value(key),
            possible_values(anomaly, names)
        ),
        svg: Drawing::new(anomaly, names, bars, shown.len()).draw(first_value),
    }
}

/// Returns a write outside the order for each possible value that the order does not end with.
fn pending_writes<'a>(anomaly: &Anomaly, operations: &'a [RegisterOperation]) -> Vec<&'a RegisterOperation> {
    let wrong = &anomaly.operation;
    let last_value = anomaly.order.iter().rev().find_map(RegisterOperation::writes).or(anomaly.initial);
    let is_pending = |write: &RegisterOperation| {
        write.key == wrong.key
            && write.completion != Completion::Fail
            && write.interval.invoked <= wrong.interval.completed
            && write != wrong
            && !anomaly.order.contains(write)
    };

    let values =
        anomaly.values.iter().take(VALUES_MAX).filter(|&&value| value.is_some() && value != last_value);
    values
        .filter_map(|&value| operations.iter().rfind(|write| write.writes() == value && is_pending(write)))
        .collect()
}

/// An operation with the columns of its events.
struct Bar<'a> {
    operation: &'a RegisterOperation,
    history_index: Option<usize>,
    node: Option<usize>,
    request_column: usize,
    effect_column: usize,
    /// Without a response, the bar extends to the right edge.
    response_column: Option<usize>,
}

impl<'a> Bar<'a> {
    /// Creates a bar whose columns are not assigned yet.
    fn new(operation: &'a RegisterOperation, index_and_node: Option<(usize, usize)>) -> Self {
        let (history_index, node) = index_and_node.unzip();
        let node = node.filter(|node| *node != UNKNOWN_NODE);
        Self { operation, history_index, node, request_column: 0, effect_column: 0, response_column: None }
    }
}

/// An event of an operation. Events sort as their columns do.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Event {
    at: Instant,
    kind: EventKind,
    bar: usize,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum EventKind {
    Request,
    Effect,
    Response,
}

/// Gives each event of the bars a column. Returns the number of columns. The first `ordered` bars take effect.
fn assign_columns(bars: &mut [Bar<'_>], ordered: usize) -> usize {
    let mut events = Vec::new();
    let mut effect_at = Instant::START;
    for (bar, Bar { operation, .. }) in bars.iter().enumerate() {
        let interval = operation.interval;
        events.push(Event { at: interval.invoked, kind: EventKind::Request, bar });
        if bar < ordered {
            // An operation takes effect as early as possible after the previous ones.
            effect_at = effect_at.max(interval.invoked);
            events.push(Event { at: effect_at, kind: EventKind::Effect, bar });
        }
        if operation.completion == Completion::Ok {
            events.push(Event { at: interval.completed.max(effect_at), kind: EventKind::Response, bar });
        }
    }
    events.sort_unstable();

    for (column, event) in events.iter().enumerate() {
        let bar = &mut bars[event.bar];
        match event.kind {
            EventKind::Request => bar.request_column = column,
            EventKind::Effect => bar.effect_column = column,
            EventKind::Response => bar.response_column = Some(column),
        }
    }
    events.len()
}

struct Drawing<'a> {
    anomaly: &'a Anomaly,
    names: &'a Names,
    /// The operations of the order, the pending writes, and the operation without a place in the order.
    bars: Vec<Bar<'a>>,
    /// Number of operations of the order.
    ordered: usize,
    /// Each process has a lane.
    processes: BTreeSet<u64>,
    columns: usize,
    column_width: usize,
}

impl<'a> Drawing<'a> {
    fn new(anomaly: &'a Anomaly, names: &'a Names, mut bars: Vec<Bar<'a>>, ordered: usize) -> Self {
        let columns = assign_columns(&mut bars, ordered);
        let processes = bars.iter().map(|bar| bar.operation.process).collect();

        // Each bar is wide enough for its label.
        let needed_widths = bars.iter().map(|bar| {
            let spanned = bar.response_column.unwrap_or(columns) - bar.request_column;
            text_width(&label(bar.operation.action, names)).div_ceil(spanned)
        });
        let column_width = needed_widths.fold(COLUMN_WIDTH_MIN, usize::max);
        Self { anomaly, names, bars, ordered, processes, columns, column_width }
    }

    /// `value` is the value of the key before the first bar.
    fn draw(&self, mut value: Option<i64>) -> String {
        let (wrong, others) = self.bars.split_last().expect("the wrong operation has a bar");
        let title = format!("key {}: the longest valid order", self.names.value(wrong.operation.key));
        let reasons = [
            format!("{} has no place in the order:", label(wrong.operation.action, self.names)),
            format!("the key could only hold {}", possible_values(self.anomaly, self.names)),
        ];
        let names_width = if self.is_wide() { LABELS_WIDTH } else { 0 };
        let texts = reasons.iter().chain([&title]).map(|text| text_width(text));
        let width = texts.fold(self.right() + names_width, usize::max) + 16;

        let mut svg = Svg::new(width, self.bottom() + 76);
        svg.text(8, 20, INK, Anchor::Start, &title);
        for &process in &self.processes {
            self.draw_lane(&mut svg, process);
        }
        svg.text(LABELS_WIDTH - 8, self.bottom() + 22, INK, Anchor::End, "value after it");

        for (index, bar) in others.iter().enumerate() {
            let fill = if bar.operation.completion == Completion::Ok { "#dbeafe" } else { "#fef3c7" };
            self.draw_bar(&mut svg, bar, fill, INK);
            if index >= self.ordered {
                continue;
            }
            self.draw_effect(&mut svg, bar, index + 1);

            let previous = value;
            value = bar.operation.writes().or(previous);
            let ink = if value == previous { FAINT } else { INK };
            let x = self.column_x(bar.effect_column);
            svg.text(x, self.bottom() + 22, ink, Anchor::Middle, &value_name(value, self.names));
        }

        svg.element("g").class(FOCUS).children(|svg| {
            svg.element("g").class(FOCUS).children(|svg| self.draw_bar(svg, wrong, WRONG, WHITE));
            for (line, reason) in reasons.iter().enumerate() {
                svg.text(width - 8, self.bottom() + 48 + 16 * line, WRONG, Anchor::End, reason);
            }
        });
        svg.finish()
    }

    fn draw_lane(&self, svg: &mut Svg, process: u64) {
        let client = self.names.client(usize::try_from(process).unwrap_or(usize::MAX));
        let name = match self.bars.iter().find(|bar| bar.operation.process == process) {
            Some(Bar { node: Some(node), .. }) => format!("{client} · n{node}"),
            _ => client,
        };

        let y = self.lane_top(process);
        svg.text(LABELS_WIDTH - 8, y + LANE_HEIGHT / 2 + 4, FAINT, Anchor::End, &name);
        svg.rectangle(LABELS_WIDTH, y + LANE_HEIGHT - 1, self.right() - LABELS_WIDTH, 1, LINE);
        if self.is_wide() {
            svg.text(self.right() + 8, y + LANE_HEIGHT / 2 + 4, FAINT, Anchor::Start, &name);
        }
    }

    fn draw_bar(&self, svg: &mut Svg, bar: &Bar<'_>, fill: &str, ink: &str) {
        let left = self.column_x(bar.request_column);
        let right = self.column_x(bar.response_column.unwrap_or(self.columns));
        let y = self.bar_top(bar);

        let draw = |svg: &mut Svg| {
            svg.rectangle(left, y, right - left, BAR_HEIGHT, fill);
            let label = label(bar.operation.action, self.names);
            svg.text(left + 5, y + 12, ink, Anchor::Start, &label);
            // A wide picture opens at its right end, where a long bar would have no label.
            if right - left > NARROW_MAX.max(3 * text_width(&label)) {
                svg.text(right - 5, y + 12, ink, Anchor::End, &label);
            }
        };
        match bar.history_index {
            Some(index) => svg.link(index, draw),
            None => draw(svg),
        }
    }

    /// Draws a numbered dot where the operation takes effect, and a line from there to the row of values.
    fn draw_effect(&self, svg: &mut Svg, bar: &Bar<'_>, number: usize) {
        let x = self.column_x(bar.effect_column);
        let y = self.bar_top(bar) + BAR_HEIGHT;

        let line =
            svg.element("line").with("x1", x).with("x2", x).with("y1", y).with("y2", self.bottom() + 8);
        line.with("stroke", FAINT).with("stroke-dasharray", "2 3").empty();
        svg.element("circle").with("cx", x).with("cy", y).with("r", 8).with("fill", INK).empty();
        svg.text(x, y + 4, WHITE, Anchor::Middle, &number.to_string());
    }

    const fn column_x(&self, column: usize) -> usize {
        LABELS_WIDTH + self.column_width * column + self.column_width / 2
    }

    /// The x at which the lanes end.
    const fn right(&self) -> usize {
        self.column_x(self.columns)
    }

    const fn is_wide(&self) -> bool {
        self.right() > NARROW_MAX
    }

    /// The y below the last lane.
    fn bottom(&self) -> usize {
        TOP + LANE_HEIGHT * self.processes.len()
    }

    fn lane_top(&self, process: u64) -> usize {
        TOP + LANE_HEIGHT * self.processes.range(..process).count()
    }

    fn bar_top(&self, bar: &Bar<'_>) -> usize {
        self.lane_top(bar.operation.process) + 4
    }
}

fn label(action: Action, names: &Names) -> String {
    match action {
        Action::Read(value) => format!("read {}", value_name(value, names)),
        Action::Write(value) => format!("write {}", names.value(value)),
        Action::Cas { from, to } => format!("cas {} to {}", names.value(from), names.value(to)),
    }
}

fn value_name(value: Option<i64>, names: &Names) -> String {
    value.map_or_else(|| "no value".to_owned(), |value| names.value(value))
}

fn possible_values(anomaly: &Anomaly, names: &Names) -> String {
    let values: Vec<String> =
        anomaly.values.iter().take(VALUES_MAX).map(|value| value_name(*value, names)).collect();
    values.join(" or ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::Interval;
    use crate::workbench::checker::linearizable::Origin;

    #[test]
    fn an_indeterminate_write_of_a_possible_value_is_drawn() {
        let operation = |process, action, completion| RegisterOperation {
            key: 0,
            process,
            action,
            interval: Interval {
                invoked: Instant::from_micros(process),
                completed: Instant::from_micros(process),
            },
            completion,
        };
        let all = [
            operation(0, Action::Write(7), Completion::Info),
            operation(1, Action::Write(8), Completion::Fail),
            operation(2, Action::Write(1), Completion::Ok),
            operation(3, Action::Read(Some(2)), Completion::Ok),
        ];
        let values = vec![Some(1), Some(7)];
        let anomaly =
            Anomaly { operation: all[3], order: vec![all[2]], values, origin: Origin::Nobody, initial: None };

        let svg = draw(&anomaly, &all, &Names::default(), |_| None).svg;
        assert!(svg.contains(">write 7<") && !svg.contains(">write 8<"), "{svg}");
        assert_eq!(svg.matches("<circle").count(), 1);
    }

    #[test]
    fn clients_keys_and_values_have_their_names() {
        let mut names = Names::of_clients([(7, 12)].into());
        let [key, old, new] = ["k", "<old>", "new"].map(|name| names.number(&name.into(), None));
        let write = RegisterOperation {
            key,
            process: 7,
            action: Action::Write(old),
            interval: Interval { invoked: Instant::START, completed: Instant::START },
            completion: Completion::Ok,
        };
        let anomaly = Anomaly {
            operation: RegisterOperation { action: Action::Cas { from: new, to: 5 }, ..write },
            order: vec![write; OPERATIONS_MAX + 1],
            values: vec![Some(old), None],
            origin: Origin::Written,
            initial: None,
        };

        let Picture { caption, svg, .. } = draw(&anomaly, &[], &names, |_| Some((0, 1)));
        for text in ["Key k: ", "left the value <old>.", "only hold <old> or no value"] {
            assert!(caption.contains(text), "{text} is not in {caption}");
        }
        for text in [">key k: ", ">c12 · n1<", ">write &lt;old&gt;<", ">&lt;old&gt;<", ">cas new to 5<"] {
            assert!(svg.contains(text), "{text} is not in {svg}");
        }
    }
}
