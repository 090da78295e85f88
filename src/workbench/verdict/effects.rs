//! What each kind of fault did in a test.

use std::fmt;

use super::errors::times;
use super::note::{Note, Topic};
use crate::workbench::environment::fault::{Fault, Group};
use crate::workbench::text::format::counted;
use crate::workbench::world::World;

/// The faults of one kind that a test requested.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KindEffect {
    pub(crate) fault: Fault,
    /// Number of faults that began.
    pub(crate) count: usize,
    /// The sum of their [effects](crate::workbench::environment::nemesis::Window::effect).
    pub(crate) effect: u64,
    delayed_segments: u64,
    /// Number of faults whose node made too few writes for a kill between two of them.
    missed_writes: usize,
}

/// Returns the effect of each kind that the settings of a test have.
pub(crate) fn by_kind(world: &World) -> impl Iterator<Item = KindEffect> {
    let requested = Fault::EVERY.iter().filter(|&&kind| world.settings().has_fault(|fault| fault == kind));
    requested.map(|&fault| {
        let windows = world.faults().iter().filter(|window| window.fault == fault);
        KindEffect {
            fault,
            count: windows.clone().count(),
            missed_writes: windows.clone().filter(|window| window.has_missed_writes).count(),
            delayed_segments: windows.clone().map(|window| window.delayed_segments).sum(),
            effect: windows.map(|window| window.effect).sum(),
        }
    })
}

impl KindEffect {
    /// Whether the faults have done nothing. A kill is an effect, also if the node loses no data.
    pub(crate) const fn is_idle(&self) -> bool {
        if self.fault.kills() { self.count == 0 } else { self.effect == 0 }
    }
}

/// Returns each kind of fault that a test has requested in vain.
pub(crate) fn idle_kinds(world: &World) -> impl Iterator<Item = Fault> {
    by_kind(world).filter(KindEffect::is_idle).map(|kind| kind.fault)
}

/// `partition (2 times): dropped 14 messages`.
impl fmt::Display for KindEffect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { fault, count, effect, delayed_segments, missed_writes } = *self;
        let name = fault.name();
        match count {
            0 => write!(f, "{name} did not occur"),
            _ => write!(f, "{name} ({}): {}", times(count), fault.describe_effect(effect, delayed_segments)),
        }?;
        if missed_writes > 0 {
            write!(
                f,
                "; {} came at the end of the fault, because the node made too few writes",
                counted(missed_writes, "kill")
            )?;
        }
        Ok(())
    }
}

/// Returns a note if the faults of the network did not reach what the nodes send each other.
pub(super) fn unreached_traffic(world: &World) -> Option<Note> {
    let network_faults =
        by_kind(world).filter(|kind| kind.fault.kind().group == Group::Network && kind.count > 0);
    let effect = network_faults.map(|kind| kind.effect).reduce(|sum, effect| sum + effect)?;
    if world.waits().has_connected_nodes {
        return Some(SOCKETS_NOTE.to_owned().into());
    }
    (effect == 0 && !world.has_messages_between_nodes())
        .then(|| Note::about(Topic::IdleNetwork, NO_MESSAGES_NOTE))
}

/// The note for nodes that send nothing that a fault could reach.
pub(crate) const NO_MESSAGES_NOTE: &str =
    "the faults of the network had no effect: no node wrote a message for another node to stdout";

/// The note for nodes that connect to each other.
pub(crate) const SOCKETS_NOTE: &str = "nodes connect to each other by sockets, and faults of the network do not reach these \
                                       connections: they act only on messages on stdout, and in virtual time on TCP and UDP";
