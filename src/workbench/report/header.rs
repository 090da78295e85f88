//! The top of a test's page: the verdict and its reasons.

use maud::{Markup, html};

use super::finished::Report;
use super::html::{bullet_list, figure, output_lines};
use super::outcome::{Outcome, Status};
use crate::json::text::beginning;
use crate::workbench::checker::{UNKNOWN_NODE, Verdict};
use crate::workbench::text::format::{counted, printable};
use crate::workbench::verdict::decision::Decision;
use crate::workbench::verdict::gap::NOT_VERIFIED;
use crate::workbench::verdict::line::{Kind, Line, Lines};
use crate::workbench::workload::Picture;
use crate::workbench::world::Failure;

/// Maximum further errors that are visible, and maximum other sentences. The reader can unfold the rest.
const SENTENCES_MAX: usize = 2;

/// Maximum further causes with links.
const CAUSES_MAX: usize = 2;

/// Maximum wrong operations. The list of operations below the timeline contains all of them.
const OFFENDING_MAX: usize = 12;

/// Maximum characters of a request.
const REQUEST_MAX: usize = 48;

/// Whether the header of a test has the first picture of its checker.
pub(super) fn leads_with_picture(report: &Report<'_>) -> bool {
    let Report { results, cut_short, .. } = report;
    let is_complete = cut_short.is_none() && results.failure.is_none();
    is_complete && results.verdict == Verdict::Invalid && results.finding.verdict() == Verdict::Invalid
}

/// Returns the class and the words for the verdict of a test.
pub(super) fn verdict_label(outcome: &Outcome) -> (&'static str, &'static str) {
    let name = outcome.status().name();
    if outcome.task_failure.is_some() {
        ("invalid", "task failed")
    } else if outcome.decision() == Decision::Warned {
        ("unknown", NOT_VERIFIED)
    } else {
        (name, name)
    }
}

pub(super) fn header(report: &Report<'_>, outcome: &Outcome, picture: Option<&Picture>) -> Markup {
    html! {
        header {
            h1 { (outcome.workload.name) " " span.verdict { (verdict_label(outcome).1) } }
            @if let Some(name) = &outcome.submission {
                p.submission { "Submission " strong { (printable(name)) } }
            }
            (summary(report, outcome, picture))
            p.note {
                "Tested: " (printable(report.program))
                @if let Some(task) = &outcome.task { "; task " (printable(task)) }
            }
        }
    }
}

fn summary(report: &Report<'_>, outcome: &Outcome, picture: Option<&Picture>) -> Markup {
    let Outcome { lines, workload, cut_short, task_failure, .. } = outcome;
    let failure = report.results.failure.as_ref().filter(|failure| failure.verdict == report.results.verdict);
    match (outcome.verdict, failure) {
        (Status::Incomplete, _) => html! {
            p {
                "The test was interrupted: " (printable(cut_short.as_deref().unwrap_or_default())) ". "
                "It has no verdict; everything recorded until then is below."
            }
        },
        (Status::Valid, _) => html! {
            @if let Some(reason) = task_failure {
                section.reason {
                    p.lead { strong { "The test fails its task: " (printable(reason)) } }
                    (causes_and_help(lines))
                    (excerpt("The way of this value", &texts(lines, Kind::Hop)))
                }
            } @else if outcome.gaps.is_empty() {
                p { "Every result is correct for " (workload.name) "." }
            } @else {
                section.reason {
                    @for line in outcome.gaps.lines() { p.lead { strong { (printable(&line)) } } }
                    @if outcome.is_passed() {
                        p { "The test is valid, but a wrong node could pass it too." }
                    } @else {
                        p { "The checker found no wrong result, but the test has evidence of a bug, so it does not pass." }
                        @if let Some(help) = outcome.gaps.help() { p { (help) } }
                    }
                }
            }
            (bullet_list(&texts(lines, Kind::Note)))
        },
        (_, Some(failure)) => failure_section(report, failure, lines),
        (verdict, None) => html! {
            @if verdict == Status::Unknown {
                p { "The results do not show whether the nodes are correct for " (workload.name) "." }
            }
            (reason_section(report, lines, picture))
        },
    }
}

fn texts(lines: &Lines, kind: Kind) -> Vec<String> {
    lines.of_kind(kind).map(Line::full).collect()
}

/// Shows why a node ended the test.
fn failure_section(report: &Report<'_>, failure: &Failure, lines: &Lines) -> Markup {
    html! {
        section.failure {
            h2 { (printable(lines.first(Kind::Finding).unwrap_or_default())) }
            p { (printable(&failure.reason)) }
            (causes_and_help(lines))
            @if let Some(line) = &failure.line {
                h3 { "The line" }
                pre { (printable(line)) }
            }

            @for error in &report.results.breaches {
                p { "protocol error of n" (error.node) ": " (printable(&error.reason)) }
                @if let Some(line) = &error.line {
                    pre { (printable(line)) }
                }
            }
            @for note in lines.of_kind(Kind::Note) {
                p { (printable(&note.text)) }
            }

            (excerpt("Last lines of its stderr", &texts(lines, Kind::Stderr)))
            (states(lines))
            (bullet_list(&report.states().notes))
        }
    }
}

/// Shows the finding with its picture, and below them the other evidence and sentences.
fn reason_section(report: &Report<'_>, lines: &Lines, picture: Option<&Picture>) -> Markup {
    let (visible, folded) = split_further(lines);
    html! {
        div.evidence {
            section.reason {
                p.lead { strong { (printable(lines.first(Kind::Finding).unwrap_or_default())) } }
                @if let Some(example) = lines.of_kind(Kind::Example).next() {
                    p.example { (printable(&example.text)) }
                }
                (causes_and_help(lines))
            }
            @if let Some(picture) = picture {
                (figure(picture))
            }
        }
        section.further {
            @for line in lines.of_kind(Kind::FurtherCause).take(CAUSES_MAX) {
                (cause(line))
            }
            (wrong_operations(report))
            (states(lines))
        }
        (bullet_list(&visible))
        @if !folded.is_empty() {
            details {
                summary { (counted(folded.len(), "more observation")) }
                (bullet_list(&folded))
            }
        }
    }
}

/// Returns the visible and the folded sentences. The first errors that show a mistake are visible, and normal errors are not.
fn split_further(lines: &Lines) -> (Vec<String>, Vec<String>) {
    let causes = lines.of_kind(Kind::FurtherCause).skip(CAUSES_MAX);
    let proof = lines.of_kind(Kind::Example).skip(1);
    let (mut visible, mut folded) = (Vec::new(), Vec::new());
    let (mut error_places, mut other_places) = (0..SENTENCES_MAX, 0..SENTENCES_MAX);
    let is_further =
        |line: &&Line| matches!(line.kind, Kind::Note | Kind::Error | Kind::NormalError | Kind::Detail);
    for line in causes.chain(proof).chain(lines.0.iter().filter(is_further)) {
        let place = match line.kind {
            Kind::NormalError => None,
            Kind::Error => error_places.next(),
            _ => other_places.next(),
        };
        if place.is_some() { &mut visible } else { &mut folded }.push(line.full());
    }
    (visible, folded)
}

fn causes_and_help(lines: &Lines) -> Markup {
    html! {
        @for line in lines.of_kind(Kind::Logged) {
            p.why { "note: " (printable(&line.text)) }
        }
        @for line in lines.of_kind(Kind::Mistake) {
            p.why { "why: " (printable(&line.text)) }
        }
        @for line in lines.of_kind(Kind::Cause) {
            (cause(line))
        }
        @for line in lines.of_kind(Kind::Help) {
            p.help { (with_code(&line.full())) }
        }
    }
}

/// A sentence whose parts in backticks are code.
fn with_code(sentence: &str) -> Markup {
    let parts: Vec<_> = sentence.split('`').collect();
    if parts.len().is_multiple_of(2) {
        return html! { (printable(sentence)) };
    }
    html! {
        @for (index, part) in parts.into_iter().enumerate() {
            @if index.is_multiple_of(2) { (printable(part)) } @else { code { (printable(part)) } }
        }
    }
}

fn states(lines: &Lines) -> Markup {
    html! {
        (excerpt("experiment", &texts(lines, Kind::Experiment)))
        (excerpt(lines.first(Kind::Moment).unwrap_or_default(), &texts(lines, Kind::State)))
    }
}

fn excerpt(title: &str, lines: &[String]) -> Markup {
    html! {
        @if !lines.is_empty() {
            h3 { (title) }
            (output_lines(lines))
        }
    }
}

fn cause(line: &Line) -> Markup {
    html! {
        p.why {
            (with_code(&line.full()))
            @for id in line.why.iter().flat_map(|why| &why.messages) {
                " " a href={ "#msg=" (id) } { "message " (id) }
            }
            @for index in line.why.iter().flat_map(|why| &why.operations) {
                " " a href={ "#op=" (index) } { "operation " (index) }
            }
        }
    }
}

fn wrong_operations(report: &Report<'_>) -> Markup {
    let history = report.world.history();
    let offending = report.results.all_offending(history);
    if offending.is_empty() {
        return Markup::default();
    }

    let invocations = offending.iter().filter_map(|&index| Some((index, history.get(index)?)));
    html! {
        p.note {
            "Wrong operations:"
            @for (index, invocation) in invocations.take(OFFENDING_MAX) {
                @let request = invocation.operation.to_string();
                " "
                a href={ "#op=" (index) } {
                    (index) ": " (printable(&beginning(&request, REQUEST_MAX)))
                    @if invocation.node != UNKNOWN_NODE {
                        " at n" (invocation.node)
                    }
                }
            }
        }
    }
}
