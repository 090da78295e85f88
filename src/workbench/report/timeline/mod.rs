//! The timeline of the page and its lists of events and operations: their controls, their data, and their script.

mod data;
mod data_script;
mod events;
mod lanes;
mod opening;
mod states;

use maud::{Markup, PreEscaped, Render, html};

use self::data_script::{DataScript, write_lines};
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
    include_str!("../assets/folded.js"),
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
/// Its data can have many megabytes, so it is copied only into the page. `html!` would copy it once more.
pub(super) struct Section {
    panes: Markup,
    data: [DataScript; 6],
    lists: Markup,
}

impl Render for Section {
    fn render_to(&self, page: &mut String) {
        page.push_str(r#"<section id="timeline">"#);
        self.panes.render_to(page);
        for script in &self.data {
            script.render_to(page);
        }
        self.lists.render_to(page);
        page.push_str("</section>");
    }
}

/// Returns the section, unless there were no operations and no messages.
pub(super) fn section(report: &Report<'_>, calls: &[Calls], found: &[Picture]) -> Option<Section> {
    let world = report.world;
    if world.history().is_empty() && world.journal().entries().is_empty() {
        return None;
    }

    let mut events = events(world);
    let last_event = events.last().map_or(Instant::START, |event| event.at);
    let lanes = Lanes::new(world, &report.results.names, last_event);
    if world.history().len() > data::OPERATIONS_MAX {
        events.retain(events::is_listed);
    }
    let data = [
        DataScript::json("timeline-data", data::overview(report, calls, &lanes)),
        DataScript::lines("timeline-operations", |out| data::write_operations(world, &lanes, out)),
        DataScript::lines("timeline-messages", |out| data::write_messages(world, out)),
        DataScript::lines("timeline-events", |out| events::write_rows(&events, out)),
        DataScript::lines("timeline-texts", |out| write_lines(events::texts(&events), out)),
        DataScript::lines("timeline-states", |out| states::write_changes(&events, world, out)),
    ];
    Some(Section { panes: panes(), data, lists: lists(found) })
}

fn panes() -> Markup {
    html! {
        h2 { "What happened" }
        noscript { p { "The timeline needs JavaScript. The files below have the same data." } }
        div #timeline-panes {
            (canvas())
            (event_list())
            div #timeline-detail aria-live="polite" {}
        }
    }
}

fn lists(found: &[Picture]) -> Markup {
    let (visible, folded) = found.split_at(found.len().min(PICTURES_MAX));
    html! {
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
            div #events-notice .note {
                span #events-in-view {}
                " "
                button #events-nearest type="button" hidden="" {}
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
