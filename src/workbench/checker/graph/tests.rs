//! Small graphs with their cycles, and searches that reach their limit.

use super::kind::{PROCESS, RW, WR, WW};
use super::search::*;
use super::*;

fn found(vertices: u32, list: &[(u32, u32, u8)], orders: &[Order], budget: u64) -> Found {
    let edges: Vec<Edge> = list.iter().map(|&(from, to, kinds)| Edge::new(from, to, kinds)).collect();
    search(&Graph::new(vertices, vertices, &edges), orders, &|_| Weight::default(), budget)
}

#[test]
fn each_class_and_order_has_its_shortest_cycle() {
    use Class::{G0, G1c, G2, GNonadjacent, GSingle};
    use Order::{Data, Process};
    for (list, orders, expected) in [
        (&[(0, 1, WW), (1, 2, RW), (2, 3, WR)][..], &[][..], None),
        (&[(0, 1, WW), (1, 0, WW)], &[], Some((G0, Data, 2))),
        (&[(0, 1, WW), (1, 2, WR), (2, 0, WW)], &[], Some((G1c, Data, 3))),
        (&[(0, 1, WW), (1, 2, WR), (2, 0, RW)], &[], Some((GSingle, Data, 3))),
        (&[(0, 1, RW), (1, 2, WW), (2, 3, WW), (3, 0, WW), (2, 0, WR)], &[], Some((GSingle, Data, 3))),
        (&[(0, 1, WR), (1, 2, RW), (2, 3, WR), (3, 0, RW)], &[], Some((GNonadjacent, Data, 4))),
        (&[(0, 1, RW), (1, 0, RW)], &[], Some((G2, Data, 2))),
        (&[(0, 1, PROCESS), (1, 0, RW)], &[], None),
        (&[(0, 1, PROCESS), (1, 0, RW)], &[Process], Some((GSingle, Process, 2))),
        // The first step is also a dependency, so the cycle does not need the order of the client.
        (&[(0, 1, PROCESS), (0, 1, WW), (1, 0, RW)], &[Process], Some((GSingle, Data, 2))),
    ] {
        let found = found(4, list, orders, BUDGET);
        assert!(found.unshown.is_empty() && found.undecided.is_empty(), "{found:?}");
        let cycles = found.cycles.iter().map(|cycle| (cycle.class, cycle.order, cycle.steps.len()));
        assert!(cycles.eq(expected), "{list:?}: {found:?}");
    }
}

#[test]
fn without_a_budget_it_is_still_known_that_there_is_a_cycle() {
    for (list, class) in [
        (&[(0, 1, WW), (1, 0, WW)][..], Class::G0),
        (&[(0, 1, WR), (1, 0, WW)], Class::G1c),
        (&[(0, 1, RW), (1, 0, WW)], Class::GNonadjacent),
        (&[(0, 1, RW), (1, 0, RW)], Class::G2),
    ] {
        let found = found(2, list, &[], 0);
        assert!(found.cycles.is_empty());
        assert_eq!(found.unshown[0], Unshown { class, order: Order::Data, transactions: 2 });
    }
}

#[test]
fn all_come_before_all_but_none_before_itself() {
    let mut edges = Vec::new();
    let vertices = all_before_all(&[0, 1, 2, 5], vec![1, 2, 3, 4], RW, 6, &mut edges);
    let graph = Graph::new(vertices, 6, &edges);
    let expected: [&[u32]; 6] = [&[1, 2, 3, 4], &[2, 3, 4], &[1, 3, 4], &[], &[], &[1, 2, 3, 4]];
    for (transaction, expected) in (0..).zip(expected) {
        let mut found: Vec<u32> = graph.dependents(transaction).into_iter().map(|edge| edge.to).collect();
        found.sort_unstable();
        assert_eq!(found, expected);
    }
}

#[test]
fn a_component_has_the_vertices_that_reach_each_other() {
    let pairs = [(0, 1), (1, 2), (2, 0), (2, 3), (3, 4), (4, 3), (5, 0), (5, 5)];
    let graph = Graph::new(6, 6, &pairs.map(|(from, to)| Edge::new(from, to, WW)));
    assert_eq!(graph.cycles(), [vec![3, 4], vec![0, 1, 2]]);
}

#[test]
fn a_path_through_a_hub_is_one_step() {
    let hub = 2;
    let edges = [Edge::new(0, hub, RW), Edge::new(hub, 1, kind::HUB), Edge::new(1, 0, WR)];
    let graph = Graph::new(3, 2, &edges);

    let found = search(&graph, &[], &|_| Weight::default(), BUDGET);
    let steps = vec![Step { transaction: 0, kind: RW }, Step { transaction: 1, kind: WR }];
    assert_eq!(found.cycles, [Cycle { class: Class::GSingle, order: Order::Data, steps }]);
    assert_eq!(graph.transactions_on_cycles(Class::GSingle, Order::Data), [[0, 1]]);
    assert!(graph.transactions_on_cycles(Class::G1c, Order::Data).is_empty());
}

#[test]
fn the_lightest_of_the_shortest_cycles_is_reported() {
    let edges = [(0, 1), (1, 0), (1, 2), (2, 1)].map(|(from, to)| Edge::new(from, to, WW));
    let weigh = |members: &mut dyn Iterator<Item = u32>| Weight {
        ops: members.map(|member| [5, 1, 1][member as usize]).sum(),
        ..Weight::default()
    };

    let found = search(&Graph::new(3, 3, &edges), &[], &weigh, BUDGET);
    assert!(found.cycles[0].transactions().eq([1, 2]), "{found:?}");
}
