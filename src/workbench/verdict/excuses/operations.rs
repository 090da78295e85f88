//! The excuses of a kind of operation that has no success at any node. With one, the test is unknown and not invalid.
//!
//! They never allow a pass, so they are wider than the causes of the table: any request can wait for the first election.

use std::cell::LazyCell;

use super::calls::{DATA_CODES, FailedCalls, is_wrong_code};
use super::faults::{FaultTimes, recovery_time};
use crate::wire::error::ErrorCode as Code;
use crate::workbench::checker::stats::{Excuse, is_final_transaction};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{ErrorKind, Invocation, Outcome};
use crate::workbench::verdict::calls::CallIndex;
use crate::workbench::workload::{FINAL_ATTEMPTS, Workload};
use crate::workbench::world::World;

/// Returns a function for the excuse of each failed operation, which has to get them in order.
///
/// Without a `test`, the faults are unknown, so one can be the reason for any failure.
pub(in crate::workbench::verdict) fn excuses_of_operations(
    history: &[Invocation],
    workload: &dyn Workload,
    settings: &Settings,
    test: Option<&World>,
) -> impl FnMut(&Invocation) -> Option<Excuse> {
    let faults = test.map(|world| LazyCell::new(|| FaultTimes::new(world)));
    let with_services = test.filter(|world| world.has_calls_to_services());
    let calls = with_services.map(|world| LazyCell::new(|| FailedCalls::of(world, &CallIndex::of(world))));
    let mut final_conflicts = 0;

    move |invocation @ &Invocation { node, interval, .. }| {
        // The length of the final phase must not decide the verdict, so only the usual attempts count.
        let mut of_data = || {
            final_conflicts += usize::from(is_final_transaction(invocation));
            let is_retry = is_final_transaction(invocation)
                && final_conflicts > settings.workers * FINAL_ATTEMPTS as usize;
            if is_retry { Excuse::Retry } else { Excuse::State }
        };
        let code = invocation.error_code();
        if code.is_some_and(|code| DATA_CODES.contains(&code)) {
            return Some(of_data());
        }
        let is_wrong = code.is_some_and(|code| is_wrong_code(code) || code == Code::NODE_NOT_FOUND);
        if invocation.error == Some(ErrorKind::Malformed)
            || (is_wrong && matches!(invocation.outcome, Outcome::Fail(_)))
            || calls.as_ref().is_some_and(|calls| calls.has_ignored(node, interval))
        {
            return None;
        }

        // A test of a search can end before a correct node is ready. Its longer tests show whether the refusals end.
        let is_unready = settings.search.is_drawn_in_virtual_time()
            && matches!(code, Some(Code::TEMPORARILY_UNAVAILABLE | Code::CRASH | Code::ABORT));
        let is_starting = (workload.may_need_a_leader() || is_unready)
            && interval.invoked < history[0].interval.invoked + recovery_time(settings);
        if is_starting || faults.as_ref().is_none_or(|faults| faults.cover(node, interval, code)) {
            return Some(Excuse::Faults);
        }
        // Without a fault, a conflict can abort an operation.
        (code == Some(Code::ABORT)).then(of_data)
    }
}
