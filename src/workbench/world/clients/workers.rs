//! Starts and ends the operations of workers.

use std::mem;

use super::operations::Operations;
use super::schedule::{Free, TICK};
use super::script::Script;
use super::{
    ClientEvent, Clients, Cluster, Phase, Role, Worker, is_served, schedule_operation, schedule_worker,
};
use crate::time::Instant;
use crate::workbench::checker::{Completion, Interval};
use crate::workbench::history::{ErrorKind, Invocation, Operation, Outcome, Record};
use crate::workbench::workload::{GeneratorContext, Step};

impl Clients {
    /// Starts the operation that is due.
    pub(super) fn start_due_operation(&mut self, cluster: &mut Cluster) {
        if self.phase != Phase::Running {
            return;
        }
        if let Some(script) = &mut self.schedule.script {
            if let Some(worker) = script.take_due() {
                self.schedule_planned(cluster);
                self.start_operation(cluster, worker);
            }
            return;
        }

        let Some(rate) = self.settings.rate.filter(|rate| *rate > 0.0) else { return };
        match self.schedule.take_free(cluster.now) {
            Free::NoWorker => {}
            Free::NextTick => schedule_operation(cluster),
            Free::Worker(worker) => {
                // Skip the operation if the node is dead. Its client would wait for the timeout, so the node
                // would get few requests after its restart.
                if self.settings.search.varies_faults && cluster.nodes[self.workers[worker].node].is_dead {
                    self.schedule.release(worker, cluster.now);
                } else if self.settings.search.joins_messages {
                    self.start_or_wait(cluster, worker, rate);
                } else {
                    self.start_operation(cluster, worker);
                }
                let next_at = self.schedule.draw_next(rate, cluster.now);
                cluster.schedule_last(next_at, ClientEvent::OperationDue);
            }
        }
    }

    /// Schedules the next planned operation.
    pub(super) fn schedule_planned(&mut self, cluster: &mut Cluster) {
        if let Some(at) = self.schedule.script.as_ref().and_then(Script::next_at) {
            cluster.schedule_last(cluster.now.max(self.started + at), ClientEvent::OperationDue);
        }
    }

    /// Starts a worker's next operation.
    pub(super) fn start_operation(&mut self, cluster: &mut Cluster, worker: usize) {
        if self.phase != Phase::Running {
            return;
        }

        let now = cluster.now;
        let mut planned = None;
        if let Some(script) = &mut self.schedule.script {
            if self.workers[worker].pending.is_some() {
                return;
            }
            planned = script.start(worker, now);
            if planned.is_none() {
                // A worker starts no operation in the microsecond in which its last one ended.
                if script.is_due(worker) {
                    schedule_worker(cluster, worker);
                }
                return;
            }
        }

        if self.operations.reach_limit(&self.settings.limits, now) {
            cluster.schedule(now, ClientEvent::TimeLimit);
            return;
        }

        let Operations { generator, rng, .. } = &mut self.operations;
        let mut cx = GeneratorContext { rng, now, process: self.workers[worker].process };
        let operation = match planned {
            Some(planned) if self.workload.properties().has_pure_generator => planned,
            // The final phase can depend on the generator's state, such as the keys that it has used. So a
            // generator that is not pure also runs for a planned operation, and its result is discarded.
            _ => {
                let generated = generator.next(worker, &mut cx);
                planned.unwrap_or(generated)
            }
        };
        self.invoke(cluster, worker, operation);
    }

    /// Adds an operation to the history and takes its first step.
    pub(super) fn invoke(&mut self, cluster: &mut Cluster, worker: usize, mut operation: Operation) {
        let Worker { process, node, ref mut client, .. } = self.workers[worker];
        let Operations { history, unfinished, templates, received, .. } = &mut self.operations;
        let invocation = history.len();

        // If the workload is a user's program, fill each `"$field"` from earlier responses. `templates`
        // keeps the unfilled operation for the plan. An operation that cannot be filled fails unsent.
        let mut fill_error = None;
        if let Some(program) = self.program {
            if program.has_ended() {
                self.phase = Phase::Done;
                return;
            }
            match received.fill(&operation, process, history) {
                Ok(None) => {}
                Ok(Some(filled)) => drop(templates.insert(invocation, mem::replace(&mut operation, filled))),
                Err(reason) => fill_error = Some(reason),
            }
        }
        let (step, error) = match fill_error {
            None => (client.begin(&operation, &mut self.request_body), None),
            Some(reason) => (Step::Done(Outcome::Fail(reason)), Some(ErrorKind::NotSent)),
        };

        history.push(Invocation {
            process,
            node,
            operation,
            interval: Interval { invoked: cluster.now, completed: Instant::END },
            outcome: unfinished.take().unwrap_or_else(|| Outcome::Info("the test ended".into())),
            is_final: matches!(self.phase, Phase::Final | Phase::Probing | Phase::Writing),
            is_probe: matches!(self.phase, Phase::Probing | Phase::Writing),
            is_local: matches!(step, Step::Done(_)),
            record: Record::default(),
            error,
        });

        // The last writes are not in the checked history, so no event may refer to them.
        if self.phase != Phase::Writing {
            cluster.journal.events.invoke(cluster.now, invocation);
        }
        self.take_step(cluster, worker, invocation, step);
    }

    /// Sends the client's next request or ends the operation. A read-only operation is never indeterminate.
    pub(super) fn take_step(&mut self, cluster: &mut Cluster, worker: usize, invocation: usize, step: Step) {
        match step {
            Step::Done(outcome) => {
                let is_idempotent = self.workload.is_idempotent(self.operations.operation(invocation).f);
                let outcome = if is_idempotent { outcome.definite() } else { outcome };
                self.complete(cluster, worker, invocation, outcome);
            }
            Step::Call => {
                let mut request = mem::take(&mut self.request_body);
                let (rpc, members) = request.take().expect("a client that calls has written a request");
                self.send_request(cluster, worker, invocation, rpc, members);
                self.request_body = request;
            }
        }
    }

    /// Records the outcome of a worker's operation and schedules the worker's next step.
    pub(super) fn complete(
        &mut self,
        cluster: &mut Cluster,
        worker: usize,
        invocation: usize,
        outcome: Outcome,
    ) {
        let is_indeterminate = outcome.completion() == Completion::Info;
        self.operations.complete(worker, invocation, outcome, cluster.now);
        let ended = &self.operations.history[invocation];
        // The node responded with an error such as `timeout`. The driver checks whether the cost of
        // messages in virtual time can have caused it. The earliest start covers the most cost.
        if ended.error_code().is_some() && !is_served(ended) {
            let earliest = self.refused.entry(ended.operation.f).or_insert(Instant::END);
            *earliest = ended.interval.invoked.min(*earliest);
        }
        // The last writes are not in the checked history, so no event may refer to them.
        if self.phase != Phase::Writing {
            cluster.journal.events.complete(cluster.now, invocation);
        }
        // An indeterminate operation can still take effect, and a process has only one open operation.
        if is_indeterminate {
            self.replace_client(cluster, worker);
        }
        self.schedule_next_step(cluster, worker);
    }

    /// Schedules what a worker does after the end of its operation.
    fn schedule_next_step(&mut self, cluster: &mut Cluster, worker: usize) {
        let now = cluster.now;
        match self.phase {
            Phase::Running => {
                if let Some(script) = &mut self.schedule.script {
                    if script.end(worker, now) {
                        schedule_worker(cluster, worker);
                    }
                } else if self.settings.rate.is_none() {
                    schedule_worker(cluster, worker);
                } else if self.schedule.release(worker, now) {
                    schedule_operation(cluster);
                }
            }
            // The final phase ended while the worker waited for a response.
            Phase::Final if self.workers[worker].is_done => self.end_phase_if_idle(cluster),
            Phase::Final => {
                cluster.schedule(now + self.final_pause(worker), ClientEvent::FinalStep(worker));
            }
            Phase::Probing => {
                cluster.schedule(now + self.probe_pause(worker, now).max(TICK), ClientEvent::Probe(worker));
            }
            Phase::Writing => self.end_write(cluster, worker),
            Phase::Ending => self.end_phase_if_idle(cluster),
            Phase::Starting | Phase::Recovering | Phase::Done => {}
        }
    }

    /// Gives a worker a new process and a new client after an indeterminate operation.
    fn replace_client(&mut self, cluster: &mut Cluster, index: usize) {
        let number = self.open_client(cluster, Role::Worker(index));
        let worker_count = self.workers.len();
        let worker = &mut self.workers[index];
        self.roles[worker.client_number] = Role::Closed { sent: worker.next_msg_id - 1 };

        worker.process += worker_count;
        worker.client_number = number;
        worker.client = self.workload.client(&self.settings);
        worker.next_msg_id = 1;
        self.client_numbers.insert(worker.process, number);
    }
}
