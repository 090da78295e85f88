//! `append`: Porcupine's histories of keys that hold strings. The workload has no tests.

use std::sync::Arc;

use super::contract::{Detail, Finding, Generator, Headline, Workload};
use super::lin_kv::STEPS_MAX;
use super::properties::{Form, Properties};
use super::rpc::Rpc;
use super::untested::NoOperations;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::client_order::Ties;
use crate::workbench::checker::linearizable::strings::{self, Kind, StringOperation, StringResults};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation};

#[derive(Clone, Copy, Debug)]
pub(super) struct Append;

impl Workload for Append {
    fn name(&self) -> &'static str {
        "append"
    }

    fn about(&self) -> &'static str {
        "Linearizable strings with get, put and append"
    }

    fn properties(&self) -> Properties {
        Properties { form: Form::OwnWithKey, ..Properties::default() }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        Vec::new()
    }

    fn operations(&self) -> Vec<&'static str> {
        vec!["get", "put", "append"]
    }

    fn generator(&self, _: &Settings) -> Box<dyn Generator> {
        Box::new(NoOperations)
    }

    fn is_idempotent(&self, f: &str) -> bool {
        f == "get"
    }

    fn misfit(&self, operation: &Operation, result: Option<&Data>) -> Option<&'static str> {
        let Some((key, _)) = key_and_text(&operation.value) else {
            return Some("the value to be [key, string] or [key, null]");
        };

        let result = result.filter(|_| operation.f == "get")?;
        let fits = key_and_text(result).is_some_and(|(other, _)| other == key);
        (!fits).then_some("the value of a get to be [key, string] or [key, null], with the requested key")
    }

    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
        self.check_with_names(history, settings, &Arc::default())
    }

    fn check_with_names(&self, history: &[Invocation], _: &Settings, names: &Arc<Names>) -> Box<dyn Finding> {
        let operations: Vec<_> = history
            .iter()
            .enumerate()
            .filter_map(|(index, invocation)| string_operation(index, invocation))
            .collect();
        Box::new(strings::check(&operations, Ties::of(history), STEPS_MAX, names))
    }
}

/// The key, as JSON, and the string of `[key, string]`. Null is the empty string.
fn key_and_text(value: &Data) -> Option<(String, &str)> {
    let Data::List(items) = value else { return None };
    match &items[..] {
        [key, Data::Null] => Some((key.to_string(), "")),
        [key, text] => Some((key.to_string(), text.as_text()?)),
        _ => None,
    }
}

fn string_operation(index: usize, invocation: &Invocation) -> Option<StringOperation<'_>> {
    let request = &invocation.operation.value;
    let (kind, value) = match invocation.operation.f {
        "get" => (Kind::Get, invocation.answer()?),
        "put" => (Kind::Put, request),
        _ => (Kind::Append, request),
    };
    let (key, text) = key_and_text(value)?;
    Some(StringOperation {
        index,
        process: invocation.process,
        key,
        kind,
        text,
        interval: invocation.interval,
        completion: invocation.outcome.completion(),
    })
}

impl Finding for StringResults {
    fn verdict(&self) -> Verdict {
        self.verdict
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn headline(&self) -> Option<Headline> {
        Some(Headline::nonlinearizable(self.wrong.total, self.keys, "key"))
    }

    fn anomalies(&self) -> Vec<String> {
        if self.wrong.is_empty() { Vec::new() } else { vec!["nonlinearizable".to_owned()] }
    }

    fn offending(&self, _: &[Invocation]) -> Vec<usize> {
        self.wrong.listed.iter().map(|wrong| wrong.index).collect()
    }

    fn details(&self) -> Vec<Detail> {
        vec![
            Detail::new("keys", "keys", self.keys),
            Detail::new("anomalies", "not linearizable", self.wrong.total),
            Detail::new("undecided", "unknown", self.undecided.total),
            Detail::new("gets", "", self.gets),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(key: &str, text: Data) -> Data {
        Data::list([key.into(), text])
    }

    #[test]
    fn a_get_returns_a_string_or_null_of_its_key() {
        let get = Operation::new("get", value("a", Data::Null));
        let fits = |result| Append.misfit(&get, Some(&result)).is_none();
        assert!(fits(value("a", "x".into())) && fits(value("a", Data::Null)));
        assert!(!fits(value("b", "x".into())) && !fits(value("a", 1.into())) && !fits("x".into()));
    }
}
