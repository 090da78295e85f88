//! Waits after a load until a cluster has done the work that the load caused.
//!
//! A window is quiet if it has few messages and little CPU time, and leaves no input unread. Heartbeats and periodic gossip can
//! continue. A check asks each node for the [written](crate::workbench::bench::written) values. A cluster is quiet after a quiet
//! window and a passed check, twice in a row.
//!
//! The first check can cause postponed work. The last one shows what a check costs by itself, and only that is not counted.

use std::time::Duration;

use super::{Session, cpu_between};
use crate::workbench::bench::clients::Purpose;
use crate::workbench::bench::error::Error;
use crate::workbench::bench::measurement::Measurement;
use crate::workbench::bench::mix::Mix;
use crate::workbench::bench::process::Process;
use crate::workbench::bench::usage::Usage;

const WINDOW: Duration = Duration::from_millis(20);

/// Maximum CPU time of all nodes in a quiet window.
const CPU_MAX: Duration = Duration::from_millis(10);

/// Maximum messages in a quiet window, for each node and each of its peers.
const MESSAGES_MAX: usize = 4;

/// What the nodes have done in some time.
struct Work {
    elapsed: Duration,
    /// Messages to services and nodes.
    calls: u64,
    /// The CPU time of each node. Empty if the system cannot measure it.
    cpu: Vec<Duration>,
}

impl Session<'_> {
    /// Adds the wait to the measurement. Returns the CPU time of each node that only the checks have caused.
    ///
    /// If the cluster is not quiet within the timeout, its backlog would delay the next load. So the session is exhausted.
    pub(super) fn wait_until_quiet(&mut self, measurement: &mut Measurement) -> Result<Vec<Duration>, Error> {
        let start = self.now();
        let mut checks = Vec::new();
        let time_to_quiet = self.time_to_quiet(&mut checks)?;
        if time_to_quiet.is_none() {
            measurement.has_backlog = true;
            self.requests_left = 0;
            // A request behind the backlog is not missing.
            self.timeout += self.now();
        }

        let waited = time_to_quiet.unwrap_or_else(|| self.now().saturating_sub(start));
        measurement.quiet_after = measurement.quiet_after.max(waited);
        // The throughput of an open loop only shows whether the cluster keeps the rate.
        if measurement.load.rate().is_none() {
            measurement.current.waited += waited;
        }

        let own_cost = |node: usize| {
            let costs = checks.iter().filter_map(|check| check.cpu.get(node).copied());
            let last = costs.clone().next_back().unwrap_or_default();
            costs.map(|cost| cost.min(last)).sum()
        };
        Ok((0..self.processes.len()).map(own_cost).collect())
    }

    /// Returns the time that the cluster needs to become quiet, or `None` if a backlog remains.
    fn time_to_quiet(&mut self, checks: &mut Vec<Work>) -> Result<Option<Duration>, Error> {
        let start = self.now();
        let deadline = start + self.timeout;
        if self.mix == Mix::TxnRwRegister && self.can_become_quiet(deadline) {
            // This writes the markers.
            checks.push(self.check(deadline)?.1);
        }

        let mut next_check = start;
        // If the last check has passed: the time before its window, and its own time.
        let mut passed = None;
        while self.can_become_quiet(deadline) {
            let waited = self.now().saturating_sub(start);
            if !self.is_window_quiet()? {
                passed = None;
                continue;
            }
            if passed.is_none() && self.now() < next_check {
                continue;
            }

            let (has_all_writes, work) = self.check(deadline)?;
            let elapsed = work.elapsed;
            checks.push(work);
            if let Some((waited, first)) = passed.filter(|_| has_all_writes) {
                return Ok(Some(waited + Duration::saturating_sub(first, elapsed)));
            }
            passed = has_all_writes.then_some((waited, elapsed));
            // A check can read all values, so checks become rarer.
            next_check = self.now() + waited / 8;
        }
        Ok(None)
    }

    /// Requests are pending if a load was abandoned, or a check has no response.
    fn can_become_quiet(&self, deadline: Duration) -> bool {
        self.now() < deadline && self.network.pending().len() == 0 && !self.network.has_overflowed()
    }

    fn is_window_quiet(&mut self) -> Result<bool, Error> {
        // On a busy machine, a node that computes all the time can get little CPU time.
        let were_runnable: Vec<_> = self.processes.iter().map(Process::is_runnable).collect();
        let work = self.work_of(|session| session.idle(WINDOW))?;
        let is_computing =
            |(process, was_runnable): (&Process<'_>, bool)| was_runnable && process.is_runnable();
        let node_count = self.processes.len();
        Ok(work.calls <= (MESSAGES_MAX * node_count * (node_count - 1)) as u64
            && work.cpu.iter().sum::<Duration>() <= CPU_MAX
            && !self.processes.iter().zip(were_runnable).any(is_computing)
            && self.network.unread_bytes() == 0
            && !self.processes.iter().any(Process::has_unread_input))
    }

    /// Returns whether each node has all writes. It asks one node at a time, because concurrent transactions could conflict.
    fn check(&mut self, deadline: Duration) -> Result<(bool, Work), Error> {
        let mut has_all = true;
        let work = self.work_of(|session| {
            for node in 0..session.processes.len() {
                let response = session.round_trip(node, Purpose::Check, deadline)?;
                has_all &= response.is_some_and(|response| !response.lacks_writes);
                if response.is_none() {
                    break;
                }
            }
            Ok(())
        })?;
        Ok((has_all && !self.network.has_overflowed(), work))
    }

    fn work_of(&mut self, run: impl FnOnce(&mut Self) -> Result<(), Error>) -> Result<Work, Error> {
        let (calls_before, usage_before, start) = (self.network.calls(), self.known_usage(), self.now());
        run(self)?;
        let elapsed = self.now().saturating_sub(start);
        let usage = usage_before.zip(self.known_usage());
        Ok(Work {
            elapsed,
            calls: self.network.calls() - calls_before,
            cpu: usage.map(|(before, after)| cpu_between(&before, &after).collect()).unwrap_or_default(),
        })
    }

    fn known_usage(&self) -> Option<Vec<Usage>> {
        self.processes.iter().map(Process::known_usage).collect()
    }
}
