//! Replaces each `"$field"` in a request of a workload program by a field of an earlier response.

use std::collections::HashMap;

use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, NOT_SENT, Operation};

/// Returns `token` for the value `"$token"`.
fn referenced_field(value: &Data) -> Option<&str> {
    value
        .as_text()?
        .strip_prefix('$')
        .filter(|name| name.starts_with(|first: char| first.is_alphabetic() || first == '_'))
}

/// Replaces each `"$field"` in a value by the result of `find`. The error is the first field without a result.
fn replace<'a, 'b>(value: &'a Data, find: &impl Fn(&str) -> Option<&'b Data>) -> Result<Data, &'a str> {
    Ok(match (value, referenced_field(value)) {
        (_, Some(name)) => find(name).ok_or(name)?.clone(),
        (Data::List(items), _) => {
            Data::list(items.iter().map(|item| replace(item, find)).collect::<Result<Vec<_>, _>>()?)
        }
        (Data::Map(fields), _) => Data::Map(
            fields
                .iter()
                .map(|(name, item)| Ok((name.clone(), replace(item, find)?)))
                .collect::<Result<_, &str>>()?,
        ),
        _ => value.clone(),
    })
}

pub(crate) fn has_placeholder(operation: &Operation) -> bool {
    replace(&operation.value, &|_| None).is_err()
}

/// The responses that the clients of a test have received. It reads each operation once, when a request needs it.
#[derive(Debug, Default)]
pub(crate) struct Received {
    /// The length of the history at the last request.
    seen: usize,
    by_process: HashMap<usize, OfProcess>,
}

#[derive(Debug, Default)]
struct OfProcess {
    /// Its indexes in the history.
    operations: Vec<usize>,
    /// A key such as `"$id"` has its own view, because the response that gives the key belongs to it too.
    by_key_field: HashMap<Option<String>, View>,
}

#[derive(Debug, Default)]
struct View {
    /// The number of operations of the process that the view includes.
    seen: usize,
    /// The last key that a response has given, as JSON.
    given_key: Option<String>,
    /// For each key as JSON and each field, the last operation whose response has that field.
    last: HashMap<(Option<String>, String), usize>,
}

impl Received {
    /// Replaces each `"$field"` by that field of the last response with it, for the same client and key.
    ///
    /// Returns `None` if there is nothing to replace. The error says why the request cannot be sent.
    pub(crate) fn fill(
        &mut self,
        operation: &Operation,
        process: usize,
        history: &[Invocation],
    ) -> Result<Option<Operation>, Box<str>> {
        if !has_placeholder(operation) {
            return Ok(None);
        }
        for (index, invocation) in history.iter().enumerate().skip(self.seen) {
            self.by_process.entry(invocation.process).or_default().operations.push(index);
        }
        self.seen = history.len();

        let written = operation.value.get("key");
        let key_field = written.and_then(referenced_field);
        let OfProcess { operations, by_key_field } = self.by_process.entry(process).or_default();
        let view = by_key_field.entry(key_field.map(str::to_owned)).or_default();
        // A process has one operation at a time, so all its earlier ones have their results.
        for &index in &operations[view.seen..] {
            view.add(index, &history[index], key_field);
        }
        view.seen = operations.len();

        let key = if key_field.is_some() { view.given_key.clone() } else { written.map(Data::to_string) };
        let find = |name: &str| history[*view.last.get(&(key.clone(), name.to_owned()))?].answer()?.get(name);
        let fields =
            replace(&operation.value, &find).map_err(|name| format!("{NOT_SENT}\"${name}\" has no value"))?;
        Ok(Some(Operation::new(operation.f, fields)))
    }
}

impl View {
    fn add(&mut self, index: usize, invocation: &Invocation, key_field: Option<&str>) {
        let Some(response @ Data::Map(fields)) = invocation.answer() else { return };
        let mut keys = vec![invocation.operation.value.get("key").map(Data::to_string)];
        if let Some(given) = key_field.and_then(|name| response.get(name)) {
            self.given_key = Some(given.to_string());
            keys.push(self.given_key.clone());
        }
        for key in keys {
            for name in fields.iter().filter_map(|(name, _)| name.as_text()) {
                self.last.insert((key.clone(), name.to_owned()), index);
            }
        }
    }
}
