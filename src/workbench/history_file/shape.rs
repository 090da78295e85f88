//! Converts values from the forms that other programs write to the forms of this crate's workloads.

use std::borrow::Cow;

use super::error::{Misfit, misfit};
use super::event::integer;
use crate::workbench::history::Names;
use crate::workbench::history::Operation;
use crate::workbench::history::data::Data;
use crate::workbench::workload::Workload;

/// A value, with the key of its set or counter if a file has several sets or counters.
pub(super) type Keyed<T> = (Option<i64>, T);

/// Returns the workload's name for a kind of operation.
pub(super) fn kind(names: &[&'static str], f: Option<&str>) -> Option<&'static str> {
    const OTHERS: [(&str, &str); 7] = [
        ("get", "read"),
        ("r", "read"),
        ("put", "write"),
        ("w", "write"),
        ("compare-and-set", "cas"),
        ("add", "broadcast"),
        ("broadcast", "add"),
    ];
    let find = |f: &str| names.iter().copied().find(|name| name.eq_ignore_ascii_case(f));
    match (f, names) {
        // Elle ignores `f`: it reads only the micro-operations.
        (_, ["txn"]) => Some("txn"),
        (None, [only]) => Some(only),
        (None, _) => None,
        (Some(f), _) => find(f)
            .or_else(|| OTHERS.iter().filter(|(other, _)| *other == f).find_map(|(_, name)| find(name))),
    }
}

/// Adds the key to a value, if the file has the key in a separate member. In such a file, an empty string means that there is
/// no value, unless a client wrote an empty string.
pub(super) fn with_key(
    workload: &dyn Workload,
    value: Data,
    more: &[(Box<str>, Data)],
    names: &Names,
) -> Data {
    let key = more.iter().find(|(name, key)| &**name == "key" && *key != Data::Null);
    match (key, Form::of(workload)) {
        (Some((_, key)), Form::Registers | Form::Object { .. }) => {
            let is_missing = value == "".into() && !names.has(&value);
            Data::list([key.clone(), if is_missing { Data::Null } else { value }])
        }
        _ => value,
    }
}

/// Converts the value of an invocation to an operation of the workload.
pub(super) fn operation(
    workload: &dyn Workload,
    f: &'static str,
    value: Data,
    names: &mut Names,
) -> Result<Keyed<Operation>, Misfit> {
    if let (Form::Object { .. }, Some((key, Data::Null))) = (Form::of(workload), pair(&value)) {
        return Ok((Some(number(&key, names)), Operation { f, value: Data::Null }));
    }
    let operation = Operation { f, value };
    let Some(expected) = workload.misfit(&operation, None) else { return Ok((None, operation)) };
    let mut others = others(workload, None, &operation.value, names).into_iter();
    let other = others.find_map(|(key, value)| {
        let operation = Operation { f, value };
        workload.misfit(&operation, None).is_none().then_some((key, operation))
    });
    other.map_or_else(|| misfit(expected, &operation.value), Ok)
}

/// Converts the result of a successful operation. `key` is the key of its set or counter.
pub(super) fn answer(
    workload: &dyn Workload,
    operation: &Operation,
    key: Option<i64>,
    value: Data,
    names: &mut Names,
) -> Result<Keyed<Data>, Misfit> {
    if key.is_some() && operation.f != "read" {
        return Ok((key, operation.value.clone()));
    }
    let expected = match workload.misfit(operation, Some(&value)) {
        None if key.is_none() => return Ok((None, value)),
        None => "the value of a read to be [key, value], like the value of its invocation",
        Some(expected) => expected,
    };
    let mut others = others(workload, Some(operation), &value, names).into_iter();
    let fits = |(of, other): &Keyed<Data>| {
        (key.is_none() || *of == key) && workload.misfit(operation, Some(other)).is_none()
    };
    others.find(fits).map_or_else(|| misfit(expected, &value), Ok)
}

/// The forms of values that a workload accepts in files.
enum Form {
    /// Registers with keys. A file can have one register without a key.
    Registers,
    Transactions,
    /// One set or counter. A file can have several, each with a key.
    Object {
        has_elements: bool,
    },
    /// The balances of accounts.
    Bank,
    /// Only the workload's own form.
    Own,
}

impl Form {
    fn of(workload: &dyn Workload) -> Self {
        match workload.name() {
            "lin-kv" => Self::Registers,
            "txn-list-append" | "txn-rw-register" => Self::Transactions,
            "broadcast" | "g-set" | "set" => Self::Object { has_elements: true },
            "g-counter" | "pn-counter" | "counter" => Self::Object { has_elements: false },
            "bank" => Self::Bank,
            _ => Self::Own,
        }
    }
}

/// Converts a value from another form to the workload's own form. Returns all possible interpretations.
fn others(
    workload: &dyn Workload,
    asked: Option<&Operation>,
    value: &Data,
    names: &mut Names,
) -> Vec<Keyed<Data>> {
    match Form::of(workload) {
        Form::Registers => {
            let key = asked.and_then(|of| of.value.item(0)).unwrap_or(Cow::Owned(Data::Int(0)));
            let value = numbers(value, names);
            vec![(None, value.clone()), (None, Data::list([key.into_owned(), value]))]
        }
        Form::Transactions => transaction(value, names).map(|of| (None, of)).into_iter().collect(),
        Form::Object { has_elements } => {
            let keyed = pair(value)
                .filter(|(_, of)| asked.is_none_or(|_| of.item_count().is_some() || !has_elements));
            let keyed = keyed.map(|(key, of)| (Some(number(&key, names)), of));
            let forms = keyed.into_iter().chain([(None, value.clone())]);
            let mut own = |of: &Data| if has_elements { numbers(of, names) } else { integers(of) };
            forms.map(|(key, of)| (key, own(&of))).collect()
        }
        Form::Bank => vec![(None, integers(value))],
        Form::Own => Vec::new(),
    }
}

/// The two items of `[key, value]`.
fn pair(value: &Data) -> Option<(Data, Data)> {
    let (key, of) = (value.item(0)?, value.item(1)?);
    let is_pair = value.item_count() == Some(2) && key.item_count().is_none() && *key != Data::Null;
    is_pair.then(|| (key.into_owned(), of.into_owned()))
}

/// Returns the value with a number for each name.
fn numbers(value: &Data, names: &mut Names) -> Data {
    match value {
        Data::Null | Data::Int(_) | Data::Ints(_) | Data::Beginning(..) | Data::Pairs(_) => value.clone(),
        Data::List(items) => Data::list(items.iter().map(|item| numbers(item, names))),
        name => Data::Int(number(name, names)),
    }
}

/// Returns the value with integers for numbers in quotes and for floats without a fraction.
fn integers(value: &Data) -> Data {
    match value {
        Data::List(items) => Data::list(items.iter().map(integers)),
        Data::Map(members) => {
            Data::Map(members.iter().map(|(key, value)| (key.clone(), integers(value))).collect())
        }
        value => super::event::integer(value).map_or_else(|| value.clone(), Data::Int),
    }
}

/// Converts micro-operations. Accepts other forms, such as `[:read key]`.
fn transaction(value: &Data, names: &mut Names) -> Option<Data> {
    value.item_count()?;
    let micro_operation = |of: Cow<'_, Data>| {
        let f = of.item(0)?;
        let f = match f.as_text()?.trim_start_matches(':') {
            "read" | "get" => "r",
            "write" | "put" => "w",
            other => other,
        };
        let key = Data::Int(number(&*of.item(1).filter(|key| **key != Data::Null)?, names));
        let value = numbers(&of.item(2).unwrap_or_default(), names);
        (of.item_count() <= Some(3)).then(|| Data::List(vec![f.into(), key, value]))
    };
    value.items().map(micro_operation).collect::<Option<Vec<_>>>().map(Data::list)
}

/// Returns the value if it is an integer, or the number that replaces it.
pub(super) fn number(value: &Data, names: &mut Names) -> i64 {
    names.number(value, integer(value))
}
