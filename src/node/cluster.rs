//! The ids of a node and its cluster.

use std::collections::BTreeSet;
use std::rc::Rc;

use crate::label::Label;

/// Maelstrom's services.
pub(super) const SERVICES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

/// The ids of a node and its cluster, from `init`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    pub(super) id: Rc<str>,
    /// The id again, for quick comparisons.
    pub(super) label: Label,
    pub(super) nodes: Rc<[String]>,
    /// All nodes, each once: `init` can repeat a name.
    pub(super) distinct_nodes: Rc<[Rc<str>]>,
    /// All nodes but this one.
    pub(super) peers: Rc<[Rc<str>]>,
}

impl Cluster {
    pub(super) fn new(id: &str, nodes: Vec<String>) -> Self {
        let peers = nodes.iter().filter(|node| **node != id).map(|node| Rc::from(&**node)).collect();
        let mut seen = BTreeSet::new();
        let distinct_nodes =
            nodes.iter().filter(|&node| seen.insert(node)).map(|node| Rc::from(&**node)).collect();
        Self { label: Label::new(id), id: id.into(), nodes: nodes.into(), distinct_nodes, peers }
    }

    /// Whether `dest` is this node.
    #[inline(always)]
    pub(super) fn is_own_id(&self, dest: &str) -> bool {
        self.label.is(dest) || *self.id == *dest
    }

    /// This node's id.
    ///
    /// Alternative to [`Context::id`](super::Context::id): choose it where there is no `Context`, as in async code.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// All nodes of the cluster, in the order of `init`.
    pub fn nodes(&self) -> &[String] {
        &self.nodes
    }

    /// Number of nodes. A name that `init` repeats counts once.
    pub fn size(&self) -> usize {
        self.distinct_nodes.len()
    }

    /// The position of this node in the order of `init`: at least 0, and less than the [size](Self::size).
    ///
    /// `None` if the `node_ids` of `init` lack this node. Maelstrom and the workbench always list it.
    pub fn index(&self) -> Option<usize> {
        self.distinct_nodes.iter().position(|node| *node == self.id)
    }

    /// The smallest number of nodes that is more than half of the cluster.
    pub fn majority(&self) -> usize {
        self.size() / 2 + 1
    }

    /// All nodes but this one.
    ///
    /// Alternative to [`Context::peers`](super::Context::peers): choose it where there is no `Context`, as in async code.
    pub fn peers(&self) -> impl Iterator<Item = &str> {
        self.peers.iter().map(|peer| &**peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_size_and_the_index_count_each_node_once() {
        let place = |id| {
            let cluster = Cluster::new(id, ["n3", "n3", "n10", "n2"].map(str::to_owned).into());
            (cluster.index(), cluster.size())
        };
        assert_eq!(
            ["n3", "n10", "n2", "n1"].map(place),
            [(Some(0), 3), (Some(1), 3), (Some(2), 3), (None, 3)]
        );
    }
}
