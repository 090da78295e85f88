//! A table of grades as a page with links to the reports.

use std::path::Path;

use maud::{DOCTYPE, Markup, html};

use super::Mismatch;
use super::table::{Graded, Row, Table};
use crate::workbench::report::filter::{filtered, tags};
use crate::workbench::report::html::{head, output_lines, row_heading};
use crate::workbench::text::format::printable;
use crate::workbench::text::url::url_path;
use crate::workbench::verdict::gap::NOT_VERIFIED;

const STYLE: &str = "
main.grades { --verdict: var(--faint); max-width: 90rem; }
.grades th, .grades td { padding: 0.3rem 0.5rem; }
.grades thead th { white-space: normal; vertical-align: bottom; }
.grades .pass a, .grades .pass { color: var(--valid); }
.grades .fail a, .grades .fail { color: var(--invalid); font-weight: 600; }
.grades .error a, .grades .error { color: var(--unknown); font-weight: 600; }
.grades h2, .grades p { overflow-wrap: anywhere; }
.grades .line { display: block; white-space: pre-wrap; font-size: 0.85rem; }
.grades section p { margin: 0.3rem 0; }
";

/// Returns the page for the folder `store`, which contains the reports.
pub(crate) fn page(table: &Table<'_>, store: &Path) -> String {
    let mut rows: Vec<_> = table.rows.iter().enumerate().collect();
    rows.sort_by_cached_key(|(_, row)| row.name.to_lowercase());

    let page = html! {
        (DOCTYPE)
        html lang="en" {
            (head("Grades", STYLE))
            body {
                main.grades {
                    nav { a #list-link href="index.html" { "All grades" } }
                    h1 { "Grades" }
                    p { (printable(table.about.trim_end())) }
                    p.note {
                        "The highest possible grade is " (table.points_max().to_string())
                        ". A result links to its report, and a name to its failures and gaps."
                    }
                    (filtered(&grades(table, &rows, store), rows.len(), "submission", "a name, or failed"))
                    @for &(number, row) in &rows {
                        @if has_remarks(row) { (remarks(number, row, store)) }
                    }
                }
            }
        }
        "\n"
    };
    page.into_string()
}

fn grades(table: &Table<'_>, rows: &[(usize, &Row<'_>)], store: &Path) -> Markup {
    let passed = |column: usize| table.rows.iter().filter(|row| row.tasks[column].is_passed()).count();
    html! {
        table {
            thead {
                tr {
                    th { "submission" }
                    th { "points" }
                    @for task in &table.tasks { th title=(printable(&task.about)) { (printable(&task.name)) } }
                }
            }
            tbody {
                @for &(number, row) in rows { (grade(number, row, store)) "\n" }
            }
            tfoot {
                tr.note {
                    th { "passed by" }
                    td {}
                    @for column in 0..table.tasks.len() { td { (passed(column)) } }
                }
            }
        }
    }
}

fn has_remarks(row: &Row<'_>) -> bool {
    row.tasks.iter().any(|graded| !graded.is_passed() || !graded.gaps.is_empty())
}

fn grade(number: usize, row: &Row<'_>, store: &Path) -> Markup {
    let details = has_remarks(row).then(|| format!("row-{number}"));
    let remarks = details.as_ref().map(|id| format!("#{id}"));
    let failures = || row.tasks.iter().filter(|graded| !graded.is_passed());
    let seeds = failures().filter_map(|graded| graded.seeds.last().copied());
    html! {
        tr data-tags=(tags(failures().next().is_none(), None, seeds)) data-details=[details] {
            (row_heading(&row.name, remarks.as_deref()))
            td { (row.points().to_string()) }
            @for graded in &row.tasks {
                @let target = report_link(graded, store).or_else(|| graded.reason().and(remarks.clone()));
                td class=(graded.word()) {
                    a href=[target] { (graded.word()) }
                    @if !graded.gaps.is_empty() { " " span.note { (NOT_VERIFIED) } }
                }
            }
        }
    }
}

fn remarks(number: usize, row: &Row<'_>, store: &Path) -> Markup {
    html! {
        section id={ "row-" (number) } {
            h2 { (printable(&row.name)) }
            @for graded in &row.tasks {
                @for line in graded.gaps.lines() {
                    p { a href=[report_link(graded, store)] { (printable(&graded.task.name)) } " " (printable(&line)) }
                }
                @if let Some(reason) = graded.reason() {
                    p {
                        a class=(graded.word()) href=[report_link(graded, store)] { (printable(&graded.task.name)) }
                        " " (reason_lines(graded, reason))
                    }
                    @for line in graded.lines_after_reason() { p { (printable(&line)) } }
                    @if !graded.stderr().is_empty() { (output_lines(graded.stderr())) }
                }
            }
        }
    }
}

/// Shows a reason. The expected and the found line of a conversation stand one above the other.
fn reason_lines(graded: &Graded<'_>, reason: &str) -> Markup {
    let Some(mismatch @ Mismatch { context, lines: Some((expected, found)), .. }) = &graded.mismatch else {
        return html! { (printable(reason)) };
    };
    html! {
        (printable(context))
        code.line { "expected " (printable(expected)) }
        code.line { "found    " (printable(found)) (printable(&mismatch.describe_stderr())) }
    }
}

/// Returns the address of a report, relative to the store. The name of a submission can have any bytes.
fn report_link(graded: &Graded<'_>, store: &Path) -> Option<String> {
    let path = graded.report.as_ref()?.strip_prefix(store).ok()?;
    Some(url_path(path))
}

/// Returns the links to reports in the cells of a page whose tasks did not pass, row by row.
#[cfg(feature = "cli")]
pub(crate) fn failure_links(page: &str) -> impl Iterator<Item = &str> {
    page.split(r#"<td class=""#).skip(1).filter_map(|cell| {
        let (word, rest) = cell.split_once('"')?;
        let (link, _) = rest.strip_prefix(r#"><a href=""#)?.split_once('"')?;
        (word != "pass" && !link.starts_with('#')).then_some(link)
    })
}

/// Returns a page in which each link to a report that `is_removed` is a note.
#[cfg(feature = "cli")]
pub(crate) fn without_removed(page: &str, is_removed: impl Fn(&str) -> bool) -> String {
    let note = html! { span.note title="by messenger clean or store-limit" { "(report removed)" } }.0;
    let replace = |part: &str| {
        let (before, element) = part.strip_suffix("</a>")?.rsplit_once(r#" href=""#)?;
        let (link, rest) = element.split_once('"')?;
        (link.ends_with("/index.html") && is_removed(link)).then(|| format!("{before}{rest}</a> {note}"))
    };
    page.split_inclusive("</a>").map(|part| replace(part).unwrap_or_else(|| part.to_owned())).collect()
}
