//! `g-counter`, `pn-counter` and `counter`.

use serde_json::json;

use super::contract::{Detail, Finding, Generator, Workload};
use super::reads_and_writes::{FINAL_PHASE, reads_and_writes};
use super::rpc::Shape::Integer;
use super::rpc::{Field, Rpc};
use crate::time::Duration;
use crate::workbench::checker::question::{QUESTIONS_MAX, Question};
use crate::workbench::checker::{Interval, Place, Verdict, counter, object};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Operation, answered_at};

static ADD: Rpc = Rpc::new("add", "add_ok", "Adds to the counter").takes(&[Field::new(
    "delta",
    Integer,
    "the amount, which is never negative for a g-counter",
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
    ($($counter:ident, $name:literal, $about:literal, $deltas:expr, $check:expr;)*) => {$(
        impl Workload for $counter {
            fn name(&self) -> &'static str {
                $name
            }

            fn about(&self) -> &'static str {
                $about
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

            fn misfit(&self, operation: &Operation, answer: Option<&Data>) -> Option<&'static str> {
                misfit(operation, answer)
            }

            fn check(&self, history: &[Invocation], _: &Settings) -> Box<dyn Finding> {
                $check(history)
            }
        }
    )*};
}

workloads! {
    GCounter, "g-counter", "A counter that only grows", 0..5, check_final;
    PnCounter, "pn-counter", "A counter that can also shrink", -5..5, check_final;
    CurrentCounter, "counter", "A counter; each read returns the current value", -5..5, check_all;
}

fn misfit(operation: &Operation, answer: Option<&Data>) -> Option<&'static str> {
    let (value, expected) = match (operation.f, answer) {
        ("read", answer) => (answer?, "the value of a read to be an integer of 64 bits"),
        _ => (&operation.value, "the value to be the added number, an integer of 64 bits"),
    };
    value.as_int().is_none().then_some(expected)
}

fn adds(history: &[Invocation]) -> Vec<(Interval, counter::Add)> {
    let adds = history.iter().filter(|of| of.operation.f == "add");
    let add = |of: &Invocation| {
        let add = counter::Add { delta: of.operation.value.as_int()?, completion: of.outcome.completion() };
        Some((of.interval, add))
    };
    adds.filter_map(add).collect()
}

/// The successful reads, each with its place in the history and its value.
fn reads(history: &[Invocation]) -> impl Iterator<Item = (usize, &Invocation, i64)> {
    let reads = history.iter().enumerate().filter(|(_, of)| of.operation.f == "read");
    reads.filter_map(|(place, of)| Some((place, of, of.answer()?.as_int()?)))
}

fn check_all(history: &[Invocation]) -> Box<dyn Finding> {
    let reads: Vec<_> = reads(history).map(|(place, of, value)| (place, of.interval, value)).collect();
    Box::new(object::check_counter(&adds(history), &reads))
}

fn check_final(history: &[Invocation]) -> Box<dyn Finding> {
    let adds: Vec<_> = adds(history).into_iter().map(|(_, add)| add).collect();
    let reads = reads(history).filter(|(_, of, _)| of.is_final);
    let reads = reads.map(|(_, of, value)| counter::Read { node: of.node, interval: of.interval, value });
    Box::new(counter::check(&adds, &reads.collect::<Vec<_>>()))
}

impl Finding for counter::CounterResults {
    fn verdict(&self) -> Verdict {
        self.verdict
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        let answered = |read: &counter::Read| Place { node: read.node, at: read.interval.completed };
        answered_at(history, self.wrong.listed.iter().map(answered))
    }

    fn questions(&self, history: &[Invocation]) -> Vec<Question> {
        // With indeterminate additions the missing amount is unknown.
        let Some([sum]) = self.acceptable.as_deref().filter(|_| self.indefinite == 0) else {
            return Vec::new();
        };
        let adds =
            history.iter().enumerate().filter(|(_, of)| of.operation.f == "add" && of.answer().is_some());
        let adds = adds.filter_map(|(place, of)| Some((place, of.operation.value.as_int()?)));
        let adds: Vec<_> = adds.filter(|(_, delta)| *delta != 0).collect();
        let question = |read: &counter::Read| {
            let is_it = |of: &Invocation| (of.node, of.interval) == (read.node, read.interval);
            Some(Question::Sum {
                read: history.iter().position(is_it)?,
                missing: sum.start().checked_sub(read.value)?,
                adds: adds.clone(),
            })
        };
        self.wrong.listed.iter().take(QUESTIONS_MAX).filter_map(question).collect()
    }

    fn details(&self) -> Vec<Detail> {
        let ranges = self.acceptable.as_ref();
        let ranges =
            ranges.map(|of| of.iter().map(|range| json!([range.start(), range.end()])).collect::<Vec<_>>());
        vec![
            Detail::new("final_reads", "final reads", self.reads),
            Detail::new("wrong", "wrong", self.wrong.total),
            Detail::new("indefinite_adds", "indeterminate adds", self.indefinite),
            Detail::new("acceptable", "acceptable values, from and to", ranges),
        ]
    }
}
