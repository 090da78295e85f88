//! Compares the checkers of transactions with the definitions of the models (Adya 1999), by brute force.
//!
//! An execution is a choice of the indeterminate transactions that committed, and an order of the writes of each key. A
//! history satisfies a model if one execution has no cycle and no read that the model forbids.

use std::collections::{BTreeMap, HashSet};
use std::ops::RangeInclusive;

use fastrand::Rng;
use messenger::internals::isolation::IsolationResults;
use messenger::workbench::checker::models::Model;
use messenger::workbench::checker::{Completion, Verdict};

use super::simulated::{Database, Op, Txn, check, history};

/// The cycles that a model forbids. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cycles {
    Writes,
    Information,
    /// A transaction misses a write of a transaction from which it reads.
    FracturedRead,
    OneMissedWrite,
    NoTwoMissedInARow,
    Any,
}

/// The order of transactions that a model requires, in addition to dependencies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kept {
    Nothing,
    Sessions,
    Time,
}

/// Returns the cycles that a model forbids, the order that it requires, and whether it forbids reads that contradict their
/// own transaction, and lost updates.
fn definition(model: Model) -> (Cycles, Kept, bool, bool) {
    use Cycles::{Any, FracturedRead, Information, NoTwoMissedInARow, OneMissedWrite, Writes};
    use Kept::{Nothing, Sessions, Time};
    match model.name() {
        "read-uncommitted" => (Writes, Nothing, false, false),
        "strong-session-read-uncommitted" => (Writes, Sessions, false, false),
        "strong-read-uncommitted" => (Writes, Time, false, false),
        "read-committed" | "monotonic-view" | "monotonic-snapshot-read" | "monotonic-atomic-view" => {
            (Information, Nothing, false, false)
        }
        "strong-session-read-committed" => (Information, Sessions, false, false),
        "strong-read-committed" => (Information, Time, false, false),
        "read-atomic" | "causal-cerone" | "prefix" => (FracturedRead, Nothing, true, false),
        "cursor-stability" => (Information, Nothing, false, true),
        "update-atomic" | "parallel-snapshot-isolation" => (FracturedRead, Nothing, true, true),
        "consistent-view" | "forward-consistent-view" | "update-serializable" => {
            (OneMissedWrite, Nothing, false, true)
        }
        "repeatable-read" => (Any, Nothing, false, true),
        "snapshot-isolation" => (NoTwoMissedInARow, Nothing, true, true),
        "strong-session-snapshot-isolation" => (NoTwoMissedInARow, Sessions, true, true),
        "strong-snapshot-isolation" => (NoTwoMissedInARow, Time, true, true),
        "serializable" => (Any, Nothing, true, true),
        "strong-session-serializable" => (Any, Sessions, true, true),
        "strict-serializable" => (Any, Time, true, true),
        other => panic!("{other}"),
    }
}

/// A write of a key: the value, the transaction and the place in it.
type Write = (i64, usize, usize);

struct Brute<'a> {
    history: &'a [Txn],
    has_lists: bool,
    writes: BTreeMap<i64, Vec<Write>>,
}

/// For each pair of transactions, whether the second overwrites, reads, or was missed by the first.
type Steps = Vec<Vec<[bool; 3]>>;

impl<'a> Brute<'a> {
    fn new(history: &'a [Txn], has_lists: bool) -> Self {
        let mut writes = BTreeMap::<i64, Vec<Write>>::new();
        for (index, txn) in history.iter().enumerate() {
            for (place, op) in txn.ops.iter().enumerate() {
                if let Op::Write(key, value) = op {
                    writes.entry(*key).or_default().push((*value, index, place));
                }
            }
        }
        Self { history, has_lists, writes }
    }

    /// Returns the successful reads: the transaction, the place in it, the key and the values.
    fn reads(&self) -> impl Iterator<Item = (usize, usize, i64, &'a [i64])> + use<'a> {
        let succeeded = self.history.iter().enumerate().filter(|(_, txn)| txn.completion == Completion::Ok);
        succeeded.flat_map(|(index, txn)| {
            txn.ops.iter().enumerate().filter_map(move |(place, op)| match op {
                Op::Read(key, values) => Some((index, place, *key, values.as_deref().unwrap_or_default())),
                Op::Write(..) => None,
            })
        })
    }

    fn write(&self, key: i64, value: i64) -> Option<Write> {
        self.writes.get(&key)?.iter().copied().find(|write| write.0 == value)
    }

    /// Returns all elements of a list, or the last value of a register.
    fn shown(&self, values: &'a [i64]) -> &'a [i64] {
        if self.has_lists { values } else { &values[values.len().saturating_sub(1)..] }
    }

    /// Whether a read returns a value that was never written, or a duplicate element. No model allows that.
    fn reads_garbage(&self) -> bool {
        self.reads().any(|(_, _, key, values)| {
            let shown = self.shown(values);
            (0..shown.len())
                .any(|at| self.write(key, shown[at]).is_none() || shown[..at].contains(&shown[at]))
        })
    }

    /// Whether a read returns an uncommitted, an unfinished or a future write.
    fn reads_uncommitted(&self, committed: &[bool]) -> bool {
        self.reads().any(|(reader, at, key, values)| {
            let shown = self.shown(values);
            let is_uncommitted = shown.iter().any(|&value| {
                let (_, writer, place) = self.write(key, value).unwrap();
                !committed[writer] || writer == reader && place > at
            });
            let newest = shown.last().map(|&value| self.write(key, value).unwrap());
            let is_unfinished = |(_, writer, place): Write| {
                writer != reader && self.writes[&key].iter().any(|other| other.1 == writer && other.2 > place)
            };
            is_uncommitted || newest.is_some_and(is_unfinished)
        })
    }

    /// Whether a read contradicts the reads and writes of its transaction before it.
    fn contradicts_itself(&self) -> bool {
        self.reads().any(|(reader, at, key, values)| {
            let (mut start, mut own): (Option<&[i64]>, Vec<i64>) = (None, Vec::new());
            for op in &self.history[reader].ops[..at] {
                match op {
                    Op::Read(of, values) if *of == key => {
                        start = Some(self.shown(values.as_deref().unwrap_or_default()));
                        own.clear();
                    }
                    Op::Write(of, value) if *of == key => own.push(*value),
                    _ => {}
                }
            }
            let shown = self.shown(values);
            if self.has_lists {
                start.map_or(!shown.ends_with(&own), |start| shown != [start, &own].concat())
            } else {
                let expected = own.last().or_else(|| start.and_then(<[i64]>::last));
                (start.is_some() || !own.is_empty()) && shown.last() != expected
            }
        })
    }

    /// Whether two transactions read the same version of a key first and then wrote the key.
    fn loses_updates(&self) -> bool {
        let mut updated = Vec::new();
        for txn in self.history.iter().filter(|txn| txn.completion == Completion::Ok) {
            for &key in self.writes.keys() {
                let mut ops = txn
                    .ops
                    .iter()
                    .filter(|op| matches!(op, Op::Read(of, _) | Op::Write(of, _) if *of == key));
                if let Some(Op::Read(_, values)) = ops.next()
                    && ops.any(|op| matches!(op, Op::Write(..)))
                {
                    let shown = self.shown(values.as_deref().unwrap_or_default());
                    if updated.contains(&(key, shown)) {
                        return true;
                    }
                    updated.push((key, shown));
                }
            }
        }
        false
    }

    /// Whether an execution has no forbidden cycle.
    fn has_execution(&self, cycles: Cycles, kept: Kept) -> bool {
        let open: Vec<usize> =
            (0..self.history.len()).filter(|&txn| self.history[txn].completion == Completion::Info).collect();
        (0..1_u32 << open.len()).any(|choice| {
            let mut committed: Vec<bool> =
                self.history.iter().map(|txn| txn.completion == Completion::Ok).collect();
            for (bit, &txn) in open.iter().enumerate() {
                committed[txn] = choice >> bit & 1 == 1;
            }
            if cycles > Cycles::Writes && self.reads_uncommitted(&committed) {
                return false;
            }
            let keys: Vec<i64> = self.writes.keys().copied().collect();
            self.order_keys(&keys, &mut BTreeMap::new(), &committed, cycles, kept)
        })
    }

    fn order_keys(
        &self,
        keys: &[i64],
        orders: &mut BTreeMap<i64, Vec<Write>>,
        committed: &[bool],
        cycles: Cycles,
        kept: Kept,
    ) -> bool {
        let Some((&key, rest)) = keys.split_first() else {
            return !self.has_cycle(orders, committed, cycles, kept);
        };
        // Lists also have aborted elements, because reads can return them. A register has only the last write of a transaction.
        let is_installed = |write: &Write| {
            self.has_lists
                || committed[write.1]
                    && !self.writes[&key].iter().any(|other| other.1 == write.1 && other.2 > write.2)
        };
        let mut writes: Vec<Write> = self.writes[&key].iter().copied().filter(is_installed).collect();
        let count = writes.len();
        permutations(&mut writes, count, &mut |order| {
            let is_shown = |(_, _, of, values): (usize, usize, i64, &[i64])| {
                of != key || order.iter().map(|write| write.0).take(values.len()).eq(values.iter().copied())
            };
            // If reads of uncommitted writes are allowed, a transaction can reorder its own writes.
            let keeps_own = cycles == Cycles::Writes
                || order.iter().enumerate().all(|(at, write)| {
                    order[..at].iter().all(|before| before.1 != write.1 || before.2 < write.2)
                });
            if self.has_lists && !(keeps_own && self.reads().all(is_shown)) {
                return false;
            }
            orders.insert(key, order.to_vec());
            self.order_keys(rest, orders, committed, cycles, kept)
        })
    }

    fn has_cycle(
        &self,
        orders: &BTreeMap<i64, Vec<Write>>,
        committed: &[bool],
        cycles: Cycles,
        kept: Kept,
    ) -> bool {
        let count = self.history.len();
        let mut steps: Steps = vec![vec![[false; 3]; count]; count];
        let mut step = |from: usize, to: usize, kind: usize| {
            if from != to && committed[from] && committed[to] {
                steps[from][to][kind] = true;
            }
        };
        for order in orders.values() {
            for (at, later) in order.iter().enumerate() {
                order[..at].iter().for_each(|earlier| step(earlier.1, later.1, 0));
            }
        }
        for (reader, _, key, values) in self.reads() {
            let order = orders.get(&key).map(Vec::as_slice).unwrap_or_default();
            let newest = values.last().map(|&value| self.write(key, value).unwrap());
            if let Some((_, writer, _)) = newest {
                step(writer, reader, 1);
                // A read of an own write misses no other write.
                if !self.has_lists && writer == reader {
                    continue;
                }
            }
            let shown = newest.map_or(0, |write| {
                order.iter().position(|other| *other == write).map_or(order.len(), |at| at + 1)
            });
            order[shown..].iter().for_each(|missed| step(reader, missed.1, 2));
        }
        for (one, first) in
            self.history.iter().enumerate().filter(|(_, txn)| txn.completion == Completion::Ok)
        {
            for (other, second) in self.history.iter().enumerate() {
                let is_before = first.completed < second.invoked;
                if is_before
                    && (kept == Kept::Time || kept == Kept::Sessions && first.process == second.process)
                {
                    step(one, other, 0);
                }
            }
        }
        let is_fractured = |(reader, _, key, values): (usize, usize, i64, &'a [i64])| {
            self.shown(values).iter().any(|&value| steps[reader][self.write(key, value).unwrap().1][2])
        };
        (cycles == Cycles::FracturedRead && self.reads().any(is_fractured))
            || (0..count).any(|start| closes(&steps, cycles, &mut vec![start], &mut Vec::new()))
    }
}

/// Whether a path without repetition can be closed to a forbidden cycle.
fn closes(steps: &Steps, cycles: Cycles, path: &mut Vec<usize>, missed: &mut Vec<bool>) -> bool {
    let (start, last) = (path[0], path[path.len() - 1]);
    for next in start..steps.len() {
        let [writes, information, is_missed] = steps[last][next];
        let is_plain = writes || information && cycles > Cycles::Writes;
        if !is_plain && !is_missed || next != start && path.contains(&next) {
            continue;
        }
        missed.push(!is_plain);
        let found = if next == start {
            let count = missed.iter().filter(|&&missed| missed).count();
            let in_a_row = (0..missed.len()).any(|at| missed[at] && missed[(at + 1) % missed.len()]);
            match cycles {
                Cycles::Writes | Cycles::Information | Cycles::FracturedRead => count == 0,
                Cycles::OneMissedWrite => count <= 1,
                Cycles::NoTwoMissedInARow => !in_a_row,
                Cycles::Any => true,
            }
        } else {
            path.push(next);
            let found = closes(steps, cycles, path, missed);
            path.pop();
            found
        };
        missed.pop();
        if found {
            return true;
        }
    }
    false
}

/// Whether `accept` returns true for an order of the items.
fn permutations<T: Copy>(items: &mut [T], open: usize, accept: &mut impl FnMut(&[T]) -> bool) -> bool {
    if open == 0 {
        return accept(items);
    }
    (0..open).any(|at| {
        items.swap(at, open - 1);
        let found = permutations(items, open - 1, accept);
        items.swap(at, open - 1);
        found
    })
}

/// Returns a history of a simulated database, in which some reads are changed to other values or prefixes.
fn random_history(seed: u64, count: RangeInclusive<usize>) -> Vec<Txn> {
    let mut rng = Rng::with_seed(seed);
    let databases = [
        Database::Serializable,
        Database::Stale,
        Database::Snapshots,
        Database::Prefixes,
        Database::Committed,
        Database::Anything,
    ];
    let mut history = history(databases[rng.usize(..databases.len())], seed, rng.usize(count));
    let keys: BTreeMap<i64, Vec<i64>> =
        history.iter().flat_map(|txn| &txn.ops).fold(BTreeMap::new(), |mut keys, op| {
            if let Op::Write(key, value) = op {
                keys.entry(*key).or_insert_with(Vec::new).push(*value);
            }
            keys
        });
    for txn in &mut history {
        for op in &mut txn.ops {
            if let Op::Read(key, Some(values)) = op
                && rng.u8(..8) == 0
            {
                let mut written = keys.get(key).cloned().unwrap_or_default();
                if rng.bool() {
                    rng.shuffle(&mut written);
                }
                written.truncate(rng.usize(..=written.len()));
                *values = written;
            }
        }
    }
    history
}

/// Compares the verdicts for one history of each seed and all models.
fn compare(has_lists: bool, seeds: std::ops::Range<u64>) {
    let mut verdicts = [0, 0];
    for seed in seeds {
        let history = random_history(seed, 2..=5);
        let brute = Brute::new(&history, has_lists);
        let is_garbage = brute.reads_garbage();
        let (contradicts, loses) =
            (!is_garbage && brute.contradicts_itself(), !is_garbage && brute.loses_updates());
        let mut known = BTreeMap::new();
        // If reads return a list in different orders, no execution exists.
        let is_disputed = has_lists && !is_garbage && !brute.lists_agree();
        for model in Model::all() {
            let (cycles, kept, fits_itself, keeps_updates) = definition(model);
            if is_disputed && cycles == Cycles::Writes {
                continue;
            }
            let mut has_execution =
                |cycles| *known.entry((cycles, kept)).or_insert_with(|| brute.has_execution(cycles, kept));
            let is_wrong = is_garbage || fits_itself && contradicts || keeps_updates && loses;
            let is_valid = !is_wrong && has_execution(cycles);
            let report = check(&history, has_lists, model);
            assert!(report.undecided.is_empty(), "seed {seed}, {model}");
            // The checker for registers does not search for all write skew without the order of time.
            let may_be_missed = !has_lists
                && (cycles, kept) >= (Cycles::Any, Kept::Nothing)
                && kept != Kept::Time
                && !is_wrong
                && has_execution(Cycles::NoTwoMissedInARow);
            assert!(
                (report.verdict != Verdict::Invalid) == is_valid || may_be_missed && !is_valid,
                "seed {seed}, lists: {has_lists}, {model}: {history:#?}\n{}",
                report.explain().join("\n")
            );
            if report.verdict == Verdict::Valid && !is_valid {
                assert!(
                    report.explain().concat().contains("is checked only in part"),
                    "seed {seed}, {model}"
                );
            }
            verdicts[usize::from(is_valid)] += 1;
        }
    }
    assert!(verdicts.iter().all(|&count| count > 0), "{verdicts:?}");
}

impl Brute<'_> {
    fn lists_agree(&self) -> bool {
        let reads: Vec<_> = self.reads().collect();
        reads.iter().all(|one| {
            reads.iter().all(|other| one.2 != other.2 || one.3.iter().zip(other.3).all(|(a, b)| a == b))
        })
    }
}

/// The value of each register.
type Registers = BTreeMap<i64, i64>;

/// Runs transactions on a store with snapshot isolation, in all orders of their snapshots and commits.
struct Store<'a> {
    history: Vec<&'a Txn>,
    in_realtime: bool,
    tried: HashSet<(u32, u32, Registers)>,
}

impl Store<'_> {
    /// Whether the other successful transactions can commit. `begun` and `committed` have a bit for each transaction.
    fn can_finish(&mut self, begun: u32, committed: u32, registers: &Registers) -> bool {
        let all = || (0..self.history.len()).map(|index| (1_u32 << index, self.history[index]));
        let owed = || all().filter(|(bit, txn)| committed & bit == 0 && txn.completion == Completion::Ok);
        if owed().next().is_none() {
            return true;
        }

        let mut moves = Vec::new();
        for (bit, txn) in all().filter(|(bit, _)| committed & bit == 0) {
            if begun & bit != 0 {
                let mut registers = registers.clone();
                registers.extend(writes(txn));
                moves.push((begun, committed | bit, registers));
                continue;
            }
            let is_early = self.in_realtime && owed().any(|(_, other)| other.completed < txn.invoked);
            let running = all().filter(|(bit, _)| begun & !committed & bit != 0);
            let mut held = running.flat_map(|(_, other)| writes(other));
            let conflicts = held.any(|(held, _)| writes(txn).any(|(key, _)| key == held));
            if !is_early && !conflicts && reads_fit(txn, registers.clone()) {
                moves.push((begun | bit, committed, registers.clone()));
            }
        }
        moves
            .into_iter()
            .any(|next| self.tried.insert(next.clone()) && self.can_finish(next.0, next.1, &next.2))
    }
}

fn writes(txn: &Txn) -> impl Iterator<Item = (i64, i64)> {
    txn.ops.iter().filter_map(|op| match *op {
        Op::Write(key, value) => Some((key, value)),
        Op::Read(..) => None,
    })
}

fn reads_fit(txn: &Txn, mut snapshot: Registers) -> bool {
    txn.completion != Completion::Ok
        || txn.ops.iter().all(|op| match op {
            Op::Read(key, values) => snapshot.get(key) == values.as_deref().unwrap_or_default().last(),
            Op::Write(key, value) => {
                snapshot.insert(*key, *value);
                true
            }
        })
}

fn has_nothing_to_check(report: &IsolationResults) -> bool {
    report.dependencies == 0 || report.ok == 0 || report.has_nothing
}

#[test]
fn snapshot_isolation_is_decided_as_a_store_would_run_it() {
    let mut verdicts = [0, 0];
    for seed in seeds() {
        let history = random_history(seed, 6..=10);
        for (model, in_realtime) in
            [(Model::SnapshotIsolation, false), (Model::StrongSnapshotIsolation, true)]
        {
            let possible = history.iter().filter(|txn| txn.completion != Completion::Fail).collect();
            let mut store = Store { history: possible, in_realtime, tried: HashSet::new() };
            let is_valid = store.can_finish(0, 0, &Registers::new());
            let report = check(&history, false, model);
            let expected = match is_valid {
                true if has_nothing_to_check(&report) => Verdict::Unknown,
                true => Verdict::Valid,
                false => Verdict::Invalid,
            };
            assert_eq!(report.verdict, expected, "seed {seed}, {model}: {history:#?}");
            verdicts[usize::from(is_valid)] += 1;
        }
    }
    assert!(verdicts.iter().all(|&count| count > 0), "{verdicts:?}");
}

/// 400 seeds, or the number in the variable `BRUTE_FORCE`.
fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("BRUTE_FORCE").map_or(400, |count| count.parse().unwrap())
}

#[test]
fn verdicts_for_lists_fit_the_definitions() {
    compare(true, seeds());
}

#[test]
fn verdicts_for_registers_fit_the_definitions() {
    compare(false, seeds());
}
