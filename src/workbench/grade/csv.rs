//! A table of grades as CSV.

use super::table::Table;
use crate::workbench::text::format::printable;

/// The first characters of a formula, and the apostrophe that marks a text.
const SIGNS: [char; 9] = ['=', '+', '-', '@', '＝', '＋', '－', '＠', '\''];

/// The words in numbers, times and dates, such as `1e5`, `3pm` and `may 4`.
const VALUE_WORDS: &str = "e t z a p am pm jan january feb february mar march apr april may jun june jul july aug \
                           august sep sept september oct october nov november dec december";

#[derive(Clone, Copy)]
pub(crate) enum Dialect {
    /// UTF-8 with LF.
    Plain,
    /// With CRLF, as in RFC 4180, and a byte order mark. Without the mark, Excel reads the file in a legacy encoding.
    Excel,
}

/// Returns the points of each program: in total and for each task. The last column names the tasks without a verdict.
pub(crate) fn csv(table: &Table<'_>, dialect: Dialect) -> String {
    let (mark, line_end) = match dialect {
        Dialect::Plain => ("", "\n"),
        Dialect::Excel => ("\u{feff}", "\r\n"),
    };
    let tasks = table.tasks.iter().map(|task| &*task.name);
    let names = ["submission", "points", "maximum"].into_iter().chain(tasks).chain(["errors"]);
    let mut text = [mark, &names.map(text_cell).collect::<Vec<_>>().join(","), line_end].concat();

    for row in &table.rows {
        let mut cells = vec![text_cell(&row.name), row.points().to_string(), table.points_max().to_string()];
        cells.extend(row.tasks.iter().map(|graded| graded.points().to_string()));
        cells.push(text_cell(&row.errors().join(" ")));
        text += &(cells.join(",") + line_end);
    }
    text
}

/// Returns a cell that a spreadsheet reads as text. Quotes do not prevent a formula or a date, but an apostrophe does.
fn text_cell(text: &str) -> String {
    let mut text = printable(text).into_owned();
    if text.trim_start().starts_with(SIGNS) || is_value(&text) {
        text.insert(0, '\'');
    }

    // Some spreadsheets also split at semicolons and spaces.
    if text.contains(['"', ',', ';', ' ']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
}

/// Whether a spreadsheet can read a text as a number, a time, a date or a Boolean.
fn is_value(text: &str) -> bool {
    let text = text.trim().to_lowercase();
    let mut words = text.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty());
    let has_only_value_words = words.all(|word| VALUE_WORDS.split(' ').any(|known| known == word));
    text == "true" || text == "false" || (text.contains(char::is_numeric) && has_only_value_words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formulas_numbers_and_dates_stay_text() {
        for text in
            ["=1+1", "+x", "-x", "@x", "＝x", "'x", "007", "1e5", "1-2", "1-2-3", "3pm", "May4", "TRUE"]
        {
            assert_eq!(text_cell(text), format!("'{text}"));
        }
        assert_eq!(text_cell(" =x"), "\"' =x\"");
    }

    #[test]
    fn a_name_stays_in_its_cell() {
        for (text, cell) in
            [("a,b", r#""a,b""#), ("a;=b", r#""a;=b""#), ("a\"b", r#""a""b""#), ("\t=a\n", r"\t=a\n")]
        {
            assert_eq!(text_cell(text), cell);
        }
    }

    #[test]
    fn ordinary_names_are_unchanged() {
        for text in ["alice", "may", "3e-broadcast", "s1234", "Zoë", ""] {
            assert_eq!(text_cell(text), text);
        }
    }
}
