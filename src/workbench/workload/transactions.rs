//! Shared parts of `txn-list-append` and `txn-rw-register`: the client and the report.

use std::collections::BTreeSet;

use serde_json::json;

use super::contract::{Client, Detail, Fact, Finding, Headline, Picture, Step, UnknownCause};
use super::pictures;
use super::rpc::{MalformedReply, Reply, RequestBody, Rpc};
use crate::json::text::excerpt;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::client_order::Ties;
use crate::workbench::checker::isolation::{self, Cycle, IsolationResults, Member};
use crate::workbench::checker::models::{Anomaly, Model};
use crate::workbench::checker::question::{Mark, Missed, Question};
use crate::workbench::checker::transactions::Transactions;
use crate::workbench::checker::{Completion, Verdict};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::micro_ops::{is_read, writes};
use crate::workbench::history::{Invocation, Names, Operation};
use crate::workbench::text::format::counted;

pub(super) const TXN: &str = "txn";

/// Number of keys in use at a time, as in Maelstrom.
pub(super) const KEYS: usize = 10;

/// Maximum anomalies with a picture.
const PICTURES_MAX: usize = 5;

pub(super) const ERRORS: &[(ErrorCode, &str)] = &[(ErrorCode::TXN_CONFLICT, "the transaction was aborted")];

/// What a key holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Values {
    Registers,
    Lists,
}

/// Sends a transaction. The response has the same micro-operations in any order, and the values of the reads.
#[derive(Debug)]
pub(super) struct TransactionClient {
    pub rpc: &'static Rpc,
    pub values: Values,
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
        let response = reply.data(TXN);
        let mut unmatched: Vec<_> = operation.value.items().collect();
        for (index, returned) in response.items().enumerate() {
            let Some(found) = unmatched.iter().position(|requested| self.matches(requested, &returned))
            else {
                return Err(MalformedReply(format!(
                    "txn[{index}]: expected a micro-operation of the request, a read with {} or null; found {}",
                    if self.values == Values::Lists { "a list of integers" } else { "an integer" },
                    excerpt(&returned.to_string())
                )));
            };
            unmatched.remove(found);
        }

        if let Some(missing) = unmatched.first() {
            let found = excerpt(&response.to_string()).into_owned();
            return Err(MalformedReply(format!(
                "txn: expected all micro-operations; {missing} is missing from {found}"
            )));
        }
        Ok(Step::ok(response))
    }
}

impl TransactionClient {
    /// Whether a micro-operation of a response belongs to a micro-operation of the request.
    fn matches(&self, requested: &Data, returned: &Data) -> bool {
        if !is_read(requested) {
            return requested == returned;
        }
        returned.item_count() == Some(3)
            && requested.item(0) == returned.item(0)
            && requested.item(1) == returned.item(1)
            && returned.item(2).is_some_and(|value| is_result(&value, self.values))
    }
}

/// Whether a read can return this value.
const fn is_result(value: &Data, values: Values) -> bool {
    match value {
        Data::Null => true,
        Data::Ints(_) => matches!(values, Values::Lists),
        Data::Int(_) => matches!(values, Values::Registers),
        _ => false,
    }
}

/// Returns what was expected if the value of an operation is not a transaction.
pub(super) fn expected_shape(
    operation: &Operation,
    response: Option<&Data>,
    values: Values,
) -> Option<&'static str> {
    let value = response.unwrap_or(&operation.value);
    if value.item_count().is_some()
        && value.items().all(|item| is_micro_op(&item, response.is_some(), values))
    {
        return None;
    }

    Some(if values == Values::Lists {
        "the value to be a list of [\"append\", key, element] and [\"r\", key, list or null], of integers of 64 bits"
    } else {
        "the value to be a list of [\"w\", key, value] and [\"r\", key, value or null], of integers of 64 bits"
    })
}

fn is_micro_op(data: &Data, is_response: bool, values: Values) -> bool {
    let [Some(function), Some(key), Some(value)] = [0, 1, 2].map(|index| data.item(index)) else {
        return false;
    };
    if data.item_count() != Some(3) || key.as_int().is_none() {
        return false;
    }

    let write = if values == Values::Lists { "append" } else { "w" };
    match function.as_text() {
        Some("r") => !is_response || is_result(&value, values),
        function => function == Some(write) && value.as_int().is_some(),
    }
}

/// The micro-operations of the response, or of the request if the transaction did not succeed.
fn micro_ops(invocation: &Invocation) -> &Data {
    invocation.answer().unwrap_or(&invocation.operation.value)
}

/// The value that nodes return for a missing key instead of null: at most 0, such as -1, and written by no client.
pub(super) fn initial_value(history: &[Invocation]) -> Option<i64> {
    let mut read = Vec::new();
    let mut written = BTreeSet::new();
    for invocation in history {
        for micro_op in micro_ops(invocation).items() {
            let Some(value @ ..=0) = micro_op.item(2).and_then(|value| value.as_int()) else { continue };
            if is_read(&micro_op) {
                read.push(value);
            } else {
                written.insert(value);
            }
        }
    }
    read.into_iter().find(|value| !written.contains(value))
}

/// Converts a history to the input of the checkers. `given` is the initial value of each register, if the user gave one.
pub(super) fn from_history(history: &[Invocation], values: Values, given: Option<i64>) -> Transactions {
    let mut transactions =
        if values == Values::Lists { Transactions::over_lists() } else { Transactions::over_registers() };
    let initial = given.or_else(|| initial_value(history));

    let invocations = history.iter().filter(|invocation| invocation.operation.f == TXN);
    if Ties::of(history) == Ties::Ordered {
        transactions
            .order_ties(invocations.clone().map(|invocation| invocation.record.invocation_line).collect());
    }
    for invocation in invocations {
        let completion = invocation.outcome.completion();
        transactions.begin(invocation.process, invocation.node, invocation.interval, completion);

        for micro_op in micro_ops(invocation).items() {
            let Some(key) = micro_op.item(1).and_then(|key| key.as_int()) else { continue };
            let value = micro_op.item(2).unwrap_or_default();
            if !is_read(&micro_op) {
                if let Some(value) = value.as_int() {
                    transactions.write(key, value);
                    if Some(value) == given {
                        transactions.repeat_initial(key, value);
                    }
                }
            } else if invocation.answer().is_none() {
                transactions.read_unknown(key);
            } else if values == Values::Lists {
                transactions.read_list(key, value.as_ints().unwrap_or_default());
            } else {
                transactions.read(key, value.as_int().filter(|value| Some(*value) != initial));
            }
        }
    }
    transactions
}

pub(super) fn facts(settings: &Settings) -> Vec<Fact> {
    vec![
        ("consistency models", model_names(&settings.transactions.models).join(", ")),
        ("keys in use", settings.key_count.unwrap_or(KEYS).to_string()),
        ("longest transaction", settings.max_txn_length.to_string()),
    ]
}

fn model_names(models: &[Model]) -> Vec<&'static str> {
    models.iter().map(|model| model.name()).collect()
}

/// Returns the index of a cycle's transaction in the history.
fn index_of(member: &Member, history: &[Invocation]) -> Option<usize> {
    let simultaneous = history.iter().enumerate().filter(|(_, invocation)| {
        Some(invocation.process) == member.process && invocation.interval == member.interval
    });
    // The workload of a user can have further operations, which shift the indexes.
    simultaneous.map(|(index, _)| index).min_by_key(|&index| index != member.index)
}

fn client(member: &Member, names: &Names) -> String {
    match member.process {
        Some(process) => names.client(process),
        None => "a client".to_owned(),
    }
}

/// Creates questions about unseen acknowledged writes, or about two transactions that did not see each other.
fn questions(cycle: &Cycle, history: &[Invocation], names: &Names) -> Vec<Question> {
    if let [one, other] = &cycle.members[..]
        && cycle.steps.iter().all(|step| step.kind == "rw")
    {
        return crossed(one, other, history, names).into_iter().collect();
    }

    let mut questions = Vec::new();
    for (index, step) in cycle.steps.iter().enumerate() {
        let reader = &cycle.members[index];
        let writer = &cycle.members[(index + 1) % cycle.members.len()];
        let was_acknowledged =
            writer.completion == Completion::Ok && writer.interval.completed < reader.interval.invoked;
        if step.kind == "rw"
            && was_acknowledged
            && let Some(op) = step.to_op
        {
            questions.extend(missed(reader, writer, op, history, names));
        }
    }
    questions
}

/// Creates the question why `reader` saw a write of a transaction that failed.
fn denied(reader: &Member, writer: &Member, history: &[Invocation]) -> Option<Question> {
    let write = index_of(writer, history)?;
    Some(Question::Denied { write, mark: first_write(&history[write])?, read: index_of(reader, history)? })
}

/// Creates the question why `reader` saw an append of a transaction twice.
fn doubled(reader: &Member, writer: &Member, history: &[Invocation], names: &Names) -> Option<Question> {
    let write = index_of(writer, history)?;
    let what = (format!("the transaction of {}", client(writer, names)), first_write(&history[write])?);
    Some(Question::Doubled { write, what, read: index_of(reader, history)? })
}

/// The key and value of the first write, which identify a transaction in a message.
fn first_write(transaction: &Invocation) -> Option<Mark> {
    writes(&transaction.operation.value).next().map(|(key, value)| Mark::of(&key, &value))
}

fn crossed(one: &Member, other: &Member, history: &[Invocation], names: &Names) -> Option<Question> {
    Some(Question::Crossed {
        one: index_of(one, history)?,
        other: index_of(other, history)?,
        names: [client(one, names), client(other, names)],
    })
}

/// Creates the question why `reader` missed the micro-operation of `writer` with the index `op`.
fn missed(
    reader: &Member,
    writer: &Member,
    op: usize,
    history: &[Invocation],
    names: &Names,
) -> Option<Question> {
    let read = index_of(reader, history)?;
    let write = index_of(writer, history)?;

    let micro_op = micro_ops(&history[write]).item(op)?;
    let key = micro_op.item(1)?.as_int()?;
    let value = micro_op.item(2)?.as_int()?;

    let name = format!("{} of {}", writer.ops[op], client(writer, names));
    Some(Question::Missed(Missed::new(write, name, Mark::of(&key, &value), read)))
}

fn finding_json(finding: &isolation::Finding) -> serde_json::Value {
    let examples: Vec<String> = finding.examples.iter().map(|example| example.sentences.join("\n")).collect();
    json!({"forbidden": finding.is_forbidden, "count": finding.total, "examples": examples})
}

impl Finding for IsolationResults {
    fn verdict(&self) -> Verdict {
        self.verdict
    }

    fn unknown_cause(&self) -> UnknownCause {
        UnknownCause::undecided_if(self.is_undecided())
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn allowed_anomalies(&self) -> Option<String> {
        self.describe_allowed()
    }

    fn headline(&self) -> Option<Headline> {
        let (finding, _) = self.simplest()?;
        let name = finding.anomaly.name();
        let loss = if self.lost.is_some() { "an acknowledged append is missing: " } else { "" };
        let sentence = format!("{loss}the transactions have {} of {name}", counted(finding.total, "case"));
        Some(Headline { proof: self.summary_and_proof()?.1.to_vec(), ..Headline::new(name, sentence) })
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        let Some((_, example)) = self.simplest() else { return Vec::new() };
        let members = example.cycle.as_ref().map_or(&example.witnesses, |cycle| &cycle.members);
        let of_loss: Vec<_> = self.lost.iter().flat_map(|lost| [&lost.writer, &lost.reader]).collect();
        let others = members.iter().filter(|member| !of_loss.contains(member));
        of_loss.iter().copied().chain(others).filter_map(|member| index_of(member, history)).collect()
    }

    fn questions(&self, history: &[Invocation]) -> Vec<Question> {
        if let Some(lost) = &self.lost {
            return Vec::from_iter(missed(&lost.reader, &lost.writer, lost.op, history, &self.names));
        }
        let Some((finding, example)) = self.simplest() else { return Vec::new() };
        match (&example.cycle, &example.witnesses[..]) {
            (Some(cycle), _) => questions(cycle, history, &self.names),
            (None, [reader, writer]) if finding.anomaly == Anomaly::G1a => {
                denied(reader, writer, history).into_iter().collect()
            }
            (None, [reader, writer]) if finding.anomaly == Anomaly::DuplicateElements => {
                doubled(reader, writer, history, &self.names).into_iter().collect()
            }
            (None, _) => Vec::new(),
        }
    }

    fn anomalies(&self) -> Vec<String> {
        self.forbidden().map(|finding| finding.anomaly.name().to_owned()).collect()
    }

    fn keep_certain_anomalies(&mut self) -> bool {
        true
    }

    fn first_anomaly(&self) -> Option<String> {
        self.simplest().map(|(finding, _)| finding.anomaly.name().to_owned())
    }

    fn first_witnesses(&self, history: &[Invocation]) -> Vec<usize> {
        self.offending(history)
    }

    fn refuted(&self) -> Vec<String> {
        self.refuted.not.iter().map(ToString::to_string).collect()
    }

    fn details(&self) -> Vec<Detail> {
        let anomalies: serde_json::Map<_, _> = self
            .findings
            .iter()
            .map(|finding| (finding.anomaly.name().to_owned(), finding_json(finding)))
            .collect();
        let undecided: Vec<_> = self.undecided.iter().map(|anomaly| anomaly.name()).collect();
        let transactions = json!({"ok": self.ok, "info": self.info, "fail": self.failed});
        let strongest = self.strongest_left.map(Model::name);

        vec![
            Detail::new("consistency-models", "", model_names(&self.models)),
            Detail::new("not", "violated models", model_names(&self.refuted.not)),
            Detail::new("also-not", "", model_names(&self.refuted.also_not)),
            Detail::new("strongest-left", "one of the strongest models without a violation", strongest),
            Detail::new("anomaly-types", "anomalies", self.anomalies()),
            Detail::new("anomalies", "", anomalies),
            Detail::new("undecided", "", undecided),
            Detail::new("transactions", "", transactions),
            Detail::new("dependencies", "dependencies", self.dependencies),
        ]
    }

    fn pictures(&self, _: &[Invocation]) -> Vec<Picture> {
        let Some((first, example)) = self.simplest() else { return Vec::new() };
        let draw_any = |finding: &isolation::Finding| {
            finding.examples.iter().find_map(|example| draw(finding.anomaly, example, &self.names))
        };

        // The anomaly of the first sentence comes first.
        let leading = match &self.lost {
            Some(lost) => Some(pictures::transactions::draw_with_meaning(
                first.anomaly,
                "an acknowledged append is missing",
                &[lost.writer.clone(), lost.reader.clone()],
                &self.names,
            )),
            None => draw(first.anomaly, example, &self.names).or_else(|| draw_any(first)),
        };
        let others = self.forbidden().filter(|finding| finding.anomaly != first.anomaly).filter_map(draw_any);
        leading.into_iter().chain(others).take(PICTURES_MAX).collect()
    }
}

/// Draws an example if it has two orders, a cycle or transactions.
fn draw(anomaly: Anomaly, example: &isolation::Example, names: &Names) -> Option<Picture> {
    match (&example.orders, &example.cycle) {
        (Some(orders), _) => Some(pictures::order::draw(orders, names)),
        (None, Some(cycle)) => Some(pictures::cycle::draw(anomaly, cycle, names)),
        (None, None) if example.witnesses.is_empty() => None,
        (None, None) => Some(pictures::transactions::draw(anomaly, &example.witnesses, names)),
    }
}
