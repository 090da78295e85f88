//! The page of a benchmark: one file, which refers to the flamegraphs. It is also well-formed XML.

use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::chart;
use super::hgrm::latency_files;
use crate::workbench::bench::error::Failure;
use crate::workbench::bench::figures::{Flamegraph, ProgramFigures};
use crate::workbench::bench::table::{self, Row};
use crate::workbench::checker::Verdict;
use crate::workbench::report::html::{bullet_list, head, list_link, output_lines, version_note};
use crate::workbench::text::chart::COLOURS;
use crate::workbench::text::format::{counted, printable};

const STYLE: &str = "h2, p, li { overflow-wrap: anywhere; }
.sentence::first-letter { text-transform: uppercase; }
.headline strong { font-size: 1.4rem; }
td:first-child { padding-left: 0; text-align: left; }
.legend { margin: 0.4rem 0; padding: 0; list-style: none; font-size: 0.9rem; }
.swatch { display: inline-block; width: 0.8em; height: 0.8em; margin-right: 0.4em; border-radius: 0.15em; }
.picture img { display: block; max-width: 100%; }
";

/// Sentences below a heading, which the terminal and the page share.
pub(super) struct Section {
    pub heading: String,
    pub sentences: Vec<String>,
}

pub(super) struct Page<'a> {
    pub title: String,
    pub workload: &'a str,
    pub verdict: Verdict,
    /// The comparisons, which stand before the figures.
    pub sections: Vec<Section>,
    pub outcome: Result<&'a [ProgramFigures], &'a Failure>,
}

pub(super) fn render(page: &Page<'_>) -> Markup {
    let title = format!("Benchmark: {}", page.title);
    html! {
        (DOCTYPE)
        html lang="en" {
            (head(&title, STYLE))
            body {
                main class=(page.verdict.name()) {
                    nav { (list_link(page.workload, false)) }
                    h1 { (title) }
                    @for section in &page.sections {
                        h2.sentence { (printable(&section.heading)) }
                        (bullet_list(&section.sentences))
                    }
                    @match page.outcome {
                        Ok(programs) => (figures(programs)),
                        Err(failure) => (failure_section(failure)),
                    }
                    p.note { a href="results.json" { "results.json" } }
                    (version_note())
                }
            }
        }
        "\n"
    }
}

fn figures(programs: &[ProgramFigures]) -> Markup {
    html! {
        @for program in programs {
            @if let Some(capacity) = table::capacity(program) {
                p.headline { strong { (capacity) } " (" (printable(&program.program)) ")" }
            }
        }

        h2 { "Latency over load" }
        figure {
            div.picture { (PreEscaped(chart::draw(programs))) }
            // The names are no part of the picture, because a long one needs several lines.
            ul.legend {
                @for (program, colour) in programs.iter().zip(COLOURS) {
                    li { span.swatch style={ "background: " (colour) } {} (printable(&program.program)) }
                }
            }
            figcaption { (chart::caption(programs)) }
        }

        @for (number, program) in programs.iter().enumerate() {
            h2 { (printable(&program.program)) }
            (table(&table::headings(program.unit()), &program.loads.iter().map(table::row).collect::<Vec<_>>()))
            @for (title, rows) in [("responses by type", table::type_table(program))].into_iter().chain(table::node_tables(program)) {
                h3.sentence { (title) }
                (table(&rows[0], &rows[1..]))
            }
            (bullet_list(&table::notes(program)))
            p.note {
                "Latencies in microseconds, for HdrHistogram's plotter:"
                @for file in latency_files(number, program) { " " a href=(file) { (file) } }
            }
            @if let Some(flamegraph) = &program.flamegraph {
                (flamegraphs(flamegraph, &programs[0].program))
            }
        }
    }
}

fn table(headings: &Row, rows: &[Row]) -> Markup {
    html! {
        div.wide {
            table {
                thead {
                    tr { @for heading in headings { th { (heading) } } }
                }
                tbody {
                    @for row in rows {
                        tr { @for cell in row { td { (cell) } } }
                    }
                }
            }
        }
    }
}

/// `first` is the name of the first program.
fn flamegraphs(flamegraph: &Flamegraph, first: &str) -> Markup {
    html! {
        @for (title, functions) in table::function_lists(flamegraph) {
            h3.sentence { (title) }
            (output_lines(&functions))
        }
        @if let Some((file, folded)) = flamegraph.file.as_ref().zip(flamegraph.folded_file.as_ref()) {
            (picture(file, &html! {
                (counted(flamegraph.samples, "sample")) " under load, also in " a href=(folded) { (folded) } ". The width of \
                a box is the share of CPU time in a function and in the functions above it, which it calls."
            }))
        }
        @if let Some(file) = &flamegraph.differential_file {
            (picture(file, &html! {
                "The flamegraph of " (printable(first)) ". A red function itself needs more CPU time per request there than \
                in this program, and a blue one less. A white one has not clearly changed."
            }))
        }
    }
}

/// The script of a flamegraph runs only if its file is opened.
fn picture(file: &str, caption: &Markup) -> Markup {
    // The name of the file is not a text of the user.
    let image = PreEscaped(format!(r#"<img src="{file}" alt="flamegraph"/>"#));
    html! {
        figure {
            div.picture { a href=(file) { (image) } }
            figcaption { (caption) " Open the file to zoom and search. " a href=(file) { (file) } }
        }
    }
}

fn failure_section(failure: &Failure) -> Markup {
    html! {
        section.failure {
            h2 { (printable(&failure.program)) ": invalid" }
            p { (printable(&failure.explanation)) }
            @if !failure.stderr.is_empty() {
                h3 { "Last lines on stderr" }
                (output_lines(&failure.stderr))
            }
        }
    }
}
