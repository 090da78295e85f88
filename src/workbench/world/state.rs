//! The state of a running test.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::clients::{Clients, Cluster, RequestsByType, ToClosed};
use super::origin::Origin;
use super::plan::{Plan, PlannedOperation, writer_of_file};
use super::waits::Waits;
use crate::time::{Duration, Instant};
use crate::wire::lines::NextLine;
use crate::wire::out::OutBuffer;
use crate::workbench::cluster::{Agreements, Failure, FailureKind, UnexpectedReplies};
use crate::workbench::environment::fault::{Fault, PlannedFault, Time};
use crate::workbench::environment::journal::{Address, EventLog, Journal};
use crate::workbench::environment::nemesis::{DiskEffect, ProcessCommand, Window};
use crate::workbench::environment::settings::{InvalidSetting, Settings};
use crate::workbench::history::{Invocation, Outcome};
use crate::workbench::text::format::counted;
use crate::workbench::workload::Workload;

/// Maximum number of `sometimes!` texts that are kept, because a program can write any number of different texts.
const SOMETIMES_MAX: usize = 1_000;

/// The state of [`World::end_early_if`].
#[derive(Clone, Copy, Debug)]
#[cfg_attr(not(all(unix, feature = "cli")), allow(dead_code, reason = "only commands run tasks"))]
pub(super) enum EarlyEnd {
    /// The number of checks so far, and the check.
    Possible(usize, fn(&World) -> bool),
    /// The test had this time limit.
    Reached(Duration),
}

/// Ends a test in real time at once, without a recovery, when a check finds that it has failed.
#[derive(Debug)]
pub(super) struct Stop {
    pub(super) has_failed: fn(&World) -> bool,
    pub(super) checked_at: Instant,
    /// The number of messages from and to clients that the next check needs.
    pub(super) messages_min: u64,
    pub(super) is_reached: bool,
}

/// The cluster of a test and its clients. See the [module](super).
#[derive(Debug)]
pub struct World {
    pub(super) cluster: Cluster,
    pub(super) clients: Clients,
    sometimes: BTreeMap<String, bool>,
    agreements: Agreements,
    polling: BTreeMap<usize, Instant>,
    /// Nodes that waited for a processor during much of the test.
    starved: BTreeSet<usize>,
    waits: Waits,
    is_recorded: bool,
    /// Whether the nodes run on after the test, without their clients.
    is_after_test: bool,
    pub(super) early_end: Option<EarlyEnd>,
    pub(super) stop: Option<Stop>,
    /// See [`abandon`](Self::abandon).
    is_abandoned: Arc<AtomicBool>,
}

impl World {
    /// Creates the world of a new test. `init` waits in the inbox of each node. The driver has to start the nodes.
    ///
    /// # Errors
    /// [Invalid settings](Settings::check).
    pub fn new(workload: &'static dyn Workload, settings: Settings) -> Result<Self, InvalidSetting> {
        Self::of_plan(Plan::new(workload, settings, None))
    }

    /// Creates the world of a planned test.
    ///
    /// # Errors
    /// See [`new`](Self::new).
    pub fn of_plan(plan: Plan) -> Result<Self, InvalidSetting> {
        let Plan { workload, settings, operations, .. } = plan;
        settings.check()?;

        let mut cluster = Cluster::new(&settings);
        for node in settings.node_numbers() {
            cluster.init(node);
            cluster.delay_start(node, settings.start_delay(node));
        }

        let clients = Clients::new(workload, settings, operations);
        Ok(Self {
            cluster,
            clients,
            sometimes: BTreeMap::new(),
            agreements: Agreements::default(),
            polling: BTreeMap::new(),
            starved: BTreeSet::new(),
            waits: Waits::default(),
            is_recorded: false,
            is_after_test: false,
            early_end: None,
            stop: None,
            is_abandoned: Arc::default(),
        })
    }

    /// Creates the world of a recorded history: it has the operations, but no messages.
    ///
    /// The settings are the defaults. Only the operations name the nodes, whose numbers can be of any size.
    ///
    /// # Errors
    /// None: the default settings are valid.
    pub(crate) fn recorded(
        workload: &'static dyn Workload,
        history: Vec<Invocation>,
    ) -> Result<Self, InvalidSetting> {
        let mut world = Self::new(workload, Settings::default())?;
        world.clients.record(history);
        world.is_recorded = true;
        Ok(world)
    }

    /// Whether this is the world of a recorded history.
    pub(crate) const fn is_recorded(&self) -> bool {
        self.is_recorded
    }

    /// Lines that a node can read.
    pub(crate) fn inbox(&mut self, node: usize) -> &mut OutBuffer {
        &mut self.cluster.nodes[node].inbox
    }

    /// Bytes that a node has not read.
    pub fn waiting(&self, node: usize) -> usize {
        self.cluster.nodes[node].inbox.len()
    }

    /// Whether a node has not responded to its `init`.
    pub(crate) fn awaits_init(&self, node: usize) -> bool {
        self.cluster.nodes[node].awaits_init()
    }

    /// Whether any node has not responded to its `init`.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) fn is_starting(&self) -> bool {
        self.settings().node_numbers().any(|node| self.awaits_init(node))
    }

    /// Takes the commands for the processes of nodes.
    pub(crate) fn take_commands(&mut self) -> Vec<ProcessCommand> {
        std::mem::take(&mut self.cluster.commands)
    }

    /// Notes that a node has crashed between two writes, as a fault requires.
    pub(crate) fn note_crash(&mut self, node: usize) {
        self.cluster.note_crash(node);
    }

    /// Notes that a node has exited after a disk error. It restarts soon.
    pub(crate) fn note_exit(&mut self, node: usize) {
        self.cluster.note_exit(node);
    }

    /// Notes what a node's files have lost in a power loss.
    pub(crate) fn note_disk_effect(&mut self, node: usize, effect: DiskEffect) {
        self.cluster.nemesis.note_disk_effect(node, effect);
    }

    /// Notes that the disk of a simulated node has lost a write in its latest crash.
    pub(crate) fn note_lost_write(&mut self, node: usize) {
        self.cluster.nemesis.note_lost_write(node);
    }

    /// Adds to the effect of a node's latest fault of a kind.
    pub(crate) fn note_effect(&mut self, node: usize, fault: Fault, count: u64) {
        self.cluster.nemesis.note_effect(node, fault, count);
    }

    pub(crate) fn has_messages_between_nodes(&self) -> bool {
        self.cluster.network.has_messages_between_nodes()
    }

    /// Whether one node has sent or received nearly all messages between nodes.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) fn has_central_node(&self) -> bool {
        self.cluster.network.has_central_node()
    }

    /// Whether a node has sent `dest` a message that is no response.
    pub(crate) fn has_called(&self, node: usize, dest: Address) -> bool {
        self.cluster.network.has_called(node, dest)
    }

    pub(crate) fn has_calls_to_services(&self) -> bool {
        self.cluster.network.has_calls_to_services()
    }

    /// The last probe of each node that responded after the faults, but served no request.
    pub(crate) fn refusals(&self) -> &[usize] {
        &self.clients.progress.refusals
    }

    /// The writes at the end of the test of a search, unless a node has accepted one. The history lacks them.
    pub(crate) fn refused_writes(&self) -> &[Invocation] {
        self.clients.refused_writes()
    }

    /// Whether the writes at the end of the test can have changed its verdict.
    fn depends_on_last_writes(&self) -> bool {
        let Some(first) = self.clients.operations.last_writes().first() else { return false };
        let mut failures = self.breaches().iter().chain(self.failure());
        !self.refused_writes().is_empty() || failures.any(|failure| failure.at >= first.interval.invoked)
    }

    /// The network, for the sockets of nodes and for the search for endless messages.
    #[cfg(unix)]
    pub(crate) const fn network(&mut self) -> &mut Cluster {
        &mut self.cluster
    }

    /// Whether a client waits for a response, also to `init` or the setup request.
    pub(crate) fn awaits_response(&self) -> bool {
        self.cluster.pending_inits > 0 || self.clients.await_response()
    }

    /// The time for which a client waits for a response.
    pub(crate) const fn client_timeout(&self) -> Duration {
        self.clients.timeout
    }

    /// The number of requests that have timed out.
    pub(crate) const fn timeouts(&self) -> u64 {
        self.clients.unexpected.timeouts
    }

    /// Returns the kinds of operations that nodes have given up since the last call, each with its earliest start.
    pub(crate) fn take_refused(&mut self) -> BTreeMap<&'static str, Instant> {
        std::mem::take(&mut self.clients.refused)
    }

    /// Handles a line that a node wrote.
    pub fn handle_line(&mut self, now: Instant, node: usize, line: NextLine<'_>) {
        let Self { cluster, clients, is_after_test, .. } = self;
        cluster.handle_line(now, node, line, |cluster, message| {
            if *is_after_test { Ok(()) } else { clients.handle_message(cluster, message) }
        });
    }

    /// When to call [`handle_timeout`](Self::handle_timeout).
    pub fn poll_timeout(&mut self) -> Option<Instant> {
        self.cluster.poll_timeout()
    }

    /// Handles the events that are due.
    pub fn handle_timeout(&mut self, now: Instant) {
        let Self { cluster, clients, is_after_test, .. } = self;
        cluster.handle_timeout(now, |cluster, event| {
            if !*is_after_test {
                clients.handle_event(cluster, event);
            }
        });
        if !self.is_after_test {
            self.check_stop();
            self.check_early_end();
        }
    }

    /// Lets a driver `run` the nodes on after a complete test, whose history and journal stay. Returns a failure of that time.
    #[cfg(unix)]
    pub(crate) fn run_after_test(&mut self, run: impl FnOnce(&mut Self)) -> Option<Failure> {
        use std::mem::{replace, take};

        let (now, unrecorded) = (self.now(), self.journal().without_record());
        let journal = replace(&mut self.cluster.journal, unrecorded);
        let records =
            (take(&mut self.cluster.protocol_errors), take(&mut self.polling), take(&mut self.waits));

        self.is_after_test = true;
        run(self);
        self.is_after_test = false;

        let reaches_machine = self.waits.reaches_machine;
        (self.cluster.now, self.cluster.journal) = (now, journal);
        (self.cluster.protocol_errors, self.polling, self.waits) = records;
        self.waits.reaches_machine |= reaches_machine;
        self.cluster.failure.take().map(|failure| Failure { at: now, ..failure })
    }

    /// Whether the test is over.
    pub fn is_over(&self) -> bool {
        self.clients.are_done() || self.failure().is_some() || self.is_abandoned() || self.is_stopped()
    }

    /// Whether the test has stopped before the end of its final phase.
    pub(crate) const fn lacks_final_reads(&self) -> bool {
        !self.is_recorded && !self.clients.are_past_final_phase()
    }

    /// Ends the test before it is complete, so it has no verdict. The callback of a driver can call this.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) fn abandon(&self) {
        self.is_abandoned.store(true, Ordering::Relaxed);
    }

    /// Returns the flag with which another thread can [abandon](Self::abandon) the test.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) fn share_is_abandoned(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.is_abandoned)
    }

    pub(crate) fn is_abandoned(&self) -> bool {
        self.is_abandoned.load(Ordering::Relaxed)
    }

    /// Violations of the protocol, the first of each kind.
    pub fn breaches(&self) -> &[Failure] {
        &self.cluster.protocol_errors
    }

    /// Notes whether a node lacks CPU time. Such a node has more time for its first responses.
    pub(crate) fn note_slow(&mut self, node: usize, is_slow: bool) {
        self.cluster.nodes[node].is_slow = is_slow;
    }

    /// Notes whether a node may still be starting. Such a node has more time for `init`, but no excuse after that.
    #[cfg(unix)]
    pub(crate) fn note_possible_start(&mut self, node: usize, may_be_starting: bool) {
        self.cluster.nodes[node].may_be_starting = may_be_starting;
    }

    /// Notes that a node waited for a processor during much of the test.
    pub(crate) fn note_starved(&mut self, node: usize) {
        self.starved.insert(node);
    }

    /// The nodes that lacked CPU time and did not respond to a request in time.
    pub(crate) fn starved_nodes(&self) -> BTreeSet<usize> {
        let timeouts =
            self.history().iter().filter(|invocation| matches!(invocation.outcome, Outcome::Silence { .. }));
        let starved = timeouts.map(|invocation| invocation.node).filter(|node| self.starved.contains(node));
        starved.chain(self.slow_nodes().iter().copied()).collect()
    }

    /// Whether the test or one of its nodes has lacked CPU time.
    pub(crate) fn was_machine_busy(&self) -> bool {
        !(self.waits().stalls.is_empty() && self.starved_nodes().is_empty())
    }

    /// Whether the workload generates the operations, and no plan lists them.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) const fn generates_operations(&self) -> bool {
        self.clients.generates_operations()
    }

    /// The faults and operations of the plan that did not happen, and the unchecked keys of `agree!`, as sentences.
    pub fn left_out(&self) -> Vec<String> {
        let mut sentences = self.cluster.nemesis.skipped.clone();
        let mut operations = self.clients.unstarted();
        if let Some(PlannedOperation { at, operation, .. }) = operations.next() {
            sentences.push(format!(
                "{} did not start before the time limit of {}; the first is {operation} at {}",
                counted(1 + operations.count(), "planned operation"),
                Time(self.settings().time_limit),
                Time(*at)
            ));
        }
        sentences.extend(self.agreements.unchecked());
        sentences.extend(self.describe_early_end());
        sentences.extend(self.cluster.released_at.map(|at| {
            format!(
                "messages between nodes were held until {}, because their receivers had not responded to init",
                Time(at - Instant::START)
            )
        }));
        sentences
    }

    /// Why the test ended early, if it did.
    pub const fn failure(&self) -> Option<&Failure> {
        self.cluster.failure.as_ref()
    }

    /// Ends the test as invalid because of a node.
    pub fn fail(&mut self, node: usize, reason: impl Into<String>, line: Option<&[u8]>) {
        self.cluster.fail(node, FailureKind::Crash, reason.into(), line);
    }

    /// Makes the verdict unknown if a crash or a panic ended the test. `limit` is the limit of the test that caused it.
    pub(crate) fn excuse_crash(&mut self, limit: &str) {
        if let Some(failure) = &mut self.cluster.failure
            && matches!(failure.kind, FailureKind::Crash | FailureKind::Panic(_))
        {
            failure.kind = FailureKind::Limit("resources of the machine");
            failure.verdict = failure.kind.verdict();
            failure.reason = format!("{limit}, so the node may be correct");
        }
    }

    /// Ends the test as unknown because a node has reached a limit. This reason replaces a timeout that ended the test.
    pub(crate) fn end_at_limit(&mut self, node: usize, name: &'static str, reason: String) {
        self.cluster.failure.take_if(|failure| matches!(failure.kind, FailureKind::Timeout(_)));
        self.cluster.fail(node, FailureKind::Limit(name), reason, None);
    }

    /// Ends the test as unknown because traffic for a node may have reached a program outside the test.
    pub(crate) fn end_for_outside_peer(&mut self, node: usize, reason: String) {
        self.cluster.fail(node, FailureKind::OutsidePeer, reason, None);
    }

    /// What the tracer has seen of the waits of nodes.
    pub(crate) const fn waits(&self) -> &Waits {
        &self.waits
    }

    pub(crate) const fn waits_mut(&mut self) -> &mut Waits {
        &mut self.waits
    }

    /// Ends the test because an assertion of a node failed. `broken` has its text, a semicolon and the state.
    pub(crate) fn fail_assertion(&mut self, node: usize, broken: &str) {
        let kind = FailureKind::from_assertion(broken);
        self.cluster.fail(node, kind, format!("assertion failed: {broken}"), None);
    }

    /// Ends the test because the race detector of a node has reported these accesses.
    #[cfg(unix)]
    pub(crate) fn fail_for_race(&mut self, node: usize, accesses: String) {
        self.cluster.fail(node, FailureKind::DataRace, accesses, None);
    }

    /// Notes the value of a node's [`agree!`](crate::agree). Ends the test if the key has another value.
    pub(crate) fn note_value(&mut self, now: Instant, node: usize, key: &str, value: &str) {
        if let Err(reason) = self.agreements.record(now, node, key, value) {
            self.cluster.fail(node, FailureKind::from_disagreement(key), reason, None);
        }
    }

    /// Notes whether the condition of a node's [`sometimes!`](crate::sometimes) was true.
    pub(crate) fn note_sometimes(&mut self, text: &str, occurred: bool) {
        if let Some(has_occurred) = self.sometimes.get_mut(text) {
            *has_occurred |= occurred;
        } else if self.sometimes.len() < SOMETIMES_MAX {
            self.sometimes.insert(text.to_owned(), occurred);
        }
    }

    /// The texts of [`sometimes!`](crate::sometimes), at most a thousand, and whether each condition was ever true.
    pub const fn sometimes(&self) -> &BTreeMap<String, bool> {
        &self.sometimes
    }

    /// Notes that a node polls in an endless loop. Virtual time advances although the node does not wait.
    pub(crate) fn note_polling(&mut self, node: usize, now: Instant) {
        self.polling.entry(node).or_insert(now);
    }

    /// The nodes that poll in a loop, each with the time at which the loop was first seen.
    pub const fn polling(&self) -> &BTreeMap<usize, Instant> {
        &self.polling
    }

    /// Operations so far, in the order of their invocations.
    pub fn history(&self) -> &[Invocation] {
        self.clients.operations.checked()
    }

    /// Messages so far.
    pub const fn journal(&self) -> &Journal {
        &self.cluster.journal
    }

    /// The events so far, to which a driver adds the stderr of the nodes.
    pub(crate) const fn event_log(&mut self) -> &mut EventLog {
        &mut self.cluster.journal.events
    }

    /// Faults so far, the earliest first.
    pub fn faults(&self) -> &[Window] {
        &self.cluster.nemesis.windows
    }

    /// The faults that have begun and not ended.
    pub(crate) fn active_faults(&self) -> impl Iterator<Item = &Window> {
        self.cluster.nemesis.active()
    }

    /// Returns the node that ended the test because it did not respond or read, if there is one.
    pub(crate) fn stuck_node(&self) -> Option<usize> {
        let failure = self.failure()?;
        matches!(failure.kind, FailureKind::Timeout(_) | FailureKind::UnreadInbox).then_some(failure.node)
    }

    /// The address from which the requests of an operation come.
    pub(crate) fn client_of(&self, operation: &Invocation) -> Option<Address> {
        self.clients().get(&operation.process).copied().map(Address::Client)
    }

    /// The client number of each process.
    pub(crate) const fn clients(&self) -> &BTreeMap<usize, usize> {
        &self.clients.client_numbers
    }

    /// Responses after the client's timeout.
    pub const fn late_answers(&self) -> &UnexpectedReplies {
        &self.clients.unexpected.late
    }

    pub(crate) const fn requests_by_type(&self) -> &RequestsByType {
        &self.clients.by_type
    }

    /// The first message to a client that Maelstrom would have closed.
    pub(crate) const fn response_to_closed_client(&self) -> Option<ToClosed> {
        self.clients.unexpected.first_to_closed
    }

    /// Second and later responses to a request.
    pub(crate) const fn repeated_answers(&self) -> &UnexpectedReplies {
        &self.clients.unexpected.repeated
    }

    /// Responses that match no request.
    pub(crate) const fn stray_answers(&self) -> &UnexpectedReplies {
        &self.clients.unexpected.stray
    }

    /// Messages whose `src` is not the node that wrote them.
    pub(crate) const fn borrowed_names(&self) -> &UnexpectedReplies {
        &self.cluster.borrowed_names
    }

    /// The first node that may have swapped `src` and `dest`: it wrote to itself with the `src` of this client.
    pub(crate) const fn swapped(&self) -> Option<(usize, Address)> {
        self.cluster.swapped
    }

    /// Nodes that did not respond at the end of the test, perhaps only because they lacked CPU time.
    pub(crate) fn slow_nodes(&self) -> &[usize] {
        &self.clients.probes.slow
    }

    /// Whether the nodes have their time to recover before the final phase.
    pub(crate) fn is_recovering(&self) -> bool {
        self.clients.are_recovering()
    }

    /// Whether clients send probes to unresponsive nodes.
    pub(crate) const fn is_probing(&self) -> bool {
        !self.clients.probes.are_done()
    }

    /// Nodes that did not respond at the end of the test, when no fault was active.
    pub(crate) fn silent_nodes(&self) -> &[usize] {
        &self.clients.probes.unresponsive
    }

    /// Duration of the phase in which operations started.
    pub fn run_time(&self) -> Duration {
        self.clients.ended.min(self.now()) - self.started()
    }

    /// The present time.
    pub const fn now(&self) -> Instant {
        self.cluster.now
    }

    /// Start of the operations, with the pause before them.
    pub const fn started(&self) -> Instant {
        self.clients.started
    }

    /// The workload.
    pub const fn workload(&self) -> &'static dyn Workload {
        self.clients.workload
    }

    /// The settings.
    pub const fn settings(&self) -> &Settings {
        &self.clients.settings
    }

    /// Time in which a node has to respond: a little less than the clients' timeout.
    pub const fn answer_within(&self) -> Duration {
        answer_within(self.clients.timeout)
    }

    /// The limit that ended the operations early, if there is one, and the time.
    pub(crate) fn cut_short(&self) -> Option<(&str, Instant)> {
        self.clients.operations.cut_short.as_ref().map(|(limit, at)| (&**limit, *at))
    }
}

/// Returns the time in which a node has to respond to clients with this timeout.
pub(crate) const fn answer_within(timeout: Duration) -> Duration {
    Duration::from_micros(timeout.as_micros() / 100 * 95)
}

impl Plan {
    /// Creates a plan that repeats a test.
    #[doc(hidden)] // Only the feature `internals` exports `World`.
    pub fn of(world: &World) -> Self {
        Self { operations: Some(planned_operations(world).collect()), ..Self::without_operations(world) }
    }

    /// Writes the plan of a test, without a copy of all operations in memory.
    pub(crate) fn write_from_world(world: &World, out: &mut dyn io::Write) -> io::Result<()> {
        Self::without_operations(world).write_with(Some(&mut planned_operations(world)), out)
    }

    /// Returns the plan of a test without its operations. All faults that occurred become planned faults.
    fn without_operations(world: &World) -> Self {
        let started = world.started();
        let ended = started + world.run_time();
        let fault = |window: &Window| PlannedFault {
            action: window.action.clone(),
            at: window.planned_at - started,
            // A fault that ended with the test has no duration in the plan.
            lasts: window.to.filter(|to| *to < ended).map(|to| to - window.planned_at),
        };

        let mut settings = Settings {
            faults: Vec::new(),
            planned_faults: world.faults().iter().map(fault).collect(),
            ..world.settings().clone()
        };
        // The plan has these settings only if they have changed the test.
        settings.search.requires_write &= world.depends_on_last_writes();
        settings.search.has_quick_set_up &= world.cluster.has_limited_latency();
        let origin = Origin {
            writer: writer_of_file(settings.search.is_drawn_in_virtual_time()),
            ..Origin::default()
        };
        Self { workload: world.workload(), settings, operations: None, origin, seed_counts: None }
    }
}

/// Returns the operations for a plan. It omits the final phase and probes, which each test generates.
fn planned_operations(world: &World) -> impl Iterator<Item = PlannedOperation> {
    let invocations = world
        .history()
        .iter()
        .enumerate()
        .filter(|(_, invocation)| !invocation.is_final && !invocation.is_probe);
    invocations.map(|(index, invocation)| PlannedOperation {
        at: invocation.interval.invoked - world.started(),
        // Worker `w` has the processes `w`, `w + workers`, `w + 2 * workers` and so on.
        worker: invocation.process % world.settings().workers,
        operation: world.clients.operations.templates.get(&index).unwrap_or(&invocation.operation).clone(),
    })
}
