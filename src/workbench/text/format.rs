//! Numbers, times and texts for terminals and pages.

use std::borrow::Cow;
use std::fmt::{self, Write};
use std::io;
use std::path::Path;

use crate::time::{Duration, Instant};

/// Formats `1234567` as `1,234,567`.
pub(crate) fn thousands(number: usize) -> String {
    let digits = number.to_string();
    let groups: Vec<_> = digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy).collect();
    groups.join(",")
}

/// Returns a text such as `1 message` or `1,234 messages`.
pub(crate) fn counted(number: usize, what: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {what}{plural}", thousands(number))
}

/// Returns a text such as `2 of 5 reads`, or `the only read`.
pub(crate) fn share(number: usize, total: usize, what: &str) -> String {
    if (number, total) == (1, 1) {
        format!("the only {what}")
    } else {
        format!("{} of {}", thousands(number), counted(total, what))
    }
}

/// Formats a number with about three digits: `0.005`, `12.3`, `5,000`.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "counts are positive and far below 2^53"
)]
pub(crate) fn brief(value: f64) -> String {
    if value >= 1_000.0 {
        return thousands(value.round() as usize);
    }

    let decimals = match value {
        0.0 | 100.0.. => 0,
        10.0.. => 1,
        1.0.. => 2,
        _ => 3,
    };
    format!("{value:.decimals$}")
}

/// Like [`brief`], but also a number below 0.1 has three significant digits: `0.00512`.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the exponent is small and positive"
)]
pub(crate) fn significant(value: f64) -> String {
    if !(f64::MIN_POSITIVE..0.1).contains(&value) {
        return brief(value);
    }
    let decimals = (2.0 - value.log10().floor()) as usize;
    format!("{value:.decimals$}")
}

/// Like [`significant`], without zeros at the end of a fraction: `0.0839`, `2.5`, `60`.
pub(crate) fn rounded(value: f64) -> String {
    let text = significant(value);
    if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.').to_owned() } else { text }
}

/// Formats a number with this many decimals. A positive number that needs more is [`rounded`], so it is never zero.
pub(crate) fn with_decimals(value: f64, decimals: u8) -> String {
    if (f64::MIN_POSITIVE..0.1_f64.powi(decimals.into())).contains(&value) {
        rounded(value)
    } else {
        format!("{value:.0$}", decimals.into())
    }
}

/// Displays a time as seconds since the start of the test: `1.203 s`.
pub(crate) struct Seconds(pub Instant);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let millis = self.0.as_micros() / 1_000;
        write!(f, "{}.{:03} s", millis / 1_000, millis % 1_000)
    }
}

/// Formats a duration in seconds, with microseconds: `12.000345`.
pub(crate) fn seconds(span: Duration) -> String {
    let micros = span.as_micros();
    format!("{}.{:06}", micros / 1_000_000, micros % 1_000_000)
}

#[allow(clippy::cast_precision_loss, reason = "times of a test are far below 2^53 microseconds")]
pub(crate) const fn millis(span: Duration) -> f64 {
    span.as_micros() as f64 / 1e3
}

/// Returns a list such as `n0, n1 and lin-kv`.
pub(crate) fn list(names: impl IntoIterator<Item = impl ToString>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| name.to_string()).collect();
    match &names[..] {
        [names @ .., last] if !names.is_empty() => format!("{} and {last}", names.join(", ")),
        names => names.concat(),
    }
}

/// Like [`list`], but only counts the names after the first `max`: `n0, n1 and 3 more`.
pub(crate) fn list_at_most(names: impl ExactSizeIterator<Item = String>, max: usize) -> String {
    let more = (names.len() > max).then(|| format!("{} more", names.len() - max));
    list(names.take(max).chain(more))
}

/// Returns a function that puts the path of a file before the text of an error.
pub(crate) fn with_path(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Displays a text with escapes for XML and HTML. Quotes are not escaped.
pub(crate) struct Escaped<'a>(pub &'a str);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for c in printable(self.0).chars() {
            match c {
                '<' => f.write_str("&lt;")?,
                '>' => f.write_str("&gt;")?,
                '&' => f.write_str("&amp;")?,
                c => f.write_char(c)?,
            }
        }
        Ok(())
    }
}

/// Escapes control characters, other line breaks, overrides of the text direction, and the two noncharacters that XML 1.0 forbids.
pub(crate) fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(needs_escape) {
        return text.into();
    }

    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if needs_escape(c) {
            escaped.extend(c.escape_default());
        } else {
            escaped.push(c);
        }
    }
    escaped.into()
}

/// Like [`printable`], but keeps tabs.
pub(crate) fn printable_with_tabs(text: &str) -> String {
    text.split('\t').map(printable).collect::<Vec<_>>().join("\t")
}

fn needs_escape(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}')
}

/// Formats two times as `1.100 s to 1.203 s`, or as one time if they are equal.
pub(crate) fn span(from: &str, to: &str) -> String {
    if from == to { from.to_owned() } else { format!("{from} to {to}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_has_three_significant_digits() {
        let values = [0.0, 0.000_412_3, 83.909 / 1e3, 2.5, 60.0, 100.0, 12_000.4];
        assert_eq!(values.map(rounded), ["0", "0.000412", "0.0839", "2.5", "60", "100", "12,000"]);
        assert_eq!(
            [0.0, 0.004, 0.25, 7.0].map(|value| with_decimals(value, 2)),
            ["0.00", "0.004", "0.25", "7.00"]
        );
    }
}
