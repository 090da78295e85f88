//! Counts the operations of each kind, with the excuses of those that failed.

use std::collections::BTreeMap;

use super::excuses::excuses_of_operations;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::stats;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{Invocation, never_sent};
use crate::workbench::workload::{Workload, properties, reads_after_probes};
use crate::workbench::world::World;

/// Returns the operations that the counts of a test include: those of the workload, with its final reads.
///
/// Probes, and the reads that a search adds after them, only examine the nodes.
pub(crate) fn counted_operations<'a>(
    history: &'a [Invocation],
    workload: &'a dyn Workload,
    settings: &'a Settings,
) -> impl Iterator<Item = &'a Invocation> + Clone {
    let never_sent = never_sent(history);
    // Unsent operations count only if no request of their kind was sent: that kind then lacks a success.
    let is_uncounted = move |invocation: &Invocation| {
        invocation.is_probe
            || !(invocation.was_sent() || never_sent.contains_key(invocation.operation.f))
            || (invocation.is_final && reads_after_probes(workload, settings))
    };
    history
        .iter()
        .filter(move |invocation| !is_uncounted(invocation) && workload.counts(invocation.operation.f))
}

/// Counts the operations that affect the verdict, and checks that enough of them succeeded.
pub(super) fn count_operations(
    history: &[Invocation],
    workload: &dyn Workload,
    settings: &Settings,
    test: Option<&World>,
) -> stats::Stats {
    let operations: Vec<_> = counted_operations(history, workload, settings).collect();
    if !properties(workload).may_refuse_a_kind {
        let excuse_of = excuses_of_operations(history, workload, settings, test);
        return stats::check(&operations, settings.availability, excuse_of);
    }

    // A correct node can refuse each request of one kind. So a kind without a success makes the verdict
    // unknown only if no operation at all succeeded, or if no request of the kind was sent.
    let mut stats = stats::check(&operations, settings.availability, |_| None);
    let never_sent = never_sent(history);
    stats.without_success.retain(|kind, verdict| {
        *verdict = Verdict::Unknown;
        stats.all.ok == 0 || never_sent.contains_key(&**kind)
    });
    stats.verdict = Verdict::from_flags(!stats.is_available, !stats.without_success.is_empty());
    stats
}

/// The sums saturate, because the numbers can come from a file.
pub(crate) fn add_counts(
    counts: &mut BTreeMap<String, usize>,
    added: impl IntoIterator<Item = (impl Into<String>, usize)>,
) {
    for (key, count) in added {
        let sum = counts.entry(key.into()).or_default();
        *sum = sum.saturating_add(count);
    }
}
