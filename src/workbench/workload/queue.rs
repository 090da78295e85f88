//! `queue`: elements that are taken once, in any order.

use super::contract::{FinalStep, Finding, Generator, GeneratorContext, Workload};
use super::rpc::Shape::{Integer, Nullable};
use super::rpc::{Field, Rpc};
use crate::time::Duration;
use crate::workbench::checker::object::{self, Dequeue, Enqueue};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{ErrorKind, Invocation, Operation, Outcome};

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

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&ENQUEUE, &DEQUEUE]
    }

    fn operations(&self) -> Vec<&'static str> {
        vec![ENQUEUE.request, DEQUEUE.request, DRAIN]
    }

    fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
        Box::new(Elements { next: 0, is_empty: vec![false; settings.workers] })
    }

    fn writes_once(&self, f: &str) -> bool {
        f == ENQUEUE.request
    }

    /// Long enough to dequeue all remaining elements.
    fn final_phase(&self) -> Option<Duration> {
        Some(Duration::from_secs(60))
    }

    fn misfit(&self, operation: &Operation, answer: Option<&Data>) -> Option<&'static str> {
        match (operation.f, answer) {
            ("enqueue", _) if operation.value == Data::Null => {
                Some("the value to be the element that is added")
            }
            (DRAIN, Some(answer)) if answer.item_count().is_none() => {
                Some("the value of a drain to be the list of elements that it took")
            }
            _ => None,
        }
    }

    fn check(&self, history: &[Invocation], _: &Settings) -> Box<dyn Finding> {
        let (mut enqueues, mut dequeues) = (Vec::new(), Vec::new());
        for (operation, of) in history.iter().enumerate() {
            let (interval, completion) = (of.interval, of.outcome.completion());
            if of.operation.f == ENQUEUE.request {
                enqueues.push(Enqueue { element: of.operation.value.to_string(), interval, completion });
                continue;
            }
            let is_drain = of.operation.f == DRAIN;
            let (elements, is_empty) = match (&of.outcome, of.answer()) {
                (_, Some(taken)) if is_drain => {
                    (taken.items().map(|element| element.to_string()).collect(), true)
                }
                (_, Some(Data::Null)) => (Vec::new(), true),
                (_, Some(taken)) => (vec![taken.to_string()], false),
                (Outcome::Fail(_), _) => (Vec::new(), of.error == Some(ErrorKind::QueueEmpty)),
                _ => (Vec::new(), false),
            };
            dequeues.push(Dequeue { operation, elements, is_empty, interval, completion });
        }
        Box::new(object::check_queue(&enqueues, &dequeues))
    }
}

/// Generates as many enqueues as dequeues. In the final phase, each worker dequeues until the queue is empty.
#[derive(Debug)]
struct Elements {
    next: i64,
    is_empty: Vec<bool>,
}

impl Generator for Elements {
    fn next(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        if cx.rng.bool() {
            return self.probe(worker, cx);
        }
        self.next += 1;
        Operation::new("enqueue", self.next - 1)
    }

    fn completed(&mut self, worker: usize, invocation: &Invocation) {
        self.is_empty[worker] = invocation.is_final && matches!(invocation.answer(), None | Some(Data::Null));
    }

    fn final_step(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> FinalStep {
        if self.is_empty[worker] { FinalStep::Done } else { FinalStep::Do(self.probe(worker, cx)) }
    }

    fn probe(&mut self, _: usize, _: &mut GeneratorContext<'_>) -> Operation {
        Operation::new("dequeue", Data::Null)
    }
}
