//! The pictures of a test.

use std::ops::Range;

use super::finished::Report;
use super::over_time;
use crate::workbench::checker::Verdict;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::text::format::{counted, thousands};
use crate::workbench::trace::svg::highlighted_diagram;
use crate::workbench::verdict::first_error::FirstError;
use crate::workbench::workload::Picture;

/// Maximum number of drawn messages.
const MESSAGES_MAX: usize = 300;

/// Maximum number of drawn messages that were sent before the first fault.
const MESSAGES_BEFORE_FAULT: usize = 50;

/// Maximum number of drawn messages that were sent before the request of the wrong operation.
const MESSAGES_BEFORE_REQUEST: usize = 200;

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
    let request = wrong_request(report);
    let (range, description) = select_messages(report, request);
    if range.is_empty() {
        return None;
    }

    let journal = report.world.journal();
    let sent = usize::try_from(journal.clients.sent + journal.servers.sent).unwrap_or(usize::MAX);
    let highlighted = request.filter(|index| range.contains(index)).map(|index| index - range.start);
    let mut transfers = journal.transfers(range.clone());
    if report.results.verdict != Verdict::Valid {
        // The index has the whole journal, so the diagram agrees with the summary.
        let index = report.results.call_index(report.world);
        for (transfer, message) in transfers.iter_mut().zip(range.clone()) {
            let is_answered =
                index.response(message).is_some_and(|response| !journal.entries()[response].is_lost());
            transfer.unanswered = index.is_call(message) && !is_answered;
        }
    }
    Some(Picture {
        file: "messages.svg".to_owned(),
        caption: format!("{} of {}, {description}", counted(range.len(), "message"), thousands(sent)),
        svg: highlighted_diagram(&transfers, highlighted),
    })
}

/// Returns the index of the wrong operation's first request in the journal.
fn wrong_request(report: &Report<'_>) -> Option<usize> {
    let world = report.world;
    let operation = FirstError::of(world, report.results)?.operation?;
    if let Some(request) = report.results.call_index(world).messages_of(operation).next() {
        return Some(request);
    }

    // The index has only the requests that have arrived.
    let invocation = &world.history()[operation];
    let client = report.results.names.client(invocation.process);
    let client = Address::parse(&client)?;

    let is_request = |entry: &Entry| entry.src == client && entry.sent >= invocation.interval.invoked;
    world.journal().entries().iter().position(is_request)
}

/// Returns the messages to draw, and their description: the last messages if a node ended the test, or else the messages
/// around the wrong operation's request or the first fault. If there are operations, messages before the first operation are
/// left out.
fn select_messages(report: &Report<'_>, request: Option<usize>) -> (Range<usize>, &'static str) {
    let world = report.world;
    let entries = world.journal().entries();
    let first_after = |at| entries.partition_point(|entry| entry.sent <= at);
    let first_in_fault = world.faults().first().map(|window| first_after(window.from));

    let (mut start, description) = match (request, first_in_fault) {
        _ if report.results.failure.is_some() => {
            (entries.len().saturating_sub(MESSAGES_MAX), "up to the end of the test")
        }
        (Some(index), _) => (
            index.saturating_sub(MESSAGES_BEFORE_REQUEST),
            "around the request of the wrong operation (yellow)",
        ),
        (_, Some(index)) if index < entries.len() => {
            (index.saturating_sub(MESSAGES_BEFORE_FAULT), "around the beginning of the first fault")
        }
        _ => (0, "from the first operation on"),
    };
    if !world.history().is_empty() {
        start = start.max(first_after(world.started())).min(request.unwrap_or(usize::MAX));
    }
    (start..entries.len().min(start + MESSAGES_MAX), description)
}
