//! Requested faults that the files or the sockets of the nodes have bypassed.

use std::collections::{BTreeMap, BTreeSet};

use super::calls::body::without_ids;
use super::gap::Gap;
use super::gap_kind::GapKind;
use super::spread::between_servers;
use crate::time::Instant;
use crate::workbench::environment::fault::{Fault, Group};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::text::format::printable;
use crate::workbench::workload::properties::Form;
use crate::workbench::world::World;
use crate::workbench::world::waits::SharedFile;

/// Returns the gaps of a valid test.
pub(super) fn gaps(world: &World) -> impl Iterator<Item = Gap> + use<> {
    let bypassed = |text| Gap::new(GapKind::BypassedFault, text);
    let of_sockets = by_sockets(world).map(bypassed).or_else(|| of_short_connections(world));
    [by_files(world).map(bypassed), by_shared_file(world).map(bypassed), of_sockets].into_iter().flatten()
}

fn by_files(world: &World) -> Option<String> {
    let waits = world.waits();
    let has_failed_call =
        || world.faults().iter().any(|window| window.fault == Fault::DiskError && window.has_effect());
    let ((node, path), time, action, fault) = match (&waits.stray_state, &waits.stray_sync) {
        (Some(read), _) => (read, "after", "read what it had written to", "a power loss"),
        (None, Some(synced)) if !has_failed_call() => (synced, "during", "synced", "a disk error"),
        _ => return None,
    };
    Some(format!(
        "{time} {fault}, n{node} {action} {}, but {fault} affects only the data folder; keep the file in the folder that \
         MESSENGER_DATA names",
        printable(&path.to_string_lossy())
    ))
}

fn by_shared_file(world: &World) -> Option<String> {
    let SharedFile { reader, writer, path } = world.waits().shared_file.as_ref()?;
    Some(format!(
        "during a partition, n{reader} read what n{writer} had written to {}, but a partition affects only the network; \
         send messages, and give each node its own files",
        printable(&path.to_string_lossy())
    ))
}

fn by_sockets(world: &World) -> Option<String> {
    let waits = world.waits();
    let window = first_network_fault(world)?;
    // A program outside the test, such as a database, can also have carried the write.
    let may_share_by_tcp =
        waits.has_ip_sockets && !waits.has_outside_connection && has_write_outside_stdout(world, window.from);
    let seen = if waits.has_udp_socket {
        "a node has a UDP socket"
    } else if waits.has_connected_nodes || (may_share_by_tcp && waits.has_short_connections) {
        "nodes connect to each other by sockets"
    } else if may_share_by_tcp {
        // The system does not list a connection that has ended with a reset.
        "nodes have TCP sockets, and no message on stdout carried their writes"
    } else if waits.has_unix_servers
        && !world.has_messages_between_nodes()
        && world.workload().final_phase().is_some()
    {
        // The system does not list the peers of these sockets, and runtimes have some for their own use.
        "nodes have Unix sockets, and send each other no message on stdout"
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

/// Returns a warning, because a node can also connect to its own port, as an adapter for a server does.
fn of_short_connections(world: &World) -> Option<Gap> {
    let window = first_network_fault(world).filter(|_| world.waits().has_short_connections)?;
    let text = format!(
        "the ports of nodes had short connections; if other nodes opened them, the fault `{}` missed them: use --sim",
        window.fault.name()
    );
    Some(Gap::new(GapKind::IdleFault, text))
}

fn first_network_fault(world: &World) -> Option<&Window> {
    world.faults().iter().find(|window| window.fault.kind().group == Group::Network)
}

/// Whether a write from this time on has reached other nodes, although no message on stdout can have carried it.
fn has_write_outside_stdout(world: &World, from: Instant) -> bool {
    let workload = world.workload();
    let needs_sharing =
        workload.final_phase().is_some() || matches!(workload.properties().form, Form::Registers);
    let served = world.history().iter().filter(|one| one.interval.invoked >= from && one.answer().is_some());
    needs_sharing
        && world.journal().is_complete()
        && has_only_heartbeats(world, from)
        && served.clone().any(|one| !one.is_final && !workload.is_idempotent(one.operation.f))
        && served.map(|one| one.node).collect::<BTreeSet<_>>().len() > 1
}

/// Whether the messages between servers from this time on are of types that their link had before, always with one content.
fn has_only_heartbeats(world: &World, from: Instant) -> bool {
    // For each link and type, its only content. `None` if it had several.
    let mut contents = BTreeMap::new();
    between_servers(world).all(|entry| {
        let Some(body) = without_ids(&entry.body) else { return false };
        let is_early = entry.sent < from;
        let key = (entry.src, entry.dest, entry.parse_header().kind);
        let content = contents.entry(key).or_insert_with(|| is_early.then(|| body.clone()));
        content.take_if(|content| *content != body);
        is_early || content.is_some()
    })
}
