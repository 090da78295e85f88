//! Turns a failure into an unknown verdict if the machine can be its cause.

use super::counts::count_operations;
use super::excuses::{excuse, stall_during, thread_delay, wait_since};
use super::gap::Gap;
use super::gap_kind::GapKind;
use super::{Reason, Results};
use crate::time::{Duration, Instant};
use crate::workbench::checker::Verdict;
use crate::workbench::cluster::FailureKind;
use crate::workbench::history::Invocation;
use crate::workbench::world::{World, is_served};

/// The time before its failure in which a stuck node can have an excuse, if it has responded to `init`.
const STUCK_TIME: Duration = Duration::from_secs(10);

impl Results {
    /// Blames no node for what the machine can have caused. Returns whether that also explains the anomalies.
    pub(super) fn excuse_by_machine(&mut self, world: &World) -> bool {
        self.excuse_failure(world);
        let history = world.history();
        self.silent.retain(|silent| {
            // A node is unresponsive if its last request has timed out without a stall.
            let last = history.iter().rfind(|invocation| invocation.node == silent.node);
            let found = wait_since(world, silent.since).or_else(|| stall_of_failure(world, last?));
            found.map(|found| self.excuse = Some(found)).is_none()
        });

        let of_counts = self.wait_behind_counts(world).or_else(|| self.stall_behind_counts(world));
        if of_counts.is_some() || !world.starved_nodes().is_empty() {
            self.stats.verdict = self.stats.verdict.min(Verdict::Unknown);
        }
        let mut finals = history.iter().filter(|invocation| invocation.is_final && !self.unread.is_empty());
        let of_finals = || finals.find_map(|invocation| stall_of_failure(world, invocation));
        self.excuse = of_counts.or(self.excuse.take()).or_else(of_finals);
        self.excuse_by_thread(world) || self.excuse_late_values(world)
    }

    /// Adds its excuse to the failure of a stuck node, or else its waits.
    fn excuse_failure(&mut self, world: &World) {
        let (Some(node), Some(failure)) = (world.stuck_node(), &mut self.failure) else { return };
        let span = if world.awaits_init(node) { world.settings().init_timeout() } else { STUCK_TIME };
        let since = Instant::from_micros(world.now().as_micros().saturating_sub(span.as_micros()));
        if let Some(excuse) = excuse(world, since, world.now()) {
            failure.verdict = Verdict::Unknown;
            failure.reason = format!("{}, but {excuse}", failure.reason);
            return;
        }
        if let Some(threads) = self.threads.get(&node) {
            failure.reason = format!("{}; {threads}", failure.reason);
        }
        if failure.kind == FailureKind::Timeout("init") {
            failure.reason.push_str("; --init-timeout allows more time");
        }
    }

    /// Describes a wait since the first failed request, if only a lack of successes is wrong.
    fn wait_behind_counts(&self, world: &World) -> Option<String> {
        let lacks_successes = self.stats.verdict != Verdict::Valid || !self.unread.is_empty();
        let first_failed = world.history().iter().find(|invocation| invocation.answer().is_none())?;
        wait_since(world, first_failed.interval.invoked)
            .filter(|_| lacks_successes && self.silent.is_empty() && self.unsupported.is_empty())
    }

    /// Describes a stall during a failed request, if the counts are not invalid without all such requests.
    fn stall_behind_counts(&self, world: &World) -> Option<String> {
        let mut requests = world.history().iter().take_while(|_| self.stats.verdict != Verdict::Valid);
        let stall = requests.find_map(|request| stall_of_failure(world, request))?;
        let others = world.history().iter().filter(|request| stall_of_failure(world, request).is_none());
        let others: Vec<_> = others.cloned().collect();
        let stats = count_operations(&others, world.workload(), world.settings(), Some(world));
        (stats.verdict != Verdict::Invalid).then_some(stall)
    }

    /// Blames no node for a late recovery if a thread can have delayed it. Returns whether that explains the anomalies.
    fn excuse_by_thread(&mut self, world: &World) -> bool {
        let Some(delay) = thread_delay(world) else { return false };
        let lacks_values = self.lacks_values(world);
        if lacks_values || !self.stuck.is_empty() {
            self.stuck.clear();
            self.excuse = Some(delay);
        }
        // A node can also lack values because it has not persisted them.
        lacks_values && !world.faults().iter().any(|window| window.fault.kills())
    }

    /// Returns whether the only anomalies are missing values, and a stall has delayed the recovery.
    fn excuse_late_values(&mut self, world: &World) -> bool {
        let finals = world.history().iter().filter(|invocation| invocation.is_final);
        let read = finals.map(|invocation| invocation.interval.completed).max();
        let stall = read.and_then(|read| stall_during(world, world.started() + world.run_time(), read));
        stall.filter(|_| self.lacks_values(world)).map(|stall| self.excuse = Some(stall)).is_some()
    }

    /// Makes an invalid test unknown if its nodes have read a file of an earlier test. The gap keeps a search from passing.
    pub(super) fn excuse_earlier_file(&mut self, world: &World) {
        let (Some(files), Verdict::Invalid) = (&world.waits().read_leftovers, self.verdict) else { return };
        let first = self.explain().into_iter().next().unwrap_or_default();
        let sentence = format!(
            "nodes read {files} from before this test, which can be the cause of the failure: {first}"
        );
        self.gaps =
            vec![Gap::new(GapKind::FailedRun, format!("in seed {}, {sentence}", world.settings().seed))];
        if let Some(failure) = &mut self.failure {
            failure.verdict = Verdict::Unknown;
        }
        self.why.clear();
        self.set_reasons(vec![Reason::EarlierFile(sentence)]);
    }
}

/// Describes a stall during a request that timed out or was refused.
fn stall_of_failure(world: &World, request: &Invocation) -> Option<String> {
    stall_during(world, request.interval.invoked, request.interval.completed).filter(|_| !is_served(request))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::handler_fn;
    use crate::node::{Config, Node};
    use crate::workbench::driver::simulation;
    use crate::workbench::environment::settings::Settings;
    use crate::workbench::workload::Workload;
    use crate::workbench::workload::broadcast::Broadcast;
    use crate::workbench::workload::echo::Echo;
    use crate::workbench::world::waits::Stall;

    fn without_responses(workload: &'static dyn Workload) -> World {
        let mut world = World::new(workload, Settings { nodes: 1, ..Settings::default() }).unwrap();
        simulation::run(&mut world, |_, _| {
            let unresponsive = handler_fn(|request, cx| {
                std::mem::forget(cx.defer(request));
                Ok(())
            });
            Box::new(Node::new(unresponsive, Config::default()))
        });
        world
    }

    #[test]
    fn a_stall_during_the_start_has_its_own_next_step() {
        let mut world = without_responses(&Broadcast);
        world.waits_mut().stalls = [Stall { node: None, from: Instant::START, to: world.now() }].into();
        let results = Results::of(&world);
        assert!(results.failure.is_some());
        assert_eq!(results.main_finding(&world).unwrap().name, "busy-machine");
    }

    #[test]
    fn a_stall_excuses_only_the_timeouts_that_it_overlaps() {
        let mut world = without_responses(&Echo);
        let (start, end) = (Instant::START, world.now());
        let middle = start + Duration::from_secs(8);
        for (from, to, expected) in [
            (start, middle, Verdict::Invalid),
            (middle, end, Verdict::Invalid),
            (start, end, Verdict::Unknown),
        ] {
            world.waits_mut().stalls = [Stall { node: Some(0), from, to }].into();
            let results = Results::of(&world);
            assert_eq!(results.verdict, expected, "{:?}", results.explain());
        }
        assert!(
            Results::of(&world).explain()[0].starts_with("the machine did not run n0 from about 0.000 s")
        );
    }
}
