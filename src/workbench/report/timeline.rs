//! The timeline of the page: its data, and the script that draws it.
//!
//! The data are in elements of the page, with one JSON array per line. The script parses a message when it is needed,
//! because there may be hundreds of thousands.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write};

use serde_json::{Value as Json, json};

use super::finished::Report;
use super::pictures::write_picture;
use crate::json::text::beginning;
use crate::json::value::Value;
use crate::json::write::{Raw, WriteJson};
use crate::time::Instant;
use crate::workbench::checker::{Completion, UNKNOWN_NODE};
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Outcome};
use crate::workbench::text::format::counted;
use crate::workbench::workload::Picture;
use crate::workbench::world::World;

/// The styles of the timeline, for the style sheet of the page.
pub const STYLE: &str = include_str!("assets/timeline.css");

const SCRIPT: &str = include_str!("assets/timeline.js");

/// Maximum number of operations in the timeline.
const OPERATIONS_MAX: usize = 200_000;

/// Maximum clients of a recorded history that have their own lanes.
const LANES_MAX: usize = 40;

/// Maximum characters of one result in the timeline, and maximum characters of all results together.
const ANSWER_MAX: usize = 2_000;
const ANSWERS_MAX: usize = 32 << 20;

/// If all messages together have more bytes, long messages are cut, because a larger page takes seconds to open.
/// `journal.jsonl` has the complete messages.
const BODIES_MAX: usize = 32 << 20;

/// Maximum characters of a message that is cut.
const BODY_MAX: usize = 500;

/// Writes the section of the timeline: the lanes, the pictures of what the checker found, and the list of operations. Writes no
/// section if there were no operations and no messages.
pub fn write(report: &Report<'_>, found: &[Picture], html: &mut String) -> fmt::Result {
    let world = report.world;
    if world.history().is_empty() && world.journal().entries().is_empty() {
        return Ok(());
    }
    let lanes = Lanes::of(world);
    html.push_str(SECTION);
    element(html, "application/json", "timeline-data", [data(report, &lanes)])?;
    let count = world.history().len().clamp(1, OPERATIONS_MAX);
    let most = (ANSWERS_MAX / count).min(ANSWER_MAX);
    let operations = world.history().iter().take(count);
    let operations = operations.map(|invocation| operation(&lanes, invocation, most));
    element(html, "text/plain", "timeline-operations", operations)?;
    // The journal of a recorded history has only `init` messages, which are not part of the history.
    let entries = if world.is_recorded() { &[] } else { world.journal().entries() };
    let is_large = entries.iter().map(|entry| entry.body.len()).sum::<usize>() > BODIES_MAX;
    let messages = entries.iter().map(|entry| message(world, entry, is_large));
    element(html, "text/plain", "timeline-messages", messages)?;
    found.iter().try_for_each(|picture| write_picture(html, picture))?;
    html.push_str(LIST);
    write!(html, "<script>\n//<![CDATA[\n{SCRIPT}//]]>\n</script>\n</section>\n")
}

/// Writes JSON for the script. Escapes `<` and `&`, which occur only in the strings of JSON.
fn element(html: &mut String, kind: &str, id: &str, lines: impl IntoIterator<Item = String>) -> fmt::Result {
    writeln!(html, "<script type=\"{kind}\" id=\"{id}\">")?;
    for (place, mut line) in lines.into_iter().enumerate() {
        if memchr::memchr2(b'&', b'<', line.as_bytes()).is_some() {
            line = line.replace('&', "\\u0026").replace('<', "\\u003c");
        }
        html.extend([if place > 0 { "\n" } else { "" }, &line]);
    }
    writeln!(html, "\n</script>")
}

/// The lane of each client, and the end of the timeline.
struct Lanes<'a> {
    world: &'a World,
    of: BTreeMap<usize, usize>,
    count: usize,
    last: Instant,
}

impl<'a> Lanes<'a> {
    /// Assigns the lanes. In a test, a client shares its lane with the clients that replace it after indeterminate results. In
    /// a recorded history, each client has its own lane. Clients after the first [`LANES_MAX`] use lanes that are free.
    fn of(world: &'a World) -> Self {
        let (mut of, mut free) = (BTreeMap::new(), Vec::<Instant>::new());
        let mut until: BTreeMap<usize, Instant> = BTreeMap::new();
        for invocation in world.history() {
            let end = until.entry(invocation.process).or_default();
            *end = invocation.interval.completed.max(*end);
        }
        for Invocation { process, interval, .. } in world.history() {
            let lane = *of.entry(*process).or_insert_with(|| {
                if !world.is_recorded() {
                    return process % world.settings().workers;
                }
                let is_free = |end: &Instant| free.len() >= LANES_MAX && *end < interval.invoked;
                free.iter().position(is_free).unwrap_or(free.len())
            });
            free.resize(free.len().max(lane + 1), Instant::START);
            free[lane] = until[process];
        }
        let ends = world.history().iter().flat_map(|of| [of.interval.invoked, of.interval.completed]);
        let sent = world.journal().entries().iter().map(|entry| entry.sent);
        let last = ends.chain(sent).filter(|at| *at < Instant::END).max().unwrap_or_default();
        Self { world, of, count: free.len(), last }
    }
}

/// Returns the message or operation that the first cause names, and the time span to show. The span includes the fault that
/// dropped the message.
fn cause(report: &Report<'_>, last: Instant) -> Option<Json> {
    let (world, why) = (report.world, report.results.why.first()?);
    let message =
        why.messages.first().and_then(|id| world.journal().entries().iter().find(|entry| entry.id == *id));
    let (address, mut from, mut to) = match (message, why.operations.first()) {
        (Some(entry), _) => {
            let arrived = entry.received.iter().copied().max().unwrap_or(entry.sent);
            (format!("msg={}", entry.id), entry.sent, arrived)
        }
        (None, Some(&place)) => {
            let interval = world.history().get(place)?.interval;
            (format!("op={place}"), interval.invoked, interval.completed.min(last))
        }
        (None, None) => return None,
    };
    let dropped_by = message.and_then(|entry| world.faults().get(entry.fault?));
    if let Some(window) = dropped_by {
        (from, to) = (from.min(window.from), to.max(window.to.unwrap_or(last)));
    }
    let margin = ((to - from).as_micros() / 4).max(50_000);
    let (from, to) = (from.as_micros().saturating_sub(margin), to.as_micros() + margin);
    Some(json!({"address": address, "from": from, "to": to}))
}

fn data(report: &Report<'_>, lanes: &Lanes<'_>) -> String {
    let world = report.world;
    let history = world.history();
    let has_nodes = !world.is_recorded() || history.iter().any(|of| of.node != UNKNOWN_NODE);
    let settings = world.settings();
    let nodes = if has_nodes { settings.node_numbers() } else { 0..0 };
    let faults: Vec<_> = world
        .faults()
        .iter()
        .map(|window| {
            json!({
                "kind": window.fault.name(),
                "target": window.target,
                "nodes": window.nodes.iter().map(|node| node - settings.first_node).collect::<Vec<_>>(),
                "from": window.from.as_micros(),
                "to": window.to.map(Instant::as_micros),
            })
        })
        .collect();
    let services = world.journal().entries().iter().filter_map(|entry| match entry.dest {
        Address::Service(service) => Some(service.name()),
        _ => None,
    });
    let mut kinds: BTreeSet<_> = history.iter().map(|of| of.operation.f).collect();
    kinds.retain(|f| world.workload().writes_once(f));
    let offending = report.results.offending(history);
    json!({
        "nodes": nodes.map(|node| Address::Node(node).to_string()).collect::<Vec<_>>(),
        "workers": lanes.count,
        "services": services.collect::<BTreeSet<&str>>(),
        "faults": faults,
        "offending": offending.into_iter().filter(|index| *index < OPERATIONS_MAX).collect::<Vec<_>>(),
        "once": kinds,
        "from": 0,
        "to": lanes.last.as_micros(),
        "cause": cause(report, lanes.last),
        "lines": null,
        "operations": history.len(),
    })
    .to_string()
}

/// Returns `[client, lane, node, invoked, completed, type, f, request, result, final]`. Times are in microseconds.
fn operation(lanes: &Lanes<'_>, invocation: &Invocation, most: usize) -> String {
    let Invocation { process, node, operation, interval, outcome, is_final, .. } = invocation;
    let client = lanes.world.clients().get(process).unwrap_or(process);
    let got = match outcome {
        Outcome::Ok(value) if *value == operation.value => "null".to_owned(),
        Outcome::Ok(value) => shown(value, most),
        Outcome::Fail(reason) | Outcome::Info(reason) => text(&**reason),
        Outcome::Silence { .. } => text("no response in time"),
    };
    let kind = match outcome.completion() {
        Completion::Ok => 0,
        Completion::Fail => 1,
        Completion::Info => 2,
    };
    array(&[
        &Address::Client(*client),
        &lanes.of[process],
        &(*node != UNKNOWN_NODE).then(|| node - lanes.world.settings().first_node),
        &interval.invoked.as_micros(),
        &interval.completed.min(lanes.last).as_micros(),
        &kind,
        &operation.f,
        &Raw(shown(&operation.value, most).as_bytes()),
        &Raw(got.as_bytes()),
        is_final,
    ])
}

/// Returns `[id, sent, [received], why it was dropped, src, dest, body]`. Times are in microseconds.
fn message(world: &World, entry: &Entry, is_large: bool) -> String {
    let received: Vec<u64> = entry.received.iter().map(|at| at.as_micros()).collect();
    let fault = entry.fault.and_then(|place| world.faults().get(place));
    let dropped = entry.dropped.map(|dropped| match fault {
        Some(window) => format!("dropped by {} {}", window.fault.name(), window.target),
        None => format!("dropped: {}", dropped.name()),
    });
    let Entry { id, sent, src, dest, body, .. } = entry;
    let body = if is_large && body.len() > BODY_MAX { short_body(body).into() } else { Cow::from(&**body) };
    array(&[id, &sent.as_micros(), &received, &dropped, src, dest, &Raw(body.as_bytes())])
}

/// Returns a shortened body: its type, its `msg_id` and `in_reply_to`, and the beginning of its text.
fn short_body(body: &str) -> String {
    let start = format!("{} ({} bytes)", beginning(body, BODY_MAX), body.len());
    let mut short = json!({"type": "", "…": start});
    for (key, value) in Value::of_checked(body).as_object().into_iter().flatten() {
        match (key.as_str().as_deref(), value.as_i64()) {
            (Some("type"), _) => short["type"] = value.as_str().unwrap_or_default().into(),
            (Some(name @ ("msg_id" | "in_reply_to")), Some(number)) => short[name] = number.into(),
            _ => {}
        }
    }
    short.to_string()
}

fn array(items: &[&dyn WriteJson]) -> String {
    text(items)
}

fn text<T: WriteJson + ?Sized>(value: &T) -> String {
    let mut text = Vec::with_capacity(256);
    value.write_json(&mut text);
    String::from_utf8(text).unwrap_or_default()
}

/// Returns a value as JSON. For a long value, returns a string with the beginning of the JSON.
fn shown(value: &Data, most: usize) -> String {
    let cut = |json: &str, size: String| text(&format!("{} ({size})", beginning(json, most)));
    // An integer and its comma take at least two bytes, so these integers are too long.
    if let Some(integers) = value.as_ints().filter(|integers| integers.len() > most / 2) {
        let mut length = 0;
        let fitting = integers.iter().take_while(|integer| {
            length += 2 + integer.checked_ilog10().unwrap_or(0) as usize;
            length <= most
        });
        return cut(&text(&integers[..=fitting.count()]), counted(integers.len(), "value"));
    }
    let json = text(value);
    if json.len() <= most {
        return json;
    }
    cut(&json, counted(json.len(), "byte"))
}

const SECTION: &str = r#"<section id="timeline">
<h2>What happened</h2>
<noscript><p>The timeline needs JavaScript. The files below have the same data.</p></noscript>
<div class="tools">
<button id="timeline-in" type="button">zoom in</button><button id="timeline-out" type="button">zoom out</button><button id="timeline-all" type="button">show all</button>
<span id="timeline-note" class="note"></span>
</div>
<div class="lanes"><canvas id="timeline-canvas" tabindex="0" role="img" aria-label="The operations of each client, and the messages and faults of each node, over time. The list below has the operations as text."></canvas></div>
<div id="timeline-detail" aria-live="polite"></div>
"#;

const LIST: &str = r#"<div class="tools">
<label>show <select id="timeline-filter"><option value="all">all operations</option><option value="offending">wrong operations</option><option value="not ok">operations without success</option></select></label>
<label>with <input id="timeline-find" size="12"/></label>
<button id="timeline-previous" type="button">previous page</button><button id="timeline-next" type="button">next page</button>
<span id="timeline-page" class="note"></span>
</div>
<div class="wide"><table>
<thead><tr><th>operation</th><th>time</th><th>client</th><th>node</th><th>request</th><th>type</th><th>result</th></tr></thead>
<tbody id="timeline-list"></tbody>
</table></div>
"#;
