//! Counts the operations of each kind, with the excuses of those that failed.

use super::excuses::{Excuses, Faults, recovery_time};
use crate::time::Instant;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::stats::{self, Excuse};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{ErrorKind, Invocation, Outcome, never_sent};
use crate::workbench::workload::{FINAL_ATTEMPTS, Workload, properties, reads_after_probes};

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
    faults: Faults<'_>,
) -> stats::Stats {
    let invocations = counted_operations(history, workload, settings);
    let mut operations: Vec<_> = invocations
        .clone()
        .map(|invocation| stats::CountedOperation {
            kind: invocation.operation.f,
            interval: invocation.interval,
            completion: invocation.outcome.completion(),
            excuse: None,
            is_final: invocation.is_final,
        })
        .collect();
    let mut stats = stats::check(&operations, settings.availability);
    if properties(workload).may_refuse_a_kind {
        // A correct node can refuse each request of one kind. So a kind without a success makes the verdict
        // unknown only if no operation at all succeeded, or if no request of the kind was sent.
        let never_sent = never_sent(history);
        stats.without_success.retain(|kind, verdict| {
            *verdict = Verdict::Unknown;
            stats.all.ok == 0 || never_sent.contains_key(&**kind)
        });
        stats.verdict = Verdict::from_flags(!stats.is_available, !stats.without_success.is_empty());
        return stats;
    }
    if stats.without_success.is_empty() {
        return stats;
    }

    // If no operation of a kind succeeded, a fault may be the reason.
    let (excuses, recovery) = (Excuses::new(faults, settings), recovery_time(settings));
    let began = history.first().map_or(Instant::START, |first| first.interval.invoked);
    for (operation, invocation) in operations.iter_mut().zip(invocations) {
        if stats.without_success.contains_key(operation.kind) {
            // A test of a search can end before a correct node is ready, so early refusals are excused.
            // The longer tests of the search show whether the refusals end.
            let is_refused_in_search =
                settings.search.is_drawn_in_virtual_time() && may_be_unready(invocation);
            let may_be_starting = workload.may_need_a_leader() || is_refused_in_search;
            let elected = if may_be_starting { began + recovery } else { began };
            operation.excuse = excuse(invocation, elected, &excuses);
        }
    }

    // The length of the final phase must not decide the verdict, so only the usual attempts count.
    let final_conflicts = operations
        .iter_mut()
        .filter(|operation| operation.is_final_transaction() && operation.excuse == Some(Excuse::State));
    for retry in final_conflicts.skip(settings.workers * FINAL_ATTEMPTS as usize) {
        retry.excuse = Some(Excuse::Retry);
    }
    stats::check(&operations, settings.availability)
}

/// Whether the response is an error that a node returns while it is not ready.
const fn may_be_unready(invocation: &Invocation) -> bool {
    matches!(
        invocation.error,
        Some(ErrorKind::Code(ErrorCode::TEMPORARILY_UNAVAILABLE | ErrorCode::CRASH | ErrorCode::ABORT))
    )
}

/// Returns the reason why an operation can fail on a correct node, if there is a reason. Until `elected`, the reason can be the
/// election of a leader.
fn excuse(invocation: &Invocation, elected: Instant, excuses: &Excuses) -> Option<Excuse> {
    if invocation.answer().is_some() {
        return None;
    }

    let code = match invocation.error {
        Some(ErrorKind::Code(
            ErrorCode::KEY_DOES_NOT_EXIST
            | ErrorCode::KEY_ALREADY_EXISTS
            | ErrorCode::PRECONDITION_FAILED
            | ErrorCode::TXN_CONFLICT,
        )) => return Some(Excuse::State),
        Some(ErrorKind::Code(code)) => Some(code),
        Some(ErrorKind::Malformed) => return None,
        _ => None,
    };
    let Invocation { node, interval, .. } = *invocation;
    if excuses.is_mistake(node, interval, code.filter(|_| matches!(invocation.outcome, Outcome::Fail(_)))) {
        return None;
    }
    if interval.invoked < elected || excuses.has_fault(node, interval, code) {
        return Some(Excuse::Faults);
    }
    // Without a fault, a conflict can abort an operation.
    if code == Some(ErrorCode::ABORT) { Some(Excuse::State) } else { None }
}
