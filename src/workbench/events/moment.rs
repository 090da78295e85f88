//! The moment at which a test went wrong. The printed state, the page and `logs --moment` all show it.
//!
//! It is usually the first error. A final read only notices earlier damage, so then it is the best evidence of that damage.
//! In an anomaly of several transactions, the wrong operation is the one that ends last.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::events;
use super::state::{Omission, State, for_each_update};
use crate::time::Instant;
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::checker::question::Question;
use crate::workbench::history::Invocation;
use crate::workbench::history::data::Data;
use crate::workbench::text::number::{IDENTIFYING_MIN, has_number};
use crate::workbench::verdict::Results;
use crate::workbench::verdict::first_error::FirstError;
use crate::workbench::verdict::spread::ValuePath;
use crate::workbench::world::World;

/// Maximum operations of each source of evidence, and maximum messages.
const OPERATIONS_MAX: usize = 3;
const MESSAGES_MAX: usize = 4;

/// The field `moment` of `results.json`.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Moment {
    #[serde(flatten)]
    pub(crate) place: Place,
    /// When the error was certain. No later event can be its cause.
    pub(crate) noticed_us: u64,
    /// The operations of the anomaly and of its cause, as indices into the history.
    pub(crate) operations: Vec<usize>,
    /// The messages of the cause.
    pub(crate) messages: Vec<u64>,
    /// The integer that a read lacks, if only one operation writes it.
    pub(crate) value: Option<i64>,
    /// The first difference from the test without a fault, if a reduction has run that test.
    pub(crate) difference: Option<Place>,
    /// Whether nothing is wrong, and the messages are the path of a value in a test that has missed a limit.
    #[serde(rename = "is_way", default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_path: bool,
}

/// A time at a node.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(crate) struct Place {
    pub(crate) time_us: u64,
    pub(crate) node: Option<usize>,
    /// The operation that ends at this time.
    pub(crate) operation: Option<usize>,
    /// The message that is sent at this time.
    pub(crate) message: Option<u64>,
}

impl Moment {
    /// Returns `None` if the test has passed, or if its verdict is about no single event.
    pub(crate) fn of(world: &World, results: &Results) -> Option<Self> {
        if let Some(path) = &results.excess.path {
            return Self::of_path(path, world);
        }
        let first_error = FirstError::of(world, results)?.at_end_of_anomaly(world, results);
        let error = match first_error.operation {
            Some(index) => Place::end_of(index, world)?,
            None => Place::new(first_error.node, first_error.at),
        };
        let mut moment = Self {
            place: error,
            noticed_us: error.time_us,
            operations: Vec::new(),
            messages: Vec::new(),
            value: None,
            is_path: false,
            difference: results.difference.map(|(node, at)| Place::new(Some(node), at)),
        };

        if let Some(wrong) = first_error.operation {
            moment.add_evidence(wrong, world, results);
            let operation = &world.history()[wrong];
            if operation.is_final_operation() && operation.answer().is_some() {
                moment.place = moment.damage(operation, world).unwrap_or(error);
            }
        }
        Some(moment)
    }

    fn of_path(path: &ValuePath, world: &World) -> Option<Self> {
        Some(Self {
            place: Place::end_of(path.operation, world)?,
            noticed_us: path.arrived.as_micros(),
            operations: vec![path.operation],
            messages: path.hops.iter().map(|hop| hop.message.id).collect(),
            value: Some(path.value),
            difference: None,
            is_path: true,
        })
    }

    fn add_evidence(&mut self, wrong: usize, world: &World, results: &Results) {
        let history = world.history();
        let write = results.finding.questions(history).iter().find_map(|question| match *question {
            Question::Missed(ref missed) if missed.read == wrong => Some(missed.write),
            Question::Doubled { write, read, .. } | Question::Denied { write, read, .. } if read == wrong => {
                Some(write)
            }
            _ => None,
        });
        self.value = write.and_then(|write| unique_integer(history.get(write)?, history));

        let why = results.why.first();
        self.messages.extend(why.iter().flat_map(|why| &why.messages).take(MESSAGES_MAX));

        let explained = why.iter().flat_map(|why| &why.operations).copied().take(OPERATIONS_MAX);
        let offending = results.offending(history).into_iter().take(OPERATIONS_MAX);
        let mut seen = BTreeSet::new();
        self.operations = [wrong].into_iter().chain(write).chain(explained).chain(offending).collect();
        self.operations.extend(results.finding.suspects());
        self.operations.retain(|&index| index < history.len() && seen.insert(index));
    }

    /// Returns the best evidence of the damage that a final read has noticed.
    fn damage(&self, read: &Invocation, world: &World) -> Option<Place> {
        let dropped = || {
            let entries = world.journal().entries();
            let mut named = self.messages.iter().filter_map(|&id| entries.get(usize::try_from(id).ok()?));
            let entry = named.find(|entry| entry.is_lost())?;
            Some(Place { message: Some(entry.id), ..Place::new(entry.src.node(), entry.sent) })
        };
        let write = || {
            let index = self.operations.iter().find(|&&index| !world.history()[index].is_final)?;
            Place::end_of(*index, world)
        };

        let loss = self.value.and_then(|value| loss_from_state(value, read, world));
        let difference = self.difference.filter(|place| place.time_us < read.interval.invoked.as_micros());
        loss.or_else(dropped).or(difference).or_else(write)
    }
}

impl Place {
    const fn new(node: Option<usize>, at: Instant) -> Self {
        Self { time_us: at.as_micros(), node, operation: None, message: None }
    }

    fn end_of(index: usize, world: &World) -> Option<Self> {
        let invocation = world.history().get(index)?;
        let node = Some(invocation.node).filter(|node| *node != UNKNOWN_NODE);
        let at = invocation.interval.completed;
        let at = if invocation.is_complete() { at } else { invocation.interval.invoked };
        Some(Self { operation: Some(index), ..Self::new(node, at) })
    }

    pub(crate) const fn at(&self) -> Instant {
        Instant::from_micros(self.time_us)
    }
}

/// Returns the argument of an operation, if it is a large integer that no other operation has.
fn unique_integer(write: &Invocation, history: &[Invocation]) -> Option<i64> {
    let Data::Int(value @ IDENTIFYING_MIN..) = write.operation.value else { return None };
    let same = history.iter().filter(|other| other.operation.value == write.operation.value);
    (same.count() == 1).then_some(value)
}

/// Returns when the state of the node of a read lost a value that it did not get again.
fn loss_from_state(value: i64, read: &Invocation, world: &World) -> Option<Place> {
    if !super::state::is_reported(world) {
        return None;
    }

    let value = value.to_string();
    let mut state = State::default();
    let (mut was_known, mut lost_at) = (false, None);
    for event in events(world).into_iter().take_while(|event| event.at <= read.interval.invoked) {
        for_each_update(event.kind, world, |node, update| {
            if node == read.node {
                state.apply(update, |_, _| {});
                let has_value = state.fields().any(|(_, text)| has_number(text, &value));
                lost_at = lost_at.or_else(|| was_known.then_some(event.at)).filter(|_| !has_value);
                was_known = has_value;
            }
        });
    }
    // The value can be in the part that is cut.
    lost_at
        .filter(|_| !state.omissions.contains(&Omission::LongValue))
        .map(|at| Place::new(Some(read.node), at))
}
