//! The points of tasks.

use std::fmt;
use std::iter::Sum;

use serde::Deserialize;

const POINTS_MAX: f64 = 1e6;

/// A number of points. It is stored in thousandths, so that sums are exact.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "f64")]
pub(crate) struct Points(u64);

impl Points {
    pub(crate) const ONE: Self = Self(1_000);

    pub(crate) fn json(self) -> serde_json::Value {
        self.to_string().parse().expect("points are printed as a JSON number")
    }
}

impl TryFrom<f64> for Points {
    type Error = String;

    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the range is checked")]
    fn try_from(points: f64) -> Result<Self, String> {
        if !(0.0..=POINTS_MAX).contains(&points) {
            return Err(format!("expected 0 to {POINTS_MAX} points, found {points}"));
        }
        Ok(Self((points * 1e3).round() as u64))
    }
}

impl Sum for Points {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        Self(all.map(|points| points.0).sum())
    }
}

impl fmt::Display for Points {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{}.{:03}", self.0 / 1_000, self.0 % 1_000);
        f.pad(text.trim_end_matches('0').trim_end_matches('.'))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_are_exact() {
        let sum = |all: &[f64]| all.iter().map(|&points| Points::try_from(points).unwrap()).sum::<Points>();
        let sums = [sum(&[0.1, 0.2]), sum(&[7.5, 2.5]), sum(&[]), sum(&[POINTS_MAX])];
        assert_eq!(sums.map(|sum| sum.to_string()), ["0.3", "10", "0", "1000000"]);
    }

    #[test]
    fn points_are_within_their_limits() {
        for points in [-1.0, POINTS_MAX + 1.0, f64::NAN] {
            assert!(Points::try_from(points).is_err(), "{points}");
        }
    }
}
