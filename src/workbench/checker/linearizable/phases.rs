//! Searches the phases of a key one by one, so that a phase with too many orders hides no anomaly in a later one.
//!
//! A phase begins with a successful write that is concurrent with no other successful operation. After that write, the value
//! does not depend on the order of the earlier operations. Only the indeterminate ones can still take effect.

use super::operation::{Action, RegisterOperation};
use super::register::{SearchEnd, WrongOperation};
use super::rules::Rules;
use super::search::Search;
use crate::time::Instant;
use crate::workbench::checker::Completion;
use crate::workbench::checker::client_order::Ties;

/// Returns an operation that fits into no order of its phase. The phases share `steps`.
///
/// `None` proves nothing, because two phases can need the same indeterminate operation.
pub(super) fn wrong_operation(
    operations: &[&RegisterOperation],
    rules: Rules,
    steps: u64,
) -> Option<WrongOperation> {
    let with_result = |completion| {
        let mut selected = operations.to_vec();
        selected.retain(|operation| operation.completion == completion);
        selected.sort_by_key(|operation| operation.interval.invoked);
        selected
    };
    let (successful, indeterminate) = (with_result(Completion::Ok), with_result(Completion::Info));

    let mut bounds = starts(&successful, rules.ties);
    bounds.push(successful.len());
    bounds.windows(2).find_map(|bounds| {
        let phase = &successful[bounds[0]..bounds[1]];
        let end = phase.iter().map(|operation| operation.completed()).max()?;
        let open = &indeterminate[..indeterminate.partition_point(|other| other.interval.invoked <= end)];
        let share = steps / successful.len() as u64 * phase.len() as u64;
        let share = share.checked_sub(open.len() as u64)?;
        match Search::new(&[phase, open].concat(), rules, share).run() {
            SearchEnd::Stuck(wrong) => Some(wrong),
            SearchEnd::Linearizable | SearchEnd::LimitReached => None,
        }
    })
}

/// Returns the indices of the writes that begin a phase. The operations are in the order of their requests.
fn starts(successful: &[&RegisterOperation], ties: Ties) -> Vec<usize> {
    let mut starts = Vec::new();
    let (mut first, mut busy_until) = (0, Instant::START);
    for (index, operation) in successful.iter().enumerate() {
        busy_until = busy_until.max(operation.completed());
        if successful.get(index + 1).is_some_and(|next| next.interval.invoked <= busy_until) {
            continue;
        }

        let is_of_one_client =
            successful[first..index].iter().all(|other| other.process == operation.process);
        if first == index || (ties == Ties::Ordered && is_of_one_client) {
            starts.extend(
                (first..=index).filter(|&write| matches!(successful[write].action, Action::Write(_))),
            );
        }
        first = index + 1;
    }
    starts
}

#[cfg(test)]
mod tests {
    use fastrand::Rng;

    use super::*;
    use crate::workbench::checker::interval;

    fn random_history(rng: &mut Rng) -> Vec<RegisterOperation> {
        let mut history = Vec::new();
        for process in 0..rng.u64(1..=3) {
            let (mut now, count) = (rng.u64(..8), rng.u8(1..=4));
            for number in 1..=count {
                let [from, to] = [3, 2].map(|bound| {
                    now += rng.u64(..bound);
                    now
                });
                let action = match rng.u8(..6) {
                    0 => Action::Cas { from: rng.i64(0..2), to: rng.i64(0..2) },
                    1 | 2 => Action::Read(Some(rng.i64(0..2))),
                    _ => Action::Write(rng.i64(0..2)),
                };
                let completion =
                    if number == count && rng.bool() { Completion::Info } else { Completion::Ok };
                history.push(RegisterOperation {
                    key: 0,
                    process,
                    action,
                    interval: interval(from, to),
                    completion,
                });
            }
        }
        history
    }

    #[test]
    fn a_history_with_a_wrong_phase_has_no_order() {
        let mut rng = Rng::with_seed(1);
        let mut found = 0;
        for _ in 0..10_000 {
            let history = random_history(&mut rng);
            let operations = Vec::from_iter(&history);
            let rules =
                Rules { initial: None, ties: if rng.bool() { Ties::Ordered } else { Ties::Concurrent } };
            if wrong_operation(&operations, rules, 100_000).is_some() {
                assert_eq!(Search::new(&operations, rules, 100_000).has_order(), Some(false), "{history:?}");
                found += 1;
            }
        }
        assert!(found > 100, "{found}");
    }
}
