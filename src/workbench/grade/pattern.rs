//! JSON patterns with placeholders, which the expected lines of a script consist of.

use std::collections::BTreeMap;

use serde_json::Value;

/// Whether a value matches a pattern. Stores the values of named placeholders.
pub(super) fn matches(pattern: &Value, found: &Value, bindings: &mut BTreeMap<String, Value>) -> bool {
    match (pattern, found) {
        (Value::String(pattern), _) if pattern.starts_with('$') => stands_for(&pattern[1..], found, bindings),
        (Value::Object(pattern), Value::Object(found)) => {
            pattern.len() == found.len()
                && pattern.iter().all(|(key, pattern)| {
                    found.get(key).is_some_and(|found| matches(pattern, found, bindings))
                })
        }
        (Value::Array(pattern), Value::Array(found)) => {
            pattern.len() == found.len()
                && pattern.iter().zip(found).all(|(pattern, found)| matches(pattern, found, bindings))
        }
        // A program may read 1e2 and write 100.
        (Value::Number(pattern), Value::Number(found)) if pattern.is_f64() || found.is_f64() => {
            pattern.as_f64() == found.as_f64()
        }
        _ => pattern == found,
    }
}

/// Whether a value matches a placeholder.
fn stands_for(word: &str, found: &Value, bindings: &mut BTreeMap<String, Value>) -> bool {
    if let Some((name, kind)) = word.split_once('=') {
        let fits = stands_for(kind, found, bindings);
        bindings.insert(name.to_owned(), found.clone());
        return fits;
    }
    if let Some((low, high)) = word.split_once("..") {
        let range = low.parse::<i64>().ok().zip(high.parse::<i64>().ok());
        return range.zip(found.as_i64()).is_some_and(|((low, high), found)| (low..=high).contains(&found));
    }
    if word.contains('+') {
        let sum: Option<i64> = word.split('+').map(|name| bindings.get(name)?.as_i64()).sum();
        return sum.is_some() && sum == found.as_i64();
    }
    match word {
        "any" => true,
        "int" => found.is_u64(),
        "number" => found.is_number(),
        "string" => found.is_string(),
        "time" => found.as_str().is_some_and(is_time),
        name => bindings.get(name) == Some(found),
    }
}

/// Whether a text is a time such as `2026-11-26T14:05:09.000123Z`.
fn is_time(text: &str) -> bool {
    let text = text.replace("+00:00", "Z");
    text.len() == "2026-11-26T14:05:09.000123Z".len() && humantime::parse_rfc3339(&text).is_ok()
}
