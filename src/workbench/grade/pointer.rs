//! Checks the JSON pointer of a limit before its test runs.

use serde_json::{Map, Value};

use crate::time::Duration;
use crate::workbench::checker::Quantiles;
use crate::workbench::report::Report;
use crate::workbench::verdict::Results;
use crate::workbench::workload;
use crate::workbench::world::World;

/// The members that the results of a test can have. Any pointer can lead into `null`, an array or an empty object.
pub(crate) struct ResultsShape(Value);

impl ResultsShape {
    /// Takes the members from the results of a test that has not begun, and adds those that operations would add.
    pub(crate) fn new(world: &World) -> Self {
        let mut results = Report::new(world, &Results::of(world), "").json();
        add_quantiles(&mut results);

        let counts = &results["stats"]["all"];
        let kinds = world.workload().operations().into_iter().map(|kind| (kind.to_owned(), counts.clone()));
        results["stats"]["by_kind"] = kinds.collect();

        // The members of a user's workload can depend on its history.
        if workload::by_name(world.workload().name()).is_none() {
            results["stats"]["by_kind"] = Value::Null;
            results["workload"]["details"] = Value::Null;
        }
        Self(results)
    }

    /// Checks that a pointer can lead to a number.
    pub(crate) fn check(&self, pointer: &str) -> Result<(), String> {
        let Some(path) = pointer.strip_prefix('/') else {
            return Err("expected a JSON pointer, such as /messages/servers_per_operation".to_owned());
        };

        let mut value = &self.0;
        for key in path.split('/').map(|key| key.replace("~1", "/").replace("~0", "~")) {
            value = match value {
                Value::Object(members) if !members.is_empty() => members.get(&key).ok_or_else(|| {
                    format!("the results have no field {key:?}: expected {}", one_of(members))
                })?,
                Value::Null | Value::Array(_) | Value::Object(_) => return Ok(()),
                _ => {
                    return Err(format!(
                        "the results have no field {key:?}: expected the pointer to end before it"
                    ));
                }
            };
        }

        match value {
            Value::Null | Value::Number(_) => Ok(()),
            Value::Object(members) if !members.is_empty() => Err(format!(
                "the value is an object: expected the pointer to continue with {}",
                one_of(members)
            )),
            _ => Err("the value is not a number".to_owned()),
        }
    }
}

/// Replaces the latencies, which are `null` without operations, by an object of quantiles.
fn add_quantiles(value: &mut Value) {
    for (key, member) in value.as_object_mut().into_iter().flatten() {
        if key.ends_with("latencies_ms") {
            *member = Quantiles::of(vec![Duration::ZERO]).as_ref().map(Quantiles::json).into();
        } else {
            add_quantiles(member);
        }
    }
}

fn one_of(members: &Map<String, Value>) -> String {
    format!("one of {}", members.keys().map(String::as_str).collect::<Vec<_>>().join(", "))
}
