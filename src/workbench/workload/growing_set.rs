//! Shared parts of `broadcast` and `g-set`, whose clients add consecutive integers and read all elements.

use std::cell::OnceCell;
use std::collections::{BTreeSet, HashSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::contract::{Detail, Finding, Generator, Headline, Picture, UnknownCause};
use super::pictures;
use super::reads_and_writes::reads_and_writes;
use crate::time::Instant;
use crate::workbench::checker::question::{Mark, Missed, QUESTIONS_MAX, Question};
use crate::workbench::checker::{Place, Quantiles, Verdict, set_full, set_ties};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation, WrongResponses};
use crate::workbench::text::format::{counted, millis, with_decimals};

/// Range of the first element, which is random.
///
/// A number of this size rarely has another meaning in a message, so the journal shows which messages have the
/// element. The range ends below a million because Go prints larger floats with an exponent.
const FIRST: RangeInclusive<i64> = 100_000..=900_000;

/// Creates the generator. `add` is the operation that adds an element.
pub(super) fn generator(add: &'static str, settings: &Settings) -> Box<dyn Generator> {
    let mut next = None;
    reads_and_writes(settings, move |rng| {
        let element = next.unwrap_or_else(|| rng.i64(FIRST));
        next = Some(element + 1);
        Operation::new(add, element)
    })
}

/// Returns what was expected if the value of an operation is invalid.
pub(super) fn expected_value(operation: &Operation, result: Option<&Data>) -> Option<&'static str> {
    match operation.f {
        "read" => match elements(result?) {
            Some(_) => None,
            None => Some("the value of a read to be a list of integers of 64 bits"),
        },
        _ if operation.value.as_int().is_some() => None,
        _ => Some("the value to be the element that is added, an integer of 64 bits"),
    }
}

/// The elements in the result of a read. `null` is an empty list.
fn elements(value: &Data) -> Option<&[i64]> {
    if *value == Data::Null { Some(&[]) } else { value.as_ints() }
}

pub(super) fn check(history: &[Invocation], names: &Arc<Names>) -> set_full::SetFullResults {
    let adds: Vec<_> = history.iter().filter_map(as_add).collect();
    let reads: Vec<_> = history.iter().filter_map(as_read).collect();
    // Few histories have stale values, so the set of a final read is made only when it is needed.
    let final_reads = history.iter().filter(|read| read.is_final).filter_map(as_read);
    let final_reads: Vec<_> = final_reads.map(|read| (read, OnceCell::<HashSet<_>>::new())).collect();
    let final_read_without = |missing: &set_full::Missing| {
        let (read, _) = final_reads.iter().rfind(|(read, set)| {
            let is_due = missing.known < read.interval.invoked && read.interval.invoked <= missing.from.at;
            is_due && !set.get_or_init(|| read.elements.iter().collect()).contains(&missing.element)
        })?;
        Some(Place { node: read.node, at: read.interval.invoked })
    };
    let tied = set_ties::find(history, as_add, as_read);
    let results = set_full::check(&adds, &reads, &tied, final_read_without);
    set_full::SetFullResults { names: Arc::clone(names), ..results }
}

fn as_add(invocation: &Invocation) -> Option<set_full::Add> {
    let element = invocation.operation.value.as_int()?;
    Some(set_full::Add {
        element,
        interval: invocation.interval,
        completion: invocation.outcome.completion(),
    })
}

/// Converts an operation if it is a successful read.
fn as_read(invocation: &Invocation) -> Option<set_full::Read<'_>> {
    if invocation.operation.f != "read" {
        return None;
    }
    let elements = elements(invocation.answer()?)?;
    Some(set_full::Read { node: invocation.node, interval: invocation.interval, elements })
}

impl Finding for set_full::SetFullResults {
    fn verdict(&self) -> Verdict {
        self.verdict
    }

    fn unknown_cause(&self) -> UnknownCause {
        UnknownCause::NothingToCheck
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn headline(&self) -> Option<Headline> {
        let values = |count| counted(count, "value");
        Some(if !self.lost.is_empty() {
            Headline::share("lost", self.lost.total, self.attempts, "value", ["is lost", "are lost"])
        } else if !self.denied.is_empty() {
            Headline::new("denied", format!("reads show {} whose add failed", values(self.denied.total)))
        } else {
            let unexpected = values(self.unexpected.total);
            Headline::new("unexpected", format!("reads show {unexpected} that no client added"))
        })
    }

    fn explain_without_maelstrom(&self) -> Vec<String> {
        self.sentences(false)
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        // Beside an anomaly, a stale read is not what is wrong.
        let missing = if self.verdict == Verdict::Invalid { &self.lost.listed } else { &self.stale.listed };
        let mut wrong: Vec<usize> =
            missing.iter().filter_map(|missing| read_without(missing, history)).collect();

        for denied in &self.denied.listed {
            wrong.extend(read_with(denied.element, denied.read, history));
            wrong.extend(add_of(denied.element, history));
        }
        for unexpected in &self.unexpected.listed {
            wrong.extend(read_with(unexpected.element, unexpected.read, history));
        }

        let mut seen = BTreeSet::new();
        wrong.retain(|operation| seen.insert(*operation));
        wrong
    }

    fn further_offending(&self, history: &[Invocation]) -> Vec<usize> {
        let is_wrong = |invocation: &Invocation| {
            invocation.is_final && as_read(invocation).is_some_and(|read| lacks_any(&read, &self.all_lost))
        };
        (0..history.len()).filter(|&index| is_wrong(&history[index])).collect()
    }

    fn questions(&self, history: &[Invocation]) -> Vec<Question> {
        let missed = self
            .lost
            .listed
            .iter()
            .filter_map(|missing| question(missing, history, &self.names))
            .take(QUESTIONS_MAX);
        let denied = self.denied.listed.first().and_then(|denied| {
            let read = read_with(denied.element, denied.read, history)?;
            Some(Question::Denied {
                write: add_of(denied.element, history)?,
                mark: Mark::value(&denied.element),
                read,
            })
        });
        missed.chain(denied).collect()
    }

    fn is_mere_lack(&self) -> bool {
        !is_complete(self) && self.unexpected.is_empty() && self.denied.is_empty()
    }

    fn details(&self) -> Vec<Detail> {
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
            Detail::new("lost_elements", "", missing_elements(&self.lost.listed)),
            Detail::new("stale_elements", "", missing_elements(&self.stale.listed)),
            Detail::new("stable_latencies_ms", "quantiles of ms until stable", latencies),
        ]
    }

    fn pictures(&self, history: &[Invocation]) -> Vec<Picture> {
        pictures::set::draw(self, history, &self.names).into_iter().collect()
    }

    fn summary(&self) -> Vec<String> {
        let Some(Quantiles { median, p99, max, .. }) = self.stable_latencies else { return Vec::new() };

        // Rounded seconds cannot be compared with the limits of the exercises.
        let [median, p99, max] =
            [median, p99, max].map(|span| format!("{} ms", with_decimals(millis(span), 1)));
        let lost = match self.lost.total {
            0 => String::new(),
            count => format!(", without {}", counted(count, "lost value")),
        };
        vec![format!(
            "stable latency{lost}: visible on all nodes after {median} median, {p99} p99, {max} max"
        )]
    }
}

/// Creates the question why a read does not show an element.
fn question(missing: &set_full::Missing, history: &[Invocation], names: &Names) -> Option<Question> {
    let element = missing.element;
    let write = add_of(element, history)?;
    let read = read_without(missing, history)?;
    Some(Question::Missed(Missed::new(write, names.value(element), Mark::value(&element), read)))
}

/// The index of the first add of an element.
fn add_of(element: i64, history: &[Invocation]) -> Option<usize> {
    history.iter().position(|Invocation { operation, .. }| {
        operation.f != "read" && operation.value.as_int() == Some(element)
    })
}

/// The index of the read that shows an element in its response at this place.
fn read_with(element: i64, response: Place, history: &[Invocation]) -> Option<usize> {
    WrongResponses::new(history)
        .take(response, |read| as_read(read).is_some_and(|read| read.elements.contains(&element)))
}

/// The index of the read that lacks an element. The elements of a recorded history can be names instead of numbers.
fn read_without(missing: &set_full::Missing, history: &[Invocation]) -> Option<usize> {
    let has_element = |shown: &Data| shown.as_ints().is_some_and(|shown| shown.contains(&missing.element));
    history.iter().position(|invocation| {
        invocation.operation.f == "read"
            && (invocation.node, invocation.interval.invoked) == (missing.from.node, missing.from.at)
            && invocation.answer().is_some_and(|shown| !has_element(shown))
    })
}

/// Whether a read lacks a lost element that was known before its invocation. `lost` is sorted.
fn lacks_any(read: &set_full::Read<'_>, lost: &[(i64, Instant)]) -> bool {
    let mut is_missing: Vec<_> = lost.iter().map(|&(_, known)| known < read.interval.invoked).collect();
    for shown in read.elements {
        if let Ok(index) = lost.binary_search_by_key(shown, |&(element, _)| element) {
            is_missing[index] = false;
        }
    }
    is_missing.contains(&true)
}

fn missing_elements(missing: &[set_full::Missing]) -> Vec<i64> {
    missing.iter().map(|missing| missing.element).collect()
}

/// Whether no element is missing.
fn is_complete(results: &set_full::SetFullResults) -> bool {
    results.lost.is_empty() && results.stale.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::Interval;
    use crate::workbench::history::Outcome;
    use crate::workbench::workload::GeneratorContext;

    #[test]
    fn elements_count_up_from_a_large_number() {
        let mut generator = generator("add", &Settings::default());
        let mut cx =
            GeneratorContext { rng: &mut fastrand::Rng::with_seed(1), now: Instant::START, process: 0 };
        let elements: Vec<_> = (0..100).filter_map(|_| generator.next(0, &mut cx).value.as_int()).collect();
        assert!(elements[0] >= 100_000 && elements[1] == elements[0] + 1, "{elements:?}");
    }

    #[test]
    fn a_read_that_takes_time_is_offending() {
        let invocation = |f, value, micros: [u64; 2]| {
            let [invoked, completed] = micros.map(Instant::from_micros);
            Invocation::new(Operation { f, value }, Interval { invoked, completed }, Outcome::Ok(Data::Null))
        };
        let history = [invocation("add", Data::Int(7), [0, 10]), invocation("read", Data::Null, [20, 30])];
        assert_eq!(check(&history, &Arc::default()).offending(&history), [1]);
    }

    #[test]
    fn a_read_lacks_only_elements_that_were_known_before_it() {
        let at = Instant::from_micros;
        let lost = [(7, at(10)), (8, at(20))];
        let interval = Interval { invoked: at(20), completed: at(30) };
        let lacks = |elements: &[i64]| lacks_any(&set_full::Read { node: 0, interval, elements }, &lost);
        assert!(lacks(&[]) && lacks(&[8, 8, 9]));
        assert!(!lacks(&[7]) && !lacks(&[9, 8, 7]));
    }
}
