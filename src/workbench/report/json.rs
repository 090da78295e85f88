//! The results of a test as JSON.

use serde_json::{Map, Value, json};

use super::finished::Report;
use crate::time::Instant;
use crate::workbench::checker::stats::{Counts, Stats};
use crate::workbench::checker::{Quantiles, Verdict};
use crate::workbench::environment::journal::Traffic;
use crate::workbench::environment::nemesis::Window;
use crate::workbench::events::moment::Moment;
use crate::workbench::text::format::millis;
use crate::workbench::verdict::effects::{self, KindEffect};
use crate::workbench::world::Failure;

pub(super) fn results(report: &Report<'_>) -> Value {
    let Report { world, results, .. } = report;
    let settings = world.settings();
    let verdict = if report.cut_short.is_some() { Verdict::Unknown } else { results.verdict };

    json!({
        "version": 1,
        "messenger_version": env!("CARGO_PKG_VERSION"),
        "valid": verdict_json(verdict),
        "verdict": report.verdict(),
        "program": report.program,
        "cut_short": report.cut_short,
        "explanations": report.explain(),
        "stderr_cause": results.logged.cause.as_ref().map(|cause| &cause.sentence),
        "causes": results.why.iter().map(|why| &why.sentence).collect::<Vec<_>>(),
        "wrong_operations": wrong_operations(report),
        "moment": Moment::of(world, results).filter(|_| report.cut_short.is_none()),
        "experiment": results.experiment,
        "failure": results.failure.as_ref().map(|failure| failure_json(report, failure)),
        "protocol_errors": results.breaches.iter().map(protocol_error_json).collect::<Vec<_>>(),
        "workload": {
            "name": world.workload().name(),
            "valid": verdict_json(results.finding.verdict()),
            "details": results.finding.json(),
        },
        "stats": stats_json(&results.stats),
        "availability": {"valid": results.stats.is_available, "ok_fraction": results.stats.all.ok_fraction()},
        "messages": {
            "clients": traffic_json(results.clients),
            "servers": traffic_json(results.servers),
            "servers_per_operation": results.messages_per_operation,
        },
        "operations_per_second": results.operations_per_second,
        "late_answers": results.late_answers.count,
        "repeated_answers": results.repeated_answers.count,
        "stray_answers": results.stray_answers.count,
        "ended_at_bound": results.cut_short.as_ref().map(|(bound, _)| bound),
        "faults": world.faults().iter().map(fault_json).collect::<Vec<_>>(),
        "effects": effects::by_kind(world).map(effect_json).collect::<Map<_, _>>(),
        "seed": settings.seed,
        "nodes": settings.nodes,
        "concurrency": settings.workers,
        "rate": settings.rate,
        "time_limit_ms": millis(settings.time_limit),
        "latency_ms": millis(settings.latency.mean),
        "latency_dist": settings.latency.spread.name(),
        "nemesis": settings.faults.iter().map(|fault| fault.name()).collect::<Vec<_>>(),
        "nemesis_interval_ms": millis(settings.fault_interval),
        "topology": settings.topology.to_string(),
        "command": report.command,
    })
}

/// Returns the operations that the verdict is about, as indices into the history.
fn wrong_operations(report: &Report<'_>) -> Vec<usize> {
    const LISTED_MAX: usize = 100;

    if report.results.verdict == Verdict::Valid {
        return Vec::new();
    }
    report.results.offending(report.world.history()).into_iter().take(LISTED_MAX).collect()
}

fn verdict_json(verdict: Verdict) -> Value {
    match verdict {
        Verdict::Valid => json!(true),
        Verdict::Unknown => json!("unknown"),
        Verdict::Invalid => json!(false),
    }
}

fn failure_json(report: &Report<'_>, failure: &Failure) -> Value {
    json!({
        "node": format!("n{}", failure.node),
        "at_us": failure.at.as_micros(),
        "reason": failure.reason,
        "line": failure.line,
        "hints": report.hints,
        "last_words": report.last_words,
    })
}

fn protocol_error_json(error: &Failure) -> Value {
    json!({
        "node": format!("n{}", error.node),
        "at_us": error.at.as_micros(),
        "reason": error.reason,
        "line": error.line,
        "count": error.count,
        "maelstrom_would_not_have_noticed": error.unnoticed,
    })
}

fn stats_json(stats: &Stats) -> Value {
    let by_kind: Map<_, _> =
        stats.kinds.iter().map(|(kind, counts)| (kind.clone(), counts_json(counts))).collect();
    json!({"valid": verdict_json(stats.verdict), "all": counts_json(&stats.all), "by_kind": by_kind})
}

fn counts_json(counts: &Counts) -> Value {
    json!({
        "ok": counts.ok,
        "fail": counts.fail,
        "info": counts.info,
        "rate": counts.rate,
        "latencies_ms": counts.latencies.as_ref().map(Quantiles::json),
    })
}

fn traffic_json(traffic: Traffic) -> Value {
    json!({"sent": traffic.sent, "received": traffic.received})
}

fn effect_json(KindEffect { fault, count, effect, .. }: KindEffect) -> (String, Value) {
    (fault.name().to_owned(), json!({"count": count, "effect": effect}))
}

fn fault_json(window: &Window) -> Value {
    json!({
        "fault": window.fault.name(),
        "target": window.target,
        "from_us": window.from.as_micros(),
        "to_us": window.to.map(Instant::as_micros),
        "effect": window.effect,
    })
}
