//! The picture of missing elements: a row for each element, and a column for some of the reads.

use std::collections::BTreeSet;

use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::checker::set_full::{Missing, SetFullResults};
use crate::workbench::history::Invocation;
use crate::workbench::history::Names;
use crate::workbench::history::data::Data;
use crate::workbench::text::drawing::{FAINT, INK, LINE, WRONG, end_link, link, open, rectangle, text};
use crate::workbench::text::format::Seconds;
use crate::workbench::workload::contract::Picture;

/// Maximum numbers of elements and reads in a picture. The last element can add up to 8 more reads.
const ROWS_MAX: usize = 12;
const COLUMNS_MAX: usize = 24;

/// For each element, the picture has this many of the first and last reads with it, and as many reads without it.
const AROUND: usize = 2;

// All lengths are in pixels.
const LABELS: usize = 150;
const CELL: usize = 44;
const ROW: usize = 22;
const TOP: usize = 52;

const SHOWN: &str = "#bbf7d0";

/// Draws which elements were missing from which reads; `None` if no element was missing.
pub fn draw(report: &SetFullResults, history: &[Invocation], _names: &Names) -> Option<Picture> {
    let rows: Vec<&Missing> = report.lost.listed.iter().chain(&report.stale.listed).take(ROWS_MAX).collect();
    let reads = history.iter().enumerate();
    let mut reads: Vec<(usize, &Invocation, &[i64])> =
        reads.filter_map(|(place, of)| Some((place, of, of.answer().and_then(Data::as_ints)?))).collect();
    reads.sort_by_cached_key(|(_, of, _)| of.interval.invoked);
    let columns = columns(&rows, &reads);
    if columns.is_empty() {
        return None;
    }
    let (width, height) = (LABELS + CELL * columns.len() + 16, TOP + ROW * rows.len() + 12);
    let mut svg = open(width.max(420), height);
    text(&mut svg, 8, 16, INK, "start", "which element was missing (red) from which read");
    for (row, missing) in rows.iter().enumerate() {
        let label = format!("{}, from {} on", missing.element, Seconds(missing.known));
        text(&mut svg, LABELS - 8, TOP + ROW * row + 15, INK, "end", &label);
    }
    for (column, &read) in columns.iter().enumerate() {
        let (place, of, elements) = reads[read];
        let x = LABELS + CELL * column;
        link(&mut svg, Some(place));
        let node = if of.node == UNKNOWN_NODE { String::new() } else { format!("n{}", of.node) };
        text(&mut svg, x + CELL / 2, 32, INK, "middle", &node);
        let at = Seconds(of.interval.invoked).to_string();
        text(&mut svg, x + CELL / 2, 45, FAINT, "middle", at.trim_end_matches(" s"));
        for (row, missing) in rows.iter().enumerate() {
            let y = TOP + ROW * row;
            let is_missing = !elements.contains(&missing.element);
            let is_wrong = is_missing && of.interval.invoked > missing.known;
            let colour = if is_wrong {
                WRONG
            } else if is_missing {
                LINE
            } else {
                SHOWN
            };
            rectangle(&mut svg, x + 1, y + 1, CELL - 2, ROW - 2, colour);
            if is_wrong {
                text(&mut svg, x + CELL / 2, y + 15, "#ffffff", "middle", "none");
            }
        }
        end_link(&mut svg, Some(place));
    }
    Some(Picture {
        file: "missing.svg".to_owned(),
        caption: "A row is an element with the time from which reads must have it; a column is a read with its node and time. \
                  Green: present. Red: missing. Grey: not acknowledged yet. Reads without a change are left out"
            .to_owned(),
        svg: svg + "</svg>",
    })
}

/// The reads to draw for these elements, as indexes into `reads`, in order. See [`AROUND`].
fn columns(rows: &[&Missing], reads: &[(usize, &Invocation, &[i64])]) -> Vec<usize> {
    let mut columns = BTreeSet::new();
    for missing in rows {
        let known = reads.partition_point(|(_, of, _)| of.interval.invoked <= missing.known);
        let (shown, lacking): (Vec<usize>, Vec<usize>) =
            (known..reads.len()).partition(|read| reads[*read].2.contains(&missing.element));
        for side in [&shown, &lacking] {
            columns.extend(side.iter().take(AROUND).chain(side.iter().rev().take(AROUND)));
        }
        if columns.len() > COLUMNS_MAX {
            break;
        }
    }
    columns.into_iter().take(2 * COLUMNS_MAX).collect()
}
