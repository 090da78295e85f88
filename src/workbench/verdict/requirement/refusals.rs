//! The requirement of each task without a leader: no node keeps refusing the operations of a kind.

use std::collections::BTreeMap;

use crate::workbench::history::{ErrorKind, Names};
use crate::workbench::verdict::excuses::{Excuses, Faults, recovery_time};
use crate::workbench::verdict::hung::may_be_of_machine;
use crate::workbench::world::{RequestEnd, World};

/// Minimum refusals without an excuse. A test with a low rate and faults has few more for each node.
const REFUSALS_MIN: usize = 5;

/// Describes a node that refuses a kind of operation from some time on, for longer than a recovery and without a fault.
pub(super) fn of_each_request(world: &World, names: &Names) -> Option<String> {
    if world.workload().may_need_a_leader() {
        return None;
    }
    let history = world.history();
    let successes = history.iter().filter(|invocation| invocation.answer().is_some());
    let last_accepted: BTreeMap<_, _> =
        successes.map(|success| ((success.node, success.operation.f), success.interval.invoked)).collect();

    let excuses = Excuses::new(Faults::OfTest(world), world.settings());
    let mut refusals = BTreeMap::<_, Vec<_>>::new();
    for invocation in history {
        let Some(ErrorKind::Code(code)) = invocation.error else { continue };
        let key = (invocation.node, invocation.operation.f);
        // The gap `never handled` covers the other errors.
        if RequestEnd::Error(code).is_handled()
            && last_accepted.get(&key).is_none_or(|&at| at < invocation.interval.invoked)
            && !excuses.has_fault(invocation.node, invocation.interval, Some(code))
            && !may_be_of_machine(world, invocation.interval)
        {
            refusals.entry(key).or_default().push((invocation, code));
        }
    }

    let start = history.first()?.interval.invoked;
    refusals.into_iter().find_map(|((node, kind), refusals)| {
        let (&(first, code), (last, _)) = refusals.first().zip(refusals.last())?;
        let (since, which) = match last_accepted.get(&(node, kind)) {
            Some(_) => (first.interval.invoked, "no further"),
            None => (start, "no"),
        };
        let is_lasting = last.interval.invoked >= since + recovery_time(world.settings());
        (refusals.len() >= REFUSALS_MIN && is_lasting).then(|| {
            format!(
                "n{node} accepted {which} {kind}: it refused {} without a fault, first with error {} at {}; in this task, each \
                 node has to accept them",
                refusals.len(),
                code.0,
                names.time(first.interval.completed),
            )
        })
    })
}
