//! The requirement of each task without a leader: no node refuses all operations of a kind.

use std::collections::{BTreeMap, BTreeSet};

use crate::workbench::history::{ErrorKind, Names};
use crate::workbench::verdict::excuses::{Excuses, Faults, recovery_time};
use crate::workbench::verdict::hung::may_be_of_machine;
use crate::workbench::world::{RequestEnd, World};

/// Minimum refusals without an excuse. A test with a low rate and faults has few more for each node.
const REFUSALS_MIN: usize = 5;

/// Describes a node that accepts no operation of a kind, even after its start and without a fault.
pub(super) fn of_each_request(world: &World, names: &Names) -> Option<String> {
    if world.workload().may_need_a_leader() {
        return None;
    }
    let history = world.history();
    let successes = history.iter().filter(|invocation| invocation.answer().is_some());
    let accepted: BTreeSet<_> = successes.map(|success| (success.node, success.operation.f)).collect();

    let excuses = Excuses::new(Faults::OfTest(world), world.settings());
    let mut refusals = BTreeMap::<_, Vec<_>>::new();
    for invocation in history {
        let Some(ErrorKind::Code(code)) = invocation.error else { continue };
        let key = (invocation.node, invocation.operation.f);
        // The gap `never handled` covers the other errors.
        if RequestEnd::Error(code).is_handled()
            && !accepted.contains(&key)
            && !excuses.has_fault(invocation.node, invocation.interval, Some(code))
            && !may_be_of_machine(world, invocation.interval)
        {
            refusals.entry(key).or_default().push((invocation, code));
        }
    }

    let started = history.first()?.interval.invoked + recovery_time(world.settings());
    refusals.into_iter().find_map(|((node, kind), refusals)| {
        let (&(first, code), (last, _)) = refusals.first().zip(refusals.last())?;
        (refusals.len() >= REFUSALS_MIN && last.interval.invoked >= started).then(|| {
            format!(
                "n{node} accepted no {kind}: it refused {} without a fault, first with error {} at {}; in this task, each \
                 node has to accept them",
                refusals.len(),
                code.0,
                names.time(first.interval.completed),
            )
        })
    })
}
