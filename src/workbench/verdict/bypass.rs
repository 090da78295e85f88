//! Requested faults that the files or the sockets of the nodes have bypassed.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::gap::Gap;
use super::gap_kind::GapKind;
use super::spread::between_servers;
use crate::time::Instant;
use crate::workbench::environment::fault::{Fault, Group};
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

fn by_sockets(world: &World) -> Option<String> {
    let waits = world.waits();
    let window = world.faults().iter().find(|window| window.fault.kind().group == Group::Network)?;
    let seen = if waits.has_connected_nodes {
        "nodes connect to each other by sockets"
    } else if waits.has_listening_nodes
        && !waits.has_outside_connection
        && shares_silently(world, window.from)
    {
        "nodes have open sockets, and shared their state outside their messages on stdout"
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

/// Whether a write from this time on has reached other nodes, although no message on stdout can have carried it.
///
/// The system lists neither datagrams nor the connections between two looks, so only their effect shows them.
fn shares_silently(world: &World, from: Instant) -> bool {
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
        let Ok(mut body) = serde_json::from_str::<Map<String, Value>>(&entry.body) else { return false };
        body.retain(|field, _| field != "msg_id" && field != "in_reply_to");
        let is_early = entry.sent < from;
        let key = (entry.src, entry.dest, entry.parse_header().kind);
        let content = contents.entry(key).or_insert_with(|| is_early.then(|| body.clone()));
        content.take_if(|content| *content != body);
        is_early || content.is_some()
    })
}
