//! Converts values from the forms that other programs write to the forms of this crate's workloads.

use super::error::InvalidEvent;
use super::registers;
use super::values::{Keyed, integers, number, numbers, pair};
use crate::workbench::history::data::Data;
use crate::workbench::history::{Names, Operation};
use crate::workbench::workload::properties::Form;
use crate::workbench::workload::{Workload, properties};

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
pub(super) fn with_key(workload: &dyn Workload, value: Data, key: Option<&Data>, names: &Names) -> Data {
    let Some(key) = key else { return value };

    let is_missing = match properties(workload).form {
        Form::Registers | Form::Object { .. } => value.as_text() == Some("") && !names.has(&value),
        Form::OwnWithKey => false,
        Form::Transactions | Form::Bank | Form::Queues | Form::Fields | Form::Own => return value,
    };
    Data::list([key.clone(), if is_missing { Data::Null } else { value }])
}

/// Returns a value as the fields of a body. `key` is the field of its event, which a field of the value overrides.
pub(super) fn fields(value: Data, key: Option<&Data>) -> Data {
    let with_name = |(name, value): (Data, Data)| match name {
        Data::Text(_) => (name, value),
        other => (other.to_string().as_str().into(), value),
    };
    let own_key = value.get("key").is_some();
    let mut fields = match value {
        Data::Map(fields) => fields.into_iter().map(with_name).collect(),
        other => vec![("value".into(), other)],
    };
    if let (Some(key), false) = (key, own_key) {
        fields.insert(0, ("key".into(), key.clone()));
    }
    Data::Map(fields)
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
    let (key, value) = own_form(workload, f, &operation.value, registers::DEFAULT_KEY, names);
    let converted = Operation { f, value };
    if workload.misfit(&converted, None).is_none() {
        return Ok((key, converted));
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
    let register = operation.value.item(0).and_then(|key| key.as_int()).unwrap_or(registers::DEFAULT_KEY);
    let (result_key, converted) = own_form(workload, operation.f, &value, register, names);
    if (key.is_none() || result_key == key) && workload.misfit(operation, Some(&converted)).is_none() {
        return Ok((result_key, converted));
    }
    Err(InvalidEvent::new(expected, value))
}

/// Converts a value, and returns it in the workload's own form, with the key of its set or counter.
///
/// `register` is the key of a register whose value has no key.
fn own_form(workload: &dyn Workload, f: &str, value: &Data, register: i64, names: &mut Names) -> Keyed<Data> {
    let (key, value) = convert(workload, f, value, names);
    match properties(workload).form {
        Form::Registers => (None, Data::list([key.unwrap_or(register).into(), value])),
        _ => (key, value),
    }
}

/// Separates a value from its key, and replaces its names by numbers. The workload can still refuse the value.
pub(super) fn convert(workload: &dyn Workload, f: &str, value: &Data, names: &mut Names) -> Keyed<Data> {
    match properties(workload).form {
        Form::Registers => registers::convert(f, value, names),
        Form::Transactions => (None, transaction(value, names).unwrap_or_else(|| value.clone())),
        Form::Object { has_elements } => {
            // A set with two elements is not `[key, value]`.
            let needs_list = has_elements && f == "read";
            let keyed = pair(value)
                .filter(|(_, inner)| !needs_list || inner.item_count().is_some() || *inner == Data::Null);

            let key = keyed.as_ref().map(|(key, _)| number(key, names));
            let value = keyed.as_ref().map_or(value, |(_, inner)| inner);
            (key, if has_elements { numbers(value, names) } else { integers(value) })
        }
        Form::Bank => (None, integers(value)),
        Form::Queues | Form::OwnWithKey | Form::Fields | Form::Own => (None, value.clone()),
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
