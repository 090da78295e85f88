//! The timeline of the page and its lists of events and operations: their controls, their data, and their script.

mod data;
mod events;
mod lanes;
mod opening;
mod states;

use maud::{Markup, PreEscaped, html};

use self::lanes::Lanes;
use super::finished::Report;
use super::html::figure;
use crate::time::Instant;
use crate::workbench::events::calls::Calls;
use crate::workbench::events::events;
use crate::workbench::text::format::counted;
use crate::workbench::workload::Picture;

/// The styles of the timeline, for the style sheet of the page.
pub(super) const STYLE: &str = include_str!("../assets/timeline.css");

/// The script in a CDATA section, which keeps the page well-formed XML. Its files share one scope.
const SCRIPT: PreEscaped<&str> = PreEscaped(concat!(
    "\n//<![CDATA[\n(() => {\n\"use strict\";\n",
    include_str!("../assets/timeline/support.js"),
    include_str!("../assets/timeline/data.js"),
    include_str!("../assets/timeline/events.js"),
    include_str!("../assets/timeline/caused.js"),
    include_str!("../assets/timeline/selection.js"),
    include_str!("../assets/timeline/states.js"),
    include_str!("../assets/timeline/view.js"),
    include_str!("../assets/timeline/address.js"),
    include_str!("../assets/timeline/search.js"),
    include_str!("../assets/timeline/lanes.js"),
    include_str!("../assets/timeline/draw.js"),
    include_str!("../assets/timeline/bands.js"),
    include_str!("../assets/timeline/detail.js"),
    include_str!("../assets/timeline/event-list.js"),
    include_str!("../assets/timeline/operation-list.js"),
    include_str!("../assets/timeline/input.js"),
    include_str!("../assets/timeline/keys.js"),
    include_str!("../assets/timeline/main.js"),
    "})();\n//]]>\n",
));

/// Maximum visible pictures of findings. The reader can unfold the others.
const PICTURES_MAX: usize = 1;

// The address has the values of the controls. Without `autocomplete="off"`, Back would overwrite them.
const EVENT_SEARCH_FIELD: PreEscaped<&str> = PreEscaped(
    r#"<input id="events-find" type="search" autocomplete="off" placeholder="search events" aria-label="search events"/>"#,
);

const SEARCH_FIELD: PreEscaped<&str> =
    PreEscaped(r#"<input id="timeline-find" size="12" autocomplete="off"/>"#);

const CANVAS_LABEL: &str = "The operations of each client, and the messages and faults of each node, over time. \
                            The list of events has the same data as text.";

/// The lanes, the list of events, further pictures of what the checker found, and the list of operations.
///
/// There is no section if there were no operations and no messages.
pub(super) fn section(report: &Report<'_>, calls: &[Calls], found: &[Picture]) -> Markup {
    let world = report.world;
    if world.history().is_empty() && world.journal().entries().is_empty() {
        return Markup::default();
    }

    let mut events = events(world);
    let last_event = events.last().map_or(Instant::START, |event| event.at);
    let lanes = Lanes::new(world, &report.results.names, last_event);
    if world.history().len() > data::OPERATIONS_MAX {
        events.retain(events::is_listed);
    }
    let (visible, folded) = found.split_at(found.len().min(PICTURES_MAX));
    html! {
        section #timeline {
            h2 { "What happened" }
            noscript { p { "The timeline needs JavaScript. The files below have the same data." } }
            div #timeline-panes {
                (canvas())
                (event_list())
                div #timeline-detail aria-live="polite" {}
            }

            script #timeline-data type="application/json" { (json_lines(|out| write_lines([data::overview(report, calls, &lanes)], out))) }
            script #timeline-operations type="text/plain" { (json_lines(|out| data::write_operations(world, &lanes, out))) }
            script #timeline-messages type="text/plain" { (json_lines(|out| data::write_messages(world, out))) }
            script #timeline-events type="text/plain" { (json_lines(|out| events::write_rows(&events, out))) }
            script #timeline-texts type="text/plain" { (json_lines(|out| write_lines(events::texts(&events), out))) }
            script #timeline-states type="text/plain" { (json_lines(|out| states::write_changes(&events, world, out))) }

            @if !visible.is_empty() {
                h2 { "Pictures of the checker" }
            }
            @for picture in visible {
                (figure(picture))
            }
            @if !folded.is_empty() {
                details {
                    summary { (counted(folded.len(), "more picture")) }
                    @for picture in folded {
                        (figure(picture))
                    }
                }
            }
            (operation_list())
            script { (SCRIPT) }
        }
    }
}

fn canvas() -> Markup {
    html! {
        div #timeline-chart {
            div.tools {
                button #timeline-in type="button" { "zoom in" }
                button #timeline-out type="button" { "zoom out" }
                button #timeline-all type="button" { "show all" }
                button #timeline-lanes type="button" aria-pressed="false" { "tall lanes" }
                select #timeline-colour autocomplete="off" aria-label="colour of the lanes" hidden="" {
                    option value="" { "no colours" }
                }
                span #timeline-legend {}
            }
            div.lanes {
                canvas #timeline-canvas tabindex="0" role="img" aria-label=(CANVAS_LABEL) {}
            }
            span #timeline-note .note {}
            div #timeline-state hidden="" {}
        }
    }
}

fn event_list() -> Markup {
    html! {
        div #events {
            div.tools {
                (EVENT_SEARCH_FIELD)
                select #events-node autocomplete="off" aria-label="node" { option value="" { "all nodes" } }
                select #events-kind autocomplete="off" aria-label="kind of event" {
                    option value="" { "all kinds" }
                    @for kind in ["operations", "messages", "sockets", "dropped", "stderr", "faults"] {
                        option { (kind) }
                    }
                }
                button #events-related autocomplete="off" type="button" aria-pressed="false" { "only selection" }
            }
            div #events-list tabindex="0" role="listbox" aria-label="events" {
                div #events-space { div #events-rows {} }
            }
            span #events-note .note {}
        }
    }
}

fn operation_list() -> Markup {
    html! {
        h2 { "List of operations" }
        div.tools {
            label {
                "show "
                select #timeline-filter autocomplete="off" {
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

/// Returns the JSON values that `write` appends, one per line, as the content of a `script` element.
///
/// Browsers decode no entities there. `<` and `&` occur only in the strings of JSON, so they get the escapes of JSON. So does
/// the end of `]]>`, which XML forbids. A carriage return occurs only between tokens, and would end the line.
fn json_lines(write: impl FnOnce(&mut Vec<u8>)) -> Markup {
    let mut content = vec![b'\n'];
    write(&mut content);
    let mut content = String::from_utf8(content).unwrap_or_default();

    if memchr::memchr3(b'&', b'<', b'\r', content.as_bytes()).is_some() {
        content = content.replace('&', "\\u0026").replace('<', "\\u003c").replace('\r', " ");
    }
    if memchr::memmem::find(content.as_bytes(), b"]]>").is_some() {
        content = content.replace("]]>", "]]\\u003e");
    }
    PreEscaped(content)
}

fn write_lines(lines: impl IntoIterator<Item = String>, out: &mut Vec<u8>) {
    for line in lines {
        out.extend_from_slice(line.as_bytes());
        out.push(b'\n');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_cannot_end_its_script_element() {
        let content =
            json_lines(|out| write_lines([r#"["</script>&]]>"]"#.to_owned(), "\r1".to_owned()], out));
        assert_eq!(content.into_string(), "\n[\"\\u003c/script>\\u0026]]\\u003e\"]\n 1\n");
    }
}
