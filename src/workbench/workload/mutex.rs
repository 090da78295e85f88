//! `mutex`: Knossos' histories of a lock. The workload has no tests.

use std::collections::HashMap;
use std::sync::Arc;

use super::contract::{Detail, Finding, Generator, Headline, Workload};
use super::lin_kv::STEPS_MAX;
use super::properties::{Form, Properties};
use super::rpc::Rpc;
use super::untested::NoOperations;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::client_order::Ties;
use crate::workbench::checker::linearizable::RegisterOperation;
use crate::workbench::checker::linearizable::mutex::{self, ACQUIRE, MutexResults, RELEASE};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{Invocation, Names, Operation};

#[derive(Clone, Copy, Debug)]
pub(super) struct Mutex;

impl Workload for Mutex {
    fn name(&self) -> &'static str {
        "mutex"
    }

    fn about(&self) -> &'static str {
        "A linearizable lock with acquire and release"
    }

    fn properties(&self) -> Properties {
        Properties { form: Form::OwnWithKey, ..Properties::default() }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        Vec::new()
    }

    fn operations(&self) -> Vec<&'static str> {
        vec!["acquire", "release"]
    }

    fn generator(&self, _: &Settings) -> Box<dyn Generator> {
        Box::new(NoOperations)
    }

    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
        self.check_with_names(history, settings, &Arc::default())
    }

    fn check_with_names(&self, history: &[Invocation], _: &Settings, names: &Arc<Names>) -> Box<dyn Finding> {
        let mut locks = Vec::new();
        let mut keys = HashMap::new();
        let mut operations = Vec::with_capacity(history.len());
        for invocation in history {
            let key = *keys.entry(lock(&invocation.operation, names)).or_insert_with_key(|lock| {
                locks.push(lock.clone());
                i64::try_from(locks.len() - 1).unwrap_or(i64::MAX)
            });
            operations.push(RegisterOperation {
                key,
                process: invocation.process as u64,
                action: if invocation.operation.f == "acquire" { ACQUIRE } else { RELEASE },
                interval: invocation.interval,
                completion: invocation.outcome.completion(),
            });
        }
        Box::new(mutex::check(&operations, locks, Ties::of(history), STEPS_MAX, names))
    }
}

/// The name of an operation's lock. Only the value `[key, anything]` selects a lock: Knossos ignores other values.
fn lock(operation: &Operation, names: &Names) -> String {
    match operation.value.item(0) {
        Some(key) if operation.value.item_count() == Some(2) => format!("lock {}", names.data(&key)),
        _ => "the lock".to_owned(),
    }
}

impl Finding for MutexResults {
    fn verdict(&self) -> Verdict {
        self.registers.verdict
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn headline(&self) -> Option<Headline> {
        Some(Headline::nonlinearizable(self.registers.anomalies.total, self.registers.keys, "lock"))
    }

    fn anomalies(&self) -> Vec<String> {
        self.registers.anomalies()
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        self.registers.offending(history)
    }

    fn details(&self) -> Vec<Detail> {
        vec![
            Detail::new("keys", "locks", self.registers.keys),
            Detail::new("anomalies", "not linearizable", self.registers.anomalies.total),
            Detail::new("undecided", "unknown", self.registers.undecided.total),
            Detail::new("explained", "", self.registers.explained),
        ]
    }
}
