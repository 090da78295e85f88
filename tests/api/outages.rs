//! Calls to a peer that is dead or slow.

use std::collections::{BTreeMap, BTreeSet};

use messenger::rpc::breaker::BreakerConfig;
use messenger::workbench::TestCluster;
use messenger::{Answer, Config, Duration, Policy, handler_fn};
use serde_json::json;

use crate::one_node::{OneNode as _, n1};

const BACKOFF: Policy = Policy::backoff(100, Duration::from_millis(100), Duration::from_secs(1));

fn with_breaker() -> Config {
    Config { breaker: Some(BreakerConfig::default()), ..Config::default() }
}

/// A node whose requests await a call to the peers in their field `peers`.
struct Test {
    cluster: TestCluster,
    millis: u64,
    /// The attempts of each request, at their times.
    attempts: BTreeMap<u64, Vec<u64>>,
    /// The error code of each request that has a response.
    codes: BTreeMap<u64, Option<i64>>,
}

impl Test {
    fn new(policy: Policy, config: Config) -> Self {
        let handler = handler_fn(move |request, cx| {
            let (id, peers): (u64, Vec<String>) = (request.field("msg_id")?, request.field("peers")?);
            cx.wait(request, async move |node| {
                match &*peers {
                    [] => {}
                    [peer] => drop(node.call(peer, "add").field("id", id).policy(policy).await?),
                    _ => drop(node.quorum("add").field("id", id).to(&peers).needs(2).policy(policy).await?),
                }
                Ok(Answer::new("ok"))
            })
        });
        let cluster = n1(handler, Config { answer_within: Duration::MAX, ..config });
        Self { cluster, millis: 0, attempts: BTreeMap::new(), codes: BTreeMap::new() }
    }

    fn request(&mut self, id: u64, peers: &[&str]) {
        self.cluster.receive("c1", json!({"type": "add", "msg_id": id, "peers": peers}));
    }

    /// Lets 10 ms pass. The peers respond after `delay` milliseconds, or never.
    fn step(&mut self, delay: Option<u64>) {
        for message in self.cluster.take() {
            if let Some(id) = message.body["in_reply_to"].as_u64() {
                self.codes.insert(id, message.body["code"].as_i64());
                continue;
            }
            self.attempts.entry(message.body["id"].as_u64().unwrap()).or_default().push(self.millis);
            if let Some(delay) = delay {
                self.cluster.reply_after(Duration::from_millis(delay), &message, json!({"type": "ok"}));
            }
        }
        self.cluster.pass_ms(10);
        self.millis += 10;
    }

    fn messages(&self) -> usize {
        self.attempts.values().map(Vec::len).sum()
    }
}

#[test]
fn a_dead_peer_gets_few_messages_and_then_each_waiting_call() {
    let cases =
        [(BACKOFF, with_breaker(), 400..700), (Policy::until_acknowledged(), Config::default(), 6000..6001)];
    for (policy, config, waiting) in cases {
        let mut test = Test::new(policy, config);
        for id in 0..6000 {
            test.request(id, &["n2"]);
            test.step(None);
        }
        println!("{} messages", test.messages());
        assert!(test.messages() < 1200, "{}", test.messages());

        (0..300).for_each(|_| test.step(Some(1)));
        assert_eq!(test.codes.len(), 6000);
        assert!(test.codes.values().all(|code| matches!(code, None | Some(11))));
        assert!(waiting.contains(&test.codes.values().filter(|code| code.is_none()).count()));

        let mut per_step = BTreeMap::<_, usize>::new();
        for millis in test.attempts.values().flatten().filter(|millis| **millis >= 60_000) {
            *per_step.entry(millis).or_default() += 1;
        }
        // The node sends a probe, and then at most four held attempts for each response.
        let counts: Vec<_> = per_step.into_values().collect();
        assert!(counts.windows(2).all(|pair| pair[1] <= 4 * pair[0] + 32), "{counts:?}");
    }
}

#[test]
fn a_breaker_never_cuts_off_a_slow_peer() {
    for (delay, interval) in [(250, 1), (1500, 1), (4000, 1), (1500, 150), (4000, 700)] {
        let mut test = Test::new(BACKOFF, with_breaker());
        for step in 0..3500 {
            if step < 3000 && step % interval == 0 {
                test.request(step, &["n2"]);
            }
            test.step(Some(delay));
        }
        assert_eq!(test.codes.len(), 3000_usize.div_ceil(interval.try_into().unwrap()));
        assert!(test.codes.values().all(Option::is_none), "{delay} ms");
    }
}

#[test]
fn a_lost_message_long_ago_stops_no_call() {
    let mut test = Test::new(Policy::repeat(6, Duration::from_millis(10)), with_breaker());
    test.request(0, &["n2"]);
    (0..6000).for_each(|_| test.step(None));
    (1..10).for_each(|id| test.request(id, &["n2"]));
    (0..2).for_each(|_| test.step(Some(1)));
    assert!((1..10).all(|id| test.codes[&id].is_none()));
}

#[test]
fn only_a_response_ends_an_outage() {
    for (message, is_sent) in
        [(json!({"type": "heartbeat"}), false), (json!({"type": "ok", "in_reply_to": 0}), true)]
    {
        let mut test = Test::new(BACKOFF, with_breaker());
        for id in 0..1000 {
            test.request(id, &["n2"]);
            test.step(None);
        }
        assert_eq!(test.codes[&999], Some(11));
        test.cluster.receive("n2", message);
        test.request(1000, &["n2"]);
        test.step(None);
        assert_eq!(test.attempts.contains_key(&1000), is_sent);
    }
}

#[test]
fn a_peer_that_only_sends_heartbeats_gets_first_attempts_and_few_retries() {
    let mut test = Test::new(Policy::until_acknowledged(), Config::default());
    for id in 0..3000 {
        if id % 10 == 0 {
            test.cluster.receive("n2", json!({"type": "heartbeat"}));
        }
        test.request(id, &["n2"]);
        test.step(None);
    }
    assert!(test.attempts.len() == 3000 && test.messages() < 3500, "{}", test.messages());
}

#[test]
fn the_timeout_follows_the_round_trip() {
    for delay in [5, 300, 3000] {
        let mut test = Test::new(Policy::until_acknowledged(), Config::default());
        for step in 0..2000 {
            if step % 10 == 0 {
                test.request(step, &["n2"]);
            }
            test.step(Some(delay));
        }
        assert!(test.attempts.range(600..).all(|(_, times)| times.len() == 1), "{delay} ms");

        test.request(2000, &["n2"]);
        test.step(None);
        (0..1000).for_each(|_| test.step(Some(delay)));
        let times = &test.attempts[&2000];
        assert!((delay..3 * delay + 70).contains(&(times[1] - times[0])), "{delay} ms: {times:?}");
    }
}

#[test]
fn waits_at_the_cap_have_jitter_and_stay_below_it() {
    let mut cluster =
        n1(handler_fn(|_, cx| Ok(cx.call("n2", "add").policy(BACKOFF).forget()?)), Config::default());
    cluster.receive("c1", json!({"type": "add"}));
    cluster.pass_ms(200_000);
    let times = cluster.times();
    let waits: BTreeSet<_> =
        times[4..].windows(2).map(|pair| format!("{:04.0}", pair[1] - pair[0])).collect();
    assert_eq!(times.len(), 100);
    assert!(waits.len() > 40 && waits.iter().all(|wait| ("0900"..="1000").contains(&&**wait)), "{waits:?}");
}

#[test]
fn a_policy_gets_all_its_attempts() {
    let policy = Policy::repeat(12_000, Duration::from_millis(10));
    let mut cluster =
        n1(handler_fn(move |_, cx| Ok(cx.call("n2", "add").policy(policy).forget()?)), Config::default());
    cluster.receive("c1", json!({"type": "add"}));
    assert_eq!(cluster.sent_in_ms(200_000).len(), 11_999);
}

#[test]
fn tasks_that_wait_for_dead_peers_leave_the_places_to_the_others() {
    let patient = Policy::once(Duration::from_secs(100));
    for (policy, peers) in [(BACKOFF, &["n2"][..]), (BACKOFF, &["n2", "n3"]), (patient, &["n2"])] {
        let mut test = Test::new(policy, Config { max_waiting: 100, ..Config::default() });
        for step in 0..6000 {
            if step % 10 == 0 {
                test.request(step, if step < 3000 { peers } else { &["n3"] });
                test.request(step + 1, &[]);
            }
            test.step(None);
        }
        let refused = test.codes.iter().filter(|(id, code)| *id % 10 == 1 && code.is_some()).count();
        // A long attempt shows nothing until the places are full.
        assert!(refused <= if policy == patient { 30 } else { 0 }, "{peers:?}: {refused}");

        assert!((0..100).all(|number| !test.codes.contains_key(&(10 * number))), "no task is cancelled");
        assert!(test.attempts.len() <= 200, "{}", test.attempts.len());
    }
}

#[test]
fn one_pause_of_the_peer_does_not_delay_the_next_retry() {
    let mut test = Test::new(Policy::until_acknowledged(), Config::default());
    test.request(0, &["n2"]);
    (0..10).for_each(|_| test.step(Some(1)));
    test.request(1, &["n2"]);
    test.step(Some(30_000));
    (0..3100).for_each(|_| test.step(None));
    assert_eq!(test.codes[&1], None);

    test.request(2, &["n2"]);
    (0..150).for_each(|_| test.step(None));
    assert_eq!(test.attempts[&2].len(), 2);
}

#[test]
fn retries_do_not_hold_up_the_request_that_the_peer_waits_for() {
    for (policy, config) in [(BACKOFF, with_breaker()), (Policy::until_acknowledged(), Config::default())] {
        let mut test = Test::new(policy, config);
        (0..50).for_each(|id| test.request(id, &["n2"]));
        (0..1000).for_each(|_| test.step(None));
        test.request(50, &["n2"]);
        test.step(None);
        assert!(test.attempts.contains_key(&50));
    }
}

#[test]
fn a_held_call_with_a_short_deadline_follows_a_response() {
    let mut test = Test::new(Policy::repeat(30, Duration::from_millis(50)), with_breaker());
    (0..10).for_each(|id| test.request(id, &["n2"]));
    (0..130).for_each(|_| test.step(None));
    assert!(test.messages() < 230, "{}", test.messages());
    test.cluster.receive("n2", json!({"type": "ok", "in_reply_to": 0}));
    (0..100).for_each(|_| test.step(Some(1)));
    assert!((0..10).all(|id| test.codes[&id].is_none()));
}

#[test]
fn one_lost_message_holds_no_later_call() {
    let policy = Policy { deadline: Duration::from_millis(1050), ..Policy::until_acknowledged() };
    let mut test = Test::new(policy, Config::default());
    test.request(0, &["n2"]);
    (0..300).for_each(|_| test.step(None));
    (1..10).for_each(|id| test.request(id, &["n2"]));
    test.step(None);
    assert_eq!(test.attempts.len(), 10);
}

#[test]
fn held_attempts_leave_in_a_few_round_trips_also_to_a_slow_peer() {
    let mut test = Test::new(Policy::until_acknowledged(), Config::default());
    test.request(0, &["n2"]);
    (0..300).for_each(|_| test.step(None));
    (1..2000).for_each(|id| test.request(id, &["n2"]));
    (0..1000).for_each(|_| test.step(Some(1200)));
    assert_eq!(test.codes.len(), 2000);
}
