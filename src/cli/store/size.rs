//! Sizes such as `500MB`.

use crate::args::parse_size;
use crate::workbench::text::format::brief;

/// Parses a size in bytes. It needs a unit, because a `500` that means megabytes would remove all reports.
pub(in crate::cli) fn parse(text: &str) -> Result<u64, &'static str> {
    let has_unit = text.ends_with(char::is_alphabetic);
    parse_size(text)
        .filter(|_| has_unit || text == "0")
        .ok_or("expected a size with a unit, such as 500MB, 1.5GB or 64MiB")
}

#[allow(clippy::cast_precision_loss, reason = "the text has three digits")]
pub(super) fn megabytes(bytes: u64) -> String {
    format!("{} MB", brief(bytes as f64 / 1e6))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_above_zero_needs_a_unit() {
        let sizes = ["0", "7B", "500 mb", "1.5GB", "2KiB", "64M"].map(|text| parse(text).unwrap());
        assert_eq!(sizes, [0, 7, 500_000_000, 1_500_000_000, 2048, 64 << 20]);
        for text in ["", "500", "500 ", "0.5", "MB", "-1MB", "1e3MB", "1.2.3MB", "5 bananas"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
