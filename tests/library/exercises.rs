//! Solutions of the exercises in Rust, and their usual mistakes, in simulated tests.

use std::collections::BTreeMap;

use messenger::kv::{Kv, Lin};
use messenger::messages::txn::{Elements, Growth, List};
use messenger::messages::{broadcast, counter, echo, kafka, lin_kv, txn, unique_ids};
use messenger::nodes::raft::Raft;
use messenger::workbench::workload::broadcast::Broadcast;
use messenger::workbench::workload::counter::{GCounter, PnCounter};
use messenger::workbench::workload::echo::Echo;
use messenger::workbench::workload::kafka::Kafka;
use messenger::workbench::workload::lin_kv::LinKv;
use messenger::workbench::workload::list_append::ListAppend;
use messenger::workbench::workload::unique_ids::UniqueIds;
use messenger::workbench::{Fault, Latency, Settings, Verdict, simulate};
use messenger::{Answer, Context, Duration, ErrorCode, Handler, Request, RpcError, handler_fn};

#[test]
fn a_broadcast_without_retries_loses_values_in_a_partition() {
    let node = || {
        let mut known = Vec::new();
        handler_fn(move |request, cx| {
            let reply = match request.parse()? {
                broadcast::Request::Broadcast { message } => {
                    known.push(message);
                    cx.broadcast_with(&broadcast::Request::Gossip { messages: vec![message] })?;
                    broadcast::Reply::BroadcastOk
                }
                broadcast::Request::Gossip { messages } => {
                    known.extend(messages);
                    broadcast::Reply::GossipOk
                }
                broadcast::Request::Read => broadcast::Reply::ReadOk { messages: known.clone() },
                broadcast::Request::Topology { .. } => broadcast::Reply::TopologyOk,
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
fn a_counter_that_reads_and_writes_loses_additions() {
    let node = || {
        handler_fn(|request, cx| match request.parse()? {
            counter::Request::Add { delta } => cx.wait(request, async move |node| {
                let store = Kv::<Lin, _>::new(&node);
                let sum: i64 = store.read_or("sum", 0).await?;
                store.write("sum", sum + delta).await?;
                Ok(Answer::with(&counter::Reply::AddOk))
            }),
            counter::Request::Read => cx.wait(request, async move |node| {
                let value = Kv::<Lin, _>::new(&node).read_or("sum", 0).await?;
                Ok(Answer::with(&counter::Reply::ReadOk { value }))
            }),
        })
    };

    let latency = Latency::constant(Duration::from_millis(10));
    let settings = Settings { latency, rate: Some(50.0), ..Settings::default() };
    assert_eq!(simulate(&GCounter, settings, node).unwrap().verdict, Verdict::Invalid);
}

#[test]
fn an_echo_with_typed_messages_is_valid() {
    let node = || {
        handler_fn(|request, cx| {
            let echo::Request::Echo { echo } = request.parse()?;
            cx.reply_with(request, &echo::Reply::EchoOk { echo })
        })
    };

    let results = simulate(&Echo, Settings::default(), node).unwrap();
    assert_eq!(results.verdict, Verdict::Valid);
}

#[test]
fn logs_in_memory_are_valid_only_on_one_node() {
    let node = || {
        let mut logs: BTreeMap<String, Vec<i64>> = BTreeMap::new();
        let mut committed: BTreeMap<String, usize> = BTreeMap::new();
        handler_fn(move |request, cx| {
            let reply = match request.parse()? {
                kafka::Request::Send { key, msg } => {
                    let log = logs.entry(key.into_owned()).or_default();
                    log.push(msg);
                    kafka::Reply::SendOk { offset: log.len() - 1 }
                }
                kafka::Request::Poll { offsets } => {
                    let from = |(key, offset): (String, usize)| {
                        let messages = logs.get(&key)?.iter().copied().enumerate().skip(offset).take(100);
                        Some((key, messages.collect::<Vec<_>>()))
                    };
                    let found = offsets.into_iter().filter_map(from);
                    kafka::Reply::PollOk {
                        msgs: found.filter(|(_, messages)| !messages.is_empty()).collect(),
                    }
                }
                kafka::Request::CommitOffsets { offsets } => {
                    for (key, offset) in offsets {
                        let known = committed.entry(key).or_default();
                        *known = offset.max(*known);
                    }
                    kafka::Reply::CommitOffsetsOk
                }
                kafka::Request::ListCommittedOffsets { keys } => {
                    let of = |key: String| committed.get(&key).map(|&offset| (key, offset));
                    kafka::Reply::ListCommittedOffsetsOk {
                        offsets: keys.into_iter().filter_map(of).collect(),
                    }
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
fn one_copy_in_memory_is_linearizable_until_a_kill() {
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
                lin_kv::Request::Read { key } => {
                    lin_kv::Reply::ReadOk { value: *self.0.get(&key).ok_or_else(missing)? }
                }
                lin_kv::Request::Write { key, value } => {
                    self.0.insert(key, value);
                    lin_kv::Reply::WriteOk
                }
                lin_kv::Request::Cas { key, from, to } => {
                    let value = self.0.get_mut(&key).ok_or_else(missing)?;
                    if *value != from {
                        return Err(RpcError::precondition_failed(format!("expected {from}, found {value}")));
                    }
                    *value = to;
                    lin_kv::Reply::CasOk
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
fn raft_is_linearizable_under_kills_partitions_and_losses() {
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
fn transactions_that_read_and_write_lose_appends() {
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
            let txn::Request::Txn { mut txn } = request.parse::<txn::Request<List>>()?;
            cx.wait(request, async move |node| {
                let store = Kv::<Lin, _>::new(&node);
                let mut lists = store.read_or("lists", Lists::new()).await?;
                apply(&mut lists, &mut txn);
                store.write("lists", &lists).await?;
                Ok(Answer::with(&txn::Reply::TxnOk { txn }))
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
fn a_count_in_memory_repeats_ids_after_a_kill() {
    let node = || {
        let mut count = 0;
        handler_fn(move |request, cx| {
            let unique_ids::Request::Generate = request.parse()?;
            count += 1;
            let id = format!("{}-{count}", cx.id());
            cx.reply_with(request, &unique_ids::Reply::GenerateOk { id })
        })
    };

    let results = simulate(&UniqueIds, Settings::default(), node).unwrap();
    assert_eq!(results.verdict, Verdict::Valid);

    let kills = Settings { faults: vec![Fault::Kill], rate: Some(50.0), ..Settings::default() };
    let results = simulate(&UniqueIds, kills, node).unwrap();
    assert_eq!(results.verdict, Verdict::Invalid);
}

#[test]
fn a_counter_with_update_is_valid_under_faults() {
    let node = || {
        handler_fn(|request, cx| match request.parse()? {
            counter::Request::Add { delta } => cx.wait(request, async move |node| {
                Kv::<Lin, _>::new(&node).update("sum", 0, |sum: &i64| sum + delta).await?;
                Ok(Answer::with(&counter::Reply::AddOk))
            }),
            counter::Request::Read => cx.wait(request, async move |node| {
                let value = Kv::<Lin, _>::new(&node).read_or("sum", 0).await?;
                Ok(Answer::with(&counter::Reply::ReadOk { value }))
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
