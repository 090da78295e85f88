//! The excuses of a kind of operation that has no success at any node. With one, the test is unknown and not invalid.
//!
//! They never allow a pass, so they are wider than the causes of the table: any request can wait for the first election.

use super::calls::{DATA_CODES, FailedCalls, is_wrong_code};
use super::faults::{FaultTimes, recovery_time};
use crate::time::Instant;
use crate::wire::error::ErrorCode as Code;
use crate::workbench::checker::stats::Excuse;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{ErrorKind, Invocation, Outcome};
use crate::workbench::verdict::calls::CallIndex;
use crate::workbench::workload::Workload;
use crate::workbench::world::World;

/// Returns a function for the excuse of an operation. `began` is the start of the first one.
///
/// Without a `test`, the faults are unknown, so one can be the reason for any failure.
pub(in crate::workbench::verdict) fn excuses_of_operations(
    test: Option<&World>,
    workload: &dyn Workload,
    settings: &Settings,
    began: Instant,
) -> impl Fn(&Invocation) -> Option<Excuse> {
    let faults = test.map(FaultTimes::new);
    let with_services = test.filter(|world| world.has_calls_to_services());
    let calls = with_services.map(|world| FailedCalls::of(world, &CallIndex::of(world)));

    move |invocation @ &Invocation { node, interval, .. }| {
        let code = match invocation.error {
            _ if invocation.answer().is_some() => return None,
            Some(ErrorKind::Code(code)) if DATA_CODES.contains(&code) && code != Code::ABORT => {
                return Some(Excuse::State);
            }
            Some(ErrorKind::Code(code)) => Some(code),
            Some(ErrorKind::Malformed) => return None,
            _ => None,
        };
        let is_wrong = code.is_some_and(|code| is_wrong_code(code) || code == Code::NODE_NOT_FOUND);
        if (is_wrong && matches!(invocation.outcome, Outcome::Fail(_)))
            || calls.as_ref().is_some_and(|calls| calls.has_ignored(node, interval))
        {
            return None;
        }

        // A test of a search can end before a correct node is ready. Its longer tests show whether the refusals end.
        let is_unready = settings.search.is_drawn_in_virtual_time()
            && matches!(code, Some(Code::TEMPORARILY_UNAVAILABLE | Code::CRASH | Code::ABORT));
        let is_starting = (workload.may_need_a_leader() || is_unready)
            && interval.invoked < began + recovery_time(settings);
        if is_starting || faults.as_ref().is_none_or(|faults| faults.cover(node, interval, code)) {
            return Some(Excuse::Faults);
        }
        // Without a fault, a conflict can abort an operation.
        (code == Some(Code::ABORT)).then_some(Excuse::State)
    }
}
