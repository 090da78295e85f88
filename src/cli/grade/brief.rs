//! A grade on a terminal: the summary of each failed task, and then a table of all tasks.

use super::output::verdict_word;
use crate::cli::print::screen::{Rank, Screen};
use crate::cli::print::summary::{REPEAT, REPORT, add_lines};
use crate::cli::print::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::grade::table::Graded;
use crate::workbench::verdict::line::Kind;

/// Rows of a summary, also if a long table then moves it off the screen.
const ROWS_MIN: usize = 16;

/// The tasks of one program that have ended.
pub(super) struct Brief {
    empty: Screen,
    table: Screen,
    /// Rows that the table and the total leave on the screen.
    room: usize,
    /// Rows of the summaries so far.
    printed: usize,
    /// The first task that is not passed, and its next step.
    first_help: Option<(String, String)>,
}

impl Brief {
    pub(super) fn new(screen: Screen, tasks: usize) -> Self {
        let room = screen.rows().saturating_sub(tasks + 1);
        let empty = screen.clone().with_rows(room.max(ROWS_MIN));
        Self { empty, table: screen, room, printed: 0, first_help: None }
    }

    /// Adds a task to the table. Returns its summary, or no lines if it is passed.
    pub(super) fn add(&mut self, graded: &Graded<'_>) -> Text {
        let (verdict, word) = verdict_word(graded);
        let name = &graded.task.name;
        let lines = graded.lines();
        // The reason of a conversation starts with its messages, which say little in one row.
        let finding =
            lines.first(Kind::Finding).filter(|_| verdict == Verdict::Unknown || !graded.seeds.is_empty());
        let remark = finding.unwrap_or(&graded.task.about);
        self.table.table_row("  ", verdict, &format!("{word:5}"), &format!("  {name:14}  {remark}"));
        if let Some(note) = graded.note() {
            self.table.prose(Rank::Always, "note", &note);
        }
        if graded.is_passed() {
            return Text::default();
        }

        let mut screen = self.empty.clone();
        let seed = graded.seeds.last().map(|seed| format!(", seed {seed}")).unwrap_or_default();
        screen.verdict(&format!("{name}{seed}: "), verdict, word, "");
        add_lines(&mut screen, &lines);
        let help = lines.first(Kind::Help);
        if let Some(hint) = graded.hint() {
            screen.prose(Rank::Always, "hint", hint);
        }
        if let Some(command) = &graded.command {
            screen.verbatim(Rank::Always, REPEAT, command);
        }
        if let Some(report) = &graded.report {
            screen.verbatim(Rank::Always, REPORT, &report.display().to_string());
        }
        screen.blank_line(Rank::Always);

        self.printed += screen.height();
        let advice = help.or(graded.hint()).map(str::to_owned);
        self.first_help = self.first_help.take().or_else(|| Some((name.clone(), advice?)));
        screen.finish()
    }

    /// Returns the table. Repeats the first next step below it, if the table moves that step off the screen.
    pub(super) fn finish(mut self) -> Text {
        if let Some((name, help)) = self.first_help.filter(|_| self.printed > self.room) {
            self.table.prose(Rank::Always, "help", &format!("{name}: {help}"));
        }
        self.table.finish()
    }
}
