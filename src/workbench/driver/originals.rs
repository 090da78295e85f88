//! The started nodes that a thread keeps, to copy them for its next tests.

use std::path::PathBuf;

use super::environment::new_link;
use crate::workbench::tracer::{Conditions, Original};

/// Maximum bytes of memory of a thread's originals. The original that was used last stays in any case.
const BYTES_MAX: u64 = 512 << 20;

/// Maximum originals of a thread. Each makes the waits of the tracer a little slower.
const ORIGINALS_MAX: usize = 32;

/// The originals of one program. They belong to the OS thread that has started them.
pub struct Originals {
    /// The link to the data folders. The originals know this path, so each test that copies them has it.
    pub(super) link: PathBuf,
    /// The original that was used last is at the end.
    kept: Vec<(Conditions, Original)>,
}

impl Default for Originals {
    fn default() -> Self {
        Self { link: new_link(), kept: Vec::new() }
    }
}

impl Originals {
    /// Whether a start has taken so long that copies make a test much faster.
    #[cfg(feature = "cli")]
    pub(crate) fn has_long_start(&self) -> bool {
        /// Go and C take fewer steps, and interpreters more.
        const LONG_START: u64 = 100;

        self.kept.iter().any(|(_, original)| original.steps() >= LONG_START)
    }

    /// Removes the original that has started under these conditions.
    pub(super) fn take(&mut self, conditions: &Conditions) -> Option<Original> {
        let index = self.kept.iter().position(|(known, _)| known == conditions)?;
        Some(self.kept.remove(index).1)
    }

    /// Adds an original. At a limit, this ends those that were not used for the longest time.
    pub(super) fn keep(&mut self, conditions: Conditions, original: Original) {
        self.kept.push((conditions, original));
        let sizes: Vec<_> = self.kept.iter().map(|(_, original)| original.bytes).collect();
        self.kept.drain(..surplus(&sizes));
    }
}

/// Returns how many of the first originals with these sizes have to end.
fn surplus(sizes: &[u64]) -> usize {
    let fits = |rest: &[u64]| rest.len() <= ORIGINALS_MAX && rest.iter().sum::<u64>() <= BYTES_MAX;
    (0..sizes.len()).find(|&count| fits(&sizes[count..])).unwrap_or(sizes.len() - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_originals_end_at_each_limit() {
        assert_eq!(surplus(&[1; ORIGINALS_MAX]), 0);
        assert_eq!(surplus(&[1; ORIGINALS_MAX + 1]), 1);
        assert_eq!(surplus(&[1, 1, BYTES_MAX - 2]), 0);
        assert_eq!(surplus(&[1, 1, BYTES_MAX - 1]), 1);
        assert_eq!(surplus(&[1, 1, BYTES_MAX + 1]), 2);
    }
}
