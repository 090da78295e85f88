//! Explains why a sum is incomplete: finds the adds that cannot have reached the node of the read.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::evidence::{Evidence, first, is_there, numbers};
use super::reason::Why;
use crate::time::Instant;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::text::format::{Seconds, counted, list};

pub(super) fn why(evidence: Evidence<'_>, read: usize, missing: i64, adds: &[(usize, i64)]) -> Option<Why> {
    if evidence.are_names_borrowed() {
        return None;
    }
    let of_read = evidence.operation(read)?;
    let node = of_read.node;
    // A message that arrives before the response can still change the response.
    let answered = of_read.interval.completed;
    let reaches = reaching(evidence, node, answered);
    let (mut sum, mut missed) = (0_i64, Vec::new());
    for &(place, delta) in adds {
        let add = evidence.operation(place)?;
        let arrived = evidence.asked(add)?.arrived;
        if reaches.get(&Address::Node(add.node)).is_none_or(|last| *last < arrived) {
            sum = sum.checked_add(delta)?;
            missed.push((arrived, add.node, place));
        }
    }
    let is_alone = reaches.len() == 1;
    let of_itself = || match evidence.killed(node, Instant::START, answered) {
        Some(window) => {
            format!(", from adds that n{node} itself acknowledged; it was killed at {}", Seconds(window.from))
        }
        None => format!(", from adds that n{node} itself acknowledged"),
    };
    let Some(&(since, ..)) = missed.iter().min() else {
        // Adds of other nodes can have reached the node, but the journal does not show which of them it included.
        let is_its_own = is_alone && missing > 0;
        let sentence =
            format!("no message of another node reached n{node}, so {missing} is missing{}", of_itself());
        return is_its_own.then(|| Why::new(sentence, &[], &[read]));
    };
    let nodes: BTreeSet<Address> = missed.iter().map(|of| Address::Node(of.1)).collect();
    let mut sentence = format!(
        "{} that {} acknowledged from {} on cannot have reached n{node}: no message that could include them arrived there \
         before the read",
        counted(missed.len(), "add"),
        list(&nodes),
        Seconds(since)
    );
    let mut proof = Vec::new();
    if let Some(last) = last_lost(evidence, node, &nodes, (since, answered)) {
        // Writing to a string cannot fail.
        let _ = write!(
            sentence,
            "; the last message sent was {} from {} at {}: {}",
            numbers(last).kind,
            last.src,
            Seconds(last.sent),
            evidence.fate(last)
        );
        proof.push(last);
    }
    let _ = match missing.checked_sub(sum)? {
        0 => write!(sentence, "; their sum, {sum}, is the missing amount"),
        rest if is_alone && rest > 0 => {
            write!(sentence, "; their sum is {sum}, and {rest} more is missing{}", of_itself())
        }
        _ => write!(sentence, "; their sum is {sum}, and {missing} is missing"),
    };
    let operations: Vec<usize> = [read].into_iter().chain(missed.iter().map(|of| of.2).take(3)).collect();
    Some(Why::new(sentence, &proof, &operations))
}

/// For each node and service, the last time at which it could send a value that reaches `node` before `by`.
fn reaching(evidence: Evidence<'_>, node: usize, by: Instant) -> BTreeMap<Address, Instant> {
    let mut last = BTreeMap::from([(Address::Node(node), by)]);
    // A node forwards a value after the message that brought it, so follow the messages back in time.
    let all: Vec<&Entry> = evidence.between_servers(Instant::START, by).collect();
    for entry in all.into_iter().rev() {
        if let Some(arrived) = first(entry)
            && last.get(&entry.dest).is_some_and(|last| arrived <= *last)
        {
            let sent = last.entry(entry.src).or_insert(entry.sent);
            *sent = entry.sent.max(*sent);
        }
    }
    last
}

/// Returns the last message from the nodes `from` to `node` that did not arrive before the time `by`.
fn last_lost<'a>(
    evidence: Evidence<'a>,
    node: usize,
    from: &BTreeSet<Address>,
    (since, by): (Instant, Instant),
) -> Option<&'a Entry> {
    let sent = evidence.between_servers(since, by);
    sent.filter(|entry| entry.dest.node() == Some(node) && from.contains(&entry.src))
        .filter(|entry| !is_there(entry, by))
        .last()
}
