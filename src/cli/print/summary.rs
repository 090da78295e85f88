//! Prints the lines of an outcome: a short summary for a terminal, and the full one for a pipe.

use std::path::Path;

use super::screen::{Rank, Screen};
use super::shell::quoted;
use super::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::report::outcome::{Outcome, Status};
use crate::workbench::verdict::line::{Kind, Line, Lines};

/// The label of the command that repeats a test.
pub(in crate::cli) const REPEAT: &str = "repeat with";

/// The label of the path of a page.
pub(in crate::cli) const REPORT: &str = "report";

const STDERR: &str = "last lines of its stderr";

/// Lines of stderr below an error that is already named. In Python they are its frame, its source line and its text.
const TRACE_MAX: usize = 4;

/// Lines of stderr if no error was recognized in them.
const STDERR_MAX: usize = 8;

/// Maximum rows of a finding without an example and a cause, which has all the facts itself.
const ALONE_ROWS_MAX: usize = 10;

/// Maximum rows for the way of a value.
const HOPS_MAX: usize = 4;

/// An outcome, and where to learn more about it.
pub(in crate::cli) struct Summary<'a> {
    pub(in crate::cli) outcome: &'a Outcome,
    /// The folder of the report, unless that is incomplete.
    pub(in crate::cli) folder: Option<&'a Path>,
    /// The command that starts this program.
    pub(in crate::cli) program: &'a str,
    /// Whether the command of the outcome gives the same test again.
    pub(in crate::cli) is_repeatable: bool,
}

impl Summary<'_> {
    /// Adds the short summary to a screen.
    pub(in crate::cli) fn add_to(&self, screen: &mut Screen) {
        let (before, verdict, word) = self.verdict();
        screen.verdict(&before, verdict, &word, "");
        add_lines(screen, &self.outcome.lines);
        if self.outcome.verdict != Status::Valid {
            screen.blank_line(Rank::Detail);
        }

        // Without a next step, only this command leads to the usual causes.
        let meaning =
            if self.outcome.lines.first(Kind::Help).is_some() { Rank::Evidence } else { Rank::Example };
        let ranks = [meaning, Rank::Events, Rank::Always, Rank::Always];
        for (rank, reference) in
            ranks.into_iter().zip([self.meaning(), self.events(), self.repeat(), self.page()])
        {
            if let Some((label, text)) = reference {
                screen.verbatim(rank, label, &text);
            }
        }
    }

    /// Returns the full summary, for pipes and `--verbose`.
    pub(in crate::cli) fn full(&self) -> Text {
        let (before, verdict, word) = self.verdict();
        let mut text = Text::from_verdict(&before, verdict, &word, "");
        text.append(&full_lines(&self.outcome.lines));
        for (label, reference) in
            [self.repeat(), self.meaning(), self.events(), self.page()].into_iter().flatten()
        {
            text.push(format_args!("  {label}: {reference}"));
        }
        text
    }

    fn verdict(&self) -> (String, Verdict, String) {
        let Outcome { verdict, workload, .. } = self.outcome;
        let word =
            if *verdict == Status::Valid { verdict.name().to_owned() } else { verdict.name().to_uppercase() };
        (format!("{}: ", workload.name), verdict.verdict(), word)
    }

    fn meaning(&self) -> Option<(&'static str, String)> {
        Some(meaning(self.program, self.outcome.finding.as_ref()?))
    }

    fn events(&self) -> Option<(&'static str, String)> {
        let Outcome { verdict, failure, wrong_operations, moment, .. } = self.outcome;
        let has_way = moment.as_ref().is_some_and(|moment| moment.is_way);
        if *verdict == Status::Valid && !has_way {
            return None;
        }
        let folder = self.folder?;
        let is_anomaly = *verdict == Status::Invalid && failure.is_none() && !wrong_operations.is_empty();
        let option = if is_anomaly || has_way || !self.outcome.calls.is_empty() { " --moment" } else { "" };
        Some(("events", format!("{} logs {}{option}", self.program, quoted(folder.as_os_str()))))
    }

    fn repeat(&self) -> Option<(&'static str, String)> {
        let command = self.outcome.command.clone();
        Some((REPEAT, command.filter(|_| self.is_repeatable && !self.outcome.is_passed())?))
    }

    fn page(&self) -> Option<(&'static str, String)> {
        Some((REPORT, self.folder?.join("index.html").display().to_string()))
    }
}

/// Returns the label and the command that explains a finding.
pub(in crate::cli) fn meaning(program: &str, finding: &str) -> (&'static str, String) {
    ("meaning", format!("{program} help {finding}"))
}

/// Returns all lines, indented.
pub(in crate::cli) fn full_lines(lines: &Lines) -> Text {
    let mut text = Text::default();
    let mut previous = None;
    for line in &lines.0 {
        if line.kind == Kind::Stderr && previous != Some(Kind::Stderr) {
            text.push(format_args!("  {STDERR}:"));
        }
        match line.kind {
            Kind::Stderr => text.push_output(format_args!("    {}", line.text)),
            Kind::Moment | Kind::Operation => text.push(format_args!("  {}:", line.text)),
            Kind::State | Kind::Hop => text.push(format_args!("    {}", line.text)),
            _ => text.push(format_args!("  {}", line.full())),
        }
        previous = Some(line.kind);
    }
    text
}

fn add_hops(screen: &mut Screen, lines: &Lines) {
    let mut hops: Vec<_> = lines.of_kind(Kind::Hop).map(|hop| format!("  {}", hop.text)).collect();
    if hops.len() > HOPS_MAX {
        let others = hops.split_off(HOPS_MAX - 1).len();
        hops.push(format!("  and {others} more hops, which --verbose lists"));
    }
    screen.group(Rank::Steps, hops, 1);
}

/// Adds the lines of a short summary. Without a finding, they qualify a valid verdict, so none of them is left out.
pub(in crate::cli) fn add_lines(screen: &mut Screen, lines: &Lines) {
    let texts = |kind| lines.of_kind(kind).map(Line::short);
    let Some(finding) = lines.first(Kind::Finding) else {
        texts(Kind::Overview).chain(texts(Kind::Total)).for_each(|total| screen.figure(total));
        texts(Kind::Cause).for_each(|cause| screen.paragraph("why", cause));
        add_hops(screen, lines);
        return texts(Kind::Note).for_each(|note| screen.paragraph("note", note));
    };

    let mut causes = texts(Kind::Mistake).chain(texts(Kind::Cause)).peekable();
    let is_alone = lines.first(Kind::Example).or(causes.peek().copied()).is_none();
    screen.finding(finding, is_alone.then_some(ALONE_ROWS_MAX));
    for (number, example) in texts(Kind::Example).enumerate() {
        screen.example(if number == 0 { Rank::Example } else { Rank::Evidence }, example);
    }
    texts(Kind::Logged).for_each(|error| screen.prose(Rank::Cause, "note", error));
    for (number, cause) in causes.enumerate() {
        screen.prose(if number == 0 { Rank::Cause } else { Rank::Evidence }, "why", cause);
    }

    screen.lists(
        Rank::Calls,
        lines
            .of_operations()
            .map(|operation| (operation[0].short(), operation[1..].iter().map(Line::short).collect())),
    );
    add_hops(screen, lines);
    texts(Kind::Overview).for_each(|total| screen.figure(total));
    // The other lines of an experiment have its first difference, which is often a correct reaction.
    screen.group(Rank::Steps, texts(Kind::Experiment).take(1).map(str::to_owned), 2);
    let stderr: Vec<_> = texts(Kind::Stderr).collect();
    let is_explained = lines.first(Kind::Mistake).or(lines.first(Kind::Logged)).is_some();
    let shown = stderr.len().min(if is_explained { TRACE_MAX } else { STDERR_MAX });
    screen.excerpt(Rank::Evidence, STDERR, &stderr[stderr.len() - shown..]);
    let moment = lines.first(Kind::Moment).unwrap_or_default();
    screen.excerpt(Rank::Detail, moment, &texts(Kind::State).collect::<Vec<_>>());

    texts(Kind::Note).for_each(|note| screen.prose(Rank::Evidence, "note", note));
    texts(Kind::Help).for_each(|help| screen.prose(Rank::Always, "help", help));
}
