//! Sizes such as `500MB`.

use crate::workbench::text::format::brief;

const UNITS: [(&str, f64); 7] = [
    ("B", 1.0),
    ("kB", 1e3),
    ("MB", 1e6),
    ("GB", 1e9),
    ("KiB", 1024.0),
    ("MiB", 1024.0 * 1024.0),
    ("GiB", 1024.0 * 1024.0 * 1024.0),
];

/// Parses a size in bytes. It needs a unit, because a `500` that means megabytes would remove all reports.
#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the number has no sign")]
pub(in crate::cli) fn parse(text: &str) -> Result<u64, String> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(0));
    let unit = UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit.trim_start()));
    match (number.parse::<f64>(), unit) {
        (Ok(number), Some((_, bytes))) => Ok((number * bytes) as u64),
        _ if text == "0" => Ok(0),
        _ => Err("expected a size with a unit, such as 500MB, 1.5GB or 64MiB".to_owned()),
    }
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
        let sizes = ["0", "7B", "500 mb", "1.5GB", "2KiB"].map(|text| parse(text).unwrap());
        assert_eq!(sizes, [0, 7, 500_000_000, 1_500_000_000, 2048]);
        for text in ["", "500", "MB", "-1MB", "1e3MB", "1.2.3MB", "5 bananas"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
