//! Random faults of a link with calls and deliveries. When the faults end, all of them arrive.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use fastrand::Rng;
use messenger::rpc::breaker::BreakerConfig;
use messenger::workbench::TestCluster;
use messenger::{Answer, Config, Context, Duration, Handler, Policy, Request, Result, RpcError};
use serde_json::json;

/// The type and the id of each request that a handler has accepted.
type Handled = Rc<RefCell<Vec<(String, u64)>>>;

struct Peer {
    handled: Handled,
    /// Whether the requests with an id that ends in 7 get error 11.
    is_busy: bool,
}

impl Handler for Peer {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result {
        if request.kind() == "heartbeat" {
            return Ok(());
        }
        let id: u64 = request.field("id")?;
        let body = json!({"type": request.kind(), "id": id});
        if request.src() == "n1" {
            if self.is_busy && id % 10 == 7 {
                return Err(RpcError::temporarily_unavailable("later"));
            }
            self.handled.borrow_mut().push((request.kind().to_owned(), id));
            if !id.is_multiple_of(3) {
                return cx.reply(request, "ok").send();
            }
            return cx.wait(request, async move |node| {
                node.sleep(Duration::from_millis(id * 37 % 3000)).await;
                Ok(Answer::new("ok"))
            });
        }
        if request.kind() == "delivery" {
            return cx.deliver_with("n2", &body);
        }
        let call = cx.call_with("n2", &body).policy(Policy::until_acknowledged());
        Ok(if request.kind() == "named" { call.exactly_once() } else { call }.forget()?)
    }
}

/// The percentages of the messages that arrive at n1 and at n2, and their maximum latency in milliseconds.
#[derive(Clone, Copy)]
struct Network([u8; 2], u64);

fn step(cluster: &mut TestCluster, Network(percents, latency): Network, rng: &mut Rng) {
    cluster.pass(Duration::from_millis(20));
    for message in cluster.take() {
        if rng.u8(..100) < percents[usize::from(message.dest == "n2")] {
            for _ in 0..=u8::from(rng.u8(..20) == 0) {
                let delay = Duration::from_millis(rng.u64(..=latency));
                cluster.tell_after(delay, &message.src, &message.dest, &message.body);
            }
        }
    }
}

fn run(seed: u64) {
    let (mut rng, handled) = (Rng::with_seed(seed), Handled::default());
    let peer = |is_busy| Peer { handled: Rc::clone(&handled), is_busy };
    let mut cluster = TestCluster::of(["n1", "n2"]).with_played_network();
    let breaker = rng.bool().then(BreakerConfig::default);
    cluster.start_with("n1", peer(false), Config { breaker, ..Config::default() });
    cluster.start("n2", peer(true));

    let mut sent = BTreeSet::new();
    for _ in 0..6 {
        let percents = [(); 2].map(|()| [0, 50, 90, 100][rng.usize(..4)]);
        let (network, has_heartbeats) = (Network(percents, [0, 100, 2000][rng.usize(..3)]), rng.bool());
        for _ in 0..rng.u32(..200) {
            for _ in 0..[0, 0, 0, 1, 3][rng.usize(..5)] {
                let (kind, id) = (["delivery", "named", "plain"][rng.usize(..3)], sent.len() as u64);
                cluster.tell("c1", "n1", json!({"type": kind, "id": id}));
                sent.insert((kind.to_owned(), id));
            }
            if has_heartbeats && rng.u8(..10) == 0 {
                cluster.tell("n2", "n1", json!({"type": "heartbeat"}));
            }
            if rng.u8(..100) == 0 {
                // The receiver has no folder.
                cluster.kill("n2");
                cluster.wipe("n2");
                cluster.start("n2", peer(true));
            }
            step(&mut cluster, network, &mut rng);
        }
    }

    let healthy = Network([100, 100], 10);
    let missing =
        || sent.difference(&handled.borrow().iter().cloned().collect()).cloned().collect::<Vec<_>>();
    (0..1250).for_each(|_| step(&mut cluster, healthy, &mut rng));
    assert!(missing().iter().all(|(_, id)| id % 10 == 7), "seed {seed}: {:?}", missing());

    cluster.kill("n2");
    cluster.start("n2", peer(false));
    (0..600).for_each(|_| step(&mut cluster, healthy, &mut rng));
    assert_eq!((missing(), cluster.node::<Peer>("n1").pending_calls()), (Vec::new(), 0), "seed {seed}");

    // A receiver without a folder can handle a delivery again.
    let mut applied = BTreeSet::new();
    let mut order = handled.take();
    order.retain(|(kind, id)| kind == "delivery" && id % 10 != 7 && applied.insert(*id));
    assert!(order.is_sorted(), "seed {seed}: {order:?}");
}

/// `ONCE_SEEDS=500 cargo test --test api _model` searches longer.
#[test]
fn each_held_attempt_and_each_delivery_leaves_after_the_faults() {
    (0..std::env::var("ONCE_SEEDS").map_or(10, |seeds| seeds.parse().unwrap())).for_each(run);
}
