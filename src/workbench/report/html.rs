//! The parts that all pages share.
//!
//! Pages are also well-formed XML. `maud` escapes markup in every text, but two things need care:
//! - XML forbids most control characters, so a text of a node or a user goes through [`printable`].
//! - `maud` writes void elements such as `<br>` without a slash, so they are [`PreEscaped`] constants.

use maud::{Markup, PreEscaped, html};

use crate::time::Duration;
use crate::workbench::text::format::{brief, millis, printable, printable_with_tabs};
use crate::workbench::workload::Picture;

/// The page of a store with the latest grade of a class.
pub(crate) const GRADES_PAGE: &str = "grades.html";

const STYLE: &str = include_str!("assets/page.css");

const META: PreEscaped<&str> = PreEscaped(
    r#"
<meta charset="utf-8"/>
<meta name="viewport" content="width=device-width, initial-scale=1"/>
<meta name="color-scheme" content="light dark"/>
"#,
);

/// The head of a page, with the style of all pages and the style of this page.
pub(crate) fn head(title: &str, style: &'static str) -> Markup {
    html! {
        head {
            (META)
            title { (printable(title)) }
            style { (PreEscaped(STYLE)) (PreEscaped(style)) }
            (script(include_str!("assets/quantities.js")))
        }
    }
}

/// A script in a CDATA section, which keeps the page well-formed XML.
pub(super) fn script(code: &'static str) -> Markup {
    html! { script { (PreEscaped("\n//<![CDATA[\n")) (PreEscaped(code)) (PreEscaped("//]]>\n")) } }
}

/// The link from a report in a store to the list of tests, and from that of a submission to the grades.
pub(crate) fn list_link(workload: &str, is_submission: bool) -> Markup {
    html! {
        @if is_submission { (grades_link("../../../../")) }
        a #list-link href="../../index.html" data-workload=(workload) { "All tests" }
        (script(include_str!("assets/list-link.js")))
    }
}

/// The link to the grades in a folder. Its address is empty or ends with a slash.
pub(super) fn grades_link(folder: &str) -> Markup {
    html! { a #grades-link href={ (folder) (GRADES_PAGE) } { "Grades" } }
}

/// The last line of a report, with the version of this program.
pub(crate) fn version_note() -> Markup {
    html! { p.note { "Written by messenger " (env!("CARGO_PKG_VERSION")) "." } }
}

/// A list of sentences, or nothing if there is none.
pub(crate) fn bullet_list(sentences: &[String]) -> Markup {
    html! {
        @if !sentences.is_empty() {
            ul {
                @for sentence in sentences {
                    li { (printable(sentence)) }
                }
            }
        }
    }
}

/// Lines that a program wrote.
pub(crate) fn output_lines(lines: &[String]) -> Markup {
    html! {
        pre {
            @for line in lines {
                (printable_with_tabs(line)) "\n"
            }
        }
    }
}

/// Returns a latency for the cell of a table, which can scroll away from its heading: `0.512 ms`.
pub(super) fn latency(span: Duration) -> String {
    format!("{} ms", brief(millis(span)))
}

pub(super) fn headings(texts: &[&str]) -> Markup {
    html! {
        @for text in texts {
            th { (text) }
        }
    }
}

/// The first cell of a row, which stays in view while the table scrolls. A long text has several lines.
pub(crate) fn row_heading(text: &str, link: Option<&str>) -> Markup {
    /// Maximum characters of a heading that has one line on a phone.
    const ONE_LINE_MAX: usize = 16;

    let text = printable(text);
    html! {
        th class=[(text.chars().count() > ONE_LINE_MAX).then_some("long")] {
            @if let Some(link) = link { a href=(link) { (text) } } @else { (text) }
        }
    }
}

/// A table of the class `of-{subject}`. The first cell of each row is its heading.
pub(super) fn rows_table(subject: &str, headings: &Markup, rows: &[Vec<String>]) -> Markup {
    html! {
        div.wide {
            table class={ "of-" (subject) } {
                thead { tr { (headings) } }
                tbody {
                    @for row in rows {
                        tr {
                            (row_heading(&row[0], None))
                            @for cell in &row[1..] {
                                td class=[(cell == "0").then_some("none")] { (printable(cell)) }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// A picture with its caption and a link to its file.
pub(super) fn figure(picture: &Picture) -> Markup {
    html! {
        figure {
            div.picture { (PreEscaped(&picture.svg)) }
            figcaption {
                span { (printable(&picture.caption)) }
                a href=(picture.file) { (picture.file) }
            }
        }
    }
}
