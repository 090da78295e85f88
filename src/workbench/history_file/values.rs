//! Keys, names and numbers in the values of a file.

use super::event::whole_number;
use crate::workbench::history::Names;
use crate::workbench::history::data::Data;

/// A value, with the key of its register, set, counter or queue if the file has keys.
pub(super) type Keyed<T> = (Option<i64>, T);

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

/// Returns the value with a number for each name.
pub(super) fn numbers(value: &Data, names: &mut Names) -> Data {
    match value {
        Data::Null | Data::Int(_) | Data::Ints(_) | Data::Beginning(..) | Data::Pairs(_) => value.clone(),
        Data::List(items) => Data::list(items.iter().map(|item| numbers(item, names))),
        name => Data::Int(number(name, names)),
    }
}

/// Returns the value with integers for floats without a fraction.
pub(super) fn integers(value: &Data) -> Data {
    match value {
        Data::List(items) => Data::list(items.iter().map(integers)),
        Data::Map(members) => {
            Data::Map(members.iter().map(|(key, value)| (key.clone(), integers(value))).collect())
        }
        Data::Raw(number) => whole_number(number).map_or_else(|| value.clone(), Data::Int),
        other => other.clone(),
    }
}

/// Returns the value if it is an integer, or the number that replaces it. As in Jepsen, `4`, `4.0` and `"4"` are three values.
pub(super) fn number(value: &Data, names: &mut Names) -> i64 {
    names.number(value, value.as_int())
}
