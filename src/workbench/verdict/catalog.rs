//! The meaning, usual cause and next step of each finding. Their only source is the page of the manual.

use crate::workbench::text::manual_table::{self, Row};

/// The page. Its tables of findings start with [`HEADER`].
pub(crate) const PAGE: &str = include_str!("../../../docs/verdicts.md");

const HEADER: &str = "| finding | meaning | usual cause | next step |";

/// The section whose anomalies can also have the name of one of transactions.
const KAFKA: &str = "Kafka";

/// The anomalies of transactions that can have one of [`SUFFIXES`].
const CYCLES: [&str; 5] = ["G0", "G1c", "G-single-item", "G-nonadjacent-item", "G2-item"];

/// Each suffix has its own row.
const SUFFIXES: [&str; 2] = ["-process", "-realtime"];

pub(crate) fn rows() -> impl Iterator<Item = Row> {
    manual_table::rows(PAGE, HEADER)
}

/// Returns the names of all findings.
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
        rows().for_each(Row::assert_is_complete);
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
}
