//! Makes the faults of a reduced plan long again, so that the saved plan also fails with other timers in the node.

use std::time::{Duration as RealDuration, Instant};

use super::recovery::run_with_long_recovery;
use super::runner::Runner;
use crate::time::Duration;
use crate::workbench::checker::stats::Availability;
use crate::workbench::environment::fault::{Action, PlannedFault};
use crate::workbench::explore::signature;
use crate::workbench::world::plan::Plan;

/// The lengths to try, in milliseconds. After a longer fault, a mended node could miss the timeout of a client.
const LENGTHS: [u64; 3] = [4_000, 1_500, 500];

/// Maximum operations of a fault before which a longer wait is tried.
const WAITS_MAX: usize = 3;

/// Real time for all tests. A plan with many faults keeps its first ones short.
const TIME_MAX: RealDuration = RealDuration::from_secs(10);

/// A plan with longer faults.
pub(crate) struct Lengthened {
    pub(crate) plan: Plan,
    /// Whether the time limit or a signal has ended the attempts.
    pub(crate) is_cut_short: bool,
}

/// Returns the plan with each fault as long as it can be, while the test still has this failure.
///
/// In real time, where a test can fail by chance and takes many seconds, the plan stays as it is.
pub(crate) fn with_long_faults(runner: &Runner<'_>, reduced: &Plan, failure: &str) -> Lengthened {
    let mut plan = reduced.clone();
    // With longer faults, a mended node can miss the required fraction of successes.
    if !runner.driver().is_virtual() || matches!(plan.settings.availability, Availability::AtLeast(_)) {
        return Lengthened { plan, is_cut_short: false };
    }

    let lengths = LENGTHS.map(|millis| plan.settings.search.time_scale.millis(millis));
    let started = Instant::now();
    let has_time = || started.elapsed() < TIME_MAX && !runner.is_stopped();
    let still_fails = |plan: &Plan, length_max: Duration| {
        // A fault also grows with the faults that it overlaps.
        let is_too_long = |index| length_of(plan, index) > length_max.max(length_of(reduced, index));
        if !has_time()
            || (0..plan.settings.planned_faults.len()).any(is_too_long)
            || plan.settings.check().is_err()
        {
            return false;
        }
        let run = runner.run_for_report(plan.clone(), &has_time);
        // An abandoned run proves nothing, so the time is checked last.
        signature(&run.results).as_deref() == Some(failure)
            && run_with_long_recovery(runner, &run, &has_time).is_none()
            && has_time()
    };

    let [longest, ..] = lengths;
    let faults = (0..plan.settings.planned_faults.len()).rev();
    for index in faults.clone() {
        let fails = |plan: &Plan| still_fails(plan, longest);
        plan = with_earlier_start(&plan, index).filter(fails).unwrap_or(plan);
        let longer = lengths.into_iter().flat_map(|length| with_length(&plan, index, length)).find(fails);
        plan = longer.unwrap_or(plan);
    }

    // A timer can also run from the start of a fault to an operation, as that of an election does.
    for index in faults {
        let fails = |plan: &Plan| still_fails(plan, longest + longest);
        plan = lengths
            .into_iter()
            .filter_map(|delay| with_delay(&plan, index, delay))
            .find(fails)
            .unwrap_or(plan);
        let later = lengths.into_iter().flat_map(|wait| with_wait(&plan, index, wait)).find(fails);
        plan = later.unwrap_or(plan);
    }
    Lengthened { plan, is_cut_short: !reduced.settings.planned_faults.is_empty() && !has_time() }
}

fn length_of(plan: &Plan, index: usize) -> Duration {
    let PlannedFault { at, lasts, .. } = plan.settings.planned_faults[index];
    let rest = plan.settings.time_limit - at;
    lasts.map_or(rest, |lasts| lasts.min(rest))
}

/// Returns the times of the operations.
fn starts(plan: &Plan) -> impl Iterator<Item = Duration> {
    plan.operations.iter().flatten().map(|operation| operation.at)
}

/// Begins a fault of the network with the operation before it, whose messages a quicker node sends earlier.
fn with_earlier_start(plan: &Plan, index: usize) -> Option<Plan> {
    let mut earlier = plan.clone();
    let fault = &mut earlier.settings.planned_faults[index];
    fault.action.links()?;
    let at = starts(plan).filter(|&at| at < fault.at).max()?;

    fault.lasts = fault.lasts.map(|lasts| lasts + (fault.at - at));
    fault.at = at;
    Some(earlier)
}

/// Returns the plans in which a shorter fault has this length. First it moves the later events, then it covers them.
fn with_length(plan: &Plan, index: usize, length: Duration) -> Vec<Plan> {
    let at = plan.settings.planned_faults[index].at;
    let end = at + length_of(plan, index);
    if end >= at + length {
        return Vec::new();
    }

    let mut plans = vec![with_moved_events(plan, end, at + length)];
    if starts(plan).any(|start| (end..at + length).contains(&start)) {
        let mut covering = plan.clone();
        covering.settings.planned_faults[index].lasts = Some(length);
        covering.settings.time_limit = plan.settings.time_limit.max(at + length);
        plans.push(covering);
    }
    plans
}

/// Raises the latency of a `slow` fault.
fn with_delay(plan: &Plan, index: usize, delay: Duration) -> Option<Plan> {
    let mut slower = plan.clone();
    match &mut slower.settings.planned_faults[index].action {
        Action::Slow(latency, _) if *latency < delay => *latency = delay,
        _ => return None,
    }
    Some(slower)
}

/// Returns the plans in which one of the first operations during a fault starts `wait` after its start.
fn with_wait(plan: &Plan, index: usize, wait: Duration) -> Vec<Plan> {
    let at = plan.settings.planned_faults[index].at;
    let end = at + length_of(plan, index).min(wait);
    let early = starts(plan).filter(|&start| at < start && start < end);
    early.take(WAITS_MAX).map(|start| with_moved_events(plan, start, at + wait)).collect()
}

/// Inserts time before `from`, so that its events are at `to`, and all events keep their order.
fn with_moved_events(plan: &Plan, from: Duration, to: Duration) -> Plan {
    let moved = |time: Duration| if time < from { time } else { time + (to - from) };
    let mut longer = plan.clone();
    longer.settings.time_limit = moved(plan.settings.time_limit);
    for operation in longer.operations.iter_mut().flatten() {
        operation.at = moved(operation.at);
    }
    for fault in &mut longer.settings.planned_faults {
        fault.lasts = fault.lasts.map(|lasts| moved(fault.at + lasts) - moved(fault.at));
        fault.at = moved(fault.at);
    }
    longer
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan() -> Plan {
        let text = r#"{"workload": "g-set", "time_limit": "3s",
            "faults": ["partition n0|n1 at 1s for 0.5s", "pause n2 at 0s for 2s", "kill n1 at 2s"],
            "operations": [{"at": "0.5s", "worker": 0, "f": "read"}, {"at": "1.5s", "worker": 0, "f": "read"}]}"#;
        Plan::from_json(text).unwrap()
    }

    fn faults(plan: &Plan) -> Vec<String> {
        plan.settings.planned_faults.iter().map(ToString::to_string).collect()
    }

    fn micros(plan: &Plan) -> Vec<u64> {
        starts(plan).map(Duration::as_micros).collect()
    }

    #[test]
    fn a_longer_fault_keeps_the_order_of_all_events() {
        let longer = with_length(&plan(), 0, Duration::from_millis(1_500)).remove(0);
        assert_eq!(
            faults(&longer),
            ["partition n0|n1 at 1s for 1.5s", "pause n2 at 0s for 3s", "kill n1 at 3s"]
        );
        assert_eq!(micros(&longer), [500_000, 2_500_000]);
        assert_eq!(longer.settings.time_limit, Duration::from_secs(4));
        assert!(with_length(&plan(), 2, Duration::from_secs(1)).is_empty());
    }

    #[test]
    fn a_longer_fault_can_cover_the_next_operations() {
        let covering = with_length(&plan(), 0, Duration::from_secs(4)).remove(1);
        assert_eq!(faults(&covering)[0], "partition n0|n1 at 1s for 4s");
        assert_eq!(micros(&covering), micros(&plan()));
        assert_eq!(covering.settings.time_limit, Duration::from_secs(5));
    }

    #[test]
    fn each_of_the_first_operations_of_a_fault_can_wait() {
        let (mut plan, wait) = (plan(), Duration::from_secs(4));
        let later: Vec<_> = with_wait(&plan, 1, wait).iter().map(micros).collect();
        assert_eq!(later, [[4_000_000, 5_000_000], [500_000, 4_000_000]]);
        assert!(with_wait(&plan, 0, wait).is_empty());

        plan.operations.as_mut().unwrap().extend_from_within(..);
        assert_eq!(with_wait(&plan, 1, wait).len(), WAITS_MAX);
    }

    #[test]
    fn only_a_fault_of_the_network_begins_earlier() {
        assert_eq!(faults(&with_earlier_start(&plan(), 0).unwrap())[0], "partition n0|n1 at 500ms for 1s");
        assert!(with_earlier_start(&plan(), 2).is_none());
    }
}
