//! The top of a test's page: the verdict and its reasons.

use maud::{Markup, html};

use super::finished::Report;
use super::html::{bullet_list, output_lines};
use crate::json::text::beginning;
use crate::workbench::checker::{UNKNOWN_NODE, Verdict};
use crate::workbench::text::format::{printable, thousands};
use crate::workbench::verdict::why::Why;
use crate::workbench::world::Failure;

/// Maximum sentences that are visible for an invalid test. The reader can unfold the others.
const SENTENCES_MAX: usize = 8;

/// Maximum causes with links.
const CAUSES_MAX: usize = 3;

/// Maximum wrong operations. The list of operations below the timeline contains all of them.
const OFFENDING_MAX: usize = 12;

/// Maximum characters of a request.
const REQUEST_MAX: usize = 48;

pub(super) fn header(report: &Report<'_>) -> Markup {
    html! {
        header {
            h1 { (report.world.workload().name()) " " span.verdict { (report.verdict()) } }
            p { "Tested: " (printable(report.program)) }
            (summary(report))
        }
    }
}

fn summary(report: &Report<'_>) -> Markup {
    if let Some(reason) = report.cut_short {
        return html! {
            p {
                "The test was interrupted: " (printable(reason)) ". "
                "It has no verdict; everything recorded until then is below."
            }
        };
    }
    if let Some(failure) = &report.results.failure {
        return failure_section(report, failure);
    }

    let workload = report.world.workload().name();
    let sentence = match report.results.verdict {
        Verdict::Invalid => return reason_section(report),
        Verdict::Valid => format!("Every result is correct for {workload}."),
        Verdict::Unknown => format!("The results do not show whether the nodes are correct for {workload}."),
    };
    html! {
        p { (sentence) }
        (bullet_list(&report.explain()))
    }
}

/// Shows why a node ended the test.
fn failure_section(report: &Report<'_>, failure: &Failure) -> Markup {
    html! {
        section.failure {
            h2 { "n" (failure.node) " ended the test after " (report.results.names.time(failure.at)) }
            p { (printable(&failure.reason)) }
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
        }
    }
}

/// Shows the most important error, its causes, the wrong operations, and all other sentences.
fn reason_section(report: &Report<'_>) -> Markup {
    let causes = &report.results.why;
    let mut sentences = report.explain_with(&[]).into_iter();
    let first = sentences.next().unwrap_or_else(|| "The results are wrong.".to_owned());

    // The causes without links come first in the list.
    let others: Vec<String> = causes.iter().skip(CAUSES_MAX).map(Why::line).chain(sentences).collect();
    let (visible, folded) = others.split_at(others.len().min(SENTENCES_MAX));

    html! {
        section.reason {
            (lead(&first))
            @for why in causes.iter().take(CAUSES_MAX) {
                (cause(why))
            }
            (wrong_operations(report))
        }
        (bullet_list(visible))
        @if !folded.is_empty() {
            details {
                summary { (thousands(folded.len())) " more" }
                (bullet_list(folded))
            }
        }
    }
}

/// A sentence whose first clause is bold.
fn lead(sentence: &str) -> Markup {
    let clause_end = sentence.find("; ").map_or(sentence.len(), |semicolon| semicolon + 1);
    let (clause, rest) = sentence.split_at(clause_end);
    html! {
        p.lead { strong { (printable(clause)) } (printable(rest)) }
    }
}

fn cause(why: &Why) -> Markup {
    html! {
        p.why {
            (printable(&why.line()))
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
