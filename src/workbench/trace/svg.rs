//! Sequence diagrams as SVG.
//!
//! Clients are at the left, nodes in the middle, services at the right. Time runs from top to bottom, and each
//! message is an arrow from its sender to its receiver. If only one end is known, the arrow is horizontal.
//!
//! The time scale is not linear: each message has a row for its label, the height of a pause depends on its
//! logarithm, and a very long pause is cut and shows its length.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use super::transfer::{Transfer, events};
use crate::json::text::beginning;
use crate::time::{Duration, Instant};
use crate::workbench::text::drawing::open;
use crate::workbench::text::format::{Escaped, counted, printable, seconds, thousands};

/// Draws the first `limit` messages, and writes the number of the other messages below. Times are seconds from `start`.
///
/// # Panics
/// Never: writing to a string cannot fail.
pub fn diagram(transfers: &[Transfer], start: Instant, limit: usize) -> String {
    let (drawn, rest) = transfers.split_at(limit.min(transfers.len()));
    let mut svg = String::new();
    Diagram::new(drawn, start).draw(&mut svg, rest.len()).expect("writing to a string cannot fail");
    svg
}

// All lengths are in pixels.

/// Width of a character of a label, with a margin.
const CHAR_WIDTH: usize = 7;
/// Height of the title and the legend.
const HEADER_HEIGHT: usize = 76;
const BOX_HEIGHT: usize = 24;
/// Width of the times at the left.
const TIMES_WIDTH: usize = 96;
/// Distance from the times to the first lifeline, and from the last lifeline to the right edge.
const MARGIN: usize = 70;
/// Minimum width of a diagram: the width of the legend.
const WIDTH_MIN: usize = 860;
const ROW_HEIGHT: usize = 20;
/// Minimum distance between two events if the second event has a label above it.
const LABEL_HEIGHT: usize = 18;
const STEP_MIN: usize = 8;
const STEP_MAX: usize = 40;
const BREAK_HEIGHT: usize = 52;

struct Diagram<'a> {
    transfers: &'a [Transfer],
    start: Instant,
    /// The x of each participant's lifeline.
    columns: BTreeMap<Participant<'a>, usize>,
    column_width: usize,
    width: usize,
    arrows: Vec<Arrow>,
    /// The y and the length of each long pause.
    breaks: Vec<(usize, Duration)>,
    /// The y at which lifelines end.
    bottom: usize,
}

/// The y coordinates of the ends of a message.
#[derive(Default)]
struct Arrow {
    sent: Option<usize>,
    received: Vec<usize>,
    at: Instant,
}

impl<'a> Diagram<'a> {
    fn new(transfers: &'a [Transfer], start: Instant) -> Self {
        let names = transfers.iter().flat_map(|Transfer { src, dest, .. }| [src, dest]);
        let mut columns: BTreeMap<_, _> = names.map(|name| (participant(name), 0)).collect();
        let spaces = columns.len().saturating_sub(1);
        let column_width = (WIDTH_MIN / spaces.max(1)).clamp(88, 260);
        let needed = TIMES_WIDTH + 2 * MARGIN + spaces * column_width;
        let width = needed.max(WIDTH_MIN);
        let left = TIMES_WIDTH + MARGIN + (width - needed) / 2;
        for (index, column) in columns.values_mut().enumerate() {
            *column = left + index * column_width;
        }
        let (arrows, breaks, bottom) = lay_out(transfers);
        Self { transfers, start, columns, column_width, width, arrows, breaks, bottom }
    }

    fn draw(&self, svg: &mut String, not_drawn: usize) -> fmt::Result {
        *svg += &open(self.width, self.bottom + BOX_HEIGHT + 40);
        *svg += STYLE;
        self.draw_header(svg, not_drawn)?;
        for (top, pause) in &self.breaks {
            let (top, width, pause) = (top + 14, self.width - TIMES_WIDTH - 16, span(*pause));
            write!(svg, r#"<rect class="break" x="{TIMES_WIDTH}" y="{top}" width="{width}" height="16"/>"#)?;
            let (x, y) = (TIMES_WIDTH - 10, top + 12);
            writeln!(svg, r#"<text class="pause" x="{x}" y="{y}">+ {pause}</text>"#)?;
        }
        self.draw_lifelines(svg)?;
        for (transfer, arrow) in self.transfers.iter().zip(&self.arrows) {
            self.draw_message(svg, transfer, arrow)?;
        }
        if not_drawn > 0 {
            let (y, more) = (self.bottom + BOX_HEIGHT + 26, counted(not_drawn, "more message"));
            writeln!(svg, r#"<text class="note" x="{TIMES_WIDTH}" y="{y}">… {more} not drawn</text>"#)?;
        }
        *svg += "</g></svg>\n";
        Ok(())
    }

    fn draw_header(&self, svg: &mut String, not_drawn: usize) -> fmt::Result {
        let first = if not_drawn > 0 { "The first " } else { "" };
        let messages = counted(self.transfers.len(), "message");
        let participants = counted(self.columns.len(), "participant");
        writeln!(svg, r#"<text class="title" x="16" y="26">{first}{messages}, {participants}</text>"#)?;
        let count = |what, is: fn(&&Transfer) -> bool| {
            format!("{what}: {}", thousands(self.transfers.iter().filter(is).count()))
        };
        let line = |class: &str| format!(r#"<path class="line{class}" d="M0 0H30"/>"#);
        let cross = r#"<path class="line lost" d="M0 0H26m-4-4l8 8m0-8l-8 8"/>"#.to_owned();
        let dot = r#"<circle class="amber" cx="22" r="5"/>"#.to_owned();
        let mut x = 16;
        for (sign, text) in [
            (line(""), "message".to_owned()),
            (line(" reply"), "reply".to_owned()),
            (line(" half"), "one end seen".to_owned()),
            (cross, count("lost", |transfer| transfer.lost)),
            (line(" again"), count("duplicated", |transfer| transfer.received_at.len() > 1)),
            (dot, count("unanswered", |transfer| transfer.unanswered)),
        ] {
            writeln!(
                svg,
                r#"<g transform="translate({x} 50)">{sign}<text class="key" x="38" y="4">{text}</text></g>"#
            )?;
            x += 38 + text.len() * CHAR_WIDTH + 22;
        }
        Ok(())
    }

    fn draw_lifelines(&self, svg: &mut String) -> fmt::Result {
        let box_width = (self.column_width - 10).min(2 * MARGIN - 20);
        for ((.., name), x) in &self.columns {
            let name = printable(name);
            let shown = beginning(&name, (box_width - 6) / CHAR_WIDTH - 1);
            let (name, shown, left) = (Escaped(&name), Escaped(&shown), x - box_width / 2);
            let bottom = self.bottom;
            writeln!(
                svg,
                r#"<g><title>{name}</title><path class="life" d="M{x} {HEADER_HEIGHT}V{bottom}"/>"#
            )?;
            for top in [HEADER_HEIGHT, bottom] {
                writeln!(
                    svg,
                    r#"<rect class="name" x="{left}" y="{top}" width="{box_width}" height="{BOX_HEIGHT}" rx="4"/><text class="name" x="{x}" y="{}">{shown}</text>"#,
                    top + 16,
                )?;
            }
            svg.push_str("</g>\n");
        }
        Ok(())
    }

    /// Draws a message: time, arrows, a dot for a request without a response, and the label.
    fn draw_message(&self, svg: &mut String, transfer: &Transfer, arrow: &Arrow) -> fmt::Result {
        let Some(top) = arrow.sent.or(arrow.received.first().copied()) else { return Ok(()) };
        let Transfer { src, dest, .. } = transfer;
        let (from, to) = (self.columns[&participant(src)], self.columns[&participant(dest)]);
        writeln!(
            svg,
            r#"<g><title>{}</title><text class="time" x="{}" y="{}">{}</text>"#,
            self.tooltip(transfer),
            TIMES_WIDTH - 10,
            top + 3,
            seconds(arrow.at - self.start),
        )?;
        draw_arrows(svg, transfer, arrow, (from, top), to)?;
        if transfer.unanswered {
            writeln!(svg, r#"<circle class="amber" cx="{from}" cy="{top}" r="5"/>"#)?;
        }
        let mut number = match (transfer.in_reply_to, transfer.msg_id) {
            (Some(id), _) => format!(" ↩ {id}"),
            (None, Some(id)) => format!(" #{id}"),
            (None, None) => String::new(),
        };
        if transfer.received_at.len() > 1 {
            write!(number, " ×{}", transfer.received_at.len())?;
        }
        let (x, anchor, room) = if to < from {
            (from - 9, "end", from - 9 - TIMES_WIDTH)
        } else {
            (from + 9, "start", self.width - from - 9)
        };
        let room = (room / CHAR_WIDTH).saturating_sub(number.chars().count() + 1);
        let color = if transfer.lost { "lost" } else { class(transfer) };
        writeln!(
            svg,
            r#"<text class="label {color} {anchor}" x="{x}" y="{}">{}{number}</text></g>"#,
            top - 6,
            Escaped(&beginning(&printable(&transfer.kind), room)),
        )
    }

    fn tooltip(&self, transfer: &Transfer) -> String {
        let Transfer { src, dest, body, sent_at, received_at, lost, unanswered, .. } = transfer;
        let mut lines = vec![format!("{} → {}", Escaped(src), Escaped(dest))];
        lines.extend(sent_at.map(|at| format!("sent {}", seconds(at - self.start))));
        lines.extend(received_at.iter().map(|&at| format!("received {}", seconds(at - self.start))));
        lines.extend(lost.then(|| "lost".to_owned()));
        lines.extend(unanswered.then(|| "unanswered".to_owned()));
        lines.push(Escaped(body).to_string());
        lines.join("\n")
    }
}

const fn class(transfer: &Transfer) -> &'static str {
    if transfer.in_reply_to.is_some() { "reply" } else { "message" }
}

/// Draws an arrow for each arrival, half an arrow if the message was lost, or a horizontal arrow if no arrival is known.
fn draw_arrows(
    svg: &mut String,
    transfer: &Transfer,
    arrow: &Arrow,
    (from, top): (usize, usize),
    to: usize,
) -> fmt::Result {
    if transfer.lost {
        let (x, y) = (usize::midpoint(from, to) + if from == to { 24 } else { 0 }, top + 10);
        return writeln!(
            svg,
            r#"<path class="line lost" d="M{from} {top}L{x} {y}m-5-5l10 10m0-10l-10 10"/>"#
        );
    }
    let class = class(transfer);
    let half = if arrow.sent.is_none() || arrow.received.is_empty() { " half" } else { "" };
    let level = arrow.received.is_empty().then_some(top);
    for (index, &bottom) in arrow.received.iter().chain(&level).enumerate() {
        let again = if index > 0 { " again" } else { "" };
        let path = if from == to {
            let (out, bottom) = (from + 34, bottom.max(top + 8));
            format!("C{out} {top} {out} {bottom} {} {bottom}", to + 1)
        } else {
            format!("L{} {bottom}", if from < to { to - 1 } else { to + 1 })
        };
        writeln!(
            svg,
            r#"<path class="line {class}{half}{again}" marker-end="url(#{class}-head)" d="M{from} {top}{path}"/>"#
        )?;
    }
    Ok(())
}

/// Places all events from top to bottom. Returns the arrows, the long pauses and the y below the last event.
fn lay_out(transfers: &[Transfer]) -> (Vec<Arrow>, Vec<(usize, Duration)>, usize) {
    let mut arrows: Vec<Arrow> = transfers.iter().map(|_| Arrow::default()).collect();
    let mut breaks = Vec::new();
    let events = events(transfers);
    let mean_us = match &*events {
        [first, .., last] => (last.at - first.at).as_micros() / (events.len() as u64 - 1),
        _ => 0,
    };
    // Fewer than a quarter of the pauses can be longer than four times the mean.
    let break_from = Duration::from_micros(mean_us.saturating_mul(4)).max(Duration::from_millis(1));

    let mut y = HEADER_HEIGHT + BOX_HEIGHT;
    let mut label_y = y;
    let mut now = events.first().map_or(Instant::START, |event| event.at);
    for event in events {
        let (pause, before) = (event.at - now, y);
        if pause > break_from {
            breaks.push((y, pause));
            y += BREAK_HEIGHT;
        } else {
            let doublings = (1 + pause.as_micros() / 16).ilog2() as usize;
            y += (3 * doublings).clamp(STEP_MIN, STEP_MAX);
        }
        now = event.at;
        let arrow = &mut arrows[event.transfer];
        if event.is_first {
            y = y.max(label_y + ROW_HEIGHT).max(before + LABEL_HEIGHT);
            label_y = y;
            arrow.at = event.at;
        }
        match event.arrival {
            None => arrow.sent = Some(y),
            Some(_) => arrow.received.push(y),
        }
    }
    (arrows, breaks, y + ROW_HEIGHT)
}

/// The sort key of a participant, which ends with its name. Clients come first, then nodes, then others, each by number.
type Participant<'a> = (u8, &'a str, usize, &'a str);

fn participant(name: &str) -> Participant<'_> {
    let prefix = name.trim_end_matches(|c: char| c.is_ascii_digit());
    let rank = match prefix {
        "c" if name != prefix => 0,
        "n" if name != prefix => 1,
        _ => 2,
    };
    (rank, prefix, name.len(), name)
}

/// The length of a pause: `1.2 s`, `34 ms`.
fn span(pause: Duration) -> String {
    match pause.as_micros() {
        micros @ 1_000_000.. => format!("{}.{} s", micros / 1_000_000, micros / 100_000 % 10),
        micros @ 10_000.. => format!("{} ms", micros / 1_000),
        micros => format!("{}.{} ms", micros / 1_000, micros / 100 % 10),
    }
}

const STYLE: &str = r##"<style>
.messages { font: 11px ui-monospace, "DejaVu Sans Mono", Menlo, Consolas, monospace; }
.messages text { fill: #334155; }
.messages .title { font-size: 14px; font-weight: bold; fill: #0f172a; }
.messages .note { font-weight: bold; }
.messages .time, .messages .pause { font-size: 10px; text-anchor: end; fill: #64748b; }
.messages .pause { font-weight: bold; }
.messages .break { fill: #f1f5f9; }
.messages .life { stroke: #cbd5e1; fill: none; }
.messages rect.name { fill: #f8fafc; stroke: #94a3b8; }
.messages text.name { text-anchor: middle; font-weight: bold; fill: #0f172a; }
.messages .line { fill: none; stroke: #1d4ed8; stroke-width: 1.4; }
.messages .line.reply { stroke: #0f766e; }
.messages .line.half { stroke-width: 0.8; }
.messages .line.lost { stroke: #dc2626; stroke-width: 1.6; }
.messages .line.again { stroke-dasharray: 4 3; }
.messages .amber { fill: #f59e0b; stroke: #92400e; }
.messages .label { paint-order: stroke; stroke: #ffffff; stroke-width: 6px; stroke-linejoin: round; }
.messages .label.end { text-anchor: end; }
.messages .label.message { fill: #1e40af; }
.messages .label.reply { fill: #115e59; }
.messages .label.lost { fill: #b91c1c; }
</style>
<defs>
<marker id="message-head" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="8" markerHeight="8" markerUnits="userSpaceOnUse" orient="auto"><path d="M0 0.5L8 4L0 7.5z" fill="#1d4ed8"/></marker>
<marker id="reply-head" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="8" markerHeight="8" markerUnits="userSpaceOnUse" orient="auto"><path d="M0 0.5L8 4L0 7.5z" fill="#0f766e"/></marker>
</defs>
<g class="messages">
"##;
