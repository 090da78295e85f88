//! Recognizes the parts of a line that a logger wrote.

use crate::wire::error::ErrorCode;

/// Removes the date and time with which loggers begin a line.
pub(crate) fn without_date(line: &str) -> &str {
    let mut rest = line;
    while let Some((word, after)) = rest.split_once([' ', '\t'])
        && word.starts_with(|c: char| c.is_ascii_digit())
        && word.contains(['/', ':', '-'])
        && word.chars().all(|c| c.is_ascii_digit() || "/:-.,+TZ".contains(c))
    {
        rest = after;
    }
    rest
}

/// Whether a line has the level of an error, in one of the usual forms of loggers.
pub(crate) fn has_error_level(line: &str) -> bool {
    const LEVELS: [&str; 5] = ["[ERROR]", " ERROR ", "\tERROR\t", "level=error", "level=ERROR"];

    let is_json = line.starts_with('{')
        && [r#""level":"error""#, r#""level":"ERROR""#].iter().any(|level| line.contains(level));

    // A line can go on with a message or a value, which can have any text.
    let head = line.split(['{', '"']).next().unwrap_or_default();
    let has_level = !line.starts_with("state!") && LEVELS.iter().any(|level| head.contains(level));
    begins_with_level(line.trim_start_matches('[')) || is_json || has_level
}

/// A level in capitals can have any separator. Otherwise, the word can also begin a statistic, such as `error count: 0`.
fn begins_with_level(line: &str) -> bool {
    const LEVELS: [&str; 2] = ["ERROR", "FATAL"];

    let name = line.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default();
    let mut words = line.split([' ', '\t', ':', ']']);
    let is_word =
        words.next().is_some_and(|word| LEVELS.iter().any(|level| word.eq_ignore_ascii_case(level)));
    LEVELS.contains(&name) || (is_word && !matches!(words.next(), Some("count" | "rate")))
}

/// Returns the code in `error 10: gossip is not supported`, as the starters and this crate log it.
pub(crate) fn error_code(line: &str) -> Option<ErrorCode> {
    let after_word = ["error ", "Error "].into_iter().flat_map(|word| line.split(word).skip(1));
    after_word.filter_map(|rest| rest.split([':', ' ']).next()?.parse().ok()).map(ErrorCode).next()
}
