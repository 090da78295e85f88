//! The top of a test's page: the verdict and its reasons.

use maud::{Markup, html};

use super::finished::Report;
use super::html::{bullet_list, figure, output_lines};
use crate::json::text::beginning;
use crate::workbench::checker::{UNKNOWN_NODE, Verdict};
use crate::workbench::events::states::States;
use crate::workbench::text::format::{counted, printable};
use crate::workbench::verdict::Results;
use crate::workbench::verdict::diagnostic::Diagnostic;
use crate::workbench::verdict::why::Why;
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

pub(super) fn header(report: &Report<'_>, picture: Option<&Picture>) -> Markup {
    html! {
        header {
            h1 { (report.world.workload().name()) " " span.verdict { (report.verdict()) } }
            (summary(report, picture))
            p.note { "Tested: " (printable(report.program)) }
        }
    }
}

fn summary(report: &Report<'_>, picture: Option<&Picture>) -> Markup {
    if let Some(reason) = report.cut_short {
        return html! {
            p {
                "The test was interrupted: " (printable(reason)) ". "
                "It has no verdict; everything recorded until then is below."
            }
        };
    }

    let workload = report.world.workload().name();
    let Some(diagnostic) = report.diagnostic() else {
        return html! {
            p { "Every result is correct for " (workload) "." }
            (bullet_list(&report.explain()))
            (states(report))
        };
    };
    if let Some(failure) = &report.results.failure
        && failure.verdict == report.results.verdict
    {
        return failure_section(report, failure, &diagnostic);
    }
    html! {
        @if report.results.verdict == Verdict::Unknown {
            p { "The results do not show whether the nodes are correct for " (workload) "." }
        }
        (reason_section(report, &diagnostic, picture))
    }
}

/// Shows why a node ended the test.
fn failure_section(report: &Report<'_>, failure: &Failure, diagnostic: &Diagnostic) -> Markup {
    html! {
        section.failure {
            h2 { (printable(&diagnostic.finding)) }
            p { (printable(&failure.reason)) }
            (causes_and_help(report, diagnostic))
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
            @for hint in report.hints {
                p { (printable(hint)) }
            }

            @if !report.last_words.is_empty() {
                h3 { "Last lines of its stderr" }
                (output_lines(report.last_words))
            }
            (states(report))
        }
    }
}

/// Shows the diagnostic with its picture, and below them the other evidence and sentences.
fn reason_section(report: &Report<'_>, diagnostic: &Diagnostic, picture: Option<&Picture>) -> Markup {
    let Diagnostic { finding, example, logged, causes: shown_causes, .. } = diagnostic;
    let is_new = |sentence: &String| {
        ![finding]
            .into_iter()
            .chain(example.first())
            .chain(logged)
            .chain(shown_causes)
            .any(|shown| shown == sentence)
    };
    let causes: Vec<_> = report.results.why.iter().filter(|why| is_new(&why.sentence)).collect();
    let (linked, unlinked) = causes.split_at(causes.len().min(CAUSES_MAX));
    let sentences = report.explain_with(&[]).into_iter().filter(is_new);
    let (visible, folded) = split_further(report, unlinked.iter().map(|why| why.line()).chain(sentences));

    html! {
        div.evidence {
            section.reason {
                p.lead { strong { (printable(finding)) } }
                @if let Some(sentence) = example.first() {
                    p.example { (printable(sentence)) }
                }
                (causes_and_help(report, diagnostic))
            }
            @if let Some(picture) = picture {
                (figure(picture))
            }
        }
        section.further {
            @for why in linked {
                (cause(why))
            }
            (wrong_operations(report))
            (states(report))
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
fn split_further(report: &Report<'_>, sentences: impl Iterator<Item = String>) -> (Vec<String>, Vec<String>) {
    let Results { errors, logged, .. } = report.results;
    let (mut visible, mut folded) = (Vec::new(), Vec::new());
    let (mut error_places, mut other_places) = (0..SENTENCES_MAX, 0..SENTENCES_MAX);
    for sentence in sentences {
        let place = match errors.iter().find(|line| line.sentence == sentence) {
            Some(line) if !line.is_suspicious => None,
            None if !logged.others.contains(&sentence) => other_places.next(),
            _ => error_places.next(),
        };
        if place.is_some() { &mut visible } else { &mut folded }.push(sentence);
    }
    (visible, folded)
}

fn causes_and_help(report: &Report<'_>, diagnostic: &Diagnostic) -> Markup {
    html! {
        @if let Some(sentence) = &diagnostic.logged {
            p.why { "note: " (printable(sentence)) }
        }
        @for sentence in &diagnostic.causes {
            @if let Some(why) = report.results.why.iter().find(|why| why.sentence == *sentence) {
                (cause(why))
            } @else {
                p.why { "why: " (printable(sentence)) }
            }
        }
        @if let Some(help) = &diagnostic.help {
            p.help { "help: " (with_code(help)) }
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

fn states(report: &Report<'_>) -> Markup {
    let States { title, lines, notes, .. } = report.states();
    html! {
        @if !report.results.experiment.is_empty() {
            h3 { "experiment" }
            (output_lines(&report.results.experiment))
        }
        @if !lines.is_empty() {
            h3 { (title) }
            (output_lines(&lines))
        }
        (bullet_list(&notes))
    }
}

fn cause(why: &Why) -> Markup {
    html! {
        p.why {
            (with_code(&why.line()))
            @for id in &why.messages {
                " " a href={ "#msg=" (id) } { "message " (id) }
            }
            @for index in &why.operations {
                " " a href={ "#op=" (index) } { "operation " (index) }
            }
        }
    }
}

fn wrong_operations(report: &Report<'_>) -> Markup {
    let history = report.world.history();
    let offending = report.results.offending(history);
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
