//! Operations with their results.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt;

use super::data::Data;
use super::interval::{Completion, Interval, Place};
use super::record::Record;
use crate::time::Instant;
use crate::wire::error::ErrorCode;

/// The start of the reason why an operation has sent no request.
pub(crate) const NOT_SENT: &str = "not sent: ";

/// The `error` of an operation after a timeout.
pub const NO_ANSWER: &str = "no answer in time";

/// An operation of a client.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Operation {
    /// The kind, such as `read` or `add`.
    pub f: &'static str,
    /// The argument.
    pub value: Data,
}

impl Operation {
    /// Returns an operation of this kind with this argument.
    pub fn new(f: &'static str, value: impl Into<Data>) -> Self {
        Self { f, value: value.into() }
    }
}

/// Formats an operation as `broadcast 5` or `read`.
impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.value {
            Data::Null => f.write_str(self.f),
            value => write!(f, "{} {value}", self.f),
        }
    }
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Outcome {
    /// The operation took effect. The value is from the response, or from the request if the response has no value.
    Ok(Data),
    /// The operation did not take effect, for this reason.
    Fail(Box<str>),
    /// The operation is indeterminate, for this reason: it can have taken effect, or can take effect later.
    Info(Box<str>),
    /// The client got no response before its timeout.
    Silence {
        /// Whether the operation can have taken effect.
        is_indefinite: bool,
    },
}

impl Outcome {
    /// Returns whether the result is `ok`, `fail` or `info`.
    pub const fn completion(&self) -> Completion {
        match self {
            Self::Ok(_) => Completion::Ok,
            Self::Fail(_) | Self::Silence { is_indefinite: false } => Completion::Fail,
            Self::Info(_) | Self::Silence { is_indefinite: true } => Completion::Info,
        }
    }

    /// The result of an `ok` operation.
    pub const fn value(&self) -> Option<&Data> {
        match self {
            Self::Ok(value) => Some(value),
            _ => None,
        }
    }

    /// The reason of a `fail` or `info`. A timeout has none.
    pub(crate) const fn reason(&self) -> Option<&str> {
        match self {
            Self::Fail(reason) | Self::Info(reason) => Some(reason),
            _ => None,
        }
    }

    pub(crate) const fn value_mut(&mut self) -> Option<&mut Data> {
        match self {
            Self::Ok(value) => Some(value),
            _ => None,
        }
    }

    /// Converts `info` to `fail`. Use this for operations that do not change data.
    #[must_use]
    pub fn definite(self) -> Self {
        match self {
            Self::Info(reason) => Self::Fail(reason),
            Self::Silence { .. } => Self::Silence { is_indefinite: false },
            other => other,
        }
    }
}

/// An operation with its times and its result.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Invocation {
    /// The process. After an indeterminate operation, a client continues as another process.
    pub process: usize,
    /// The node that got the request, or [`UNKNOWN_NODE`](crate::workbench::checker::UNKNOWN_NODE) if a recorded history does not name the node.
    pub node: usize,
    /// The operation.
    pub operation: Operation,
    /// The times. If the operation was open when the test ended, it completes at [`Instant::END`].
    pub interval: Interval,
    /// The result of the operation.
    pub outcome: Outcome,
    /// Whether the operation belongs to the final phase.
    pub is_final: bool,
    /// Whether the operation only tests whether the node responds.
    pub is_probe: bool,
    /// Whether the client has ended the operation without a request, as for some `assign` of `kafka`.
    pub(crate) is_local: bool,
    /// Why the operation is not `ok`, if a verdict can depend on it. The [outcome](Self::outcome) has the text.
    pub(crate) error: Option<ErrorKind>,
    pub(crate) record: Record,
}

/// Counts the successful operations of each kind, without probes.
pub(crate) fn count_successes(history: &[Invocation]) -> BTreeMap<&'static str, usize> {
    let mut counts = BTreeMap::new();
    for invocation in history.iter().filter(|invocation| !invocation.is_probe) {
        *counts.entry(invocation.operation.f).or_default() += usize::from(invocation.answer().is_some());
    }
    counts
}

/// Counts the operations of each kind that a `"$field"` has kept from being sent, without probes.
#[cfg(all(unix, feature = "cli"))]
pub(crate) fn count_unsent(history: &[Invocation]) -> BTreeMap<&'static str, usize> {
    let mut counts = BTreeMap::new();
    for invocation in history.iter().filter(|invocation| !invocation.is_probe && !invocation.was_sent()) {
        *counts.entry(invocation.operation.f).or_default() += 1;
    }
    counts
}

/// Returns the kinds of which no request was sent, each with its last operation.
///
/// A request is not sent if a `"$field"` in it has no value.
pub(crate) fn never_sent(history: &[Invocation]) -> BTreeMap<&'static str, &Invocation> {
    let unsent = history.iter().filter(|invocation| !invocation.was_sent());
    let mut kinds: BTreeMap<_, _> = unsent.map(|invocation| (invocation.operation.f, invocation)).collect();
    kinds.retain(|kind, _| !history.iter().any(|other| other.operation.f == *kind && other.was_sent()));
    kinds
}

/// A reason for `fail` or `info`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorKind {
    /// The node responded with this code.
    Code(ErrorCode),
    /// A client of Jepsen found a queue empty.
    QueueEmpty,
    /// The response violated the protocol.
    Malformed,
    /// A `"$field"` in the request of a workload program had no value.
    NotSent,
}

impl Invocation {
    /// Returns an ordinary operation of process 0 at n0.
    pub(crate) fn new(operation: Operation, interval: Interval, outcome: Outcome) -> Self {
        Self {
            process: 0,
            node: 0,
            operation,
            interval,
            outcome,
            is_final: false,
            is_probe: false,
            is_local: false,
            error: None,
            record: Record::default(),
        }
    }

    pub(crate) fn was_sent(&self) -> bool {
        self.error != Some(ErrorKind::NotSent)
    }

    /// The code of the error with which the node has responded.
    pub(crate) const fn error_code(&self) -> Option<ErrorCode> {
        if let Some(ErrorKind::Code(code)) = self.error { Some(code) } else { None }
    }

    /// Whether the node has refused the operation because its key has another value, or none.
    pub(crate) const fn is_mismatch(&self) -> bool {
        matches!(self.error_code(), Some(ErrorCode::KEY_DOES_NOT_EXIST | ErrorCode::PRECONDITION_FAILED))
    }

    /// Whether the operation completed before the test ended.
    pub fn is_complete(&self) -> bool {
        self.interval.completed < Instant::END
    }

    /// Whether the workload has made the operation for its final phase. A probe at the end of a test is not one.
    pub(crate) const fn is_final_operation(&self) -> bool {
        self.is_final && !self.is_probe
    }

    /// The node and the time of the response.
    pub const fn answered(&self) -> Place {
        Place { node: self.node, at: self.interval.completed }
    }

    /// The result of an `ok` operation.
    pub const fn answer(&self) -> Option<&Data> {
        self.outcome.value()
    }

    pub(crate) const fn has_timed_out(&self) -> bool {
        matches!(self.outcome, Outcome::Silence { .. })
    }
}

/// Finds the indexes of the responses that a checker has listed. Each index is returned once.
///
/// The workloads of users pass parts of their histories to the same checkers, so a position in the input of a checker is no index.
pub(crate) struct WrongResponses<'a> {
    history: &'a [Invocation],
    taken: HashSet<usize>,
}

impl<'a> WrongResponses<'a> {
    pub(crate) fn new(history: &'a [Invocation]) -> Self {
        Self { history, taken: HashSet::new() }
    }

    /// Returns the operation with a response at this place. Of several, prefers one that `is_wrong`.
    pub(crate) fn take(&mut self, place: Place, is_wrong: impl Fn(&Invocation) -> bool) -> Option<usize> {
        let simultaneous = (0..self.history.len())
            .filter(|index| self.history[*index].answered() == place && !self.taken.contains(index));
        let index = simultaneous.min_by_key(|&index| !is_wrong(&self.history[index]))?;
        self.taken.insert(index);
        Some(index)
    }
}

/// Returns the indices of the operations with these nodes and response times. Each index is returned once.
///
/// Of several responses of a node at one instant, this finds only the first.
pub fn answered_at(history: &[Invocation], places: impl Iterator<Item = Place>) -> Vec<usize> {
    let places: Vec<Place> = places.collect();
    let mut found: HashMap<Place, Option<usize>> = places.iter().map(|place| (*place, None)).collect();
    for (index, invocation) in history.iter().enumerate() {
        if let Some(first) = found.get_mut(&invocation.answered()) {
            first.get_or_insert(index);
        }
    }
    places.iter().filter_map(|place| found.remove(place)?).collect()
}
