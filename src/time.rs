//! The time types of the core: integer microseconds.
//!
//! The core reads no clock: its caller, such as the reactor, passes the time to it. An [`Instant`] counts from a start that
//! the caller chooses, so the same code runs in real and in virtual time.

use std::ops::{Add, AddAssign, Div, Mul, Sub, SubAssign};

/// A point in time: whole microseconds since a start that the caller of the core chose.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant(u64);

/// A span of time in whole microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Duration(u64);

impl Instant {
    /// The start, from which all instants count.
    pub const START: Self = Self(0);

    /// The latest instant. It serves as "never".
    pub const END: Self = Self(u64::MAX);

    /// The instant this many microseconds after the start.
    pub const fn from_micros(micros: u64) -> Self {
        Self(micros)
    }

    /// Whole microseconds since the start.
    pub const fn as_micros(self) -> u64 {
        self.0
    }

    /// The time since `earlier`, or zero if `earlier` is later.
    pub const fn saturating_since(self, earlier: Self) -> Duration {
        Duration(self.0.saturating_sub(earlier.0))
    }
}

impl Duration {
    /// Zero microseconds.
    pub const ZERO: Self = Self(0);

    /// The longest span. It serves as "for ever".
    pub const MAX: Self = Self(u64::MAX);

    /// A span of whole microseconds.
    pub const fn from_micros(micros: u64) -> Self {
        Self(micros)
    }

    /// A span of whole milliseconds.
    pub const fn from_millis(millis: u64) -> Self {
        Self(millis.saturating_mul(1_000))
    }

    /// A span of whole seconds.
    pub const fn from_secs(secs: u64) -> Self {
        Self(secs.saturating_mul(1_000_000))
    }

    /// Whole microseconds.
    pub const fn as_micros(self) -> u64 {
        self.0
    }

    /// Whole milliseconds, rounded down.
    pub const fn as_millis(self) -> u64 {
        self.0 / 1_000
    }

    /// Seconds with their fraction.
    pub fn as_secs_f64(self) -> f64 {
        std::time::Duration::from(self).as_secs_f64()
    }
}

impl From<std::time::Duration> for Duration {
    /// Rounds down to a microsecond. Longer spans than 584,000 years become [`Duration::MAX`].
    fn from(span: std::time::Duration) -> Self {
        Self(u64::try_from(span.as_micros()).unwrap_or(u64::MAX))
    }
}

impl From<Duration> for std::time::Duration {
    fn from(span: Duration) -> Self {
        Self::from_micros(span.0)
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    /// Saturates at [`Instant::END`].
    fn add(self, span: Duration) -> Self {
        Self(self.0.saturating_add(span.0))
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, span: Duration) {
        *self = *self + span;
    }
}

impl Sub<Instant> for Instant {
    type Output = Duration;

    /// Returns zero if `earlier` is later, like [`Instant::saturating_since`].
    fn sub(self, earlier: Self) -> Duration {
        self.saturating_since(earlier)
    }
}

impl Add for Duration {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
}

impl AddAssign for Duration {
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}

impl Sub for Duration {
    type Output = Self;

    /// Saturates at zero.
    fn sub(self, other: Self) -> Self {
        Self(self.0.saturating_sub(other.0))
    }
}

impl SubAssign for Duration {
    fn sub_assign(&mut self, other: Self) {
        *self = *self - other;
    }
}

impl Mul<u32> for Duration {
    type Output = Self;

    /// Saturates at [`Duration::MAX`].
    fn mul(self, factor: u32) -> Self {
        Self(self.0.saturating_mul(factor.into()))
    }
}

impl Div<u32> for Duration {
    type Output = Self;

    /// Rounds down.
    ///
    /// # Panics
    /// If `divisor` is 0.
    fn div(self, divisor: u32) -> Self {
        Self(self.0 / u64::from(divisor))
    }
}

/// Parses a time of up to a day, such as `200ms`, `1.5s` or `1m30s`. Rounds down to microseconds.
///
/// Options, faults, plans and suites all have this grammar.
pub(crate) fn parse_time(text: &str) -> Option<Duration> {
    // humantime can panic near 2^64 seconds, which take more digits than this.
    const DIGITS_MAX: usize = 18;

    if text.bytes().filter(u8::is_ascii_digit).count() > DIGITS_MAX {
        return None;
    }
    humantime::parse_duration(text).ok().and_then(within_a_day)
}

/// Like [`parse_time`], but also accepts a number without a unit, which counts in `unit`.
pub(crate) fn parse_time_or_number(text: &str, unit: Duration) -> Option<Duration> {
    match text.trim_end().parse::<f64>() {
        Ok(number) => {
            std::time::Duration::try_from_secs_f64(number * unit.as_secs_f64()).ok().and_then(within_a_day)
        }
        Err(_) => parse_time(text),
    }
}

fn within_a_day(time: std::time::Duration) -> Option<Duration> {
    (time <= std::time::Duration::from_secs(86_400)).then(|| time.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_units_and_is_at_most_a_day() {
        for (text, micros) in [
            ("7us", 7),
            ("0.3ms", 300),
            ("1.5s", 1_500_000),
            ("1.5 s", 1_500_000),
            ("2m", 120_000_000),
            ("1m30s", 90_000_000),
            ("0.5h", 1_800_000_000),
            ("86399.999999s", 86_399_999_999),
            ("1d", 86_400_000_000),
            ("1999ns", 1),
        ] {
            assert_eq!(parse_time(text), Some(Duration(micros)), "{text}");
            assert_eq!(
                parse_time_or_number(text, Duration::from_millis(1)),
                Some(Duration(micros)),
                "{text}"
            );
        }
        for text in ["", "3", "s", "-3s", "3 parsecs", "86400.000001s", "1M", "18446744073709551615s1000ms"] {
            assert_eq!(parse_time(text), None, "{text}");
        }
    }

    #[test]
    fn a_number_counts_in_the_given_unit() {
        let seconds = |text| parse_time_or_number(text, Duration::from_secs(1));
        assert_eq!(seconds("0.5"), Some(Duration(500_000)));
        assert_eq!(seconds("86400"), Some(Duration::from_secs(86_400)));
        assert_eq!(parse_time_or_number("0.3", Duration::from_millis(1)), Some(Duration(300)));
        for text in ["-1", "86401", "NaN", "inf"] {
            assert_eq!(seconds(text), None, "{text}");
        }
    }
}
