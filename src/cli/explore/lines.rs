//! The findings of a search as lines for the terminal.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::cli::print::summary::{REPEAT, REPORT};
use crate::workbench::checker::Verdict;
use crate::workbench::environment::fault::Time;
use crate::workbench::explore::search::{
    FailureGroup, Findings, LONG_RECOVERY, References, Sometimes, UnknownGroup, UnknownSeeds,
};
use crate::workbench::grade::Task;
use crate::workbench::program::{describe_steps, describe_unsent};
use crate::workbench::text::format::counted;

/// The line of a valid search with `--check-determinism`.
pub(super) const COMPARED: &str = "  compared two runs of each seed, and found no difference";

/// Returns the line that counts seeds, messages and faults.
pub(super) fn counts(findings: &Findings, elapsed: Duration) -> String {
    let Findings { seeds, unknown, messages, simulated, tally, .. } = findings;
    let elapsed = elapsed.as_secs_f64();
    #[allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
    let rate = *seeds as f64 / elapsed.max(0.001);
    let decimals = if rate < 10.0 { 2 } else { 0 };

    let unknown = match unknown.count().saturating_sub(unknown.harmless()) {
        0 => String::new(),
        count => format!(", {count} unknown"),
    };
    let faults = fault_list(&tally.faults);

    format!(
        "{}{unknown}, {rate:.decimals$} a second, {:.0} s simulated in {elapsed:.1} s, {messages} messages; faults: {faults}",
        counted(*seeds, "seed"),
        simulated.as_secs_f64(),
    )
}

/// Returns the line that shows the progress.
pub(super) fn progress(findings: &Findings, elapsed: Duration) -> String {
    match findings.failures.count() {
        0 => counts(findings, elapsed),
        failed => format!("{failed} failed of {}", counts(findings, elapsed)),
    }
}

/// Returns `3 loss, 1 pause`, or `none`.
pub(super) fn fault_list(faults: &BTreeMap<String, usize>) -> String {
    let faults: Vec<_> = faults.iter().map(|(fault, count)| format!("{count} {fault}")).collect();
    if faults.is_empty() { "none".to_owned() } else { faults.join(", ") }
}

/// Returns a line for each text of `sometimes!`.
pub(super) fn sometimes(findings: &Findings) -> impl Iterator<Item = String> {
    findings.sometimes.iter().map(|(text, Sometimes { checked, occurred })| match occurred {
        0 => format!("  NEVER: {text} (checked in {checked} seeds)"),
        _ => format!("  sometimes: {text} (in {occurred} of {checked} seeds)"),
    })
}

/// Returns the line that names the outside peers, if there are any.
pub(super) fn outside_peers(findings: &Findings) -> Option<String> {
    let peers = findings.outside_peers().join(", ");
    (!peers.is_empty())
        .then(|| format!("  nodes reached programs outside the test: {peers}; --hosts refuses such peers"))
}

/// Returns the note that localhost has led to another node.
pub(super) fn crossing(findings: &Findings) -> Option<String> {
    Some(format!("  {}", findings.crossing.as_ref()?))
}

/// Returns the line about the seeds in which a node had no client.
pub(super) fn without_clients(findings: &Findings) -> Option<String> {
    let seeds = Some(findings.without_clients).filter(|&seeds| seeds > 0)?;
    Some(format!("  {} had fewer clients than nodes, so some nodes got no request", counted(seeds, "seed")))
}

/// Returns the last lines of a search in which no seed has failed.
pub(super) fn gaps(findings: &Findings, task: Option<&Task>) -> Vec<String> {
    let label = task.map(|task| format!("task {}: ", task.name)).unwrap_or_default();
    let is_shown = findings.verdict() == Verdict::Valid || findings.tally.gaps.first_blocking().is_some();
    let lines =
        findings.tally.gaps.lines().map(|line| format!("{label}{line}")).chain(findings.tally.gaps.help());
    lines.filter(|_| is_shown && findings.failures.count() == 0).collect()
}

/// Counts the responses that a workload program has checked, and its requests that were not sent.
pub(super) fn steps(findings: &Findings) -> impl Iterator<Item = String> {
    let lines = [describe_steps(&findings.steps), describe_unsent(&findings.unsent)];
    lines.into_iter().flatten().map(|line| format!("  {line}"))
}

/// Describes the effects that most seeds have not shown.
pub(super) fn unchecked(findings: &Findings) -> impl Iterator<Item = String> {
    findings.unobserved().map(|(effect, seeds)| {
        format!("never observed in {seeds} of {}: {effect}", counted(findings.seeds, "seed"))
    })
}

/// Lists the kinds of failures, the most frequent first.
pub(super) fn failures(findings: &Findings) -> Vec<String> {
    let failures = &findings.failures;
    let mut lines = vec![format!("{} of {} failed", failures.count(), counted(findings.seeds, "seed"))];
    for FailureGroup { failure, count, seeds, is_unconfirmed, references } in failures.by_frequency() {
        let remark = if *is_unconfirmed { " (the test did not fail again)" } else { "" };
        let listed = seeds.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
        let more = if *count > seeds.len() { ", …" } else { "" };
        lines.push(format!("  {failure}{remark}: {} ({listed}{more})", counted(*count, "seed")));
        lines.extend(below_entry(references));
    }
    if failures.unlisted() > 0 {
        lines.push(format!("  other kinds: {}", counted(failures.unlisted(), "seed")));
    }
    lines
}

/// Lists the reasons why seeds are unknown, the most frequent first.
pub(super) fn unknown(unknown: &UnknownSeeds) -> Vec<String> {
    let mut lines = Vec::new();
    for UnknownGroup { count, seed, reason, latency, references, .. } in unknown.by_frequency() {
        let like = if *count > 1 { format!(" and {} more", count - 1) } else { String::new() };
        lines.push(format!("  unknown: seed {seed}{like}: {reason}"));
        lines.extend(latency.iter().map(|latency| format!("    {latency}")));
        lines.extend(below_entry(references));
    }
    if unknown.unlisted() > 0 {
        lines.push(format!("  unknown: {} for other reasons", counted(unknown.unlisted(), "seed")));
    }
    lines
}

/// Returns the lines that follow an entry of a list.
fn below_entry(references: &References) -> impl Iterator<Item = String> {
    let labelled = [(REPEAT, &references.command), (REPORT, &references.report)];
    labelled.into_iter().filter_map(|(label, text)| Some(format!("    {label}: {}", text.as_ref()?)))
}

/// Returns the line about seeds that passed only with a long recovery, if there are any.
pub(super) fn slow(seeds: usize) -> Option<String> {
    (seeds > 0).then(|| {
        format!(
            "  slow to recover: {} passed only with a recovery of {}",
            counted(seeds, "seed"),
            Time(LONG_RECOVERY)
        )
    })
}

/// Returns the line that states the verdict of a search in which no seed failed.
pub(super) fn no_failure(findings: &Findings) -> String {
    let (seeds, unknown) = (findings.seeds, findings.unknown.count());
    let short = |start| match findings.unknown.harmless() {
        0 => String::new(),
        count => format!("{start} {count} had no wrong result, but too few successes"),
    };
    if findings.verdict() == Verdict::Valid {
        format!("no seed failed: {} of {seeds} are valid{}", seeds - unknown, short(", and"))
    } else if let Some(gap) = findings.tally.gaps.first_blocking() {
        format!("no seed failed, but the result is UNKNOWN: {}", gap.name())
    } else {
        format!(
            "no seed failed, but the result is UNKNOWN: {unknown} of {seeds} seeds are unknown{}",
            short("; of these,")
        )
    }
}

/// Returns the line that states the verdict of an interrupted search in which no seed failed.
pub(super) fn interrupted(findings: &Findings) -> String {
    let valid = findings.seeds - findings.unknown.count();
    let seeds = counted(findings.seeds, "seed");
    format!("no seed failed, but the result is UNKNOWN: interrupted after {seeds}, {valid} of them valid")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn findings() -> Findings {
        let failure = |name: &str, count: usize, seeds: &[u64]| json!({"failure": name, "count": count, "seeds": seeds, "is_unconfirmed": count == 1, "report": name});
        let unknown = |reason: &str, count: usize| json!({"count": count, "seed": count, "reason": reason});
        let findings = json!({
            "seeds": 50, "messages": 0, "faults": {}, "sometimes": {},
            "failed": 6, "failures": [failure("crash", 1, &[7]), failure("lost", 3, &[1, 2])],
            "unknown": 5, "harmless_unknown": 0, "unknown_reasons": [unknown("no read", 1), unknown("no cas", 2)],
        });
        serde_json::from_value(findings).unwrap()
    }

    #[test]
    fn the_most_frequent_failure_is_first_and_unlisted_seeds_are_counted() {
        let expected = [
            "6 of 50 seeds failed",
            "  lost: 3 seeds (1, 2, …)",
            "    report: lost",
            "  crash (the test did not fail again): 1 seed (7)",
            "    report: crash",
            "  other kinds: 2 seeds",
        ];
        assert_eq!(failures(&findings()), expected);
    }

    #[test]
    fn the_most_frequent_reason_is_first_and_unlisted_seeds_are_counted() {
        let expected = [
            "  unknown: seed 2 and 1 more: no cas",
            "  unknown: seed 1: no read",
            "  unknown: 2 seeds for other reasons",
        ];
        assert_eq!(unknown(&findings().unknown), expected);
    }

    #[test]
    fn outside_peers_of_shards_are_named_up_to_a_limit() {
        let mut merged = findings();
        assert_eq!(outside_peers(&merged), None);
        for port in 10..30 {
            let mut shard = json!(findings());
            shard["outside_peers"] = json!([format!("[::1]:{port} (TCP)")]);
            merged.add_shard(serde_json::from_value(shard).unwrap());
        }
        assert!(outside_peers(&merged).unwrap().contains("[::1]:25 (TCP), …; --hosts"));
    }

    #[test]
    fn an_unknown_result_counts_the_seeds_that_were_too_short() {
        let unknown = json!({"unknown": 2, "harmless_unknown": 1, "unknown_reasons": []});
        let mut findings = Findings::default();
        findings.seeds = 2;
        findings.unknown = serde_json::from_value(unknown).unwrap();
        assert!(
            no_failure(&findings).ends_with(
                "2 of 2 seeds are unknown; of these, 1 had no wrong result, but too few successes"
            )
        );
    }
}
