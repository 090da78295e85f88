//! The meaning, usual cause and next step of each finding. Their only source is the page of the manual.

/// The page. Its tables of findings start with [`HEADER`].
pub(crate) const PAGE: &str = include_str!("../../../docs/verdicts.md");

const HEADER: &str = "| finding | meaning | usual cause | next step |";

/// The section whose anomalies can also have the name of one of transactions.
const KAFKA: &str = "Kafka";

/// The anomalies of transactions that can have one of [`SUFFIXES`].
const CYCLES: [&str; 5] = ["G0", "G1c", "G-single-item", "G-nonadjacent-item", "G2-item"];

/// Each suffix has its own row.
const SUFFIXES: [&str; 2] = ["-process", "-realtime"];

/// A row of a table of findings.
#[derive(Clone, Copy)]
pub(crate) struct Row {
    pub(crate) section: &'static str,
    header: &'static str,
    line: &'static str,
}

impl Row {
    /// The names in backticks in the first column.
    pub(crate) fn names(self) -> impl Iterator<Item = &'static str> {
        cells(self.line).next().unwrap_or_default().split('`').skip(1).step_by(2)
    }

    /// The heading and the text of each column after the first.
    pub(crate) fn columns(self) -> impl Iterator<Item = (&'static str, String)> {
        cells(self.header).zip(cells(self.line).map(without_links)).skip(1)
    }

    fn has_name(self, name: &str) -> bool {
        self.names().any(|known| known == name)
    }
}

fn cells(line: &str) -> impl Iterator<Item = &str> {
    line.trim_matches('|').split('|').map(str::trim)
}

/// Replaces each `[text](target)` with its text.
fn without_links(mut rest: &str) -> String {
    let mut plain = String::new();
    while let Some((before, after)) = rest.split_once("](") {
        plain.extend(before.rsplit_once('[').into_iter().flat_map(<[_; 2]>::from));
        rest = after.split_once(')').map_or("", |(_target, rest)| rest);
    }
    plain + rest
}

fn rows() -> impl Iterator<Item = Row> {
    PAGE.split("\n## ").flat_map(|text| {
        let section = text.lines().next().unwrap_or_default();
        let mut table = text.lines().skip_while(|line| !line.starts_with(HEADER));
        let header = table.next().unwrap_or_default();
        table.skip(1).take_while(|line| line.starts_with('|')).map(move |line| Row { section, header, line })
    })
}

/// Returns the names of all findings.
#[cfg(all(unix, feature = "cli"))]
pub(crate) fn names() -> Vec<String> {
    let plain = rows().flat_map(Row::names).filter(|name| !SUFFIXES.contains(name)).map(str::to_owned);
    plain
        .chain(CYCLES.into_iter().flat_map(|cycle| SUFFIXES.map(|suffix| [cycle, suffix].concat())))
        .collect()
}

/// Returns the rows of a finding: one for each section that has it, and for a cycle also that of its suffix.
pub(crate) fn rows_of(name: &str) -> impl Iterator<Item = Row> {
    let parts = CYCLES.into_iter().find_map(|cycle| {
        let suffix = name.strip_prefix(cycle)?;
        SUFFIXES.contains(&suffix).then_some([cycle, suffix])
    });
    rows().filter(move |row| row.has_name(name) || parts.into_iter().flatten().any(|part| row.has_name(part)))
}

/// Returns the next step after a finding of this workload, with a lower-case start.
pub(super) fn next_step(name: &str, workload: &str) -> Option<String> {
    let row = rows_of(name).max_by_key(|row| (row.section == KAFKA) == (workload == "kafka"))?;
    let (_, mut step) = row.columns().find(|(heading, _)| *heading == "next step")?;
    step.get_mut(..1)?.make_ascii_lowercase();
    Some(step.replace("WORKLOAD", workload))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::kafka::Kind;
    use crate::workbench::checker::models::Anomaly;

    #[test]
    fn each_row_has_a_name_and_a_text_in_each_column() {
        assert!(rows().count() > 60);
        for row in rows() {
            assert!(row.names().count() > 0, "{}", row.line);
            assert_eq!(cells(row.line).count(), cells(row.header).count(), "{}", row.line);
            assert!(row.columns().all(|(_, text)| !text.is_empty() && !text.contains("](")), "{}", row.line);
        }
    }

    #[test]
    fn each_anomaly_has_a_next_step() {
        let kafka = Kind::ALL.iter().map(|kind| (kind.name(), "kafka"));
        let transactions = Anomaly::all().map(|anomaly| (anomaly.name(), "txn-list-append"));
        for (name, workload) in kafka.chain(transactions) {
            assert!(next_step(name, workload).is_some(), "{name}");
        }
    }

    #[test]
    fn the_workload_selects_among_rows_of_one_name() {
        let steps = |name| ["kafka", "txn-list-append"].map(|workload| next_step(name, workload).unwrap());
        let ([log, transaction], [_, stale]) = (steps("G1a"), steps("G1c-realtime"));
        assert!(log.contains("append") && transaction.contains("commit"), "{log}\n{transaction}");
        assert_eq!(Some(stale), next_step("-realtime", ""));
    }

    #[test]
    fn a_link_becomes_its_text() {
        assert_eq!(
            without_links("see [a] or [the limits](disk.md#limits), (b)"),
            "see [a] or the limits, (b)"
        );
    }
}
