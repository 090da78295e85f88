//! The page of a test: one file that loads no other scripts or styles. It is also well-formed XML.

use std::fmt::{self, Display, Write};

use super::finished::Report;
use super::pictures::{Pictures, write_picture};
use super::timeline::{self, STYLE as TIMELINE_STYLE};
use crate::json::text::beginning;
use crate::time::Duration;
use crate::workbench::checker::stats::Availability;
use crate::workbench::checker::{Quantiles, UNKNOWN_NODE, Verdict};
use crate::workbench::text::format::{Escaped, Seconds, brief as number, millis, thousands};
use crate::workbench::world::Failure;

const STYLE: &str = include_str!("assets/page.css");

/// Maximum sentences that are visible for an invalid test. The reader can unfold the others.
const SENTENCES: usize = 8;

/// Maximum causes at the top of the page.
const WHYS: usize = 3;

/// Maximum wrong operations at the top of the page. The list of operations below contains all of them.
const OFFENDING: usize = 12;

/// Maximum characters of a request at the top of the page.
const REQUEST: usize = 48;

/// Maximum faults in the table.
const LISTED: usize = 40;

/// Returns the page with these pictures and links to these logs.
pub(super) fn page(report: &Report<'_>, pictures: &Pictures, logs: &[String]) -> String {
    let mut html = String::new();
    report.write_page(&mut html, pictures, logs).expect("writing to a string cannot fail");
    html
}

impl Report<'_> {
    fn write_page(&self, html: &mut String, pictures: &Pictures, logs: &[String]) -> fmt::Result {
        let (name, verdict) = (self.world.workload().name(), self.verdict());
        let program = Escaped(self.program);
        write_head(html, &format_args!("{name}: {verdict}"), TIMELINE_STYLE)?;
        writeln!(
            html,
            r#"<body>
<main class="{verdict}">
<header>
<h1>{name} <span class="verdict">{verdict}</span></h1>
<p>Tested: {program}</p>"#
        )?;
        self.write_verdict(html)?;
        html.push_str("</header>\n");
        timeline::write(self, &pictures.found, html)?;
        self.write_operations(html)?;
        writeln!(html, "<h2>Findings of the {name} checker</h2>")?;
        write_facts(html, &self.results.finding.facts())?;
        if !pictures.over_time.is_empty() {
            html.push_str("<h2>Over time</h2>\n");
        }
        pictures.over_time.iter().try_for_each(|picture| write_picture(html, picture))?;
        self.write_faults(html)?;
        if !self.world.is_recorded() {
            self.write_messages(html)?;
            pictures.messages.iter().try_for_each(|picture| write_picture(html, picture))?;
            self.write_settings(html)?;
            self.write_files(html, logs)?;
        }
        html.push_str("</main>\n</body>\n</html>\n");
        Ok(())
    }

    fn write_verdict(&self, html: &mut String) -> fmt::Result {
        let name = self.world.workload().name();
        let sentence = match (self.cut_short, self.results.verdict) {
            (Some(reason), _) => format!(
                "The test was interrupted: {reason}. It has no verdict; everything recorded until then is below."
            ),
            (None, _) if self.results.failure.is_some() => return self.write_failure(html),
            (None, Verdict::Invalid) => return self.write_reason(html),
            (None, Verdict::Valid) => format!("Every result is correct for {name}."),
            (None, Verdict::Unknown) => {
                format!("The results do not show whether the nodes are correct for {name}.")
            }
        };
        write_paragraph(html, &sentence)?;
        if self.cut_short.is_none() { write_list(html, &self.explain()) } else { Ok(()) }
    }

    /// Writes why a node ended the test.
    fn write_failure(&self, html: &mut String) -> fmt::Result {
        html.push_str("<section class=\"failure\">");
        if let Some(Failure { node, at, reason, line, .. }) = &self.results.failure {
            writeln!(html, "<h2>n{node} ended the test after {}</h2>", Seconds(*at))?;
            write_paragraph(html, reason)?;
            line.iter().try_for_each(|line| write_block(html, "The line", line))?;
        }
        for Failure { node, reason, line, .. } in &self.results.breaches {
            write_paragraph(html, &format!("protocol error of n{node}: {reason}"))?;
            line.iter().try_for_each(|line| writeln!(html, "<pre>{}</pre>", Escaped(line)))?;
        }
        self.hints.iter().try_for_each(|hint| write_paragraph(html, hint))?;
        if !self.last_words.is_empty() {
            html.push_str("<h3>Last lines of its stderr</h3>\n<pre>");
            self.last_words.iter().try_for_each(|line| writeln!(html, "{}", Escaped(line)))?;
            html.push_str("</pre>\n");
        }
        html.push_str("</section>\n");
        Ok(())
    }

    /// Writes the most important error, its causes, the wrong operations, and all other sentences.
    fn write_reason(&self, html: &mut String) -> fmt::Result {
        let (why, history) = (&self.results.why, self.world.history());
        let mut sentences = self.explain().into_iter();
        let first = sentences.next().unwrap_or_else(|| "The results are wrong.".to_owned());
        let (clause, more) = first.split_at(first.find("; ").map_or(first.len(), |end| end + 1));
        writeln!(
            html,
            "<section class=\"reason\">\n<p class=\"lead\"><strong>{}</strong>{}</p>",
            Escaped(clause),
            Escaped(more)
        )?;
        let (whys, more_whys) = why.split_at(why.len().min(WHYS));
        for why in whys {
            write!(html, "<p class=\"why\">why: {}", Escaped(&why.sentence))?;
            for id in &why.messages {
                write!(html, " <a href=\"#msg={id}\">message {id}</a>")?;
            }
            for place in &why.operations {
                write!(html, " <a href=\"#op={place}\">operation {place}</a>")?;
            }
            html.push_str("</p>\n");
        }
        let offending = self.results.offending(history);
        if !offending.is_empty() {
            html.push_str("<p class=\"note\">Wrong operations:");
            let operations = offending.iter().filter_map(|place| Some((place, history.get(*place)?)));
            for (place, of) in operations.take(OFFENDING) {
                let request = of.operation.to_string();
                let at = if of.node == UNKNOWN_NODE { String::new() } else { format!(" at n{}", of.node) };
                let request = Escaped(&beginning(&request, REQUEST)).to_string();
                write!(html, " <a href=\"#op={place}\">{place}: {request}{at}</a>")?;
            }
            html.push_str("</p>\n");
        }
        html.push_str("</section>\n");
        let is_why = |sentence: &String| {
            sentence.strip_prefix("why: ").is_some_and(|of| why.iter().any(|why| why.sentence == of))
        };
        let rest = more_whys.iter().map(|why| format!("why: {}", why.sentence));
        let rest: Vec<String> = rest.chain(sentences.filter(|sentence| !is_why(sentence))).collect();
        let (shown, more) = rest.split_at(rest.len().min(SENTENCES));
        write_list(html, shown)?;
        if !more.is_empty() {
            writeln!(html, "<details><summary>{} more</summary>", thousands(more.len()))?;
            write_list(html, more)?;
            html.push_str("</details>\n");
        }
        Ok(())
    }

    fn write_operations(&self, html: &mut String) -> fmt::Result {
        let stats = &self.results.stats;
        if stats.kinds.is_empty() {
            return writeln!(html, "<p>There were no operations.</p>");
        }
        let all = (stats.kinds.len() > 1).then_some(("all", &stats.all));
        let kinds = stats.kinds.iter().map(|(name, counts)| (&**name, counts));
        let rows = kinds.chain(all).map(|(name, counts)| {
            let latencies = counts.latencies.map_or_else(
                || ["–"; 4].map(str::to_owned),
                |Quantiles { median, p95, p99, max, .. }| {
                    [median, p95, p99, max].map(|span| number(millis(span)))
                },
            );
            let counted = [counts.ok, counts.fail, counts.info].map(thousands);
            [name.to_owned()]
                .into_iter()
                .chain(counted)
                .chain([number(counts.rate)])
                .chain(latencies)
                .collect()
        });
        let head = r#"<th></th><th class="ok">ok</th><th class="fail">fail</th><th class="info">info</th><th>ok per second</th><th>median</th><th>95 %</th><th>99 %</th><th>longest</th>"#;
        write_table(html, "Operations", head, rows)?;
        writeln!(html, "<p class=\"note\">Latencies of successful operations, in milliseconds.</p>")
    }

    fn write_faults(&self, html: &mut String) -> fmt::Result {
        let faults = self.world.faults();
        if faults.is_empty() {
            return Ok(());
        }
        let rows = faults.iter().take(LISTED).map(|window| {
            let to = window.to.map_or_else(|| "the end".to_owned(), |to| Seconds(to).to_string());
            let from = Seconds(window.from).to_string();
            vec![window.fault.name().to_owned(), window.target.clone(), from, to]
        });
        write_table(html, "Faults", "<th>fault</th><th>target</th><th>from</th><th>to</th>", rows)?;
        match faults.len().saturating_sub(LISTED) {
            0 => Ok(()),
            more => writeln!(html, r#"<p class="note">… and {} more, in results.json.</p>"#, thousands(more)),
        }
    }

    #[allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
    fn write_messages(&self, html: &mut String) -> fmt::Result {
        let operations = self.world.history().len().max(1) as f64;
        let traffic = [("with clients", self.results.clients), ("between servers", self.results.servers)];
        let rows = traffic.map(|(name, traffic)| {
            let (sent, received) = (traffic.sent as f64, traffic.received as f64);
            vec![name.to_owned(), number(sent), number(received), format!("{:.2}", sent / operations)]
        });
        let head = "<th></th><th>sent</th><th>arrived</th><th>sent per operation</th>";
        write_table(html, "Messages", head, rows)
    }

    fn write_settings(&self, html: &mut String) -> fmt::Result {
        let settings = self.world.settings();
        let (mean, spread) = (settings.latency.mean, settings.latency.spread.name());
        let latency = match mean {
            Duration::ZERO => "none".to_owned(),
            mean => format!("{} ms, {spread}; clients are not delayed", number(millis(mean))),
        };
        let mut facts = vec![
            ("nodes", thousands(settings.nodes)),
            ("concurrent clients", thousands(settings.workers)),
            ("operations per second", settings.rate.map_or("unlimited".to_owned(), number)),
            ("time limit", format!("{} s", millis(settings.time_limit) / 1e3)),
            ("latency between nodes", latency),
            ("seed", settings.seed.to_string()),
        ];
        if !settings.faults.is_empty() {
            let names = settings.faults.iter().map(|fault| fault.name()).collect::<Vec<_>>().join(", ");
            facts.push((
                "nemesis",
                format!("{names} about every {} s", millis(settings.fault_interval) / 1e3),
            ));
        }
        if !settings.planned_faults.is_empty() {
            let faults: Vec<_> = settings.planned_faults.iter().map(ToString::to_string).collect();
            facts.push(("planned faults", faults.join("; ")));
        }
        facts.extend(self.world.workload().facts(settings));
        match settings.availability {
            Availability::None => {}
            Availability::Total => facts.push(("availability", "total".to_owned())),
            Availability::AtLeast(fraction) => facts.push(("availability", format!("at least {fraction}"))),
        }
        html.push_str("<h2>Settings</h2>\n");
        write_facts(html, &facts)?;
        self.command.iter().try_for_each(|command| write_block(html, "Command", command))
    }

    fn write_files(&self, html: &mut String, logs: &[String]) -> fmt::Result {
        let journal = self.world.journal();
        let kept = match journal.entries().len() {
            kept if (kept as u64) < journal.clients.sent + journal.servers.sent => {
                format!("the first {} messages", thousands(kept))
            }
            _ => "every message".to_owned(),
        };
        html.push_str("<h2>Files</h2>\n<ul>\n");
        for (file, what) in [
            ("results.json", "these results as JSON"),
            ("history.jsonl", "every operation, up to a million"),
            ("journal.jsonl", &kept),
        ] {
            writeln!(html, "<li><a href=\"{file}\">{file}</a>: {what}</li>")?;
        }
        if !logs.is_empty() {
            html.push_str("<li>Standard error of the nodes:");
            for log in logs {
                let name = log.trim_start_matches("node-logs/").trim_end_matches(".log");
                write!(html, " <a href=\"{log}\">{name}</a>")?;
            }
            html.push_str("</li>\n");
        }
        html.push_str("</ul>\n<p class=\"note\">Times count from the start of the nodes.</p>\n");
        Ok(())
    }
}

fn write_paragraph(html: &mut String, text: &str) -> fmt::Result {
    writeln!(html, "<p>{}</p>", Escaped(text))
}

fn write_block(html: &mut String, title: &str, text: &str) -> fmt::Result {
    writeln!(html, "<h3>{title}</h3>\n<pre>{}</pre>", Escaped(text))
}

fn write_list(html: &mut String, sentences: &[String]) -> fmt::Result {
    if sentences.is_empty() {
        return Ok(());
    }
    html.push_str("<ul>\n");
    sentences.iter().try_for_each(|sentence| writeln!(html, "<li>{}</li>", Escaped(sentence)))?;
    html.push_str("</ul>\n");
    Ok(())
}

/// Writes a table with its title. `head` has the cells of the table's first row as HTML.
fn write_table(
    html: &mut String,
    title: &str,
    head: &str,
    rows: impl IntoIterator<Item = Vec<String>>,
) -> fmt::Result {
    writeln!(html, "<h2>{title}</h2>\n<div class=\"wide\"><table class=\"of-{title}\">")?;
    writeln!(html, "<thead><tr>{head}</tr></thead>\n<tbody>")?;
    for row in rows {
        html.push_str("<tr>");
        for (place, cell) in row.iter().enumerate() {
            let tag = if place == 0 { "th" } else { "td" };
            let class = if cell == "0" { r#" class="none""# } else { "" };
            write!(html, "<{tag}{class}>{}</{tag}>", Escaped(cell))?;
        }
        html.push_str("</tr>\n");
    }
    writeln!(html, "</tbody>\n</table></div>")
}

/// Writes the head of a page, with the style of all pages and the style of this page.
pub fn write_head(html: &mut String, title: &dyn Display, style: &str) -> fmt::Result {
    writeln!(
        html,
        r#"<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8"/>
<meta name="viewport" content="width=device-width, initial-scale=1"/>
<meta name="color-scheme" content="light dark"/>
<title>{title}</title>
<style>
{STYLE}{style}</style>
</head>"#
    )
}

fn write_facts(html: &mut String, facts: &[(&str, String)]) -> fmt::Result {
    html.push_str("<dl>\n");
    for (name, value) in facts {
        writeln!(html, "<div><dt>{name}</dt><dd>{}</dd></div>", Escaped(value))?;
    }
    html.push_str("</dl>\n");
    Ok(())
}
