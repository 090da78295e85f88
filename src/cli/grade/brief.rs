//! A grade on a terminal: the summary of each failed task, and then a table of all tasks.

use super::output::verdict_word;
use crate::cli::print::screen::Screen;
use crate::cli::print::summary::{REPEAT, REPORT, add_summary};
use crate::cli::print::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::grade::table::Graded;
use crate::workbench::verdict::line::Kind;

/// The tasks of one program that have ended.
pub(super) struct Brief {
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
        Self { table: screen, room, printed: 0, first_help: None }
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
            self.table.paragraph("note", &note);
        }
        if graded.is_passed() {
            return Text::default();
        }

        let [mut screen, mut heading, mut references] = [(); 3].map(|()| self.table.blank());
        let seed = graded.seeds.last().map(|seed| format!(", seed {seed}")).unwrap_or_default();
        heading.verdict(&format!("{name}{seed}: "), verdict, word, "");
        if let Some(hint) = graded.hint() {
            references.paragraph("hint", hint);
        }
        if let Some(command) = &graded.command {
            references.verbatim(REPEAT, command);
        }
        if let Some(report) = &graded.report {
            references.verbatim(REPORT, &report.display().to_string());
        }
        references.line("");
        add_summary(&mut screen, &heading, &lines, &references);

        self.printed += screen.height();
        let advice = lines.first(Kind::Help).or(graded.hint()).map(str::to_owned);
        self.first_help = self.first_help.take().or_else(|| Some((name.clone(), advice?)));
        screen.finish()
    }

    /// Returns the table. Repeats the first next step below it, if the summaries do not fit on the last screen.
    pub(super) fn finish(mut self) -> Text {
        if let Some((name, help)) = self.first_help.filter(|_| self.printed > self.room) {
            self.table.paragraph("help", &format!("{name}: {help}"));
        }
        self.table.finish()
    }
}
