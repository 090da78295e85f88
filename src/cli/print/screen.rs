//! Text for a terminal. Prose is wrapped at the width of the terminal, and a command stays one line.

use std::io;

use rustix::termios::tcgetwinsize;

use crate::cli::print::text::Text;
use crate::cli::print::wrap::{shortened, width, wrap};
use crate::workbench::checker::Verdict;
use crate::workbench::text::format::printable;

/// The size of a terminal that reports none. A terminal with fewer rows scrolls.
const COLUMNS: usize = 80;
const ROWS: usize = 24;

/// In a narrower terminal, the labels would leave no room for their texts.
const COLUMNS_MIN: usize = 40;

/// The indentation below a verdict.
const INDENT: usize = 2;

/// The further indentation of the rows that continue an item of a list.
const HANGING_INDENT: usize = 4;

#[derive(Clone)]
pub(in crate::cli) struct Screen {
    columns: usize,
    rows: usize,
    text: Text,
    /// The rows that the text takes.
    height: usize,
}

impl Screen {
    /// Returns `None` if stdout is not a terminal, or if the user asked for the full text.
    pub(in crate::cli) fn of_stdout(is_verbose: bool) -> Option<Self> {
        if is_verbose {
            return None;
        }
        let size = tcgetwinsize(io::stdout()).ok()?;
        Some(Self::new(size.ws_col.into(), size.ws_row.into()))
    }

    pub(super) fn new(columns: usize, rows: usize) -> Self {
        let columns = if columns == 0 { COLUMNS } else { columns.max(COLUMNS_MIN) };
        // The last row is for the prompt of the shell.
        Self { columns, rows: rows.max(ROWS) - 1, text: Text::default(), height: 0 }
    }

    /// Returns a screen of the usual width, for prose in a pipe.
    pub(in crate::cli) fn of_pipe() -> Self {
        Self::new(COLUMNS, ROWS)
    }

    /// Returns a screen that breaks no line, for a pipe.
    pub(in crate::cli) fn unlimited() -> Self {
        Self::new(usize::MAX, usize::MAX)
    }

    /// Returns a screen of the same size without text.
    pub(in crate::cli) fn blank(&self) -> Self {
        Self { text: Text::default(), height: 0, ..*self }
    }

    pub(in crate::cli) const fn columns(&self) -> usize {
        self.columns
    }

    pub(in crate::cli) const fn rows(&self) -> usize {
        self.rows
    }

    /// The number of rows that the text takes.
    pub(in crate::cli) const fn height(&self) -> usize {
        self.height
    }

    /// Returns the rows that a line takes if the terminal continues it in the next row.
    pub(in crate::cli) fn height_of(&self, line: &str) -> usize {
        self.rows_of(width(line))
    }

    fn rows_of(&self, width: usize) -> usize {
        width.div_ceil(self.columns).max(1)
    }

    /// Adds a line with a word in the colour of a verdict.
    pub(in crate::cli) fn verdict(&mut self, before: &str, verdict: Verdict, word: &str, after: &str) {
        self.height += self.height_of(&printable(&[before, word, after].concat()));
        self.text.append(&Text::from_verdict(before, verdict, word, after));
    }

    /// Like [`verdict`](Self::verdict), but shortens `after` to the end of the row.
    pub(in crate::cli) fn table_row(&mut self, before: &str, verdict: Verdict, word: &str, after: &str) {
        let room = self.columns.saturating_sub(width(before) + width(word));
        self.verdict(before, verdict, word, &shortened(&printable(after), room));
    }

    /// Adds a line that keeps its indentation.
    pub(in crate::cli) fn line(&mut self, line: &str) {
        self.push_indented(0, line, 0);
    }

    /// Adds a line of a list below a verdict. It keeps its indentation, and its further rows have more.
    pub(in crate::cli) fn item(&mut self, line: &str) {
        self.push_indented(INDENT, line, HANGING_INDENT);
    }

    /// Adds a paragraph below a verdict. The label, such as `why`, can be empty.
    pub(in crate::cli) fn paragraph(&mut self, label: &str, text: &str) {
        let label = with_colon(label);
        self.push_wrapped(INDENT, &label, text, INDENT + width(&label));
    }

    /// Adds a paragraph below the finding.
    pub(in crate::cli) fn example(&mut self, text: &str) {
        self.push_wrapped(2 * INDENT, "", text, 2 * INDENT);
    }

    /// Adds a command, a path or a line of a node as one line, so that it can be copied.
    pub(in crate::cli) fn verbatim(&mut self, label: &str, line: &str) {
        self.push(INDENT, &with_colon(label), &printable(line));
    }

    /// Adds a line below a verdict. A first word with a colon is its label.
    pub(in crate::cli) fn figure(&mut self, line: &str) {
        match line.split_once(": ") {
            Some((label, text)) if !label.contains(' ') => self.paragraph(label, text),
            _ => self.push_indented(INDENT, line, 0),
        }
    }

    pub(in crate::cli) fn append(&mut self, other: &Self) {
        self.text.append(&other.text);
        self.height += other.height;
    }

    pub(in crate::cli) fn finish(self) -> Text {
        self.text
    }

    /// The spaces and tabs at the start of the line add to `indent`.
    fn push_indented(&mut self, indent: usize, line: &str, hanging: usize) {
        let line = line.replace('\t', "    ");
        let text = line.trim_start_matches(' ');
        let indent = (indent + line.len() - text.len()).min(COLUMNS_MIN / 2);
        self.push_wrapped(indent, "", text, indent + hanging);
    }

    /// The rows after the first one begin at `margin`.
    fn push_wrapped(&mut self, indent: usize, label: &str, text: &str, margin: usize) {
        let text = printable(text);
        let first = wrap(&text, self.columns.saturating_sub(indent + width(label)))[0];
        self.push(indent, label, first);
        if let Some(rest) = text.get(first.len() + 1..) {
            for row in wrap(rest, self.columns.saturating_sub(margin)) {
                self.push(margin, "", row);
            }
        }
    }

    fn push(&mut self, indent: usize, label: &str, text: &str) {
        self.height += self.rows_of(indent + width(label) + width(text));
        self.text.push_labelled(indent, label, text);
    }
}

fn with_colon(label: &str) -> String {
    if label.is_empty() { String::new() } else { format!("{label}: ") }
}
