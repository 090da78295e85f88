//! Converts values from the forms that other programs write to the forms of this crate's workloads.

use std::borrow::Cow;

use super::error::InvalidEvent;
use super::event::whole_number;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Names, Operation};
use crate::workbench::workload::properties::Form;
use crate::workbench::workload::{Workload, properties};

/// A value, with the key of its set or counter if a file has several sets or counters.
pub(super) type Keyed<T> = (Option<i64>, T);

/// Returns the workload's name for a kind of operation.
pub(super) fn kind(names: &[&'static str], f: Option<&str>) -> Option<&'static str> {
    const ALIASES: [(&str, &str); 7] = [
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
        (Some(f), _) => find(f).or_else(|| {
            let (_, name) = ALIASES.iter().find(|(alias, _)| *alias == f)?;
            find(name)
        }),
    }
}

/// An operation that changes a counter, and whose value has no sign.
#[derive(Clone, Copy)]
pub(super) enum Step {
    Increment,
    Decrement,
}

impl Step {
    /// The workload's name for both operations.
    pub(super) const KIND: &str = "add";

    pub(super) fn of(workload: &dyn Workload, f: Option<&str>) -> Option<Self> {
        let step = match f? {
            "increment" | "incr" | "inc" => Self::Increment,
            "decrement" | "decr" | "dec" => Self::Decrement,
            _ => return None,
        };
        matches!(properties(workload).form, Form::Object { has_elements: false }).then_some(step)
    }

    /// Converts an amount to the added number. Without an amount, the counter changes by 1. Other values stay as they are.
    pub(super) fn delta(self, value: Data) -> Data {
        if let Some((key, amount)) = pair(&value) {
            return Data::list([key, self.delta(amount)]);
        }

        let amount = if value == Data::Null { Some(1) } else { integers(&value).as_int() };
        match (self, amount) {
            (_, None) => value,
            (Self::Increment, Some(amount)) => Data::Int(amount),
            (Self::Decrement, Some(amount)) => amount
                .checked_neg()
                .map_or_else(|| Data::Raw(amount.unsigned_abs().to_string().into()), Data::Int),
        }
    }
}

/// Returns the value as `[key, value]`, if the file has the key in a separate member. For registers, sets and counters in such a
/// file, an empty string means that there is no value, unless a client wrote an empty string.
pub(super) fn with_key(
    workload: &dyn Workload,
    value: Data,
    more: &[(Box<str>, Data)],
    names: &Names,
) -> Data {
    let Some((_, key)) = more.iter().find(|(name, key)| &**name == "key" && *key != Data::Null) else {
        return value;
    };

    let is_missing = match properties(workload).form {
        Form::Registers | Form::Object { .. } => value.as_text() == Some("") && !names.has(&value),
        Form::OwnWithKey => false,
        Form::Transactions | Form::Bank | Form::Own => return value,
    };
    Data::list([key.clone(), if is_missing { Data::Null } else { value }])
}

/// Converts the value of an invocation to an operation of the workload.
pub(super) fn operation(
    workload: &dyn Workload,
    f: &'static str,
    value: Data,
    names: &mut Names,
) -> Result<Keyed<Operation>, InvalidEvent> {
    if let Form::Object { .. } = properties(workload).form
        && let Some((key, Data::Null)) = pair(&value)
    {
        return Ok((Some(number(&key, names)), Operation { f, value: Data::Null }));
    }

    let operation = Operation { f, value };
    let Some(expected) = workload.misfit(&operation, None) else { return Ok((None, operation)) };
    for (key, value) in interpretations(workload, None, &operation.value, names) {
        let converted = Operation { f, value };
        if workload.misfit(&converted, None).is_none() {
            return Ok((key, converted));
        }
    }
    Err(InvalidEvent::new(expected, operation.value))
}

/// Converts the result of a successful operation. `key` is the key of its set or counter.
pub(super) fn result(
    workload: &dyn Workload,
    operation: &Operation,
    key: Option<i64>,
    value: Data,
    names: &mut Names,
) -> Result<Keyed<Data>, InvalidEvent> {
    if key.is_some() && operation.f != "read" {
        return Ok((key, operation.value.clone()));
    }

    let writes_nil =
        operation.f == "write" && operation.value.item(1).as_deref() == Some(&Data::Int(Names::NIL));
    if writes_nil && pair(&value).as_ref().map_or(&value, |(_, written)| written) != &Data::Null {
        return Err(InvalidEvent::new("nil, like the value of the invocation of this write", value));
    }

    let expected = match workload.misfit(operation, Some(&value)) {
        None if key.is_none() => return Ok((None, value)),
        None => "the value of a read to be [key, value], like the value of its invocation",
        Some(expected) => expected,
    };
    for (result_key, converted) in interpretations(workload, Some(operation), &value, names) {
        if (key.is_none() || result_key == key) && workload.misfit(operation, Some(&converted)).is_none() {
            return Ok((result_key, converted));
        }
    }
    Err(InvalidEvent::new(expected, value))
}

/// Whether a value is that of a request to a register, without its key.
pub(super) fn repeats_without_key(
    workload: &dyn Workload,
    request: &Operation,
    value: &Data,
    names: &mut Names,
) -> bool {
    let (Form::Registers, Some(key)) = (properties(workload).form, request.value.item(0)) else {
        return false;
    };
    let keyed = Data::list([key.into_owned(), value.clone()]);
    operation(workload, request.f, keyed, names).is_ok_and(|(_, repeated)| repeated == *request)
}

/// Converts a value from another form to the workload's own form. Returns all possible interpretations.
///
/// `request` is the operation if the value is its result.
fn interpretations(
    workload: &dyn Workload,
    request: Option<&Operation>,
    value: &Data,
    names: &mut Names,
) -> Vec<Keyed<Data>> {
    match properties(workload).form {
        Form::Registers => {
            let key = request.and_then(|request| request.value.item(0)).map_or(Data::Int(0), Cow::into_owned);
            let value = numbers(value, names);
            let mut values = vec![value.clone(), Data::list([key, value])];
            if request.is_none() {
                // A write of nil deletes the value. A read fits before these are tried.
                let with_nil: Vec<_> = values.iter().filter_map(with_nil_as_value).collect();
                values.extend(with_nil);
            }
            values.into_iter().map(|value| (None, value)).collect()
        }
        Form::Transactions => match transaction(value, names) {
            Some(transaction) => vec![(None, transaction)],
            None => Vec::new(),
        },
        Form::Object { has_elements } => {
            let convert = |value: &Data, names: &mut Names| {
                if has_elements { numbers(value, names) } else { integers(value) }
            };
            // A set with two elements is not `[key, value]`.
            let needs_list = has_elements && request.is_some();

            let mut interpretations = Vec::new();
            if let Some((key, inner)) = pair(value)
                && (!needs_list || inner.item_count().is_some() || inner == Data::Null)
            {
                let key = number(&key, names);
                interpretations.push((Some(key), convert(&inner, names)));
            }
            interpretations.push((None, convert(value, names)));
            interpretations
        }
        Form::Bank => vec![(None, integers(value))],
        Form::OwnWithKey | Form::Own => Vec::new(),
    }
}

/// The two items of `[key, value]`.
pub(super) fn pair(list: &Data) -> Option<(Data, Data)> {
    if list.item_count() != Some(2) {
        return None;
    }
    let key = list.item(0)?;
    if key.item_count().is_some() || *key == Data::Null {
        return None;
    }
    Some((key.into_owned(), list.item(1)?.into_owned()))
}

/// Returns `[key, value]` or `[key, [from, to]]` with [`Names::NIL`] for each value that is nil.
fn with_nil_as_value(request: &Data) -> Option<Data> {
    let convert = |value: &Data| if *value == Data::Null { Data::Int(Names::NIL) } else { value.clone() };
    let (key, value) = pair(request)?;
    let value = match value.item_count() {
        Some(_) => Data::list(value.items().map(|item| convert(&item))),
        None => convert(&value),
    };
    Some(Data::list([key, value]))
}

/// Returns the value with a number for each name.
fn numbers(value: &Data, names: &mut Names) -> Data {
    match value {
        Data::Null | Data::Int(_) | Data::Ints(_) | Data::Beginning(..) | Data::Pairs(_) => value.clone(),
        Data::List(items) => Data::list(items.iter().map(|item| numbers(item, names))),
        name => Data::Int(number(name, names)),
    }
}

/// Returns the value with integers for floats without a fraction.
fn integers(value: &Data) -> Data {
    match value {
        Data::List(items) => Data::list(items.iter().map(integers)),
        Data::Map(members) => {
            Data::Map(members.iter().map(|(key, value)| (key.clone(), integers(value))).collect())
        }
        Data::Raw(number) => whole_number(number).map_or_else(|| value.clone(), Data::Int),
        other => other.clone(),
    }
}

fn transaction(value: &Data, names: &mut Names) -> Option<Data> {
    value.item_count()?;
    let micro_operations: Option<Vec<_>> = value.items().map(|item| micro_operation(&item, names)).collect();
    micro_operations.map(Data::list)
}

/// Converts a micro-operation. Accepts other forms, such as `[:read key]`.
fn micro_operation(list: &Data, names: &mut Names) -> Option<Data> {
    let f = list.item(0)?;
    let f = match f.as_text()?.trim_start_matches(':') {
        "read" | "get" => "r",
        "write" | "put" => "w",
        other => other,
    };
    let key = list.item(1)?;
    if *key == Data::Null || list.item_count() > Some(3) {
        return None;
    }

    let key = number(&key, names);
    let value = numbers(&list.item(2).unwrap_or_default(), names);
    Some(Data::List(vec![f.into(), key.into(), value]))
}

/// Returns the value if it is an integer, or the number that replaces it. As in Jepsen, `4`, `4.0` and `"4"` are three values.
pub(super) fn number(value: &Data, names: &mut Names) -> i64 {
    names.number(value, value.as_int())
}
