//! Errors 20 and 22, which state something about a key. Maelstrom ignores them, so a wrong one is a gap, not an anomaly.

use super::STEPS_MAX;
use super::operations::{operations_and_initial, register_operation};
use crate::wire::error::ErrorCode;
use crate::workbench::checker::linearizable::{Action, RegisterOperation, refusal};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{Invocation, Names, Outcome};

/// Describes a refusal that contradicts the other results of a linearizable history.
///
/// # Errors
/// The sentence that the check has reached its limit.
pub(crate) fn wrong_refusal(
    history: &[Invocation],
    settings: &Settings,
    names: &Names,
) -> Result<Option<String>, String> {
    let mut refusals: Vec<_> = history.iter().filter_map(statement).collect();
    if refusals.is_empty() {
        return Ok(None);
    }

    let (operations, initial) = operations_and_initial(history, settings);
    if initial.is_some() {
        // The history does not show whether a key with the initial value or with nil exists.
        refusals.retain(|refusal| refusal.needs().is_some_and(|from| from != Names::NIL));
    }
    match refusal::find(initial, &operations, &refusals, STEPS_MAX) {
        Ok(found) => Ok(found.map(|contradiction| contradiction.explain(names))),
        Err(refusal::UncheckedKey(key)) => Err(format!(
            "the check of errors 20 and 22 for key {} reached its limit, which can hide a wrong refusal; use fewer \
             clients or a lower rate",
            names.value(key)
        )),
    }
}

/// Returns a refusal in the form that [`refusal::find`] takes.
fn statement(invocation: &Invocation) -> Option<RegisterOperation> {
    let code = error_code(invocation)?;
    let operation = register_operation(invocation)?;
    match (code, operation.action) {
        (ErrorCode::PRECONDITION_FAILED, Action::Cas { .. }) => Some(operation),
        (ErrorCode::KEY_DOES_NOT_EXIST, Action::Cas { .. } | Action::Read(_)) => {
            Some(RegisterOperation { action: Action::Read(None), ..operation })
        }
        _ => None,
    }
}

/// Returns the code of a failed operation. A history of Maelstrom has only its name.
fn error_code(invocation: &Invocation) -> Option<ErrorCode> {
    let Outcome::Fail(reason) = &invocation.outcome else { return None };
    if let Some(code) = invocation.error_code() {
        return Some(code);
    }
    // A pair without a text, such as `[:precondition-failed nil]`, is read as JSON.
    match reason.trim_start_matches(['[', '"']).split([':', '"']).next()? {
        "precondition-failed" => Some(ErrorCode::PRECONDITION_FAILED),
        "key-does-not-exist" => Some(ErrorCode::KEY_DOES_NOT_EXIST),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::history_file::{self, Limits, Values};
    use crate::workbench::workload::lin_kv::LinKv;

    #[test]
    fn only_errors_20_and_22_of_a_recorded_history_are_statements() {
        for (f, value, error, is_wrong) in [
            ("cas", "[0 [1 2]]", r#""error 22: no""#, true),
            ("cas", "[0 [1 2]]", r#"[:precondition-failed "no"]"#, true),
            ("cas", "[0 [1 2]]", "[:precondition-failed nil]", true),
            ("cas", "[0 [3 2]]", ":key-does-not-exist", true),
            ("read", "[0 nil]", ":key-does-not-exist", true),
            ("cas", "[0 [3 2]]", ":precondition-failed", false),
            ("cas", "[5 [1 2]]", ":precondition-failed", false),
            ("cas", "[5 [1 2]]", ":key-does-not-exist", false),
            ("cas", "[5 [nil 2]]", ":precondition-failed", false),
            ("cas", "[5 [nil 2]]", ":key-does-not-exist", false),
            ("cas", "[0 [1 2]]", r#""error 11: busy""#, false),
            ("write", "[0 1]", ":precondition-failed", false),
        ] {
            let file = format!(
                "{{:process 0 :type :invoke :f :write :value [0 1]}}
                 {{:process 0 :type :ok :f :write :value [0 1]}}
                 {{:process 0 :type :invoke :f :{f} :value {value}}}
                 {{:process 0 :type :fail :f :{f} :value {value} :error {error}}}"
            );
            let recorded =
                history_file::read(file.as_bytes(), &LinKv, Limits::default(), Values::Any).unwrap();
            let found =
                wrong_refusal(&recorded.histories[0].1, &Settings::default(), &recorded.names).unwrap();
            assert_eq!(found.is_some(), is_wrong, "{file}: {found:?}");
        }
    }
}
