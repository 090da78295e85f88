//! Checks all reads of a counter.

use std::iter;

use super::results::{ObjectResults, Wrong};
use crate::workbench::checker::counter::{self, Add};
use crate::workbench::checker::{Completion, Interval};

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
