//! The picture of a cycle: a box for each transaction, a cell for each micro-operation, an arrow for each dependency.
//!
//! Nothing overlaps a text: each box has its own column, and each arrow has its own horizontal track in a gutter between
//! the lanes. The label of an arrow is on its track, between two columns.

use std::collections::BTreeMap;

use crate::workbench::checker::Completion;
use crate::workbench::checker::isolation::{Cycle, Member, Step, meaning};
use crate::workbench::checker::models::Anomaly;
use crate::workbench::history::Names;
use crate::workbench::text::svg::{Anchor, FAINT, INK, LINE, Svg, WHITE, text_width};
use crate::workbench::workload::contract::Picture;

// All lengths are in pixels.
const MARGIN: usize = 24;
const LANE_NAME_WIDTH: usize = 110;
const BOX_HEIGHT: usize = 46;
const CELL_PADDING: usize = 7;
const LINE_HEIGHT: usize = 20;
const TRACK_HEIGHT: usize = 24;
/// Horizontal distance of an arrow from the middle of its cell, or from the side of its box.
const ARROW_OFFSET: usize = 7;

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
    /// One for each member of the cycle.
    boxes: Vec<TransactionBox>,
    lane_names: Vec<String>,
    /// The gutter of each arrow. Gutter `n` is above lane `n`.
    gutters: Vec<usize>,
    /// The distance between two columns.
    gap: usize,
    width: usize,
}

#[derive(Clone, Default)]
struct TransactionBox {
    x: usize,
    lane: usize,
    width: usize,
    title: String,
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
    fn new(cycle: &Cycle, member: usize, x: usize, lane: usize, names: &Names) -> Self {
        let mut cells = Vec::new();
        let mut right = x;
        for (op, text) in cycle.members[member].ops.iter().enumerate() {
            if op < CELLS_MAX || is_in_cycle(cycle, member, op) {
                let width = text_width(text) + 2 * CELL_PADDING;
                cells.push(Cell { op, x: right, width });
                right += width;
            }
        }

        let Member { interval, completion, .. } = cycle.members[member];
        let result = if completion == Completion::Ok { "" } else { " info" };
        let title = format!("T{} {}{result}", member + 1, names.time(interval.invoked));
        Self { x, lane, width: (right - x).max(text_width(&title) + 2 * CELL_PADDING), title, cells }
    }

    /// Returns the gutter for an arrow to another box. In one lane, arrows to the right are above the boxes.
    fn gutter_to(&self, other: &Self) -> usize {
        let is_above = other.lane < self.lane || (other.lane == self.lane && self.x < other.x);
        if is_above { self.lane } else { self.lane + 1 }
    }

    /// The x at which an arrow leaves a micro-operation, or the whole transaction.
    fn exit_x(&self, op: Option<usize>) -> usize {
        self.middle_x(op).map_or(self.x + self.width - ARROW_OFFSET, |x| x + ARROW_OFFSET)
    }

    fn entry_x(&self, op: Option<usize>) -> usize {
        self.middle_x(op).map_or(self.x + ARROW_OFFSET, |x| x - ARROW_OFFSET)
    }

    fn middle_x(&self, op: Option<usize>) -> Option<usize> {
        self.cells.iter().find(|cell| Some(cell.op) == op).map(|cell| cell.x + cell.width / 2)
    }
}

impl<'a> Drawing<'a> {
    fn new(anomaly: Anomaly, cycle: &'a Cycle, names: &Names) -> Self {
        let members = &cycle.members;
        let mut lanes: BTreeMap<Option<usize>, String> = BTreeMap::new();
        for member in members {
            lanes.entry(member.process).or_insert_with(|| lane_name(member, names));
        }

        let mut by_time: Vec<usize> = (0..members.len()).collect();
        by_time.sort_by_key(|&index| members[index].interval.invoked);

        let labels = cycle.steps.iter().enumerate().map(|(index, step)| label(index, step));
        let gap = labels.map(|label| text_width(&label)).max().unwrap_or(0) + 2 * CELL_PADDING;
        let mut boxes = vec![TransactionBox::default(); members.len()];
        let mut x = MARGIN + LANE_NAME_WIDTH;
        for index in by_time {
            let lane = lanes.range(..members[index].process).count();
            boxes[index] = TransactionBox::new(cycle, index, x, lane, names);
            x += boxes[index].width + gap;
        }

        let gutters =
            boxes.iter().zip(boxes.iter().cycle().skip(1)).map(|(from, to)| from.gutter_to(to)).collect();
        let proofs = (0..cycle.steps.len()).map(|index| text_width(&proof(cycle, index)));
        let width = (x - gap).max(MARGIN + proofs.max().unwrap_or(0)) + MARGIN;
        Self { anomaly, cycle, boxes, lane_names: lanes.into_values().collect(), gutters, gap, width }
    }

    fn draw(&self) -> String {
        let height = self.legend_y(self.cycle.steps.len());
        let mut svg = Svg::new(self.width, height);

        let group = svg.element("g").with("font-family", "ui-monospace, monospace").with("font-size", 11.5);
        group.children(|svg| {
            svg.element("defs").children(|svg| self.define_arrowheads(svg));
            self.draw_lanes(svg);
            for index in 0..self.boxes.len() {
                self.draw_box(svg, index);
            }
            for (index, step) in self.cycle.steps.iter().enumerate() {
                self.draw_arrow(svg, index, step);
                svg.text(
                    MARGIN,
                    self.legend_y(index),
                    colour(step.kind),
                    Anchor::Start,
                    &proof(self.cycle, index),
                );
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
                .with("markerWidth", 5)
                .with("markerHeight", 5)
                .with("orient", "auto")
                .children(|svg| {
                    svg.element("path").with("d", "M0,0 L8,4 L0,8 z").with("fill", colour(kind)).empty();
                });
        }
    }

    fn draw_lanes(&self, svg: &mut Svg) {
        for (lane, name) in self.lane_names.iter().enumerate() {
            let y = self.lane_top(lane) + BOX_HEIGHT / 2;
            svg.rectangle(MARGIN, y, self.width - 2 * MARGIN, 1, LINE);
            svg.text(MARGIN, y - 6, FAINT, Anchor::Start, name);
        }
    }

    fn draw_box(&self, svg: &mut Svg, index: usize) {
        let member = &self.cycle.members[index];
        let TransactionBox { x, lane, width, ref title, ref cells } = self.boxes[index];
        let (ink, fill) = match member.completion {
            Completion::Ok => (INK, "#f1f5f9"),
            _ => ("#b45309", "#fef3c7"),
        };

        let y = self.lane_top(lane);
        svg.rectangle(x, y, width, BOX_HEIGHT, fill);
        svg.text(x + CELL_PADDING, y + 15, ink, Anchor::Start, title);

        // No part of a cycle is more wrong than another, so a page shows the micro-operation at which its proof begins.
        let focus =
            self.cycle.steps.iter().enumerate().find_map(|(member, step)| Some((member, step.from_op?)));
        for cell in cells {
            let ink = if is_in_cycle(self.cycle, index, cell.op) { INK } else { FAINT };
            svg.focus_if(focus == Some((index, cell.op)), |svg| {
                svg.rectangle(cell.x + 1, y + 20, cell.width - 2, 25, WHITE);
                svg.text(cell.x + cell.width / 2, y + 37, ink, Anchor::Middle, &member.ops[cell.op]);
            });
        }
    }

    /// Draws an arrow from a box to its track, along the track, and to the next box.
    fn draw_arrow(&self, svg: &mut Svg, index: usize, step: &Step) {
        let from = &self.boxes[index];
        let to = &self.boxes[(index + 1) % self.boxes.len()];
        let x1 = from.exit_x(step.from_op);
        let x2 = to.entry_x(step.to_op);

        let track = self.track_y(index);
        let tops = [from.lane, to.lane].map(|lane| self.lane_top(lane));
        let [y1, y2] = tops.map(|top| if track < top { top } else { top + BOX_HEIGHT });

        let kind = step.kind;
        let dashes = if matches!(kind, "process" | "realtime") { "5 3" } else { "none" };
        svg.element("path")
            .with("d", format_args!("M{x1},{y1} V{track} H{x2} V{y2}"))
            .with("fill", "none")
            .with("stroke", colour(kind))
            .with("stroke-width", 2)
            .with("stroke-dasharray", dashes)
            .with("marker-end", format_args!("url(#{}-{kind})", self.anomaly))
            .empty();

        let label_x = if from.x < to.x { from.x + from.width + self.gap / 2 } else { from.x - self.gap / 2 };
        svg.text(label_x, track - 6, colour(kind), Anchor::Middle, &label(index, step));
    }

    fn gutter_top(&self, gutter: usize) -> usize {
        let tracks_above = self.gutters.iter().filter(|other| **other < gutter).count();
        gutter * (TRACK_HEIGHT + BOX_HEIGHT) + tracks_above * TRACK_HEIGHT
    }

    fn track_y(&self, arrow: usize) -> usize {
        let gutter = self.gutters[arrow];
        let tracks_above = self.gutters[..arrow].iter().filter(|other| **other == gutter).count();
        self.gutter_top(gutter) + (tracks_above + 1) * TRACK_HEIGHT
    }

    fn lane_top(&self, lane: usize) -> usize {
        self.gutter_top(lane + 1) - BOX_HEIGHT
    }

    fn legend_y(&self, line: usize) -> usize {
        self.lane_top(self.lane_names.len()) + (line + 1) * LINE_HEIGHT
    }
}

fn label(index: usize, step: &Step) -> String {
    format!("{} {}", index + 1, step.kind)
}

/// Returns the line of the legend that explains an arrow.
fn proof(cycle: &Cycle, index: usize) -> String {
    let Step { kind, proof, .. } = &cycle.steps[index];
    let number = index + 1;
    let next = number % cycle.steps.len() + 1;
    format!("{number}. T{number} → T{next} {kind}: {proof}")
}

/// Whether an arrow starts or ends at this micro-operation of a member.
fn is_in_cycle(cycle: &Cycle, member: usize, op: usize) -> bool {
    let previous = (member + cycle.steps.len() - 1) % cycle.steps.len();
    cycle.steps[member].from_op == Some(op) || cycle.steps[previous].to_op == Some(op)
}

pub(super) fn lane_name(member: &Member, names: &Names) -> String {
    let client = member.process.map_or_else(|| "a client".to_owned(), |process| names.client(process));
    match member.node {
        Some(node) => format!("{client} · n{node}"),
        None => client,
    }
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
            index: 0,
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
