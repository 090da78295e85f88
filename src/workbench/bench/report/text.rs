//! The lines of a report on the terminal.

use std::array;

use super::table::{self, HEADINGS, Row};
use crate::workbench::bench::error::Failure;
use crate::workbench::bench::figures::ProgramFigures;

pub(super) fn figures(title: &str, programs: &[ProgramFigures]) -> Vec<String> {
    let mut lines = Vec::new();
    for program in programs {
        let mut rows = vec![HEADINGS.map(str::to_owned)];
        rows.extend(program.loads.iter().map(table::row));

        lines.push(format!("{title}: {}", program.program));
        lines.extend(indented(table::capacity(program).as_slice()));
        lines.extend(indented(&aligned(&rows)));
        lines.extend(indented(&table::notes(program)));
        lines.push(String::new());
    }

    let comparisons = table::comparisons(programs);
    if !comparisons.is_empty() {
        lines.push(format!("compared with {}:", programs[0].program));
        lines.extend(indented(&comparisons));
        lines.push(String::new());
    }
    lines
}

pub(super) fn failure(title: &str, failure: &Failure) -> Vec<String> {
    let mut lines = vec![format!("{title}: {}: INVALID", failure.program), format!("  {}", failure.error)];
    if !failure.stderr.is_empty() {
        lines.push("last lines on stderr:".to_owned());
        lines.extend(indented(&failure.stderr));
    }
    lines
}

fn indented(lines: &[String]) -> impl Iterator<Item = String> {
    lines.iter().map(|line| format!("  {line}"))
}

/// Aligns the first column to the left, and the others to the right.
fn aligned(rows: &[Row]) -> Vec<String> {
    let pad = |column: usize, cell: &str| {
        let width = rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
        if column == 0 { format!("{cell:<width$}") } else { format!("{cell:>width$}") }
    };
    let pad_row = |row: &Row| -> Row { array::from_fn(|column| pad(column, &row[column])) };
    rows.iter().map(|row| pad_row(row).join("  ")).collect()
}
