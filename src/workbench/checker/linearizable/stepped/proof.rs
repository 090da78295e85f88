//! Selects the operations that show a reader why one operation fits no order.

use std::collections::HashSet;

use super::complete::{DeadEnd, Link, search};
use super::steps::{Operation, State, Stepped, Steps};

/// Minimum changes of the state that are listed, and maximum listed operations.
const CHANGES_MIN: usize = 3;
const LISTED_MAX: usize = 16;

/// Maximum operations at the end of an order among which needless reads are sought.
const EXAMINED_MAX: usize = 64;

/// Maximum steps of each search that checks a selection.
const TRIES_MAX: u64 = 100_000;

/// The first operation that fits no order, and the end of one of the longest orders before it.
pub(crate) struct Stuck {
    pub(crate) wrong: Judged,
    /// The newest first: the last changes of the state, and the reads without which the wrong operation would fit.
    pub(crate) listed: Vec<Judged>,
    /// The number of operations in the order before the listed ones.
    pub(crate) earlier: usize,
    /// The other indeterminate operations that began before the wrong one ended, the newest first.
    pub(crate) indeterminate: Vec<usize>,
}

/// An operation in a state, with the result of the function.
pub(crate) struct Judged {
    pub(crate) operation: usize,
    pub(crate) state: State,
    pub(crate) result: Stepped,
}

impl Stuck {
    pub(super) fn of(dead_end: &DeadEnd, operations: &[Operation], steps: &mut Steps<'_>) -> Self {
        let DeadEnd { operation: wrong, ref order } = *dead_end;
        // Only the wrong operation and those before it in the order have to fit.
        let mut is_ordered = HashSet::from([wrong.index]);
        is_ordered.extend(order.iter().map(|link| link.operation.index));
        let relevant: Vec<_> = operations
            .iter()
            .filter(|other| other.interval.invoked <= wrong.interval.completed)
            .map(|&other| Operation {
                is_indeterminate: other.is_indeterminate || !is_ordered.contains(&other.index),
                ..other
            })
            .collect();

        let needless = needless_reads(order, &relevant, steps);
        let examined = order.len().saturating_sub(EXAMINED_MAX);
        let kept = order.iter().enumerate().filter(|&(position, link)| {
            link.before != link.after || (position >= examined && !needless.contains(&link.operation.index))
        });
        let (positions, links): (Vec<usize>, Vec<Link>) =
            kept.map(|(position, link)| (position, *link)).unzip();
        let start = start_of_list(&links, wrong, steps);

        let judged = |operation: Operation, state| {
            let result = steps.known(operation.index, state).expect("the search has tried this step").clone();
            Judged { operation: operation.index, state, result }
        };
        let listed: Vec<_> =
            links[start..].iter().rev().map(|link| judged(link.operation, link.before)).collect();
        let indeterminate = operations.iter().rev().filter(|other| {
            other.is_indeterminate
                && other.interval.invoked <= wrong.interval.completed
                && listed.iter().all(|listed| listed.operation != other.index)
        });
        Self {
            wrong: judged(wrong, order.last().map_or(0, |last| last.after)),
            earlier: if start == 0 { 0 } else { positions[start] },
            indeterminate: indeterminate.map(|other| other.index).collect(),
            listed,
        }
    }
}

/// Returns the operations at the end of an order that keep the state, and without which there is still no order.
fn needless_reads(order: &[Link], relevant: &[Operation], steps: &mut Steps<'_>) -> Vec<usize> {
    let examined = &order[order.len().saturating_sub(EXAMINED_MAX)..];
    let reads = examined.iter().filter(|link| link.before == link.after).map(|link| link.operation.index);
    let mut fails_without = |removed: &[usize]| {
        let rest: Vec<_> = relevant.iter().copied().filter(|other| !removed.contains(&other.index)).collect();
        search(&rest, steps, TRIES_MAX).0 == Some(false)
    };

    let all: Vec<_> = reads.collect();
    if all.is_empty() || fails_without(&all) {
        return all;
    }
    let mut needless = Vec::new();
    for read in all {
        needless.push(read);
        if !fails_without(&needless) {
            needless.pop();
        }
    }
    needless
}

/// Returns the position of the first listed operation.
///
/// The list must not be a legal history by itself, and no earlier operation may overlap with it.
fn start_of_list(links: &[Link], wrong: Operation, steps: &mut Steps<'_>) -> usize {
    let earliest = links.len().saturating_sub(LISTED_MAX);
    let mut is_proof = |start: usize| {
        let (earlier, listed) = links.split_at(start);
        let operations: Vec<_> = listed.iter().map(|link| link.operation).chain([wrong]).collect();
        let overlaps = |other: Operation| {
            !other.is_indeterminate
                && operations.iter().any(|listed| listed.interval.invoked <= other.interval.completed)
        };
        listed.iter().filter(|link| link.before != link.after).count() >= CHANGES_MIN
            && !earlier.iter().any(|link| overlaps(link.operation))
            && search(&operations, steps, TRIES_MAX).0 != Some(true)
    };
    (earliest..links.len()).rev().find(|&start| is_proof(start)).unwrap_or(earliest)
}
