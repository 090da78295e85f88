//! Random calls and deliveries between two nodes with disks, with lost, repeated and late messages, panics and kills.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::rc::Rc;

use fastrand::Rng;
use messenger::store::{BadRecord, parse_record};
use messenger::workbench::TestCluster;
use messenger::workbench::test_cluster::Said;
use messenger::{
    Answer, Context, Duration, ErrorCode, FailedDelivery, Handle, Policy, Request, Result, RpcError,
    TypedHandler,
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

/// How the nodes of a test save their state.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Saving {
    Records,
    Snapshots,
    AtTurnEnd,
    /// The effects are writes to `lin-kv`, and n2 has no record at all.
    InService,
}

/// What the handler of a request does.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    AtOnce,
    /// It chooses error 11 in half of its runs.
    Busy,
    /// It refuses in half of its runs, so a second run would show.
    Refuses,
    SleepsFirst,
    /// It passes on the error of a read.
    ReadsFirst,
    /// It passes on the error of a read, after its effect.
    ReadsLast,
    /// It sends error 10 until the receiver is upgraded.
    New,
    Panics,
}

fn way_of(id: u64) -> Way {
    match id % 23 {
        0..2 => Way::Busy,
        2..4 => Way::Refuses,
        4..7 => Way::SleepsFirst,
        7..10 => Way::ReadsFirst,
        10..13 => Way::ReadsLast,
        13 if id > 150 => Way::New,
        14 if id.is_multiple_of(3) => Way::Panics,
        _ => Way::AtOnce,
    }
}

/// What outlasts the nodes.
#[derive(Default)]
struct World {
    /// The error code of each call that has ended, or `None` after a success.
    outcomes: BTreeMap<u64, Option<ErrorCode>>,
    /// The request of the first panic of each start.
    panics: Vec<u64>,
    /// The writes that `lin-kv` has got.
    service: Vec<Record>,
    /// The newer program reads all requests, and keeps no failed delivery.
    is_upgraded: bool,
}

struct Ledger {
    records: Vec<Record>,
    saving: Saving,
    is_changed: bool,
    has_panicked: bool,
    world: Rc<RefCell<World>>,
    rng: Rng,
}

impl Ledger {
    fn add(&mut self, record: Record, cx: &mut Context<'_, Self>) -> Result {
        self.records.push(record);
        match self.saving {
            Saving::Records | Saving::InService => cx.persist_with(&[record])?,
            Saving::Snapshots => cx.snapshot_with(&self.records)?,
            Saving::AtTurnEnd => self.is_changed = true,
        }
        Ok(())
    }

    fn apply(&mut self, id: u64, request: &Request, cx: &mut Context<Self>) -> Result {
        let (way, saving) = (way_of(id), self.saving);
        match way {
            Way::Busy if self.rng.bool() => return Err(RpcError::temporarily_unavailable("later")),
            Way::Refuses if self.rng.bool() => return Err(RpcError::precondition_failed("never")),
            Way::New if !self.world.borrow().is_upgraded => return Err(RpcError::not_supported("apply")),
            Way::Panics => {
                if !mem::replace(&mut self.has_panicked, true) {
                    self.world.borrow_mut().panics.push(id);
                }
                self.records.push(Record::Applied(id));
                panic!("a bug");
            }
            Way::SleepsFirst | Way::ReadsFirst | Way::ReadsLast => {}
            _ if saving == Saving::InService => {}
            _ => {
                self.add(Record::Applied(id), cx)?;
                return cx.reply_with(request, &Message::Done);
            }
        }

        // The library sees this change only by the record of `on_turn_end`.
        let is_applied = way == Way::ReadsLast && saving == Saving::AtTurnEnd;
        if is_applied {
            self.add(Record::Applied(id), cx)?;
        }
        let pause = Duration::from_millis(self.rng.u64(..100));
        cx.wait(request, async move |node| {
            match way {
                Way::SleepsFirst => node.sleep(pause).await,
                Way::ReadsFirst => read(&node).await?,
                _ => {}
            }
            if saving == Saving::InService {
                node.call("lin-kv", "write").field("key", id).field("value", 1).await?;
            } else if !is_applied {
                node.with(move |this, cx| this.add(Record::Applied(id), cx)).await?;
            }
            if way == Way::ReadsLast {
                read(&node).await?;
            }
            Ok(Answer::with(&Message::Done))
        })
    }
}

async fn read(node: &Handle<Ledger>) -> Result {
    node.call("lin-kv", "read").field("key", 0).policy(Policy::once(Duration::from_millis(80))).await?;
    Ok(())
}

impl TypedHandler for Ledger {
    type Body<'a> = Message;

    fn on_request(&mut self, body: Message, request: &Request, cx: &mut Context<Self>) -> Result {
        let peer = cx.peers().next().unwrap();
        match body {
            Message::Call { id } => {
                let call = cx.call_with(&peer, &Message::Apply { id });
                let call = match self.rng.u8(..3) {
                    0 => call.policy(Policy::until_acknowledged()),
                    1 => call.policy(Policy::repeat(4, Duration::from_millis(30))),
                    _ => call,
                };
                Ok(call.exactly_once().then(move |this, outcome, _| {
                    this.world.borrow_mut().outcomes.insert(id, outcome.err().map(|error| error.code()));
                })?)
            }
            Message::Deliver { id } => {
                cx.deliver_with(&peer, &Message::Apply { id })?;
                self.add(Record::Saved(id), cx)
            }
            Message::Apply { id } => self.apply(id, request, cx),
            Message::Done => unreachable!("it is a response"),
        }
    }

    fn on_turn_end(&mut self, cx: &mut Context<'_, Self>) {
        if mem::take(&mut self.is_changed) {
            cx.snapshot_with(&self.records).unwrap();
        }
    }

    fn on_failed_delivery(&mut self, failed: FailedDelivery<'_>, cx: &mut Context<'_, Self>) {
        let Ok(Message::Apply { id }) = failed.request.parse() else { panic!("{failed:?}") };
        if !self.world.borrow().is_upgraded && self.rng.bool() {
            return failed.keep();
        }
        self.add(Record::Failed(id, failed.error.code().0), cx).unwrap();
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.records.extend(parse_record::<Vec<Record>>(record)?);
        Ok(())
    }
}

struct Test {
    cluster: TestCluster,
    saving: Saving,
    rng: Rng,
    world: Rc<RefCell<World>>,
    /// The messages between the nodes that can still arrive, each any number of times.
    sent: Vec<Said>,
}

impl Test {
    fn start(&mut self, name: &str) {
        let (saving, world, rng) = (self.saving, Rc::clone(&self.world), self.rng.fork());
        let ledger =
            Ledger { records: Vec::new(), saving, is_changed: false, has_panicked: false, world, rng };
        self.cluster.start(name, ledger);
    }

    fn has_halted(&self, name: &str) -> bool {
        self.cluster.node::<Ledger>(name).halted().is_some()
    }

    fn restart(&mut self, name: &str) {
        if self.has_halted(name) {
            // A process exits after its last commit.
            self.cluster.pass(Duration::from_millis(40));
        }
        self.cluster.kill(name);
        self.start(name);
    }

    /// Lets 10 ms pass. Of the new messages, this percentage arrives at once.
    fn step(&mut self, percent: u8) {
        self.cluster.pass(Duration::from_millis(10));
        for message in self.cluster.take().into_iter().filter(|message| message.dest != "c1") {
            let arrives = self.rng.u8(..100) < percent;
            if message.dest != "lin-kv" {
                if arrives {
                    self.cluster.hand_on(&message);
                }
                self.sent.push(message);
            } else if arrives {
                if message.body["type"] == "write" {
                    self.world
                        .borrow_mut()
                        .service
                        .push(Record::Applied(message.body["key"].as_u64().unwrap()));
                }
                self.cluster.reply(&message, json!({"type": "ok"}));
            }
        }
        for name in NODES {
            if self.has_halted(name) {
                self.restart(name);
            }
        }
    }

    fn settle(&mut self) {
        for _ in 0..3000 {
            self.step(100);
            if NODES.iter().all(|name| self.cluster.node::<Ledger>(name).pending_calls() == 0) {
                return (0..20).for_each(|_| self.step(100));
            }
        }
        panic!("a call or a delivery does not end");
    }
}

/// Returns the records of each node, and the rest of the test.
fn run(seed: u64, saving: Saving) -> ([Vec<Record>; 2], World) {
    let cluster =
        TestCluster::of(NODES).with_played_network().with_write_time(Duration::from_millis(seed % 19));
    let mut test =
        Test { cluster, saving, rng: Rng::with_seed(seed), world: Rc::default(), sent: Vec::new() };
    for name in NODES {
        test.start(name);
    }

    // Some tests have dozens of starts.
    let kills = if seed.is_multiple_of(3) { 8 } else { 1 };
    for id in 0..300 {
        let name = NODES[test.rng.usize(..2)];
        let sender = if saving == Saving::InService { "n1" } else { name };
        match test.rng.u8(..40) {
            number if number < kills => test.restart(name),
            8..16 => test.cluster.tell("c1", name, json!({"type": "call", "id": id})),
            16..24 => test.cluster.tell("c1", sender, json!({"type": "deliver", "id": id})),
            _ => test.rng.choice(&test.sent).into_iter().for_each(|message| test.cluster.hand_on(message)),
        }
        test.step(60);
    }
    (0..200).for_each(|_| test.step(100));

    test.world.borrow_mut().is_upgraded = true;
    test.settle();
    for name in NODES {
        test.restart(name);
    }
    for message in test.sent.clone() {
        test.cluster.hand_on(&message);
        if test.has_halted(&message.dest) {
            test.restart(&message.dest);
        }
    }
    test.settle();
    (NODES.map(|name| test.cluster.node::<Ledger>(name).handler().records.clone()), test.world.take())
}

/// Checks a test. Returns its outcomes.
fn check(seed: u64, saving: Saving) -> BTreeSet<Option<i64>> {
    let (of_nodes, World { mut outcomes, panics, service, .. }) = run(seed, saving);
    let records = [of_nodes.concat(), service].concat();
    let count = |wanted| records.iter().filter(|&&record| record == wanted).count();

    for &record in &records {
        assert_eq!(count(record), 1, "seed {seed}: {record:?}");
        match record {
            Record::Saved(id) => _ = outcomes.entry(id).or_insert(None),
            Record::Failed(id, code) => {
                let may_fail = match way_of(id) {
                    Way::Refuses | Way::Panics | Way::ReadsLast => true,
                    Way::SleepsFirst | Way::ReadsFirst => {
                        !matches!(saving, Saving::Records | Saving::Snapshots)
                    }
                    Way::AtOnce | Way::Busy | Way::New => saving == Saving::InService,
                };
                assert!(may_fail && code != 10, "seed {seed}: {record:?}");
                outcomes.insert(id, Some(ErrorCode(code)));
            }
            Record::Applied(_) => {}
        }
    }
    for (&id, error) in outcomes.iter().filter(|(_, error)| error.is_none_or(ErrorCode::is_definite)) {
        assert_eq!(count(Record::Applied(id)), usize::from(error.is_none()), "seed {seed}: {id}, {error:?}");
    }
    assert_eq!(panics.iter().collect::<BTreeSet<_>>().len(), panics.len(), "seed {seed}: {panics:?}");

    for records in of_nodes {
        let applied = records.into_iter().filter_map(|record| match record {
            Record::Applied(id) if matches!(way_of(id), Way::AtOnce | Way::New) => Some(id),
            _ => None,
        });
        let delivered: Vec<_> = applied.filter(|&id| count(Record::Saved(id)) == 1).collect();
        assert!(delivered.is_sorted(), "seed {seed}: {delivered:?}");
    }
    outcomes.into_values().map(|error| error.map(|code| code.0)).collect()
}

/// `ONCE_SEEDS=500 cargo test --test api _model` searches longer.
#[test]
fn each_request_takes_effect_as_its_outcome_says() {
    let seeds = std::env::var("ONCE_SEEDS").map_or(10, |seeds| seeds.parse().unwrap());
    for saving in [Saving::Records, Saving::Snapshots, Saving::AtTurnEnd, Saving::InService] {
        println!("{saving:?}");
        let seen: BTreeSet<_> = (0..seeds).flat_map(|seed| check(seed, saving)).collect();
        assert!(
            [None, Some(0), Some(10), Some(13), Some(22)].iter().all(|code| seen.contains(code)),
            "{seen:?}"
        );
    }
}
