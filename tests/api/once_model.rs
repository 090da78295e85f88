//! Random calls and deliveries between two durable nodes, with lost, repeated and late messages, slow disks and kills.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use fastrand::Rng;
use messenger::store::{BadRecord, parse_record};
use messenger::workbench::TestCluster;
use messenger::workbench::test_cluster::Said;
use messenger::{
    Answer, Context, Duration, ErrorCode, FailedDelivery, Policy, Request, Result, RpcError, TypedHandler,
};
use serde::{Deserialize, Serialize};
use serde_json::json;

const NODES: [&str; 2] = ["n1", "n2"];

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
enum Message {
    Call { id: u64 },
    Deliver { id: u64 },
    Apply { id: u64 },
    Done,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize)]
enum Record {
    Applied(u64),
    Saved(u64),
    Failed(u64, i64),
}

/// The error code of each call that has ended, or `None` after a success.
type Outcomes = Rc<RefCell<BTreeMap<u64, Option<ErrorCode>>>>;

struct Ledger {
    records: Vec<Record>,
    outcomes: Outcomes,
    /// Decides anew for each run of the handler, so a second run can have another result.
    rng: Rng,
}

impl Ledger {
    fn add(&mut self, record: Record, cx: &mut Context<'_, Self>) -> Result {
        self.records.push(record);
        if self.rng.u8(..4) == 0 { cx.snapshot_with(&self.records) } else { cx.persist_with(&[record]) }
    }
}

impl TypedHandler for Ledger {
    type Body<'a> = Message;

    fn on_request(&mut self, body: Message, request: &Request, cx: &mut Context<Self>) -> Result {
        let peer = cx.peers().next().unwrap();
        match body {
            Message::Call { id } => {
                let policies = [Policy::until_acknowledged(), Policy::repeat(4, Duration::from_millis(30))];
                let call = cx.call_with(&peer, &Message::Apply { id }).policy(policies[self.rng.usize(..2)]);
                Ok(call.exactly_once().then(move |this, outcome, _| {
                    this.outcomes.borrow_mut().insert(id, outcome.err().map(|error| error.code()));
                })?)
            }
            Message::Deliver { id } => {
                cx.deliver_with(&peer, &Message::Apply { id })?;
                self.add(Record::Saved(id), cx)
            }
            Message::Apply { id } => match self.rng.u8(..6) {
                0 => Err(RpcError::temporarily_unavailable("later")),
                1 => Err(RpcError::precondition_failed("never")),
                2 => {
                    let [before, after] = [(); 2].map(|()| Duration::from_millis(self.rng.u64(..100)));
                    cx.wait(request, async move |node| {
                        node.sleep(before).await;
                        node.with(move |this, cx| this.add(Record::Applied(id), cx)).await?;
                        node.sleep(after).await;
                        Ok(Answer::with(&Message::Done))
                    })
                }
                _ => {
                    self.add(Record::Applied(id), cx)?;
                    cx.reply_with(request, &Message::Done)
                }
            },
            Message::Done => unreachable!("it is a response"),
        }
    }

    fn on_failed_delivery(&mut self, failed: FailedDelivery<'_>, cx: &mut Context<'_, Self>) {
        let Ok(Message::Apply { id }) = failed.request.parse() else { panic!("{failed:?}") };
        self.add(Record::Failed(id, failed.error.code().0), cx).unwrap();
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.records.extend(parse_record::<Vec<Record>>(record)?);
        Ok(())
    }
}

struct Test {
    cluster: TestCluster,
    rng: Rng,
    outcomes: Outcomes,
    /// The messages that can still arrive, each any number of times.
    sent: Vec<Said>,
}

impl Test {
    fn start(&mut self, name: &str) {
        let outcomes = Rc::clone(&self.outcomes);
        self.cluster.start(name, Ledger { records: Vec::new(), outcomes, rng: self.rng.fork() });
    }

    /// Lets 10 ms pass. Of the new messages, this percentage arrives at once.
    fn step(&mut self, percent: u8) {
        self.cluster.pass(Duration::from_millis(10));
        for message in self.cluster.take().into_iter().filter(|message| message.dest != "c1") {
            if self.rng.u8(..100) < percent {
                self.cluster.hand_on(&message);
            }
            self.sent.push(message);
        }
    }
}

/// Returns the records of both nodes, and the outcomes of the calls.
fn run(seed: u64) -> (Vec<Record>, BTreeMap<u64, Option<ErrorCode>>) {
    let cluster =
        TestCluster::of(NODES).with_played_network().with_write_time(Duration::from_millis(seed % 20));
    let mut test = Test { cluster, rng: Rng::with_seed(seed), outcomes: Rc::default(), sent: Vec::new() };
    for name in NODES {
        test.start(name);
        // The promise begins with the first record.
        test.cluster.tell("c1", name, json!({"type": "deliver", "id": 1000 + u64::from(name == "n1")}));
    }
    (0..10).for_each(|_| test.step(0));

    for id in 0..300 {
        let name = NODES[test.rng.usize(..2)];
        match test.rng.u8(..40) {
            0 => {
                test.cluster.kill(name);
                test.start(name);
            }
            1..8 => test.cluster.tell("c1", name, json!({"type": "call", "id": id})),
            8..14 => test.cluster.tell("c1", name, json!({"type": "deliver", "id": id})),
            _ => test.cluster.hand_on(test.rng.choice(&test.sent).unwrap()),
        }
        test.step(60);
    }
    (0..3000).for_each(|_| test.step(100));
    for message in test.sent.clone() {
        test.cluster.hand_on(&message);
    }
    (0..100).for_each(|_| test.step(100));

    assert_eq!(NODES.map(|name| test.cluster.node::<Ledger>(name).pending_calls()), [0, 0], "seed {seed}");
    let records = NODES.iter().flat_map(|name| &test.cluster.node::<Ledger>(name).handler().records);
    (records.copied().collect(), test.outcomes.take())
}

#[test]
fn each_request_takes_effect_as_its_outcome_says() {
    let mut seen = BTreeMap::<_, u32>::new();
    for seed in 0..150 {
        let (records, mut outcomes) = run(seed);
        let count = |wanted| records.iter().filter(|&&record| record == wanted).count();
        for &record in &records {
            assert_eq!(count(record), 1, "seed {seed}: {record:?}");
            match record {
                Record::Saved(id) => _ = outcomes.entry(id).or_insert(None),
                Record::Failed(id, code) => _ = outcomes.insert(id, Some(ErrorCode(code))),
                Record::Applied(_) => {}
            }
        }
        for (id, error) in outcomes {
            *seen.entry(error.map(|code| code.0)).or_default() += 1;
            if error.is_none_or(ErrorCode::is_definite) {
                assert_eq!(
                    count(Record::Applied(id)),
                    usize::from(error.is_none()),
                    "seed {seed}: {id}, {error:?}"
                );
            }
        }
    }
    assert!(seen.keys().eq(&[None, Some(0), Some(11), Some(22)]), "{seen:?}");
}
