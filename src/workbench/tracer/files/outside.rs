//! Finds waits that end in real time. Virtual time passes during such a wait, so a correct node can miss its timeouts.

use std::collections::BTreeSet;
use std::{io, thread, time};

use nix::unistd::Pid;

use super::connections::OwnAddresses;
use crate::workbench::tracer::Tracer;
use crate::workbench::tracer::node::Node;

/// Real time in which a program outside the test may end a blocked call, after the end of the test.
///
/// If the call succeeds in this time, missing responses make the verdict unknown.
const GRACE: time::Duration = time::Duration::from_millis(250);

impl Tracer {
    /// Returns a node that waits for a peer outside the test, and the peer with the call.
    ///
    /// It first locates the new peers, and notes whether one of them is another node. This makes no system call for nodes
    /// without connections.
    pub(crate) fn find_awaited_peer(&mut self) -> Option<(usize, String)> {
        for node in self.nodes.iter_mut().flatten() {
            node.connections.remove_mapped(&self.sockets);
        }
        if self.nodes.iter().flatten().any(|node| node.connections.unlocated().next().is_some()) {
            let threads = self.nodes.iter().flatten().flat_map(|node| &node.threads);
            let processes: BTreeSet<Pid> = threads.map(|thread| thread.process).collect();
            let own = OwnAddresses::read(&processes);
            for node in self.nodes.iter_mut().flatten() {
                if !self.has_connected_nodes && node.connections.unlocated().any(|peer| own.contains(peer)) {
                    let of_node =
                        OwnAddresses::read(&node.threads.iter().map(|thread| thread.process).collect());
                    self.has_connected_nodes = node
                        .connections
                        .unlocated()
                        .any(|peer| own.contains(peer) && !of_node.contains(peer));
                }
                node.connections.locate(&own);
            }
        }

        self.active_nodes().find_map(|(number, node)| Some((number, node.awaited_peer()?)))
    }

    /// Returns a node with a blocked call that succeeds without a step of virtual time, and a description of the call.
    ///
    /// Call it only after the test, when all nodes are idle: it lets the node continue.
    pub(crate) fn find_ending_wait(&mut self) -> io::Result<Option<(usize, String)>> {
        if self.active_nodes().any(|(_, node)| node.is_exposed()) {
            thread::sleep(GRACE);
        }

        let mut calls = Vec::new();
        for (number, node) in self.active_nodes() {
            calls.extend(
                node.blocked_threads().map(|thread| (number, thread.tid, node.describe_call(thread))),
            );
        }
        for (number, tid, description) in calls {
            if self.repeat_call(number, tid)? {
                return Ok(Some((number, description)));
            }
        }
        Ok(None)
    }

    /// Checks the blocked call of one thread. Returns whether the call has ended.
    fn repeat_call(&mut self, number: usize, tid: Pid) -> io::Result<bool> {
        let Some(node) = &mut self.nodes[number] else { return Ok(false) };
        let Some(index) = node.find(tid) else { return Ok(false) };
        // The number of changes is never 0, so this call is checked again.
        node.threads[index].progress.checked = 0;

        let before = self.changes();
        self.settle(number)?;
        Ok(self.changes() != before)
    }

    fn active_nodes(&self) -> impl Iterator<Item = (usize, &Node)> {
        let nodes = self.nodes.iter().enumerate().filter_map(|(number, node)| Some((number, node.as_ref()?)));
        nodes.filter(|(_, node)| !node.is_paused)
    }
}
