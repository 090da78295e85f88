//! Measures how long a cluster needs to serve requests, after its start and after it has lost its busiest node.

use std::collections::BTreeMap;
use std::io;

use fastrand::Rng;

use super::first_run::without_faults;
use super::runner::Runner;
use crate::time::{Duration, Instant};
use crate::workbench::environment::fault::{Action, Cut, Links, PlannedFault};
use crate::workbench::environment::settings::{Settings, TimeScale};
use crate::workbench::explore::Swarm;
use crate::workbench::history::Operation;
use crate::workbench::workload::{Workload, generate_writes, properties};
use crate::workbench::world::plan::{Plan, PlannedOperation};
use crate::workbench::world::{World, is_served};

/// The wait for which the times of a search are chosen: an election with timeouts of 0.4 to 0.8 s.
const USUAL_WAIT: Duration = Duration::from_millis(500);

/// The shortest wait that stretches a search. Such an election can take almost this long.
const LONG_WAIT: Duration = Duration::from_millis(1_250);

/// The longest waits that are measured. A cluster without failover takes the whole time of the second one.
const START_MAX: Duration = Duration::from_secs(20);
const FAILOVER_MAX: Duration = Duration::from_secs(10);

/// The smallest cluster that has a majority without one node.
const NODES: usize = 3;

/// Time between two writes.
const INTERVAL: Duration = Duration::from_millis(100);

/// Enough writes for both of the longest waits.
const REPETITIONS: usize = 300;

/// Enough clients that one is free for each write, with a timeout of 5 s.
const CLIENTS: usize = 60;

/// Number of served writes whose messages show the busiest node.
const WRITES: usize = 10;

/// The times until a cluster served a write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Waits {
    /// From the responses to `init`. It is zero if the cluster served none.
    pub(crate) start: Duration,
    /// From a partition of the busiest node, if the other nodes served one.
    pub(crate) failover: Option<Duration>,
    /// The busiest node, if the other nodes served no write without it, and how long they had.
    pub(crate) irreplaceable: Option<(usize, Duration)>,
}

impl Waits {
    /// Runs up to two tests in virtual time. They are the same for all seeds and shards, so these agree on the result.
    pub(crate) fn measure(runner: &Runner<'_>, swarm: &Swarm) -> io::Result<Self> {
        let mut settings =
            Settings { time_limit: START_MAX, ..without_faults(runner.driver(), &swarm.fixed) };
        if swarm.drawn.nodes {
            settings.nodes = NODES;
        }
        settings.workers = CLIENTS.next_multiple_of(settings.nodes);
        let operations = writes(runner, swarm.workload, &settings)?;
        let run = |settings: Settings, is_done: &dyn Fn(&World) -> bool| {
            let plan = Plan::new(swarm.workload, settings, Some(operations.clone()));
            let mut world = World::of_plan(plan).map_err(io::Error::other)?;
            runner.run_until(&mut world, is_done).map(|()| world)
        };

        let world =
            run(settings.clone(), &|world| served(world, Instant::START, None).nth(WRITES).is_some())?;
        let times = || served(&world, Instant::START, None).take(WRITES);
        let (Some(first), Some(last)) = (times().min(), times().max()) else { return Ok(Self::default()) };
        let start = first - world.started();
        let can_fail_over = settings.nodes >= NODES && world.has_messages_between_nodes();
        let (true, Some(leader)) = (can_fail_over, busiest(&world, first, last)) else {
            return Ok(Self { start, ..Self::default() });
        };

        let others = settings.node_numbers().filter(|&node| node != leader).collect();
        let action = Action::Partition(Links::Some(vec![Cut::Between(vec![vec![leader], others])]));
        let at = last - world.started();
        settings.planned_faults = vec![PlannedFault { action, at, lasts: None }];
        settings.time_limit = at + FAILOVER_MAX;
        let failover = |world: &World| {
            let began = world.faults().first()?.from;
            served(world, began, Some(leader)).min().map(|at| at - began).filter(|&wait| wait < FAILOVER_MAX)
        };
        let world = run(settings, &|world| failover(world).is_some())?;
        let failover = failover(&world);
        // A test that a node has ended has not waited long enough. Nor has one whose first election took almost as long.
        let has_waited = failover.is_none()
            && world.failure().is_none()
            && !world.is_abandoned()
            && start < FAILOVER_MAX / 2;
        Ok(Self { start, failover, irreplaceable: has_waited.then_some((leader, FAILOVER_MAX)) })
    }

    pub(crate) fn time_scale(self) -> TimeScale {
        let wait = self.start.max(self.failover.unwrap_or_default());
        if wait < LONG_WAIT {
            return TimeScale::default();
        }
        let rounded = (wait + USUAL_WAIT / 2).as_micros() / USUAL_WAIT.as_micros();
        TimeScale(u32::try_from(rounded).unwrap_or(u32::MAX).min(TimeScale::MAX))
    }
}

/// Returns writes at equal intervals, for the clients in turn. A read may need no leader.
fn writes(
    runner: &Runner<'_>,
    workload: &'static dyn Workload,
    settings: &Settings,
) -> io::Result<Vec<PlannedOperation>> {
    let writes: Vec<_> = if properties(workload).has_unknown_kinds {
        first_success(runner, workload, settings)?.into_iter().cycle().take(REPETITIONS).collect()
    } else {
        generate_writes(&mut *workload.generator(settings), settings.workers, &mut Rng::with_seed(0))
            .collect()
    };
    let planned = writes.into_iter().zip((0..settings.workers).cycle()).zip(0..);
    Ok(planned
        .map(|((operation, worker), index)| PlannedOperation { at: INTERVAL * index, worker, operation })
        .collect())
}

/// Returns the request that stands for the writes of a workload program, whose kinds are unknown.
fn first_success(
    runner: &Runner<'_>,
    workload: &'static dyn Workload,
    settings: &Settings,
) -> io::Result<Option<Operation>> {
    let find = |world: &World| {
        world
            .history()
            .iter()
            .find(|invocation| invocation.answer().is_some())
            .map(|first| first.operation.clone())
    };
    let mut world = World::new(workload, settings.clone()).map_err(io::Error::other)?;
    runner.run_until(&mut world, &|world| find(world).is_some())?;
    runner.check_stopped()?;
    Ok(find(&world))
}

/// Returns when the writes ended that began from a time on, and that a node has served.
fn served(world: &World, from: Instant, except: Option<usize>) -> impl Iterator<Item = Instant> {
    let writes =
        world.history().iter().filter(move |write| !write.is_final && write.interval.invoked >= from);
    writes
        .filter(move |write| Some(write.node) != except && is_served(write))
        .map(|write| write.interval.completed)
}

/// Returns the node that sent and received most messages in a period, apart from its responses to clients.
fn busiest(world: &World, from: Instant, to: Instant) -> Option<usize> {
    let mut counts = BTreeMap::<usize, usize>::new();
    for entry in world.journal().entries().iter().filter(|entry| (from..=to).contains(&entry.sent)) {
        // A forwarded request can keep the `src` of its client, so requests count too. Each node gets as many from clients.
        let Some(receiver) = entry.dest.node() else { continue };
        for node in entry.src.node().into_iter().chain([receiver]) {
            *counts.entry(node).or_default() += 1;
        }
    }
    counts.into_iter().max_by_key(|&(_, count)| count).map(|(node, _)| node)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_wait_stretches_a_search() {
        for (start, failover, scale) in
            [(0, None, 1), (1_249, Some(900), 1), (10, Some(1_250), 3), (2_600, None, 5)]
        {
            let waits = Waits {
                start: Duration::from_millis(start),
                failover: failover.map(Duration::from_millis),
                irreplaceable: None,
            };
            assert_eq!(waits.time_scale(), TimeScale(scale), "{waits:?}");
        }
    }
}
