//! The generator of workloads that only `check` accepts.

use super::contract::{Generator, GeneratorContext};
use crate::workbench::history::Operation;

/// The report of a recorded history creates a generator, but takes no operation from it.
#[derive(Debug)]
pub(super) struct NoOperations;

impl Generator for NoOperations {
    fn next(&mut self, _: usize, _: &mut GeneratorContext<'_>) -> Operation {
        unreachable!("no test has this workload")
    }
}
