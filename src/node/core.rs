//! The state of a node that does not depend on its handler's type.

use std::fmt;
use std::rc::Rc;

use fastrand::Rng;

use super::cluster::{Cluster, SERVICES};
use super::config::Config;
use super::durability::TurnLog;
use super::executor::rounds::Rounds;
use super::executor::view::View;
use super::executor::workers::Workers;
use super::once::journal::Journal;
use super::once::outbox::Outbox;
use super::output::writer::MessageWriter;
use super::overdue::Overdue;
use super::timers::{TimerEvent, TimerId};
use crate::boundary::Boundary;
use crate::label::{Label, WHOLE};
use crate::rpc::link::Link;
use crate::rpc::pending::PeerId;
use crate::store::BadRecord;
use crate::telemetry::line_limit::LineLimit;
use crate::time::Instant;
use crate::timer::Wheel;
use crate::wire::envelope::Envelope;

/// The part of a node's state that does not depend on the type of its handler.
pub(super) struct Core {
    pub(super) config: Config,
    pub(super) now: Instant,
    pub(super) rng: Rng,
    pub(super) cluster: Option<Cluster>,
    pub(super) writer: MessageWriter,
    /// Records that are not durable yet, and the output that depends on them.
    pub(super) log: TurnLog,
    pub(super) journal: Journal,
    pub(super) outbox: Outbox,
    /// See [`start`](Self::start).
    pub(super) start: Option<u64>,
    /// Injected faults and the cache for duplicate requests.
    pub(super) boundary: Boundary,
    /// When the input of this turn arrived, if it arrived before the turn.
    pub(super) arrived: Option<Instant>,
    /// The clock for measurements, and for timers that become due in a long turn. All other code uses `now`.
    pub(super) clock: Option<Box<dyn Fn() -> Instant>>,
    pub(super) view: Rc<View>,
    /// The nodes of the cluster and the services, which this node can call.
    pub(super) peers: Vec<Peer>,
    /// Number of links that [await a message](Link::awaits_message).
    pub(super) awaiting_links: u32,
    /// Limits the lines about forgotten calls that have failed.
    pub(super) failed_calls: LineLimit,
    /// The timers of the handler and the timeouts of calls.
    pub(super) wheel: Wheel<TimerEvent>,
    /// Whether the timers of a turn start with [`Node::start_timers`](super::Node::start_timers).
    pub(super) holds_timers: bool,
    pub(super) overdue: Overdue,
    /// The earliest deadline of the sleeps and timers that this turn has started, counted from its start.
    pub(super) first_held: Instant,
    pub(super) workers: Workers,
    pub(super) is_shut_down: bool,
    /// Whether code of the handler has run in this turn.
    pub(super) has_run_handler: bool,
    pub(super) rounds: Rounds,
    /// A record that a handler of [`at_init`](super::at_init) cannot read, and its number.
    pub(super) bad_record: Option<(u64, BadRecord)>,
}

pub(super) struct Peer {
    pub(super) id: Rc<str>,
    /// The id again, for quick comparisons.
    pub(super) name: Label<WHOLE>,
    pub(super) is_service: bool,
    pub(super) link: Option<Box<Link>>,
    /// The timer of the link, with its deadline.
    pub(super) timer: Option<(Instant, TimerId)>,
}

impl Core {
    pub(super) fn new(config: Config) -> Self {
        let seed = config.seed_or(0);
        Self {
            now: Instant::START,
            rng: Rng::with_seed(seed),
            cluster: None,
            writer: MessageWriter::new(&config),
            log: TurnLog::default(),
            boundary: Boundary::new(config.chaos.clone(), config.dedup),
            arrived: None,
            clock: None,
            view: Rc::new(View::new()),
            peers: Vec::new(),
            awaiting_links: 0,
            failed_calls: LineLimit::default(),
            journal: Journal::default(),
            outbox: Outbox::default(),
            start: None,
            wheel: Wheel::new(),
            holds_timers: false,
            first_held: Instant::END,
            overdue: Overdue::default(),
            workers: Workers::new(seed),
            is_shut_down: false,
            has_run_handler: false,
            rounds: Rounds::new(),
            bad_record: None,
            config,
        }
    }

    /// When the input of this turn arrived.
    pub(super) fn arrived(&self) -> Instant {
        self.arrived.unwrap_or(self.now)
    }

    /// Whether the output and the new timers of a turn wait for a commit.
    #[inline(always)]
    pub(super) fn waits_for_log(&self) -> bool {
        self.log.is_busy() && (!self.config.loses_acknowledged_writes || self.log.halt().is_some())
    }

    /// Starts the new timers of a turn that ends at `end`, unless its output waits for a commit.
    #[inline(always)]
    pub(super) fn release_timers(&mut self, end: Instant) {
        self.first_held = Instant::END;
        if self.waits_for_log() {
            self.log.hold_new_timers(self.now, &mut self.wheel);
        } else {
            self.wheel.release(end - self.now);
        }
    }

    /// Starts the timers whose commits have ended.
    #[inline(always)]
    pub(super) fn start_durable_timers(&mut self, now: Instant) {
        if self.log.has_released_timers() {
            self.log.start_released_timers(now, &mut self.wheel);
        }
    }

    /// Whether a message is for this node. Always `false` before `init`.
    #[inline(always)]
    pub(super) fn is_receiver(&self, envelope: &Envelope<'_>) -> bool {
        self.cluster.as_ref().is_some_and(|cluster| cluster.is_own_id(&envelope.dest))
    }

    /// This node's id. Empty before `init`.
    pub(super) fn id(&self) -> &str {
        self.cluster.as_ref().map_or("", Cluster::id)
    }

    /// See [`Node::report`](super::Node::report).
    pub(super) fn report(&self, now: Instant) -> String {
        let peers = self.peers.iter().map(|peer| peer.name.as_str());
        self.writer.metrics.report(self.id(), now, &self.writer.counters, &self.outbox.metrics(now), peers)
    }

    pub(super) fn read_clock(&self) -> Instant {
        match &self.clock {
            Some(read) => read(),
            None => self.now,
        }
    }

    /// Whether a timer is due, or has become due during this turn. A new timer counts, although it waits for the turn's end.
    #[inline(never)]
    pub(super) fn has_due_timer(&mut self) -> bool {
        if self.wheel.is_empty() {
            return false;
        }
        let now = self.read_clock();
        self.overdue.is_waiting() || self.first_held <= now || self.wheel.has_expired(now)
    }

    /// Sets the node's id and peers, from the first `init`.
    pub(super) fn identify(&mut self, cluster: Cluster) {
        // Nodes with the same seed must not draw the same numbers.
        for byte in cluster.id.bytes() {
            let seed = self.rng.u64(..) ^ u64::from(byte);
            self.rng.seed(seed);
        }

        self.writer.identify(&cluster.id);
        self.boundary.chaos.identify(&cluster.id);

        let nodes = cluster.nodes.iter().map(String::as_str);
        for name in nodes.chain(SERVICES).chain([&*cluster.id]) {
            self.add_peer(name);
        }
        self.cluster = Some(cluster);
    }

    /// Adds a node or service that this node can call. Ignores a repeated name.
    fn add_peer(&mut self, name: &str) {
        if self.writer.peers.contains_key(name) {
            return;
        }
        let index = u32::try_from(self.peers.len()).expect("there are fewer than four billion peers");
        self.writer.peers.insert(name.into(), PeerId(index));
        let Config { breaker, dedup, .. } = self.config;
        // With `dedup`, retries have names.
        let link = (breaker.is_some() || dedup.is_some()).then(|| Box::new(Link::new(breaker)));
        let is_service = SERVICES.contains(&name);
        self.peers.push(Peer { id: name.into(), name: Label::new(name), is_service, link, timer: None });
    }
}

impl fmt::Debug for Core {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { now, cluster, .. } = self;
        f.debug_struct("Core").field("now", now).field("cluster", cluster).finish_non_exhaustive()
    }
}
