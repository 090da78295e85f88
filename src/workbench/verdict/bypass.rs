//! Requested faults that the files or the sockets of the nodes have bypassed.

use super::gap::Gap;
use super::gap_kind::GapKind;
use crate::workbench::environment::fault::{Fault, Group};
use crate::workbench::text::format::printable;
use crate::workbench::world::World;
use crate::workbench::world::waits::SharedFile;

/// Returns the gaps of a valid test.
pub(super) fn gaps(world: &World) -> impl Iterator<Item = Gap> + use<> {
    [by_files(world), by_shared_file(world), by_sockets(world)]
        .into_iter()
        .flatten()
        .map(|text| Gap::new(GapKind::BypassedFault, text))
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
    let window = world.faults().iter().find(|window| window.fault.kind().group == Group::Network)?;
    let seen = if waits.has_connected_nodes {
        "nodes connect to each other by sockets"
    } else if waits.has_udp_socket {
        "a node has a UDP socket"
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
