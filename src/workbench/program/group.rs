//! The calls of `step` for the operations of one key, and the sentences about their results.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use super::protocol::{Program, StepResult, step_call};
use super::requests;
use crate::json::text::beginning;
use crate::workbench::checker::UNKNOWN_NODE;
use crate::workbench::checker::linearizable::stepped::{
    CONFIGURATION_MEBIBYTES_MAX, Judged, Limit, Object, RESULT_MEBIBYTES_MAX, Source, State, Stepped, Stuck,
};
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names};
use crate::workbench::text::format::{counted, span, thousands};

/// Maximum characters of a state, an operation or a reason in a sentence.
const SHOWN_MAX: usize = 300;

/// Maximum indeterminate operations that a finding names.
const INDETERMINATE_MAX: usize = 5;

/// An operation that fits no order.
#[derive(Debug)]
pub(super) struct Wrong {
    /// That operation, and those that led to its state.
    pub(super) operations: Vec<usize>,
    /// The sentence of the program.
    pub(super) reason: String,
    pub(super) evidence: Vec<String>,
}

/// See the [module](self).
pub(super) struct Group<'a> {
    program: &'a Program,
    history: &'a [Invocation],
    names: &'a Names,
    /// The JSON of each state, by its number.
    states: Vec<Rc<str>>,
    numbers: HashMap<Rc<str>, State>,
    /// The numbers and strings of each operation that a guess has compared, as JSON.
    values: HashMap<usize, HashSet<String>>,
    pub(super) calls: usize,
    bytes: usize,
}

impl<'a> Group<'a> {
    pub(super) fn new(program: &'a Program, history: &'a [Invocation], names: &'a Names) -> Self {
        let (states, numbers, values) = Default::default();
        let mut group = Self { program, history, names, states, numbers, values, calls: 0, bytes: 0 };
        group.number_of("null");
        group
    }

    fn number_of(&mut self, state: &str) -> State {
        *self.numbers.entry(state.into()).or_insert_with_key(|state| {
            self.bytes += state.len();
            self.states.push(Rc::clone(state));
            self.states.len() - 1
        })
    }

    fn call(&self, operation: usize, state: State) -> String {
        step_call(&self.history[operation], &self.states[state], self.names)
    }

    /// Repeats the steps of a finding, because a program with a state of its own can reject a right response.
    pub(super) fn confirm(&self, stuck: &Stuck) -> Option<()> {
        for Judged { operation, state, result } in stuck.listed.iter().chain([&stuck.wrong]) {
            let first: StepResult = match result {
                Ok(states) => Ok(states.iter().map(|&next| (*self.states[next]).into()).collect()),
                Err(reason) => Err(reason.clone()),
            };
            self.program.confirm(&self.call(*operation, *state), &first)?;
        }
        Some(())
    }

    pub(super) fn explain(&self, stuck: &Stuck) -> Wrong {
        let Stuck { wrong, listed, earlier, indeterminate } = stuck;
        let operations: Vec<_> = [wrong].into_iter().chain(listed).map(|judged| judged.operation).collect();
        let (named, unnamed) = indeterminate.split_at(indeterminate.len().min(INDETERMINATE_MAX));
        let ends =
            |&index: &usize| [self.history[index].interval.invoked, self.history[index].interval.completed];
        let times: Vec<_> = operations.iter().chain(named).flat_map(ends).collect();
        let describe = |index: &usize| {
            let invocation = &self.history[*index];
            let [start, end] = ends(index).map(|at| self.names.time_among(at, &times));
            let when =
                if invocation.answer().is_some() { span(&start, &end) } else { format!("from {start}") };
            let client = self.names.client(invocation.process);
            let node = if invocation.node == UNKNOWN_NODE {
                String::new()
            } else {
                format!(" at n{}", invocation.node)
            };
            format!("{client}{node}: {} ({when})", beginning(&requests::describe(invocation), SHOWN_MAX))
        };
        let state_before = |judged: &Judged| beginning(&self.states[judged.state], SHOWN_MAX);

        let mut evidence =
            vec![format!("{}; state before: {}", describe(&wrong.operation), state_before(wrong))];
        evidence.extend(operations[1..].iter().map(|index| format!("after {}", describe(index))));
        if let (Some(oldest), 1..) = (listed.last(), earlier) {
            let earlier = counted(*earlier, "earlier operation");
            evidence.push(format!("after {earlier}, with the state {}", state_before(oldest)));
        }
        evidence.extend(named.iter().map(|index| format!("with or without {}", describe(index))));
        if !unnamed.is_empty() {
            evidence
                .push(format!("with or without {}", counted(unnamed.len(), "earlier uncertain operation")));
        }

        let reason = wrong.result.as_ref().err().map_or("", |reason| reason);
        Wrong { reason: beginning(reason, SHOWN_MAX).into_owned(), evidence, operations }
    }

    pub(super) fn describe_limit(
        &self,
        key: Option<&str>,
        limit: Limit,
        furthest: Option<Judged>,
        source: Source,
    ) -> String {
        let suspect = furthest
            .map(|wrong| {
                self.explain(&Stuck { wrong, listed: Vec::new(), earlier: 0, indeterminate: Vec::new() })
            })
            .map(|wrong| format!("; no tried order includes {}: {}", wrong.evidence[0], wrong.reason))
            .unwrap_or_default();
        let which = key.map_or_else(
            || "without a key".to_owned(),
            |key| format!("on key {}", beginning(key, SHOWN_MAX)),
        );
        let advice = match (source, limit) {
            (Source::Test, _) => ": use more keys, or a smaller state",
            (_, Limit::Memory) => ": let the model keep a smaller state",
            (Source::FirstRound, Limit::Results(_)) => " (the limit is lower if another key is wrong)",
            _ => "",
        };
        let limit = match limit {
            Limit::Memory => format!("of {RESULT_MEBIBYTES_MAX} MiB of states"),
            Limit::Configurations => format!("of {CONFIGURATION_MEBIBYTES_MAX} MiB of tried orders"),
            Limit::Results(count) => format!("after {} calls of step", thousands(count)),
        };
        format!(
            "the search for an order of the operations {which} reached its limit {limit}{advice}{suspect}"
        )
    }
}

impl Object for Group<'_> {
    fn step(&mut self, operation: usize, state: State) -> Option<Stepped> {
        self.calls += 1;
        Some(match self.program.step(&self.call(operation, state))? {
            Ok(states) => Ok(states.iter().map(|next| self.number_of(next)).collect()),
            Err(reason) => {
                self.bytes += reason.len();
                Err(reason)
            }
        })
    }

    fn bytes(&self) -> usize {
        self.bytes
    }

    fn share_value(&mut self, one: usize, other: usize) -> bool {
        for index in [one, other] {
            self.values.entry(index).or_insert_with(|| values_of(&self.history[index]));
        }
        !self.values[&one].is_disjoint(&self.values[&other])
    }

    fn are_alike(&self, one: usize, other: usize) -> bool {
        self.history[one].operation == self.history[other].operation
    }
}

/// Returns the numbers and strings of a request and its response, apart from the key that all operations of a group have.
fn values_of(invocation: &Invocation) -> HashSet<String> {
    let mut values = HashSet::new();
    for body in [&invocation.operation.value].into_iter().chain(invocation.answer()) {
        let Data::Map(fields) = body else { continue };
        for (_, value) in fields.iter().filter(|(name, _)| name.as_text() != Some("key")) {
            add_values(value, &mut values);
        }
    }
    values
}

fn add_values(data: &Data, values: &mut HashSet<String>) {
    match data {
        Data::Null | Data::Bool(_) => {}
        Data::Map(fields) => fields.iter().for_each(|(_, value)| add_values(value, values)),
        list if list.item_count().is_some() => list.items().for_each(|item| add_values(&item, values)),
        scalar => drop(values.insert(scalar.to_string())),
    }
}
