//! Requested faults that the files or the sockets of the nodes have bypassed.

use std::collections::BTreeSet;

use super::gap::Gap;
use super::gap_kind::GapKind;
use super::spread::between_servers;
use crate::time::Instant;
use crate::workbench::environment::fault::Group;
use crate::workbench::text::format::printable;
use crate::workbench::workload::properties::Form;
use crate::workbench::world::World;

/// Returns the gaps of a valid test.
pub(super) fn gaps(world: &World) -> impl Iterator<Item = Gap> + use<> {
    [by_files(world), by_sockets(world)]
        .into_iter()
        .flatten()
        .map(|text| Gap::new(GapKind::BypassedFault, text))
}

fn by_files(world: &World) -> Option<String> {
    let (node, path) = world.waits().stray_state.as_ref()?;
    Some(format!(
        "after a power loss, n{node} read what it had written to {}, but a power loss affects only the data folder; \
         keep the file in the folder that MESSENGER_DATA names",
        printable(&path.to_string_lossy())
    ))
}

fn by_sockets(world: &World) -> Option<String> {
    let waits = world.waits();
    let window = world.faults().iter().find(|window| window.fault.kind().group == Group::Network)?;
    let seen = if waits.has_connected_nodes {
        "nodes connect to each other by sockets"
    } else if waits.has_listening_nodes
        && !waits.has_outside_connection
        && shares_silently(world, window.from)
    {
        "nodes have open sockets, and shared their state without a message on stdout"
    } else {
        return None;
    };
    let advice = if waits.is_real_time {
        "in real time, it affects only messages on stdout; use TCP or UDP with --sim"
    } else {
        "it affects only TCP, UDP and messages on stdout; use one of these"
    };
    Some(format!("{seen}, so the fault `{}` missed their traffic: {advice}", window.fault.name()))
}

/// Whether a write from this time on has reached other nodes, although no node has written to a peer or a service since.
///
/// The system lists neither datagrams nor the connections between two looks, so only their effect shows them.
fn shares_silently(world: &World, from: Instant) -> bool {
    let workload = world.workload();
    let needs_sharing =
        workload.final_phase().is_some() || matches!(workload.properties().form, Form::Registers);
    let served = world.history().iter().filter(|one| one.interval.invoked >= from && one.answer().is_some());
    needs_sharing
        && world.journal().is_complete()
        && between_servers(world).all(|entry| entry.sent < from)
        && served.clone().any(|one| !one.is_final && !workload.is_idempotent(one.operation.f))
        && served.map(|one| one.node).collect::<BTreeSet<_>>().len() > 1
}
