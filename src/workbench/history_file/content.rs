//! Compares a completion with the open invocations of a file without processes.

use super::event::Event;
use super::{queues, registers, shape, values};
use crate::workbench::history::Names;
use crate::workbench::history::data::Data;
use crate::workbench::workload::properties::Form;
use crate::workbench::workload::{Workload, properties};

/// The kind, the key and the value of an event, independent of their form in the file.
#[derive(PartialEq)]
pub(super) struct Content {
    pub(super) f: &'static str,
    /// The key, or nil, and the value.
    pub(super) parts: Data,
}

impl Content {
    /// `has_keys` is whether earlier operations of registers have keys.
    pub(super) fn new(
        workload: &dyn Workload,
        f: &'static str,
        event: &Event,
        has_keys: bool,
        names: &mut Names,
    ) -> Self {
        let (key, value) = match properties(workload).form {
            Form::Registers => registers::convert_event(f, event, has_keys, names),
            Form::Queues => (queues::field_key(event, names), event.value.clone()),
            // The fields of a response need not be those of its request.
            Form::Fields => {
                (event.value.get("key").or(event.key()).map(|key| values::number(key, names)), Data::Null)
            }
            _ => shape::convert(workload, f, &event.value, names),
        };
        Self { f, parts: Data::List(vec![key.map_or(Data::Null, Data::Int), value]) }
    }

    /// Whether two events can belong to one operation: they are equal in all parts that both have.
    pub(super) fn matches(&self, other: &Self) -> bool {
        self.f == other.f && values_match(&self.parts, &other.parts)
    }
}

/// Whether two values are equal, except where one has nil. An invocation lacks its results, and a completion can lack its value.
fn values_match(first: &Data, second: &Data) -> bool {
    if *first == Data::Null || *second == Data::Null || first == second {
        return true;
    }
    first.item_count().is_some()
        && first.item_count() == second.item_count()
        && first.items().zip(second.items()).all(|(first, second)| values_match(&first, &second))
}
