//! How a report names the clients, values and times of a history.

use std::collections::{BTreeMap, HashMap};

use serde_json::Value as Json;

use super::data::Data;
use super::interval::{Place, UNKNOWN_NODE};
use super::operation::{Invocation, Outcome};
use crate::time::Instant;
use crate::workbench::text::format::Seconds;

/// The names of the clients, values and times of a history, for the texts of a report.
///
/// Checkers work with numbers. In a test, each process has a client with another number. In a recorded history, numbers
/// replace the keys, values and processes that are no integers, and the order of the lines can replace the times.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Names {
    /// The number of the client of each process of a test.
    clients: BTreeMap<usize, usize>,
    /// The values that numbers replace. The first value has the number [`FIRST`].
    values: Vec<Data>,
    /// The number of each value. The key is the value as JSON.
    numbers: HashMap<String, i64>,
    /// The line and `:index` of each event, if the file has no times. The index of an event is its time in milliseconds.
    pub(crate) events: Vec<(u64, Option<i64>)>,
    /// The nanoseconds of each instant, in ascending order, if milliseconds do not distinguish most events of the file.
    pub(crate) exact_times: Vec<(Instant, u64)>,
    /// The line of the first completion without an invocation, if the file has several processes. The order of their operations
    /// is unknown.
    pub(crate) unordered_line: Option<u64>,
}

/// Values of a file are never NaN.
impl Eq for Names {}

/// The number of the first name. Integers from the one before it on are treated as names.
const FIRST: i64 = 7_310_000_000_000_000;

impl Names {
    /// The number that replaces nil as the value of a write.
    pub(crate) const NIL: i64 = FIRST - 1;

    pub(crate) fn of_clients(clients: BTreeMap<usize, usize>) -> Self {
        Self { clients, ..Self::default() }
    }

    pub(crate) const fn clients(&self) -> &BTreeMap<usize, usize> {
        &self.clients
    }

    pub(crate) fn set_client(&mut self, process: usize, client: usize) {
        self.clients.insert(process, client);
    }

    /// The client of a process: `c12`, or its name in a recorded history.
    pub fn client(&self, process: usize) -> String {
        let client = *self.clients.get(&process).unwrap_or(&process);
        match i64::try_from(client) {
            Ok(number) if self.replaced(number).is_some() => self.value(number),
            _ => format!("c{client}"),
        }
    }

    /// A key or value: the number itself, or the value that it replaces. A string has quotes only if it would look like
    /// another value without them.
    pub fn value(&self, number: i64) -> String {
        match self.replaced(number) {
            Some(Data::Text(text)) if !needs_quotes(text) => text.to_string(),
            Some(other) => other.to_string(),
            None => number.to_string(),
        }
    }

    /// A time: `1.203 s`, or `line 48 (index 107)` if the history has no times.
    pub fn time(&self, at: Instant) -> String {
        let event = usize::try_from(at.as_micros() / 1_000).unwrap_or(usize::MAX);
        match self.events.get(event) {
            Some((line, Some(index))) => format!("line {line} (index {index})"),
            Some((line, None)) => format!("line {line}"),
            None => match self.exact_times.binary_search_by_key(&at, |&(instant, _)| instant) {
                Ok(index) => precise_seconds(self.exact_times[index].1),
                Err(_) => Seconds(at).to_string(),
            },
        }
    }

    /// One of the times of a sentence. It has microseconds if two of `all` differ only in these.
    pub(crate) fn time_among(&self, at: Instant, all: &[Instant]) -> String {
        let is_unclear =
            |&one: &Instant| all.iter().any(|&other| one != other && self.time(one) == self.time(other));
        if self.events.is_empty() && all.iter().any(is_unclear) {
            precise_seconds(at.as_micros().saturating_mul(1_000))
        } else {
            self.time(at)
        }
    }

    /// The time of an operation's completion, and its line in a file: `1.203 s, line 48`.
    pub(crate) fn completion(&self, invocation: &Invocation) -> String {
        let time = self.time(invocation.interval.completed);
        match invocation.record.completion_line {
            Some(line) => format!("{time}, line {line}"),
            None => time,
        }
    }

    /// A node and a time: `n2 at 1.203 s`.
    pub fn place(&self, place: Place) -> String {
        match place.node {
            UNKNOWN_NODE => format!("a node at {}", self.time(place.at)),
            node => format!("n{node} at {}", self.time(place.at)),
        }
    }

    /// Whether the history has the numbers and times of the file, unchanged.
    pub const fn is_empty(&self) -> bool {
        self.values.is_empty() && self.events.is_empty()
    }

    /// Returns the operations with their values in place of numbers.
    pub fn history(&self, history: &[Invocation]) -> Vec<Invocation> {
        let mut named = history.to_vec();
        for Invocation { operation, outcome, .. } in &mut named {
            operation.value = self.data(&operation.value);
            if let Outcome::Ok(value) = outcome {
                *value = self.data(value);
            }
        }
        named
    }

    /// Returns data with its values in place of numbers.
    pub(crate) fn data(&self, data: &Data) -> Data {
        match data {
            Data::Int(number) => self.replaced(*number).unwrap_or(data).clone(),
            list if list.item_count().is_some() => Data::list(list.items().map(|item| self.data(&item))),
            other => other.clone(),
        }
    }

    /// Puts the values in place of the numbers of a JSON value. Strings stay as they are.
    pub(crate) fn restore(&self, json: &mut Json) {
        match json {
            Json::Array(items) => items.iter_mut().for_each(|item| self.restore(item)),
            Json::Object(members) => members.values_mut().for_each(|member| self.restore(member)),
            other => {
                if let Some(value) = other.as_i64().and_then(|number| self.replaced(number)) {
                    *other = value.to_string().parse().unwrap_or_default();
                }
            }
        }
    }

    /// Returns the number for a value of a file. `integer` is the value as an integer, if it is one.
    pub(crate) fn number(&mut self, value: &Data, integer: Option<i64>) -> i64 {
        if let Some(integer) = integer
            && integer < Self::NIL
        {
            return integer;
        }

        let next = FIRST + i64::try_from(self.values.len()).unwrap_or(i64::MAX - FIRST);
        *self.numbers.entry(value.with_sorted_maps().to_string()).or_insert_with(|| {
            self.values.push(value.clone());
            next
        })
    }

    /// Adds the next event of a file, with its line and its `:index`.
    pub(crate) fn add_event(&mut self, line: u64, index: Option<i64>) {
        self.events.push((line, index));
    }

    /// The values that numbers replace, in the order of these numbers.
    pub(crate) fn values(&self) -> &[Data] {
        &self.values
    }

    /// Whether a number replaces this value.
    pub(crate) fn has(&self, value: &Data) -> bool {
        self.numbers.contains_key(&value.to_string())
    }

    /// The value that a number replaces.
    pub(crate) fn replaced(&self, number: i64) -> Option<&Data> {
        if number == Self::NIL {
            return Some(&Data::Null);
        }
        let index = usize::try_from(number.checked_sub(FIRST)?).ok()?;
        self.values.get(index)
    }
}

/// Formats nanoseconds as `1.203400 s`, or with nine decimals if six are not exact.
fn precise_seconds(nanos: u64) -> String {
    let digits = format!("{}.{:09}", nanos / 1_000_000_000, nanos % 1_000_000_000);
    format!("{} s", digits.strip_suffix("000").unwrap_or(&digits))
}

fn needs_quotes(text: &str) -> bool {
    let is_number = text.contains(|c: char| c.is_ascii_digit()) && text.parse::<f64>().is_ok();
    is_number || text.trim() != text || matches!(text, "" | "null" | "nil" | "true" | "false")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_has_the_number_of_its_client() {
        let names = Names::of_clients([(7, 12)].into());
        assert_eq!([names.client(7), names.client(8)], ["c12", "c8"]);
    }

    #[test]
    fn a_number_replaces_a_name_or_a_large_integer() {
        let mut names = Names::default();
        let key = names.number(&"a key".into(), None);
        assert_eq!(names.number(&"a key".into(), None), key);
        assert_eq!(names.number(&Data::Int(5), Some(5)), 5);
        let large = names.number(&Data::Int(key), Some(key));

        assert_eq!([key, 5, large].map(|number| names.value(number)), ["a key", "5", &key.to_string()]);
        assert_eq!(names.client(key.try_into().unwrap()), "a key");
        assert_eq!(names.data(&Data::Ints(vec![1, key])), Data::list([1.into(), "a key".into()]));
    }

    #[test]
    fn a_string_that_looks_like_another_value_has_quotes() {
        let mut names = Names::default();
        let numbers = ["4", "00e1", "", "null", "x4", "inf"].map(|text| names.number(&text.into(), None));
        let expected = [r#""4""#, r#""00e1""#, r#""""#, r#""null""#, "x4", "inf"];
        assert_eq!(numbers.map(|number| names.value(number)), expected);
    }

    #[test]
    fn the_times_of_a_sentence_have_enough_digits_to_differ() {
        let format = |micros: [u64; 3]| {
            let times = micros.map(Instant::from_micros);
            times.map(|at| Names::default().time_among(at, &times))
        };
        assert_eq!(format([1_200, 1_200, 2_000]), ["0.001 s", "0.001 s", "0.002 s"]);
        assert_eq!(format([1_200, 1_201, 2_000]), ["0.001200 s", "0.001201 s", "0.002000 s"]);
    }

    #[test]
    fn a_history_without_times_has_lines() {
        let names = Names { events: vec![(7, None), (9, Some(20))], ..Names::default() };
        let times = [0, 1_000, 2_000].map(|micros| names.time(Instant::from_micros(micros)));
        assert_eq!(times, ["line 7", "line 9 (index 20)", "0.002 s"]);
    }
}
