//! Breaks prose into the rows of a terminal.

use unicode_width::UnicodeWidthStr as _;

/// Units that stay in the row of their number.
const UNITS: [&str; 3] = ["s", "ms", "%"];

/// A command follows each of these labels, and ends its text.
const BEFORE_COMMAND: [&str; 3] = ["repeat with: ", "run it with: ", "run them all with: "];

/// Returns the columns that a text takes.
pub(in crate::cli) fn width(text: &str) -> usize {
    text.width()
}

/// Breaks a text between words. A word or a command that is wider than `columns` has its own line.
pub(in crate::cli) fn wrap(text: &str, columns: usize) -> Vec<&str> {
    let mut lines = Vec::new();
    let (mut start, mut end) = (0, 0);
    for next in breaks(text).chain([text.len()]) {
        if end > start && width(&text[start..next]) > columns {
            lines.push(&text[start..end]);
            start = end + 1;
        }
        end = next;
    }
    lines.push(&text[start..]);
    lines
}

/// Returns the positions of the spaces at which a line can end.
fn breaks(text: &str) -> impl Iterator<Item = usize> {
    let has_code = text.matches('`').count().is_multiple_of(2);
    let mut is_in_code = false;
    let command = BEFORE_COMMAND.iter().filter_map(|label| Some(text.find(label)? + label.len())).min();
    text[..command.unwrap_or(text.len())].char_indices().filter_map(move |(index, c)| {
        is_in_code ^= has_code && c == '`';
        (c == ' ' && !is_in_code && !is_before_unit(text, index)).then_some(index)
    })
}

fn is_before_unit(text: &str, space: usize) -> bool {
    let word = text[space + 1..].split([' ', ',', ';', ':', '.', ')']).next().unwrap_or_default();
    text[..space].ends_with(|c: char| c.is_ascii_digit()) && UNITS.contains(&word)
}

/// Returns the text if it fits into these columns, or else a start of it that fits with an ellipsis.
///
/// The start ends after a clause if that keeps a third of it, or else after a word if that keeps two thirds.
pub(in crate::cli) fn shortened(text: &str, columns: usize) -> String {
    let fits = |text: &str| width(text) <= columns;
    if fits(text) {
        return text.to_owned();
    }

    let start = |end: usize| format!("{} …", &text[..end]);
    let ends: Vec<_> = text.char_indices().map(|(index, _)| index).take(columns).collect();
    let longest = ends.into_iter().rev().find(|&end| fits(&start(end))).unwrap_or(0);

    let words: Vec<_> =
        breaks(text).take_while(|&end| end <= longest).filter(|end| 3 * end >= longest).collect();
    let clauses = words.iter().rev().filter(|&&end| ends_clause(text, end));
    let last_words = words.iter().rev().filter(|&&end| 3 * end >= 2 * longest);
    let mut starts = clauses.chain(last_words).map(|&end| start(end));
    starts.find(|start| fits(start)).unwrap_or_else(|| start(longest))
}

/// Whether a semicolon or the end of a sentence is before this position.
fn ends_clause(text: &str, end: usize) -> bool {
    let (before, after) = text.split_at(end);
    before.ends_with(';') || (before.ends_with('.') && after.trim_start().starts_with(char::is_uppercase))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_end_between_words() {
        assert_eq!(wrap("one two three four", 9), ["one two", "three", "four"]);
        assert_eq!(wrap("", 9), [""]);
        assert_eq!(wrap("値値値 値値値", 9), ["値値値", "値値値"]);
        assert_eq!(wrap("Việt Nam e\u{301}", 10), ["Việt Nam e\u{301}"]);
    }

    #[test]
    fn commands_paths_and_times_are_not_broken() {
        assert_eq!(wrap("run `a b c d` at 1.5 s, ok", 8), ["run", "`a b c d`", "at", "1.5 s,", "ok"]);
        assert_eq!(wrap("see store/latest/index.html now", 8), ["see", "store/latest/index.html", "now"]);
        assert_eq!(
            wrap("so run them all with: a --b c --d", 9),
            ["so run", "them all", "with:", "a --b c --d"]
        );
        assert_eq!(wrap("an odd ` is text", 8), ["an odd `", "is text"]);
    }

    #[test]
    fn a_long_text_ends_after_a_clause_or_a_word() {
        assert_eq!(shortened("it fits", 7), "it fits");
        assert_eq!(shortened("the first clause; the second clause", 30), "the first clause; …");
        assert_eq!(shortened("the case no. 1 is too long", 20), "the case no. 1 is …");
        assert_eq!(shortened("a; many more words follow", 16), "a; many more …");
        assert_eq!(shortened("dropped {abcdefghijklmnop}", 20), "dropped {abcdefghi …");
        assert_eq!(shortened("a ééééééééééééééééééé", 12), "a éééééééé …");
    }
}
