//! The operations of `lin-kv` as values of a history.

use crate::workbench::checker::linearizable::{Action, RegisterOperation};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation};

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

/// Returns the operations of a history, and the value with which each register begins.
pub(super) fn operations_and_initial(
    history: &[Invocation],
    settings: &Settings,
) -> (Vec<RegisterOperation>, Option<i64>) {
    let mut operations: Vec<_> = history.iter().filter_map(register_operation).collect();
    let mut initial = settings.initial.register;
    if operations.iter().any(has_nil) {
        initial = initial.or(Some(Names::NIL));
        for operation in operations.iter_mut().filter(|operation| operation.action == Action::Read(None)) {
            operation.action = Action::Read(Some(Names::NIL));
        }
    }
    (operations, initial)
}

/// Whether an operation writes or expects nil. In such a history, a key without a value has the value nil.
fn has_nil(operation: &RegisterOperation) -> bool {
    operation.writes() == Some(Names::NIL) || matches!(operation.action, Action::Cas { from: Names::NIL, .. })
}
