//! The shapes of random partitions.

use super::fault::Cut;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// One node is separated from the rest.
    Single,
    /// Less than a third of the nodes are separated from the rest.
    MinorityThird,
    /// A minority and a majority are separated.
    Halves,
    /// Each node receives from a different majority.
    MajoritiesRing,
    /// Messages from the minority to the majority are dropped.
    OneWay,
    /// Two halves are separated, but one node has links to both halves.
    Bridge,
}

impl Shape {
    /// The shapes that Maelstrom has.
    pub(super) const MAELSTROM: &[Self] =
        &[Self::Single, Self::MinorityThird, Self::Halves, Self::MajoritiesRing];

    pub(super) const ALL: &[Self] =
        &[Self::Single, Self::MinorityThird, Self::Halves, Self::MajoritiesRing, Self::OneWay, Self::Bridge];

    pub(super) const fn nodes_min(self) -> usize {
        match self {
            Self::Single | Self::Halves | Self::OneWay => 2,
            Self::MajoritiesRing | Self::Bridge => 3,
            Self::MinorityThird => 4,
        }
    }

    /// Returns the cuts. `order` has all nodes in random order.
    pub(super) fn cut(self, order: &[usize]) -> Vec<Cut> {
        let minority_size = match self {
            Self::Single => 1,
            Self::MinorityThird => (order.len() - 1) / 3,
            _ => order.len() / 2,
        };
        let (minority, majority) = order.split_at(minority_size);

        match self {
            Self::Single | Self::MinorityThird | Self::Halves => between(minority, majority),
            Self::OneWay => vec![Cut::OneWay(sorted(minority), sorted(majority))],
            Self::Bridge => between(minority, &majority[1..]),
            Self::MajoritiesRing => ring(order),
        }
    }
}

fn between(one: &[usize], other: &[usize]) -> Vec<Cut> {
    vec![Cut::Between(vec![sorted(one), sorted(other)])]
}

/// Each node receives from itself, and from the half of the other nodes that is nearest on the ring.
fn ring(order: &[usize]) -> Vec<Cut> {
    let nodes = order.len();
    let neighbours = nodes / 2;
    let before = neighbours / 2;
    let after = neighbours - before;

    let mut cuts = Vec::new();
    for (index, &receiver) in order.iter().enumerate() {
        let distances = after + 1..nodes - before;
        let blocked: Vec<_> = distances.map(|distance| order[(index + distance) % nodes]).collect();
        cuts.push(Cut::OneWay(sorted(&blocked), vec![receiver]));
    }
    cuts
}

fn sorted(nodes: &[usize]) -> Vec<usize> {
    let mut nodes = nodes.to_vec();
    nodes.sort_unstable();
    nodes
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::time::Duration;
    use crate::workbench::environment::fault::{Action, Links};
    use crate::workbench::environment::network::{Latency, Network};

    /// The nodes from which each node receives, itself included.
    fn senders(shape: Shape, order: &[usize]) -> Vec<Vec<usize>> {
        let nodes = order.len();
        let mut network = Network::new(0, Latency::constant(Duration::ZERO), nodes);
        network.begin(&Action::Partition(Links::Some(shape.cut(order))));
        (0..nodes)
            .map(|receiver| (0..nodes).filter(|&sender| !network.is_blocked(sender, receiver)).collect())
            .collect()
    }

    #[test]
    fn shapes_cut_the_right_links() {
        let all = vec![0, 1, 2, 3, 4];
        let rest = vec![0, 1, 2, 4];
        let minority = vec![0, 3];
        let majority = vec![1, 2, 4];
        let left = vec![0, 3, 4];
        for (shape, expected) in [
            (Shape::Single, [&rest, &rest, &rest, &vec![3], &rest]),
            (Shape::MinorityThird, [&rest, &rest, &rest, &vec![3], &rest]),
            (Shape::Halves, [&minority, &majority, &majority, &minority, &majority]),
            (Shape::OneWay, [&all, &majority, &majority, &all, &majority]),
            (Shape::Bridge, [&left, &majority, &majority, &left, &all]),
            // Each node receives from its two neighbours on the ring.
            (Shape::MajoritiesRing, [&left, &majority, &vec![1, 2, 3], &vec![0, 2, 3], &vec![0, 1, 4]]),
        ] {
            assert_eq!(senders(shape, &[3, 0, 4, 1, 2]).iter().collect::<Vec<_>>(), expected, "{shape:?}");
        }
    }

    #[test]
    fn each_node_of_a_ring_has_its_own_majority() {
        for nodes in 3..12 {
            let senders = senders(Shape::MajoritiesRing, &(0..nodes).collect::<Vec<_>>());
            for (node, senders) in senders.iter().enumerate() {
                assert_eq!(senders.len(), nodes / 2 + 1);
                assert!(senders.contains(&node));
            }
            assert_eq!(senders.iter().collect::<BTreeSet<_>>().len(), nodes);
        }
    }
}
