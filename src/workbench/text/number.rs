//! Finds a written value in the text of a body or a state.

/// The smallest number that can identify a value. Smaller numbers are also counts, offsets and terms.
pub(crate) const IDENTIFYING_MIN: i64 = 100;

/// Returns the runs of digits in a text such as `log-3.17`.
pub(crate) fn digit_runs(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_digit()).filter(|digits| !digits.is_empty())
}

/// Whether a text has a number, other than as a part of a longer one.
pub(crate) fn has_number(text: &str, number: &str) -> bool {
    let mut numbers = text.split(|c: char| !c.is_ascii_digit() && c != '.');
    numbers.any(|found| found.strip_suffix(".0").unwrap_or(found) == number)
}
