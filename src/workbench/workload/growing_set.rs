//! Shared parts of `broadcast` and `g-set`, whose clients add consecutive integers and read all elements.

use std::ops::RangeInclusive;

use super::contract::{Detail, Finding, Generator, Picture};
use super::pictures;
use super::reads_and_writes::reads_and_writes;
use crate::workbench::checker::question::{Mark, Missed, QUESTIONS_MAX, Question};
use crate::workbench::checker::{Quantiles, Verdict, set_full};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Operation, answered_at};

/// Range of the first element, which is random.
///
/// A number of this size rarely has another meaning in a message, so the journal shows which messages have the
/// element. The range ends below a million because Go prints larger floats with an exponent.
const FIRST: RangeInclusive<i64> = 100_000..=900_000;

/// Creates the generator. `add` is the operation that adds an element.
pub fn generator(add: &'static str, settings: &Settings) -> Box<dyn Generator> {
    let mut next = None;
    reads_and_writes(settings, move |rng| {
        let element = next.unwrap_or_else(|| rng.i64(FIRST));
        next = Some(element + 1);
        Operation::new(add, element)
    })
}

/// Returns what was expected if the value of an operation is invalid.
pub fn misfit(operation: &Operation, answer: Option<&Data>) -> Option<&'static str> {
    if operation.f == "read" {
        let expected = "the value of a read to be a list of integers of 64 bits";
        return elements(answer?).is_none().then_some(expected);
    }
    let expected = "the value to be the element that is added, an integer of 64 bits";
    operation.value.as_int().is_none().then_some(expected)
}

/// The elements in the result of a read. `null` is an empty list.
fn elements(value: &Data) -> Option<&[i64]> {
    if *value == Data::Null { Some(&[]) } else { value.as_ints() }
}

pub fn check(history: &[Invocation]) -> set_full::SetFullResults {
    let add = |of: &Invocation| {
        let (element, completion) = (of.operation.value.as_int()?, of.outcome.completion());
        Some(set_full::Add { element, interval: of.interval, completion })
    };
    let reads = history.iter().filter(|of| of.operation.f == "read").filter_map(|of| {
        Some(set_full::Read { node: of.node, interval: of.interval, elements: elements(of.answer()?)? })
    });
    set_full::check(&history.iter().filter_map(add).collect::<Vec<_>>(), &reads.collect::<Vec<_>>())
}

impl Finding for set_full::SetFullResults {
    fn verdict(&self) -> Verdict {
        self.verdict
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        let missing = self.lost.listed.iter().chain(&self.stale.listed).map(|missing| missing.from);
        let unexpected = self.unexpected.listed.iter().map(|unexpected| unexpected.read);
        answered_at(history, missing.chain(unexpected))
    }

    fn questions(&self, history: &[Invocation]) -> Vec<Question> {
        let question = |missing: &set_full::Missing| {
            let adds = |of: &Invocation| {
                of.operation.f != "read" && of.operation.value.as_int() == Some(missing.element)
            };
            let lacks = |of: &Invocation| {
                (of.node, of.interval.invoked) == (missing.from.node, missing.from.at)
                    && of
                        .answer()
                        .and_then(Data::as_ints)
                        .is_some_and(|read| !read.contains(&missing.element))
            };
            let (write, read) = (history.iter().position(adds)?, history.iter().position(lacks)?);
            let mark = Mark::value(&missing.element);
            Some(Question::Missed(Missed::new(write, missing.element.to_string(), mark, read)))
        };
        let missing = self.lost.listed.iter().chain(&self.stale.listed);
        missing.filter_map(question).take(QUESTIONS_MAX).collect()
    }

    fn is_mere_lack(&self) -> bool {
        !is_complete(self) && self.unexpected.is_empty() && self.denied.is_empty()
    }

    fn details(&self) -> Vec<Detail> {
        let elements =
            |of: &[set_full::Missing]| of.iter().map(|missing| missing.element).collect::<Vec<_>>();
        let latencies = self.stable_latencies.as_ref().map(Quantiles::json);
        vec![
            Detail::new("attempts", "attempts to add", self.attempts),
            Detail::new("acknowledged", "acknowledged", self.acknowledged),
            Detail::new("stable", "stable", self.stable),
            Detail::new("lost", "lost", self.lost.total),
            Detail::new("stale", "late on some node (stale)", self.stale.total),
            Detail::new("never_read", "never read", self.never_read.total),
            Detail::new("duplicated", "duplicated", self.duplicated.total),
            Detail::new("unexpected", "unexpected", self.unexpected.total),
            Detail::new("denied", "present after a failed add", self.denied.total),
            Detail::new("lost_elements", "", elements(&self.lost.listed)),
            Detail::new("stale_elements", "", elements(&self.stale.listed)),
            Detail::new("stable_latencies_ms", "quantiles of ms until stable", latencies),
        ]
    }

    fn pictures(&self, history: &[Invocation]) -> Vec<Picture> {
        pictures::set::draw(self, history, &crate::workbench::history::Names::default()).into_iter().collect()
    }

    fn summary(&self) -> Vec<String> {
        let latencies = self.stable_latencies.iter().filter(|_| is_complete(self));
        latencies.map(|latencies| format!("visible on all nodes after {latencies}")).collect()
    }
}

/// Whether no element is missing.
fn is_complete(results: &set_full::SetFullResults) -> bool {
    results.lost.is_empty() && results.stale.is_empty()
}
