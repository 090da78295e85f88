//! The picture of missing elements: a row for each element, and a column for some of the reads.

use std::collections::BTreeSet;

use crate::time::Instant;
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::checker::set_full::{Missing, SetFullResults};
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names};
use crate::workbench::text::svg::{Anchor, FAINT, INK, LINE, Svg, WHITE, WRONG, text_width};
use crate::workbench::workload::contract::Picture;

/// Maximum numbers of elements and reads in a picture. The last element can add up to 8 more reads.
const ROWS_MAX: usize = 12;
const COLUMNS_MAX: usize = 24;

/// For each element, the picture has this many of the first and last reads with it, and as many reads without it.
const AROUND: usize = 2;

// All lengths are in pixels.
const CELL_WIDTH: usize = 56;
const ROW_HEIGHT: usize = 22;
const TITLE_BOTTOM: usize = 21;
const TOP: usize = 52;

/// Colour of an element that a read contains.
const PRESENT: &str = "#bbf7d0";

const TITLE: &str = "which element was missing (red) from which read";

const CAPTION: &str = "A row is an element with the time from which reads must have it; a column is a read with its node and \
                       time. Green: present. Red: missing. Grey: not acknowledged yet. Reads without a change are left out";

/// Draws which elements were missing from which reads; `None` if no element was missing.
pub(crate) fn draw(results: &SetFullResults, history: &[Invocation], names: &Names) -> Option<Picture> {
    let rows: Vec<&Missing> =
        results.lost.listed.iter().chain(&results.stale.listed).take(ROWS_MAX).collect();
    let reads = reads(history, &rows, names);
    let columns = select_reads(&rows, &reads);
    if columns.is_empty() {
        return None;
    }

    let label = |missing: &&Missing| {
        format!("{}, from {} on", names.value(missing.element), names.time(missing.known))
    };
    let labels: Vec<_> = (0..).map(|row| row_top(row) + 15).zip(rows.iter().map(label)).collect();
    let labels_width = labels.iter().map(|(_, label)| text_width(label)).max().unwrap_or(0) + 8;

    let width = (labels_width + CELL_WIDTH * columns.len()).max(text_width(TITLE)) + 16;
    let mut svg = Svg::new(width, row_top(rows.len()) + 12);
    svg.text(8, 16, INK, Anchor::Start, TITLE);

    let wrong = wrong_read(&rows, &reads).map(|index| reads[index].history_index);
    for (column, read) in columns.into_iter().enumerate() {
        let x = labels_width + CELL_WIDTH * column;
        svg.link(read.history_index, |svg| {
            draw_heading(svg, x, read, names);
            for (row, missing) in rows.iter().enumerate() {
                svg.focus_if(row == 0 && Some(read.history_index) == wrong, |svg| {
                    draw_cell(svg, x, row_top(row), read, missing);
                });
            }
        });
    }
    svg.row_labels(labels_width, TITLE_BOTTOM..row_top(rows.len()), &labels);
    Some(Picture { file: "missing.svg".to_owned(), caption: CAPTION.to_owned(), svg: svg.finish() })
}

/// A successful read.
struct Read {
    history_index: usize,
    node: usize,
    invoked: Instant,
    /// The elements of the picture's rows that the read has.
    elements: Vec<i64>,
}

/// Returns the index of the read that the finding about the first element names.
fn wrong_read(rows: &[&Missing], reads: &[Read]) -> Option<usize> {
    let Missing { element, from, .. } = rows.first()?;
    reads.iter().position(|read| {
        (read.node, read.invoked) == (from.node, from.at) && !read.elements.contains(element)
    })
}

/// Returns the reads in the order of their invocations.
fn reads(history: &[Invocation], rows: &[&Missing], names: &Names) -> Vec<Read> {
    let mut reads = Vec::new();
    for (history_index, invocation) in history.iter().enumerate() {
        if invocation.operation.f == "read"
            && let Some(result) = invocation.answer()
        {
            let elements = rows.iter().map(|missing| missing.element);
            reads.push(Read {
                history_index,
                node: invocation.node,
                invoked: invocation.interval.invoked,
                elements: elements.filter(|&element| contains(result, element, names)).collect(),
            });
        }
    }
    reads.sort_by_key(|read| read.invoked);
    reads
}

/// Whether the result of a read has an element, as its number or as the value that the number replaces.
fn contains(result: &Data, element: i64, names: &Names) -> bool {
    let value = names.replaced(element);
    match (result.as_ints(), value) {
        (Some(numbers), None) => numbers.contains(&element),
        _ => result.items().any(|item| item.as_int() == Some(element) || Some(&*item) == value),
    }
}

/// Returns the reads to draw for these elements, in order: the [`wrong_read`], and those of [`AROUND`].
fn select_reads<'a>(rows: &[&Missing], reads: &'a [Read]) -> Vec<&'a Read> {
    let mut selected = BTreeSet::from_iter(wrong_read(rows, reads));
    for missing in rows {
        let first = reads.partition_point(|read| read.invoked <= missing.known);
        let (with, without): (Vec<usize>, Vec<usize>) =
            (first..reads.len()).partition(|&index| reads[index].elements.contains(&missing.element));

        for indices in [with, without] {
            selected.extend(indices.iter().take(AROUND));
            selected.extend(indices.iter().rev().take(AROUND));
        }
        if selected.len() > COLUMNS_MAX {
            break;
        }
    }
    selected.into_iter().take(2 * COLUMNS_MAX).map(|index| &reads[index]).collect()
}

fn draw_heading(svg: &mut Svg, x: usize, read: &Read, names: &Names) {
    let node = if read.node == UNKNOWN_NODE { String::new() } else { format!("n{}", read.node) };
    svg.text(x + CELL_WIDTH / 2, 32, INK, Anchor::Middle, &node);
    svg.text(x + CELL_WIDTH / 2, 45, FAINT, Anchor::Middle, &short_time(read.invoked, names));
}

/// Returns a time that fits into a cell: `1.203`, or `line 48` if the history has no times.
fn short_time(at: Instant, names: &Names) -> String {
    let millis = at.as_micros() / 1_000;
    match usize::try_from(millis).ok().and_then(|event| names.events.get(event)) {
        Some((line, _)) => format!("line {line}"),
        None => format!("{}.{:03}", millis / 1_000, millis % 1_000),
    }
}

fn draw_cell(svg: &mut Svg, x: usize, y: usize, read: &Read, missing: &Missing) {
    let colour = if read.elements.contains(&missing.element) {
        PRESENT
    } else if read.invoked > missing.known {
        WRONG
    } else {
        LINE
    };

    svg.rectangle(x + 1, y + 1, CELL_WIDTH - 2, ROW_HEIGHT - 2, colour);
    if colour == WRONG {
        svg.text(x + CELL_WIDTH / 2, y + 15, WHITE, Anchor::Middle, "missing");
    }
}

const fn row_top(row: usize) -> usize {
    TOP + ROW_HEIGHT * row
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::set_full::TiedAnomalies;
    use crate::workbench::checker::{Completion, Interval, set_full};
    use crate::workbench::history::{Operation, Outcome};

    #[test]
    fn elements_and_times_have_their_names() {
        let mut names = Names::default();
        names.events = vec![(7, None), (9, Some(20))];
        let element = names.number(&"<e>".into(), None);
        let [first, second] =
            [0, 1_000].map(Instant::from_micros).map(|at| Interval { invoked: at, completed: at });

        let add = set_full::Add { element, interval: first, completion: Completion::Ok };
        let results = set_full::check(
            &[add],
            &[set_full::Read { node: 1, interval: second, elements: &[] }],
            &TiedAnomalies::default(),
            |_| None,
        );
        let read = Invocation {
            node: 1,
            ..Invocation::new(
                Operation { f: "read", value: Data::Null },
                second,
                Outcome::Ok(Data::Ints(Vec::new())),
            )
        };

        let svg = draw(&results, &[read], &names).unwrap().svg;
        for text in [">&lt;e&gt;, from line 7 on<", ">line 9<", ">missing<"] {
            assert!(svg.contains(text), "{text} is not in {svg}");
        }
    }

    #[test]
    fn reads_with_names_or_without_a_list_are_drawn() {
        let mut names = Names::default();
        let element = names.number(&"apple".into(), None);
        let at = |micros| Interval {
            invoked: Instant::from_micros(micros),
            completed: Instant::from_micros(micros),
        };
        let add = set_full::Add { element, interval: at(0), completion: Completion::Ok };
        let results = set_full::check(
            &[add],
            &[set_full::Read { node: 1, interval: at(3), elements: &[] }],
            &TiedAnomalies::default(),
            |_| None,
        );

        let answers = [Data::list(["apple".into(), 5.into()]), Data::list(["pear".into()]), Data::Null];
        let history: Vec<_> = (1..)
            .zip(answers)
            .map(|(micros, answer)| Invocation {
                node: 1,
                ..Invocation::new(Operation { f: "read", value: Data::Null }, at(micros), Outcome::Ok(answer))
            })
            .collect();

        let svg = draw(&results, &history, &names).unwrap().svg;
        assert_eq!([PRESENT, ">missing<"].map(|text| svg.matches(text).count()), [1, 2], "{svg}");
    }
}
