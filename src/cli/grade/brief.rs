//! A grade on a terminal: the diagnostic of each failed task, and then a table of all tasks.

use super::output::verdict_word;
use crate::cli::print::brief::add_stderr;
use crate::cli::print::screen::{Rank, Screen};
use crate::cli::print::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::grade::table::Graded;
use crate::workbench::verdict::diagnostic::Diagnostic;

/// Rows of a diagnostic, also if a long table then moves it off the screen.
const ROWS_MIN: usize = 16;

/// The tasks of one program that have ended.
pub(super) struct Brief {
    empty: Screen,
    table: Screen,
    /// Rows that the table and the total leave on the screen.
    room: usize,
    /// Rows of the diagnostics so far.
    printed: usize,
    /// The first task that is not passed, and its next step.
    first_help: Option<(String, String)>,
    /// The hints of a built-in suite repeat the next step of the usual finding.
    is_built_in: bool,
}

impl Brief {
    pub(super) fn new(screen: Screen, tasks: usize, is_built_in: bool) -> Self {
        let room = screen.rows().saturating_sub(tasks + 1);
        let empty = screen.clone().with_rows(room.max(ROWS_MIN));
        Self { empty, table: screen, room, printed: 0, first_help: None, is_built_in }
    }

    /// Adds a task to the table. Returns its diagnostic, or no lines if it is passed.
    pub(super) fn add(&mut self, graded: &Graded<'_>) -> Text {
        let (verdict, word) = verdict_word(graded);
        let name = &graded.task.name;
        let diagnostic = diagnostic(graded);
        // The reason of a conversation starts with its messages, which say little in one row.
        let of_test = diagnostic.as_ref().filter(|_| verdict == Verdict::Unknown || !graded.seeds.is_empty());
        let remark = of_test.map_or(&graded.task.about, |diagnostic| &diagnostic.finding);
        self.table.table_row("  ", verdict, &format!("{word:5}"), &format!("  {name:14}  {remark}"));
        let Some(diagnostic) = diagnostic else { return Text::default() };

        let mut screen = self.empty.clone();
        let seed = graded.seeds.last().map(|seed| format!(", seed {seed}")).unwrap_or_default();
        screen.verdict(&format!("{name}{seed}: "), verdict, word, "");
        screen.diagnostic(&diagnostic, |screen| {
            add_stderr(screen, &graded.stderr, !diagnostic.causes.is_empty());
        });
        match graded.hint() {
            Some(hint) if diagnostic.help.is_none() => screen.prose(Rank::Always, "hint", hint),
            Some(hint) if !self.is_built_in => screen.prose(Rank::Evidence, "hint", hint),
            _ => {}
        }
        if let Some(command) = &graded.command {
            screen.verbatim(Rank::Always, "repeat with", command);
        }
        if let Some(report) = &graded.report {
            screen.verbatim(Rank::Always, "report", &report.display().to_string());
        }
        screen.blank_line(Rank::Always);

        self.printed += screen.height();
        let advice = diagnostic.help.or_else(|| graded.hint().map(str::to_owned));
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

/// Returns the diagnostic of the task's last test, or else one for its conversation, limit or error.
fn diagnostic(graded: &Graded<'_>) -> Option<Diagnostic> {
    let reason = graded.reason()?;
    Some(graded.diagnostic.clone().unwrap_or_else(|| Diagnostic::new(reason.to_owned())))
}
