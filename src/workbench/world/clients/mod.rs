//! The clients of a test: their requests, timeouts and operations, and the phases of the test.

mod ending;
mod operations;
mod probes;
mod requests;
mod schedule;
mod script;
mod unexpected;
mod workers;

use std::collections::BTreeMap;

use fastrand::Rng;

pub use self::operations::Operations;
pub use self::probes::Silence;
use self::schedule::{Schedule, TICK};
use self::script::Script;
pub use self::unexpected::Unexpected;
use super::plan::PlannedOperation;
use crate::time::{Duration, Instant};
use crate::timer::TimerKey;
use crate::workbench::cluster::{self, Breach, ToClient};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::Invocation;
use crate::workbench::workload::{Client, RequestBody, Rpc, Workload};

/// The cluster, with the reminders of clients.
pub type Cluster = cluster::Cluster<Reminder>;

/// See the [module](self).
#[derive(Debug)]
pub struct Clients {
    pub workload: &'static dyn Workload,
    pub settings: Settings,
    /// Timeout of a request.
    pub patience: Duration,
    phase: Phase,
    /// Start of the operations.
    pub started: Instant,
    /// The end of the operations before the final phase.
    pub ended: Instant,
    workers: Vec<Worker>,
    /// The role of each client, by its number. A client without an entry sent `init`.
    roles: Vec<Role>,
    /// The client of each process.
    pub client_of: BTreeMap<usize, usize>,
    /// The setup request of the workload.
    setup: Option<Request>,
    /// Nodes that have not responded to the setup request.
    unprepared: Vec<usize>,
    /// Buffer for requests.
    request: RequestBody,
    schedule: Schedule,
    pub operations: Operations,
    pub unexpected: Unexpected,
    pub silence: Silence,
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
    Done,
}

/// Reminders of clients.
#[derive(Clone, Copy, Debug)]
pub enum Reminder {
    /// The next operation is due.
    Next,
    /// A worker can start its next operation.
    Go(usize),
    /// A request of a worker times out.
    Timeout(usize),
    /// The setup request times out.
    SetupTimeout,
    /// The time limit is reached.
    End,
    /// The recovery before the final phase is over.
    Recovered,
    /// A worker takes its next step in the final phase.
    FinalStep(usize),
    /// The time limit of the final phase is reached.
    FinalEnd,
    /// A worker probes its unresponsive node.
    Probe(usize),
}

/// A worker runs one operation after another. After an indeterminate operation, it has a new process and a new client.
#[derive(Debug)]
struct Worker {
    process: usize,
    node: usize,
    /// The number of the worker's client.
    number: usize,
    /// The state of the worker's process.
    client: Box<dyn Client>,
    next_msg_id: u64,
    waits: Option<Waits>,
    /// Whether the worker has finished the final phase.
    is_done: bool,
}

/// The response that a worker waits for.
#[derive(Debug)]
struct Waits {
    msg_id: u64,
    rpc: &'static Rpc,
    timeout: TimerKey,
    /// The operation's place in the history.
    invocation: usize,
}

/// A request that is sent to several nodes. `members` are the JSON members of its body after the type.
#[derive(Debug)]
struct Request {
    rpc: &'static Rpc,
    members: Vec<u8>,
}

/// The purpose of a client.
#[derive(Clone, Copy, Debug)]
enum Role {
    Worker(usize),
    /// The client sent the setup request to this node.
    Setup(usize),
    /// The client is closed and sent this many requests.
    Closed {
        sent: u64,
    },
}

impl Role {
    /// The role of a client that sent `init`.
    const INIT: Self = Self::Closed { sent: 1 };
}

impl Clients {
    /// Clients before their first request. The operations are generated unless they are planned.
    pub fn new(
        workload: &'static dyn Workload,
        settings: Settings,
        planned: Option<Vec<PlannedOperation>>,
    ) -> Self {
        let mut request = RequestBody::default();
        workload.setup(&settings, &mut request);
        let setup = request.take().map(|(rpc, members)| Request { rpc, members: members.to_vec() });
        let worker = |place| Worker {
            process: place,
            node: settings.first_node + place % settings.nodes,
            number: 0,
            client: workload.client(&settings),
            next_msg_id: 1,
            waits: None,
            is_done: false,
        };
        Self {
            workload,
            patience: workload.patience(&settings),
            phase: Phase::Starting,
            started: Instant::START,
            ended: Instant::END,
            workers: (0..settings.workers).map(worker).collect(),
            roles: Vec::new(),
            client_of: BTreeMap::new(),
            setup,
            unprepared: Vec::new(),
            request,
            schedule: Schedule::new(
                Rng::with_seed(!settings.seed),
                planned.map(|operations| Script::new(operations, settings.workers)),
            ),
            operations: Operations::new(Rng::with_seed(settings.seed), workload.generator(&settings)),
            unexpected: Unexpected::default(),
            silence: Silence::new(settings.node_numbers().end),
            settings,
        }
    }

    /// Replaces the operations by the operations of a recorded history.
    pub fn record(&mut self, history: Vec<Invocation>) {
        self.client_of = history.iter().map(|of| (of.process, of.process)).collect();
        self.operations.history = history;
    }

    /// Handles a message of a node to the clients, or returns what is wrong with it.
    pub fn take(&mut self, cluster: &mut Cluster, message: ToClient<'_>) -> Result<(), Breach> {
        match message {
            // A restarted node needs the setup request again.
            ToClient::Ready(node) if self.phase != Phase::Starting => self.set_up(cluster, node),
            ToClient::Ready(_) if cluster.inits > 0 => {}
            ToClient::Ready(_) => self.prepare(cluster),
            ToClient::Response(response) => return self.take_response(cluster, &response),
        }
        Ok(())
    }

    pub fn remind(&mut self, cluster: &mut Cluster, of: Reminder) {
        match of {
            Reminder::Next => self.next(cluster),
            Reminder::Go(worker) => self.go(cluster, worker),
            Reminder::Timeout(worker) => self.time_out(cluster, worker),
            Reminder::SetupTimeout => self.give_up_setup(cluster),
            Reminder::End if self.phase != Phase::Running => {}
            Reminder::End => self.end(cluster),
            Reminder::Recovered => self.start_final(cluster),
            Reminder::FinalStep(worker) => self.go_on_finally(cluster, worker),
            Reminder::FinalEnd => self.end_final(cluster),
            Reminder::Probe(worker) => self.probe(cluster, worker),
        }
    }

    /// Whether the test is over.
    pub fn are_done(&self) -> bool {
        self.phase == Phase::Done
    }

    pub fn are_recovering(&self) -> bool {
        self.phase == Phase::Recovering
    }

    /// Operations of the plan that have not started.
    pub fn unstarted(&self) -> impl Iterator<Item = &PlannedOperation> {
        self.schedule.script.iter().flat_map(Script::unstarted)
    }

    fn open(&mut self, cluster: &mut Cluster, role: Role) -> usize {
        let number = cluster.open_client();
        self.roles.resize(number, Role::INIT);
        self.roles.push(role);
        number
    }

    /// Sends each node the setup request, if the workload has one.
    fn prepare(&mut self, cluster: &mut Cluster) {
        if self.setup.is_some() {
            self.unprepared = self.settings.node_numbers().collect();
            self.settings.node_numbers().for_each(|node| self.set_up(cluster, node));
            cluster.remind(cluster.now + self.patience, Reminder::SetupTimeout);
        }
        self.start_if_prepared(cluster);
    }

    /// Starts the operations once all nodes are prepared.
    fn start_if_prepared(&mut self, cluster: &mut Cluster) {
        if self.phase != Phase::Starting || !self.unprepared.is_empty() {
            return;
        }
        for place in 0..self.workers.len() {
            self.workers[place].number = self.open(cluster, Role::Worker(place));
            self.client_of.insert(self.workers[place].process, self.workers[place].number);
        }
        self.phase = Phase::Running;
        self.started = cluster.now;
        cluster.remind(self.started + self.settings.time_limit, Reminder::End);
        cluster.start_faults();
        if self.schedule.script.is_some() {
            self.expect_planned(cluster);
        } else if self.settings.rate.is_some() {
            self.schedule.start(self.workers.len(), self.started);
            next_soon(cluster);
        } else {
            for worker in 0..self.workers.len() {
                go_soon(cluster, worker);
            }
        }
    }
}

/// Schedules the next operation for the next microsecond.
fn next_soon(cluster: &mut Cluster) {
    cluster.remind_last(cluster.now + TICK, Reminder::Next);
}

/// Schedules a worker's next operation for the next microsecond.
fn go_soon(cluster: &mut Cluster, worker: usize) {
    cluster.remind_last(cluster.now + TICK, Reminder::Go(worker));
}
