//! JSON patterns with placeholders, which the expected lines of a script consist of.

use std::collections::BTreeMap;

use serde_json::Value;

/// The stored values of named placeholders.
pub(super) type Bindings = BTreeMap<String, Value>;

/// Whether a value matches a pattern. Stores the values of named placeholders.
pub(super) fn matches(pattern: &Value, found: &Value, bindings: &mut Bindings) -> bool {
    match (pattern, found) {
        (Value::String(pattern), _) if pattern.starts_with('$') => {
            matches_placeholder(&pattern[1..], found, bindings)
        }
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
fn matches_placeholder(placeholder: &str, found: &Value, bindings: &mut Bindings) -> bool {
    if let Some((name, kind)) = placeholder.split_once('=') {
        let is_match = matches_placeholder(kind, found, bindings);
        bindings.insert(name.to_owned(), found.clone());
        return is_match;
    }

    if let Some((low, high)) = placeholder.split_once("..") {
        let (Ok(low), Ok(high)) = (low.parse::<i64>(), high.parse::<i64>()) else { return false };
        return found.as_i64().is_some_and(|found| (low..=high).contains(&found));
    }

    if placeholder.contains('+') {
        let sum: Option<i64> = placeholder.split('+').map(|name| bindings.get(name)?.as_i64()).sum();
        return sum.is_some() && sum == found.as_i64();
    }

    match placeholder {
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
