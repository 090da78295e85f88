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
const LINE_HEIGHT: usize = 18;

/// Maximum characters of a line, so that the picture fits a window of 390 pixels. A longer word has its own line.
const LINE_MAX: usize = 45;

/// Maximum characters of the micro-operations of a transaction.
const OPS_MAX: usize = 300;

pub(crate) fn draw(anomaly: Anomaly, members: &[Member], names: &Names) -> Picture {
    draw_with_meaning(anomaly, meaning(anomaly), members, names)
}

/// Like [`draw`], with another text after the name of the anomaly.
pub(crate) fn draw_with_meaning(
    anomaly: Anomaly,
    meaning: impl std::fmt::Display,
    members: &[Member],
    names: &Names,
) -> Picture {
    let mut members: Vec<_> = members.iter().collect();
    members.sort_by_key(|member| member.interval.invoked);
    members.dedup();

    let title = format!("{anomaly}: {meaning}");
    let title = wrap(&title, " ");
    let row = |member: &Member| {
        let ops = beginning(&member.ops.join(",  "), OPS_MAX).into_owned();
        [vec![heading(member, names)], wrap(&ops, ",  ")].concat()
    };
    let rows: Vec<_> = members.iter().map(|member| row(member)).collect();
    let texts = rows.iter().flatten().chain(&title);
    let width = texts.map(|text| text_width(text)).max().unwrap_or(0) + 2 * MARGIN;
    let height = |lines: &[String]| LINE_HEIGHT * lines.len() + 2 * MARGIN;

    let mut y = height(&title);
    let mut svg = Svg::new(width + 2 * MARGIN, y + rows.iter().map(|row| height(row)).sum::<usize>());
    for (line, text) in (1..).zip(&title) {
        svg.text(MARGIN, 2 + LINE_HEIGHT * line, INK, Anchor::Start, text);
    }
    for (row, member) in rows.iter().zip(members) {
        let fill = if member.completion == Completion::Ok { "#f1f5f9" } else { "#fef3c7" };
        svg.rectangle(MARGIN, y, width, height(row) - MARGIN, fill);
        for (line, text) in (1..).zip(row) {
            let ink = if line == 1 { FAINT } else { INK };
            svg.text(2 * MARGIN, y + LINE_HEIGHT * line - 1, ink, Anchor::Start, text);
        }
        y += height(row);
    }

    Picture {
        file: format!("{}.svg", anomaly.name()),
        caption: format!("The transactions that show {anomaly}, in the order in which they began."),
        svg: svg.finish(),
    }
}

/// Breaks a text after separators, into lines of at most [`LINE_MAX`] characters.
fn wrap(text: &str, separator: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_inclusive(separator) {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.trim_end().chars().count() <= LINE_MAX => {
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines.iter().map(|line| line.trim_end().to_owned()).collect()
}

fn heading(member: &Member, names: &Names) -> String {
    let result = match member.completion {
        Completion::Ok => "ok",
        Completion::Fail => "fail",
        Completion::Info => "info",
    };
    format!("{} at {}: {result}", lane_name(member, names), names.time(member.interval.invoked))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_broken_beyond_the_limit() {
        let word = "x".repeat(LINE_MAX - 2);
        assert_eq!(wrap(&format!("{word} a b"), " "), [&format!("{word} a"), "b"]);
        assert_eq!(wrap(&format!("{word} ab"), " "), [&word, "ab"]);
    }
}
