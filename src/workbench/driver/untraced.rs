//! Replaces `traced` on systems where programs cannot run in virtual time.

use std::io;

use super::processes::Ending;
use super::program::Program;
use crate::time::Instant;
use crate::workbench::world::World;

/// A note for the reports of tests in virtual time.
pub(crate) const NOTE: &str = "in virtual time: computing takes no time, so only the network causes latency";

/// Returns why this system cannot run programs in virtual time.
///
/// # Errors
/// Always.
pub(crate) fn check() -> Result<(), String> {
    Err("it needs Linux on x86-64 or ARM64; for a Mac, see docs/mac.md".to_owned())
}

#[cfg(feature = "cli")]
pub(crate) const fn has_random_addresses() -> bool {
    false
}

/// Returns an error.
///
/// # Errors
/// Always.
pub fn run(
    _: &mut World,
    _: &Program,
    _: Option<&mut Originals>,
    _: impl FnMut(&World, Instant),
) -> io::Result<Ending> {
    check().map_err(io::Error::other).map(|()| Ending::default())
}

/// This system has no started nodes to copy.
#[derive(Default)]
pub struct Originals {}

#[cfg(feature = "cli")]
impl Originals {
    #[allow(clippy::unused_self, reason = "other systems have originals")]
    pub(crate) const fn has_long_start(&self) -> bool {
        false
    }
}

#[cfg(feature = "cli")]
pub(crate) const fn allow_clock_trap() {}
