//! Generates one kind of write and as many reads. Each worker ends with a read.

use std::{fmt, mem};

use fastrand::Rng;

use super::contract::{FinalStep, Generator, GeneratorContext};
use crate::time::Duration;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::Operation;
use crate::workbench::history::data::Data;

/// Maximum time of the final phase of most workloads: longer than a request's timeout.
pub(super) const FINAL_PHASE: Duration = Duration::from_secs(10);

/// Creates the generator. `write` returns a random write.
pub(super) fn reads_and_writes(
    settings: &Settings,
    write: impl FnMut(&mut Rng) -> Operation + 'static,
) -> Box<dyn Generator> {
    Box::new(ReadsAndWrites { write, has_read: vec![false; settings.workers] })
}

struct ReadsAndWrites<W> {
    write: W,
    /// For each worker, whether its final read has started.
    has_read: Vec<bool>,
}

impl<W> fmt::Debug for ReadsAndWrites<W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReadsAndWrites").finish_non_exhaustive()
    }
}

impl<W: FnMut(&mut Rng) -> Operation> Generator for ReadsAndWrites<W> {
    fn next(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        if cx.rng.bool() { self.probe(worker, cx) } else { (self.write)(cx.rng) }
    }

    fn final_step(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> FinalStep {
        let is_done = mem::replace(&mut self.has_read[worker], true);
        if is_done { FinalStep::Done } else { FinalStep::Do(self.probe(worker, cx)) }
    }

    fn probe(&mut self, _: usize, _: &mut GeneratorContext<'_>) -> Operation {
        Operation::new("read", Data::Null)
    }
}
