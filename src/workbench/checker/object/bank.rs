//! Checks the balances of a bank.

use std::collections::BTreeMap;

use super::results::{ObjectResults, Wrong};

/// A read of all balances: the index of the read in the history, then each account with its balance.
pub type Balances = (usize, Vec<(String, Option<i64>)>);

/// Checks that all reads have the same total, and that no balance is negative. If `total` is not given, the most frequent total
/// is expected.
pub fn check_bank(reads: &[Balances], total: Option<i128>) -> ObjectResults {
    let total = total.unwrap_or_else(|| most_frequent_total(reads));
    let wrong = reads.iter().filter_map(|read| check_read(read, total));
    ObjectResults::new(reads.len(), wrong, None)
}

/// Returns the first anomaly of a read, if it has one.
fn check_read((operation, balances): &Balances, expected_total: i128) -> Option<Wrong> {
    let wrong = |anomaly, text| Some(Wrong { operation: *operation, anomaly, text });
    if balances.is_empty() {
        return wrong("missing-balance", "a read returned no account".to_owned());
    }

    for (account, balance) in balances {
        let Some(balance) = *balance else {
            return wrong("missing-balance", format!("account {account} has no balance"));
        };
        if balance < 0 {
            return wrong("negative-balance", format!("account {account} has {balance}"));
        }
    }

    let total = sum(balances);
    if total != expected_total {
        let text = format!("a read returned balances with a total of {total}, expected {expected_total}");
        return wrong("wrong-total", text);
    }
    None
}

/// Returns the total that most reads have. Of equally frequent totals, it returns the greatest.
fn most_frequent_total(reads: &[Balances]) -> i128 {
    let mut counts = BTreeMap::<i128, usize>::new();
    for (_, balances) in reads {
        *counts.entry(sum(balances)).or_default() += 1;
    }
    counts.into_iter().max_by_key(|&(_, count)| count).map_or(0, |(total, _)| total)
}

fn sum(balances: &[(String, Option<i64>)]) -> i128 {
    balances.iter().filter_map(|&(_, balance)| balance).map(i128::from).sum()
}
