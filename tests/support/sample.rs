//! The length of a search: whole before a release, and short elsewhere.

use std::env;

/// Whether long searches run all their seeds, as in `.ci/run all`.
pub fn has_all_seeds() -> bool {
    env::var_os("ALL_SEEDS").is_some_and(|value| value == "true")
}

/// The seeds or cases of a long search: all with `ALL_SEEDS=true`, otherwise every tenth.
pub fn sample<T>(all: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
    all.step_by(if has_all_seeds() { 1 } else { 10 })
}
