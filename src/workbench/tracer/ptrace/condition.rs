//! Conditions under which a system call stops its thread.

use seccompiler::{BackendError, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompRule};

use crate::workbench::tracer::arch::to_arg;
use crate::workbench::tracer::ids::REAL_MAX;

/// A condition for the `int` argument with index `arg`.
#[derive(Clone, Copy)]
pub(crate) enum Condition {
    Always,
    /// The argument is a virtual id, or negative.
    IsVirtual {
        arg: u8,
    },
    /// At least one of these arguments, by its index, is above its value. The comparison is unsigned.
    AnyAbove(&'static [(u8, i32)]),
    /// At least one of these arguments is below its value.
    AnyBelow(&'static [(u8, i32)]),
    OneOf {
        arg: u8,
        values: &'static [i32],
    },
    /// The argument has at least one of these flags.
    HasAny {
        arg: u8,
        flags: &'static [i32],
    },
}

impl Condition {
    /// Returns rules of which one has to match. A call without rules always matches.
    pub(super) fn rules(self) -> Result<Vec<SeccompRule>, BackendError> {
        let rule = |arg, comparison, value| {
            let condition = SeccompCondition::new(arg, SeccompCmpArgLen::Dword, comparison, to_arg(value))?;
            SeccompRule::new(vec![condition])
        };
        match self {
            Self::Always => Ok(Vec::new()),
            // The comparison is unsigned, so it also matches the negated id of a group.
            Self::IsVirtual { arg } => Ok(vec![rule(arg, SeccompCmpOp::Gt, REAL_MAX)?]),
            Self::AnyAbove(limits) => {
                limits.iter().map(|&(arg, value)| rule(arg, SeccompCmpOp::Gt, value)).collect()
            }
            Self::AnyBelow(limits) => {
                limits.iter().map(|&(arg, value)| rule(arg, SeccompCmpOp::Lt, value)).collect()
            }
            Self::OneOf { arg, values } => {
                values.iter().map(|&value| rule(arg, SeccompCmpOp::Eq, value)).collect()
            }
            Self::HasAny { arg, flags } => {
                flags.iter().map(|&flag| rule(arg, SeccompCmpOp::MaskedEq(to_arg(flag)), flag)).collect()
            }
        }
    }
}
