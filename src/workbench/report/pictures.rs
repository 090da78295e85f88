//! The pictures of a test.

use std::fmt::{self, Write as _};
use std::ops::Range;

use super::finished::Report;
use super::over_time;
use crate::time::Instant;
use crate::workbench::text::format::{Escaped, counted, thousands};
use crate::workbench::trace::svg::diagram;
use crate::workbench::workload::Picture;

const MESSAGES_DRAWN: usize = 300;

/// Maximum number of drawn messages that were sent before the first fault.
const MESSAGES_BEFORE: usize = 50;

const MESSAGES: &str = "messages.svg";

pub(super) struct Pictures {
    /// Pictures of what the checker found.
    pub found: Vec<Picture>,
    pub over_time: Vec<Picture>,
    /// A sequence diagram of some messages.
    pub messages: Option<Picture>,
}

impl Pictures {
    pub fn all(&self) -> impl Iterator<Item = &Picture> {
        self.found.iter().chain(&self.over_time).chain(&self.messages)
    }
}

impl Report<'_> {
    pub(super) fn pictures(&self) -> Pictures {
        let (range, why) = self.messages();
        let messages = (!range.is_empty()).then(|| {
            let journal = self.world.journal();
            let sent = usize::try_from(journal.clients.sent + journal.servers.sent).unwrap_or(usize::MAX);
            let caption = format!("{} of {}, {why}", counted(range.len(), "message"), thousands(sent));
            let svg = diagram(&journal.transfers(range), Instant::START, MESSAGES_DRAWN);
            Picture { file: MESSAGES.to_owned(), caption, svg }
        });
        let found = self.results.finding.pictures(self.world.history());
        Pictures { found, over_time: over_time::draw(self.world), messages }
    }

    /// Returns the messages to draw, and their description: the last messages if a node ended the test, or else the messages
    /// around the first fault. If there are operations, messages before the first operation are left out.
    fn messages(&self) -> (Range<usize>, &'static str) {
        let entries = self.world.journal().entries();
        let after = |at| entries.partition_point(|entry| entry.sent <= at);
        let first = if self.world.history().is_empty() { 0 } else { after(self.world.started()) };
        let from = |start: usize| {
            let start = start.max(first);
            start..entries.len().min(start + MESSAGES_DRAWN)
        };
        if self.results.failure.is_some() {
            return (from(entries.len().saturating_sub(MESSAGES_DRAWN)), "up to the end of the test");
        }
        match self.world.faults().first().map(|window| after(window.from)) {
            Some(fault) if fault < entries.len() => {
                (from(fault.saturating_sub(MESSAGES_BEFORE)), "around the beginning of the first fault")
            }
            _ => (from(first), "from the first operation on"),
        }
    }
}

/// Writes a picture with its caption and a link to its file.
pub fn write_picture(html: &mut String, picture: &Picture) -> fmt::Result {
    let Picture { file, caption, svg } = picture;
    let caption = Escaped(caption);
    writeln!(
        html,
        r#"<figure><div class="picture">
{svg}</div><figcaption><span>{caption}</span><a href="{file}">{file}</a></figcaption></figure>"#,
    )
}
