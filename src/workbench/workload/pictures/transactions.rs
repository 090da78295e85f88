//! The picture of an anomaly without a cycle: a row for each of its transactions.

use super::cycle::lane_name;
use crate::json::text::beginning;
use crate::workbench::checker::Completion;
use crate::workbench::checker::isolation::{Member, meaning};
use crate::workbench::checker::models::Anomaly;
use crate::workbench::history::Names;
use crate::workbench::text::svg::{Anchor, FAINT, INK, Svg, text_width};
use crate::workbench::workload::contract::Picture;

// All lengths are in pixels.
const MARGIN: usize = 8;
const TOP: usize = 32;
const ROW_HEIGHT: usize = 50;

/// Maximum characters of the micro-operations of a transaction.
const OPS_MAX: usize = 300;

pub(crate) fn draw(anomaly: Anomaly, members: &[Member], names: &Names) -> Picture {
    let mut members: Vec<_> = members.iter().collect();
    members.sort_by_key(|member| member.interval.invoked);
    members.dedup();

    let title = format!("{anomaly}: {}", meaning(anomaly));
    let ops = |member: &Member| beginning(&member.ops.join(",  "), OPS_MAX).into_owned();
    let rows: Vec<_> = members.iter().map(|member| (heading(member, names), ops(member))).collect();
    let texts = rows.iter().flat_map(|(heading, ops)| [heading, ops]).chain([&title]);
    let width = texts.map(|text| text_width(text)).max().unwrap_or(0) + 2 * MARGIN;

    let mut svg = Svg::new(width + 2 * MARGIN, TOP + ROW_HEIGHT * rows.len());
    svg.text(MARGIN, 20, INK, Anchor::Start, &title);
    for (row, ((heading, ops), member)) in rows.iter().zip(members).enumerate() {
        let y = TOP + ROW_HEIGHT * row;
        let fill = if member.completion == Completion::Ok { "#f1f5f9" } else { "#fef3c7" };
        svg.rectangle(MARGIN, y, width, ROW_HEIGHT - MARGIN, fill);
        svg.text(2 * MARGIN, y + 16, FAINT, Anchor::Start, heading);
        svg.text(2 * MARGIN, y + 34, INK, Anchor::Start, ops);
    }

    Picture {
        file: format!("{}.svg", anomaly.name()),
        caption: format!("The transactions that show {anomaly}, in the order in which they began."),
        svg: svg.finish(),
    }
}

fn heading(member: &Member, names: &Names) -> String {
    let result = match member.completion {
        Completion::Ok => "ok",
        Completion::Fail => "fail",
        Completion::Info => "info",
    };
    format!("{} at {}: {result}", lane_name(member, names), names.time(member.interval.invoked))
}
