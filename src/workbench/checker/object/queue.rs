//! Checks a queue that returns its elements in any order.

use std::collections::BTreeMap;

use super::results::{ObjectResults, Wrong};
use crate::workbench::checker::{Completion, Interval};

/// An element that was put into a queue.
#[derive(Clone, Debug)]
pub struct Enqueue {
    /// The element.
    pub element: String,
    /// The time from the request to the response.
    pub interval: Interval,
    /// Whether the element was added to the queue.
    pub completion: Completion,
}

/// An attempt to take elements out of a queue.
#[derive(Clone, Debug)]
pub struct Dequeue {
    /// The place of the operation in the history.
    pub operation: usize,
    /// The elements that the operation returned.
    pub elements: Vec<String>,
    /// Whether the queue was empty before or after the operation.
    pub is_empty: bool,
    /// The time from the request to the response.
    pub interval: Interval,
    /// The result. An indeterminate dequeue can have taken an element.
    pub completion: Completion,
}

/// Checks that each acknowledged element is dequeued once, in any order, and that each dequeued element was enqueued.
///
/// An element that was never dequeued is lost if a later dequeue found the queue empty, unless an indeterminate dequeue can
/// have returned this element.
pub fn check_queue(enqueues: &[Enqueue], dequeues: &[Dequeue]) -> ObjectResults {
    // For each element: its enqueues, and the number of its dequeues.
    let mut elements = BTreeMap::<&str, (Vec<&Enqueue>, usize)>::new();
    for enqueue in enqueues.iter().filter(|enqueue| enqueue.completion != Completion::Fail) {
        elements.entry(&enqueue.element).or_default().0.push(enqueue);
    }
    let mut wrong = Vec::new();
    for dequeue in dequeues {
        for element in &dequeue.elements {
            let (sources, count) = elements.entry(element).or_default();
            *count += 1;
            let (anomaly, text) = if sources.iter().all(|of| of.interval.invoked > dequeue.interval.completed)
            {
                ("unexpected-element", format!("{element} was dequeued, but not enqueued before"))
            } else if *count > sources.len() {
                let text =
                    format!("{element} was dequeued {count} times, but enqueued {} times", sources.len());
                ("duplicate-element", text)
            } else {
                continue;
            };
            wrong.push(Wrong { operation: dequeue.operation, anomaly, text });
        }
    }
    let last_empty = dequeues.iter().filter(|of| of.is_empty).max_by_key(|of| of.interval.invoked);
    let left = elements.into_values().flat_map(|(sources, count)| {
        sources.into_iter().filter(|of| of.completion == Completion::Ok).skip(count)
    });
    let (lost, left): (Vec<_>, Vec<_>) = left.partition(|enqueue| {
        last_empty.is_some_and(|empty| enqueue.interval.completed < empty.interval.invoked)
    });
    let open = dequeues.iter().filter(|of| of.completion == Completion::Info).count();
    if let Some(empty) = last_empty.filter(|_| lost.len() > open) {
        wrong.extend(lost.iter().map(|Enqueue { element, .. }| Wrong {
            operation: empty.operation,
            anomaly: "lost-element",
            text: format!("{element} was acknowledged and never dequeued, but the queue is empty"),
        }));
    }
    let doubt = (!left.is_empty()).then(|| {
        format!("{} acknowledged elements were never dequeued, and can still be in the queue", left.len())
    });
    ObjectResults::of(enqueues.len() + dequeues.len(), wrong, doubt)
}
