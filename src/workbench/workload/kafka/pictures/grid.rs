//! The picture of a broken key: a row for each operation, and a column for each offset.

use std::collections::{BTreeMap, BTreeSet};

use crate::time::Instant;
use crate::workbench::checker::kafka::{Action, History, KafkaResults, Key, LogOperation, Message};
use crate::workbench::history::Names;
use crate::workbench::text::chart::{COLOURS, SERIES_MAX};
use crate::workbench::text::svg::{Anchor, FAINT, FOCUS, INK, Svg, WHITE};
use crate::workbench::workload::contract::Picture;

/// Maximum number of keys with a picture.
const GRIDS_MAX: usize = 8;

/// Maximum numbers of offsets and operations in a grid.
const COLUMNS_MAX: usize = 32;
const ROWS_MAX: usize = 48;

// All lengths are in pixels.
const CELL_WIDTH: usize = 44;
const ROW_HEIGHT: usize = 20;
const LABELS_WIDTH: usize = 236;
const TITLE_BOTTOM: usize = 22;
const TOP: usize = 44;

const SEND_COLOUR: &str = "#dbeafe";
const POLL_COLOUR: &str = "#dcfce7";
const BROKEN_OFFSET_COLOUR: &str = "#fee2e2";

pub(super) fn broken_keys(history: &History, results: &KafkaResults, names: &Names) -> Vec<Picture> {
    let mut pictures = Vec::new();
    let mut stems = BTreeSet::new();
    for (index, &(key, offset)) in results.broken.iter().take(GRIDS_MAX).enumerate() {
        let name = history.key_name(key);
        let stem = file_stem(name);
        // Keys may differ only in characters that file names cannot have.
        let is_unique = stems.insert(stem.clone());
        let file = if is_unique { format!("log-{stem}.svg") } else { format!("log-{index}-{stem}.svg") };

        let Some(grid) = Grid::new(history, key, offset) else { continue };
        let caption = format!(
            "Key {name}: a row for each operation, a column for each offset; w is a send, r a poll. If an offset has several \
             messages, each has its own colour"
        );
        pictures.push(Picture { file, caption, svg: grid.draw(names) });
    }
    pictures
}

pub(super) fn client_name(process: u64, names: &Names) -> String {
    names.client(usize::try_from(process).unwrap_or(usize::MAX))
}

/// The operations around an offset of a key.
struct Grid<'a> {
    history: &'a History,
    key: Key,
    columns: Vec<Column>,
    /// The column of the broken offset.
    broken_column: Option<usize>,
    rows: Vec<Row<'a>>,
    omitted_rows: usize,
}

struct Column {
    offset: i64,
    /// All messages that operations saw at the offset.
    messages: BTreeSet<Message>,
}

struct Row<'a> {
    operation: &'a LogOperation,
    cells: Vec<Cell>,
}

struct Cell {
    column: usize,
    message: Message,
}

impl<'a> Grid<'a> {
    /// Returns `None` if no operation has an offset of the key.
    fn new(history: &'a History, key: Key, broken_offset: Option<i64>) -> Option<Self> {
        let columns = columns(history, key, broken_offset);
        if columns.is_empty() {
            return None;
        }
        let broken_column = broken_offset.and_then(|offset| find_column(&columns, offset));

        let mut rows = rows(history, key, &columns);
        let omitted_rows = rows.len().saturating_sub(ROWS_MAX);
        limit_rows(&mut rows, broken_column);
        Some(Self { history, key, columns, broken_column, rows, omitted_rows })
    }

    fn draw(&self, names: &Names) -> String {
        let note_rows = self.omitted_rows.min(1);
        let height = row_top(self.rows.len() + note_rows) + 8;
        let mut svg = Svg::new(column_x(self.columns.len()) + 8, height);

        svg.text(8, 16, INK, Anchor::Start, &format!("key {}", self.history.key_name(self.key)));
        for (index, column) in self.columns.iter().enumerate() {
            let x = column_x(index);
            if self.broken_column == Some(index) {
                svg.element("g").class(FOCUS).children(|svg| {
                    svg.rectangle(x, TITLE_BOTTOM, CELL_WIDTH, height - 26, BROKEN_OFFSET_COLOUR);
                });
            }
            svg.text(x + CELL_WIDTH / 2, 36, FAINT, Anchor::Middle, &shortened(&column.offset.to_string()));
        }

        let wrong = self.wrong_cell();
        let mut labels = Vec::new();
        for (index, row) in self.rows.iter().enumerate() {
            let y = row_top(index);
            for cell in &row.cells {
                svg.focus_if(wrong == Some((index, cell.column)), |svg| {
                    self.draw_cell(svg, y, cell, row.is_send());
                });
            }
            labels.push((y + 14, row.label(names)));
        }
        svg.row_labels(LABELS_WIDTH, TITLE_BOTTOM..row_top(self.rows.len()), &labels);

        if self.omitted_rows > 0 {
            let note = format!("{} more operations are not shown", self.omitted_rows);
            svg.text(8, row_top(self.rows.len()) + 14, FAINT, Anchor::Start, &note);
        }
        svg.finish()
    }

    /// Returns the row and the column of the first cell with a second message at the broken offset, or else of its first cell.
    fn wrong_cell(&self) -> Option<(usize, usize)> {
        let column = self.broken_column?;
        let mut cells = self.rows.iter().enumerate().filter_map(|(index, row)| {
            Some((index, row.cells.iter().find(|cell| cell.column == column)?.message))
        });
        let first = cells.next()?;
        let (row, _) = cells.find(|&(_, message)| message != first.1).unwrap_or(first);
        Some((row, column))
    }

    fn draw_cell(&self, svg: &mut Svg, y: usize, cell: &Cell, is_send: bool) {
        let messages = &self.columns[cell.column].messages;
        let (fill, ink) = if messages.len() > 1 {
            let rank = messages.range(..cell.message).count();
            (COLOURS[rank.min(SERIES_MAX)], WHITE)
        } else if is_send {
            (SEND_COLOUR, INK)
        } else {
            (POLL_COLOUR, INK)
        };
        let letter = if is_send { 'w' } else { 'r' };
        let text = format!("{letter} {}", shortened(&self.history.value(cell.message)));

        let x = column_x(cell.column);
        svg.rectangle(x + 1, y + 1, CELL_WIDTH - 2, ROW_HEIGHT - 2, fill);
        svg.text(x + CELL_WIDTH / 2, y + 14, ink, Anchor::Middle, &text);
    }
}

impl Row<'_> {
    const fn is_send(&self) -> bool {
        matches!(self.operation.action, Action::Send { .. })
    }

    const fn completed(&self) -> Instant {
        self.operation.interval.completed
    }

    /// Whether the row is a send, or a poll that returned the broken offset.
    fn is_important(&self, broken_column: Option<usize>) -> bool {
        self.is_send() || self.cells.iter().any(|cell| Some(cell.column) == broken_column)
    }

    fn label(&self, names: &Names) -> String {
        let time = names.time(self.completed());
        let client = client_name(self.operation.process, names);
        let kind = if self.is_send() { "send" } else { "poll" };
        match self.operation.node {
            Some(node) => format!("{time}  {client} at n{node}: {kind}"),
            None => format!("{time}  {client}: {kind}"),
        }
    }
}

/// Returns the offsets around the broken one, or the first offsets.
fn columns(history: &History, key: Key, broken_offset: Option<i64>) -> Vec<Column> {
    let mut by_offset: BTreeMap<i64, BTreeSet<Message>> = BTreeMap::new();
    for operation in history.operations() {
        for (offset, message) in log_entries(history, &operation.action, key) {
            by_offset.entry(offset).or_default().insert(message);
        }
    }

    let centre = broken_offset.map_or(0, |offset| by_offset.range(..offset).count());
    let last_start = by_offset.len().saturating_sub(COLUMNS_MAX);
    let start = centre.saturating_sub(COLUMNS_MAX / 2).min(last_start);
    by_offset
        .into_iter()
        .skip(start)
        .take(COLUMNS_MAX)
        .map(|(offset, messages)| Column { offset, messages })
        .collect()
}

fn find_column(columns: &[Column], offset: i64) -> Option<usize> {
    columns.binary_search_by_key(&offset, |column| column.offset).ok()
}

/// Returns the operations that have a cell in these columns, in the order of their completion.
fn rows<'a>(history: &'a History, key: Key, columns: &[Column]) -> Vec<Row<'a>> {
    let mut rows = Vec::new();
    for operation in history.operations() {
        let cells: Vec<_> = log_entries(history, &operation.action, key)
            .into_iter()
            .filter_map(|(offset, message)| Some(Cell { column: find_column(columns, offset)?, message }))
            .collect();
        if !cells.is_empty() {
            rows.push(Row { operation, cells });
        }
    }
    rows.sort_by_key(Row::completed);
    rows
}

/// Keeps at most [`ROWS_MAX`] rows: first the important ones, then the earliest others.
fn limit_rows(rows: &mut Vec<Row<'_>>, broken_column: Option<usize>) {
    let important = rows.iter().filter(|row| row.is_important(broken_column)).count();
    let others_max = ROWS_MAX.saturating_sub(important);

    let mut others = 0;
    rows.retain(|row| {
        if row.is_important(broken_column) {
            return true;
        }
        others += 1;
        others <= others_max
    });
    rows.truncate(ROWS_MAX);
}

/// The offsets of a key in an operation, and their messages.
fn log_entries(history: &History, action: &Action, key: Key) -> Vec<(i64, Message)> {
    match action {
        Action::Send { message, offset: Some(offset) } if history.key_of(*message) == key => {
            vec![(*offset, *message)]
        }
        Action::Poll { lists, .. } => {
            let lists = lists.iter().filter(|(polled_key, _)| *polled_key == key);
            lists.flat_map(|(_, entries)| entries.iter().copied()).collect()
        }
        _ => Vec::new(),
    }
}

const fn column_x(column: usize) -> usize {
    LABELS_WIDTH + CELL_WIDTH * column
}

const fn row_top(row: usize) -> usize {
    TOP + ROW_HEIGHT * row
}

/// Shortens a value to the width of a cell. A long number keeps its last digits, because similar numbers differ there.
fn shortened(value: &str) -> String {
    const LENGTH_MAX: usize = 6;
    const KEPT: usize = LENGTH_MAX - 1;

    if value.chars().count() <= LENGTH_MAX {
        value.to_owned()
    } else if value.bytes().all(|byte| byte.is_ascii_digit()) {
        format!("…{}", &value[value.len() - KEPT..])
    } else {
        format!("{}…", value.chars().take(KEPT).collect::<String>())
    }
}

/// Converts a key to a part of a file name.
fn file_stem(key: &str) -> String {
    key.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).take(40).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_number_keeps_its_end_and_a_long_text_its_beginning() {
        assert_eq!(["123456", "1234567", "äbcdefg"].map(shortened), ["123456", "…34567", "äbcde…"]);
    }
}
