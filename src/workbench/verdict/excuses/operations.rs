//! The excuses of a kind of operation that has no success at any node. With one, the test is unknown and not invalid.

use super::calls::{FailedCalls, is_wrong_code};
use super::faults::{FaultTimes, recovery_time};
use crate::time::Instant;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::stats::Excuse;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{ErrorKind, Invocation, Outcome};
use crate::workbench::verdict::calls::CallIndex;
use crate::workbench::workload::Workload;
use crate::workbench::world::World;

/// What is known about the faults of a history.
#[derive(Clone, Copy)]
pub(in crate::workbench::verdict) enum Faults<'a> {
    /// Any failure can have a fault as its reason.
    Unknown,
    OfTest(&'a World),
}

/// See the [module](self).
pub(in crate::workbench::verdict) struct OperationExcuses<'a> {
    /// `None` if the faults are unknown.
    faults: Option<FaultTimes>,
    calls: Option<FailedCalls<'a>>,
    may_need_a_leader: bool,
    /// A test of a search can end before a correct node is ready. Its longer tests show whether the refusals end.
    is_drawn: bool,
    /// The end of the time for an election.
    elected: Instant,
}

impl<'a> OperationExcuses<'a> {
    /// `began` is the start of the first operation.
    pub(in crate::workbench::verdict) fn new(
        faults: Faults<'a>,
        workload: &dyn Workload,
        settings: &Settings,
        began: Instant,
    ) -> Self {
        let world = if let Faults::OfTest(world) = faults { Some(world) } else { None };
        let with_services = world.filter(|world| world.has_calls_to_services());
        Self {
            faults: world.map(FaultTimes::new),
            calls: with_services.map(|world| FailedCalls::of(world, &CallIndex::of(world))),
            may_need_a_leader: workload.may_need_a_leader(),
            is_drawn: settings.search.is_drawn_in_virtual_time(),
            elected: began + recovery_time(settings),
        }
    }

    /// Returns the reason why an operation can fail on a correct node, if there is a reason.
    pub(in crate::workbench::verdict) fn of(&self, invocation: &Invocation) -> Option<Excuse> {
        use ErrorCode as Code;
        let code = match invocation.error {
            _ if invocation.answer().is_some() => return None,
            Some(ErrorKind::Code(
                Code::KEY_DOES_NOT_EXIST
                | Code::KEY_ALREADY_EXISTS
                | Code::PRECONDITION_FAILED
                | Code::TXN_CONFLICT,
            )) => return Some(Excuse::State),
            Some(ErrorKind::Code(code)) => Some(code),
            Some(ErrorKind::Malformed) => return None,
            _ => None,
        };
        let Invocation { node, interval, .. } = *invocation;
        let is_wrong = code.is_some_and(|code| is_wrong_code(code) || code == Code::NODE_NOT_FOUND);
        if (is_wrong && matches!(invocation.outcome, Outcome::Fail(_)))
            || self.calls.as_ref().is_some_and(|calls| calls.has_ignored(node, interval))
        {
            return None;
        }

        let is_unready =
            self.is_drawn && matches!(code, Some(Code::TEMPORARILY_UNAVAILABLE | Code::CRASH | Code::ABORT));
        let is_starting = (self.may_need_a_leader || is_unready) && interval.invoked < self.elected;
        if is_starting || self.faults.as_ref().is_none_or(|faults| faults.cover(node, interval, code)) {
            return Some(Excuse::Faults);
        }
        // Without a fault, a conflict can abort an operation.
        (code == Some(Code::ABORT)).then_some(Excuse::State)
    }
}
