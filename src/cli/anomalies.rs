//! The help for verdicts and anomalies. Its source is the page of the manual.

pub(super) const VERDICTS: &str = include_str!("../../docs/verdicts.md");

/// The start of the header of each table of anomalies.
const HEADER: &str = "| anomaly |";

/// An anomaly is its name with one of these suffixes, or without any.
const SUFFIXES: [(&str, &str); 2] = [
    ("-process", "The cycle exists only because one client sent its transactions in this order"),
    ("-realtime", "The cycle exists only because one transaction ended before another began"),
];

/// A row of a table of anomalies.
struct Row {
    section: &'static str,
    header: &'static str,
    line: &'static str,
    /// The list of causes, in a section whose table has none.
    causes: Option<&'static str>,
}

impl Row {
    /// The names in backticks in the first column.
    fn names(&self) -> impl Iterator<Item = &'static str> + use<> {
        cells(self.line).next().unwrap_or_default().split('`').skip(1).step_by(2)
    }
}

fn cells(line: &str) -> impl Iterator<Item = &str> {
    line.trim_matches('|').split('|').map(str::trim)
}

fn rows() -> Vec<Row> {
    let mut rows = Vec::new();
    for section in VERDICTS.split("\n## ") {
        let causes = section.split_once("Usual causes:\n").map(|(_, list)| list);
        let mut table = section.lines().skip_while(|line| !line.starts_with(HEADER));
        let (Some(section), Some(header)) = (section.lines().next(), table.next()) else { continue };
        let lines = table.skip(1).take_while(|line| line.starts_with('|'));
        rows.extend(lines.map(|line| Row { section, header, line, causes }));
    }
    rows
}

/// The names that have a help.
pub(super) fn names() -> Vec<String> {
    let mut names: Vec<_> = rows().iter().flat_map(Row::names).map(str::to_owned).collect();
    let cycles = ["G0", "G1c", "G-single-item", "G-nonadjacent-item", "G2-item"];
    names.extend(cycles.into_iter().flat_map(|cycle| SUFFIXES.map(|(suffix, _)| [cycle, suffix].concat())));
    names
}

/// Returns what the manual says about an anomaly. Two workloads can have an anomaly of the same name.
pub(super) fn help(name: &str) -> Option<String> {
    let suffix = SUFFIXES.into_iter().find(|(suffix, _)| name.ends_with(suffix));
    let mut lines = Vec::new();
    for row in rows() {
        let is_plain = row.names().any(|known| known == name);
        let with_suffix = suffix.filter(|(suffix, _)| {
            row.section == "Transactions" && row.names().any(|known| [known, suffix].concat() == name)
        });
        if is_plain || with_suffix.is_some() {
            lines.push(format!("{name} ({})", row.section));
            lines.extend(
                cells(row.header)
                    .zip(cells(row.line))
                    .skip(1)
                    .map(|(what, text)| format!("  {what}: {text}")),
            );
            lines.extend(with_suffix.map(|(suffix, meaning)| format!("  {suffix}: {meaning}")));
            // Each item of the list begins with its anomalies.
            let names =
                row.names().chain(with_suffix.map(|(suffix, _)| suffix)).map(|name| format!("`{name}`"));
            let names: Vec<_> = names.collect();
            let causes = row.causes.into_iter().flat_map(|causes| causes.lines().skip(1));
            let causes = causes.filter(|cause| names.iter().any(|name| cause.contains(name)));
            lines.extend(
                causes.filter_map(|cause| Some(format!("  usual cause: {}", cause.split_once(": ")?.1))),
            );
        }
    }
    (!lines.is_empty()).then(|| lines.join("\n") + "\n\nSee also: help verdicts\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::kafka::Kind;

    #[test]
    fn each_name_has_a_help() {
        let names = names();
        assert!(names.iter().all(|name| help(name).is_some()));
        assert!(Kind::ALL.iter().all(|kind| names.iter().any(|name| name == kind.name())));
        assert_eq!(help("verdict"), None);
        assert_eq!(help("G2-item-realtime").unwrap().matches("usual cause: ").count(), 2);

        let text = help("G1c-realtime").unwrap();
        assert!(
            text.starts_with("G1c-realtime (Kafka)\n  meaning: ") && text.contains("(Transactions)"),
            "{text}"
        );
    }
}
