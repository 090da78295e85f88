//! The picture of a cycle: a box for each transaction, a cell for each micro-operation, an arrow for each dependency.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use crate::workbench::checker::Completion;
use crate::workbench::checker::isolation::{Cycle, Member, Step, meaning};
use crate::workbench::checker::models::Anomaly;
use crate::workbench::history::Names;
use crate::workbench::text::drawing::{FAINT, INK, LINE, open, rectangle, text};
use crate::workbench::text::format::Seconds;
use crate::workbench::workload::contract::Picture;

/// Sizes, in pixels.
const MARGIN: usize = 24;
const LANE: usize = 128;
const LANE_NAME: usize = 110;
const BOX: usize = 46;
const CELL_PADDING: usize = 7;
const CHARACTER: usize = 7;
const GAP: usize = 56;
const LINE_HEIGHT: usize = 20;

/// Maximum micro-operations that are drawn for a transaction, in addition to the micro-operations of the cycle.
const CELLS_MAX: usize = 12;

pub fn draw(anomaly: Anomaly, cycle: &Cycle, _names: &Names) -> Picture {
    Picture {
        file: format!("{}.svg", anomaly.name()),
        caption: format!(
            "{anomaly}: {}. A box is a transaction in the lane of its client. The boxes are in the order in which the \
             transactions began. An arrow leads from a transaction to one that must come after it, so a cycle \
             is impossible.",
            meaning(anomaly)
        ),
        svg: Drawing::of(cycle).svg(anomaly),
    }
}

struct Drawing<'a> {
    cycle: &'a Cycle,
    boxes: Vec<Placed>,
    lanes: Vec<String>,
    width: usize,
}

struct Placed {
    x: usize,
    y: usize,
    width: usize,
    /// The micro-operation, x and width of each cell.
    cells: Vec<(usize, usize, usize)>,
}

impl Placed {
    /// The x at which an arrow of this micro-operation touches the box.
    fn anchor(&self, op: Option<usize>) -> usize {
        let cell = op.and_then(|op| self.cells.iter().find(|cell| cell.0 == op));
        cell.map_or(self.x + self.width / 2, |&(_, x, width)| x + width / 2)
    }
}

impl<'a> Drawing<'a> {
    fn of(cycle: &'a Cycle) -> Self {
        let members = &cycle.members;
        let lanes: BTreeMap<Option<usize>, String> =
            members.iter().rev().map(|member| (member.process, lane_name(member))).collect();
        let y = |member: &Member| MARGIN + 40 + lanes.range(..member.process).count() * LANE;
        let mut boxes: Vec<Placed> =
            members.iter().map(|member| Placed { x: 0, y: y(member), width: 0, cells: Vec::new() }).collect();
        let mut in_time: Vec<usize> = (0..members.len()).collect();
        in_time.sort_by_key(|&index| (members[index].interval.invoked, index));
        let mut x = MARGIN + LANE_NAME;
        for index in in_time {
            let placed = &mut boxes[index];
            placed.x = x;
            let mut right = x;
            for op in shown_ops(cycle, index) {
                let width = text_width(&members[index].ops[op]) + 2 * CELL_PADDING;
                placed.cells.push((op, right, width));
                right += width;
            }
            placed.width = (right - x).max(90);
            x += placed.width + GAP;
        }
        let proofs = cycle.steps.iter().map(|step| text_width(&step.proof) + 220).max().unwrap_or(0);
        let width = x.max(MARGIN + proofs) + MARGIN;
        Self { cycle, boxes, lanes: lanes.into_values().collect(), width }
    }

    fn svg(&self, anomaly: Anomaly) -> String {
        let legend = MARGIN + 40 + self.lanes.len() * LANE;
        let height = legend + (self.cycle.steps.len() + 1) * LINE_HEIGHT + MARGIN;
        let mut svg = open(self.width, height);
        svg += "<g font-family=\"ui-monospace, monospace\" font-size=\"12\"><defs>";
        for kind in ["ww", "wr", "rw", "process", "realtime"] {
            let colour = colour(kind);
            // Writing to a string cannot fail.
            let _ = write!(
                svg,
                r#"<marker id="{anomaly}-{kind}" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="8" markerHeight="8" orient="auto"><path d="M0,0 L8,4 L0,8 z" fill="{colour}"/></marker>"#
            );
        }
        svg += "</defs>";
        for (number, name) in self.lanes.iter().enumerate() {
            let y = MARGIN + 40 + number * LANE + BOX / 2;
            rectangle(&mut svg, MARGIN, y, self.width - 2 * MARGIN, 1, LINE);
            text(&mut svg, MARGIN, y - 6, FAINT, "start", name);
        }
        for (index, placed) in self.boxes.iter().enumerate() {
            self.write_box(&mut svg, index, placed);
        }
        for (index, step) in self.cycle.steps.iter().enumerate() {
            self.write_arrow(&mut svg, anomaly, index, step);
            let next = (index + 1) % self.cycle.steps.len() + 1;
            let proof = format!("{0}. T{0} → T{next} {1}: {2}", index + 1, step.kind, step.proof);
            let y = legend + (index + 1) * LINE_HEIGHT;
            text(&mut svg, MARGIN, y, colour(step.kind), "start", &proof);
        }
        svg + "</g></svg>"
    }

    fn write_box(&self, svg: &mut String, index: usize, placed: &Placed) {
        let member = &self.cycle.members[index];
        let &Placed { x, y, width, ref cells } = placed;
        let is_ok = member.completion == Completion::Ok;
        let (edge, fill) = if is_ok { (INK, "#f1f5f9") } else { ("#b45309", "#fef3c7") };
        rectangle(svg, x, y, width, BOX, fill);
        let result = if is_ok { "" } else { " info" };
        let name = format!("T{} {}{result}", index + 1, Seconds(member.interval.invoked));
        text(svg, x + CELL_PADDING, y + 15, edge, "start", &name);
        for &(op, x, width) in cells {
            let matters = matters(self.cycle, index, op);
            rectangle(svg, x + 1, y + 20, width - 2, 25, "#ffffff");
            text(svg, x + width / 2, y + 37, if matters { INK } else { FAINT }, "middle", &member.ops[op]);
        }
    }

    /// Draws an arrow between two boxes: above them if it leads to the right, else below them.
    fn write_arrow(&self, svg: &mut String, anomaly: Anomaly, index: usize, step: &Step) {
        const RISE: usize = 34;
        let next = (index + 1) % self.boxes.len();
        let (from, to) = (&self.boxes[index], &self.boxes[next]);
        let (x1, x2) = (from.anchor(step.from_op), to.anchor(step.to_op));
        let forward = x1 <= x2;
        let (y1, y2) = if forward { (from.y, to.y) } else { (from.y + BOX, to.y + BOX) };
        let bend = |y: usize| if forward { y.saturating_sub(RISE) } else { y + RISE };
        let (c1, c2) = (bend(y1), bend(y2));
        let (kind, colour) = (step.kind, colour(step.kind));
        let dash = if matches!(kind, "process" | "realtime") { "5 3" } else { "none" };
        let _ = write!(
            svg,
            r#"<path d="M{x1},{y1} C{x1},{c1} {x2},{c2} {x2},{y2}" fill="none" stroke="{colour}" stroke-width="2" stroke-dasharray="{dash}" marker-end="url(#{anomaly}-{kind})"/>"#
        );
        // The label is at the middle of the curve.
        let (x, y) = (usize::midpoint(x1, x2), (y1 + 3 * c1 + 3 * c2 + y2) / 8);
        let y = if forward { y - 3 } else { y + 13 };
        text(svg, x, y, colour, "middle", &format!("{} {kind}", index + 1));
    }
}

fn matters(cycle: &Cycle, index: usize, op: usize) -> bool {
    let before = (index + cycle.steps.len() - 1) % cycle.steps.len();
    cycle.steps[index].from_op == Some(op) || cycle.steps[before].to_op == Some(op)
}

/// The micro-operations that are drawn: the first ones, and all that belong to the cycle.
fn shown_ops(cycle: &Cycle, index: usize) -> Vec<usize> {
    (0..cycle.members[index].ops.len()).filter(|&op| op < CELLS_MAX || matters(cycle, index, op)).collect()
}

fn lane_name(member: &Member) -> String {
    let client = member.process.map_or("a client".to_owned(), |process| format!("client {process}"));
    client + &member.node.map_or(String::new(), |node| format!(" · n{node}"))
}

fn text_width(text: &str) -> usize {
    text.chars().count() * CHARACTER + 4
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
