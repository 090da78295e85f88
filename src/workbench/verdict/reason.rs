//! The reasons for the verdict of a test. The verdict, the order of the sentences and the signature follow from them.

use super::requirement::Violation;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::requirement::Requirement;
use crate::workbench::workload::{Finding, UnknownCause};

/// A reason why a test is not valid. The fields of [`Results`](super::Results) have its details.
///
/// The variants are in the order of their importance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    /// A node has ended the test early. The history is incomplete, so no reason of a checker follows.
    Ended(Verdict),
    ProtocolError,
    /// A node stopped responding.
    Unresponsive,
    /// A node served no request after the faults, or no node accepted a write.
    NoRecovery,
    /// Each operation of this kind failed with error 10. It is the cause of a [`NoSuccess`](Self::NoSuccess).
    Unsupported(&'static str),
    /// No final operation of this kind succeeded on a node.
    Unread(&'static str),
    /// The checker has found wrong results.
    Anomaly,
    /// The checker could not decide: for example, a search reached its limit.
    Undecided,
    /// The history has no results that could be wrong.
    NothingChecked,
    /// No operation of this kind succeeded, and no fault or election explains that.
    NoSuccess(String),
    /// No operation of this kind succeeded, as can happen to a correct node.
    NotObserved(String),
    /// Fewer operations succeeded than the availability requires.
    Unavailable,
    /// The test is otherwise valid, but fails a requirement of its exercise, as the violation explains.
    Unmet(Requirement, Violation),
    /// The test is otherwise valid, but its final reads have not checked each written key, as the sentence explains.
    UnreadKeys(String),
    /// The plan lacks the rest of a test that ended early.
    CutPlan,
    /// A node depends on real time, which can be the cause of missing responses or values.
    RealTime,
    /// A node lacked CPU time, or the machine had a stall.
    BusyMachine,
    PowerLossNotApplied,
    /// The test has failed after a node has read a file of an earlier test, as the sentence explains.
    EarlierFile(String),
    /// The line of a gap that blocks the pass of a simulation. A command keeps the gaps apart, to combine those of its tests.
    Gap(String),
}

/// The name of [`Reason::CutPlan`].
pub(crate) const CUT_PLAN: &str = "cut-plan";

pub(super) const NOTHING_CHECKED: &str = "nothing-checked";

/// What a reason is about.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    /// The results of the operations.
    History,
    /// How the nodes have run.
    Run,
    /// The machine or the workbench.
    Machine,
}

impl Reason {
    /// Returns the reason for the verdict on a history alone.
    pub(super) fn of_checker(checked: Verdict, finding: &dyn Finding) -> Option<Self> {
        match (checked, finding.unknown_cause()) {
            (Verdict::Valid, _) => None,
            (Verdict::Invalid, _) => Some(Self::Anomaly),
            (Verdict::Unknown, UnknownCause::NothingToCheck) => Some(Self::NothingChecked),
            (Verdict::Unknown, UnknownCause::Undecided) => Some(Self::Undecided),
        }
    }

    /// Returns the best verdict of a test with this reason, its name in the catalog, and its source.
    ///
    /// Some reasons have no name here, because it depends on their details.
    const fn row(&self) -> (Verdict, Option<&'static str>, Source) {
        use Source::{History, Machine, Run};
        use Verdict::{Invalid, Unknown, Valid};
        match self {
            Self::Ended(verdict) => (*verdict, None, Run),
            Self::ProtocolError => (Invalid, None, Run),
            Self::Anomaly => (Invalid, None, History),
            Self::Unresponsive => (Invalid, Some("unresponsive"), History),
            Self::NoRecovery => (Invalid, Some("no-recovery"), History),
            Self::Unsupported(_) => (Valid, Some("not-supported"), History),
            Self::Unread(_) | Self::UnreadKeys(_) => (Unknown, Some("no-final-read"), History),
            Self::Undecided => (Unknown, Some("undecided"), History),
            Self::NothingChecked => (Unknown, Some(NOTHING_CHECKED), History),
            Self::NoSuccess(_) => (Invalid, Some("no-success"), History),
            Self::NotObserved(_) => (Unknown, Some("not-observed"), History),
            Self::Unavailable => (Invalid, Some("unavailable"), History),
            Self::Unmet(..) => (Invalid, Some("unmet-requirement"), History),
            Self::CutPlan => (Unknown, Some(CUT_PLAN), Run),
            Self::RealTime => (Unknown, Some("real-time"), Machine),
            Self::BusyMachine => (Unknown, Some("busy-machine"), Machine),
            Self::PowerLossNotApplied => (Unknown, Some("power-loss-not-applied"), Machine),
            Self::EarlierFile(_) => (Unknown, Some("earlier-file"), Run),
            Self::Gap(_) => (Unknown, None, Run),
        }
    }

    const fn verdict(&self) -> Verdict {
        self.row().0
    }

    pub(super) const fn name(&self) -> Option<&'static str> {
        self.row().1
    }

    pub(super) fn is_of_history(&self) -> bool {
        self.row().2 == Source::History
    }
}

/// What a test is run for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// To find wrong results. Such a test is valid only if it could have found some.
    Find,
    /// To start and watch the nodes, with `--rate 0`. It is valid without operations, as in Maelstrom.
    Idle,
    /// To repeat a short plan, such as a reduced one. It is valid if no result is wrong.
    Regression,
    /// A signal or a limit has ended the test, so it is never valid.
    Unfinished,
}

impl Purpose {
    /// Whether a test with this purpose is valid in spite of a reason.
    const fn accepts(self, reason: &Reason) -> bool {
        match self {
            Self::Find | Self::Unfinished => false,
            Self::Idle => matches!(reason, Reason::NothingChecked),
            Self::Regression => matches!(reason, Reason::NothingChecked | Reason::NotObserved(_)),
        }
    }
}

/// Computes the verdict of a test.
pub(super) fn verdict(reasons: &[Reason], purpose: Purpose) -> Verdict {
    let remaining = reasons.iter().filter(|reason| !purpose.accepts(reason));
    let best = if purpose == Purpose::Unfinished { Verdict::Unknown } else { Verdict::Valid };
    remaining.map(Reason::verdict).fold(best, Verdict::max)
}

/// Chooses the first reason that decides the verdict, or the missing handler behind it.
pub(super) fn main(reasons: &[Reason], verdict: Verdict) -> Option<&Reason> {
    match verdict {
        Verdict::Valid => None,
        // A limit of the machine comes first, because it can cause the missing results.
        Verdict::Unknown => {
            reasons.iter().find(|reason| reason.row().2 == Source::Machine).or(reasons.first())
        }
        Verdict::Invalid => reasons
            .iter()
            .find(|reason| reason.verdict() == Verdict::Invalid || matches!(reason, Reason::Unsupported(_))),
    }
}

#[cfg(test)]
mod tests {
    use Verdict::{Invalid, Unknown, Valid};

    use super::*;
    use crate::workbench::verdict::catalog::next_step;

    const PURPOSES: [Purpose; 3] = [Purpose::Find, Purpose::Idle, Purpose::Regression];

    #[test]
    fn each_reason_has_a_verdict_for_each_purpose_and_a_next_step() {
        let table = [
            (Reason::Ended(Invalid), [Invalid, Invalid, Invalid]),
            (Reason::Ended(Unknown), [Unknown, Unknown, Unknown]),
            (Reason::ProtocolError, [Invalid, Invalid, Invalid]),
            (Reason::Unresponsive, [Invalid, Invalid, Invalid]),
            (Reason::NoRecovery, [Invalid, Invalid, Invalid]),
            (Reason::Unsupported("cas"), [Valid, Valid, Valid]),
            (Reason::Unread("read"), [Unknown, Unknown, Unknown]),
            (Reason::Anomaly, [Invalid, Invalid, Invalid]),
            (Reason::Undecided, [Unknown, Unknown, Unknown]),
            (Reason::NothingChecked, [Unknown, Valid, Valid]),
            (Reason::NoSuccess("cas".into()), [Invalid, Invalid, Invalid]),
            (Reason::NotObserved("cas".into()), [Unknown, Unknown, Valid]),
            (Reason::Unavailable, [Invalid, Invalid, Invalid]),
            (Reason::Unmet(Requirement::StoresWrites, Violation::default()), [Invalid, Invalid, Invalid]),
            (Reason::UnreadKeys(String::new()), [Unknown, Unknown, Unknown]),
            (Reason::CutPlan, [Unknown, Unknown, Unknown]),
            (Reason::RealTime, [Unknown, Unknown, Unknown]),
            (Reason::BusyMachine, [Unknown, Unknown, Unknown]),
            (Reason::PowerLossNotApplied, [Unknown, Unknown, Unknown]),
            (Reason::EarlierFile(String::new()), [Unknown, Unknown, Unknown]),
        ];
        for (reason, expected) in table {
            let verdicts = PURPOSES.map(|purpose| verdict(std::slice::from_ref(&reason), purpose));
            assert_eq!(verdicts, expected, "{reason:?}");
            assert!(reason.name().is_none_or(|name| next_step(name, "echo").is_some()), "{reason:?}");
        }
    }

    #[test]
    fn an_accepted_reason_does_not_hide_another_one() {
        for purpose in PURPOSES {
            assert_eq!(verdict(&[], purpose), Valid);
            assert_eq!(verdict(&[Reason::NothingChecked, Reason::RealTime], purpose), Unknown);
            assert_eq!(verdict(&[Reason::Anomaly, Reason::RealTime], purpose), Invalid);
        }
    }
}
