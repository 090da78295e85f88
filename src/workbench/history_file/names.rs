//! Replaces the names in a file by numbers, because checkers need integers. Also keeps the lines of files without times.

use std::collections::HashMap;

use serde_json::Value as Json;

use super::event::integer;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Outcome};
use crate::workbench::text::format::{Escaped, replace_numbers};

/// The names in a file. Numbers replace them in the history. [`sentence`](Self::sentence) puts the names back into a text.
#[derive(Debug, Default)]
pub struct Names {
    /// The values that numbers replace. The first value has the number [`FIRST`].
    values: Vec<Data>,
    /// The number of each value. The key is the value as JSON.
    numbers: HashMap<String, i64>,
    /// The line and `:index` of each event, if the file has no times. The place of an event is its time in milliseconds.
    pub(super) events: Vec<(u64, Option<i64>)>,
}

/// The number of the first name. Integers of at least this size are treated as names.
const FIRST: i64 = 7_310_000_000_000_000;

impl Names {
    /// Returns the value if it is an integer, or the number that replaces it.
    pub(super) fn number(&mut self, value: &Data) -> i64 {
        if let Some(integer) = integer(value).filter(|integer| *integer < FIRST) {
            return integer;
        }
        let next = FIRST + i64::try_from(self.values.len()).unwrap_or(i64::MAX - FIRST);
        *self.numbers.entry(value.to_string()).or_insert_with(|| {
            self.values.push(value.clone());
            next
        })
    }

    /// Whether a number replaces this value.
    pub(super) fn has(&self, value: &Data) -> bool {
        self.numbers.contains_key(&value.to_string())
    }

    fn value(&self, number: i64) -> Option<&Data> {
        self.values.get(usize::try_from(number.checked_sub(FIRST)?).ok()?)
    }

    /// Whether the history has the numbers and times of the file, unchanged.
    pub const fn is_empty(&self) -> bool {
        self.values.is_empty() && self.events.is_empty()
    }

    /// Replaces numbers by names in a text. If the file has no times, also replaces times by `line 48 (index 107)`.
    pub fn sentence(&self, text: &str) -> String {
        self.named(text, str::to_owned)
    }

    /// Replaces numbers and times as [`sentence`](Self::sentence) does, but in HTML or SVG, also in scripts.
    pub fn page(&self, html: &str) -> String {
        let in_markup = |name: &str| Escaped(name).to_string();
        let in_script = |name: &str| {
            let json = Json::from(name).to_string();
            json[1..json.len() - 1].replace('&', "\\u0026").replace('<', "\\u003c")
        };
        let mut parts = html.split("<script");
        let mut page = self.named(parts.next().unwrap_or_default(), in_markup);
        for part in parts {
            let (script, rest) = part.split_once("</script>").unwrap_or((part, ""));
            page += "<script";
            page += &self.named(script, in_script);
            page += "</script>";
            page += &self.named(rest, in_markup);
        }
        if self.events.is_empty() {
            return page;
        }
        let lines: Vec<String> = self.events.iter().map(|(line, _)| line.to_string()).collect();
        page.replacen("\"lines\":null", &format!("\"lines\":[{}]", lines.join(",")), 1)
    }

    fn named(&self, text: &str, escape: impl Fn(&str) -> String) -> String {
        replace_numbers(text, |before, digits, after| {
            let number = digits.parse().ok()?;
            let Some(value) = self.value(number) else {
                return Some((self.event(number, after)?, ".000 s".len()));
            };
            // If a client has a name, the name replaces `c` and the number.
            let start = before.strip_suffix('c').filter(|start| !start.ends_with(char::is_alphanumeric));
            let length = start.map_or(before.len(), str::len);
            before.truncate(length);
            Some((escape(&value.as_text().map_or_else(|| value.to_string(), str::to_owned)), 0))
        })
    }

    /// Returns the line of the event at this time. `rest` is the text after the seconds, such as `.107 s`.
    fn event(&self, seconds: i64, rest: &str) -> Option<String> {
        let millis: i64 = rest.strip_prefix('.')?.get(..3)?.parse().ok()?;
        let place = usize::try_from(seconds.checked_mul(1_000)? + millis).ok()?;
        let (line, index) = self.events.get(place).filter(|_| rest[4..].starts_with(" s"))?;
        Some(match index {
            Some(index) => format!("line {line} (index {index})"),
            None => format!("line {line}"),
        })
    }

    /// Replaces numbers by names in a JSON value.
    pub fn json(&self, json: &mut Json) {
        match json {
            Json::String(text) => *text = self.sentence(text),
            Json::Array(items) => items.iter_mut().for_each(|item| self.json(item)),
            Json::Object(members) => members.values_mut().for_each(|member| self.json(member)),
            other => {
                if let Some(value) = other.as_i64().and_then(|number| self.value(number)) {
                    *other = value.to_string().parse().unwrap_or_default();
                }
            }
        }
    }

    /// Returns the operations with names instead of numbers.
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

    fn data(&self, data: &Data) -> Data {
        match data {
            Data::Int(number) => self.value(*number).unwrap_or(data).clone(),
            list if list.item_count().is_some() => Data::list(list.items().map(|item| self.data(&item))),
            other => other.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_gets_its_names_and_lines_back() {
        let mut names = Names { events: vec![(7, None), (9, Some(20))], ..Names::default() };
        let key = names.number(&"a key".into());
        assert_eq!(
            [names.number(&Data::Int(5)), names.number(&"5".into()), names.number(&"a key".into())],
            [5, 5, key]
        );
        let large = names.number(&Data::Int(key));
        assert_ne!(large, key);
        let sentence = format!("client {large} read 5 from key {key} from 0.000 s to 0.001 s, 0.002 s ago");
        let expected =
            format!("client {key} read 5 from key a key from line 7 to line 9 (index 20), 0.002 s ago");
        assert_eq!(names.sentence(&sentence), expected);
        let mut json = serde_json::json!({"keys": [key, 5], "text": format!("key {key}")});
        names.json(&mut json);
        assert_eq!(json, serde_json::json!({"keys": ["a key", 5], "text": "key a key"}));
        assert_eq!(names.data(&Data::Ints(vec![1, key])), Data::list([1.into(), "a key".into()]));
    }
}
