//! `kafka`: an append-only log for each key, which clients poll without gaps.
//!
//! A client keeps the next offset of each assigned key. A `poll` requests messages from these offsets on, and commits
//! the offsets that it received. An `assign` requests the committed offsets. Known keys keep their next offset, and new
//! keys start at 0. A `crash` sends no request: the client loses its state and continues as another process.
//!
//! Operations have the values of Jepsen's histories:
//!
//! | `f` | invocation | result |
//! | --- | --- | --- |
//! | `send` | `[["send", key, message]]` | `[["send", key, [offset, message]]]` |
//! | `poll` | `[["poll"]]` | `[["poll", {key: [[offset, message], …]}]]`; the last item is the error of a failed commit |
//! | `assign` | `[key, …]`, or `{"keys": …, "from": "committed"}` | `{"keys": …, "from": …, "committed": {key: offset}}` |
//! | `assign` | `{"keys": …, "from": "beginning"}` | the value of the invocation |
//! | `crash` | `null` | always indeterminate |
//!
//! In a recorded history, the result of a `poll` can be `[["poll"]]`. Its messages are unknown.

mod client;
mod compact;
mod generator;
mod messages;
mod pictures;
mod polls;
mod value;

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::json;

use self::client::Consumer;
use self::compact::compact;
use self::generator::Logs;
use self::messages::{COMMIT, LIST, POLL, SEND};
use self::pictures::draw;
use self::value::{assign, expected_form, keys_of};
use super::contract::{
    Client, Detail, Finding, Foreign, Generator, Headline, Picture, UnknownCause, Workload,
};
use super::properties::{Order, Properties};
use super::reads_and_writes::FINAL_PHASE;
use super::rpc::Rpc;
use crate::time::Duration;
use crate::workbench::checker::kafka::{self, Cause};
use crate::workbench::checker::question::{Mark, Missed, Question};
use crate::workbench::checker::{Findings, Verdict};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation};
use crate::workbench::text::format::counted;

/// See the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct Kafka;

impl Workload for Kafka {
    fn name(&self) -> &'static str {
        "kafka"
    }

    fn about(&self) -> &'static str {
        "Append-only logs, which clients poll without gaps"
    }

    fn properties(&self) -> Properties {
        Properties {
            is_in_maelstrom: true,
            keeps_client_after: &["assign"],
            order: Order::Ignored,
            copies_results: true,
            needs_each_node: true,
            never_refused: &["send", "poll", "commit_offsets", "list_committed_offsets"],
            ..Properties::default()
        }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&SEND, &POLL, &COMMIT, &LIST]
    }

    fn operations(&self) -> Vec<&'static str> {
        vec!["send", "poll", "assign", "crash"]
    }

    fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
        Box::new(Logs::new(settings))
    }

    fn client(&self, _: &Settings) -> Box<dyn Client> {
        Box::new(Consumer::default())
    }

    fn may_need_a_leader(&self) -> bool {
        true
    }

    fn is_idempotent(&self, f: &str) -> bool {
        f == "assign"
    }

    fn counts(&self, f: &str) -> bool {
        f != "crash"
    }

    fn final_phase(&self) -> Option<Duration> {
        Some(FINAL_PHASE)
    }

    fn import(&self, f: &str, value: Data, more: &[(Box<str>, Data)]) -> Data {
        if f != "assign" || matches!(value, Data::Map(_)) {
            return value;
        }

        let member = |name: &str| more.iter().find(|(key, _)| &**key == name).map(|(_, value)| value);
        let from = match member("seek-to-beginning?") {
            Some(Data::Bool(true)) => "beginning",
            _ => member("from").and_then(Data::as_text).unwrap_or("zero"),
        };
        assign(value, from, member("committed").cloned())
    }

    fn foreign_operation(&self, f: &str) -> Option<Foreign> {
        match f {
            "debug-topic-partitions" => Some(Foreign::Ignored),
            "subscribe" => Some(Foreign::Refused(
                "assign in place of subscribe, because the check needs the keys that each consumer polls",
            )),
            "txn" => Some(Foreign::Refused(
                "single sends and polls, because transactions of Kafka are not checked",
            )),
            _ => None,
        }
    }

    fn export(&self, f: &str, value: &Data) -> (Data, Vec<(&'static str, Data)>) {
        if f != "assign" {
            return (value.clone(), Vec::new());
        }

        let mut more = Vec::new();
        match value.get("from").and_then(Data::as_text) {
            Some("beginning") => more.push(("seek-to-beginning?", Data::Bool(true))),
            Some("committed") => more.push(("from", "committed".into())),
            _ => {}
        }
        if let Some(committed) = value.get("committed") {
            more.push(("committed", committed.clone()));
        }
        (keys_of(value).clone(), more)
    }

    fn misfit(&self, operation: &Operation, answer: Option<&Data>) -> Option<&'static str> {
        expected_form(operation, answer)
    }

    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
        self.check_with_names(history, settings, &Arc::default())
    }

    fn check_with_names(&self, history: &[Invocation], _: &Settings, names: &Arc<Names>) -> Box<dyn Finding> {
        Box::new(kafka::check(&compact(history), names))
    }
}

/// Creates the questions about the cause of an anomaly.
fn questions(anomaly: &kafka::Anomaly, history: &[Invocation]) -> Vec<Question> {
    let key = &anomaly.key;
    let name = |message: &str| format!("message {message} of key {key}");
    match &anomaly.cause {
        Some(Cause::Missed { send, message, polls }) => {
            let missed = |poll: &usize| Missed::new(*send, name(message), Mark::of(key, message), *poll);
            polls.iter().map(missed).map(Question::Missed).collect()
        }
        Some(Cause::Twice { send, message, seen }) => {
            let what = (name(message), Mark::of(key, message));
            vec![Question::Doubled { write: *send, what, read: *seen }]
        }
        &Some(Cause::SameOffset { first, again }) => {
            // The offset of an indeterminate send is unknown.
            let is_acknowledged = |send: usize| history.get(send).and_then(Invocation::answer).is_some();
            if !is_acknowledged(first) || !is_acknowledged(again) {
                return Vec::new();
            }
            let what = format!("offset {} of key {key}", anomaly.offset.unwrap_or_default());
            vec![Question::GivenTwice { first, again, what }]
        }
        Some(Cause::Failed { send, message, poll }) => {
            vec![Question::Denied { write: *send, mark: Mark::of(key, message), read: *poll }]
        }
        None => Vec::new(),
    }
}

impl Finding for kafka::KafkaResults {
    fn verdict(&self) -> Verdict {
        self.verdict
    }

    fn unknown_cause(&self) -> UnknownCause {
        UnknownCause::undecided_if(!self.anomalies.is_empty() || !self.blind.is_empty())
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn headline(&self) -> Option<Headline> {
        let (kind, findings) = self.anomalies.first_key_value()?;
        let sentence = format!("the logs have {} of {kind}", counted(findings.total, "case"));
        let key = findings.listed.first().map(|anomaly| anomaly.key.clone());
        Some(Headline { key, repeated: Some(kind.to_string()), ..Headline::new(kind.name(), sentence) })
    }

    /// An operation has the same index in the checker's input as in the history.
    fn offending(&self, _: &[Invocation]) -> Vec<usize> {
        // The other kinds are often consequences of the first one.
        let first = self.anomalies.values().take(1).flat_map(|findings| findings.listed.iter().take(3));
        let wrong = |anomaly: &kafka::Anomaly| match &anomaly.cause {
            // The send of a missing message is correct, so the poll without the message is first.
            Some(Cause::Missed { send, polls, .. }) if *send == anomaly.operation => {
                [*polls.first().unwrap_or(send), *send]
            }
            Some(Cause::SameOffset { first, again }) => [*again, *first],
            // The error of the send is wrong, and the poll shows it.
            Some(Cause::Failed { send, poll, .. }) => [*send, *poll],
            _ => [anomaly.operation, anomaly.other],
        };
        let mut seen = BTreeSet::new();
        first.flat_map(wrong).filter(|&operation| seen.insert(operation)).collect()
    }

    fn questions(&self, history: &[Invocation]) -> Vec<Question> {
        // One anomaly of each kind.
        let listed = self.anomalies.values().map(|findings| &findings.listed);
        let caused = listed.filter_map(|listed| listed.iter().find(|anomaly| anomaly.cause.is_some()));
        caused.flat_map(|anomaly| questions(anomaly, history)).collect()
    }

    fn anomalies(&self) -> Vec<String> {
        self.anomalies.keys().map(ToString::to_string).collect()
    }

    fn keep_certain_anomalies(&mut self) -> bool {
        self.anomalies.retain(|kind, _| !matches!(kind, kafka::Kind::LostWrite | kafka::Kind::Unseen));
        let listed = self.anomalies.values().flat_map(|findings| &findings.listed);
        let is_broken = |key| listed.clone().any(|anomaly| *anomaly.key == *self.key_name(key));
        self.broken = self.broken.iter().copied().filter(|&(key, _)| is_broken(key)).collect();
        self.verdict = if self.anomalies.is_empty() { Verdict::Unknown } else { Verdict::Invalid };
        true
    }

    fn details(&self) -> Vec<Detail> {
        let mut anomalies = serde_json::Map::new();
        let mut counts = Vec::new();
        for (kind, Findings { total, listed, .. }) in &self.anomalies {
            let examples: Vec<_> = listed
                .iter()
                .map(
                    |anomaly| json!({"key": anomaly.key, "offset": anomaly.offset, "what": anomaly.sentence}),
                )
                .collect();
            anomalies.insert(kind.name().to_owned(), json!({"count": total, "examples": examples}));
            counts.push(format!("{}: {total}", kind.name()));
        }

        let lag = self.worst_lag.map(|lag| {
            json!({
                "time_us": lag.at.as_micros(),
                "process": lag.process,
                "key": self.key_name(lag.key),
                "lag_us": lag.age.as_micros(),
            })
        });
        vec![
            Detail::new("sent", "messages acknowledged", self.sent),
            Detail::new("polled", "messages polled", self.polled),
            Detail::new("commits", "commits", self.commits),
            Detail::new("commits_ok", "successful commits", self.commits_ok),
            Detail::new("anomalies", "", anomalies),
            Detail::new("anomaly_counts", "anomalies", counts),
            Detail::new("worst_realtime_lag", "largest lag", lag),
        ]
    }

    fn pictures(&self, history: &[Invocation]) -> Vec<Picture> {
        let history = if self.broken.is_empty() { kafka::History::default() } else { compact(history) };
        draw(&history, self, &self.names)
    }
}
