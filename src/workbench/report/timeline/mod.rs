//! The timeline of the page: its controls, its data, and the script that draws it.

mod data;
mod lanes;

use maud::{Markup, PreEscaped, html};

use self::lanes::Lanes;
use super::finished::Report;
use super::html::figure;
use crate::workbench::workload::Picture;

/// The styles of the timeline, for the style sheet of the page.
pub(super) const STYLE: &str = include_str!("../assets/timeline.css");

/// The script in a CDATA section, which keeps the page well-formed XML.
const SCRIPT: PreEscaped<&str> =
    PreEscaped(concat!("\n//<![CDATA[\n", include_str!("../assets/timeline.js"), "//]]>\n"));

const SEARCH_FIELD: PreEscaped<&str> = PreEscaped(r#"<input id="timeline-find" size="12"/>"#);

const CANVAS_LABEL: &str = "The operations of each client, and the messages and faults of each node, over time. \
                            The list below has the operations as text.";

/// The lanes, the pictures of what the checker found, and the list of operations.
///
/// There is no section if there were no operations and no messages.
pub(super) fn section(report: &Report<'_>, found: &[Picture]) -> Markup {
    let world = report.world;
    if world.history().is_empty() && world.journal().entries().is_empty() {
        return Markup::default();
    }

    let lanes = Lanes::new(world, &report.results.names);
    html! {
        section #timeline {
            h2 { "What happened" }
            noscript { p { "The timeline needs JavaScript. The files below have the same data." } }
            (canvas())

            script #timeline-data type="application/json" { (json_lines([data::overview(report, &lanes)])) }
            script #timeline-operations type="text/plain" { (json_lines(data::operations(world, &lanes))) }
            script #timeline-messages type="text/plain" { (json_lines(data::messages(world))) }

            @for picture in found {
                (figure(picture))
            }
            (operation_list())
            script { (SCRIPT) }
        }
    }
}

fn canvas() -> Markup {
    html! {
        div.tools {
            button #timeline-in type="button" { "zoom in" }
            button #timeline-out type="button" { "zoom out" }
            button #timeline-all type="button" { "show all" }
            span #timeline-note .note {}
        }
        div.lanes {
            canvas #timeline-canvas tabindex="0" role="img" aria-label=(CANVAS_LABEL) {}
        }
        div #timeline-detail aria-live="polite" {}
    }
}

fn operation_list() -> Markup {
    html! {
        div.tools {
            label {
                "show "
                select #timeline-filter {
                    option value="all" { "all operations" }
                    option value="offending" { "wrong operations" }
                    option value="not ok" { "operations without success" }
                }
            }
            label { "with " (SEARCH_FIELD) }
            button #timeline-previous type="button" { "previous page" }
            button #timeline-next type="button" { "next page" }
            span #timeline-page .note {}
        }
        div.wide {
            table {
                thead {
                    tr {
                        @for heading in ["operation", "time", "client", "node", "request", "type", "result"] {
                            th { (heading) }
                        }
                    }
                }
                tbody #timeline-list {}
            }
        }
    }
}

/// Returns JSON values, one per line, as the content of a `script` element.
///
/// Browsers decode no entities there. `<` and `&` occur only in the strings of JSON, so they get the escapes of JSON.
fn json_lines(lines: impl IntoIterator<Item = String>) -> Markup {
    let mut content = String::from("\n");
    for line in lines {
        content.push_str(&line);
        content.push('\n');
    }

    if memchr::memchr2(b'&', b'<', content.as_bytes()).is_some() {
        content = content.replace('&', "\\u0026").replace('<', "\\u003c");
    }
    PreEscaped(content)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_cannot_end_its_script_element() {
        let content = json_lines([r#"["</script>&"]"#.to_owned(), "1".to_owned()]);
        assert_eq!(content.into_string(), "\n[\"\\u003c/script>\\u0026\"]\n1\n");
    }
}
