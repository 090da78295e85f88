//! Unit tests of nodes of this crate, in virtual time: the test sends messages and checks the responses.
//!
//! A [`TestCluster`] runs the nodes that the test [starts](TestCluster::start). The test plays the clients, the
//! services and all other nodes. It [sends](TestCluster::tell) messages with any `src`, [advances](TestCluster::pass)
//! the time, and [takes](TestCluster::take) the messages that nodes sent to it, each with its time in microseconds.
//! No call sleeps, and each run of a test has the same results.
//!
//! ```
//! use messenger::workbench::test_cluster::{TestCluster, json};
//! use messenger::{Answer, Duration, RpcError, handler_fn};
//!
//! // Reads the value of n2.
//! let relay = || {
//!     handler_fn(|request, cx| match request.kind() {
//!         "relay" => cx.wait(request, async |node| {
//!             let reply = node.call("n2", "read").await?;
//!             Ok(Answer::new("relay_ok").field("value", reply.body().integer("value")?))
//!         }),
//!         kind => Err(RpcError::not_supported(kind)),
//!     })
//! };
//!
//! let mut cluster = TestCluster::of(["n1", "n2"]);
//! cluster.start("n1", relay());
//! cluster.tell("c1", "n1", json!({"type": "relay", "msg_id": 7}));
//! let call = cluster.next(Duration::ZERO).expect("a call");
//! assert_eq!((&*call.dest, &call.body["type"]), ("n2", &json!("read")));
//!
//! cluster.pass(Duration::from_millis(300));
//! cluster.reply(&call, json!({"type": "read_ok", "value": 5}));
//! let answer = cluster.next(Duration::ZERO).expect("an answer");
//! assert_eq!((&answer.body["value"], &answer.body["in_reply_to"]), (&json!(5), &json!(7)));
//! assert_eq!(answer.at.as_micros(), 300_000);
//!
//! // Without a response, the call to n2 times out after a second.
//! let answer = cluster.ask("n1", json!({"type": "relay"}));
//! assert_eq!(answer["code"], 0, "it timed out");
//! ```
//!
//! Messages between running nodes use a simulated network, which can have a latency and the
//! [faults](TestCluster::begin) of the option `--fault`:
//!
//! ```
//! use messenger::Duration;
//! use messenger::nodes::broadcast::Broadcast;
//! use messenger::workbench::Latency;
//! use messenger::workbench::test_cluster::{TestCluster, json};
//!
//! let mut cluster = TestCluster::of(["n0", "n1", "n2"]).with_network(7, Latency::constant(Duration::from_millis(20)));
//! cluster.start_all(Broadcast::default);
//! cluster.begin("partition n0|n1,n2");
//! cluster.ask("n0", json!({"type": "broadcast", "message": 1}));
//! cluster.pass(Duration::from_secs(5));
//! assert_eq!(cluster.ask("n2", json!({"type": "read"}))["messages"], json!([]));
//! cluster.end("partition n0|n1,n2");
//! cluster.pass(Duration::from_secs(5));
//! assert_eq!(cluster.ask("n2", json!({"type": "read"}))["messages"], json!([1]));
//! ```
//!
//! The body of a message is a [`Value`] of `serde_json`; the macro [`json!`] creates one. This module re-exports both,
//! so a test does not need `serde_json` as a dependency. ([`messenger::Value`](crate::Value) is another type.)
//!
//! The methods panic if a node violates the protocol, if an [`always!`](crate::always) fails, or if an argument is
//! invalid, such as the name of a node that does not run. The message says what was expected and what was found.
//!
//! # Differences from a process
//!
//! A [`TestCluster`] and [`simulate`](super::simulate) call the handler directly. If one of these differences matters to a
//! node, also test it with `messenger test --bin`.
//!
//! | topic | in a process | in `TestCluster` and `simulate` |
//! | --- | --- | --- |
//! | slow handlers | A slow handler delays timers. | Handlers take no time. |
//! | disk writes | The node stops until its records are on disk. | The node keeps running, but holds its outgoing messages until the write ends. |
//! | full stdout | The node handles no input until its output is read. Timers wait too, but a timeout at most 3 s. | The output is never full. |
//! | random numbers | Each start uses a random seed. | The test sets the seed. A `TestCluster` uses 0. |
//! | after a pause | A timeout waits up to 3 s for all input that had arrived by its deadline. | A timeout waits for only one read. |
//! | tasks that are still ready after 100 rounds | A timer can become due between their rounds. | Time stands still until they have caught up. |
//! | shutdown | `on_shutdown` runs when stdin ends, or after a signal such as SIGTERM. | `on_shutdown` never runs. |
//! | command-line options | Options such as `--max-line` and `--no-sort-tables` apply. | The defaults apply. |
//! | `node.blocking` | The closure runs on another thread. | The closure runs at once, and its result arrives after a simulated delay. |
//! | `cx.remote()`, or a channel that a thread fills | Your own threads can wake the node. | The test does not wait for your threads. Missing responses can make it invalid or unknown. |
//! | durable log | The log needs a data folder. | The log is on a simulated disk, where a kill can lose unsynced records. |
//! | a panic of a node that uses its log | The process exits. | The node does nothing more, until you kill and start it. |
//!
//! In a process or a `TestCluster`, the node drops a response after [`Config::answer_within`](crate::Config::answer_within).
//! If the node does not set that limit, `simulate` uses 95 % of the client's timeout.

#![allow(clippy::missing_panics_doc, reason = "the text above says when the methods panic")]

mod environment;

use std::any::{self, Any};
use std::mem;

use serde::Serialize;
pub use serde_json::{Value, json};

pub use self::environment::Said;
use self::environment::{Delivery, Environment};
use crate::assertions::Watch;
use crate::node::{Config, Handler, Node};
use crate::time::{Duration, Instant};
use crate::workbench::cluster::Failure;
use crate::workbench::driver::hosts::Hosts;
use crate::workbench::driver::simulation::SimulatedNode;
use crate::workbench::environment::disk::Disk;
use crate::workbench::environment::fault::{Action, Fault, PlannedFault, Time};
use crate::workbench::environment::journal::{Address, Journal};
use crate::workbench::environment::limits::Limits;
use crate::workbench::environment::network::{Latency, Network};
use crate::workbench::environment::settings::Settings;
/// Timeout of [`TestCluster::ask`]: the same as for the clients of a test.
pub use crate::workbench::workload::PATIENCE;

/// The client that sends `init`, and the requests of [`TestCluster::ask`].
const CLIENT: &str = "c0";

/// See the [module](self).
pub struct TestCluster {
    environment: Environment,
    hosts: Hosts,
    names: Vec<String>,
    now: Instant,
    /// Whether a node polls in a loop, which would never end in virtual time.
    is_polling: bool,
    /// Number of requests that [`CLIENT`] has sent.
    requests_sent: u64,
    /// The time until a written record is durable.
    write_time: Duration,
    /// The active faults of clocks.
    clock_faults: Vec<Action>,
}

impl TestCluster {
    /// A cluster of nodes with these names, from `n0` to `n999`. No node is running yet.
    ///
    /// `init` lists the names in this order. The latency is a microsecond, which is the minimum, and a node's records
    /// are durable as soon as it writes them.
    pub fn of<S: Into<String>>(names: impl IntoIterator<Item = S>) -> Self {
        let names: Vec<String> = names.into_iter().map(Into::into).collect();
        let numbers: Vec<usize> = names.iter().map(|name| node_number(name)).collect();
        let disk = |_| {
            let mut disk = Disk::new(0);
            disk.set_write_time(Duration::ZERO);
            disk
        };

        let environment = Environment::new(&numbers);
        Self {
            hosts: Hosts::new(environment.was_started.len(), Limits::DEFAULT.turns_per_instant, disk),
            environment,
            names,
            now: Instant::START,
            is_polling: false,
            requests_sent: 0,
            write_time: Duration::ZERO,
            clock_faults: Vec::new(),
        }
    }

    /// Sets the latency of messages between running nodes, and between nodes and services. The seed determines the
    /// random latencies and losses.
    #[must_use]
    pub fn with_network(mut self, seed: u64, latency: Latency) -> Self {
        self.environment.cluster.network = Network::new(seed, latency, self.environment.was_started.len());
        self
    }

    /// Runs Maelstrom's services. Without this call, the test plays the services.
    #[must_use]
    pub const fn with_services(mut self) -> Self {
        self.environment.has_services = true;
        self
    }

    /// Sends the messages between running nodes to the test instead of their receivers. The test can [hand
    /// on](Self::hand_on) each message at any time and any number of times.
    #[must_use]
    pub const fn with_played_network(mut self) -> Self {
        self.environment.is_network_played = true;
        self
    }

    /// Sets the time until a written record is durable. A node that is killed earlier may lose the record.
    #[must_use]
    pub fn with_write_time(mut self, time: Duration) -> Self {
        self.write_time = time;
        for node in 0..self.environment.was_started.len() {
            self.hosts.disk_mut(node).set_write_time(time);
        }
        self
    }

    /// Starts a node with [its settings](Handler::config), and sends it `init`, to which it has to respond at once. If it persists
    /// a record first, the time advances until the record is [durable](Self::with_write_time).
    ///
    /// A node that was [killed](Self::kill) restarts with its durable records. At each start, its
    /// [time](crate::Context::now) is 0.
    pub fn start<H: Handler>(&mut self, name: &str, handler: H) {
        self.start_with(name, handler, Config::default());
    }

    /// Starts a node. The settings in which `config` differs from the default replace [its own](Handler::config).
    pub fn start_with<H: Handler>(&mut self, name: &str, handler: H, config: Config) {
        self.start_node(name, Box::new(Node::new(handler, config)));
    }

    /// Starts all nodes.
    pub fn start_all<H: Handler>(&mut self, mut handler: impl FnMut() -> H) {
        for name in self.names.clone() {
            self.start(&name, handler());
        }
    }

    /// Starts a boxed [`Node`] that you have created.
    pub fn start_node(&mut self, name: &str, node: Box<dyn SimulatedNode>) {
        let number = self.member(name);
        assert!(
            self.hosts.node(number).is_none(),
            "{name} is already running: kill it before you start it again"
        );

        if let Err(error) = self.hosts.start(number, self.now, node) {
            panic!("{name} could not read its records: {error}");
        }
        self.environment.was_started[number] = true;
        self.environment.cluster.nodes[number].is_dead = false;

        let init = json!({"type": "init", "node_id": name, "node_ids": self.names});
        let reply = self.ask_within(self.write_time, name, init);
        assert!(reply["type"] == "init_ok", "{name}: expected init_ok, found {reply}");
    }

    /// Kills a node. It loses its unread messages, and possibly the records that are not durable. Messages to it are
    /// dropped until it restarts.
    pub fn kill(&mut self, name: &str) {
        let number = self.running(name);
        self.hosts.kill(number, self.now);
        self.environment.cluster.note_killed(number);
    }

    /// Deletes the records of a killed node.
    pub fn wipe(&mut self, name: &str) {
        let number = self.member(name);
        assert!(self.hosts.node(number).is_none(), "{name} is running: kill it before you wipe its disk");
        self.hosts.disk_mut(number).wipe();
    }

    /// Pauses a node until it is [resumed](Self::resume). Messages to it wait, and its timers can expire.
    pub fn pause(&mut self, name: &str) {
        let number = self.running(name);
        self.hosts.pause(number);
        self.environment.cluster.nodes[number].is_paused = true;
    }

    /// Resumes a paused node. It first handles the waiting messages, then its expired timers.
    pub fn resume(&mut self, name: &str) {
        let number = self.running(name);
        self.hosts.resume(number);
        self.environment.cluster.nodes[number].is_paused = false;
        self.settle();
    }

    /// Sends a message with any `src` to a node, which handles it at once. The body has the `type`, and a `msg_id` or
    /// `in_reply_to` if the message needs one.
    pub fn tell(&mut self, src: &str, dest: &str, body: impl Serialize) {
        self.tell_line(dest, &line(src, dest, body));
    }

    /// Writes a line to the stdin of a node. The line has no newline and need not be a message.
    pub fn tell_line(&mut self, dest: &str, line: &str) {
        let node = self.started(dest);
        self.environment.cluster.deliver(node, line.as_bytes());
        self.settle();
    }

    /// Sends a message to a node after this delay.
    pub fn tell_after(&mut self, delay: Duration, src: &str, dest: &str, body: impl Serialize) {
        let delivery = Delivery { node: self.started(dest), line: line(src, dest, body).into_bytes() };
        self.environment.cluster.schedule(self.now + delay, delivery);
    }

    /// Delivers a message, which the test has taken, to its receiver.
    pub fn hand_on(&mut self, said: &Said) {
        self.tell_line(&said.dest, &said.line);
    }

    /// Responds to a request of a node, as the receiver of that request.
    pub fn reply(&mut self, to: &Said, body: impl Serialize) {
        self.tell(&to.dest, &to.src, response(to, body));
    }

    /// Responds to a request of a node after this delay.
    pub fn reply_after(&mut self, delay: Duration, to: &Said, body: impl Serialize) {
        self.tell_after(delay, &to.dest, &to.src, response(to, body));
    }

    /// Sends a request from the client `c0`, advances the time until the node responds, at most by [`PATIENCE`], and
    /// returns the body of the response. The method adds the `msg_id`.
    pub fn ask(&mut self, dest: &str, body: impl Serialize) -> Value {
        self.ask_within(PATIENCE, dest, body)
    }

    fn ask_within(&mut self, within: Duration, dest: &str, body: impl Serialize) -> Value {
        self.requests_sent += 1;
        let msg_id = self.requests_sent;
        let body = with_member(body, "msg_id", msg_id.into());
        let end = self.now + within;

        // Earlier messages cannot be the response.
        let mut seen = self.environment.untaken.len();
        self.tell(CLIENT, dest, &body);

        let is_response = |message: &Said| message.dest == CLIENT && message.body["in_reply_to"] == msg_id;
        loop {
            if let Some(offset) = self.environment.untaken.iter().skip(seen).position(is_response) {
                return self.environment.untaken.remove(seen + offset).expect("it was found there").body;
            }
            seen = self.environment.untaken.len();
            assert!(
                self.step(end),
                "{dest} did not respond within {} to {body}{}",
                Time(within),
                self.hint(dest)
            );
        }
    }

    /// Returns a possible reason for a missing response, after a semicolon.
    fn hint(&self, dest: &str) -> String {
        let halt = self.hosts.node(node_number(dest)).and_then(SimulatedNode::halted);
        halt.map_or_else(|| self.thread_hint().to_owned(), |halt| format!("; {halt}"))
    }

    fn thread_hint(&self) -> &'static str {
        let mut nodes = self.names.iter().filter_map(|name| self.hosts.node(node_number(name)));
        if nodes.any(SimulatedNode::has_remote) {
            "; a node has a `Remote`, and a test cluster does not wait for other threads: use `Handle::blocking`"
        } else {
            ""
        }
    }

    /// Takes the first message to the test. If there is no message, the time advances until one is sent, at most by
    /// `within`.
    pub fn next(&mut self, within: Duration) -> Option<Said> {
        let end = self.now + within;
        while self.environment.untaken.is_empty() {
            if !self.step(end) {
                return None;
            }
        }
        self.environment.untaken.pop_front()
    }

    /// The messages to the test that it has not taken.
    pub fn said(&self) -> impl ExactSizeIterator<Item = &Said> {
        self.environment.untaken.iter()
    }

    /// Takes all messages to the test.
    pub fn take(&mut self) -> Vec<Said> {
        mem::take(&mut self.environment.untaken).into()
    }

    /// Advances the time by `span` and handles all events that are due.
    pub fn pass(&mut self, span: Duration) {
        self.pass_until(self.now + span);
    }

    /// Advances the time to `end` and handles all events that are due.
    pub fn pass_until(&mut self, end: Instant) {
        while self.step(end) {}
    }

    /// Advances the time to the next event and handles it. If no event is due until `end`, advances the time to `end`
    /// and returns `false`.
    pub fn step(&mut self, end: Instant) -> bool {
        let now = self.now;
        // A node that polls in a loop runs again when another event is due.
        let hosts_due = self.hosts.next_due(self.is_polling.then_some(now));
        let due = hosts_due.into_iter().chain(self.environment.cluster.poll_timeout()).min();
        let Some(due) = due.filter(|due| *due <= end) else {
            self.now = end.max(now);
            if end > now {
                self.is_polling = false;
            }
            return false;
        };

        self.now = due.max(now);
        self.environment
            .cluster
            .handle_timeout(self.now, |cluster, Delivery { node, line }| cluster.deliver(node, &line));
        self.settle();
        true
    }

    /// Begins a fault of the network between running nodes, or of clocks. The text has the syntax of `--fault`, without
    /// the times: `partition n0|n1,n2`, `loss 0.2`, `slow n0->n1 200ms`, `duplicate 0.2`, `reorder 60ms`, `clock n1 +2s`.
    pub fn begin(&mut self, fault: &str) {
        let action = self.action(fault);
        self.environment.cluster.network.begin(&action);
        if action.fault() == Fault::Clock {
            self.clock_faults.push(action.clone());
            self.update_clocks(&action);
        }
    }

    /// Ends a fault that [`begin`](Self::begin) started with the same text.
    pub fn end(&mut self, fault: &str) {
        let action = self.action(fault);
        self.environment.cluster.network.end(&action);
        if let Some(index) = self.clock_faults.iter().position(|active| *active == action) {
            self.clock_faults.remove(index);
            self.update_clocks(&action);
        }
    }

    fn update_clocks(&mut self, changed: &Action) {
        for &node in changed.affected_nodes() {
            self.hosts.update_clock(node, self.now, self.clock_faults.iter());
        }
    }

    /// The present time. A test starts at 0 s.
    pub const fn now(&self) -> Instant {
        self.now
    }

    /// The present [time](crate::Context::now) of a running node. It is 0 at each start, and can drift.
    pub fn time_of(&self, name: &str) -> Instant {
        self.hosts.own_time(self.running(name), self.now)
    }

    /// A running node. `cluster.node::<MyNode>("n1").handler()` returns its handler.
    pub fn node<H: Handler>(&self, name: &str) -> &Node<H> {
        let node: &dyn Any = self.hosts.node(self.running(name)).expect("it runs");
        node.downcast_ref().unwrap_or_else(|| panic!("{}", wrong_handler_type::<H>(name)))
    }

    /// A running node, to change it. Messages that its methods write to an `OutBuffer` are not sent. Its methods take the
    /// node's [own time](Self::time_of).
    pub fn node_mut<H: Handler>(&mut self, name: &str) -> &mut Node<H> {
        let number = self.running(name);
        let node: &mut dyn Any = &mut **self.hosts.node_mut(number).expect("it runs");
        node.downcast_mut().unwrap_or_else(|| panic!("{}", wrong_handler_type::<H>(name)))
    }

    /// The durable records of a node's handler, the oldest first. A kill cannot lose them.
    pub fn records(&self, name: &str) -> impl Iterator<Item = &[u8]> {
        self.hosts
            .disk(self.member(name))
            .durable(self.now)
            .filter(|record| !record.starts_with(crate::store::CALLS_MARK))
    }

    /// The messages between running nodes, and between nodes and running services.
    pub const fn journal(&self) -> &Journal {
        &self.environment.cluster.journal
    }

    /// Runs the nodes until all of them wait for a message or for a later time.
    fn settle(&mut self) {
        let watch = Watch::start();
        self.environment.cluster.now = self.now;
        self.is_polling = self.hosts.settle(&mut self.environment, self.now, &watch).is_some();

        let cluster = &self.environment.cluster;
        let Some(failure) = cluster.protocol_errors.first().or(cluster.failure.as_ref()) else { return };
        let Failure { node, at, reason, line, .. } = failure;
        let at = Time(*at - Instant::START);
        match line {
            Some(line) => panic!("n{node} at {at}: {reason}: {line}"),
            None => panic!("n{node} at {at}: {reason}"),
        }
    }

    /// Parses a fault of the network or of clocks.
    fn action(&self, fault: &str) -> Action {
        let planned = match format!("{fault} at 0s").parse::<PlannedFault>() {
            Ok(planned) => planned,
            Err(error) => panic!("{error}"),
        };

        let is_member = |node: &usize| self.names.iter().any(|name| node_number(name) == *node);
        if let Some(node) = planned.named_nodes().find(|node| !is_member(node)) {
            panic!("{fault:?}: expected nodes of {:?}, found n{node}", self.names);
        }
        assert!(
            planned.action.links().is_some() || planned.action.fault() == Fault::Clock,
            "{fault:?}: expected a fault of the network or of clocks; use `kill` or `pause` for nodes"
        );
        planned.action
    }

    /// The number of a node of this cluster.
    fn member(&self, name: &str) -> usize {
        assert!(
            self.names.iter().any(|known| known == name),
            "expected one of {:?}, found {name:?}",
            self.names
        );
        node_number(name)
    }

    /// The number of a node that was started at some time.
    fn started(&self, name: &str) -> usize {
        let number = self.member(name);
        assert!(self.environment.was_started[number], "{name} was never started: the test plays it");
        number
    }

    /// The number of a node that is running.
    fn running(&self, name: &str) -> usize {
        let number = self.started(name);
        assert!(self.hosts.node(number).is_some(), "{name} is not running: it was killed");
        number
    }
}

/// The number of the node with this name.
fn node_number(name: &str) -> usize {
    match Address::parse(name) {
        Some(Address::Node(number)) if number < Settings::NODES_MAX => number,
        _ => panic!("expected the name of a node from n0 to n{}, found {name:?}", Settings::NODES_MAX - 1),
    }
}

fn wrong_handler_type<H>(name: &str) -> String {
    format!("{name} has another type of handler than {}", any::type_name::<H>())
}

fn line(src: &str, dest: &str, body: impl Serialize) -> String {
    json!({"src": src, "dest": dest, "body": body}).to_string()
}

fn response(to: &Said, body: impl Serialize) -> Value {
    let msg_id = to.body.get("msg_id").unwrap_or_else(|| panic!("no msg_id to reply to: {}", to.line));
    with_member(body, "in_reply_to", msg_id.clone())
}

fn with_member(body: impl Serialize, name: &str, value: Value) -> Value {
    match serde_json::to_value(body) {
        Ok(Value::Object(mut members)) => {
            members.insert(name.to_owned(), value);
            Value::Object(members)
        }
        Ok(other) => panic!("expected a body that is an object, found {other}"),
        Err(error) => panic!("expected a body that can be written as JSON: {error}"),
    }
}
