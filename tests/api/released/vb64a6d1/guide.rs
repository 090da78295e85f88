//! The examples of the manual, as they were released.

#[test]
fn broadcast_1() {
    use messenger::messages::broadcast::{Reply, Request as Ask};
    use messenger::workbench::workload::broadcast::Broadcast;
    use messenger::workbench::{Fault, Settings, Verdict, simulate};
    use messenger::{Duration, handler_fn};

    let node = || {
        let mut known = Vec::new();
        handler_fn(move |request, cx| {
            let reply = match request.parse()? {
                Ask::Broadcast { message } => {
                    known.push(message);
                    cx.broadcast_with(&Ask::Gossip { messages: vec![message] })?;
                    Reply::BroadcastOk
                }
                Ask::Gossip { messages } => {
                    known.extend(messages);
                    Reply::GossipOk
                }
                Ask::Read => Reply::ReadOk { messages: known.clone() },
                Ask::Topology { .. } => Reply::TopologyOk,
            };
            cx.reply_with(request, &reply)
        })
    };

    let results = simulate(&Broadcast, Settings::default(), node).unwrap();
    assert_eq!(results.verdict, Verdict::Valid);

    let partitions = Settings {
        faults: vec![Fault::Partition],
        fault_interval: Duration::from_secs(2),
        rate: Some(20.0),
        ..Settings::default()
    };
    let results = simulate(&Broadcast, partitions, node).unwrap();
    assert_eq!(results.verdict, Verdict::Invalid);
    assert!(!results.why.is_empty());
}

#[test]
fn broadcast_2() {
    use std::collections::{BTreeMap, BTreeSet};
    use std::rc::Rc;

    use messenger::messages::broadcast::{Reply, Request as Ask};
    use messenger::workbench::{Fault, Settings, Verdict, simulate, workload};
    use messenger::{Context, Duration, Handler, Request, RpcError};

    /// The known values, each with the nodes that have acknowledged it.
    #[derive(Default)]
    struct Broadcast(BTreeMap<i64, BTreeSet<Rc<str>>>);

    impl Handler for Broadcast {
        fn on_init(&mut self, cx: &mut Context<'_, Self>) {
            cx.every(Duration::from_millis(100), |this, cx| {
                for peer in cx.peers() {
                    let missing = this.0.iter().filter(|(_, nodes)| !nodes.contains(&peer));
                    let messages: Vec<i64> = missing.map(|(message, _)| *message).collect();
                    if messages.is_empty() {
                        continue;
                    }
                    let call = cx.call_with(&peer, &Ask::Gossip { messages: messages.clone() });
                    let sent = call.then(move |this, outcome, _| {
                        for message in messages.iter().filter(|_| outcome.is_ok()) {
                            this.0.entry(*message).or_default().insert(peer.clone());
                        }
                    });
                    sent.expect("a peer can be called");
                }
            });
        }

        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            let (mut messages, reply) = match request.parse()? {
                Ask::Broadcast { message } => (vec![message], Reply::BroadcastOk),
                Ask::Gossip { messages } => (messages, Reply::GossipOk),
                Ask::Read => (vec![], Reply::ReadOk { messages: self.0.keys().copied().collect() }),
                Ask::Topology { .. } => (vec![], Reply::TopologyOk),
            };
            messages.retain(|message| !self.0.contains_key(message));
            self.0.extend(messages.into_iter().map(|message| (message, BTreeSet::new())));
            cx.reply_with(request, &reply)
        }
    }

    let faults = Settings {
        faults: vec![Fault::Partition, Fault::Loss, Fault::Duplicate],
        fault_interval: Duration::from_secs(2),
        rate: Some(20.0),
        ..Settings::default()
    };
    let results = simulate(&workload::broadcast::Broadcast, faults, Broadcast::default).unwrap();
    assert_eq!(results.verdict, Verdict::Valid, "{:?}", results.explain());
}

#[test]
fn counter_1() {
    use messenger::kv::{Kv, Lin};
    use messenger::messages::counter::{Reply, Request};
    use messenger::workbench::workload::counter::GCounter;
    use messenger::workbench::{Latency, Settings, Verdict, simulate};
    use messenger::{Answer, Duration, handler_fn};

    let node = || {
        handler_fn(|request, cx| match request.parse()? {
            Request::Add { delta } => cx.wait(request, async move |node| {
                let store = Kv::<Lin, _>::new(&node);
                let sum: i64 = store.read_or("sum", 0).await?;
                store.write("sum", sum + delta).await?;
                Ok(Answer::with(&Reply::AddOk))
            }),
            Request::Read => cx.wait(request, async move |node| {
                let value = Kv::<Lin, _>::new(&node).read_or("sum", 0).await?;
                Ok(Answer::with(&Reply::ReadOk { value }))
            }),
        })
    };

    let latency = Latency::constant(Duration::from_millis(10));
    let settings = Settings { latency, rate: Some(50.0), ..Settings::default() };
    assert_eq!(simulate(&GCounter, settings, node).unwrap().verdict, Verdict::Invalid);
}

#[test]
fn counter_2() {
    use messenger::kv::{Kv, Lin};
    use messenger::messages::counter::{Reply, Request};
    use messenger::workbench::workload::counter::GCounter;
    use messenger::workbench::{Latency, Settings, Verdict, simulate};
    use messenger::{Answer, Duration, handler_fn};

    let node = || {
        handler_fn(|request, cx| match request.parse()? {
            Request::Add { delta } => cx.wait(request, async move |node| {
                Kv::<Lin, _>::new(&node).update("sum", 0, |sum: &i64| sum + delta).await?;
                Ok(Answer::with(&Reply::AddOk))
            }),
            Request::Read => cx.wait(request, async move |node| {
                let value = Kv::<Lin, _>::new(&node).read_or("sum", 0).await?;
                Ok(Answer::with(&Reply::ReadOk { value }))
            }),
        })
    };

    let latency = Latency::constant(Duration::from_millis(10));
    let settings = Settings { latency, rate: Some(50.0), ..Settings::default() };
    let results = simulate(&GCounter, settings, node).unwrap();
    assert_eq!(results.verdict, Verdict::Valid, "{:?}", results.explain());
}

#[test]
fn echo_1() {
    use messenger::handler_fn;
    use messenger::messages::echo::{Reply, Request};
    use messenger::workbench::workload::echo::Echo;
    use messenger::workbench::{Settings, Verdict, simulate};

    let node = || {
        handler_fn(|request, cx| {
            let Request::Echo { echo } = request.parse()?;
            cx.reply_with(request, &Reply::EchoOk { echo })
        })
    };

    // Five nodes and five clients for ten seconds of virtual time: some milliseconds.
    let results = simulate(&Echo, Settings::default(), node).unwrap();
    assert_eq!(results.verdict, Verdict::Valid);
}

#[test]
fn kafka_1() {
    use std::collections::BTreeMap;

    use messenger::handler_fn;
    use messenger::messages::kafka::{Reply, Request};
    use messenger::workbench::workload::kafka::Kafka;
    use messenger::workbench::{Settings, Verdict, simulate};

    let node = || {
        let mut logs: BTreeMap<String, Vec<i64>> = BTreeMap::new();
        let mut committed: BTreeMap<String, usize> = BTreeMap::new();
        handler_fn(move |request, cx| {
            let reply = match request.parse()? {
                Request::Send { key, msg } => {
                    let log = logs.entry(key.into_owned()).or_default();
                    log.push(msg);
                    Reply::SendOk { offset: log.len() - 1 }
                }
                Request::Poll { offsets } => {
                    let from = |(key, offset): (String, usize)| {
                        let messages = logs.get(&key)?.iter().copied().enumerate().skip(offset).take(100);
                        Some((key, messages.collect::<Vec<_>>()))
                    };
                    let found = offsets.into_iter().filter_map(from);
                    Reply::PollOk { msgs: found.filter(|(_, messages)| !messages.is_empty()).collect() }
                }
                Request::CommitOffsets { offsets } => {
                    for (key, offset) in offsets {
                        let known = committed.entry(key).or_default();
                        *known = offset.max(*known);
                    }
                    Reply::CommitOffsetsOk
                }
                Request::ListCommittedOffsets { keys } => {
                    let of = |key: String| committed.get(&key).map(|&offset| (key, offset));
                    Reply::ListCommittedOffsetsOk { offsets: keys.into_iter().filter_map(of).collect() }
                }
            };
            cx.reply_with(request, &reply)
        })
    };

    let alone = Settings { nodes: 1, workers: 4, rate: Some(50.0), ..Settings::default() };
    assert_eq!(simulate(&Kafka, alone, node).unwrap().verdict, Verdict::Valid);

    let results = simulate(&Kafka, Settings { rate: Some(50.0), ..Settings::default() }, node).unwrap();
    assert_eq!(results.verdict, Verdict::Invalid);
    assert!(results.explain().iter().any(|line| line.contains("inconsistent-offsets")));
}

#[test]
fn kafka_2() {
    use std::collections::BTreeMap;

    use messenger::messages::kafka::{Reply, Request as Ask};
    use messenger::workbench::{Fault, Settings, Verdict, simulate, workload};
    use messenger::{Answer, Context, Handler, Request, RpcError};

    const LEADER: &str = "n0";

    #[derive(Default)]
    struct Kafka {
        logs: BTreeMap<String, Vec<i64>>,
        committed: BTreeMap<String, usize>,
    }

    impl Handler for Kafka {
        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            if cx.id() != LEADER {
                return cx.wait(request, |node| {
                    let call = node.call(LEADER, request.kind()).fields_of(request);
                    async move { Ok(Answer::forward(&call.await?.body())) }
                });
            }
            let reply = match request.parse()? {
                Ask::Send { key, msg } => {
                    let log = self.logs.entry(key.into_owned()).or_default();
                    log.push(msg);
                    Reply::SendOk { offset: log.len() - 1 }
                }
                Ask::Poll { offsets } => {
                    let from = |(key, offset): (String, usize)| {
                        let messages =
                            self.logs.get(&key)?.iter().copied().enumerate().skip(offset).take(100);
                        Some((key, messages.collect::<Vec<_>>()))
                    };
                    let found = offsets.into_iter().filter_map(from);
                    Reply::PollOk { msgs: found.filter(|(_, messages)| !messages.is_empty()).collect() }
                }
                Ask::CommitOffsets { offsets } => {
                    for (key, offset) in offsets {
                        let known = self.committed.entry(key).or_default();
                        *known = offset.max(*known);
                    }
                    Reply::CommitOffsetsOk
                }
                Ask::ListCommittedOffsets { keys } => {
                    let of = |key: String| self.committed.get(&key).map(|&offset| (key, offset));
                    Reply::ListCommittedOffsetsOk { offsets: keys.into_iter().filter_map(of).collect() }
                }
            };
            cx.reply_with(request, &reply)
        }
    }

    let partitions = Settings { faults: vec![Fault::Partition], rate: Some(50.0), ..Settings::default() };
    let results = simulate(&workload::kafka::Kafka, partitions, Kafka::default).unwrap();
    assert_eq!(results.verdict, Verdict::Valid, "{:?}", results.explain());
}

#[test]
fn raft_1() {
    use std::collections::BTreeMap;

    use messenger::messages::lin_kv::{Reply, Request as Ask};
    use messenger::workbench::workload::lin_kv::LinKv;
    use messenger::workbench::{Fault, Settings, Verdict, simulate};
    use messenger::{Answer, Context, Duration, ErrorCode, Handler, Request, RpcError};

    #[derive(Default)]
    struct OneCopy(BTreeMap<i64, i64>);

    impl Handler for OneCopy {
        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            if cx.id() != "n0" {
                return cx.wait(request, |node| {
                    let call = node.call("n0", request.kind()).fields_of(request);
                    async move { Ok(Answer::forward(&call.await?.body())) }
                });
            }
            let missing = || RpcError::new(ErrorCode::KEY_DOES_NOT_EXIST, "there is no such key");
            let reply = match request.parse()? {
                Ask::Read { key } => Reply::ReadOk { value: *self.0.get(&key).ok_or_else(missing)? },
                Ask::Write { key, value } => {
                    self.0.insert(key, value);
                    Reply::WriteOk
                }
                Ask::Cas { key, from, to } => {
                    let value = self.0.get_mut(&key).ok_or_else(missing)?;
                    if *value != from {
                        return Err(RpcError::precondition_failed(format!("expected {from}, found {value}")));
                    }
                    *value = to;
                    Reply::CasOk
                }
            };
            cx.reply_with(request, &reply)
        }
    }

    let quiet = Settings { rate: Some(50.0), ..Settings::default() };
    assert_eq!(simulate(&LinKv, quiet.clone(), OneCopy::default).unwrap().verdict, Verdict::Valid);

    let kills = Settings { faults: vec![Fault::Kill], fault_interval: Duration::from_secs(1), ..quiet };
    let results = simulate(&LinKv, kills, OneCopy::default).unwrap();
    assert_eq!(results.verdict, Verdict::Invalid);
}

#[test]
fn raft_2() {
    use messenger::Duration;
    use messenger::nodes::raft::Raft;
    use messenger::workbench::workload::lin_kv::LinKv;
    use messenger::workbench::{Fault, Settings, Verdict, simulate};

    let settings = Settings {
        nodes: 3,
        workers: 6,
        rate: Some(50.0),
        faults: vec![Fault::Kill, Fault::Partition, Fault::Loss],
        fault_interval: Duration::from_secs(2),
        time_limit: Duration::from_secs(20),
        ..Settings::default()
    };
    let results = simulate(&LinKv, settings, || Raft::new(Duration::from_millis(950))).unwrap();
    assert_eq!(results.verdict, Verdict::Valid, "{:?}", results.explain());
}

#[test]
fn raft_3() {
    use messenger::Duration;
    use messenger::nodes::raft::{Bug, Raft};
    use messenger::workbench::workload::lin_kv::LinKv;
    use messenger::workbench::{Fault, Latency, Settings, Verdict, simulate};

    let settings = |seed| Settings {
        nodes: 3,
        workers: 9,
        rate: Some(100.0),
        latency: Latency::constant(Duration::from_millis(10)),
        faults: vec![Fault::Partition, Fault::Pause],
        fault_interval: Duration::from_millis(500),
        time_limit: Duration::from_secs(20),
        seed,
        ..Settings::default()
    };
    let node = || Raft::new(Duration::from_millis(950)).with_bug(Bug::ReadsWhenDeposed);
    let found =
        (0..50).find(|&seed| simulate(&LinKv, settings(seed), node).unwrap().verdict == Verdict::Invalid);
    assert!(found.is_some());
}

#[test]
fn transactions_1() {
    use std::collections::BTreeMap;

    use messenger::kv::{Kv, Lin};
    use messenger::messages::txn::{Elements, Growth, List, Reply, Request};
    use messenger::workbench::workload::list_append::ListAppend;
    use messenger::workbench::{Latency, Settings, Verdict, simulate};
    use messenger::{Answer, Duration, handler_fn};

    type Lists = BTreeMap<u64, Vec<i64>>;

    /// Applies the operations and fills in the values of reads.
    fn apply(lists: &mut Lists, txn: &mut [List]) {
        for (what, key, value) in txn {
            let list = lists.entry(*key).or_default();
            match (*what, &*value) {
                (Growth::Append, Some(Elements::One(element))) => list.push(*element),
                _ => *value = Some(Elements::All(list.clone())),
            }
        }
    }

    let node = || {
        handler_fn(|request, cx| {
            let Request::Txn { mut txn } = request.parse::<Request<List>>()?;
            cx.wait(request, async move |node| {
                let store = Kv::<Lin, _>::new(&node);
                let mut lists = store.read_or("lists", Lists::new()).await?;
                apply(&mut lists, &mut txn);
                store.write("lists", &lists).await?;
                Ok(Answer::with(&Reply::TxnOk { txn }))
            })
        })
    };

    let settings = Settings {
        latency: Latency::constant(Duration::from_millis(10)),
        rate: Some(50.0),
        ..Settings::default()
    };
    let results = simulate(&ListAppend, settings, node).unwrap();
    assert_eq!(results.verdict, Verdict::Invalid);
    assert!(results.explain().iter().any(|line| line.contains("lost")));
}

#[test]
fn transactions_2() {
    use std::collections::BTreeMap;

    use messenger::kv::{Kv, Lin};
    use messenger::messages::txn::{Elements, Growth, List, Reply, Request};
    use messenger::workbench::workload::list_append::ListAppend;
    use messenger::workbench::{Fault, Latency, Settings, Verdict, simulate};
    use messenger::{Answer, Duration, handler_fn};

    type Lists = BTreeMap<u64, Vec<i64>>;

    /// Applies the operations and fills in the values of reads.
    fn apply(lists: &mut Lists, txn: &mut [List]) {
        for (what, key, value) in txn {
            let list = lists.entry(*key).or_default();
            match (*what, &*value) {
                (Growth::Append, Some(Elements::One(element))) => list.push(*element),
                _ => *value = Some(Elements::All(list.clone())),
            }
        }
    }

    let node = || {
        handler_fn(|request, cx| {
            let Request::Txn { txn } = request.parse::<Request<List>>()?;
            cx.wait(request, async move |node| {
                let mut done = txn.clone();
                let store = Kv::<Lin, _>::new(&node);
                let update = store.update("lists", Lists::new(), |lists| {
                    let mut lists = lists.clone();
                    done = txn.clone();
                    apply(&mut lists, &mut done);
                    lists
                });
                update.await?;
                Ok(Answer::with(&Reply::TxnOk { txn: done }))
            })
        })
    };

    let settings = Settings {
        latency: Latency::constant(Duration::from_millis(10)),
        faults: vec![Fault::Partition],
        rate: Some(50.0),
        ..Settings::default()
    };
    let results = simulate(&ListAppend, settings, node).unwrap();
    assert_eq!(results.verdict, Verdict::Valid, "{:?}", results.explain());
}

#[test]
fn transactions_3() {
    use std::collections::HashMap;

    use messenger::messages::txn::{Access, Register, Reply, Request as Ask};
    use messenger::workbench::checker::models::Model;
    use messenger::workbench::checker::stats::Availability;
    use messenger::workbench::settings::TxnOptions;
    use messenger::workbench::workload::rw_register::RwRegister;
    use messenger::workbench::{Fault, Settings, Verdict, simulate};
    use messenger::{Context, Duration, Handler, Request, RpcError};
    use serde::{Deserialize, Serialize};

    type Stamp = (u64, String);

    /// A message between nodes.
    #[derive(Deserialize, Serialize)]
    #[serde(rename_all = "snake_case")]
    enum Replicate {
        Writes { stamp: Stamp, writes: Vec<(u64, i64)> },
    }

    #[derive(Default)]
    struct Registers {
        time: u64,
        values: HashMap<u64, (Stamp, i64)>,
    }

    impl Registers {
        fn write(&mut self, stamp: &Stamp, writes: &[(u64, i64)]) {
            self.time = self.time.max(stamp.0);
            for &(key, value) in writes {
                // `<=`: of two writes to a key in one transaction the last one counts.
                if self.values.get(&key).is_none_or(|(known, _)| known <= stamp) {
                    self.values.insert(key, (stamp.clone(), value));
                }
            }
        }
    }

    impl Handler for Registers {
        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            if request.kind() == "writes" {
                let Replicate::Writes { stamp, writes } = request.parse()?;
                self.write(&stamp, &writes);
                return Ok(());
            }
            let Ask::Txn { mut txn } = request.parse::<Ask<Register>>()?;
            let mut writes: Vec<(u64, i64)> = Vec::new();
            for (access, key, value) in &mut txn {
                match (*access, *value) {
                    (Access::Write, Some(new)) => writes.push((*key, new)),
                    _ => {
                        // A transaction reads its own writes.
                        let own = writes.iter().rev().find(|(written, _)| written == key);
                        let known = self.values.get(key).map(|(_, value)| *value);
                        *value = own.map(|(_, value)| *value).or(known);
                    }
                }
            }
            if !writes.is_empty() {
                let stamp = (self.time + 1, cx.id().to_owned());
                self.write(&stamp, &writes);
                cx.broadcast_with(&Replicate::Writes { stamp, writes })?;
            }
            cx.reply_with(request, &Reply::TxnOk { txn })
        }
    }

    let settings = |model| Settings {
        nodes: 2,
        workers: 4,
        rate: Some(100.0),
        faults: vec![Fault::Partition],
        fault_interval: Duration::from_secs(2),
        availability: Availability::Total,
        transactions: TxnOptions { models: vec![model], ..TxnOptions::default() },
        ..Settings::default()
    };
    let results = simulate(&RwRegister, settings(Model::ReadCommitted), Registers::default).unwrap();
    assert_eq!(results.verdict, Verdict::Valid, "{:?}", results.explain());

    // An isolated node cannot provide a stronger model.
    let results = simulate(&RwRegister, settings(Model::StrictSerializable), Registers::default).unwrap();
    assert_eq!(results.verdict, Verdict::Invalid);
}

#[test]
fn unique_ids_1() {
    use messenger::handler_fn;
    use messenger::messages::unique_ids::{Reply, Request};
    use messenger::workbench::workload::unique_ids::UniqueIds;
    use messenger::workbench::{Fault, Settings, Verdict, simulate};

    let node = || {
        let mut count = 0;
        handler_fn(move |request, cx| {
            let Request::Generate = request.parse()?;
            count += 1;
            let id = format!("{}-{count}", cx.id());
            cx.reply_with(request, &Reply::GenerateOk { id })
        })
    };

    let results = simulate(&UniqueIds, Settings::default(), node).unwrap();
    assert_eq!(results.verdict, Verdict::Valid);

    let kills = Settings { faults: vec![Fault::Kill], rate: Some(50.0), ..Settings::default() };
    let results = simulate(&UniqueIds, kills, node).unwrap();
    assert_eq!(results.verdict, Verdict::Invalid);
}

#[test]
fn unique_ids_2() {
    use messenger::handler_fn;
    use messenger::messages::unique_ids::{Reply, Request};
    use messenger::workbench::workload::unique_ids::UniqueIds;
    use messenger::workbench::{Fault, Settings, Verdict, simulate};

    let node = || {
        let (mut start, mut count) = (None, 0);
        handler_fn(move |request, cx| {
            let Request::Generate = request.parse()?;
            let start = *start.get_or_insert_with(|| cx.rng().u64(..));
            count += 1;
            let id = format!("{start:x}-{count}");
            cx.reply_with(request, &Reply::GenerateOk { id })
        })
    };

    let kills = Settings { faults: vec![Fault::Kill], rate: Some(50.0), ..Settings::default() };
    let results = simulate(&UniqueIds, kills, node).unwrap();
    assert_eq!(results.verdict, Verdict::Valid, "{:?}", results.explain());
}

#[test]
fn explore_1() {
    let (applied, committed, votes) = (1, 2, 3);
    messenger::always!(
        applied <= committed,
        "no entry is applied before it is committed",
        applied,
        committed
    );
    messenger::sometimes!(votes == 2, "an election is won by one vote");
}

#[test]
fn library_1() {
    use std::collections::HashMap;

    use messenger::workbench::workload::lin_kv::LinKv;
    use messenger::workbench::{Settings, Verdict, simulate};
    use messenger::{Context, ErrorCode, Handler, Request, RpcError};
    use serde::{Deserialize, Serialize};

    #[derive(Deserialize)]
    #[serde(rename_all = "snake_case")]
    enum Ask {
        Read { key: u64 },
        Write { key: u64, value: i64 },
        Cas { key: u64, from: i64, to: i64 },
    }

    #[derive(Serialize)]
    #[serde(rename_all = "snake_case")]
    enum Tell {
        ReadOk { value: i64 },
        WriteOk,
        CasOk,
    }

    #[derive(Default)]
    struct Store(HashMap<u64, i64>);

    impl Handler for Store {
        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            let missing = || RpcError::new(ErrorCode::KEY_DOES_NOT_EXIST, "there is no such key");
            let answer = match request.parse()? {
                Ask::Read { key } => Tell::ReadOk { value: *self.0.get(&key).ok_or_else(missing)? },
                Ask::Write { key, value } => {
                    self.0.insert(key, value);
                    Tell::WriteOk
                }
                Ask::Cas { key, from, to } => match self.0.get_mut(&key).ok_or_else(missing)? {
                    value if *value == from => {
                        *value = to;
                        Tell::CasOk
                    }
                    _ => return Err(RpcError::precondition_failed("the value is another one")),
                },
            };
            cx.reply_with(request, &answer)
        }
    }

    let alone = Settings { nodes: 1, workers: 5, rate: Some(50.0), ..Settings::default() };
    assert_eq!(simulate(&LinKv, alone, Store::default).unwrap().verdict, Verdict::Valid);
}

mod library_2 {
    use messenger::{Answer, Context, Duration, Handler, Policy, Request, RpcError};

    #[derive(Default)]
    struct ThreeWays {
        answered: u64,
    }

    impl Handler for ThreeWays {
        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            match request.kind() {
                // Straight code that waits. The node handles other messages meanwhile. Its result is the response.
                "ask" => cx.wait(request, async |node| {
                    let policy = Policy::repeat(3, Duration::from_millis(500));
                    let reply = node.call("n2", "read").field("key", "x").policy(policy).await?;
                    node.with(|this: &mut Self, _| this.answered += 1).await;
                    Ok(Answer::new("ask_ok").field("value", reply.body().required("value")?))
                }),
                // A callback with access to the handler's state and the node.
                "ask_back" => {
                    let later = cx.defer(request);
                    cx.call("n2", "read").field("key", "x").then(move |this, outcome, cx| match outcome {
                        Ok(reply) => {
                            this.answered += 1;
                            let value = reply.body.get("value");
                            cx.answer(later, "ask_back_ok")
                                .field("value", value)
                                .send()
                                .expect("is well formed");
                        }
                        Err(error) => cx.answer_error(later, &error.into()),
                    })?;
                    Ok(())
                }
                // A call whose response is ignored.
                "tell" => {
                    cx.call("n2", "write")
                        .field("key", "x")
                        .field("value", request.required("value")?)
                        .forget()?;
                    cx.reply(request, "tell_ok").send()
                }
                kind => Err(RpcError::not_supported(kind)),
            }
        }
    }

    fn main() -> std::io::Result<()> {
        messenger::run(ThreeWays::default())
    }
}

#[test]
fn library_3() {
    use messenger::workbench::workload::echo::Echo;
    use messenger::workbench::{Settings, Verdict, simulate};
    use messenger::{Context, Duration, Handler, Request, RpcError};

    #[derive(Default)]
    struct Clock {
        ticks: u64,
        tocks: u64,
    }

    impl Handler for Clock {
        fn on_init(&mut self, cx: &mut Context<'_, Self>) {
            cx.every(Duration::from_secs(1), |this, _| this.ticks += 1);
            let started = cx.spawn(async |node| {
                loop {
                    node.sleep(Duration::from_secs(1)).await;
                    node.with(|this: &mut Self, _| this.tocks += 1).await;
                }
            });
            started.expect("no other task waits");
        }

        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            let seconds = cx.now().as_micros() / 1_000_000;
            assert!(self.ticks.abs_diff(seconds) <= 1 && self.tocks.abs_diff(seconds) <= 1);
            cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send()
        }
    }

    let results = simulate(&Echo, Settings::default(), Clock::default).unwrap();
    assert_eq!(results.verdict, Verdict::Valid, "{:?}", results.explain());
}

#[test]
fn library_4() {
    use std::collections::BTreeMap;

    use messenger::messages::counter::{Reply, Request as Ask};
    use messenger::store::BadRecord;
    use messenger::workbench::workload::counter::GCounter;
    use messenger::workbench::{Fault, Settings, Verdict, simulate};
    use messenger::{Context, Duration, Handler, Request, RpcError};

    #[derive(Default)]
    struct Counter {
        /// The sum of this node's additions.
        own: i64,
        /// The last known sum of each other node.
        others: BTreeMap<String, i64>,
        records: u64,
    }

    impl Handler for Counter {
        fn on_init(&mut self, cx: &mut Context<'_, Self>) {
            cx.every(Duration::from_millis(200), |this, cx| {
                cx.broadcast("sum").field("sum", this.own).send().expect("the message is valid");
            });
        }

        fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
            if request.kind() == "sum" {
                let known = self.others.entry(request.src().to_owned()).or_default();
                *known = request.integer("sum")?.max(*known);
                return Ok(());
            }
            match request.parse()? {
                Ask::Add { delta } => {
                    self.own += delta;
                    self.records += 1;
                    // A snapshot replaces all records before it.
                    if self.records.is_multiple_of(100) {
                        cx.snapshot(&self.own.to_string());
                    } else {
                        cx.persist(&self.own.to_string());
                    }
                    cx.reply_with(request, &Reply::AddOk)
                }
                Ask::Read => {
                    let value = self.own + self.others.values().sum::<i64>();
                    cx.reply_with(request, &Reply::ReadOk { value })
                }
            }
        }

        fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
            let text = String::from_utf8_lossy(record);
            self.own = text.parse().map_err(|error| BadRecord(format!("{text:?}: {error}")))?;
            Ok(())
        }
    }

    let kills = Settings {
        faults: vec![Fault::Kill],
        fault_interval: Duration::from_secs(1),
        rate: Some(50.0),
        ..Settings::default()
    };
    let results = simulate(&GCounter, kills, Counter::default).unwrap();
    assert_eq!(results.verdict, Verdict::Valid, "{:?}", results.explain());
}

mod library_5 {
    use clap::Parser;
    use messenger::args::NodeArgs;
    use messenger::{RpcError, handler_fn};

    #[derive(Parser)]
    struct Cli {
        /// Number of neighbours to send to
        #[arg(long, default_value_t = 2)]
        fanout: usize,
        #[command(flatten)]
        node: NodeArgs,
    }

    fn main() -> std::io::Result<()> {
        let Cli { fanout, node } = Cli::parse();
        let handler = handler_fn(move |request, cx| match request.kind() {
            "fanout" => cx.reply(request, "fanout_ok").field("fanout", fanout).send(),
            kind => Err(RpcError::not_supported(kind)),
        });
        messenger::run_with(handler, node.config(), &node.options())
    }
}

#[test]
fn simulate_1() {
    use messenger::workbench::test_cluster::{TestCluster, json};
    use messenger::{Answer, Duration, RpcError, handler_fn};

    // Forwards a request to n2.
    let relay = handler_fn(|request, cx| match request.kind() {
        "relay" => cx.wait(request, async |node| {
            let reply = node.call("n2", "read").await?;
            Ok(Answer::new("relay_ok").field("value", reply.body().integer("value")?))
        }),
        kind => Err(RpcError::not_supported(kind)),
    });

    let mut cluster = TestCluster::of(["n1", "n2"]);
    cluster.start("n1", relay);
    cluster.tell("c1", "n1", json!({"type": "relay", "msg_id": 7}));

    // n2 is not running, so the test receives the call and responds as n2.
    let call = cluster.next(Duration::ZERO).expect("a call");
    assert_eq!((call.dest.as_str(), &call.body["type"]), ("n2", &json!("read")));
    cluster.pass(Duration::from_millis(300));
    cluster.reply(&call, json!({"type": "read_ok", "value": 5}));
    let answer = cluster.next(Duration::ZERO).expect("an answer");
    assert_eq!((answer.at.as_micros(), &answer.body["value"]), (300_000, &json!(5)));

    // Without a response the call times out after a second. `ask` waits for the result.
    assert_eq!(cluster.ask("n1", json!({"type": "relay"}))["code"], 0);
}

#[test]
fn simulate_2() {
    use messenger::kv::{Kv, Lin};
    use messenger::messages::counter::{Reply, Request};
    use messenger::workbench::workload::counter::PnCounter;
    use messenger::workbench::{Fault, Latency, Settings, Verdict, simulate};
    use messenger::{Answer, Duration, handler_fn};

    let node = || {
        handler_fn(|request, cx| match request.parse()? {
            Request::Add { delta } => cx.wait(request, async move |node| {
                Kv::<Lin, _>::new(&node).update("sum", 0, |sum: &i64| sum + delta).await?;
                Ok(Answer::with(&Reply::AddOk))
            }),
            Request::Read => cx.wait(request, async move |node| {
                let value = Kv::<Lin, _>::new(&node).read_or("sum", 0).await?;
                Ok(Answer::with(&Reply::ReadOk { value }))
            }),
        })
    };

    for seed in 0..20 {
        let settings = Settings {
            nodes: 3,
            latency: Latency::constant(Duration::from_millis(seed % 30)),
            faults: vec![Fault::Partition, Fault::Kill, Fault::Pause],
            fault_interval: Duration::from_secs(1),
            seed,
            ..Settings::default()
        };
        let results = simulate(&PnCounter, settings, node).unwrap();
        assert_eq!(results.verdict, Verdict::Valid, "seed {seed}: {:?}", results.explain());
    }
}

mod start_1 {
    use messenger::handler_fn;
    use messenger::messages::echo::{Reply, Request};

    fn main() -> std::io::Result<()> {
        messenger::run(handler_fn(|request, cx| {
            let Request::Echo { echo } = request.parse()?;
            cx.reply_with(request, &Reply::EchoOk { echo })
        }))
    }
}
