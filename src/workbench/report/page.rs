//! The page of a test: one file that loads no other scripts or styles.

use maud::{DOCTYPE, Markup, Render, html};

use super::finished::Report;
use super::header::{header, leads_with_picture, verdict_label};
use super::html::{figure, head, headings, latency, list_link, rows_table, version_note};
use super::outcome::Outcome;
use super::pictures::Pictures;
use super::{metrics, timeline};
use crate::time::Duration;
use crate::workbench::checker::Quantiles;
use crate::workbench::checker::stats::{Availability, Counts};
use crate::workbench::environment::journal::Traffic;
use crate::workbench::text::format::{
    counted, millis, printable, rounded, significant, thousands, with_decimals,
};
use crate::workbench::verdict::effects;
use crate::workbench::workload::Picture;
use crate::workbench::world::World;

/// Maximum faults in the table.
const FAULTS_MAX: usize = 40;

/// Where a report is written. Only a store has a list of tests.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    Store,
    Elsewhere,
}

/// Returns the page with these pictures and links to these logs.
pub(super) fn page(
    report: &Report<'_>,
    outcome: &Outcome,
    pictures: &Pictures,
    logs: &[String],
    place: Place,
) -> String {
    let (leading, others) =
        pictures.found.split_at(pictures.found.len().min(leads_with_picture(report).into()));

    let timeline = timeline::section(report, &outcome.calls, others);
    let mut sections = vec![
        ("Operations", operations(report)),
        ("Findings", findings(report)),
        ("Over time", over_time(&pictures.over_time)),
        ("Faults", faults(report)),
    ];
    if !report.world.is_recorded() {
        sections.extend([
            ("Messages", messages(report, pictures.messages.as_ref())),
            ("Metrics", metrics::section(report.metrics)),
            ("Settings", settings(report)),
            ("Files", files(report.world, logs)),
        ]);
    }
    let timeline = timeline.iter().map(|timeline| ("Timeline", timeline as &dyn Render));
    let sections: Vec<_> = timeline.chain(with_content(&sections)).collect();
    document(outcome, place, timeline::STYLE, &header(report, outcome, leading.first()), &sections)
}

/// Returns the page of a report without recordings. `command` writes the full report.
pub(super) fn short_page(report: &Report<'_>, outcome: &Outcome, logs: &[String], command: &str) -> String {
    let full = html! {
        h2 { "Full report" }
        p { "This report has no timeline and no history. To get them, run its plan:" }
        pre { (printable(command)) }
    };
    let files = [("results.json", "these results as JSON"), ("plan.json", "the plan that repeats this test")];
    let sections = [
        ("Full report", full),
        ("Operations", operations(report)),
        ("Findings", findings(report)),
        ("Settings", settings(report)),
        ("Files", file_list(&files, logs)),
    ];
    let sections: Vec<_> = with_content(&sections).collect();
    document(outcome, Place::Store, "", &header(report, outcome, None), &sections)
}

/// Returns the sections that are not empty.
fn with_content<'a>(sections: &'a [(&str, Markup)]) -> impl Iterator<Item = (&'a str, &'a dyn Render)> {
    sections.iter().filter(|(_, content)| !content.0.is_empty()).map(|(name, content)| (*name, content as _))
}

fn document(
    outcome: &Outcome,
    place: Place,
    style: &'static str,
    header: &Markup,
    sections: &[(&str, &dyn Render)],
) -> String {
    let workload = &outcome.workload.name;
    let (class, verdict) = verdict_label(outcome);
    let submission = outcome.submission.as_ref().map(|name| format!("{name}: ")).unwrap_or_default();
    let id = |name: &str| format!("section-{}", name.to_lowercase().replace(' ', "-"));

    let page = html! {
        (DOCTYPE)
        html lang="en" {
            (head(&format!("{submission}{workload}: {verdict}"), style))
            body {
                main class=(class) {
                    nav {
                        @if place == Place::Store { (list_link(workload, outcome.submission.is_some())) }
                        @for (name, _) in sections { a href={ "#" (id(name)) } { (name) } }
                    }
                    (header)
                    @for (name, content) in sections { div id=(id(name)) { (content) } }
                    (version_note())
                }
            }
        }
        "\n"
    };
    page.into_string()
}

fn findings(report: &Report<'_>) -> Markup {
    html! {
        h2 { "Findings of the " (report.world.workload().name()) " checker" }
        (fact_list(&report.results.finding.facts()))
    }
}

fn over_time(pictures: &[Picture]) -> Markup {
    html! {
        @if !pictures.is_empty() {
            h2 { "Over time" }
        }
        @for picture in pictures {
            (figure(picture))
        }
    }
}

fn operations(report: &Report<'_>) -> Markup {
    let stats = &report.results.stats;
    if stats.kinds.is_empty() {
        return html! { p { "There were no operations." } };
    }

    let mut rows: Vec<_> = stats.kinds.iter().map(|(kind, counts)| operations_row(kind, counts)).collect();
    if rows.len() > 1 {
        rows.push(operations_row("all", &stats.all));
    }

    let headings = html! {
        th {}
        th.ok { "ok" }
        th.fail { "fail" }
        th.info { "info" }
        (headings(&["ok per second", "median", "p95", "p99", "max"]))
    };
    let uncounted = report.world.history().len().saturating_sub(stats.all.total());
    html! {
        (table("Operations", &headings, &rows))
        p.note {
            "Latencies are those of successful operations. The workload's final reads count, except in rates."
            @if uncounted > 0 {
                " The history also has " (counted(uncounted, "uncounted operation")) ", such as a probe of a node after the test."
            }
        }
    }
}

fn operations_row(kind: &str, counts: &Counts) -> Vec<String> {
    let latencies = match counts.latencies {
        Some(Quantiles { median, p95, p99, max, .. }) => [median, p95, p99, max].map(latency),
        None => ["–"; 4].map(str::to_owned),
    };

    let mut row = vec![kind.to_owned()];
    row.extend([counts.ok, counts.fail, counts.info].map(thousands));
    row.push(significant(counts.rate));
    row.extend(latencies);
    row
}

fn faults(report: &Report<'_>) -> Markup {
    let faults = report.world.faults();
    let names = &report.results.names;
    let mut rows = Vec::new();
    for window in faults.iter().take(FAULTS_MAX) {
        let to = window.to.map_or_else(|| "the end".to_owned(), |to| names.time(to));
        rows.push(vec![
            window.fault.name().to_owned(),
            window.target.clone(),
            names.time(window.from),
            to,
            window.fault.describe_effect(window.effect, window.delayed_segments),
        ]);
    }

    html! {
        @if !rows.is_empty() {
            (table("Faults", &headings(&["fault", "target", "from", "to", "effect"]), &rows))
        }
        @for kind in effects::by_kind(report.world).filter(|kind| kind.count == 0) {
            p.note { (kind) }
        }
        @if faults.len() > FAULTS_MAX {
            p.note { "… and " (thousands(faults.len() - FAULTS_MAX)) " more, in results.json." }
        }
    }
}

fn messages(report: &Report<'_>, diagram: Option<&Picture>) -> Markup {
    let operations = report.world.history().len();
    let rows = [
        messages_row("with clients", report.results.clients, operations),
        messages_row("between servers", report.results.servers, operations),
    ];
    html! {
        (table("Messages", &headings(&["", "sent", "arrived", "sent per operation"]), &rows))
        @if let Some(diagram) = diagram {
            (figure(diagram))
        }
    }
}

#[allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
fn messages_row(name: &str, traffic: Traffic, operations: usize) -> Vec<String> {
    let per_operation = traffic.sent as f64 / operations.max(1) as f64;
    let [sent, received] = [traffic.sent, traffic.received].map(|count| rounded(count as f64));
    vec![name.to_owned(), sent, received, with_decimals(per_operation, 2)]
}

fn settings(report: &Report<'_>) -> Markup {
    html! {
        h2 { "Settings" }
        (fact_list(&setting_facts(report.world)))
        @if let Some(command) = report.command {
            h3 { "Command" }
            pre { (printable(command)) }
        }
    }
}

/// Formats the seconds of a setting: exactly if it has whole milliseconds, and otherwise rounded.
#[expect(clippy::cast_precision_loss, reason = "a setting has under 2^53 microseconds")]
fn setting_seconds(duration: Duration) -> String {
    let seconds = duration.as_micros() as f64 / 1e6;
    if duration.as_micros().is_multiple_of(1_000) { seconds.to_string() } else { rounded(seconds) }
}

fn setting_facts(world: &World) -> Vec<(&'static str, String)> {
    let settings = world.settings();
    let spread = settings.latency.spread.name();
    let latency = match settings.latency.mean {
        Duration::ZERO => "none".to_owned(),
        mean => format!("{} ms, {spread}; clients are not delayed", millis(mean)),
    };
    let mut facts = vec![
        ("nodes", thousands(settings.nodes)),
        ("concurrent clients", thousands(settings.workers)),
        ("operations per second", settings.rate.map_or("unlimited".to_owned(), rounded)),
        ("time limit", format!("{} s", setting_seconds(settings.time_limit))),
        ("latency between nodes", latency),
        ("seed", settings.seed.to_string()),
    ];

    if !settings.faults.is_empty() {
        let faults: Vec<_> = settings.faults.iter().map(|fault| fault.name()).collect();
        let interval = setting_seconds(settings.fault_interval);
        facts.push(("nemesis", format!("{} about every {interval} s", faults.join(", "))));
    }
    if !settings.planned_faults.is_empty() {
        let faults: Vec<_> = settings.planned_faults.iter().map(ToString::to_string).collect();
        facts.push(("planned faults", faults.join("; ")));
    }

    facts.extend(world.workload().facts(settings));
    match settings.availability {
        Availability::None => {}
        Availability::Total => facts.push(("availability", "total".to_owned())),
        Availability::AtLeast(fraction) => facts.push(("availability", format!("at least {fraction}"))),
    }
    facts
}

fn files(world: &World, logs: &[String]) -> Markup {
    let journal = world.journal();
    let journal_contents = if journal.is_complete() {
        "every message".to_owned()
    } else {
        format!("the first {} messages", thousands(journal.entries().len()))
    };
    let files = [
        ("results.json", "these results as JSON"),
        ("history.jsonl", "every operation, up to a million"),
        ("journal.jsonl", &journal_contents),
        ("events.jsonl", "the list of events, which messenger logs prints"),
    ];
    html! {
        (file_list(&files, logs))
        p.note { "Times count from the start of the nodes." }
    }
}

fn file_list(files: &[(&str, &str)], logs: &[String]) -> Markup {
    html! {
        h2 { "Files" }
        ul {
            @for (file, contents) in files {
                li { a href=(file) { (file) } ": " (contents) }
            }
            @if !logs.is_empty() {
                li {
                    "Standard error of the nodes:"
                    @for log in logs {
                        " " a href=(log) { (log.trim_start_matches("node-logs/").trim_end_matches(".log")) }
                    }
                }
            }
        }
    }
}

/// A table with its title.
fn table(title: &str, headings: &Markup, rows: &[Vec<String>]) -> Markup {
    html! {
        h2 { (title) }
        (rows_table(title, headings, rows))
    }
}

fn fact_list(facts: &[(&str, String)]) -> Markup {
    html! {
        dl {
            @for (name, value) in facts {
                div { dt { (name) } dd { (printable(value)) } }
            }
        }
    }
}
