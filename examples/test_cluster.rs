//! A test of the broadcast example in virtual time: a value reaches a node after a partition has ended.
//!
//! In your crate, the body of `main` is a `#[test]` function.

#[expect(dead_code, reason = "the test does not call the node's `main`")]
mod typed_broadcast;

use messenger::Duration;
use messenger::workbench::test_cluster::{TestCluster, json};

use self::typed_broadcast::Broadcast;

fn main() {
    let mut cluster = TestCluster::of(["n0", "n1", "n2"]);
    cluster.start_all(Broadcast::default);
    let read =
        |cluster: &mut TestCluster, node| cluster.ask(node, json!({"type": "read"}))["messages"].take();

    let partition = "partition n0,n1|n2";
    cluster.begin(partition);
    cluster.ask("n0", json!({"type": "broadcast", "message": 7}));
    cluster.pass(Duration::from_secs(5));
    assert_eq!(read(&mut cluster, "n1"), json!([7]));
    assert_eq!(read(&mut cluster, "n2"), json!([]));
    println!("in the partition, n1 has the value and n2 does not");

    cluster.end(partition);
    cluster.pass(Duration::from_secs(1));
    assert_eq!(read(&mut cluster, "n2"), json!([7]));
    println!("a second after the partition, n2 has it too");
}
