//! Searches for an order of the operations of each key in which `step` accepts all responses.

use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use super::protocol::{Program, has_ended, step_call};
use super::requests;
use crate::json::text::beginning;
use crate::workbench::checker::linearizable::stepped::{Operation, Order, State, Stuck, find_order};
use crate::workbench::checker::{Completion, Findings, Verdict, unchecked};
use crate::workbench::history::{Invocation, Names, Outcome, count_successes, never_sent};
use crate::workbench::text::format::{span, thousands};
use crate::workbench::verdict::lead::WRONG_RESULT;
use crate::workbench::workload::{Detail, Finding, Headline, UnknownCause};

/// Maximum calls of `step` for one key, and maximum bytes of their different results.
pub(super) const CALLS_MAX: usize = 20_000;
const MEBIBYTES_MAX: usize = 256;

/// Maximum characters of a state, an operation or a reason in a sentence.
const SHOWN_MAX: usize = 300;

/// The result of the check of a history.
#[derive(Debug)]
pub(super) struct Checked {
    /// For each type, the number of responses that `step` has to accept.
    steps: BTreeMap<&'static str, usize>,
    calls: usize,
    /// The earliest comes first.
    wrong: Vec<Wrong>,
    /// A sentence for each key whose search reached a limit.
    undecided: Findings<String>,
    /// A sentence for each type that was never sent, because of a `"$field"`.
    unsent: Vec<String>,
}

#[derive(Debug)]
struct Wrong {
    /// The operation that fits no order, and those that led to its state.
    operations: Vec<usize>,
    /// The sentence of the program.
    reason: String,
    evidence: Vec<String>,
}

/// Returns a text such as `steps: acquire 12, put 9`.
pub(crate) fn describe_steps(steps: &BTreeMap<impl AsRef<str>, usize>) -> Option<String> {
    let counts: Vec<_> =
        steps.iter().map(|(kind, &count)| format!("{} {}", kind.as_ref(), thousands(count))).collect();
    (!counts.is_empty()).then(|| format!("steps: {}", counts.join(", ")))
}

pub(super) fn check(program: &Program, history: &[Invocation], names: &Names) -> Checked {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (index, Invocation { operation, interval, outcome, is_probe, .. }) in history.iter().enumerate() {
        if !is_probe && outcome.completion() != Completion::Fail {
            let key = operation.value.get("key").map(|key| key.with_sorted_maps().to_string());
            let is_indeterminate = outcome.completion() == Completion::Info;
            groups.entry(key).or_default().push(Operation { index, interval: *interval, is_indeterminate });
        }
    }

    let (mut calls, mut wrong, mut undecided) = (0, Vec::new(), Vec::new());
    for (key, operations) in groups {
        let mut group = Group {
            program,
            history,
            names,
            states: Vec::new(),
            numbers: HashMap::new(),
            calls: 0,
            bytes: 0,
        };
        group.number_of("null");
        match find_order(&operations, &mut |operation, state| group.step(operation, state)) {
            Order::Found => {}
            Order::Impossible(stuck) if group.confirm(&stuck).is_some() => wrong.push(group.explain(&stuck)),
            Order::LimitReached(furthest) if !has_ended() => {
                undecided.push(group.describe_limit(key.as_deref(), furthest.as_ref()));
            }
            _ => undecided.push("the workload program has not finished its steps".to_owned()),
        }
        calls += group.calls;
    }
    wrong.sort_by_key(|wrong| history[wrong.operations[0]].interval.completed);
    Checked {
        steps: count_successes(history),
        calls,
        wrong,
        undecided: undecided.into_iter().collect(),
        unsent: unsent_types(history),
    }
}

/// Describes each type of request that a `"$field"` has always kept from being sent.
fn unsent_types(history: &[Invocation]) -> Vec<String> {
    let describe = |(kind, last): (_, &Invocation)| {
        let Outcome::Fail(reason) = &last.outcome else { return None };
        let reason = reason.trim_start_matches(requests::NOT_SENT);
        Some(format!(
            "no {kind} was sent: {reason} in an earlier response to the same client, for the same key"
        ))
    };
    never_sent(history).into_iter().filter_map(describe).collect()
}

/// The calls for the operations of one key.
struct Group<'a> {
    program: &'a Program,
    history: &'a [Invocation],
    names: &'a Names,
    /// The JSON of each state, by its number.
    states: Vec<Rc<str>>,
    numbers: HashMap<Rc<str>, State>,
    calls: usize,
    bytes: usize,
}

impl Group<'_> {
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

    fn step(&mut self, operation: usize, state: State) -> Option<Result<State, Box<str>>> {
        if self.calls == CALLS_MAX || self.bytes > MEBIBYTES_MAX << 20 {
            return None;
        }
        self.calls += 1;
        let result = self.program.step(&self.call(operation, state))?;
        Some(result.map(|next| self.number_of(&next)).inspect_err(|reason| self.bytes += reason.len()))
    }

    /// Repeats the steps of a finding, because a program with a state of its own can reject a right response.
    fn confirm(&self, stuck: &Stuck) -> Option<()> {
        let mut after = stuck.state;
        for &(operation, before) in &stuck.changes {
            self.program.confirm(&self.call(operation, before), &Ok((*self.states[after]).into()))?;
            after = before;
        }
        self.program.confirm(&self.call(stuck.operation, stuck.state), &Err(stuck.reason.clone()))
    }

    fn explain(&self, stuck: &Stuck) -> Wrong {
        let changes = stuck.changes.iter().map(|&(operation, _)| operation);
        let operations: Vec<_> = [stuck.operation].into_iter().chain(changes).collect();
        let ends =
            |&index: &usize| [self.history[index].interval.invoked, self.history[index].interval.completed];
        let times: Vec<_> = operations.iter().flat_map(ends).collect();
        let describe = |index: &usize| {
            let invocation = &self.history[*index];
            let [start, end] = ends(index).map(|at| self.names.time_among(at, &times));
            let when =
                if invocation.answer().is_some() { span(&start, &end) } else { format!("from {start}") };
            let (client, node) = (self.names.client(invocation.process), invocation.node);
            format!("{client} at n{node}: {} ({when})", beginning(&requests::describe(invocation), SHOWN_MAX))
        };

        let state = beginning(&self.states[stuck.state], SHOWN_MAX);
        let mut evidence = vec![format!("{}; state before: {state}", describe(&stuck.operation))];
        evidence.extend(operations[1..].iter().map(|index| format!("after {}", describe(index))));
        Wrong { reason: beginning(&stuck.reason, SHOWN_MAX).into_owned(), evidence, operations }
    }

    fn describe_limit(&self, key: Option<&str>, furthest: Option<&Stuck>) -> String {
        let suspect = furthest
            .map(|stuck| self.explain(stuck))
            .map(|wrong| format!("; no tried order includes {}: {}", wrong.evidence[0], wrong.reason))
            .unwrap_or_default();
        let which = key.map_or_else(
            || "without a key".to_owned(),
            |key| format!("on key {}", beginning(key, SHOWN_MAX)),
        );
        let limit = if self.bytes > MEBIBYTES_MAX << 20 {
            format!("of {MEBIBYTES_MAX} MiB of states")
        } else {
            format!("after {} calls of step", thousands(self.calls))
        };
        format!(
            "the search for an order of the operations {which} reached its limit {limit}: use more keys, or a smaller state{suspect}"
        )
    }
}

impl Checked {
    fn has_no_step(&self) -> bool {
        self.steps.values().all(|&count| count == 0)
    }
}

impl Finding for Checked {
    fn verdict(&self) -> Verdict {
        Verdict::from_flags(
            !self.wrong.is_empty(),
            self.undecided.total > 0 || self.has_no_step() || !self.unsent.is_empty(),
        )
    }

    fn explain(&self) -> Vec<String> {
        let mut sentences = unchecked(self.has_no_step(), "no operation succeeded");
        if let Some(Wrong { reason, evidence, .. }) = self.wrong.first() {
            sentences.push(format!("{reason}: {}", evidence[0]));
            sentences.extend_from_slice(&evidence[1..]);
        }
        self.undecided.explain(&mut sentences, String::clone);
        sentences.extend_from_slice(&self.unsent);
        sentences
    }

    fn unknown_cause(&self) -> UnknownCause {
        if self.undecided.total > 0 { UnknownCause::Undecided } else { UnknownCause::NothingToCheck }
    }

    fn anomalies(&self) -> Vec<String> {
        self.wrong.first().map(|_| WRONG_RESULT.to_owned()).into_iter().collect()
    }

    fn headline(&self) -> Option<Headline> {
        let Wrong { reason, evidence, .. } = self.wrong.first()?;
        let sentence = format!("a response fits no order: {reason}");
        Some(Headline { name: WRONG_RESULT, sentence, proof: evidence[1..].to_vec() })
    }

    fn first_witnesses(&self, history: &[Invocation]) -> Vec<usize> {
        // The summary is about the witness that ends last, which has to be the wrong one.
        let mut witnesses: Vec<_> = self.offending(history).into_iter().take(3).collect();
        let end = witnesses.first().map(|&wrong| history[wrong].interval.completed);
        witnesses.retain(|&index| Some(history[index].interval.completed) <= end);
        witnesses
    }

    fn offending(&self, _: &[Invocation]) -> Vec<usize> {
        self.wrong.first().map(|wrong| wrong.operations.clone()).unwrap_or_default()
    }

    fn details(&self) -> Vec<Detail> {
        vec![
            Detail::new("steps", "checked responses", serde_json::json!(self.steps)),
            Detail::new("calls", "calls of step", self.calls),
            Detail::new("wrong_keys", "keys without an order", self.wrong.len()),
        ]
    }

    fn summary(&self) -> Vec<String> {
        describe_steps(&self.steps).into_iter().collect()
    }
}
