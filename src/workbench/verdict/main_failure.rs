//! The kind of failure of an invalid test. A search, its reduction and the report all take it from here.
//!
//! It does not depend on the journal, because a search of simulated nodes keeps none.

use super::{Reason, Results};
use crate::workbench::checker::Verdict;
use crate::workbench::checker::requirement::Requirement;
use crate::workbench::cluster::FailureKind;

/// The most important reason why a test is invalid, without the nodes, clients, times and values that shrinking changes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum MainFailure<'a> {
    /// A node ended the test or violated the protocol.
    Failure(&'a FailureKind),
    Unresponsive,
    /// A node served no request after the faults, or no node accepted a write.
    Stuck,
    /// No node served a request in the whole test.
    NeverServed,
    /// Each operation of this kind failed with error 10.
    Unsupported(&'a str),
    /// The checker found only missing values, and the nodes sent each other no message.
    Isolated,
    /// The anomaly of the checker's first sentence.
    Anomaly(String),
    /// The checker has no names for anomalies, and found only missing values.
    MissingValues,
    /// The checker has no names for anomalies, and found other wrong results.
    WrongResults,
    /// No operation of this kind succeeded.
    NoSuccess(&'a str),
    /// Fewer operations succeeded than the availability requires.
    Unavailable,
    Unmet(Requirement),
}

impl Results {
    /// Returns `None` if the test is not invalid.
    pub(crate) fn main_failure(&self) -> Option<MainFailure<'_>> {
        Some(match self.main_reason().filter(|_| self.verdict == Verdict::Invalid)? {
            Reason::Ended(_) => MainFailure::Failure(&self.failure.as_ref()?.kind),
            Reason::ProtocolError => MainFailure::Failure(&self.breaches.first()?.kind),
            Reason::Unresponsive => MainFailure::Unresponsive,
            Reason::NoRecovery if self.has_served => MainFailure::Stuck,
            Reason::NoRecovery => MainFailure::NeverServed,
            Reason::Unsupported(kind) => MainFailure::Unsupported(kind),
            Reason::Anomaly if self.is_explained_by_isolation() => MainFailure::Isolated,
            Reason::Anomaly => match self.finding.first_anomaly() {
                Some(anomaly) => MainFailure::Anomaly(anomaly),
                None if self.finding.is_mere_lack() => MainFailure::MissingValues,
                None => MainFailure::WrongResults,
            },
            Reason::NoSuccess(kind) => MainFailure::NoSuccess(kind),
            Reason::Unavailable => MainFailure::Unavailable,
            Reason::Unmet(requirement, _) => MainFailure::Unmet(*requirement),
            Reason::Undecided
            | Reason::Unread(_)
            | Reason::UnreadKeys(_)
            | Reason::NothingChecked
            | Reason::NotObserved(_)
            | Reason::CutPlan
            | Reason::RealTime
            | Reason::BusyMachine
            | Reason::EarlierFile(_)
            | Reason::Gap(_)
            | Reason::PowerLossNotApplied => return None,
        })
    }

    /// Whether all anomalies are missing values, and the nodes sent each other no message.
    pub(super) fn is_explained_by_isolation(&self) -> bool {
        self.is_isolated && self.finding.verdict() == Verdict::Invalid && self.finding.is_mere_lack()
    }
}
