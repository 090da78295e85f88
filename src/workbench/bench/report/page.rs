//! The page of a benchmark: one file without scripts. It is also well-formed XML.

use std::fmt::{self, Write as _};

use super::chart;
use super::table::{self, HEADINGS};
use crate::workbench::bench::error::Failure;
use crate::workbench::bench::figures::ProgramFigures;
use crate::workbench::report::page::write_head;
use crate::workbench::text::format::Escaped;

const STYLE: &str = "h2, p, li { overflow-wrap: anywhere; }
td:first-child { padding-left: 0; text-align: left; }
";

pub fn write(html: &mut String, title: &str, outcome: Result<&[ProgramFigures], &Failure>) -> fmt::Result {
    let title = format!("Benchmark: {}", Escaped(title));
    let class = if outcome.is_ok() { "valid" } else { "invalid" };
    write_head(html, &title, STYLE)?;
    writeln!(html, r#"<body><main class="{class}"><h1>{title}</h1>"#)?;

    match outcome {
        Ok(programs) => write_figures(html, programs)?,
        Err(failure) => write_failure(html, failure)?,
    }

    writeln!(html, r#"<p class="note"><a href="results.json">results.json</a></p>"#)?;
    writeln!(html, "</main></body></html>")
}

fn write_figures(html: &mut String, programs: &[ProgramFigures]) -> fmt::Result {
    writeln!(html, r#"<h2>Latency over load</h2><figure><div class="picture">"#)?;
    chart::write(html, programs)?;
    writeln!(html, "</div><figcaption>{}</figcaption></figure>", chart::CAPTION)?;

    for program in programs {
        writeln!(html, "<h2>{}</h2>", Escaped(&program.program))?;
        write_table(html, program)?;
        write_elements(html, "ul", "li", &table::notes(program))?;
    }

    let comparisons = table::comparisons(programs);
    if !comparisons.is_empty() {
        writeln!(html, "<h2>Compared with {}</h2>", Escaped(&programs[0].program))?;
        write_elements(html, "ul", "li", &comparisons)?;
    }
    Ok(())
}

fn write_table(html: &mut String, program: &ProgramFigures) -> fmt::Result {
    writeln!(html, r#"<div class="wide"><table><thead>"#)?;
    write_elements(html, "tr", "th", &HEADINGS)?;
    writeln!(html, "</thead><tbody>")?;
    for figures in &program.loads {
        write_elements(html, "tr", "td", &table::row(figures))?;
    }
    writeln!(html, "</tbody></table></div>")
}

fn write_failure(html: &mut String, failure: &Failure) -> fmt::Result {
    writeln!(html, r#"<section class="failure"><h2>{}: invalid</h2>"#, Escaped(&failure.program))?;
    writeln!(html, "<p>{}</p>", Escaped(&failure.error.to_string()))?;

    if !failure.stderr.is_empty() {
        write!(html, "<h3>Last lines on stderr</h3><pre>")?;
        for line in &failure.stderr {
            writeln!(html, "{}", Escaped(line))?;
        }
        writeln!(html, "</pre>")?;
    }
    writeln!(html, "</section>")
}

/// Writes an element `parent` that has an element `child` for each text.
fn write_elements(html: &mut String, parent: &str, child: &str, texts: &[impl AsRef<str>]) -> fmt::Result {
    write!(html, "<{parent}>")?;
    for text in texts {
        write!(html, "<{child}>{}</{child}>", Escaped(text.as_ref()))?;
    }
    writeln!(html, "</{parent}>")
}
