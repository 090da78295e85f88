//! The requests whose failure a fault can explain.
//!
//! A fault excuses a request during the fault, and for [`RECOVERY`] after it. The time scale of a search extends that time.
//!
//! - The fault must have had an effect. A partition that drops no message excuses nothing.
//! - It excuses a timeout or error 13 only at the nodes that it hits, and at those that call them or share a service with
//!   them. If the nodes may use sockets, it excuses all of them.
//! - It never excuses errors 10 and 12, or a request during which the node called a service with an unknown type.

use std::collections::BTreeMap;

use super::reach::{has_unseen_calls, reached_nodes};
use crate::time::{Duration, Instant};
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Interval;
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::nemesis::Window;
use crate::workbench::environment::settings::Settings;
use crate::workbench::trace::pairing::REACTION_MAX;
use crate::workbench::verdict::spans::Spans;
use crate::workbench::world::World;

/// Time after the start, and after a fault, when operations can fail on a correct node, because it elects a leader or waits
/// for a timeout. A high latency extends it.
const RECOVERY: Duration = Duration::from_secs(5);

pub(in crate::workbench::verdict) fn recovery_time(settings: &Settings) -> Duration {
    settings.stretched(RECOVERY * settings.search.time_scale.0)
}

/// Maximum time from an event to the line that a node logs about it.
pub(in crate::workbench::verdict) const fn reaction_time(world: &World) -> Duration {
    if world.waits().is_real_time { Duration::from_millis(100) } else { REACTION_MAX }
}

/// The times of the faults that had an effect, each with its recovery.
pub(super) struct FaultTimes {
    all: Spans,
    /// For each node, the times of the faults that can affect it.
    by_node: BTreeMap<usize, Spans>,
}

impl FaultTimes {
    pub(super) fn new(world: &World) -> Self {
        // A correct node responds in spite of duplicates and late messages.
        let can_disturb = |window: &&Window| {
            window.has_effect() && !matches!(window.fault, Fault::Duplicate | Fault::Reorder)
        };
        let faults = world.faults().iter().filter(can_disturb);
        // A span includes its end, and the recovery does not.
        let after = recovery_time(world.settings()) - Duration::from_micros(1);

        let mut by_node = BTreeMap::<_, Vec<_>>::new();
        for window in faults.clone() {
            for node in reached_nodes(world, &window.action) {
                by_node.entry(node).or_default().push(span(window, after));
            }
        }
        Self {
            all: faults.map(|window| span(window, after)).collect(),
            by_node: by_node.into_iter().map(|(node, spans)| (node, Spans::from_iter(spans))).collect(),
        }
    }

    /// Whether a fault, or the recovery from it, can make a request fail with this code, or time out.
    pub(super) fn cover(&self, node: usize, request: Interval, code: Option<ErrorCode>) -> bool {
        // A node that calls no other node can still refuse requests, for example because heartbeats are missing.
        let is_refusal = !matches!(code, None | Some(ErrorCode::TIMEOUT | ErrorCode::CRASH));
        let times = if is_refusal { Some(&self.all) } else { self.by_node.get(&node) };
        times.is_some_and(|times| times.overlap(request.invoked, request.completed))
    }
}

/// Returns the times of the faults that can affect a node. A call that the journal lacks can also fail during the recovery.
pub(in crate::workbench::verdict) fn active_times(
    world: &World,
    node: usize,
) -> impl Iterator<Item = (Instant, Instant)> {
    let has_all_calls = !has_unseen_calls(world) && world.journal().is_complete();
    let after = if has_all_calls { reaction_time(world) } else { recovery_time(world.settings()) };
    let is_active =
        move |window: &&Window| window.has_effect() && reached_nodes(world, &window.action).contains(&node);
    world.faults().iter().filter(is_active).map(move |window| span(window, after))
}

fn span(window: &Window, after: Duration) -> (Instant, Instant) {
    (window.from, window.to.map_or(Instant::END, |to| to + after))
}
