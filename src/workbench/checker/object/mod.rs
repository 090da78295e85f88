//! Checks objects that all clients share: a bank, a queue, and a counter. For the counter, all reads are checked.
//!
//! Each check takes operations and returns the wrong operations with their places in the history.

use std::collections::BTreeMap;
use std::iter;

use super::counter::{self, Add};
use super::{Completion, Findings, Interval, Verdict};

/// An operation that is impossible for a correct object.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Wrong {
    /// The place of the operation in the history.
    pub operation: usize,
    /// The name of the anomaly.
    pub anomaly: &'static str,
    /// A description of what is wrong.
    pub text: String,
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ObjectResults {
    /// Invalid if an operation is wrong. Unknown if the history is not sufficient for a verdict.
    pub verdict: Verdict,
    /// Number of operations that were checked.
    pub checked: usize,
    /// The wrong operations.
    pub wrong: Findings<Wrong>,
    /// The reason why the verdict is unknown.
    pub doubt: Option<String>,
}

impl ObjectResults {
    fn of(checked: usize, wrong: impl IntoIterator<Item = Wrong>, doubt: Option<String>) -> Self {
        let wrong: Findings<_> = wrong.into_iter().collect();
        let doubt =
            doubt.or_else(|| (checked == 0).then(|| "no read succeeded, so nothing was checked".to_owned()));
        Self { verdict: Verdict::of(!wrong.is_empty(), doubt.is_some()), checked, wrong, doubt }
    }

    /// Explains why the verdict is not valid.
    pub fn explain(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        self.wrong.explain(&mut sentences, |wrong| format!("{}: {}", wrong.anomaly, wrong.text));
        sentences.extend(self.doubt.clone());
        sentences
    }
}

/// A read of all balances: the place of the read in the history, then each account with its balance.
pub type Balances = (usize, Vec<(String, Option<i64>)>);

/// Checks that all reads have the same total, and that no balance is negative. If `total` is not given, the most frequent total
/// is expected.
pub fn check_bank(reads: &[Balances], total: Option<i128>) -> ObjectResults {
    let sum = |balances: &[(String, Option<i64>)]| -> i128 {
        balances.iter().filter_map(|&(_, balance)| balance).map(i128::from).sum()
    };
    let mut totals = BTreeMap::<i128, usize>::new();
    for (_, balances) in reads {
        *totals.entry(sum(balances)).or_default() += 1;
    }
    let total = total.or_else(|| Some(*totals.iter().max_by_key(|&(_, count)| count)?.0)).unwrap_or_default();
    let wrong = reads.iter().filter_map(|(operation, balances)| {
        let is_wrong = |(_, balance): &&(String, Option<i64>)| balance.is_none_or(|balance| balance < 0);
        let (anomaly, text) = match (balances.iter().find(is_wrong), sum(balances)) {
            (Some((account, Some(balance))), _) => {
                ("negative-balance", format!("account {account} has {balance}"))
            }
            (Some((account, None)), _) => ("missing-balance", format!("account {account} has no balance")),
            (None, _) if balances.is_empty() => ("missing-balance", "a read returned no account".to_owned()),
            (None, found) if found != total => {
                ("wrong-total", format!("a read returned balances with a total of {found}, expected {total}"))
            }
            _ => return None,
        };
        Some(Wrong { operation: *operation, anomaly, text })
    });
    ObjectResults::of(reads.len(), wrong, None)
}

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

/// A read of a counter: its place in the history, its times and its value.
pub type CounterRead = (usize, Interval, i64);

/// Checks that each read returns a possible sum. The sum includes all adds that completed before the read was invoked. It can
/// include adds that were invoked before the read completed.
pub fn check_counter(adds: &[(Interval, Add)], reads: &[CounterRead]) -> ObjectResults {
    // Maximum number of open adds for an exact check. Above it, only the least and the greatest sum are compared.
    const EXACT: usize = 64;

    let mut adds: Vec<_> = adds.iter().filter(|(_, add)| add.completion != Completion::Fail).collect();
    adds.sort_by_cached_key(|(interval, _)| interval.invoked);
    let mut adds = adds.into_iter().peekable();
    let mut reads: Vec<&CounterRead> = reads.iter().collect();
    reads.sort_by_cached_key(|(_, interval, _)| interval.invoked);
    // The sum of the adds that completed before the read, and the adds that are still open.
    let (mut sum, mut open) = (0_i128, Vec::new());
    let mut wrong = Vec::new();
    for &&(operation, interval, value) in &reads {
        open.extend(iter::from_fn(|| adds.next_if(|(of, _)| of.invoked <= interval.completed)));
        open.retain(|(of, add)| {
            let is_done = add.completion == Completion::Ok && of.completed < interval.invoked;
            sum += if is_done { i128::from(add.delta) } else { 0 };
            !is_done
        });
        let may = open.iter().filter(|(of, add)| of.invoked <= interval.completed && add.delta != 0);
        let may: Vec<Add> = may.map(|(_, add)| Add { completion: Completion::Info, ..*add }).collect();
        let bound =
            |of: fn(i64, i64) -> i64| sum + may.iter().map(|add| i128::from(of(add.delta, 0))).sum::<i128>();
        let (least, greatest) = (bound(i64::min), bound(i64::max));
        let is_sum = || {
            let difference = i64::try_from(i128::from(value) - sum);
            counter::acceptable(&may).is_none_or(|ranges| {
                difference.is_ok_and(|difference| ranges.iter().any(|range| range.contains(&difference)))
            })
        };
        if !(least..=greatest).contains(&i128::from(value)) || may.len() <= EXACT && !is_sum() {
            let expected =
                if least == greatest { least.to_string() } else { format!("{least} to {greatest}") };
            let text = format!("a read returned {value}, expected {expected}");
            wrong.push(Wrong { operation, anomaly: "wrong-value", text });
        }
    }
    wrong.sort_by_cached_key(|wrong| wrong.operation);
    ObjectResults::of(reads.len(), wrong, None)
}

#[cfg(test)]
mod tests;
