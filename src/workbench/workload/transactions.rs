//! Shared parts of `txn-list-append` and `txn-rw-register`: the generator, the client and the report.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde_json::json;

use super::contract::{Client, Detail, Fact, FinalStep, Finding, Generator, GeneratorContext, Picture, Step};
use super::key_pool::KeyPool;
use super::pictures;
use super::rpc::{MalformedReply, Reply, RequestBody, Rpc};
use crate::json::text::excerpt;
use crate::time::Duration;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::isolation::{self, Cycle, IsolationResults, Member};
use crate::workbench::checker::models::{Anomaly, Model};
use crate::workbench::checker::question::{Mark, Missed, Question};
use crate::workbench::checker::transactions::Transactions;
use crate::workbench::checker::{Completion, Verdict};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Operation};

pub const TXN: &str = "txn";

/// Number of keys in use at a time, as in Maelstrom.
const KEYS: usize = 10;

/// Number of keys that a final transaction reads.
const FINAL_READS: usize = 8;

/// Maximum attempts of a final transaction.
const FINAL_TRIES: u32 = 3;

pub const ERRORS: &[(ErrorCode, &str)] = &[(ErrorCode::TXN_CONFLICT, "the transaction was aborted")];

/// Generates transactions, with as many reads as writes. No value is written to a key twice.
#[derive(Debug)]
pub struct TransactionGenerator {
    write: &'static str,
    max_length: usize,
    keys: KeyPool,
    /// Final transactions that have not succeeded, with the number of attempts.
    last_reads: Option<Vec<(Vec<i64>, u32)>>,
    /// The final read that each worker has in progress, with the number of attempts.
    doing: Vec<Option<(Vec<i64>, u32)>>,
    /// Attempts that each worker has left for a successful final read of its own node.
    own_tries: Vec<u32>,
}

impl TransactionGenerator {
    pub fn new(write: &'static str, settings: &Settings) -> Self {
        let writes_max = (!settings.transactions.zipf_writes).then_some(settings.max_writes_per_key);
        Self {
            write,
            max_length: settings.max_txn_length.max(1),
            keys: KeyPool::new(settings.key_count.unwrap_or(KEYS), writes_max),
            last_reads: None,
            doing: vec![None; settings.workers],
            own_tries: vec![FINAL_TRIES; settings.workers],
        }
    }

    fn micro_op(&mut self, rng: &mut fastrand::Rng) -> Data {
        let (key, value) = self.keys.draw(rng);
        value.map_or_else(|| read(key), |value| Data::List(vec![self.write.into(), key.into(), value.into()]))
    }
}

fn read(key: i64) -> Data {
    Data::List(vec!["r".into(), key.into(), Data::Null])
}

fn reads(keys: &[i64]) -> Operation {
    Operation::new(TXN, Data::List(keys.iter().copied().map(read).collect()))
}

impl Generator for TransactionGenerator {
    fn next(&mut self, _: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        let length = cx.rng.usize(1..=self.max_length);
        let micro_ops = (0..length).map(|_| self.micro_op(cx.rng)).collect();
        Operation::new(TXN, Data::List(micro_ops))
    }

    fn completed(&mut self, worker: usize, invocation: &Invocation) {
        if invocation.is_final && invocation.outcome.completion() == Completion::Ok {
            self.own_tries[worker] = 0;
        }
        if let Some((keys, tries)) = self.doing.get_mut(worker).and_then(Option::take)
            && invocation.outcome.completion() != Completion::Ok
            && tries < FINAL_TRIES
            && let Some(left) = &mut self.last_reads
        {
            left.push((keys, tries));
        }
    }

    /// Reads all keys, to check the last acknowledged writes. Each worker does at least one read of its node.
    fn final_step(&mut self, worker: usize, _: &mut GeneratorContext<'_>) -> FinalStep {
        let keys = self.keys.count();
        let left = self.last_reads.get_or_insert_with(|| {
            let all: Vec<i64> = (0..keys).collect();
            all.chunks(FINAL_READS).rev().map(|keys| (keys.to_vec(), 0)).collect()
        });
        match left.pop() {
            Some((keys, tries)) => {
                let operation = reads(&keys);
                self.doing[worker] = Some((keys, tries + 1));
                FinalStep::Do(operation)
            }
            None if self.own_tries[worker] > 0 => {
                self.own_tries[worker] -= 1;
                let newest: Vec<i64> = (0..keys).rev().take(FINAL_READS).collect();
                FinalStep::Do(reads(&newest))
            }
            // Wait, because the transaction of another worker can fail and need another attempt.
            None if self.doing.iter().any(Option::is_some) => FinalStep::Wait(Duration::from_millis(100)),
            None => FinalStep::Done,
        }
    }

    fn probe(&mut self, _: usize, _: &mut GeneratorContext<'_>) -> Operation {
        reads(&[0])
    }
}

/// Sends a transaction. The response has the same micro-operations in any order, and the values of the reads.
#[derive(Debug)]
pub struct TransactionClient {
    pub rpc: &'static Rpc,
    /// Whether reads return lists.
    pub has_lists: bool,
}

impl Client for TransactionClient {
    fn begin(&mut self, operation: &Operation, request: &mut RequestBody) -> Step {
        request.call(self.rpc).field(TXN, &operation.value);
        Step::Call
    }

    fn reply(
        &mut self,
        operation: &Operation,
        reply: Reply<'_>,
        _: &mut RequestBody,
    ) -> Result<Step, MalformedReply> {
        let answer = reply.data(TXN);
        let mut asked: Vec<_> = operation.value.items().collect();
        for (place, answered) in answer.items().enumerate() {
            let Some(found) = asked.iter().position(|asked| self.answers(asked, &answered)) else {
                return Err(MalformedReply(format!(
                    "txn[{place}]: expected a micro-operation of the request, a read with {} or null; found {}",
                    if self.has_lists { "a list of integers" } else { "an integer" },
                    excerpt(&answered.to_string())
                )));
            };
            asked.remove(found);
        }
        if let Some(missing) = asked.first() {
            let found = excerpt(&answer.to_string()).into_owned();
            return Err(MalformedReply(format!(
                "txn: expected all micro-operations; {missing} is missing from {found}"
            )));
        }
        Ok(Step::ok(answer))
    }
}

fn is_read(micro_op: &Data) -> bool {
    micro_op.item(0).is_some_and(|f| f.as_text() == Some("r"))
}

/// Whether a read can return this value.
const fn is_result(value: &Data, has_lists: bool) -> bool {
    match value {
        Data::Null => true,
        Data::Ints(_) => has_lists,
        Data::Int(_) => !has_lists,
        _ => false,
    }
}

impl TransactionClient {
    fn answers(&self, asked: &Data, answered: &Data) -> bool {
        if !is_read(asked) {
            return asked == answered;
        }
        answered.item_count() == Some(3)
            && [0, 1].into_iter().all(|place| asked.item(place) == answered.item(place))
            && answered.item(2).is_some_and(|value| is_result(&value, self.has_lists))
    }
}

/// Returns what was expected if the value of an operation is not a transaction.
pub fn misfit(operation: &Operation, answer: Option<&Data>, has_lists: bool) -> Option<&'static str> {
    let (write, expected) = if has_lists {
        let expected = "the value to be a list of [\"append\", key, element] and [\"r\", key, list or null], of integers of 64 bits";
        ("append", expected)
    } else {
        let expected = "the value to be a list of [\"w\", key, value] and [\"r\", key, value or null], of integers of 64 bits";
        ("w", expected)
    };
    let fits = |micro_op: Cow<'_, Data>| {
        let [Some(f), Some(key), Some(value)] = [0, 1, 2].map(|place| micro_op.item(place)) else {
            return false;
        };
        let fits = match f.as_text() {
            Some("r") => answer.is_none() || is_result(&value, has_lists),
            f => f == Some(write) && value.as_int().is_some(),
        };
        fits && key.as_int().is_some() && micro_op.item_count() == Some(3)
    };
    let value = answer.unwrap_or(&operation.value);
    let is_txn = value.item_count().is_some() && value.items().all(fits);
    (!is_txn).then_some(expected)
}

/// The value that nodes return for a missing key instead of null: at most 0, such as -1, and written by no client.
pub fn initial_value(history: &[Invocation]) -> Option<i64> {
    let values = |of_reads: bool| {
        let txns = history.iter().map(|of| of.answer().unwrap_or(&of.operation.value));
        let micro_ops = txns.flat_map(Data::items).filter(move |micro_op| is_read(micro_op) == of_reads);
        micro_ops.filter_map(|micro_op| micro_op.item(2)?.as_int()).filter(|value| *value <= 0)
    };
    let written: BTreeSet<i64> = values(false).collect();
    values(true).find(|value| !written.contains(value))
}

pub fn transactions(history: &[Invocation], has_lists: bool) -> Transactions {
    let mut transactions =
        if has_lists { Transactions::over_lists() } else { Transactions::over_registers() };
    let initial = initial_value(history);
    for invocation in history.iter().filter(|invocation| invocation.operation.f == TXN) {
        let completion = invocation.outcome.completion();
        transactions.begin(invocation.process, invocation.node, invocation.interval, completion);
        let answer = invocation.answer();
        for micro_op in answer.unwrap_or(&invocation.operation.value).items() {
            let Some(key) = micro_op.item(1).and_then(|key| key.as_int()) else { continue };
            let value = micro_op.item(2).unwrap_or_default();
            if !is_read(&micro_op) {
                if let Some(value) = value.as_int() {
                    transactions.write(key, value);
                }
            } else if answer.is_none() {
                transactions.read_unknown(key);
            } else if has_lists {
                transactions.read_list(key, value.as_ints().unwrap_or_default());
            } else {
                transactions.read(key, value.as_int().filter(|value| Some(*value) != initial));
            }
        }
    }
    transactions
}

pub fn facts(settings: &Settings) -> Vec<Fact> {
    vec![
        ("consistency models", names(&settings.transactions.models).join(", ")),
        ("keys in use", settings.key_count.unwrap_or(KEYS).to_string()),
        ("longest transaction", settings.max_txn_length.to_string()),
    ]
}

fn place_of(member: &Member, history: &[Invocation]) -> Option<usize> {
    let is_it = |of: &Invocation| (Some(of.process), of.interval) == (member.process, member.interval);
    history.iter().position(is_it)
}

fn client(member: &Member) -> String {
    member.process.map_or_else(|| "a client".to_owned(), |process| format!("c{process}"))
}

/// Creates questions about unseen acknowledged writes, or about two transactions that did not see each other.
fn questions(cycle: &Cycle, history: &[Invocation]) -> Vec<Question> {
    let question = |(without, step): (usize, &isolation::Step)| {
        let writer = (without + 1) % cycle.members.len();
        let (reader, of_writer) = (&cycle.members[without], &cycle.members[writer]);
        let (read, write) = (place_of(reader, history)?, place_of(of_writer, history)?);
        if cycle.members.len() == 2 && cycle.steps[writer].kind == "rw" {
            let names = [reader, of_writer].map(client);
            return (without == 0).then_some(Question::Crossed { one: read, other: write, names });
        }
        let was_before =
            of_writer.completion == Completion::Ok && of_writer.interval.completed < reader.interval.invoked;
        let op = &of_writer.ops[step.to_op.filter(|_| was_before)?];
        let mut words = op.split(' ').skip(1);
        let mark = Mark::of(&words.next()?, &words.next()?);
        Some(Question::Missed(Missed::new(write, format!("{op} of {}", client(of_writer)), mark, read)))
    };
    cycle.steps.iter().enumerate().filter(|(_, step)| step.kind == "rw").filter_map(question).collect()
}

fn names(models: &[Model]) -> Vec<&'static str> {
    models.iter().map(|model| model.name()).collect()
}

/// The anomalies that the requested models forbid.
fn forbidden(results: &IsolationResults) -> impl Iterator<Item = &isolation::Finding> {
    results.findings.iter().filter(|finding| finding.is_forbidden)
}

impl Finding for IsolationResults {
    fn verdict(&self) -> Verdict {
        self.verdict
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        let cycle = forbidden(self).flat_map(|of| &of.examples).find_map(|example| example.cycle.as_ref());
        let members = cycle.into_iter().flat_map(|cycle| &cycle.members);
        members.filter_map(|member| place_of(member, history)).collect()
    }

    fn questions(&self, history: &[Invocation]) -> Vec<Question> {
        let cycle = self.cycle().filter(|(finding, _)| finding.is_forbidden);
        cycle.map(|(_, cycle)| questions(cycle, history)).unwrap_or_default()
    }

    fn anomalies(&self) -> Vec<String> {
        forbidden(self).map(|finding| finding.anomaly.name().to_owned()).collect()
    }

    fn refuted(&self) -> Vec<String> {
        self.refuted.not.iter().map(ToString::to_string).collect()
    }

    fn details(&self) -> Vec<Detail> {
        let anomaly = |finding: &isolation::Finding| {
            let examples = finding.examples.iter().map(|example| example.sentences.join("\n"));
            let examples: Vec<String> = examples.collect();
            let of = json!({"forbidden": finding.is_forbidden, "count": finding.total, "examples": examples});
            (finding.anomaly.name().to_owned(), of)
        };
        let anomalies: serde_json::Map<_, _> = self.findings.iter().map(anomaly).collect();
        let undecided: Vec<_> = self.undecided.iter().map(|anomaly| anomaly.name()).collect();
        let transactions = json!({"ok": self.ok, "info": self.info, "fail": self.failed});
        let strongest = self.strongest_left.map(Model::name);
        vec![
            Detail::new("consistency-models", "", names(&self.models)),
            Detail::new("not", "violated models", names(&self.refuted.not)),
            Detail::new("also-not", "", names(&self.refuted.also_not)),
            Detail::new("strongest-left", "strongest model without a violation", strongest),
            Detail::new("anomaly-types", "anomalies", self.anomalies()),
            Detail::new("anomalies", "", anomalies),
            Detail::new("undecided", "", undecided),
            Detail::new("transactions", "transactions", transactions),
            Detail::new("dependencies", "dependencies", self.dependencies),
        ]
    }

    fn pictures(&self, _: &[Invocation]) -> Vec<Picture> {
        let cycles = forbidden(self).filter(|finding| matches!(finding.anomaly, Anomaly::Cycle(..)));
        let cycles = cycles.take(PICTURES).filter_map(|finding| {
            let cycle = finding.examples.iter().find_map(|example| example.cycle.as_ref())?;
            Some(pictures::cycle::draw(finding.anomaly, cycle, &crate::workbench::history::Names::default()))
        });
        let orders =
            forbidden(self).flat_map(|finding| &finding.examples).find_map(|example| example.orders.as_ref());
        orders
            .map(|orders| pictures::order::draw(orders, &crate::workbench::history::Names::default()))
            .into_iter()
            .chain(cycles)
            .collect()
    }
}

/// Maximum cycles with a picture.
const PICTURES: usize = 4;
