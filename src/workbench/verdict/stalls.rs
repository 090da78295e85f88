//! Missing responses and values in real time: whether a [stall](Stall) of the machine can be their cause.
//!
//! A stall only delays messages, so it excuses no wrong response. A node can depend on any other node.

use super::counts::count_operations;
use super::excuses::Faults;
use super::{Results, silence};
use crate::workbench::checker::Verdict;
use crate::workbench::history::Invocation;
use crate::workbench::text::format::Seconds;
use crate::workbench::world::waits::Stall;
use crate::workbench::world::{World, is_served};

impl Results {
    /// Blames no node for the missing responses that coincide with a stall.
    pub(super) fn excuse_stalled_responses(&mut self, world: &World) {
        if world.waits().stalls.is_empty() {
            return;
        }

        if let Some(failure) = &mut self.failure {
            if silence::stuck_node(world).is_some()
                && let Some(stall) = world.waits().stall_during(silence::stuck_since(world), world.now())
            {
                failure.verdict = Verdict::Unknown;
                failure.reason = format!("{}, but {}", failure.reason, describe(stall));
            }
            return;
        }

        // A node is unresponsive if its last request has timed out without a stall.
        let history = world.history();
        let mut cause = None;
        self.silent.retain(|silent| {
            let last = history.iter().rfind(|invocation| invocation.node == silent.node);
            let stall = last.and_then(|last| stall_of_failure(world, last));
            cause = cause.or(stall);
            stall.is_none()
        });

        if !self.unread.is_empty() {
            let mut finals = history.iter().filter(|invocation| invocation.is_final);
            cause = cause.or_else(|| finals.find_map(|invocation| stall_of_failure(world, invocation)));
        }
        if self.stats.verdict != Verdict::Valid
            && let Some(stall) = stall_of_counts(world)
        {
            self.stats.verdict = Verdict::Unknown;
            cause = cause.or(Some(stall));
        }
        self.stall = cause.map(describe);
    }

    /// Returns whether the only anomalies are missing values, and a stall has taken a part of the recovery.
    pub(super) fn excuse_stalled_values(&mut self, world: &World) -> bool {
        let finals = world.history().iter().filter(|invocation| invocation.is_final);
        let read = finals.map(|invocation| invocation.interval.completed).max();
        let stall =
            read.and_then(|read| world.waits().stall_during(world.started() + world.run_time(), read));
        let Some(stall) = stall.filter(|_| self.lacks_values(world)) else { return false };
        self.stall = Some(describe(stall));
        true
    }
}

/// Returns a stall during a request that timed out or was refused.
fn stall_of_failure(world: &World, request: &Invocation) -> Option<Stall> {
    if is_served(request) {
        return None;
    }
    world.waits().stall_during(request.interval.invoked, request.interval.completed)
}

/// Returns a stall during a failed request, if the counts are not invalid without all such requests.
fn stall_of_counts(world: &World) -> Option<Stall> {
    let stall = world.history().iter().find_map(|request| stall_of_failure(world, request))?;
    let others = world.history().iter().filter(|request| stall_of_failure(world, request).is_none());
    let others: Vec<_> = others.cloned().collect();
    let stats = count_operations(&others, world.workload(), world.settings(), Faults::OfTest(world));
    (stats.verdict != Verdict::Invalid).then_some(stall)
}

fn describe(Stall { node, from, to }: Stall) -> String {
    let process = node.map_or_else(|| "the workbench".to_owned(), |node| format!("n{node}"));
    format!(
        "the machine did not run {process} from about {} to {}, so a correct node can miss responses or values: \
         repeat the test, or use --sim",
        Seconds(from),
        Seconds(to)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::handler_fn;
    use crate::node::{Config, Node};
    use crate::time::{Duration, Instant};
    use crate::workbench::driver::simulation;
    use crate::workbench::environment::settings::Settings;
    use crate::workbench::workload::Workload;
    use crate::workbench::workload::broadcast::Broadcast;
    use crate::workbench::workload::echo::Echo;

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
