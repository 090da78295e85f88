//! Makes the faults of a reduced plan long again, so that the saved plan also fails with other timers in the node.

use std::ops::Range;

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

/// Returns the plan with each fault as long as it can be, while the test still has this failure.
///
/// Other seeds cannot replace this: they change no timer of the node. If the time ends, the first faults stay short.
pub(super) fn with_long_faults(
    runner: &Runner<'_>,
    reduced: &Plan,
    failure: &str,
    has_time: &dyn Fn() -> bool,
) -> Plan {
    let mut plan = reduced.clone();
    let lengths = LENGTHS.map(|millis| plan.settings.search.time_scale.millis(millis));
    let still_fails = |plan: &Plan, length_max: Duration| {
        // A fault also grows with the faults that it overlaps.
        let is_too_long = |index| length_of(plan, index) > length_max.max(length_of(reduced, index));
        if !has_time()
            || (0..plan.settings.planned_faults.len()).any(is_too_long)
            || plan.settings.check().is_err()
        {
            return false;
        }
        let run = runner.run_for_report(plan.clone(), has_time);
        // An abandoned run proves nothing, so the time is checked last.
        signature(&run.results).as_deref() == Some(failure)
            && run_with_long_recovery(runner, &run, has_time).is_none()
            && has_time()
    };

    let [longest, ..] = lengths;
    let faults = (0..plan.settings.planned_faults.len()).rev();
    for index in faults.clone() {
        let fails = |plan: &Plan| still_fails(plan, longest);
        plan = with_earlier_start(&plan, index).filter(fails).unwrap_or(plan);
        let longer = lengths.into_iter().filter_map(|length| with_length(&plan, index, length)).find(fails);
        plan = longer.unwrap_or(plan);
    }

    // These changes can cause timeouts of clients, which a required availability forbids.
    if plan.settings.availability == Availability::None {
        for index in faults {
            plan = with_long_wait(plan, index, longest, &|plan| still_fails(plan, longest + longest));
        }
    }
    plan
}

/// Leaves time for a timer that runs from the start of a fault, as that of an election does.
///
/// A failure can also need an operation *before* a timer expires. So operations move only if they need to wait, and no
/// shorter wait is tried: it would fit the plan to that timer.
fn with_long_wait(mut plan: Plan, index: usize, wait: Duration, fails: &dyn Fn(&Plan) -> bool) -> Plan {
    plan = with_covered_operations(&plan, index, wait).filter(fails).unwrap_or(plan);
    plan = with_latency(&plan, index, wait).filter(fails).unwrap_or(plan);

    let later = with_later_operations(&plan, index, wait);
    if later.is_empty() || fails(&with_earlier_operations(&plan, index)) {
        return plan;
    }
    later.into_iter().find(fails).unwrap_or(plan)
}

fn span_of(plan: &Plan, index: usize) -> Range<Duration> {
    let at = plan.settings.planned_faults[index].at;
    at..at + length_of(plan, index)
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

/// Inserts time before the end of a fault. Returns `None` if it has this length.
fn with_length(plan: &Plan, index: usize, length: Duration) -> Option<Plan> {
    let Range { start, end } = span_of(plan, index);
    (end < start + length).then(|| with_moved_events(plan, end, start + length))
}

/// Extends a fault to this length, if it then covers further operations.
fn with_covered_operations(plan: &Plan, index: usize, length: Duration) -> Option<Plan> {
    let Range { start, end } = span_of(plan, index);
    starts(plan).any(|at| (end..start + length).contains(&at)).then(|| {
        let mut covering = plan.clone();
        covering.settings.planned_faults[index].lasts = Some(length);
        covering.settings.time_limit = plan.settings.time_limit.max(start + length);
        covering
    })
}

/// Raises the latency of a `slow` fault in a plan without operations. They would time out in a node that waits for its peers.
fn with_latency(plan: &Plan, index: usize, raised: Duration) -> Option<Plan> {
    let mut slower = plan.clone();
    match &mut slower.settings.planned_faults[index].action {
        Action::Slow(latency, _) if *latency < raised && plan.operations.as_ref()?.is_empty() => {
            *latency = raised;
        }
        _ => return None,
    }
    Some(slower)
}

/// Returns the plans in which one of the first operations during a fault begins `wait` after its start.
fn with_later_operations(plan: &Plan, index: usize, wait: Duration) -> Vec<Plan> {
    let Range { start, end } = span_of(plan, index);
    let early = starts(plan).filter(|&at| start < at && at < end.min(start + wait));
    early.take(WAITS_MAX).map(|at| with_moved_events(plan, at, start + wait)).collect()
}

/// Begins each operation during a fault after a quarter of its wait.
fn with_earlier_operations(plan: &Plan, index: usize) -> Plan {
    let span = span_of(plan, index);
    let mut earlier = plan.clone();
    for operation in earlier.operations.iter_mut().flatten().filter(|operation| span.contains(&operation.at))
    {
        operation.at = span.start + Duration::from_micros((operation.at - span.start).as_micros() / 4);
    }
    earlier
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
        let longer = with_length(&plan(), 0, Duration::from_millis(1_500)).unwrap();
        assert_eq!(
            faults(&longer),
            ["partition n0|n1 at 1s for 1.5s", "pause n2 at 0s for 3s", "kill n1 at 3s"]
        );
        assert_eq!(micros(&longer), [500_000, 2_500_000]);
        assert_eq!(longer.settings.time_limit, Duration::from_secs(4));
        assert!(with_length(&plan(), 2, Duration::from_secs(1)).is_none());
    }

    #[test]
    fn a_longer_fault_can_cover_the_next_operations() {
        let covering = with_covered_operations(&plan(), 0, Duration::from_secs(4)).unwrap();
        assert_eq!(faults(&covering)[0], "partition n0|n1 at 1s for 4s");
        assert_eq!(micros(&covering), micros(&plan()));
        assert_eq!(covering.settings.time_limit, Duration::from_secs(5));
    }

    #[test]
    fn each_of_the_first_operations_of_a_fault_can_wait() {
        let (mut plan, wait) = (plan(), Duration::from_secs(4));
        let later: Vec<_> = with_later_operations(&plan, 1, wait).iter().map(micros).collect();
        assert_eq!(later, [[4_000_000, 5_000_000], [500_000, 4_000_000]]);
        assert!(with_later_operations(&plan, 0, wait).is_empty());

        plan.operations.as_mut().unwrap().extend_from_within(..);
        assert_eq!(with_later_operations(&plan, 1, wait).len(), WAITS_MAX);
    }

    #[test]
    fn operations_move_only_if_they_need_to_wait_and_no_timer_ends_the_failure() {
        let second_start = |failing: Range<u64>| {
            let fails = |plan: &Plan| failing.contains(&micros(plan)[1]);
            micros(&with_long_wait(plan(), 1, Duration::from_secs(4), &fails))[1]
        };
        assert_eq!(second_start(1_000_000..u64::MAX), 5_000_000);
        assert_eq!(second_start(0..u64::MAX), 1_500_000);
        assert_eq!(second_start(1_000_000..3_000_000), 1_500_000);
    }

    #[test]
    fn a_latency_rises_only_without_operations() {
        let text = r#"{"workload": "g-set", "faults": ["slow 1s at 0s"], "operations": []}"#;
        let (mut slow, raised) = (Plan::from_json(text).unwrap(), Duration::from_secs(4));
        assert_eq!(faults(&with_latency(&slow, 0, raised).unwrap()), ["slow 4s at 0s"]);
        slow.operations = plan().operations;
        assert!(with_latency(&slow, 0, raised).is_none());
    }

    #[test]
    fn only_a_fault_of_the_network_begins_earlier() {
        assert_eq!(faults(&with_earlier_start(&plan(), 0).unwrap())[0], "partition n0|n1 at 500ms for 1s");
        assert!(with_earlier_start(&plan(), 2).is_none());
    }
}
