//! The picture of a cycle: a box for each transaction, a cell for each micro-operation, an arrow for each dependency.

use std::collections::BTreeMap;

use crate::workbench::checker::Completion;
use crate::workbench::checker::isolation::{Cycle, Member, Step, meaning};
use crate::workbench::checker::models::Anomaly;
use crate::workbench::history::Names;
use crate::workbench::text::svg::{Anchor, FAINT, INK, LINE, Svg, WHITE};
use crate::workbench::workload::contract::Picture;

// All lengths are in pixels.
const MARGIN: usize = 24;
const LANE_HEIGHT: usize = 128;
const LANE_NAME_WIDTH: usize = 110;
const BOX_HEIGHT: usize = 46;
const BOX_WIDTH_MIN: usize = 90;
const BOX_GAP: usize = 56;
const CELL_PADDING: usize = 7;
const CHAR_WIDTH: usize = 7;
const LINE_HEIGHT: usize = 20;
/// Vertical distance from an end of an arrow to its control point.
const ARROW_RISE: usize = 34;

/// Maximum micro-operations that are drawn for a transaction, in addition to the micro-operations of the cycle.
const CELLS_MAX: usize = 12;

pub(crate) fn draw(anomaly: Anomaly, cycle: &Cycle, names: &Names) -> Picture {
    Picture {
        file: format!("{}.svg", anomaly.name()),
        caption: format!(
            "{anomaly}: {}. A box is a transaction in the lane of its client. The boxes are in the order in which the \
             transactions began. An arrow leads from a transaction to one that must come after it, so a cycle \
             is impossible.",
            meaning(anomaly)
        ),
        svg: Drawing::new(anomaly, cycle, names).draw(),
    }
}

struct Drawing<'a> {
    anomaly: Anomaly,
    cycle: &'a Cycle,
    names: &'a Names,
    /// One for each member of the cycle.
    boxes: Vec<TransactionBox>,
    lane_names: Vec<String>,
    width: usize,
}

#[derive(Clone, Default)]
struct TransactionBox {
    x: usize,
    y: usize,
    width: usize,
    cells: Vec<Cell>,
}

#[derive(Clone)]
struct Cell {
    /// The index of the micro-operation in its transaction.
    op: usize,
    x: usize,
    width: usize,
}

impl TransactionBox {
    /// Lays out the first micro-operations of a member, and all that belong to the cycle.
    fn new(cycle: &Cycle, member: usize, x: usize, y: usize) -> Self {
        let mut cells = Vec::new();
        let mut right = x;
        for (op, text) in cycle.members[member].ops.iter().enumerate() {
            if op < CELLS_MAX || is_in_cycle(cycle, member, op) {
                let width = text_width(text) + 2 * CELL_PADDING;
                cells.push(Cell { op, x: right, width });
                right += width;
            }
        }
        Self { x, y, width: (right - x).max(BOX_WIDTH_MIN), cells }
    }

    /// The x at which an arrow of this micro-operation touches the box.
    fn arrow_x(&self, op: Option<usize>) -> usize {
        match self.cells.iter().find(|cell| Some(cell.op) == op) {
            Some(cell) => cell.x + cell.width / 2,
            None => self.x + self.width / 2,
        }
    }
}

impl<'a> Drawing<'a> {
    fn new(anomaly: Anomaly, cycle: &'a Cycle, names: &'a Names) -> Self {
        let members = &cycle.members;
        let mut lanes: BTreeMap<Option<usize>, String> = BTreeMap::new();
        for member in members {
            lanes.entry(member.process).or_insert_with(|| lane_name(member, names));
        }

        let mut by_time: Vec<usize> = (0..members.len()).collect();
        by_time.sort_by_key(|&index| members[index].interval.invoked);

        let mut boxes = vec![TransactionBox::default(); members.len()];
        let mut x = MARGIN + LANE_NAME_WIDTH;
        for index in by_time {
            let lane = lanes.range(..members[index].process).count();
            boxes[index] = TransactionBox::new(cycle, index, x, lane_top(lane));
            x += boxes[index].width + BOX_GAP;
        }

        let legend_width = cycle.steps.iter().map(|step| text_width(&step.proof) + 220).max().unwrap_or(0);
        let width = x.max(MARGIN + legend_width) + MARGIN;
        Self { anomaly, cycle, names, boxes, lane_names: lanes.into_values().collect(), width }
    }

    fn draw(&self) -> String {
        let height = self.legend_y(self.cycle.steps.len()) + MARGIN;
        let mut svg = Svg::new(self.width, height);

        let group = svg.element("g").with("font-family", "ui-monospace, monospace").with("font-size", 12);
        group.children(|svg| {
            svg.element("defs").children(|svg| self.define_arrowheads(svg));
            self.draw_lanes(svg);
            for index in 0..self.boxes.len() {
                self.draw_box(svg, index);
            }
            for (index, step) in self.cycle.steps.iter().enumerate() {
                self.draw_arrow(svg, index, step);
                self.draw_proof(svg, index, step);
            }
        });
        svg.finish()
    }

    fn define_arrowheads(&self, svg: &mut Svg) {
        for kind in ["ww", "wr", "rw", "process", "realtime"] {
            svg.element("marker")
                .with("id", format_args!("{}-{kind}", self.anomaly))
                .with("viewBox", "0 0 8 8")
                .with("refX", 7)
                .with("refY", 4)
                .with("markerWidth", 8)
                .with("markerHeight", 8)
                .with("orient", "auto")
                .children(|svg| {
                    svg.element("path").with("d", "M0,0 L8,4 L0,8 z").with("fill", colour(kind)).empty();
                });
        }
    }

    fn draw_lanes(&self, svg: &mut Svg) {
        for (lane, name) in self.lane_names.iter().enumerate() {
            let y = lane_top(lane) + BOX_HEIGHT / 2;
            svg.rectangle(MARGIN, y, self.width - 2 * MARGIN, 1, LINE);
            svg.text(MARGIN, y - 6, FAINT, Anchor::Start, name);
        }
    }

    fn draw_box(&self, svg: &mut Svg, index: usize) {
        let member = &self.cycle.members[index];
        let TransactionBox { x, y, width, ref cells } = self.boxes[index];
        let (ink, fill, result) = match member.completion {
            Completion::Ok => (INK, "#f1f5f9", ""),
            _ => ("#b45309", "#fef3c7", " info"),
        };

        let title = format!("T{} {}{result}", index + 1, self.names.time(member.interval.invoked));
        svg.rectangle(x, y, width, BOX_HEIGHT, fill);
        svg.text(x + CELL_PADDING, y + 15, ink, Anchor::Start, &title);

        for cell in cells {
            let ink = if is_in_cycle(self.cycle, index, cell.op) { INK } else { FAINT };
            svg.rectangle(cell.x + 1, y + 20, cell.width - 2, 25, WHITE);
            svg.text(cell.x + cell.width / 2, y + 37, ink, Anchor::Middle, &member.ops[cell.op]);
        }
    }

    /// Draws an arrow between two boxes: above them if it leads to the right, else below them.
    fn draw_arrow(&self, svg: &mut Svg, index: usize, step: &Step) {
        let from = &self.boxes[index];
        let to = &self.boxes[(index + 1) % self.boxes.len()];
        let x1 = from.arrow_x(step.from_op);
        let x2 = to.arrow_x(step.to_op);

        let is_above = x1 <= x2;
        let [y1, y2] = [from.y, to.y].map(|top| if is_above { top } else { top + BOX_HEIGHT });
        let [control1, control2] =
            [y1, y2].map(|y| if is_above { y.saturating_sub(ARROW_RISE) } else { y + ARROW_RISE });

        let kind = step.kind;
        let dashes = if matches!(kind, "process" | "realtime") { "5 3" } else { "none" };
        svg.element("path")
            .with("d", format_args!("M{x1},{y1} C{x1},{control1} {x2},{control2} {x2},{y2}"))
            .with("fill", "none")
            .with("stroke", colour(kind))
            .with("stroke-width", 2)
            .with("stroke-dasharray", dashes)
            .with("marker-end", format_args!("url(#{}-{kind})", self.anomaly))
            .empty();

        // The label is at the middle of the curve.
        let middle_y = (y1 + 3 * control1 + 3 * control2 + y2) / 8;
        let label_y = if is_above { middle_y - 3 } else { middle_y + 13 };
        svg.text(x1.midpoint(x2), label_y, colour(kind), Anchor::Middle, &format!("{} {kind}", index + 1));
    }

    /// Draws the line of the legend that explains an arrow.
    fn draw_proof(&self, svg: &mut Svg, index: usize, step: &Step) {
        let number = index + 1;
        let next = number % self.cycle.steps.len() + 1;
        let proof = format!("{number}. T{number} → T{next} {}: {}", step.kind, step.proof);
        svg.text(MARGIN, self.legend_y(index), colour(step.kind), Anchor::Start, &proof);
    }

    fn legend_y(&self, line: usize) -> usize {
        lane_top(self.lane_names.len()) + (line + 1) * LINE_HEIGHT
    }
}

/// Whether an arrow starts or ends at this micro-operation of a member.
fn is_in_cycle(cycle: &Cycle, member: usize, op: usize) -> bool {
    let previous = (member + cycle.steps.len() - 1) % cycle.steps.len();
    cycle.steps[member].from_op == Some(op) || cycle.steps[previous].to_op == Some(op)
}

const fn lane_top(lane: usize) -> usize {
    MARGIN + 40 + lane * LANE_HEIGHT
}

fn lane_name(member: &Member, names: &Names) -> String {
    let client = member.process.map_or_else(|| "a client".to_owned(), |process| names.client(process));
    match member.node {
        Some(node) => format!("{client} · n{node}"),
        None => client,
    }
}

fn text_width(text: &str) -> usize {
    text.chars().count() * CHAR_WIDTH + 4
}

/// The colours that Elle gives to kinds of edges.
fn colour(kind: &str) -> &'static str {
    match kind {
        "ww" => "#C02700",
        "wr" => "#C000A5",
        "rw" => "#5B00C0",
        "process" => "#009090",
        _ => "#0050C0",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Instant;
    use crate::workbench::checker::Interval;

    #[test]
    fn lanes_and_boxes_have_the_names_of_clients_and_times() {
        let mut names = Names::of_clients([(7, 12)].into());
        names.events = vec![(48, None)];
        let members = [Some(7), None].map(|process| Member {
            process,
            node: Some(1),
            interval: Interval { invoked: Instant::START, completed: Instant::START },
            completion: Completion::Ok,
            ops: vec!["r 1 nil".to_owned()],
        });
        let step = Step { kind: "rw", proof: String::new(), from_op: Some(0), to_op: None };
        let cycle = Cycle { members: members.into(), steps: vec![step; 2] };

        let svg = draw(Anomaly::G1a, &cycle, &names).svg;
        for text in [">c12 · n1<", ">a client · n1<", ">T1 line 48<"] {
            assert!(svg.contains(text), "{text} is not in {svg}");
        }
    }
}
