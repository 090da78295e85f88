//! Selects the operations that show a reader why one operation fits no order.

use std::collections::HashSet;

use super::complete::{DeadEnd, Limits, Link, search};
use super::steps::{Operation, State, Stepped, Steps};

/// Minimum changes of the state that are listed, and maximum listed operations.
const CHANGES_MIN: usize = 3;
const LISTED_MAX: usize = 16;

/// Maximum searches that select the reads, and maximum steps of each search that checks a selection.
const SEARCHES_MAX: usize = 64;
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

impl Judged {
    /// Returns the wrong operation of a dead end.
    pub(super) fn of(DeadEnd { operation, order }: &DeadEnd, steps: &Steps<'_>) -> Self {
        Self::known(*operation, order.last().map_or(0, |last| last.after), steps)
    }

    fn known(operation: Operation, state: State, steps: &Steps<'_>) -> Self {
        let result = steps.known(operation.index, state).expect("the search has tried this step").clone();
        Self { operation: operation.index, state, result }
    }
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
        let kept = order.iter().enumerate().filter(|(_, link)| !needless.contains(&link.operation.index));
        let (positions, links): (Vec<usize>, Vec<Link>) =
            kept.map(|(position, link)| (position, *link)).unzip();
        let mut indeterminate = operations.to_vec();
        indeterminate
            .retain(|other| other.is_indeterminate && other.interval.invoked <= wrong.interval.completed);
        let start = start_of_list(&links, wrong, &indeterminate, steps);

        let listed: Vec<_> = links[start..]
            .iter()
            .rev()
            .map(|link| Judged::known(link.operation, link.before, steps))
            .collect();
        indeterminate.retain(|other| listed.iter().all(|listed| listed.operation != other.index));
        Self {
            wrong: Judged::of(dead_end, steps),
            earlier: if start == 0 { 0 } else { positions[start] },
            indeterminate: indeterminate.iter().rev().map(|other| other.index).collect(),
            listed,
        }
    }
}

/// Returns the operations of an order that keep the state, and without which no order is found either.
///
/// It tries to remove all of them, then each half, and so on. At a limit a read goes, so that the changes stay in the list.
fn needless_reads(order: &[Link], relevant: &[Operation], steps: &mut Steps<'_>) -> HashSet<usize> {
    let reads: Vec<_> =
        order.iter().filter(|link| link.before == link.after).map(|link| link.operation.index).collect();
    let (mut needless, mut parts, mut searches) = (HashSet::new(), vec![&reads[..]], 0);
    while let Some(part) = parts.pop() {
        needless.extend(part);
        if part.is_empty() || searches == SEARCHES_MAX {
            continue;
        }

        searches += 1;
        let rest: Vec<_> =
            relevant.iter().copied().filter(|other| !needless.contains(&other.index)).collect();
        if search(&rest, steps, Limits::of_tries(TRIES_MAX)).0 == Ok(true) {
            for read in part {
                needless.remove(read);
            }
            // The older half goes first, because a newer read is nearer to the wrong operation.
            if let (older @ [_, ..], newer) = part.split_at(part.len() / 2) {
                parts.extend([newer, older]);
            }
        }
    }
    needless
}

/// Returns the position of the first listed operation.
///
/// The list must not be a legal history, with or without the `indeterminate` operations. No earlier operation may overlap with it.
/// A search that reaches its limit counts as a proof, so a smaller one without those operations has to agree.
fn start_of_list(
    links: &[Link],
    wrong: Operation,
    indeterminate: &[Operation],
    steps: &mut Steps<'_>,
) -> usize {
    let earliest = links.len().saturating_sub(LISTED_MAX);
    let mut is_proof = |start: usize| {
        let (earlier, listed) = links.split_at(start);
        let operations: Vec<_> = listed.iter().map(|link| link.operation).chain([wrong]).collect();
        let overlaps = |other: Operation| {
            !other.is_indeterminate
                && operations.iter().any(|listed| listed.interval.invoked <= other.interval.completed)
        };
        let unlisted =
            indeterminate.iter().filter(|other| operations.iter().all(|own| own.index != other.index));
        let all: Vec<_> = operations.iter().chain(unlisted).copied().collect();
        listed.iter().filter(|link| link.before != link.after).count() >= CHANGES_MIN
            && !earlier.iter().any(|link| overlaps(link.operation))
            && search(&operations, steps, Limits::of_tries(TRIES_MAX)).0 != Ok(true)
            && search(&all, steps, Limits::of_tries(TRIES_MAX)).0 != Ok(true)
    };
    (earliest..links.len()).rev().find(|&start| is_proof(start)).unwrap_or(earliest)
}
