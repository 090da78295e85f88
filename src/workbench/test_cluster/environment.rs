//! The environment of the nodes in a test cluster: the simulated cluster, and their messages to the test.

use std::borrow::Cow;
use std::collections::VecDeque;

use serde::Deserialize;
use serde_json::Value;

use crate::time::Instant;
use crate::wire::lines::NextLine;
use crate::wire::out::OutBuffer;
use crate::workbench::cluster::{Agreements, Cluster};
use crate::workbench::driver::hosts::Surroundings;
use crate::workbench::environment::journal::Address;
use crate::workbench::environment::network::Latency;
use crate::workbench::environment::settings::Settings;

/// Maximum messages that the test has not taken.
const UNTAKEN_MAX: usize = 100_000;

/// A message of a node to the test, which plays its receiver.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Said {
    /// When the message was sent.
    pub at: Instant,
    /// The sender: the node, unless the node wrote another `src`.
    pub src: String,
    /// The receiver of the message.
    pub dest: String,
    /// The body of the message.
    pub body: Value,
    /// The line as it was written, without its newline.
    pub line: String,
}

/// The environment of the nodes.
pub(super) struct Environment {
    pub(super) cluster: Cluster<Delivery>,
    /// Whether a node was ever started, by its number.
    pub(super) was_started: Vec<bool>,
    pub(super) has_services: bool,
    pub(super) is_network_played: bool,
    /// Messages to the test that the test has not taken.
    pub(super) untaken: VecDeque<Said>,
    agreements: Agreements,
}

/// A line that a node gets later.
#[derive(Debug)]
pub(super) struct Delivery {
    pub(super) node: usize,
    pub(super) line: Vec<u8>,
}

impl Environment {
    /// An environment for nodes with these numbers.
    pub(super) fn new(numbers: &[usize]) -> Self {
        let count = numbers.iter().max().map_or(0, |last| last + 1);
        let settings = Settings {
            nodes: count,
            latency: Latency::NONE,
            journal_size: usize::MAX,
            ..Settings::default()
        };

        let mut cluster = Cluster::new(&settings);
        cluster.accepts_any_client = true;
        for (number, node) in cluster.nodes.iter_mut().enumerate() {
            node.is_left_out = !numbers.contains(&number);
        }

        Self {
            cluster,
            was_started: vec![false; count],
            has_services: false,
            is_network_played: false,
            untaken: VecDeque::new(),
            agreements: Agreements::default(),
        }
    }

    /// Whether the test plays the client, node or service with this name.
    fn is_played(&self, name: &str) -> bool {
        match Address::parse(name) {
            Some(Address::Node(_)) if self.is_network_played => true,
            Some(Address::Node(node)) => self.was_started.get(node) != Some(&true),
            Some(Address::Service(_)) => !self.has_services,
            _ => true,
        }
    }

    /// Adds a message to the test.
    fn push_untaken(&mut self, at: Instant, line: &str) {
        #[derive(Deserialize)]
        struct Message {
            src: String,
            dest: String,
            body: Value,
        }

        assert!(self.untaken.len() < UNTAKEN_MAX, "{UNTAKEN_MAX} messages to the test were not taken");
        match serde_json::from_str(line) {
            Ok(Message { src, dest, body }) => {
                self.untaken.push_back(Said { at, src, dest, body, line: line.to_owned() });
            }
            Err(error) => panic!("expected a message with src, dest and body, found {line}: {error}"),
        }
    }
}

impl Surroundings for Environment {
    fn inbox(&mut self, node: usize) -> &mut OutBuffer {
        &mut self.cluster.nodes[node].inbox
    }

    fn handle_line(&mut self, now: Instant, node: usize, line: NextLine<'_>) {
        #[derive(Deserialize)]
        struct Destination<'a> {
            #[serde(borrow)]
            dest: Cow<'a, str>,
        }

        let text = match line {
            NextLine::Line(line) => String::from_utf8_lossy(line.bytes()),
            NextLine::TooLong(_) => Cow::Borrowed(""),
        };
        let is_played = serde_json::from_str(&text).is_ok_and(|Destination { dest }| self.is_played(&dest));
        if !is_played {
            // The cluster also reports lines that are not messages.
            return self.cluster.handle_line(now, node, line, |_, _| Ok(()));
        }

        self.cluster.check_line(now, node, line);
        if !self.is_over() {
            self.push_untaken(now, &text);
        }
    }

    fn note_value(&mut self, now: Instant, node: usize, key: &str, value: &str) {
        if let Err(reason) = self.agreements.record(now, node, key, value) {
            panic!("{reason}");
        }
    }

    fn fail_assertion(&mut self, node: usize, broken: &str) {
        panic!("n{node}: assertion failed: {broken}");
    }

    fn is_over(&self) -> bool {
        self.cluster.failure.is_some() || !self.cluster.protocol_errors.is_empty()
    }
}
