//! `results.edn` and `jepsen.log`: results as Jepsen writes them, for scripts that read those files.

use serde_json::{Map, Value, json};

use crate::workbench::checker::Verdict;

/// The line that Maelstrom prints last.
pub const fn last_line(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Valid => "Everything looks good! ヽ(‘ー`)ノ",
        Verdict::Invalid => "Analysis invalid! (ﾉಥ益ಥ）ﾉ ┻━┻",
        Verdict::Unknown => "Errors occurred during analysis, but no anomalies found. ಠ~ಠ",
    }
}

/// Converts the contents of `results.json` to EDN, with the names that Jepsen uses.
pub(super) fn results(results: &Value) -> String {
    let (stats, messages, workload) = (&results["stats"], &results["messages"], &results["workload"]);
    let count =
        |counts: &Value| -> u64 { ["ok", "fail", "info"].iter().filter_map(|of| counts[of].as_u64()).sum() };
    let total = count(&stats["all"]);
    let traffic = |names: &[&str]| {
        let sum = |member: &str| names.iter().filter_map(|name| messages[name][member].as_u64()).sum::<u64>();
        let (sent, received) = (sum("sent"), sum("received"));
        let mut traffic = json!({"send-count": sent, "recv-count": received, "msg-count": sent});
        if total > 0 && names != ["clients"] {
            #[allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
            let each = sent as f64 / total as f64;
            traffic["msgs-per-op"] = each.into();
        }
        traffic
    };
    let counted = |counts: &Value| {
        let (ok, fail, info) = (&counts["ok"], &counts["fail"], &counts["info"]);
        json!({"valid?": *ok != 0, "count": count(counts), "ok-count": ok, "fail-count": fail, "info-count": info})
    };
    let by_f = stats["by_kind"].as_object().into_iter().flatten();
    let by_f: Map<_, _> = by_f.map(|(f, counts)| (f.clone(), counted(counts))).collect();
    let mut all = counted(&stats["all"]);
    (all["valid?"], all["by-f"]) = (stats["valid"].clone(), by_f.into());
    let details = workload["details"].as_object().into_iter().flatten().map(detail);
    let details: Map<_, _> = details.chain([("valid?".to_owned(), workload["valid"].clone())]).collect();
    let availability = &results["availability"];
    let whole = json!({
        "stats": all,
        "availability": {"valid?": availability["valid"], "ok-fraction": availability["ok_fraction"]},
        "net": {
            "all": traffic(&["clients", "servers"]),
            "clients": traffic(&["clients"]),
            "servers": traffic(&["servers"]),
            "valid?": true,
        },
        "workload": details,
        "valid?": results["valid"],
    });
    edn(&whole, 0) + "\n"
}

/// Converts a result of a checker: `stale` becomes `:stale-count`, `stable_latencies_ms` becomes `:stable-latencies`.
fn detail((name, value): (&String, &Value)) -> (String, Value) {
    let name = name.replace('_', "-");
    if let Some(name) = name.strip_suffix("-latencies-ms") {
        // Jepsen rounds down to milliseconds.
        let floor = |ms: &Value| ms.as_f64().unwrap_or_default().floor().into();
        let quantiles = value.as_object().into_iter().flatten();
        let quantiles = quantiles.map(|(quantile, ms)| (quantile.clone(), floor(ms)));
        return (format!("{name}-latencies"), Value::Object(quantiles.collect()));
    }
    let name = match value {
        Value::Number(_) if name == "attempts" => "attempt-count".to_owned(),
        Value::Number(_) => name + "-count",
        _ => name.trim_end_matches("-elements").to_owned(),
    };
    (name, value.clone())
}

/// Converts a value to EDN text that starts at this column. A map that is longer than a line has one member per line.
fn edn(value: &Value, column: usize) -> String {
    const WIDTH: usize = 80;
    match value {
        Value::Null => "nil".to_owned(),
        Value::Number(number) => number.to_string().trim_end_matches(".0").to_owned(),
        Value::Array(items) => {
            format!("[{}]", items.iter().map(|item| edn(item, 0)).collect::<Vec<_>>().join(" "))
        }
        Value::Object(members) => {
            let member = |(name, value): (&String, &Value)| match (&**name, value) {
                ("valid?", Value::String(verdict)) => format!(":valid? :{verdict}"),
                (name, value) if name.starts_with(|c: char| c.is_ascii_digit()) => {
                    format!("{name} {}", edn(value, column + name.len() + 2))
                }
                (name, value) => format!(":{name} {}", edn(value, column + name.len() + 3)),
            };
            let mut members: Vec<_> = members.iter().map(member).collect();
            // The verdict comes last, as in Jepsen.
            members.sort_by_key(|member| member.starts_with(":valid? "));
            let flat = format!("{{{}}}", members.join(", "));
            if column + flat.len() <= WIDTH && !flat.contains('\n') {
                return flat;
            }
            format!("{{{}}}", members.join(&format!(",\n{:1$}", "", column + 1)))
        }
        value => value.to_string(),
    }
}
