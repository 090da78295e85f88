//! Prints events, one per line.

use std::borrow::Cow;
use std::io::{self, Write};

use anstyle::{AnsiColor, Style};
use serde::Serialize;
use serde_json::value::RawValue;

use crate::json::text::{beginning, excerpt};
use crate::json::value::Value;
use crate::time::Duration;
use crate::workbench::events::calls::Calls;
use crate::workbench::events::log::{Log, Message};
use crate::workbench::events::record::{Kind, Record};
use crate::workbench::text::format::{printable, printable_with_tabs, seconds};

/// Maximum characters of a short body.
const BODY_MAX: usize = 300;

/// Number of characters that each value of a short body keeps.
const VALUE_MIN: usize = 40;

#[derive(Clone, Copy)]
pub(super) enum Bodies {
    Short,
    Whole,
}

/// A line of `--json`.
#[derive(Serialize)]
struct JsonLine<'a> {
    #[serde(flatten)]
    record: &'a Record,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    wrong: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    src: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    dest: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<&'a RawValue>,
}

pub(super) fn json(records: &[&Record], log: &Log, mut out: impl Write) -> io::Result<()> {
    for record in records {
        let message = log.message(record);
        let line = JsonLine {
            record,
            wrong: log.is_wrong(record),
            src: message.map(|message| &*message.src),
            dest: message.map(|message| &*message.dest),
            body: message.map(|message| &*message.body),
        };
        serde_json::to_writer(&mut out, &line)?;
        out.write_all(b"\n")?;
    }
    out.flush()
}

/// Prints the messages of the wrong operations.
pub(super) fn calls(operations: &[Calls], mut out: impl Write) -> io::Result<()> {
    for calls in operations {
        writeln!(out, "{}:", calls.title())?;
        for step in &calls.steps {
            let time = step.time_us.map(|micros| seconds(Duration::from_micros(micros))).unwrap_or_default();
            writeln!(out, "{time:>10} {}", printable(&step.line()))?;
        }
    }
    writeln!(out)?;
    out.flush()
}

/// Prints the columns time, node, event and details.
pub(super) fn text(records: &[&Record], log: &Log, bodies: Bodies, mut out: impl Write) -> io::Result<()> {
    let time =
        |micros: Option<u64>| micros.map_or("-".to_owned(), |micros| seconds(Duration::from_micros(micros)));
    let time_width = time(records.iter().filter_map(|record| record.time_us).max()).len();
    let node_width = records.iter().filter_map(|record| record.node.as_ref()).map(String::len).max();
    // A damaged file can have a name that is longer than the maximum width of a format.
    let node_width = node_width.unwrap_or(0).min(16);

    for record in records {
        let (word, mut style) = label(record.event);
        let mut details = details(record, log, bodies);
        if log.is_wrong(record) {
            details += "  <- see the verdict";
            style = AnsiColor::Red.on_default().bold();
        }

        let node = printable(record.node.as_deref().unwrap_or_default());
        let time = time(record.time_us);
        writeln!(
            out,
            "{style}{time:>time_width$} {node:node_width$} {word:7} {}{style:#}",
            printable_with_tabs(&details)
        )?;
    }
    out.flush()
}

const fn label(event: Kind) -> (&'static str, Style) {
    let operation = AnsiColor::Cyan.on_default();
    let message = Style::new().dimmed();
    let fault = AnsiColor::Yellow.on_default();
    match event {
        Kind::Invoke => ("invoke", operation),
        Kind::Ok => ("ok", operation),
        Kind::Fail => ("fail", operation),
        Kind::Info => ("info", operation),
        Kind::Send => ("send", message),
        Kind::Receive => ("receive", message),
        Kind::Drop => ("drop", fault),
        Kind::Fault | Kind::FaultEnd => ("fault", fault),
        Kind::Stderr => ("stderr", Style::new()),
        Kind::Note => ("note", Style::new().bold()),
    }
}

fn details(record: &Record, log: &Log, bodies: Bodies) -> String {
    let text = record.text.as_deref().unwrap_or_default();
    if let (Some(id), Some(Message { src, dest, body, .. })) = (record.message, log.message(record)) {
        let body = match bodies {
            Bodies::Short => short_body(body.get(), record.name.as_deref()),
            Bodies::Whole => body.get().into(),
        };
        return match record.event {
            Kind::Send => format!("#{id} to {dest} {body}"),
            Kind::Drop => format!("#{id} from {src} {body} ({text})"),
            _ => format!("#{id} from {src} {body}"),
        };
    }

    match (record.operation, &record.client) {
        (Some(number), Some(client)) => format!("op {number} of {client}: {text}"),
        (Some(number), None) => format!("op {number}: {text}"),
        _ if record.event == Kind::FaultEnd => format!("end of {text}"),
        _ => text.to_owned(),
    }
}

/// Cuts the long values of a long body, so that its short fields stay visible. A body with many fields is cut at its end, and has
/// its type before it.
fn short_body<'a>(body: &'a str, kind: Option<&str>) -> Cow<'a, str> {
    let Cow::Owned(start) = beginning(body, BODY_MAX) else { return body.into() };

    let fields: Vec<_> = Value::of_checked(body).as_object().into_iter().flatten().collect();
    let long = fields.iter().filter(|(_, value)| value.raw().len() > VALUE_MIN).count();
    let share = (BODY_MAX / long.max(1)).max(VALUE_MIN);
    let fields: Vec<_> = fields
        .iter()
        .map(|(key, value)| format!("{}:{}", key.raw(), beginning(value.raw(), share)))
        .collect();
    let short = format!("{{{}}}", fields.join(","));

    match kind {
        _ if !fields.is_empty() && short.chars().count() <= 2 * BODY_MAX => short.into(),
        Some(kind) => format!("{} {start}", excerpt(kind)).into(),
        None => start.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_type_of_a_long_body_is_visible() {
        let list = format!("[{}0]", "0,".repeat(BODY_MAX));
        let body = format!(r#"{{"entries": {list}, "term": 3, "type": "append"}}"#);
        assert_eq!(
            short_body(&body, Some("append")),
            format!(r#"{{"entries":{}…,"term":3,"type":"append"}}"#, &list[..BODY_MAX])
        );

        let body = format!(r#"{{{}"type":"append"}}"#, r#""a":1,"#.repeat(BODY_MAX));
        assert_eq!(short_body(&body, Some("append")), format!("append {}…", &body[..BODY_MAX]));
    }
}
