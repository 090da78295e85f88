//! `lin-kv`: linearizable registers with reads, writes and compare-and-set.

mod evidence;
mod operations;
pub(crate) mod refusals;
mod registers;

use std::sync::Arc;

use serde_json::json;

use self::evidence::WithEvidence;
pub(crate) use self::evidence::unread_keys;
use self::operations::{key_and_action, operations_and_initial, register_operation};
use self::registers::Registers;
use super::contract::{
    CallFailure, Client, CompletedTest, Detail, Finding, Generator, Headline, Picture, Step, UnknownCause,
    Workload,
};
use super::pictures;
use super::properties::{Form, Initial, Properties};
use super::rpc::Shape::{Integer, Nullable};
use super::rpc::{Field, MalformedReply, Reply, RequestBody, Rpc};
use crate::time::Duration;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::client_order::Ties;
use crate::workbench::checker::linearizable::{self, Action, Anomaly, RegisterOperation, Rules};
use crate::workbench::checker::question::{Mark, Missed, QUESTIONS_MAX, Question};
use crate::workbench::checker::{Completion, Verdict};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation, Outcome};

const KEY: Field = Field::new("key", Integer, "the register", "5");

static READ: Rpc = Rpc::new("read", "read_ok", "Requests the value of a key")
    .takes(&[KEY])
    .returns(&[Field::new(
        "value",
        Nullable(&Integer),
        "the value; null, or error 20, if the key was never written",
        "3",
    )])
    .with_errors(&[(ErrorCode::KEY_DOES_NOT_EXIST, "the key was never written")]);

static WRITE: Rpc = Rpc::new("write", "write_ok", "Writes the value of a key")
    .takes(&[KEY, Field::new("value", Integer, "the new value", "3")]);

static CAS: Rpc = Rpc::new("cas", "cas_ok", "Replaces the value of a key if it is `from`")
    .takes(&[
        KEY,
        Field::new("from", Integer, "the expected value", "3"),
        Field::new("to", Integer, "the new value", "4"),
    ])
    .with_errors(&[
        (ErrorCode::KEY_DOES_NOT_EXIST, "the key was never written"),
        (ErrorCode::PRECONDITION_FAILED, "the value is not `from`"),
    ]);

/// See the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct LinKv;

impl Workload for LinKv {
    fn name(&self) -> &'static str {
        "lin-kv"
    }

    fn about(&self) -> &'static str {
        "Linearizable registers with read, write and compare-and-set"
    }

    fn properties(&self) -> Properties {
        Properties {
            is_in_maelstrom: true,
            keeps_client_after: &["read", "write", "cas"],
            never_refused: &["write"],
            form: Form::Registers,
            initial: Some(Initial::Register),
            ..Properties::default()
        }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&READ, &WRITE, &CAS]
    }

    fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
        let registers = Registers::new(settings);
        if settings.search.keeps_evidence {
            Box::new(WithEvidence::new(registers))
        } else {
            Box::new(registers)
        }
    }

    fn client(&self, _: &Settings) -> Box<dyn Client> {
        Box::new(RegisterClient)
    }

    fn may_need_a_leader(&self) -> bool {
        true
    }

    /// As short as in Maelstrom, because a history with fewer concurrent operations is faster to check.
    fn patience(&self, settings: &Settings) -> Duration {
        settings.latency.times(10).max(Duration::from_secs(1))
    }

    fn misfit(&self, operation: &Operation, answer: Option<&Data>) -> Option<&'static str> {
        let Some((key, _)) = key_and_action(operation) else {
            return Some(
                "the value to be [key, null] of a read, [key, value] or [key, [from, to]], of integers of 64 bits",
            );
        };
        if operation.f != "read" {
            return None;
        }

        let result = answer?;
        let has_key = result.item(0).is_some_and(|item| item.as_int() == Some(key));
        let has_value = matches!(result.item(1).as_deref(), Some(Data::Null | Data::Int(_)));
        if has_key && has_value {
            return None;
        }
        Some(
            "the value of a read to be [key, value], with the requested key, and null or an integer of 64 bits",
        )
    }

    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
        self.check_with_names(history, settings, &Arc::default())
    }

    fn check_with_names(
        &self,
        history: &[Invocation],
        settings: &Settings,
        names: &Arc<Names>,
    ) -> Box<dyn Finding> {
        let (operations, initial) = operations_and_initial(history, settings);
        let ties = Ties::of(history);
        Box::new(match initial {
            None => linearizable::check(&operations, ties, STEPS_MAX, names),
            initial => linearizable::check_from(Rules { initial, ties }, &operations, STEPS_MAX, names),
        })
    }

    /// Suggests no initial value, because the registers of a test start without one.
    #[expect(private_interfaces, reason = "see the trait")]
    fn check_test(&self, test: &CompletedTest<'_>) -> Box<dyn Finding> {
        let operations: Vec<_> = test.history.iter().filter_map(register_operation).collect();
        Box::new(linearizable::check_from(
            test.settings.initial.register.into(),
            &operations,
            STEPS_MAX,
            test.names,
        ))
    }
}

/// Maximum steps of the search for an order of a key's operations. This many steps take some seconds.
pub(super) const STEPS_MAX: u64 = 100_000_000;

#[derive(Debug)]
struct RegisterClient;

impl Client for RegisterClient {
    fn begin(&mut self, operation: &Operation, request: &mut RequestBody) -> Step {
        let Some((key, action)) = key_and_action(operation) else {
            return Step::Done(Outcome::Fail("not an operation of lin-kv".into()));
        };
        match action {
            Action::Read(_) => request.call(&READ).field("key", key),
            Action::Write(value) => request.call(&WRITE).field("key", key).field("value", value),
            Action::Cas { from, to } => {
                request.call(&CAS).field("key", key).field("from", from).field("to", to)
            }
        };
        Step::Call
    }

    fn reply(
        &mut self,
        operation: &Operation,
        reply: Reply<'_>,
        _: &mut RequestBody,
    ) -> Result<Step, MalformedReply> {
        if operation.f != "read" {
            return Ok(Step::ok(operation.value.clone()));
        }
        let key = operation.value.item(0).unwrap_or_default().into_owned();
        Ok(Step::ok(Data::list([key, reply.data("value")])))
    }

    /// A read of a missing key is successful. Maelstrom ignores this error response.
    fn failed(&mut self, operation: &Operation, failure: &CallFailure, _: &mut RequestBody) -> Step {
        let is_missing =
            matches!(failure, CallFailure::Error(error) if error.code == ErrorCode::KEY_DOES_NOT_EXIST);
        if is_missing && operation.f == "read" {
            return Step::ok(operation.value.clone());
        }
        Step::Done(failure.outcome())
    }
}

/// Maximum keys with a picture.
const PICTURES_MAX: usize = 8;

/// Creates the question about the newest write that an operation should have seen.
fn question(anomaly: &Anomaly, history: &[Invocation], names: &Names) -> Option<Question> {
    let reader = &anomaly.operation;
    let failed = match anomaly.origin {
        linearizable::Origin::Failed(write) => Some(write),
        _ => failed_overwrite(anomaly, history),
    };
    if let Some(write) = &failed {
        let mark = Mark::of(&write.key, &write.writes()?);
        return Some(Question::Denied {
            write: index_of(write, history)?,
            mark,
            read: index_of(reader, history)?,
        });
    }

    let write = anomaly.missed_write()?;
    let value = write.writes()?;

    let key = names.value(reader.key);
    let name = match write.action {
        Action::Cas { from, to } => {
            format!("the change of key {key} from {} to {}", names.value(from), names.value(to))
        }
        _ => format!("the write of {} to key {key}", names.value(value)),
    };
    let same_writes = history.iter().filter_map(register_operation).filter(|other| {
        other.key == reader.key
            && other.writes() == Some(value)
            && other.interval.invoked <= reader.interval.completed
            && other.interval.completed >= write.interval.invoked
    });

    Some(Question::Missed(Missed {
        write: index_of(write, history)?,
        name,
        mark: Mark::of(&reader.key, &value),
        is_unique: same_writes.count() == 1,
        read: index_of(reader, history)?,
        saw: None,
    }))
}

/// Returns a failed write of the value that an operation saw, if it can have replaced the write that seems to be missed.
fn failed_overwrite(anomaly: &Anomaly, history: &[Invocation]) -> Option<RegisterOperation> {
    let (reader, missed) = (&anomaly.operation, anomaly.missed_write()?);
    let seen = reader.needs()?;
    // Most histories have many failed comparisons with each value.
    history.iter().filter(|invocation| !invocation.is_mismatch()).filter_map(register_operation).rfind(
        |write| {
            (write.key, write.writes(), write.completion) == (reader.key, Some(seen), Completion::Fail)
                && write.interval.invoked <= reader.interval.completed
                && write.interval.completed >= missed.interval.invoked
        },
    )
}

fn index_of(operation: &RegisterOperation, history: &[Invocation]) -> Option<usize> {
    let simultaneous = history.iter().enumerate().filter(|(_, invocation)| {
        invocation.process as u64 == operation.process && invocation.interval == operation.interval
    });
    // Without a latency, a client can complete several operations at one instant.
    let (index, _) =
        simultaneous.min_by_key(|(_, invocation)| register_operation(invocation) != Some(*operation))?;
    Some(index)
}

/// The longest order of a key, for `results.json`.
fn longest_order(anomaly: &Anomaly, names: &Names) -> serde_json::Value {
    let order: Vec<_> = anomaly.order.iter().map(|operation| operation.describe(names)).collect();
    json!({"key": anomaly.operation.key, "order": order, "stuck_at": anomaly.operation.describe(names)})
}

impl Finding for linearizable::LinearizableResults {
    fn verdict(&self) -> Verdict {
        self.verdict
    }

    fn unknown_cause(&self) -> UnknownCause {
        UnknownCause::undecided_if(!self.undecided.is_empty())
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn headline(&self) -> Option<Headline> {
        Some(Headline::nonlinearizable(self.anomalies.total, self.keys, "key"))
    }

    fn anomalies(&self) -> Vec<String> {
        if self.anomalies.is_empty() { Vec::new() } else { vec!["nonlinearizable".to_owned()] }
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        let operations = self.anomalies.listed.iter().flat_map(|anomaly| match &anomaly.origin {
            linearizable::Origin::Failed(write) => vec![&anomaly.operation, write],
            _ => vec![&anomaly.operation],
        });
        operations.filter_map(|operation| index_of(operation, history)).collect()
    }

    fn questions(&self, history: &[Invocation]) -> Vec<Question> {
        let anomalies = self.anomalies.listed.iter().take(QUESTIONS_MAX);
        anomalies.filter_map(|anomaly| question(anomaly, history, &self.names)).collect()
    }

    fn pictures(&self, history: &[Invocation]) -> Vec<Picture> {
        if self.anomalies.is_empty() {
            return Vec::new();
        }

        let locate = |operation: &RegisterOperation| {
            index_of(operation, history).map(|index| (index, history[index].node))
        };
        let operations: Vec<_> = history.iter().filter_map(register_operation).collect();
        let anomalies = self.anomalies.listed.iter().take(PICTURES_MAX);
        anomalies.map(|anomaly| pictures::register::draw(anomaly, &operations, &self.names, locate)).collect()
    }

    fn details(&self) -> Vec<Detail> {
        let orders: Vec<_> =
            self.anomalies.listed.iter().map(|anomaly| longest_order(anomaly, &self.names)).collect();
        vec![
            Detail::new("keys", "keys", self.keys),
            Detail::new("anomalies", "not linearizable", self.anomalies.total),
            Detail::new("undecided", "unknown", self.undecided.total),
            Detail::new("explained", "", self.explained),
            Detail::new("longest_orders", "", orders),
        ]
    }
}
