//! Text for the terminal. All its lines are escaped, so values of users and nodes cannot add lines or change the terminal.

use std::fmt::{Display, Write as _};

use anstyle::{AnsiColor, Style};

use crate::workbench::checker::Verdict;
use crate::workbench::text::format::{printable, printable_with_tabs};

/// Whole lines, whose only control characters are their line breaks, tabs and the colours of verdicts and labels.
#[derive(Clone, Default)]
pub(in crate::cli) struct Text(String);

impl Text {
    pub(in crate::cli) fn from_line(line: impl Display) -> Self {
        Self::from_iter([line])
    }

    /// Creates a text of one line, which has a word in the colour of a verdict.
    pub(in crate::cli) fn from_verdict(before: &str, verdict: Verdict, word: &str, after: &str) -> Self {
        let colour = match verdict {
            Verdict::Valid => AnsiColor::Green,
            Verdict::Invalid => AnsiColor::Red,
            Verdict::Unknown => AnsiColor::Yellow,
        };
        let style = colour.on_default().bold();
        let [before, word, after] = [before, word, after].map(printable);
        Self(format!("{before}{style}{word}{style:#}{after}\n"))
    }

    /// Appends a line.
    pub(in crate::cli) fn push(&mut self, line: impl Display) {
        let _ = writeln!(self.0, "{}", printable(&line.to_string()));
    }

    /// Appends an indented line that starts with a coloured label, such as `why: `. The label can be empty.
    pub(in crate::cli) fn push_labelled(&mut self, indent: usize, label: &str, rest: &str) {
        let style = if label.is_empty() { Style::new() } else { AnsiColor::Cyan.on_default() };
        let [label, rest] = [label, rest].map(printable);
        let _ = writeln!(self.0, "{:indent$}{style}{label}{style:#}{rest}", "");
    }

    pub(in crate::cli) fn append(&mut self, other: &Self) {
        self.0 += &other.0;
    }

    /// Appends a line that a node wrote. Its tabs are kept, because they indent stack traces.
    pub(in crate::cli) fn push_output(&mut self, line: impl Display) {
        let _ = writeln!(self.0, "{}", printable_with_tabs(&line.to_string()));
    }

    pub(in crate::cli) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

impl<L: Display> FromIterator<L> for Text {
    fn from_iter<I: IntoIterator<Item = L>>(lines: I) -> Self {
        let mut text = Self::default();
        for line in lines {
            text.push(line);
        }
        text
    }
}
