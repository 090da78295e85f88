//! Takes writes from a generator. They show that a cluster works, because a read may need no leader.

use fastrand::Rng;

use super::contract::{Generator, GeneratorContext};
use super::transactions::TXN;
use crate::time::Instant;
use crate::workbench::history::Operation;
use crate::workbench::history::micro_ops::is_read;

/// Number of generated operations from which the writes are taken.
const GENERATED: usize = 1_500;

/// Returns the writes among the next operations of all workers. The workload has to be one of this crate.
pub(crate) fn generate_writes(
    generator: &mut dyn Generator,
    workers: usize,
    rng: &mut Rng,
) -> impl Iterator<Item = Operation> {
    let generate =
        move |process| generator.next(process, &mut GeneratorContext { rng, now: Instant::START, process });
    (0..workers).cycle().take(GENERATED).map(generate).filter(is_write)
}

/// A `cas` does not count, because it can fail on a node that works.
fn is_write(operation: &Operation) -> bool {
    match operation.f {
        TXN => !operation.value.items().all(|step| is_read(&step)),
        kind => matches!(kind, "write" | "send" | "broadcast" | "add" | "enqueue" | "transfer"),
    }
}
