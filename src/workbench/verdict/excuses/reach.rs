//! The nodes whose requests a fault can affect.

use std::collections::BTreeSet;

use crate::services::Service;
use crate::workbench::environment::fault::Action;
use crate::workbench::environment::journal::Address;
use crate::workbench::world::World;

/// Returns the nodes that a fault hits, and those that can wait for them.
///
/// A node can wait for each node that it calls. If it calls a service, it can also wait for the other users of services,
/// which can hold a lock there.
pub(super) fn reached_nodes(world: &World, action: &Action) -> BTreeSet<usize> {
    let nodes = world.settings().node_numbers();
    if has_unseen_calls(world) {
        return nodes.collect();
    }

    let calls = |node, peer| world.has_called(node, Address::Node(peer));
    let uses_service =
        |node| Service::ALL.iter().any(|&service| world.has_called(node, Address::Service(service)));
    let is_hit = |&node: &usize| match (action, action.links()) {
        (Action::Service(..), _) => uses_service(node),
        (_, Some(links)) => nodes.clone().any(|peer| {
            (links.contain(node, peer) || links.contain(peer, node))
                && (calls(node, peer) || calls(peer, node))
        }),
        (_, None) => action.affected_nodes().contains(&node),
    };

    let mut reached: BTreeSet<_> = nodes.clone().filter(is_hit).collect();
    let mut unvisited: Vec<_> = reached.iter().copied().collect();
    while let Some(peer) = unvisited.pop() {
        let can_wait = |&node: &usize| calls(node, peer) || (uses_service(node) && uses_service(peer));
        unvisited.extend(nodes.clone().filter(|node| can_wait(node) && reached.insert(*node)));
    }
    reached
}

/// Whether nodes can depend on each other by sockets. In real time, the driver does not always see them.
pub(super) fn has_unseen_calls(world: &World) -> bool {
    let waits = world.waits();
    waits.has_connected_nodes
        || waits.uses_sockets
        || (waits.is_real_time && world.journal().servers.sent == 0)
}
