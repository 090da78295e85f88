//! Checks the balances of a bank.

use std::collections::BTreeMap;

use super::results::{ObjectResults, Wrong};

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
