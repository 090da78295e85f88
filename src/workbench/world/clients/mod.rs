//! The clients of a test: their requests, timeouts and operations, and the phases of the test.

mod by_type;
mod ending;
mod joining;
mod last_write;
mod operations;
mod pauses;
mod probes;
mod progress;
mod requests;
mod schedule;
mod script;
mod unexpected;
mod workers;

use std::collections::BTreeMap;

use fastrand::Rng;

pub(crate) use self::by_type::{EndedRequest, RequestEnd, RequestsByType};
pub(crate) use self::operations::Operations;
use self::pauses::Pauses;
pub(crate) use self::probes::{Probes, Progress, is_served};
use self::schedule::{Schedule, TICK};
use self::script::Script;
pub(crate) use self::unexpected::{Closing, ToClosed, Unexpected};
use super::plan::PlannedOperation;
use crate::time::{Duration, Instant};
use crate::timer::TimerKey;
use crate::workbench::cluster::{self, ProtocolError, ToClient};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::Invocation;
use crate::workbench::workload::properties::Programmed;
use crate::workbench::workload::{Client, RequestBody, Rpc, Workload};

/// The cluster, with the events of clients.
pub(crate) type Cluster = cluster::Cluster<ClientEvent>;

/// See the [module](self).
#[derive(Debug)]
pub(crate) struct Clients {
    pub(crate) workload: &'static dyn Workload,
    pub(crate) settings: Settings,
    /// Timeout of a request.
    pub(crate) timeout: Duration,
    phase: Phase,
    /// Start of the operations, with the pause before them.
    pub(crate) started: Instant,
    /// The end of the operations before the final phase.
    pub(crate) ended: Instant,
    workers: Vec<Worker>,
    /// The role of each client, by its number. A client without an entry sent `init`.
    roles: Vec<Role>,
    /// The client of each process.
    pub(crate) client_numbers: BTreeMap<usize, usize>,
    setup: Option<SetupRequest>,
    /// Nodes that have not responded to the setup request.
    unprepared: Vec<usize>,
    /// Buffer for requests.
    request_body: RequestBody,
    program: Option<&'static dyn Programmed>,
    schedule: Schedule,
    pauses: Pauses,
    /// The number of generated operations that have become due.
    due: usize,
    /// The worker of each such operation that waits for a message, at most one for each node.
    joining: BTreeMap<usize, usize>,
    pub(crate) operations: Operations,
    pub(crate) unexpected: Unexpected,
    /// The requests other than probes.
    pub(crate) by_type: RequestsByType,
    /// For each kind of operation, the earliest start of one that got an error such as a timeout of its node.
    pub(crate) refused: BTreeMap<&'static str, Instant>,
    pub(crate) probes: Probes,
    pub(crate) progress: Progress,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Nodes get `init` and the setup request.
    Starting,
    Running,
    /// Open operations end.
    Ending,
    Recovering,
    /// The final phase of the workload.
    Final,
    /// Unresponsive nodes are probed.
    Probing,
    /// The nodes get writes until one [accepts](last_write).
    Writing,
    Done,
}

/// A scheduled event of the clients.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ClientEvent {
    /// The pause after the responses to `init` is over.
    PauseOver,
    /// The next operation is due.
    OperationDue,
    /// A worker can start its next operation.
    WorkerReady(usize),
    /// The operation with this number [waits](joining) no longer for a message to its node.
    Join(usize),
    /// A request of a worker times out.
    Timeout(usize),
    /// The setup request times out.
    SetupTimeout,
    /// The time limit is reached.
    TimeLimit,
    /// The recovery before the final phase is over.
    Recovered,
    /// A worker takes its next step in the final phase.
    FinalStep(usize),
    /// The time limit of the final phase is reached.
    FinalTimeLimit,
    /// A worker probes its unresponsive node.
    Probe(usize),
    /// A worker tries the last write.
    Write(usize),
}

/// A worker runs one operation after another. After an indeterminate operation, it has a new process and a new client.
#[derive(Debug)]
struct Worker {
    process: usize,
    node: usize,
    client_number: usize,
    /// The state of the worker's process.
    client: Box<dyn Client>,
    next_msg_id: u64,
    pending: Option<PendingRequest>,
    /// Whether the worker has finished the final phase.
    is_done: bool,
}

/// A request of a worker without a response.
#[derive(Debug)]
struct PendingRequest {
    msg_id: u64,
    rpc: &'static Rpc,
    timeout: TimerKey,
    /// The operation's index in the history.
    invocation: usize,
}

/// The request that each node gets after `init`.
#[derive(Debug)]
struct SetupRequest {
    rpc: &'static Rpc,
    /// The JSON members of the body after the type.
    members: Vec<u8>,
}

/// The purpose of a client.
#[derive(Clone, Copy, Debug)]
enum Role {
    /// The client sent `init`.
    Init,
    Worker(usize),
    /// The client sent the setup request to this node.
    Setup(usize),
    /// The client is closed and sent this many requests.
    Closed {
        sent: u64,
    },
}

impl Clients {
    /// Clients before their first request. The operations are generated unless they are planned.
    pub(crate) fn new(
        workload: &'static dyn Workload,
        settings: Settings,
        planned: Option<Vec<PlannedOperation>>,
    ) -> Self {
        let mut request_body = RequestBody::default();
        workload.setup(&settings, &mut request_body);
        let setup = request_body.take().map(|(rpc, members)| SetupRequest { rpc, members: members.to_vec() });

        let worker = |index| Worker {
            process: index,
            node: settings.first_node + index % settings.nodes,
            client_number: 0,
            client: workload.client(&settings),
            next_msg_id: 1,
            pending: None,
            is_done: false,
        };
        let script = planned.map(|operations| Script::new(operations, settings.workers));

        Self {
            workload,
            timeout: workload.patience(&settings),
            phase: Phase::Starting,
            started: Instant::START,
            ended: Instant::END,
            workers: (0..settings.workers).map(worker).collect(),
            roles: Vec::new(),
            client_numbers: BTreeMap::new(),
            setup,
            unprepared: Vec::new(),
            request_body,
            schedule: Schedule::new(Rng::with_seed(!settings.seed), script),
            operations: Operations::new(Rng::with_seed(settings.seed), workload.generator(&settings)),
            pauses: Pauses::new(settings.seed),
            due: 0,
            program: workload.properties().program,
            joining: BTreeMap::new(),
            unexpected: Unexpected::default(),
            by_type: RequestsByType::default(),
            refused: BTreeMap::new(),
            probes: Probes::new(settings.node_numbers().end),
            progress: Progress::default(),
            settings,
        }
    }

    /// Replaces the operations by the operations of a recorded history.
    pub(crate) fn record(&mut self, history: Vec<Invocation>) {
        self.client_numbers =
            history.iter().map(|invocation| (invocation.process, invocation.process)).collect();
        self.operations.history = history;
    }

    /// Handles a message of a node to the clients, or returns what is wrong with it.
    pub(crate) fn handle_message(
        &mut self,
        cluster: &mut Cluster,
        message: ToClient<'_>,
    ) -> Result<(), ProtocolError> {
        match message {
            // A restarted node needs the setup request again.
            ToClient::Ready(node) if self.phase != Phase::Starting => {
                self.send_setup(cluster, node);
                if self.phase == Phase::Ending {
                    self.end_phase_if_idle(cluster);
                }
            }
            ToClient::Ready(_) if cluster.pending_inits > 0 => {}
            ToClient::Ready(_) => self.pause_after_init(cluster),
            ToClient::Response(response) => return self.handle_response(cluster, &response),
        }
        Ok(())
    }

    pub(crate) fn handle_event(&mut self, cluster: &mut Cluster, event: ClientEvent) {
        match event {
            ClientEvent::PauseOver => self.prepare(cluster),
            ClientEvent::OperationDue => self.start_due_operation(cluster),
            ClientEvent::WorkerReady(worker) => self.start_operation(cluster, worker),
            ClientEvent::Join(number) => self.end_wait(cluster, number),
            ClientEvent::Timeout(worker) => self.handle_timeout(cluster, worker),
            ClientEvent::SetupTimeout => self.handle_setup_timeout(cluster),
            ClientEvent::TimeLimit if self.phase != Phase::Running => {}
            ClientEvent::TimeLimit => self.end_operations(cluster),
            ClientEvent::Recovered => self.start_final_phase(cluster),
            ClientEvent::FinalStep(worker) => self.take_final_step(cluster, worker),
            ClientEvent::FinalTimeLimit => self.reach_final_time_limit(cluster),
            ClientEvent::Probe(worker) => self.probe(cluster, worker),
            ClientEvent::Write(worker) => self.write(cluster, worker),
        }
    }

    /// Whether the test is over.
    pub(crate) fn are_done(&self) -> bool {
        self.phase == Phase::Done
    }

    pub(crate) const fn are_past_final_phase(&self) -> bool {
        matches!(self.phase, Phase::Probing | Phase::Writing | Phase::Done)
    }

    pub(crate) fn await_response(&self) -> bool {
        !self.unprepared.is_empty() || self.workers.iter().any(|worker| worker.pending.is_some())
    }

    pub(crate) fn are_running(&self) -> bool {
        self.phase == Phase::Running
    }

    /// Ends the operations in the next microsecond.
    pub(crate) fn lower_time_limit(&mut self, cluster: &mut Cluster) {
        self.settings.time_limit = cluster.now + TICK - self.started;
        cluster.schedule(cluster.now + TICK, ClientEvent::TimeLimit);
    }

    pub(crate) fn are_recovering(&self) -> bool {
        self.phase == Phase::Recovering
    }

    /// Operations of the plan that have not started.
    pub(crate) fn unstarted(&self) -> impl Iterator<Item = &PlannedOperation> {
        self.schedule.script.iter().flat_map(Script::unstarted)
    }

    /// Whether the workload generates the operations, and no plan lists them.
    #[cfg(all(unix, feature = "cli"))]
    pub(crate) const fn generates_operations(&self) -> bool {
        self.schedule.script.is_none()
    }

    fn open_client(&mut self, cluster: &mut Cluster, role: Role) -> usize {
        let number = cluster.open_client();
        // The cluster opens the clients for `init` itself, so their numbers have no entry yet.
        self.roles.resize(number, Role::Init);
        self.roles.push(role);
        number
    }

    fn pause_after_init(&mut self, cluster: &mut Cluster) {
        match self.settings.search.pause_after_init {
            Duration::ZERO => self.prepare(cluster),
            pause => {
                cluster.schedule(cluster.now + pause, ClientEvent::PauseOver);
            }
        }
    }

    /// Sends each node the setup request, if the workload has one.
    fn prepare(&mut self, cluster: &mut Cluster) {
        if self.setup.is_some() {
            self.unprepared = self.settings.node_numbers().collect();
            for node in self.settings.node_numbers() {
                self.send_setup(cluster, node);
            }
            cluster.schedule(cluster.now + self.timeout, ClientEvent::SetupTimeout);
        }
        self.start_if_prepared(cluster);
    }

    /// Starts the operations once all nodes are prepared.
    fn start_if_prepared(&mut self, cluster: &mut Cluster) {
        if self.phase != Phase::Starting || !self.unprepared.is_empty() {
            return;
        }

        for worker in 0..self.workers.len() {
            let number = self.open_client(cluster, Role::Worker(worker));
            self.workers[worker].client_number = number;
            self.client_numbers.insert(self.workers[worker].process, number);
        }

        self.phase = Phase::Running;
        // Faults and planned operations are timed from `started`. It excludes the pause after `init` from
        // the startup time, so that the pause does not shift them.
        self.started =
            Instant::START + (cluster.now - Instant::START - self.settings.search.pause_after_init);
        cluster.schedule(cluster.now.max(self.started + self.settings.time_limit), ClientEvent::TimeLimit);
        cluster.start_faults(self.started);

        if self.schedule.script.is_some() {
            self.schedule_planned(cluster);
        } else if self.settings.rate.is_some() {
            self.schedule.start(self.workers.len(), cluster.now);
            schedule_operation(cluster);
        } else {
            for worker in 0..self.workers.len() {
                schedule_worker(cluster, worker);
            }
        }
    }
}

/// Schedules the next operation for the next microsecond.
fn schedule_operation(cluster: &mut Cluster) {
    cluster.schedule_last(cluster.now + TICK, ClientEvent::OperationDue);
}

/// Schedules a worker's next operation for the next microsecond.
fn schedule_worker(cluster: &mut Cluster, worker: usize) {
    cluster.schedule_last(cluster.now + TICK, ClientEvent::WorkerReady(worker));
}
