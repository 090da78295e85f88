//! JSON patterns with placeholders, which the expected lines of a script consist of.

use std::collections::BTreeMap;

use serde_json::Value;

/// The stored values of named placeholders.
pub(super) type Bindings = BTreeMap<String, Value>;

/// The placeholders that match any value of a kind.
const KINDS: [&str; 5] = ["any", "int", "number", "string", "time"];

/// Whether a value matches a pattern. Stores the values of named placeholders.
pub(super) fn matches(pattern: &Value, found: &Value, bindings: &mut Bindings) -> bool {
    match (pattern, found) {
        (Value::String(pattern), _) if pattern.starts_with('$') => {
            matches_placeholder(pattern[1..].trim_end_matches('?'), found, bindings)
        }
        (Value::Object(pattern), Value::Object(found)) => {
            found.keys().all(|key| pattern.contains_key(key))
                && pattern.iter().all(|(key, pattern)| match found.get(key) {
                    Some(found) => matches(pattern, found, bindings),
                    None => is_optional(pattern),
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

/// Whether the member with this pattern can be missing, as with `"$int?"`.
fn is_optional(pattern: &Value) -> bool {
    pattern.as_str().is_some_and(|text| text.starts_with('$') && text.ends_with('?'))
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

/// Checks that each placeholder in the patterns of a script can match a value.
pub(super) fn check_placeholders<'a>(patterns: impl Iterator<Item = &'a Value>) -> Result<(), String> {
    let all: Vec<&str> = patterns.flat_map(placeholders).collect();
    let names: Vec<&str> = all.iter().flat_map(|placeholder| placeholder.rsplit('=').skip(1)).collect();

    let can_match = |kind: &str| match kind.split_once("..") {
        Some((low, high)) => matches!((low.parse::<i64>(), high.parse()), (Ok(low), Ok(high)) if low <= high),
        None => KINDS.contains(&kind) || kind.split('+').all(|name| names.contains(&name)),
    };
    match all.iter().find(|placeholder| !placeholder.rsplit('=').take(1).all(can_match)) {
        Some(wrong) => Err(format!(
            "no value matches \"${wrong}\": expected ${}, a range such as $1..5, or a name that a placeholder stores",
            KINDS.join(", $")
        )),
        None => Ok(()),
    }
}

/// Returns the placeholders of a pattern, without their `$` and `?`.
fn placeholders(pattern: &Value) -> Vec<&str> {
    match pattern {
        Value::String(text) => Vec::from_iter(text.trim_end_matches('?').strip_prefix('$')),
        Value::Array(items) => items.iter().flat_map(placeholders).collect(),
        Value::Object(members) => members.values().flat_map(placeholders).collect(),
        _ => Vec::new(),
    }
}

/// Whether a text is a time such as `2026-11-26T14:05:09.000123Z`.
fn is_time(text: &str) -> bool {
    let text = text.replace("+00:00", "Z");
    text.len() == "2026-11-26T14:05:09.000123Z".len() && humantime::parse_rfc3339(&text).is_ok()
}
