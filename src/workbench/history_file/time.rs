//! Reads the times of events: numbers, numbers in quotes, and dates.

use std::time::UNIX_EPOCH;

use crate::workbench::history::data::Data;

/// A time in a file.
#[derive(Clone, Copy, Debug)]
pub(super) struct Time {
    /// The time in billionths of its unit. For a date, nanoseconds since 1970.
    pub(super) billionths: i128,
    pub(super) notation: Notation,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Notation {
    /// Nanoseconds, as Jepsen and Maelstrom write them.
    Integer,
    /// Seconds, such as `1.5`. Nanoseconds if the times of the file are more than a day apart.
    Decimal,
    Date,
}

impl Time {
    /// Reads a time. Returns `None` if the value is not a time.
    pub(super) fn parse(value: &Data) -> Option<Self> {
        let (billionths, notation) = match value {
            Data::Int(integer) => (i128::from(*integer) * BILLION, Notation::Integer),
            Data::Text(text) | Data::Raw(text) => match decimal(text.trim()) {
                Some(number) if text.contains(['.', 'e', 'E']) => (number, Notation::Decimal),
                Some(number) => (number, Notation::Integer),
                None => (date(text.trim())?, Notation::Date),
            },
            _ => return None,
        };
        Some(Self { billionths, notation })
    }
}

pub(super) const BILLION: i128 = 1_000_000_000;

/// Reads a number in decimal notation, and returns its billionths. Further digits are cut off.
pub(super) fn decimal(text: &str) -> Option<i128> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if !is_digits(whole.strip_prefix(['-', '+']).unwrap_or(whole)) || !is_digits(fraction) {
        return None;
    }

    let digits: i128 = [whole, fraction].concat().parse().ok()?;
    let shift = 9 + exponent.parse::<i64>().ok()? - i64::try_from(fraction.len()).ok()?;
    let power = 10_i128.checked_pow(u32::try_from(shift.unsigned_abs()).ok()?);
    match power {
        Some(power) if shift >= 0 => digits.checked_mul(power),
        Some(power) => Some(digits / power),
        None if shift >= 0 => None,
        None => Some(0),
    }
}

/// Reads a date such as `2026-01-31T12:00:00.5+01:00` as nanoseconds since 1970. A date without a zone is in UTC.
fn date(text: &str) -> Option<i128> {
    let time_start = text.find([' ', 'T', 't'])? + 1;
    let zone_start =
        text[time_start..].find(['Z', 'z', '+', '-', ' ']).map_or(text.len(), |index| time_start + index);
    let (local, zone) = text.split_at(zone_start);

    let local = humantime::parse_rfc3339_weak(&local.replace(',', ".").to_uppercase()).ok()?;
    let nanos = i128::try_from(local.duration_since(UNIX_EPOCH).ok()?.as_nanos()).ok()?;
    Some(nanos - zone_minutes(zone.trim())? * 60 * BILLION)
}

/// Reads the offset of a time zone from UTC: `Z`, `+01`, `+0130` or `+01:30`.
fn zone_minutes(zone: &str) -> Option<i128> {
    if matches!(zone, "" | "Z" | "z" | "UTC" | "GMT") {
        return Some(0);
    }
    if !zone.starts_with(['+', '-']) {
        return None;
    }

    let digits = zone.replace(':', "");
    let number: i128 = digits.parse().ok()?;
    match digits.len() {
        3 => Some(60 * number),
        5 => Some(number / 100 * 60 + number % 100),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_moment_has_one_time_in_every_notation() {
        let read = |text: &str| Time::parse(&text.into()).map(|time| time.billionths);
        for text in ["1500", "1500.0", "1.5e3", "15E2", " +1500 ", "0.0015e6"] {
            assert_eq!(read(text), Some(1500 * BILLION), "{text}");
        }
        assert_eq!(read("-0.0000000019"), Some(-1));
        for text in [
            "2026-01-31T11:00:00.25Z",
            "2026-01-31T12:00:00.250+01:00",
            "2026-01-31 06:30:00.25-0430",
            "2026-01-31 11:00:00,250",
            "2026-01-31t13:00:00.25+02",
            "2026-01-31 11:00:00.25 UTC",
        ] {
            assert_eq!(read(text), Some(1_769_857_200_250_000_000), "{text}");
        }
        for text in [
            "",
            "now",
            "1,5",
            "0x10",
            "1e999",
            "1.2.3",
            "12:00:00",
            "2026-13-01T00:00:00",
            "2026-01-31T11:00:00é",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
