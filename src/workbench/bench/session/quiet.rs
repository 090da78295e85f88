//! Waits after a load until a cluster has done the work that the load caused.
//!
//! A cluster is quiet after a window with empty inboxes, few messages and little CPU time, if each node then has all
//! [written](crate::workbench::bench::written) values. Heartbeats and periodic gossip can continue.

use std::time::Duration;

use super::{Session, cpu_between};
use crate::workbench::bench::clients::Purpose;
use crate::workbench::bench::error::Error;
use crate::workbench::bench::measurement::{Measurement, add_each};
use crate::workbench::bench::process::Process;
use crate::workbench::bench::traffic::Mix;
use crate::workbench::bench::usage::Usage;

const WINDOW: Duration = Duration::from_millis(20);

/// Maximum CPU time of all nodes in a quiet window.
const CPU_MAX: Duration = Duration::from_millis(10);

/// Maximum messages in a quiet window, for each node and each of its peers.
const MESSAGES_MAX: usize = 4;

impl Session<'_> {
    /// Adds the wait to the measurement, and the CPU time that each node needs for the checks to `check_cpu`.
    ///
    /// If the cluster is not quiet within the timeout, its backlog would delay the next load. So the session is exhausted.
    pub(super) fn wait_until_quiet(
        &mut self,
        measurement: &mut Measurement,
        check_cpu: &mut Vec<Duration>,
    ) -> Result<(), Error> {
        let start = self.now();
        let quiet_since = self.quiet_since(start + self.timeout, check_cpu)?;
        if quiet_since.is_none() {
            measurement.has_backlog = true;
            self.requests_left = 0;
        }

        let waited = quiet_since.unwrap_or_else(|| self.now()).saturating_sub(start);
        measurement.quiet_after = measurement.quiet_after.max(waited);
        // The throughput of an open loop only shows whether the cluster keeps the rate.
        if measurement.load.rate().is_none() {
            measurement.current.elapsed += waited;
        }
        Ok(())
    }

    /// Returns the start of the window after which the cluster was quiet, or `None` if a backlog remains.
    fn quiet_since(
        &mut self,
        deadline: Duration,
        check_cpu: &mut Vec<Duration>,
    ) -> Result<Option<Duration>, Error> {
        let start = self.now();
        let mut next_check = start;
        if self.mix == Mix::TxnRwRegister && self.can_become_quiet(deadline) {
            // This writes the markers.
            self.has_all_writes(deadline, check_cpu)?;
        }

        while self.can_become_quiet(deadline) {
            let window_start = self.now();
            if self.is_window_quiet()? && self.now() >= next_check {
                if self.has_all_writes(deadline, check_cpu)? && !self.network.has_overflowed() {
                    return Ok(Some(window_start));
                }
                // A check can read all values, so checks become rarer.
                next_check = self.now() + self.now().saturating_sub(start) / 8;
            }
        }
        Ok(None)
    }

    /// Requests are pending if a load was abandoned, or a check has no response.
    fn can_become_quiet(&self, deadline: Duration) -> bool {
        self.now() < deadline && self.network.pending().len() == 0 && !self.network.has_overflowed()
    }

    fn is_window_quiet(&mut self) -> Result<bool, Error> {
        let work = self.work_of(|session| session.idle(WINDOW))?;
        let node_count = self.processes.len();
        Ok(self.network.unread_bytes() == 0
            && work.calls <= (MESSAGES_MAX * node_count * (node_count - 1)) as u64
            && work.cpu.iter().sum::<Duration>() <= CPU_MAX)
    }

    /// Checks the nodes one after another, because concurrent transactions could conflict.
    fn has_all_writes(&mut self, deadline: Duration, check_cpu: &mut Vec<Duration>) -> Result<bool, Error> {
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

        // With messages, the time can include postponed gossip, which has to count.
        if work.calls == 0 {
            add_each(check_cpu, work.cpu.into_iter());
        }
        Ok(has_all)
    }

    fn work_of(&mut self, run: impl FnOnce(&mut Self) -> Result<(), Error>) -> Result<Work, Error> {
        let (calls_before, usage_before) = (self.network.calls(), self.known_usage());
        run(self)?;
        let usage = usage_before.zip(self.known_usage());
        Ok(Work {
            calls: self.network.calls() - calls_before,
            cpu: usage.map(|(before, after)| cpu_between(&before, &after).collect()).unwrap_or_default(),
        })
    }

    fn known_usage(&self) -> Option<Vec<Usage>> {
        self.processes.iter().map(Process::known_usage).collect()
    }
}

/// What the nodes have done in some time.
struct Work {
    /// Messages to services and nodes.
    calls: u64,
    /// The CPU time of each node. Empty if the system cannot measure it.
    cpu: Vec<Duration>,
}
