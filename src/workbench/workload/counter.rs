//! `g-counter`, `pn-counter` and `counter`.

use std::sync::Arc;

use serde_json::json;

use super::contract::{Detail, Finding, Generator, Headline, UnknownCause, Workload};
use super::properties::{Form, Order, Properties};
use super::reads_and_writes::{FINAL_PHASE, reads_and_writes};
use super::rpc::Shape::Integer;
use super::rpc::{Field, Rpc};
use crate::time::Duration;
use crate::workbench::checker::client_order::Timing;
use crate::workbench::checker::question::{QUESTIONS_MAX, Question};
use crate::workbench::checker::{Completion, Verdict, counter, object};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation, WrongResponses};

static ADD: Rpc = Rpc::new("add", "add_ok", "Adds to the counter").takes(&[Field::new(
    "delta",
    Integer,
    "the amount; pn-counter and counter also send negative ones",
    "3",
)]);

static READ: Rpc = Rpc::new("read", "read_ok", "Requests the value of the counter").returns(&[Field::new(
    "value",
    Integer,
    "the sum of the deltas",
    "42",
)]);

/// A counter that only grows.
#[derive(Clone, Copy, Debug, Default)]
pub struct GCounter;

/// A counter that can also shrink.
#[derive(Clone, Copy, Debug, Default)]
pub struct PnCounter;

/// A counter in which each read returns the current value, not only the final reads.
#[derive(Clone, Copy, Debug, Default)]
pub struct CurrentCounter;

macro_rules! workloads {
    ($($counter:ident, $name:literal, $about:literal, $properties:expr, $deltas:expr, $check:expr, $note:expr;)*) => {$(
        impl Workload for $counter {
            fn name(&self) -> &'static str {
                $name
            }

            fn about(&self) -> &'static str {
                $about
            }

            fn properties(&self) -> Properties {
                Properties { never_refused: &["add", "read"], ..$properties }
            }

            fn rpcs(&self) -> Vec<&'static Rpc> {
                vec![&ADD, &READ]
            }

            fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
                reads_and_writes(settings, |rng| Operation::new("add", rng.i64($deltas)))
            }

            fn final_phase(&self) -> Option<Duration> {
                Some(FINAL_PHASE)
            }

            fn misfit(&self, operation: &Operation, result: Option<&Data>) -> Option<&'static str> {
                expected_value(operation, result)
            }

            fn notes(&self, history: &[Invocation]) -> Vec<String> {
                $note(history).into_iter().collect()
            }

            fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
                self.check_with_names(history, settings, &Arc::default())
            }

            fn check_with_names(
                &self,
                history: &[Invocation],
                _: &Settings,
                names: &Arc<Names>,
            ) -> Box<dyn Finding> {
                $check(history, names)
            }
        }
    )*};
}

workloads! {
    GCounter, "g-counter", "A counter that only grows", final_reads(), 0..5, check_final, unmarked_reads;
    PnCounter, "pn-counter", "A counter that can also shrink", final_reads(), -5..5, check_final, unmarked_reads;
    CurrentCounter, "counter", "A counter; each read returns the current value", all_reads(), -5..5, check_all, |_| None;
}

/// The properties of a counter whose checker looks at each read.
fn all_reads() -> Properties {
    Properties { form: Form::Object { has_elements: false }, ..Properties::default() }
}

/// The properties of Maelstrom's counters, whose checker looks only at the final reads.
fn final_reads() -> Properties {
    Properties { is_in_maelstrom: true, order: Order::Ignored, ..all_reads() }
}

/// Returns what was expected if the value of an operation is invalid.
fn expected_value(operation: &Operation, result: Option<&Data>) -> Option<&'static str> {
    match operation.f {
        "read" if result?.as_int().is_some() => None,
        "read" => Some("the value of a read to be an integer of 64 bits"),
        _ if operation.value.as_int().is_some() => None,
        _ => Some("the value to be the added number, an integer of 64 bits"),
    }
}

/// Converts an operation if it is an add.
fn as_add(invocation: &Invocation) -> Option<counter::Add> {
    if invocation.operation.f != ADD.request {
        return None;
    }
    let delta = invocation.operation.value.as_int()?;
    Some(counter::Add { delta, completion: invocation.outcome.completion() })
}

/// Converts an operation if it is a successful read.
fn as_read(invocation: &Invocation) -> Option<counter::Read> {
    if invocation.operation.f != READ.request {
        return None;
    }
    let value = invocation.answer()?.as_int()?;
    Some(counter::Read { node: invocation.node, interval: invocation.interval, value })
}

/// Checks all reads.
fn check_all(history: &[Invocation], names: &Arc<Names>) -> Box<dyn Finding> {
    let mut adds = Vec::new();
    let mut reads = Vec::new();
    for (index, invocation) in history.iter().enumerate() {
        if let Some(add) = as_add(invocation) {
            adds.push((Timing::of(index, invocation), add));
        } else if let Some(read) = as_read(invocation) {
            reads.push((Timing::of(index, invocation), read.value));
        }
    }
    Box::new(object::check_counter(&adds, reads).located(history, names))
}

/// Checks the final reads.
fn check_final(history: &[Invocation], names: &Arc<Names>) -> Box<dyn Finding> {
    let adds: Vec<_> = history.iter().filter_map(as_add).collect();
    let reads: Vec<_> = history.iter().filter(|invocation| invocation.is_final).filter_map(as_read).collect();
    Box::new(counter::CounterResults { names: Arc::clone(names), ..counter::check(&adds, &reads) })
}

/// Returns a note if a history has successful reads, but no operation that is marked as final.
fn unmarked_reads(history: &[Invocation]) -> Option<String> {
    let has_read = history.iter().any(|invocation| as_read(invocation).is_some());
    (has_read && !history.iter().any(|invocation| invocation.is_final)).then(|| {
        "no read is marked as final: Maelstrom's history.txt lacks these marks, its history.edn has them"
            .to_owned()
    })
}

/// Whether a final read of a counter is beyond the sum of all positive adds, or of all negative ones. No delay explains that.
pub(crate) fn has_excess(history: &[Invocation]) -> bool {
    let deltas = || history.iter().filter_map(as_add).map(|add| i128::from(add.delta));
    let sums = deltas().map(|delta| delta.min(0)).sum()..=deltas().map(|delta| delta.max(0)).sum::<i128>();
    let mut reads = history.iter().filter(|invocation| invocation.is_final).filter_map(as_read);
    reads.any(|read| !sums.contains(&read.value.into()))
}

/// The acknowledged adds that changed the counter, each as its index in the history and its amount.
fn effective_adds(history: &[Invocation]) -> Vec<(usize, i64)> {
    let mut adds = Vec::new();
    for (index, invocation) in history.iter().enumerate() {
        if let Some(counter::Add { delta, completion: Completion::Ok }) = as_add(invocation)
            && delta != 0
        {
            adds.push((index, delta));
        }
    }
    adds
}

/// Returns the listed wrong reads, each with its index in the history.
fn wrong_reads<'a>(
    results: &'a counter::CounterResults,
    history: &'a [Invocation],
) -> impl Iterator<Item = (usize, &'a counter::Read)> {
    let mut responses = WrongResponses::new(history);
    results.wrong.listed.iter().filter_map(move |wrong| {
        let index =
            responses.take(wrong.response(), |read| read.is_final && as_read(read) == Some(*wrong))?;
        Some((index, wrong))
    })
}

impl Finding for counter::CounterResults {
    fn verdict(&self) -> Verdict {
        self.verdict
    }

    fn unknown_cause(&self) -> UnknownCause {
        UnknownCause::undecided_if(self.reads > 0)
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn headline(&self) -> Option<Headline> {
        let verbs = ["has a wrong sum", "have a wrong sum"];
        Some(Headline::share("wrong-value", self.wrong.total, self.reads, "final read", verbs))
    }

    fn anomalies(&self) -> Vec<String> {
        if self.wrong.is_empty() { Vec::new() } else { vec!["wrong-value".to_owned()] }
    }

    fn keep_certain_anomalies(&mut self) -> bool {
        true
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        wrong_reads(self, history).map(|(index, _)| index).collect()
    }

    fn questions(&self, history: &[Invocation]) -> Vec<Question> {
        // With indeterminate additions the missing amount is unknown.
        if self.indefinite > 0 {
            return Vec::new();
        }
        let Some([sum]) = self.acceptable.as_deref() else { return Vec::new() };

        let adds = effective_adds(history);
        let questions = wrong_reads(self, history).take(QUESTIONS_MAX).filter_map(|(read, wrong)| {
            let missing = sum.start().checked_sub(wrong.value)?;
            Some(Question::Sum { read, missing, adds: adds.clone() })
        });
        questions.collect()
    }

    fn details(&self) -> Vec<Detail> {
        let ranges: Option<Vec<_>> = self
            .acceptable
            .as_ref()
            .map(|ranges| ranges.iter().map(|range| json!([range.start(), range.end()])).collect());
        vec![
            Detail::new("final_reads", "final reads", self.reads),
            Detail::new("wrong", "wrong", self.wrong.total),
            Detail::new("indefinite_adds", "indeterminate adds", self.indefinite),
            Detail::new("acceptable", "acceptable values, from and to", ranges),
        ]
    }
}
