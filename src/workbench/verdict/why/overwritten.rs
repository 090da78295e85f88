//! Finds a lost update of a sum in a key-value service: a node read a key, and then wrote over a newer value.

use std::collections::BTreeMap;

use super::evidence::Evidence;
use super::reason::{COMPARE_AND_SET, Why};
use super::service::{Effect, Exchange};
use crate::workbench::environment::journal::Address;
use crate::workbench::history::Invocation;

/// Maximum operations before a write that are searched for its add.
const OPERATIONS_MAX: usize = 1_000;

/// A write that ignores the value which it replaces.
struct LostUpdate<'a> {
    read: &'a Exchange<'a>,
    replaced: &'a Exchange<'a>,
    write: &'a Exchange<'a>,
}

/// Names the first lost update, if the stored sums differ from the acknowledged `adds` in the direction of `missing`.
pub(super) fn why(evidence: &Evidence<'_>, read: usize, missing: i64, adds: &[(usize, i64)]) -> Option<Why> {
    let mut by_key = BTreeMap::<_, Vec<_>>::new();
    for call in evidence.exchanges() {
        by_key.entry(call.place()).or_default().push(call);
    }
    let (sums, losses): (Vec<_>, Vec<_>) =
        by_key.values().filter_map(|calls| replay(evidence, calls)).unzip();

    let stored: i128 = sums.into_iter().map(i128::from).sum();
    let acknowledged: i128 = adds.iter().map(|&(_, delta)| i128::from(delta)).sum();
    if acknowledged.cmp(&stored) != missing.cmp(&0) {
        return None;
    }

    let LostUpdate { read: seen, replaced, write } =
        losses.into_iter().flatten().min_by_key(|loss| loss.write.response.id)?;
    let [written_at, replaced_at] = evidence.times([write.request.sent, replaced.request.sent]);
    let sentence = format!(
        "a lost update: {} read {} from key {} of {}, and wrote {} at {written_at} without compare-and-set; this replaced \
         {}, which {} sent at {replaced_at}",
        write.request.src,
        seen.value().map_or_else(|| "no value".to_owned(), |value| value.to_string()),
        write.key,
        write.request.dest,
        write.value()?,
        replaced.value()?,
        replaced.request.src,
    );
    Some(Why::new(sentence, &[write.request, replaced.request], &[read]).with_remedy(COMPARE_AND_SET))
}

/// Replays the calls for one key. Returns its last sum and its first lost update.
///
/// Returns `None` unless each write that changes the key is the result of a read plus the amount of an add.
fn replay<'a>(evidence: &Evidence<'_>, calls: &[&'a Exchange<'a>]) -> Option<(i64, Option<LostUpdate<'a>>)> {
    let (mut sum, mut last, mut first_loss) = (0_i64, None, None);
    let mut reads = Vec::new();
    for &call in calls {
        if call.effect == Effect::Read {
            reads.push((call, call.amount()?));
        }
        if !call.is_change() {
            continue;
        }

        let written = call.amount()?;
        let adds = open_adds(evidence, call);
        let is_sum = |base: i64, delta| base.checked_add(delta) == Some(written);
        if call.effect == Effect::Write {
            let base = adds.iter().find_map(|&(add, delta)| {
                let during_add =
                    reads.iter().rev().take_while(|(read, _)| read.response.sent >= add.interval.invoked);
                let mut own = during_add.filter(|(read, _)| read.request.src == call.request.src);
                own.find(|&&(read, seen)| read.response.has_arrived(call.request.sent) && is_sum(seen, delta))
            });
            let is_increment = adds.iter().any(|&(_, delta)| is_sum(sum, delta));
            match (base, last) {
                (None, _) if written != sum => return None,
                (Some(&(read, _)), Some(replaced)) if !is_increment => {
                    first_loss.get_or_insert(LostUpdate { read, replaced, write: call });
                }
                _ => {}
            }
        }
        (sum, last) = (written, Some(call));
    }
    Some((sum, first_loss))
}

/// The adds that were open at a node when it sent a write, each with its amount.
fn open_adds<'a>(evidence: &Evidence<'a>, write: &Exchange<'_>) -> Vec<(&'a Invocation, i64)> {
    let (history, sent) = (evidence.world.history(), write.request.sent);
    let invoked = &history[..history.partition_point(|operation| operation.interval.invoked <= sent)];
    let is_open =
        |add: &&Invocation| Address::Node(add.node) == write.request.src && sent <= add.interval.completed;
    let open = invoked.iter().rev().take(OPERATIONS_MAX).filter(is_open);
    open.filter_map(|add| Some((add, add.operation.value.as_int()?))).collect()
}
