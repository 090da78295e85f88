//! The page of a benchmark: one file, which refers to the flamegraphs. It is also well-formed XML.

use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::chart;
use crate::workbench::bench::error::Failure;
use crate::workbench::bench::figures::{Flamegraph, ProgramFigures};
use crate::workbench::bench::table::{self, HEADINGS};
use crate::workbench::report::html::{bullet_list, head, list_link, output_lines, version_note};
use crate::workbench::text::format::{counted, printable};

const STYLE: &str = "h2, p, li { overflow-wrap: anywhere; }
.headline strong { font-size: 1.4rem; }
td:first-child { padding-left: 0; text-align: left; }
.picture img { display: block; max-width: 100%; }
";

pub(super) fn page(title: &str, workload: &str, outcome: Result<&[ProgramFigures], &Failure>) -> Markup {
    let title = format!("Benchmark: {title}");
    let (verdict, content) = match outcome {
        Ok(programs) => ("valid", figures(programs)),
        Err(failure) => ("invalid", failure_section(failure)),
    };

    html! {
        (DOCTYPE)
        html lang="en" {
            (head(&title, STYLE))
            body {
                main class=(verdict) {
                    nav { (list_link(workload)) }
                    h1 { (title) }
                    (content)
                    p.note { a href="results.json" { "results.json" } }
                    (version_note())
                }
            }
        }
        "\n"
    }
}

fn figures(programs: &[ProgramFigures]) -> Markup {
    let comparisons = table::comparisons(programs);
    html! {
        @for program in programs {
            @if let Some(capacity) = table::capacity(program) {
                p.headline { strong { (capacity) } " (" (printable(&program.program)) ")" }
            }
        }

        h2 { "Latency over load" }
        figure {
            div.picture { (PreEscaped(chart::draw(programs))) }
            figcaption { (chart::CAPTION) }
        }

        @for program in programs {
            h2 { (printable(&program.program)) }
            (load_table(program))
            (bullet_list(&table::notes(program)))
            @if let Some(Flamegraph { file: Some(file), samples, .. }) = &program.flamegraph {
                (flamegraph(file, *samples))
            }
        }

        @if !comparisons.is_empty() {
            h2 { "Compared with " (printable(&programs[0].program)) }
            (bullet_list(&comparisons))
        }
    }
}

fn load_table(program: &ProgramFigures) -> Markup {
    html! {
        div.wide {
            table {
                thead {
                    tr { @for heading in HEADINGS { th { (heading) } } }
                }
                tbody {
                    @for figures in &program.loads {
                        tr { @for cell in table::row(figures) { td { (cell) } } }
                    }
                }
            }
        }
    }
}

/// The script of a flamegraph runs only if its file is opened.
fn flamegraph(file: &str, samples: usize) -> Markup {
    // The name of the file is not a text of the user.
    let image = PreEscaped(format!(r#"<img src="{file}" alt="flamegraph"/>"#));
    html! {
        figure {
            div.picture { a href=(file) { (image) } }
            figcaption {
                (counted(samples, "sample")) " of the node under load. The width of a box is the share of CPU time in a \
                function and in the functions above it, which it calls. Open the file to zoom and search."
                a href=(file) { (file) }
            }
        }
    }
}

fn failure_section(failure: &Failure) -> Markup {
    html! {
        section.failure {
            h2 { (printable(&failure.program)) ": invalid" }
            p { (printable(&failure.error.to_string())) }
            @if !failure.stderr.is_empty() {
                h3 { "Last lines on stderr" }
                (output_lines(&failure.stderr))
            }
        }
    }
}
