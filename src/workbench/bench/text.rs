//! The lines of a report on the terminal.

use super::error::Failure;
use super::figures::ProgramFigures;
use super::table::{self, Row};
use crate::workbench::text::format::printable;

const INDENT: &str = "  ";

/// Maximum columns of figures in a table of nodes. Further nodes are in further tables.
const NODE_COLUMNS_MAX: usize = 6;

/// Returns the figures or the failure. `columns` is the width for the tables. Sentences can be wider.
pub(super) fn report(title: &str, outcome: Result<&[ProgramFigures], &Failure>, columns: usize) -> String {
    let lines = match outcome {
        Ok(programs) => programs.iter().flat_map(|program| figures(title, program, columns)).collect(),
        Err(error) => failure(title, error),
    };
    joined(&lines)
}

/// Returns a heading, its indented lines, and an empty line.
#[cfg(feature = "cli")]
pub(super) fn section(heading: &str, lines: &[String]) -> String {
    joined(&[vec![format!("{heading}:")], indented(lines).collect(), vec![String::new()]].concat())
}

fn joined(lines: &[String]) -> String {
    lines.iter().map(|line| printable(line) + "\n").collect()
}

fn figures(title: &str, program: &ProgramFigures, columns: usize) -> Vec<String> {
    let rows: Vec<_> = program.loads.iter().map(table::row).collect();

    let mut lines = vec![format!("{title}: {}", program.program)];
    lines.extend(indented(table::capacity(program).as_slice()));
    lines.extend(indented(&fitted(program.unit(), &rows, columns.saturating_sub(INDENT.len()))));
    let types = table::has_types(program).then(|| ("responses by type", table::type_table(program)));
    for (title, rows) in types.into_iter().chain(table::node_tables(program)) {
        lines.push(format!("{INDENT}{title}:"));
        lines.extend(indented(&wrapped(&rows)).map(|line| format!("{INDENT}{line}")));
    }
    lines.extend(indented(&table::notes(program)));
    for (title, functions) in program.flamegraph.iter().flat_map(table::function_lists) {
        lines.push(format!("{INDENT}{title}:"));
        lines.extend(indented(&functions).map(|line| format!("{INDENT}{line}")));
    }
    lines.push(String::new());
    lines
}

fn failure(title: &str, failure: &Failure) -> Vec<String> {
    let mut lines =
        vec![format!("{title}: {}: INVALID", failure.program), format!("  {}", failure.explanation)];
    if !failure.stderr.is_empty() {
        lines.push("last lines on stderr:".to_owned());
        lines.extend(indented(&failure.stderr));
    }
    lines
}

fn indented(lines: &[String]) -> impl Iterator<Item = String> {
    lines.iter().map(|line| format!("{INDENT}{line}"))
}

/// Returns the widest layout of the headings and these rows that fits, or else the narrowest one.
fn fitted(unit: &str, rows: &[Row], columns: usize) -> Vec<String> {
    let wide = [&[table::headings(unit)], rows].concat();
    let narrow = narrow(unit, rows);
    [aligned(&wide, "  "), aligned(&narrow, "  ")]
        .into_iter()
        .find(|lines| lines.iter().all(|line| line.chars().count() <= columns))
        .unwrap_or_else(|| aligned(&narrow, " "))
}

/// Returns the headings in two lines, and the rows without a space before a unit.
fn narrow(unit: &str, rows: &[Row]) -> Vec<Row> {
    let headings = [
        ["", "", "CPU/", "latency", "", "", "", ""],
        ["load", &format!("{unit}s/s"), unit, "p50", "p90", "p99", "p99.9", "max"],
    ];
    let mut narrow: Vec<Row> = headings.iter().map(|line| line.map(str::to_owned).into()).collect();
    for row in rows {
        let figures = row[1..].iter().map(|cell| cell.replace(' ', ""));
        narrow.push(row[..1].iter().cloned().chain(figures).collect());
    }
    narrow
}

/// Splits a table after [`NODE_COLUMNS_MAX`] columns. Each part repeats the first column.
fn wrapped(rows: &[Row]) -> Vec<String> {
    let part = |start: usize| -> Vec<Row> {
        let cells = |row: &Row| [&row[..1], &row[start..row.len().min(start + NODE_COLUMNS_MAX)]].concat();
        rows.iter().map(cells).collect()
    };
    (1..rows[0].len()).step_by(NODE_COLUMNS_MAX).flat_map(|start| aligned(&part(start), "  ")).collect()
}

/// Aligns the first column to the left, and the others to the right.
fn aligned(rows: &[Row], gap: &str) -> Vec<String> {
    let pad = |(column, cell): (usize, &String)| {
        let width = rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
        if column == 0 { format!("{cell:<width$}") } else { format!("{cell:>width$}") }
    };
    let pad_row = |row: &Row| -> Row { row.iter().enumerate().map(pad).collect() };
    rows.iter().map(|row| pad_row(row).join(gap).trim_end().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::bench::settings::Load;

    const ROOM: usize = 80 - INDENT.len();

    #[test]
    fn the_table_is_narrow_only_if_it_does_not_fit() {
        let rows = [
            ["flood", "5,799,870", "0.166 µs", "735 µs", "888 µs", "2.09 ms", "2.62 ms", "2.92 ms"],
            ["rate 2,900,000", "2,899,990", "11.1 µs", "12.4 µs", "17.5 µs", "22.5 µs", "35.1 µs", "3.01 s"],
        ]
        .map(|row| row.map(str::to_owned).to_vec());
        let wide = [
            "load            messages/s  CPU/message  latency p50      p90      p99    p99.9      max",
            "flood            5,799,870     0.166 µs       735 µs   888 µs  2.09 ms  2.62 ms  2.92 ms",
            "rate 2,900,000   2,899,990      11.1 µs      12.4 µs  17.5 µs  22.5 µs  35.1 µs   3.01 s",
        ];
        let narrow = [
            "                               CPU/  latency",
            "load            messages/s  message      p50     p90     p99   p99.9     max",
            "flood            5,799,870  0.166µs    735µs   888µs  2.09ms  2.62ms  2.92ms",
            "rate 2,900,000   2,899,990   11.1µs   12.4µs  17.5µs  22.5µs  35.1µs   3.01s",
        ];
        assert_eq!(fitted("message", &rows, wide[0].len()), wide);
        assert_eq!(fitted("message", &rows, wide[0].len() - 1), narrow);
        assert_eq!(fitted("message", &rows, ROOM), narrow);
    }

    #[test]
    fn the_longest_loads_and_times_fit_80_columns() {
        for load in [Load::Closed { concurrency: 100_000 }, Load::Open { rate: 1e8 }] {
            for micros in [0.5, 9.999, 999.9, 2_090.0, 999_999.0, 3.6e9] {
                let mut row = vec![table::time(micros); 8];
                (row[0], row[1]) = (load.to_string(), "100,000,000".to_owned());
                let lines = fitted("message", &[row], ROOM);
                assert!(lines.iter().all(|line| line.chars().count() <= ROOM), "{lines:#?}");
            }
        }
    }
}
