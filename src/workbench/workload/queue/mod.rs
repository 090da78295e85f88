//! `queue`: elements that are taken once, in any order.

mod timeouts;

use std::collections::BTreeMap;
use std::sync::Arc;

use self::timeouts::{Effect, Timeouts};
use super::contract::{CompletedTest, FinalStep, Finding, Generator, GeneratorContext, Workload};
use super::properties::{Form, Properties};
use super::rpc::Shape::{Integer, Nullable};
use super::rpc::{Field, Rpc};
use crate::time::Duration;
use crate::workbench::checker::Completion;
use crate::workbench::checker::object::{self, Dequeue, Enqueue};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{ErrorKind, Invocation, Names, Operation, Outcome};

static ENQUEUE: Rpc = Rpc::new("enqueue", "enqueue_ok", "Adds an element to the queue").takes(&[Field::new(
    "element",
    Integer,
    "the element, which is unique",
    "7",
)]);

static DEQUEUE: Rpc = Rpc::new(
    "dequeue",
    "dequeue_ok",
    "Removes an element from the queue and returns it; no other request gets this element",
)
.returns(&[Field::new("element", Nullable(&Integer), "the element; null if the queue is empty", "7")]);

/// The operation that takes all elements, in histories of Jepsen.
const DRAIN: &str = "drain";

/// The results with which clients of Jepsen report an empty queue.
const EMPTY_WORDS: [&str; 2] = ["empty", "exhausted"];

/// See the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct Queue;

impl Workload for Queue {
    fn name(&self) -> &'static str {
        "queue"
    }

    fn about(&self) -> &'static str {
        "A queue that returns each element once"
    }

    fn properties(&self) -> Properties {
        Properties { form: Form::Queues, ..Properties::default() }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&ENQUEUE, &DEQUEUE]
    }

    fn operations(&self) -> Vec<&'static str> {
        vec![ENQUEUE.request, DEQUEUE.request, DRAIN]
    }

    fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
        Box::new(Elements { next: 0, is_done: vec![false; settings.workers] })
    }

    fn writes_once(&self, f: &str) -> bool {
        f == ENQUEUE.request
    }

    /// Long enough to dequeue all remaining elements.
    fn final_phase(&self) -> Option<Duration> {
        Some(Duration::from_secs(60))
    }

    fn import(&self, _: &str, value: Data, _: &[(Box<str>, Data)]) -> Data {
        // The checker compares the texts of elements.
        value.with_sorted_maps()
    }

    fn misfit(&self, operation: &Operation, result: Option<&Data>) -> Option<&'static str> {
        match (operation.f, result) {
            ("enqueue", _) if operation.value == Data::Null => {
                Some("the value to be the element that is added")
            }
            (DRAIN, Some(Data::Null)) => None,
            (DRAIN, Some(result)) if result.item_count().is_none() && !is_empty_word(result) => {
                Some("the value of a drain to be the list of elements that it took")
            }
            _ => None,
        }
    }

    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
        self.check_with_names(history, settings, &Arc::default())
    }

    fn check_with_names(&self, history: &[Invocation], _: &Settings, names: &Arc<Names>) -> Box<dyn Finding> {
        check(history, names, |_| None)
    }

    #[expect(private_interfaces, reason = "see the trait")]
    fn check_test(&self, test: &CompletedTest<'_>) -> Box<dyn Finding> {
        let timeouts = Timeouts::new(test);
        check(test.history, test.names, |dequeue| timeouts.effect(dequeue))
    }
}

fn is_empty_word(result: &Data) -> bool {
    result.as_text().is_some_and(|text| EMPTY_WORDS.contains(&text))
}

/// Checks a history. `proven_effect` returns the effect of an indeterminate dequeue, if it is known.
fn check(
    history: &[Invocation],
    names: &Names,
    proven_effect: impl Fn(&Invocation) -> Option<Effect>,
) -> Box<dyn Finding> {
    let is_enqueue = |invocation: &Invocation| invocation.operation.f == ENQUEUE.request;
    let enqueue_indices: Vec<_> = (0..history.len()).filter(|&index| is_enqueue(&history[index])).collect();
    let enqueues: Vec<_> = enqueue_indices.iter().map(|&index| enqueue(&history[index], names)).collect();

    // A word that a client enqueued is an element.
    let mut empty_words = EMPTY_WORDS.map(|word| Data::from(word).to_string()).to_vec();
    empty_words.retain(|word| enqueues.iter().all(|enqueue| enqueue.element != *word));

    let mut dequeues = Vec::new();
    for (index, invocation) in history.iter().enumerate().filter(|(_, invocation)| !is_enqueue(invocation)) {
        let mut dequeue = dequeue(index, invocation, names);
        if matches!(&dequeue.elements[..], [word] if empty_words.contains(word)) {
            dequeue.elements.clear();
            dequeue.is_empty = true;
        }
        if let Some(effect) = proven_effect(invocation) {
            resolve(&mut dequeue, effect);
        }
        dequeues.push(dequeue);
    }

    remove_recorded_parts(&mut dequeues, history);

    let first_drain = dequeues
        .iter()
        .filter(|drain| history[drain.operation].operation.f == DRAIN && drain.completion == Completion::Info)
        .map(|drain| drain.interval.invoked)
        .min();
    let clients = object::Clients { history, enqueues: &enqueue_indices };
    Box::new(object::check_queue(&enqueues, &dequeues, first_drain, clients).located(history, names))
}

/// Removes from each drain the effects of the dequeues that it has recorded.
fn remove_recorded_parts(dequeues: &mut [Dequeue], history: &[Invocation]) {
    let mut last_drains = BTreeMap::new();
    // For each drain with parts, how often they have returned each element.
    let mut recorded = BTreeMap::<usize, BTreeMap<String, usize>>::new();
    for (index, dequeue) in dequeues.iter().enumerate() {
        let Invocation { operation, process, .. } = &history[dequeue.operation];
        if operation.f == DRAIN {
            last_drains.insert(process, index);
        } else if let Some(&drain) = last_drains.get(process)
            && dequeue.interval.invoked < dequeues[drain].interval.completed
        {
            let counts = recorded.entry(drain).or_default();
            for element in &dequeue.elements {
                *counts.entry(element.clone()).or_default() += 1;
            }
        }
    }

    for (index, mut counts) in recorded {
        let drain = &mut dequeues[index];
        drain.elements.retain(|element| {
            let Some(count) = counts.get_mut(element).filter(|count| **count > 0) else { return true };
            *count -= 1;
            false
        });
        if drain.completion == Completion::Info {
            drain.completion = Completion::Fail;
        }
    }
}

fn enqueue(invocation: &Invocation, names: &Names) -> Enqueue {
    Enqueue {
        element: names.data(&invocation.operation.value).to_string(),
        interval: invocation.interval,
        completion: invocation.outcome.completion(),
    }
}

/// Converts the dequeue or drain at this index of the history.
fn dequeue(index: usize, invocation: &Invocation, names: &Names) -> Dequeue {
    let is_drain = invocation.operation.f == DRAIN;
    let elements = match invocation.answer() {
        Some(list) if is_drain => list.items().map(|element| names.data(&element).to_string()).collect(),
        Some(Data::Null) | None => Vec::new(),
        Some(element) => vec![names.data(element).to_string()],
    };
    let is_empty = match &invocation.outcome {
        Outcome::Ok(result) => is_drain || *result == Data::Null,
        Outcome::Fail(_) => invocation.error == Some(ErrorKind::QueueEmpty),
        Outcome::Info(_) | Outcome::Silence { .. } => false,
    };

    Dequeue {
        operation: index,
        elements,
        is_empty,
        interval: invocation.interval,
        completion: invocation.outcome.completion(),
    }
}

/// Gives an indeterminate dequeue its result.
fn resolve(dequeue: &mut Dequeue, effect: Effect) {
    match effect {
        Effect::TookNothing => dequeue.completion = Completion::Fail,
        Effect::Took { element, at } => {
            dequeue.elements = vec![element.to_string()];
            dequeue.interval.completed = at;
            dequeue.completion = Completion::Ok;
        }
    }
}

/// Generates as many enqueues as dequeues. In the final phase, each worker dequeues until the queue is empty.
#[derive(Debug)]
struct Elements {
    next: i64,
    /// For each worker, whether a dequeue of the final phase returned no element.
    is_done: Vec<bool>,
}

impl Generator for Elements {
    fn next(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        if cx.rng.bool() {
            return self.probe(worker, cx);
        }

        let element = self.next;
        self.next += 1;
        Operation::new("enqueue", element)
    }

    fn completed(&mut self, worker: usize, invocation: &Invocation) {
        self.is_done[worker] = invocation.is_final && matches!(invocation.answer(), None | Some(Data::Null));
    }

    fn final_step(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> FinalStep {
        if self.is_done[worker] { FinalStep::Done } else { FinalStep::Do(self.probe(worker, cx)) }
    }

    fn probe(&mut self, _: usize, _: &mut GeneratorContext<'_>) -> Operation {
        Operation::new("dequeue", Data::Null)
    }
}
