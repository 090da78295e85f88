//! The summaries of shards.

use std::path::Path;

use serde_json::{Value, json};

use super::{entries, of_each_version, read_json, stdout_in};
use crate::support::repository;

fn merge(path: &Path) -> Value {
    serde_json::from_str(&stdout_in(repository(), &["merge", "--json", path.to_str().unwrap()], 1)).unwrap()
}

/// Whether a value has all fields of the stored one, at any depth. It can have further fields.
fn includes(found: &Value, stored: &Value) -> bool {
    match (found, stored) {
        (_, Value::Object(fields)) => fields.iter().all(|(name, field)| includes(&found[name], field)),
        (Value::Array(found), Value::Array(stored)) => {
            found.len() == stored.len()
                && found.iter().zip(stored).all(|(found, stored)| includes(found, stored))
        }
        _ => found == stored,
    }
}

#[test]
fn each_result_of_a_shard_is_read() {
    const ABOUT_THE_FILE: [&str; 4] = ["version", "shard", "error", "build"];

    for shards in of_each_version("shards") {
        let file = shards.join("1.json");
        let (stored, merged) = (read_json(&file), merge(&file));
        let fields = stored.as_object().unwrap().iter();
        for (name, value) in fields.filter(|(name, _)| !ABOUT_THE_FILE.contains(&name.as_str())) {
            assert!(includes(&merged[name], value), "{name} of {}: {merged}", file.display());
        }
        assert_eq!(merged["missing"], "2", "{}", file.display());
    }
}

#[test]
fn the_shards_of_a_search_add_up() {
    for shards in of_each_version("shards") {
        let stored: Vec<_> = entries(&shards).iter().map(|file| read_json(file)).collect();
        let sum = |name: &str| stored.iter().map(|shard| shard[name].as_u64().unwrap()).sum::<u64>();
        let seeds = stored.iter().filter_map(|shard| shard["failures"][0]["seeds"].as_array()).flatten();
        let mut seeds: Vec<_> = seeds.map(Value::as_u64).collect();
        seeds.sort_unstable();

        let expected = json!({
            "verdict": "invalid",
            "seeds": 8,
            "failed": sum("failed"),
            "messages": sum("messages"),
            "failures": [{"failure": "missing values", "count": sum("failed"), "seeds": seeds}],
            "missing": null,
            "unfinished": [],
        });
        let merged = merge(&shards);
        assert!(includes(&merged, &expected), "{}: {merged}", shards.display());
    }
}
