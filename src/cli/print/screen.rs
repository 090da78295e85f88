//! A summary that fits a terminal. Its parts get rows in the order of their ranks, until the screen is full.
//!
//! The verdict, the finding, `help:`, `repeat with:` and `report:` always stay, and a command is never cut. So only a command
//! that fills much of the screen can move the verdict off it.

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

/// Rows that lists can take before the next ranks have theirs.
const LISTS_ROWS_MAX: usize = 8;

/// A shortened list has at least its title, one line from each end, and the number of the others.
const LIST_ROWS_MIN: usize = 4;

/// How much a reader needs a part, the most needed first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::cli) enum Rank {
    /// Shown also if the screen is full.
    Always,
    Cause,
    Steps,
    Events,
    Example,
    Calls,
    Evidence,
    Detail,
}

impl Rank {
    /// Rows that a paragraph can take before the next ranks have theirs.
    const fn rows_max(self) -> usize {
        if matches!(self, Self::Cause) { 5 } else { 3 }
    }
}

#[derive(Clone)]
pub(in crate::cli) struct Screen {
    columns: usize,
    rows: usize,
    parts: Vec<(Rank, Part)>,
}

#[derive(Clone)]
enum Part {
    /// Is shortened to the rows that are left. It exceeds `rows_max` only with rows that no other part needs.
    Prose { paragraph: Paragraph, rows_max: usize },
    /// Is shown whole or not at all.
    Whole(Rows),
    /// Lists that each begin with a title. They share the rows that are left, and the longest ones lose their middle.
    Lists(Vec<Vec<String>>),
}

#[derive(Clone)]
struct Paragraph {
    indent: usize,
    /// Such as `why: `. Can be empty.
    label: String,
    text: String,
}

/// Lines, and the number of rows that they take in the terminal.
#[derive(Clone, Default)]
struct Rows {
    text: Text,
    count: usize,
}

impl Paragraph {
    fn new(indent: usize, label: &str, text: &str) -> Self {
        let label = if label.is_empty() { String::new() } else { format!("{label}: ") };
        Self { indent, label, text: printable(text).into_owned() }
    }

    /// Creates a paragraph without a label. The spaces and tabs at the start of the line add to `indent`.
    fn of_line(indent: usize, line: &str) -> Self {
        let line = line.replace('\t', "    ");
        let text = line.trim_start_matches(' ');
        Self::new((indent + line.len() - text.len()).min(COLUMNS_MIN / 2), "", text)
    }

    /// Wraps the text below its first word, in at most `rows_max` rows.
    fn rows(&self, columns: usize, rows_max: usize) -> Rows {
        let margin = self.indent + width(&self.label);
        let room = columns.saturating_sub(margin);
        let count =
            |text: &str| wrap(text, room).iter().map(|line| rows_of(margin + width(line), columns)).sum();
        let text = shortened(&self.text, rows_max.saturating_mul(columns), |text| count(text) <= rows_max);

        let mut rows = Rows { text: Text::default(), count: count(&text) };
        for (number, line) in wrap(&text, room).into_iter().enumerate() {
            let (indent, label) = if number == 0 { (self.indent, &*self.label) } else { (margin, "") };
            rows.text.push_labelled(indent, label, line);
        }
        rows
    }
}

/// Returns the rows that a line takes if the terminal continues it in the next row.
fn rows_of(width: usize, columns: usize) -> usize {
    width.div_ceil(columns).max(1)
}

impl Screen {
    /// Returns `None` if stdout is not a terminal, or if the user asked for the full text.
    pub(in crate::cli) fn of_stdout(is_verbose: bool) -> Option<Self> {
        let size = tcgetwinsize(io::stdout()).ok().filter(|_| !is_verbose)?;
        Some(Self::new(size.ws_col.into(), size.ws_row.into()))
    }

    fn new(columns: usize, rows: usize) -> Self {
        let columns = if columns == 0 { COLUMNS } else { columns.max(COLUMNS_MIN) };
        // The last row is for the prompt of the shell.
        Self { columns, rows: rows.max(ROWS) - 1, parts: Vec::new() }
    }

    /// Returns a screen that breaks no line, for a pipe.
    pub(in crate::cli) fn unlimited() -> Self {
        Self::new(usize::MAX, usize::MAX)
    }

    pub(in crate::cli) const fn columns(&self) -> usize {
        self.columns
    }

    pub(in crate::cli) const fn rows(&self) -> usize {
        self.rows
    }

    /// Returns the rows that a line takes.
    pub(in crate::cli) fn height_of(&self, line: &str) -> usize {
        rows_of(width(line), self.columns)
    }

    /// Returns the screen with this number of rows for its parts.
    pub(in crate::cli) fn with_rows(self, rows: usize) -> Self {
        Self { rows, ..self }
    }

    /// Adds a line with a word in the colour of a verdict.
    pub(in crate::cli) fn verdict(&mut self, before: &str, verdict: Verdict, word: &str, after: &str) {
        let count = rows_of(width(&printable(&[before, word, after].concat())), self.columns);
        let text = Text::from_verdict(before, verdict, word, after);
        self.parts.push((Rank::Always, Part::Whole(Rows { text, count })));
    }

    /// Like [`verdict`](Self::verdict), but shortens `after` to the end of the row.
    pub(in crate::cli) fn table_row(&mut self, before: &str, verdict: Verdict, word: &str, after: &str) {
        let room = self.columns.saturating_sub(width(before) + width(word));
        self.verdict(before, verdict, word, &shortened(&printable(after), room, |text| width(text) <= room));
    }

    /// Adds a line that is always shown in full. It keeps its indentation.
    pub(in crate::cli) fn line(&mut self, line: &str) {
        let rows = Paragraph::of_line(0, line).rows(self.columns, usize::MAX);
        self.parts.push((Rank::Always, Part::Whole(rows)));
    }

    pub(in crate::cli) fn blank_line(&mut self, rank: Rank) {
        self.parts.push((rank, Part::Whole(Rows { text: Text::from_line(""), count: 1 })));
    }

    /// Adds a paragraph that is always shown in full.
    pub(in crate::cli) fn paragraph(&mut self, label: &str, text: &str) {
        let paragraph = Paragraph::new(INDENT, label, text);
        self.parts.push((Rank::Always, Part::Prose { paragraph, rows_max: usize::MAX }));
    }

    /// Adds a paragraph of a few rows.
    pub(in crate::cli) fn prose(&mut self, rank: Rank, label: &str, text: &str) {
        let paragraph = Paragraph::new(INDENT, label, text);
        self.parts.push((rank, Part::Prose { paragraph, rows_max: rank.rows_max() }));
    }

    /// Adds a command or a path as one line, so that it can be copied.
    pub(in crate::cli) fn verbatim(&mut self, rank: Rank, label: &str, line: &str) {
        let Paragraph { indent, label, text: line } = Paragraph::new(INDENT, label, line);
        let mut text = Text::default();
        text.push_labelled(indent, &label, &line);
        let count = rows_of(indent + width(&label) + width(&line), self.columns);
        self.parts.push((rank, Part::Whole(Rows { text, count })));
    }

    /// Adds lines that are shown together or not at all. Each keeps its indentation, and has at most `rows_max` rows.
    pub(in crate::cli) fn group(
        &mut self,
        rank: Rank,
        lines: impl IntoIterator<Item = String>,
        rows_max: usize,
    ) {
        let mut rows = Rows::default();
        for line in lines {
            let next = Paragraph::of_line(INDENT, &line).rows(self.columns, rows_max);
            rows.text.append(&next.text);
            rows.count += next.count;
        }
        self.parts.push((rank, Part::Whole(rows)));
    }

    /// Adds a title, and below it lines of a node, each in one row.
    pub(in crate::cli) fn excerpt(&mut self, rank: Rank, title: &str, lines: &[&str]) {
        if !lines.is_empty() {
            let lines = lines.iter().map(|line| format!("  {line}"));
            self.group(rank, [format!("{title}:")].into_iter().chain(lines), 1);
        }
    }

    /// Adds titles, each with lines of one row.
    pub(in crate::cli) fn lists<'a>(
        &mut self,
        rank: Rank,
        lists: impl Iterator<Item = (&'a str, Vec<&'a str>)>,
    ) {
        let lists = lists.map(|(title, lines)| {
            [format!("{title}:")].into_iter().chain(lines.into_iter().map(str::to_owned)).collect()
        });
        self.parts.push((rank, Part::Lists(lists.collect())));
    }

    /// Fits lists into these rows. If even their shortest forms do not fit, the last lists are left out.
    fn rows_of_lists(&self, mut lists: &[Vec<String>], room: usize) -> Rows {
        let height = |lists: &[Vec<String>], share: usize| {
            lists.iter().map(|list| list.len().min(share)).sum::<usize>()
        };
        while height(lists, LIST_ROWS_MIN) > room {
            lists = &lists[..lists.len() - 1];
        }
        let longest = lists.iter().map(Vec::len).max().unwrap_or(0);
        let share =
            (LIST_ROWS_MIN..=longest).rfind(|&share| height(lists, share) <= room).unwrap_or(LIST_ROWS_MIN);

        let mut rows = Rows::default();
        for mut list in lists.iter().cloned() {
            if list.len() > share {
                let start = (share / 3).max(2);
                let omitted = list.len() - share + 1;
                list.splice(start..start + omitted, [format!("  … {omitted} more lines")]);
            }
            for line in list {
                let next = Paragraph::of_line(INDENT, &line).rows(self.columns, 1);
                rows.text.append(&next.text);
                rows.count += next.count;
            }
        }
        rows
    }

    /// Adds what is wrong. `rows_max` replaces the usual rows of a paragraph.
    pub(in crate::cli) fn finding(&mut self, text: &str, rows_max: Option<usize>) {
        let rows_max = rows_max.unwrap_or(Rank::Always.rows_max());
        self.parts
            .push((Rank::Always, Part::Prose { paragraph: Paragraph::new(INDENT, "", text), rows_max }));
    }

    /// Adds a paragraph below the finding.
    pub(in crate::cli) fn example(&mut self, rank: Rank, text: &str) {
        let paragraph = Paragraph::new(INDENT + 2, "", text);
        self.parts.push((rank, Part::Prose { paragraph, rows_max: rank.rows_max() }));
    }

    /// Adds a line that is always shown in full. A first word with a colon is its label.
    pub(in crate::cli) fn figure(&mut self, line: &str) {
        match line.split_once(": ").filter(|(label, _)| !label.contains(' ')) {
            Some((label, text)) => self.paragraph(label, text),
            None => self.line(&format!("  {line}")),
        }
    }

    pub(in crate::cli) fn finish(&self) -> Text {
        join(&self.lay_out())
    }

    /// Returns the number of rows of the finished text.
    pub(in crate::cli) fn height(&self) -> usize {
        self.lay_out().iter().map(|rows| rows.count).sum()
    }

    /// Returns the rows of each part.
    fn lay_out(&self) -> Vec<Rows> {
        let mut order: Vec<_> = self.parts.iter().enumerate().collect();
        order.sort_by_key(|(_, (rank, _))| *rank);

        let mut shown = vec![Rows::default(); self.parts.len()];
        let mut left = self.rows;
        for &(index, (rank, part)) in &order {
            let room = if *rank == Rank::Always { usize::MAX } else { left };
            shown[index] = match part {
                Part::Prose { paragraph, rows_max } if room > 0 => {
                    paragraph.rows(self.columns, room.min(*rows_max))
                }
                Part::Whole(rows) if rows.count <= room => rows.clone(),
                Part::Lists(lists) => self.rows_of_lists(lists, room.min(LISTS_ROWS_MAX)),
                Part::Prose { .. } | Part::Whole(_) => continue,
            };
            left = left.saturating_sub(shown[index].count);
        }

        for (index, (_, part)) in order {
            let room = left.saturating_add(shown[index].count);
            shown[index] = match part {
                _ if left == 0 => break,
                Part::Prose { paragraph, .. } => paragraph.rows(self.columns, room),
                Part::Lists(lists) => self.rows_of_lists(lists, room),
                Part::Whole(_) => continue,
            };
            left = room.saturating_sub(shown[index].count);
        }
        shown
    }
}

fn join(parts: &[Rows]) -> Text {
    let mut text = Text::default();
    for rows in parts {
        text.append(&rows.text);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::print::summary::add_lines;
    use crate::workbench::verdict::line::{Kind, Lines};

    fn lines(screen: &Screen) -> Vec<String> {
        let text = String::from_utf8(screen.finish().as_bytes().to_vec()).unwrap();
        anstream::adapter::strip_str(&text).to_string().lines().map(str::to_owned).collect()
    }

    #[test]
    fn texts_of_any_length_fit_and_commands_stay_whole() {
        let command = format!("messenger test {}", "--fault 'kill n1 at 1s' ".repeat(10));
        for word in ["word ", "x", "値", "`a b` ", "\n\u{1b}[2J "] {
            let long = word.repeat(2_000);
            let mut lines = Lines::default();
            lines.add(Kind::Finding, [&long]);
            lines.add(Kind::Help, [&long]);
            for kind in [Kind::Example, Kind::Cause, Kind::Note, Kind::Stderr] {
                lines.add(kind, [&long; 9]);
            }
            let mut screen = Screen::new(80, 24);
            screen.verdict("echo: ", Verdict::Invalid, "INVALID", "");
            add_lines(&mut screen, &lines);
            screen.verbatim(Rank::Always, "repeat with", &command);

            let lines = self::lines(&screen);
            assert_eq!(lines.iter().map(|line| rows_of(width(line), 80)).sum::<usize>(), 23, "{lines:#?}");
            for start in ["echo: INVALID", "  why: ", "  help: ", &format!("  repeat with: {command}")] {
                assert!(lines.iter().any(|line| line.starts_with(start)), "{start} is not in {lines:#?}");
            }
        }
    }

    #[test]
    fn the_longest_list_loses_its_middle() {
        let mut screen = Screen::new(40, 24);
        screen.lists(Rank::Calls, [("a", vec!["1"]), ("b", vec!["1", "2", "3", "4", "5", "6"])].into_iter());
        let with_rows = |rows| lines(&screen.clone().with_rows(rows)).concat();
        assert_eq!(with_rows(9), "  a:  1  b:  1  2  3  4  5  6");
        assert_eq!(with_rows(7), "  a:  1  b:  1    … 3 more lines  5  6");
        assert_eq!(with_rows(5), "  a:  1");
        assert_eq!(with_rows(1), "");
    }

    #[test]
    fn a_text_is_cut_only_if_the_screen_is_full() {
        let mut screen = Screen::new(40, 24);
        screen.prose(Rank::Example, "", &format!("{}end", "word ".repeat(50)));
        assert!(lines(&screen).concat().ends_with("end"));
        assert!(lines(&screen.with_rows(5))[4].ends_with('…'));
    }

    #[test]
    fn a_full_screen_drops_the_lowest_rank_and_keeps_the_order() {
        let mut screen = Screen::new(40, 24).with_rows(3);
        screen.prose(Rank::Detail, "note", "dropped");
        screen.prose(Rank::Cause, "why", "a cause that is too long for a single row");
        screen.prose(Rank::Always, "help", "a\tstep");
        assert_eq!(
            lines(&screen),
            ["  why: a cause that is too long for a", "       single row", r"  help: a\tstep"]
        );
    }
}
