//! The operations of `lin-kv` as values of a history.

use crate::workbench::checker::linearizable::{Action, RegisterOperation};
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Operation};

pub(super) fn read(key: i64) -> Operation {
    Operation::new("read", Data::List(vec![key.into(), Data::Null]))
}

pub(super) fn write(key: i64, value: i64) -> Operation {
    Operation::new("write", Data::Ints(vec![key, value]))
}

pub(super) fn cas(key: i64, from: i64, to: i64) -> Operation {
    Operation::new("cas", Data::List(vec![key.into(), Data::Ints(vec![from, to])]))
}

/// The key and the action of an operation. Its value is `[key, null]`, `[key, value]` or `[key, [from, to]]`.
pub(super) fn key_and_action(operation: &Operation) -> Option<(i64, Action)> {
    let key = operation.value.item(0)?.as_int()?;
    let argument = operation.value.item(1)?;
    let action = match (operation.f, &*argument) {
        ("read", _) => Action::Read(argument.as_int()),
        ("write", Data::Int(value)) => Action::Write(*value),
        ("cas", Data::Ints(values)) => {
            let &[from, to] = &**values else { return None };
            Action::Cas { from, to }
        }
        _ => return None,
    };
    Some((key, action))
}

pub(super) fn register_operation(invocation: &Invocation) -> Option<RegisterOperation> {
    let (key, mut action) = key_and_action(&invocation.operation)?;
    if let Action::Read(value) = &mut action {
        *value = invocation.answer().and_then(|result| result.item(1)?.as_int());
    }
    Some(RegisterOperation {
        key,
        process: invocation.process as u64,
        action,
        interval: invocation.interval,
        completion: invocation.outcome.completion(),
    })
}
