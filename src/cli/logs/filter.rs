//! The options that select events.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::io;

use clap::Args;

use super::states::is_state;
use crate::args::seconds;
use crate::cli::print::terminal::{invalid, print_note};
use crate::time::Duration;
use crate::workbench::events::log::{Log, is_client};
use crate::workbench::events::record::{Kind, Record};
use crate::workbench::text::format;

/// The names for `--type` that each test has.
const CATEGORIES: [&str; 7] = ["operation", "message", "drop", "fault", "stderr", "state", "note"];

/// The further words in the column of events. A type of the test with such a name wins, as `send` does in `kafka`.
const EVENTS: [(&str, Kind); 6] = [
    ("invoke", Kind::Invoke),
    ("ok", Kind::Ok),
    ("fail", Kind::Fail),
    ("info", Kind::Info),
    ("send", Kind::Send),
    ("receive", Kind::Receive),
];

/// Maximum names that an error lists.
const LISTED_MAX: usize = 20;

/// An event has to match each option, and one of the values of each option.
#[derive(Args)]
pub(super) struct Filter {
    /// Show only the events of these nodes, services or clients, and the faults of the network
    #[arg(long = "node", value_name = "NAMES", value_delimiter = ',')]
    nodes: Vec<String>,
    /// Show only events from this time of the test on
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    from: Option<Duration>,
    /// Show only events up to this time of the test
    #[arg(long, value_name = "SECONDS", value_parser = seconds)]
    to: Option<Duration>,
    /// Show only these types: operation, message, drop, fault, stderr, state, note, an event such as invoke or fail, or the type of a message, operation or fault
    #[arg(long = "type", value_name = "TYPES", value_delimiter = ',')]
    types: Vec<String>,
    /// Do not show these types
    #[arg(long, value_name = "TYPES", value_delimiter = ',')]
    hide: Vec<String>,
    /// Show only events whose body or text contains this text; repeatable
    #[arg(long = "grep", visible_alias = "text", value_name = "TEXT", allow_hyphen_values = true)]
    texts: Vec<String>,
    /// The [`EVENTS`] that are no type of the test.
    #[arg(skip)]
    events: OnceCell<Vec<(&'static str, Kind)>>,
}

impl Filter {
    /// Refuses a node or a span of time that cannot match. A type that does not occur gets a note.
    pub(super) fn check(&self, log: &Log) -> io::Result<()> {
        if let (Some(from), Some(to)) = (self.from, self.to)
            && from > to
        {
            return Err(invalid(format!(
                "--from {} is after --to {}",
                format::seconds(from),
                format::seconds(to)
            )));
        }

        let occurs = |name: &str| log.records.iter().any(|record| involves(record, name, log));
        if let Some(name) = self.nodes.iter().find(|name| !occurs(name)) {
            let nodes = listed(log.records.iter().filter_map(|record| record.node.as_deref()));
            return Err(invalid(format!("--node {name}: no such node or client; this test has {nodes}")));
        }

        let names = || log.records.iter().filter_map(|record| record.name.as_deref());
        for name in self.types.iter().chain(&self.hide) {
            let is_event = EVENTS.iter().any(|(word, _)| word == name);
            if !CATEGORIES.contains(&&**name) && !is_event && !names().any(|found| found == name) {
                let categories = CATEGORIES.join(", ");
                print_note(&format_args!(
                    "no event has the type {name}; types: {categories}, {}",
                    listed(names())
                ));
            }
        }
        Ok(())
    }

    pub(super) fn matches(&self, record: &Record, log: &Log) -> bool {
        let body = log.message(record).map(|message| message.body.get());
        let contains =
            |text: &str| body.into_iter().chain(record.text.as_deref()).any(|own| own.contains(text));
        let is_type = |word| log.records.iter().any(|record| record.name.as_deref() == Some(word));
        let events =
            self.events.get_or_init(|| EVENTS.into_iter().filter(|&(word, _)| !is_type(word)).collect());
        let is_named = |name: &str| has_type(record, name) || events.contains(&(name, record.event));
        let is_of_all_nodes = record.node.is_none() && record.nodes.is_empty();

        self.is_in_time(record)
            && (is_of_all_nodes || allows(&self.nodes, |name| involves(record, name, log)))
            && allows(&self.types, is_named)
            && !self.hide.iter().any(|name| is_named(name))
            && allows(&self.texts, contains)
    }

    /// Whether the user has named types or texts to show.
    pub(super) const fn selects_content(&self) -> bool {
        !self.types.is_empty() || !self.texts.is_empty()
    }

    pub(super) fn allows_node(&self, node: &str) -> bool {
        allows(&self.nodes, |name| name == node)
    }

    fn is_in_time(&self, record: &Record) -> bool {
        let Some(time) = record.time_us else { return self.from.is_none() && self.to.is_none() };
        self.from.is_none_or(|from| time >= from.as_micros())
            && self.to.is_none_or(|to| time <= to.as_micros())
    }
}

/// Whether an option has no values, or one that matches.
fn allows(values: &[String], matches: impl Fn(&str) -> bool) -> bool {
    values.is_empty() || values.iter().any(|value| matches(value))
}

/// Whether an event happened at this node or service, or belongs to this client.
fn involves(record: &Record, name: &str, log: &Log) -> bool {
    if is_client(name) {
        return record.client.as_deref() == Some(name)
            || log.message(record).is_some_and(|message| message.src == name || message.dest == name);
    }
    record.node.iter().chain(&record.nodes).any(|node| node == name)
}

fn has_type(record: &Record, name: &str) -> bool {
    let categories: &[_] = match record.event {
        Kind::Invoke | Kind::Ok | Kind::Fail | Kind::Info => &["operation"],
        Kind::Send | Kind::Receive => &["message"],
        Kind::Drop => &["message", "drop"],
        Kind::Fault | Kind::FaultEnd => &["fault"],
        Kind::Stderr if is_state(record) => &["stderr", "state"],
        Kind::Stderr => &["stderr"],
        Kind::Note => &["note"],
    };
    categories.contains(&name) || record.name.as_deref() == Some(name)
}

/// Returns the first of the different names, separated by commas.
fn listed<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let names: BTreeSet<_> = names.collect();
    let rest = (names.len() > LISTED_MAX).then_some("…");
    names.into_iter().take(LISTED_MAX).chain(rest).collect::<Vec<_>>().join(", ")
}
