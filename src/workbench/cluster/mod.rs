//! The cluster of a test: the nodes' inboxes, the network, the services and the faults, without processes or a clock.
//!
//! The owner passes in the time, the [lines that nodes write](Cluster::handle_line) and the [requests of
//! clients](Cluster::request), and receives the responses to clients. It can also schedule reminders of type `R`
//! among the other events.

mod agenda;
mod failure;
mod frame;
mod inbox;
mod output;
mod packets;
mod response;
mod transit;

use self::agenda::{Agenda, Due, take_due};
use self::failure::shown;
pub use self::failure::{Breach, Failure, UnexpectedReplies};
use self::frame::Names;
use self::packets::Packets;
pub use self::response::{Response, ToClient};
use crate::json::parser::Parser;
use crate::time::Instant;
use crate::timer::TimerKey;
use crate::wire::out::OutBuffer;
use crate::wire::reader::Reader;
use crate::workbench::checker::Verdict;
use crate::workbench::environment::journal::{Address, Journal};
use crate::workbench::environment::nemesis::{Nemesis, ProcessCommand};
use crate::workbench::environment::network::Network;
use crate::workbench::environment::services::Services;
use crate::workbench::environment::settings::Settings;

/// See the [module](self).
#[derive(Debug)]
pub struct Cluster<R> {
    pub now: Instant,
    agenda: Agenda<R>,
    pub nodes: Vec<Node>,
    names: Names,
    /// Number of nodes that have not responded to their `init`.
    pub inits: usize,
    /// Maximum bytes in the inbox of a node.
    inbox_max: usize,
    pub network: Network,
    packets: Packets,
    services: Services,
    pub nemesis: Nemesis,
    /// Whether faults can begin and end.
    has_faults: bool,
    /// Commands that the driver has not taken.
    pub commands: Vec<ProcessCommand>,
    /// Number of clients so far.
    clients: usize,
    /// Whether every name of a client is valid, even if no such client was opened.
    pub has_every_client: bool,
    pub journal: Journal,
    /// Parses the output of nodes; `None` while it parses a line.
    reader: Option<Box<Reader>>,
    /// Parses requests to services and unusual messages of nodes.
    parser: Parser,
    /// Buffer for the body of a request.
    body: Vec<u8>,
    /// Messages whose `src` is not the node that wrote them.
    pub borrowed_names: UnexpectedReplies,
    /// The first node that wrote to itself with the `src` of a client, and that client.
    pub swapped: Option<(usize, Address)>,
    pub breaches: Vec<Failure>,
    pub failure: Option<Failure>,
}

#[derive(Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Node {
    /// Lines that the node has not read.
    pub inbox: OutBuffer,
    /// Messages that wait until the node has responded to `init`.
    held: Vec<Box<[u8]>>,
    /// Length of the inbox after the last line was added.
    backlog: usize,
    /// When the node last read from its inbox, as far as known.
    read_at: Instant,
    /// Whether the node was killed and has not restarted.
    pub is_dead: bool,
    pub is_paused: bool,
    /// Whether the node lacks processor time. Such a node has more time for its responses.
    pub is_slow: bool,
    /// When the node got its `init`.
    started: Instant,
    /// Whether no node has this number.
    pub is_left_out: bool,
    /// The client that waits for the response to `init`, and its timeout.
    pub init: Option<(usize, TimerKey)>,
}

impl<R> Cluster<R> {
    /// A cluster before its first message.
    pub fn new(settings: &Settings) -> Self {
        let Settings { seed, limits, .. } = *settings;
        let numbers = settings.node_numbers();
        let node = |number| Node { is_left_out: !numbers.contains(&number), ..Node::default() };
        Self {
            now: Instant::START,
            agenda: Agenda::new(),
            nodes: (0..numbers.end).map(node).collect(),
            names: Names { first: settings.first_node, given: settings.node_names.clone() },
            inits: 0,
            inbox_max: limits.inbox_bytes,
            network: Network::new(seed, settings.latency, numbers.end),
            packets: Packets::new(limits.under_way_bytes),
            services: Services::default(),
            nemesis: Nemesis::new(settings),
            has_faults: false,
            commands: Vec::new(),
            clients: 0,
            has_every_client: false,
            journal: Journal::new(settings.journal_size, limits.journal_bytes, settings.logging),
            reader: None,
            parser: Parser::new(),
            body: Vec::new(),
            borrowed_names: UnexpectedReplies::default(),
            swapped: None,
            breaches: Vec::new(),
            failure: None,
        }
    }

    /// Opens a client and returns its number.
    pub const fn open_client(&mut self) -> usize {
        self.clients += 1;
        self.clients - 1
    }

    /// Schedules a reminder for the owner.
    pub fn remind(&mut self, at: Instant, what: R) -> TimerKey {
        self.agenda.insert(at, Due::Reminder(what))
    }

    /// Schedules a reminder for the owner, after all other events of that time.
    pub fn remind_last(&mut self, at: Instant, what: R) {
        self.agenda.insert(at, Due::LastReminder(what));
    }

    /// Cancels a reminder.
    pub fn forget(&mut self, reminder: TimerKey) {
        self.agenda.cancel(reminder);
    }

    /// When to call [`handle_timeout`](Self::handle_timeout).
    pub fn poll_timeout(&mut self) -> Option<Instant> {
        self.agenda.next_deadline()
    }

    /// Handles the events that are due, until the test fails. `remind` handles the owner's reminders.
    pub fn handle_timeout(&mut self, now: Instant, mut remind: impl FnMut(&mut Self, R)) {
        self.now = now;
        let mut rest = Vec::new();
        while self.failure.is_none()
            && let Some(event) = rest.pop().or_else(|| take_due(&mut self.agenda, now, &mut rest))
        {
            match event {
                Due::Fault(place) => self.toggle_fault(place),
                Due::Arrival(packet) => self.arrive(packet),
                Due::InitTimeout(node) => self.give_up_init(node),
                Due::Reminder(what) | Due::LastReminder(what) => remind(self, what),
            }
        }
    }

    /// Starts the faults of the settings.
    pub fn start_faults(&mut self) {
        self.has_faults = true;
        for place in self.nemesis.sources() {
            self.expect_fault(place);
        }
    }

    /// Ends all faults. No further fault begins.
    pub fn heal(&mut self) {
        self.has_faults = false;
        let commands = self.nemesis.heal(self.now, &mut self.network);
        self.apply(commands);
    }

    /// Ends the test as invalid because of a node.
    pub fn fail(&mut self, node: usize, reason: String, line: Option<&[u8]>) {
        self.end(Verdict::Invalid, node, reason, line);
    }

    /// Ends the test, unless it has ended.
    fn end(&mut self, verdict: Verdict, node: usize, reason: String, line: Option<&[u8]>) {
        let (at, line) = (self.now, line.map(shown));
        let failure = || Failure { node, at, reason, verdict, line, unnoticed: None, count: 1 };
        self.failure.get_or_insert_with(failure);
    }

    /// Notes a violation of the protocol. The test continues, because the report lists all kinds of violations. Only a wrong
    /// response to `init` ends the test.
    fn note_breach(&mut self, node: usize, breach: Breach, line: &[u8]) {
        let Breach { reason, unnoticed } = breach;
        if self.nodes[node].init.is_some() && memchr::memmem::find(line, b"init_ok").is_some() {
            return self.fail(node, reason, Some(line));
        }
        let kind = Failure::kind(&reason);
        if let Some(known) = self.breaches.iter_mut().find(|known| Failure::kind(&known.reason) == kind) {
            known.count += 1;
            return;
        }
        let (at, line) = (self.now, Some(shown(line)));
        let verdict = Verdict::Invalid;
        self.breaches.push(Failure { node, at, reason, verdict, line, unnoticed, count: 1 });
    }

    /// Begins or ends the fault of a source.
    fn toggle_fault(&mut self, place: usize) {
        if !self.has_faults {
            return;
        }
        let nodes = &self.nodes;
        let free = |node: usize| !nodes[node].is_dead && nodes[node].init.is_none();
        let commands = self.nemesis.toggle(place, self.now, &mut self.network, free);
        self.apply(commands);
        self.expect_fault(place);
    }

    fn expect_fault(&mut self, place: usize) {
        if let Some(delay) = self.nemesis.next_delay(place) {
            self.agenda.insert(self.now + delay, Due::Fault(place));
        }
    }

    /// Applies commands to the state of the nodes, and passes them to the driver.
    fn apply(&mut self, commands: Vec<ProcessCommand>) {
        self.commands.extend(&commands);
        for command in commands {
            match command {
                ProcessCommand::Kill(node) => self.note_killed(node),
                ProcessCommand::Start(node) => {
                    self.nodes[node].is_dead = false;
                    self.init(node);
                }
                ProcessCommand::Pause(node) => self.nodes[node].is_paused = true,
                ProcessCommand::Resume(node) => self.nodes[node].is_paused = false,
            }
        }
    }
}
