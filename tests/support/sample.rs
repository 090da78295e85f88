//! The length of a search: whole in CI, and short elsewhere.

use std::env;

pub fn is_ci() -> bool {
    env::var_os("CI").is_some_and(|value| value == "true")
}

/// The seeds or cases of a long search: all with `CI=true`, otherwise every tenth.
pub fn sample<T>(all: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
    all.step_by(if is_ci() { 1 } else { 10 })
}
