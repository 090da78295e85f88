//! Prints the lines of an outcome: a short summary for a terminal, and the full one for a pipe.

use std::path::Path;

use super::screen::Screen;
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

/// Rows that a command can print after a summary: the last line, the failure of a task, or a total.
const FOLLOWING_ROWS: usize = 4;

/// An outcome, and where to learn more about it.
pub(in crate::cli) struct Summary<'a> {
    pub(in crate::cli) outcome: &'a Outcome,
    /// The folder of the report, unless that is incomplete.
    pub(in crate::cli) folder: Option<&'a Path>,
    /// The command that starts this program.
    pub(in crate::cli) program: &'a str,
    /// Whether `test --last` without further flags repeats the test.
    pub(in crate::cli) is_last_failure: bool,
}

impl Summary<'_> {
    /// Adds the short summary to a screen.
    pub(in crate::cli) fn add_to(&self, screen: &mut Screen) {
        let (before, verdict, word) = self.verdict();
        let mut heading = screen.blank();
        heading.verdict(&before, verdict, &word, "");

        let mut repeat = self.repeat();
        if let Some((_, command)) = &mut repeat
            && self.is_last_failure
        {
            *command = format!("{} test --last", self.program);
        }
        let mut references = screen.blank();
        if self.outcome.status() != Status::Valid {
            references.line("");
        }
        for (label, text) in [self.meaning(), self.events(), repeat, self.page()].into_iter().flatten() {
            references.verbatim(label, &text);
        }
        add_summary(screen, &heading, &self.outcome.lines, &references);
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
        let (verdict, workload) = (self.outcome.status(), &self.outcome.workload);
        let word =
            if verdict == Status::Valid { verdict.name().to_owned() } else { verdict.name().to_uppercase() };
        (format!("{}: ", workload.name), verdict.verdict(), word)
    }

    fn meaning(&self) -> Option<(&'static str, String)> {
        Some(meaning(self.program, self.outcome.finding.as_ref()?))
    }

    fn events(&self) -> Option<(&'static str, String)> {
        let Outcome { verdict, failure, wrong_operations, moment, .. } = self.outcome;
        let has_path = moment.as_ref().is_some_and(|moment| moment.is_path);
        if self.outcome.status() == Status::Valid && !has_path {
            return None;
        }
        let folder = self.folder?;
        let is_anomaly = *verdict == Status::Invalid && failure.is_none() && !wrong_operations.is_empty();
        let option = if is_anomaly || has_path || !self.outcome.calls.is_empty() { " --moment" } else { "" };
        Some(("events", format!("{} logs {}{option}", self.program, quoted(folder.as_os_str()))))
    }

    fn repeat(&self) -> Option<(&'static str, String)> {
        let command = self.outcome.short_command.as_ref().or(self.outcome.command.as_ref()).cloned();
        Some((REPEAT, command.filter(|_| !self.outcome.is_passed())?))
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

/// Adds a short summary: the evidence, and then the `verdict`, the finding, the next step and the `references`.
///
/// The explanation follows the finding. If it would move the verdict off the last screen, it begins the evidence instead.
pub(in crate::cli) fn add_summary(screen: &mut Screen, verdict: &Screen, lines: &Lines, references: &Screen) {
    let Some(finding) = lines.first(Kind::Finding) else {
        screen.append(verdict);
        add_remarks(screen, lines);
        add_operations(screen, lines);
        return screen.append(references);
    };

    let mut explanation = screen.blank();
    add_explanation(&mut explanation, lines);
    let conclusion_with = |explanation: &Screen| {
        let mut conclusion = verdict.clone();
        conclusion.paragraph("", finding);
        conclusion.append(explanation);
        short_texts(lines, Kind::Help).for_each(|help| conclusion.paragraph("help", help));
        conclusion.append(references);
        conclusion
    };

    let mut evidence = screen.blank();
    let mut conclusion = conclusion_with(&explanation);
    if explanation.height() > 0 && conclusion.height() + FOLLOWING_ROWS > screen.rows() {
        evidence.paragraph("", finding);
        evidence.append(&explanation);
        conclusion = conclusion_with(&screen.blank());
    }
    add_evidence(&mut evidence, lines);
    screen.append(&evidence);
    screen.append(&conclusion);
}

fn short_texts(lines: &Lines, kind: Kind) -> impl Iterator<Item = &str> {
    lines.of_kind(kind).map(Line::short)
}

/// Adds the lines that qualify a valid verdict.
fn add_remarks(screen: &mut Screen, lines: &Lines) {
    let texts = |kind| short_texts(lines, kind);
    texts(Kind::Overview).chain(texts(Kind::Total)).for_each(|total| screen.figure(total));
    texts(Kind::Cause).for_each(|cause| screen.paragraph("why", cause));
    texts(Kind::Hop).for_each(|hop| screen.item(&format!("  {hop}")));
    texts(Kind::Note).for_each(|note| screen.paragraph("note", note));
}

/// Adds the examples of a finding, its causes and its notes.
fn add_explanation(screen: &mut Screen, lines: &Lines) {
    let texts = |kind| short_texts(lines, kind);
    texts(Kind::Example).for_each(|example| screen.example(example));
    texts(Kind::Logged).for_each(|error| screen.paragraph("note", error));
    texts(Kind::Mistake).chain(texts(Kind::Cause)).for_each(|cause| screen.paragraph("why", cause));
    texts(Kind::Hop).for_each(|hop| screen.item(&format!("  {hop}")));
    texts(Kind::Overview).for_each(|total| screen.figure(total));
    // The other lines of an experiment have its first difference, which is often a correct reaction.
    texts(Kind::Experiment).take(1).for_each(|result| screen.paragraph("", result));
    texts(Kind::Note).for_each(|note| screen.paragraph("note", note));
}

/// Adds the states of the nodes, the stderr of a failed node, and the messages of operations, those of the wrong one last.
fn add_evidence(screen: &mut Screen, lines: &Lines) {
    let texts = |kind| short_texts(lines, kind);
    texts(Kind::Moment).for_each(|moment| screen.item(&format!("{moment}:")));
    texts(Kind::State).for_each(|state| screen.item(&format!("  {state}")));

    if lines.first(Kind::Stderr).is_some() {
        screen.item(&format!("{STDERR}:"));
    }
    texts(Kind::Stderr).for_each(|line| screen.verbatim("", &format!("  {}", line.replace('\t', "    "))));
    add_operations(screen, lines);
}

fn add_operations(screen: &mut Screen, lines: &Lines) {
    let mut operations: Vec<_> = lines.of_operations().collect();
    operations.sort_by_key(|operation| operation[0].is_wrong);
    for operation in operations {
        screen.item(&format!("{}:", operation[0].short()));
        operation[1..].iter().for_each(|call| screen.item(call.short()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(lines: &Lines) -> Vec<String> {
        let mut screen = Screen::new(80, 24);
        let (mut verdict, mut references) = (screen.blank(), screen.blank());
        verdict.verdict("echo: ", Verdict::Invalid, "INVALID", "");
        references.verbatim(REPEAT, &"--flag ".repeat(20));
        add_summary(&mut screen, &verdict, lines, &references);

        let text = String::from_utf8(screen.finish().as_bytes().to_vec()).unwrap();
        anstream::adapter::strip_str(&text).to_string().lines().map(str::to_owned).collect()
    }

    #[test]
    fn texts_of_any_length_stay_whole_and_leave_the_verdict_on_the_last_screen() {
        for word in ["word ", "x", "値", "`a b` ", "\n\u{1b}[2J "] {
            let long = word.repeat(2_000) + "end";
            let mut lines = Lines::default();
            lines.add(Kind::Finding, ["the finding"]);
            for kind in [Kind::Example, Kind::Cause, Kind::Note, Kind::Stderr] {
                lines.add(kind, [&long; 9]);
            }

            let rows = rows(&lines);
            assert_eq!(rows.iter().filter(|row| row.ends_with("end")).count(), 36);
            let command = format!("  repeat with: {}", "--flag ".repeat(20));
            assert_eq!(rows[rows.len() - 3..], ["echo: INVALID", "  the finding", &command]);
        }
    }

    #[test]
    fn the_wrong_operation_is_directly_above_the_verdict() {
        let mut lines = Lines::default();
        lines.add(Kind::Finding, ["the finding"]);
        lines.add(Kind::Cause, ["a\tcause"]);
        for (title, is_wrong) in [("wrong", true), ("later", false)] {
            lines.0.push(Line::of_operation(title.to_owned(), is_wrong));
            lines.add(Kind::Call, ["  call"]);
        }
        let expected = [
            "  later:",
            "    call",
            "  wrong:",
            "    call",
            "echo: INVALID",
            "  the finding",
            r"  why: a\tcause",
        ];
        assert_eq!(rows(&lines)[..7], expected);
    }
}
