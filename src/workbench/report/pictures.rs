//! The pictures of a test.

use std::ops::Range;

use super::finished::Report;
use super::over_time;
use crate::time::Instant;
use crate::workbench::text::format::{counted, thousands};
use crate::workbench::trace::svg::diagram;
use crate::workbench::workload::Picture;

/// Maximum number of drawn messages.
const MESSAGES_MAX: usize = 300;

/// Maximum number of drawn messages that were sent before the first fault.
const MESSAGES_BEFORE_FAULT: usize = 50;

pub(super) struct Pictures {
    /// Pictures of what the checker found.
    pub found: Vec<Picture>,
    pub over_time: Vec<Picture>,
    /// A sequence diagram of some messages.
    pub messages: Option<Picture>,
}

impl Pictures {
    pub(super) fn new(report: &Report<'_>) -> Self {
        Self {
            found: report.results.finding.pictures(report.world.history()),
            over_time: over_time::draw(report.world),
            messages: draw_messages(report),
        }
    }

    /// The name and the contents of each picture's file.
    pub(super) fn files(&self) -> impl Iterator<Item = (&str, &str)> {
        let pictures = self.found.iter().chain(&self.over_time).chain(&self.messages);
        pictures.map(|picture| (&*picture.file, &*picture.svg))
    }
}

fn draw_messages(report: &Report<'_>) -> Option<Picture> {
    let (range, description) = select_messages(report);
    if range.is_empty() {
        return None;
    }

    let journal = report.world.journal();
    let sent = usize::try_from(journal.clients.sent + journal.servers.sent).unwrap_or(usize::MAX);
    Some(Picture {
        file: "messages.svg".to_owned(),
        caption: format!("{} of {}, {description}", counted(range.len(), "message"), thousands(sent)),
        svg: diagram(&journal.transfers(range), Instant::START, MESSAGES_MAX),
    })
}

/// Returns the messages to draw, and their description: the last messages if a node ended the test, or else the messages
/// around the first fault. If there are operations, messages before the first operation are left out.
fn select_messages(report: &Report<'_>) -> (Range<usize>, &'static str) {
    let world = report.world;
    let entries = world.journal().entries();
    let first_after = |at| entries.partition_point(|entry| entry.sent <= at);
    let first_in_fault = world.faults().first().map(|window| first_after(window.from));

    let (mut start, description) = match first_in_fault {
        _ if report.results.failure.is_some() => {
            (entries.len().saturating_sub(MESSAGES_MAX), "up to the end of the test")
        }
        Some(index) if index < entries.len() => {
            (index.saturating_sub(MESSAGES_BEFORE_FAULT), "around the beginning of the first fault")
        }
        _ => (0, "from the first operation on"),
    };
    if !world.history().is_empty() {
        start = start.max(first_after(world.started()));
    }
    (start..entries.len().min(start + MESSAGES_MAX), description)
}
