//! Histories of a store with snapshot isolation, with many concurrent writes that no read orders.

use fastrand::Rng;
use messenger::workbench::checker::models::Model;
use messenger::workbench::checker::{Completion, Verdict};

use super::simulated::{Op, Txn, check};

const MODELS: [Model; 2] = [Model::SnapshotIsolation, Model::StrongSnapshotIsolation];

const KEYS: usize = 10;

/// Returns transactions of which one commits at each moment. Each has a recent snapshot, and about 20 are open at a time.
fn history(seed: u64, count: u64) -> Vec<Txn> {
    let mut rng = Rng::with_seed(seed);
    // For each key: the moments and values of its commits.
    let mut commits: [Vec<(u64, i64)>; KEYS] = Default::default();
    let mut written = 0;
    let mut history = Vec::new();
    for (process, moment) in (100..100 + count).enumerate() {
        let snapshot = moment - rng.u64(1..8);
        let mut own = [None; KEYS];
        let mut ops = Vec::new();
        for _ in 0..rng.u8(1..=4) {
            let key = rng.usize(..KEYS);
            let name = key.try_into().unwrap();
            let visible = commits[key].partition_point(|&(at, _)| at <= snapshot);
            // The first commit of a key wins.
            if rng.bool() && visible == commits[key].len() {
                written += 1;
                own[key] = Some(written);
                ops.push(Op::Write(name, written));
            } else {
                let value = own[key].or_else(|| commits[key][..visible].last().map(|&(_, value)| value));
                ops.push(Op::Read(name, Some(Vec::from_iter(value))));
            }
        }
        for (commits, value) in commits.iter_mut().zip(own) {
            commits.extend(value.map(|value| (moment, value)));
        }

        let (invoked, completed) = (snapshot - rng.u64(..16), moment + rng.u64(..16));
        history.push(Txn { process, invoked, completed, completion: Completion::Ok, ops });
    }
    history
}

#[test]
fn a_correct_store_is_valid_at_each_length() {
    for (count, seeds) in [(25, 200), (500, 10), (10_000, 1)] {
        for seed in 0..seeds {
            let history = history(seed, count);
            for model in MODELS {
                let report = check(&history, false, model);
                assert_eq!(report.verdict, Verdict::Valid, "{count} transactions, seed {seed}, {model}");
            }
        }
    }
}

#[test]
fn snapshots_from_before_the_invocation_satisfy_the_weak_model() {
    for seed in 0..10 {
        let mut history = history(seed, 500);
        for (moment, txn) in (100..).zip(&mut history) {
            txn.invoked = txn.invoked.max(moment - 2);
        }
        assert_eq!(check(&history, false, Model::SnapshotIsolation).verdict, Verdict::Valid, "seed {seed}");
    }
}

#[test]
fn a_stale_read_after_a_long_history_violates_only_the_strong_model() {
    let mut history = history(1, 2_000);
    for (moment, op) in (3_000..).zip([Op::Write(0, -1), Op::Write(0, -2), Op::Read(0, Some(vec![-1]))]) {
        let (process, ops) = (history.len(), vec![op]);
        history.push(Txn { process, invoked: moment, completed: moment, completion: Completion::Ok, ops });
    }
    assert_eq!(MODELS.map(|model| check(&history, false, model).verdict), [Verdict::Valid, Verdict::Invalid]);
}
