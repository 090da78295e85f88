//! Distinguishes nodes that lose values from nodes that are only slow to spread them.

use super::runner::{Run, Runner};
use crate::time::Duration;
use crate::workbench::checker::Verdict;
use crate::workbench::world::plan::Plan;

pub(crate) const LONG_RECOVERY: Duration = Duration::from_secs(120);

/// Repeats a test whose final reads lack values, with a long recovery. Returns the new test if it is not invalid.
///
/// Returns `None` in real time, where a second run can pass by chance, and as soon as `has_time` is `false`.
pub(super) fn run_with_long_recovery(
    runner: &Runner<'_>,
    failed: &Run,
    has_time: &dyn Fn() -> bool,
) -> Option<Run> {
    let Run { world, results, .. } = failed;
    if !runner.driver().is_virtual()
        || world.settings().recovery >= LONG_RECOVERY
        || !results.lacks_values(world)
    {
        return None;
    }

    let run = |recovery| {
        let mut plan = Plan::of(world);
        plan.settings.recovery = recovery;
        // `Plan::of` omits a last write that has succeeded.
        plan.settings.search.requires_write = world.settings().search.requires_write;
        runner.run_while(plan, has_time)
    };
    let long = run(LONG_RECOVERY)?;
    // A plan repeats the recorded operations, which can give another test than the seed did. So the long run proves nothing
    // if the plan also passes with the short recovery.
    let is_slow = long.results.verdict != Verdict::Invalid
        && run(world.settings().recovery)?.results.verdict == Verdict::Invalid;
    is_slow.then_some(long)
}
