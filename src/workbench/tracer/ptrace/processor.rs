//! Keeps a tracer and its nodes on one processor: they take turns, and a switch between processors costs more than the
//! turn.

use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

/// Maximum claims of one processor. Further tests stay on their current processor.
const CLAIMS_MAX: usize = 16;

/// The processor of a test. Dropping this value releases the processor.
pub(crate) struct Processor {
    _claim: Option<UnixDatagram>,
    /// The processors that the thread could use before.
    previous: CpuSet,
}

impl Processor {
    /// Moves this thread, and what it starts, to the processor with the fewest tests. `None` if the system refuses.
    pub(crate) fn take() -> Option<Self> {
        let this_thread = Pid::from_raw(0);
        let previous = sched_getaffinity(this_thread).ok()?;
        let current = sched_getcpu().ok()?;

        // Among processors with equally many tests, prefer the current one.
        let all = (current..CpuSet::count()).chain(0..current);
        let allowed: Vec<_> = all.filter(|&number| previous.is_set(number).unwrap_or(false)).collect();
        let (number, claim) = claim("messenger-processor", &allowed).unzip();

        let mut only = CpuSet::new();
        only.set(number.unwrap_or(current)).ok()?;
        sched_setaffinity(this_thread, &only).ok()?;
        Some(Self { _claim: claim, previous })
    }
}

impl Drop for Processor {
    fn drop(&mut self) {
        let _ = sched_setaffinity(Pid::from_raw(0), &self.previous);
    }
}

/// Claims the first processor with the fewest claims.
///
/// A claim is the name of an abstract socket: other processes see it, and it ends with its owner. The socket is never read.
fn claim(prefix: &str, allowed: &[usize]) -> Option<(usize, UnixDatagram)> {
    for rank in 0..CLAIMS_MAX {
        for &number in allowed {
            if let Ok(name) = SocketAddr::from_abstract_name(format!("{prefix}-{number}-{rank}"))
                && let Ok(socket) = UnixDatagram::bind_addr(&name)
            {
                return Some((number, socket));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_alternate_between_processors_up_to_the_limit() {
        let prefix = format!("messenger-test-{}", std::process::id());
        let claims: Vec<_> = std::iter::from_fn(|| claim(&prefix, &[3, 1])).collect();
        let numbers: Vec<_> = claims.iter().map(|(number, _)| *number).collect();
        assert_eq!(numbers, [3, 1].repeat(CLAIMS_MAX));
    }
}
