//! For a cause: a node with that bug, and a node with the same symptom from another bug, which must not get the sentence.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use messenger::kv::{Kv, Lin, Lww};
use messenger::workbench::Latency;
use messenger::workbench::workload::g_set::GSet;
use messenger::workbench::workload::list_append::ListAppend;
use messenger::{HandlerFn, OrCode as _, handler_fn};

use super::*;
use crate::isolation::broken_nodes::write_skew;

fn test_one_node<H: Handler>(
    workload: &'static dyn Workload,
    faults: &[&str],
    node: impl Fn() -> H,
) -> Results {
    let latency = Latency::constant(Duration::from_millis(10));
    Results::of(&world_with(workload, Settings { nodes: 1, latency, ..settings(faults) }, |_| node()))
}

/// Writes the sum that it has in memory, and reads the service for each request. It ignores each tenth add.
#[derive(Default)]
struct Forgetful {
    adds: u64,
    sum: i64,
}

impl Handler for Forgetful {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let delta = request.integer("delta").ok();
        cx.wait(request, async move |node| {
            let kv = Kv::<Lin, Self>::new(&node);
            let stored: i64 = kv.read_or("sum", 0).await?;
            let Some(delta) = delta else { return Ok(Answer::new("read_ok").field("value", stored)) };
            let add = move |this: &mut Self, _: &mut Context<'_, Self>| {
                this.adds += 1;
                this.sum += if this.adds.is_multiple_of(10) { 0 } else { delta };
                this.sum
            };
            kv.write("sum", node.with(add).await).await?;
            Ok(Answer::new("add_ok"))
        })
    }
}

#[test]
fn a_lost_update_within_one_node() {
    assert_why(&test_one_node(&GCounter, &[], || Overwriting), &["a lost update: n0 read", "which n0 sent"]);
    assert_no_why(&test_one_node(&GCounter, &[], Forgetful::default), "lost update");
}

/// Keeps a set in lin-kv, without a lock. `keeps` selects the elements that it writes back.
fn rewriting_set(keeps: fn(i64) -> bool) -> HandlerFn {
    handler_fn(move |request, cx| {
        let element = request.integer("element").ok();
        cx.wait(request, async move |node| {
            let kv = Kv::<Lin, _>::new(&node);
            let mut set: Vec<i64> = kv.read_or("set", Vec::new()).await?;
            let Some(element) = element else { return Ok(Answer::new("read_ok").field("value", set)) };
            set.retain(|&other| keeps(other));
            kv.write("set", [set, vec![element]].concat()).await?;
            Ok(Answer::new("add_ok"))
        })
    })
}

#[test]
fn a_lost_update_of_a_set_differs_from_a_node_that_drops_what_it_has_read() {
    let unlocked = test_one_node(&GSet, &[], || rewriting_set(|_| true));
    assert_why(&unlocked, &["a lost update: n0 read key \"set\" of lin-kv", "which n0 had stored there"]);

    // One client has no concurrent requests.
    let one_client = Settings { nodes: 1, workers: 1, ..settings(&[]) };
    let dropping = world_with(&GSet, one_client.clone(), |_| rewriting_set(|element| element % 10 != 0));
    assert_no_why(&Results::of(&dropping), "lost update");

    let caching = |_| {
        let cache = Rc::new(RefCell::new(Vec::new()));
        handler_fn(move |request, cx| {
            let (cache, element) = (Rc::clone(&cache), request.integer("element").ok());
            cx.wait(request, async move |node| {
                let kv = Kv::<Lin, _>::new(&node);
                let Some(element) = element else {
                    return Ok(Answer::new("read_ok").field("value", cache.borrow().clone()));
                };
                if cache.borrow().is_empty() {
                    kv.read_or("set", Vec::<i64>::new()).await?;
                }
                let newest: Vec<_> = [element].into_iter().chain(cache.take()).take(5).collect();
                cache.replace(newest.clone());
                kv.write("set", newest).await?;
                Ok(Answer::new("add_ok"))
            })
        })
    };
    assert_no_why(&Results::of(&world_with(&GSet, one_client, caching)), "lost update");

    // The first operation stays open, because the response to its read is dropped.
    let two_clients = Settings { nodes: 1, workers: 2, ..settings(&["service 1 at 0s for 30ms"]) };
    assert_no_why(&Results::of(&world_with(&GSet, two_clients, caching)), "lost update");
}

#[test]
fn a_stale_read_of_a_set_is_no_lost_update() {
    let node = |_| {
        handler_fn(|request, cx| {
            let element = request.integer("element").ok();
            cx.wait(request, async move |node| {
                let kv = Kv::<Lww, _>::new(&node);
                let set: Vec<i64> = kv.read_or("set", Vec::new()).await?;
                let Some(element) = element else { return Ok(Answer::new("read_ok").field("value", set)) };
                kv.write("set", [set, vec![element]].concat()).await?;
                Ok(Answer::new("add_ok"))
            })
        })
    };
    let one_client = Settings { nodes: 1, workers: 1, ..settings(&[]) };
    assert_no_why(&Results::of(&world_with(&GSet, one_client, node)), "lost update");
}

#[test]
fn a_lost_update_of_a_list_is_found_under_another_name_of_its_key() {
    let node = || {
        handler_fn(|request, cx| {
            let txn = Data::from(request.required("txn")?);
            cx.wait(request, async move |node| {
                let (kv, mut done) = (Kv::<Lin, _>::new(&node), Vec::new());
                for op in txn.items() {
                    let [f, key, value] = [0, 1, 2].map(|place| op.item(place).unwrap().into_owned());
                    let name = format!("list-{key}");
                    let list: Vec<i64> = kv.read_or(name.as_str(), Vec::new()).await?;
                    if let Some(element) = value.as_int() {
                        kv.write(name.as_str(), [&list[..], &[element]].concat()).await?;
                    }
                    done.push(Data::list([
                        f,
                        key,
                        if value == Data::Null { Data::Ints(list) } else { value },
                    ]));
                }
                Ok(Answer::new("txn_ok").field("txn", Data::List(done)))
            })
        })
    };
    for seed in 0..10 {
        let latency = Latency::constant(Duration::from_millis(10));
        let settings = Settings { nodes: 1, latency, seed, max_txn_length: 1, ..settings(&[]) };
        assert_why(&Results::of(&world_with(&ListAppend, settings, |_| node())), &["read key \"list-"]);
    }
}

/// Keeps a sum in lin-kv. `refuses` turns the amount of an add and the result of its update into the response.
fn stored_sum(refuses: fn(i64, Result<i64, messenger::CallError>) -> Result<(), RpcError>) -> HandlerFn {
    handler_fn(move |request, cx| {
        let delta = request.integer("delta").ok();
        cx.wait(request, async move |node| {
            let kv = Kv::<Lin, _>::new(&node);
            let Some(delta) = delta else {
                return Ok(Answer::new("read_ok").field("value", kv.read_or("sum", 0_i64).await?));
            };
            refuses(delta, kv.update("sum", 0, |sum: &i64| sum + delta).await)?;
            Ok(Answer::new("add_ok"))
        })
    })
}

#[test]
fn a_definite_error_for_an_add_that_timed_out() {
    let after_a_timeout =
        || stored_sum(|_, result| result.map(drop).or_code(ErrorCode::TEMPORARILY_UNAVAILABLE));
    // With one client, each compare-and-set belongs to a known add.
    let one_client = Settings { nodes: 1, workers: 1, ..settings(&["service 0.3 at 1s for 8s"]) };
    let results = Results::of(&world_with(&GCounter, one_client, |_| after_a_timeout()));
    assert_why(&results, &["responded to add with the definite error 11", "lin-kv sent cas_ok"]);

    let after_a_success = || {
        stored_sum(|delta, result| {
            result?;
            if delta == 3 { Err(RpcError::temporarily_unavailable("")) } else { Ok(()) }
        })
    };
    assert_no_why(&test_one_node(&GCounter, &[], after_a_success), "had no response");
}

type Updated = Result<Vec<i64>, messenger::CallError>;

/// Keeps a set in lin-kv. `refuses` turns the result of an update into the response.
fn stored_set(refuses: fn(i64, Updated) -> Result<(), RpcError>) -> HandlerFn {
    handler_fn(move |request, cx| {
        let element = request.integer("element").ok();
        cx.wait(request, async move |node| {
            let kv = Kv::<Lin, _>::new(&node);
            let Some(element) = element else {
                return Ok(Answer::new("read_ok").field("value", kv.read_or("set", Vec::<i64>::new()).await?));
            };
            refuses(element, kv.update("set", Vec::new(), |set| [&set[..], &[element]].concat()).await)?;
            Ok(Answer::new("add_ok"))
        })
    })
}

#[test]
fn a_definite_error_for_a_write_that_timed_out() {
    let after_a_timeout =
        || stored_set(|_, result| result.map(drop).or_code(ErrorCode::TEMPORARILY_UNAVAILABLE));
    for fault in ["service 0.1 at 1s for 3s", "service 0.1 2s at 1s for 3s"] {
        let results = test_one_node(&GSet, &[fault], after_a_timeout);
        assert_why(&results, &["with the definite error 11", "to lin-kv at ", "lin-kv sent cas_ok"]);
    }

    let after_a_success = || {
        stored_set(|element, result| {
            result?;
            if element % 10 == 0 { Err(RpcError::temporarily_unavailable("")) } else { Ok(()) }
        })
    };
    assert_no_why(&test_one_node(&GSet, &[], after_a_success), "had no response");
}

/// n1 tells n2 of each request, and stops at its twentieth one.
#[test]
fn a_one_way_message_is_not_the_cause_of_a_deadlock() {
    let node = |place| {
        let mut requests = 0;
        handler_fn(move |request, cx| {
            requests += 1;
            if request.kind() == "tell" || (place == 1 && requests >= 20) {
                return Ok(());
            }
            if place == 1 {
                cx.message("n2", "tell").send()?;
            }
            cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send()
        })
    };
    let results = test(&Echo, &[], node);
    assert_why(&results, &["n1 received echo of c"]);
    assert_no_why(&results, "tell");
}

/// A read confirms the sum with a compare-and-set, which `seq-kv` can apply to an old state.
#[test]
fn a_compare_and_set_without_a_change_is_not_the_newest_write() {
    let node = |_| {
        handler_fn(|request, cx| {
            let delta = request.integer("delta").unwrap_or(0);
            let kind = format!("{}_ok", request.kind());
            cx.wait(request, async move |node| {
                let sum = Kv::<Seq, _>::new(&node).update("sum", 0, |sum: &i64| sum + delta).await?;
                Ok(if kind == "read_ok" {
                    Answer::new(&kind).field("value", sum)
                } else {
                    Answer::new(&kind)
                })
            })
        })
    };

    let mut named = 0;
    for seed in 0..40 {
        let short = Settings { seed, time_limit: Duration::from_secs(1), rate: Some(10.0), ..settings(&[]) };
        let world = world_with(&GCounter, short, node);
        let added: i64 = world.history().iter().filter_map(|add| add.operation.value.as_int()).sum();
        if let Some((_, rest)) = sentences(&Results::of(&world)).split_once("had stored ") {
            assert!(rest.starts_with(&format!("{added},")), "seed {seed}: {added} in {rest}");
            named += 1;
        }
    }
    assert!(named > 0);
}

/// Like [`SendOnce::ALL`], but n2 ignores some values that it receives, from the first one on.
fn ignoring(place: usize) -> SendOnce {
    SendOnce { drops: if place == 2 { |value| value % 2 == 0 } else { |_| false }, ..SendOnce::ALL }
}

#[test]
fn a_dropped_message_is_not_the_cause_if_a_retry_arrived() {
    assert_why(&test(&Broadcast, &[PARTITION], |_| SendOnce::ALL), &["dropped it; no later message to "]);

    // Each node repeats all its values, and n2 ignores those of the time of the partition.
    let repeating = |place| {
        let (mut values, mut ignored) = (BTreeSet::new(), BTreeSet::new());
        handler_fn(move |request, cx| match request.kind() {
            "add" => {
                values.insert(request.integer("element")?);
                cx.broadcast("copy").field("values", Vec::from_iter(values.clone())).send()?;
                cx.reply(request, "add_ok").send()
            }
            "copy" => {
                let copies = Data::from(request.required("values")?);
                let new: Vec<_> =
                    copies.as_ints().unwrap().iter().filter(|new| !values.contains(*new)).collect();
                if place == 2 && new.len() > 10 && ignored.is_empty() {
                    ignored.extend(new.iter().map(|&&value| value));
                }
                values.extend(new.into_iter().filter(|new| !ignored.contains(*new)));
                Ok(())
            }
            _ => cx.reply(request, "read_ok").field("value", Vec::from_iter(values.clone())).send(),
        })
    };
    let results = test(&GSet, &[PARTITION], repeating);
    assert_why(&results, &["n2 received "]);
    assert_no_why(&results, "dropped it");
}

#[test]
fn a_value_that_was_never_sent_differs_from_one_that_was_ignored() {
    let never_sent = test(&Broadcast, &[], |_| SendOnce { sends_to: |peer| peer != "n2", ..SendOnce::ALL });
    assert_why(&never_sent, &["no message to "]);
    assert_no_why(&never_sent, "n2 received ");

    let ignored = test(&Broadcast, &[], ignoring);
    assert_why(&ignored, &["n2 received ", " lacks it; no later message to n2 has this number"]);
    assert_no_why(&ignored, "no message to ");
}

#[test]
fn a_value_that_is_in_no_message_differs_from_encoded_values() {
    let node = |encode: fn(i64) -> i64| {
        move |_| {
            let mut values = Vec::new();
            handler_fn(move |request, cx| match request.kind() {
                "add" => {
                    let element = request.integer("element")?;
                    values.push(element);
                    if element % 10 != 7 {
                        cx.broadcast("copy").field("element", encode(element)).send()?;
                    }
                    cx.reply(request, "add_ok").send()
                }
                "copy" => {
                    values.push(encode(request.integer("element")?));
                    Ok(())
                }
                _ => cx.reply(request, "read_ok").field("value", &values).send(),
            })
        }
    };
    assert_why(&test(&GSet, &[], node(|value| value)), &["but no message between nodes has this number"]);
    assert_no_why(&test(&GSet, &[], node(|value| value ^ (1 << 40))), "has this number");
}

/// Go writes the unused fields of a struct as 0, so each heartbeat looks like a write of 0 to key 0.
#[test]
fn a_heartbeat_with_constant_fields_does_not_carry_a_value() {
    let node = |_| {
        let mut registers = BTreeMap::new();
        handler_fn(move |request, cx| {
            if request.kind() == "heartbeat" {
                return Ok(());
            }
            cx.broadcast("heartbeat").field("key", 0).field("value", 0).send()?;
            let key = request.integer("key")?;
            match (request.kind(), registers.get(&key)) {
                ("read", Some(value)) => cx.reply(request, "read_ok").field("value", value).send(),
                ("read", None) => Err(RpcError::new(ErrorCode::KEY_DOES_NOT_EXIST, "")),
                ("write", _) => {
                    registers.insert(key, request.integer("value")?);
                    cx.reply(request, "write_ok").send()
                }
                _ => Err(RpcError::temporarily_unavailable("")),
            }
        })
    };
    for seed in 0..30 {
        let settings = Settings { seed, time_limit: Duration::from_secs(2), ..settings(&[]) };
        assert_no_why(&Results::of(&world_with(&LinKv, settings, node)), "in the field");
    }
}

#[test]
fn a_kill_is_not_the_cause_if_the_value_was_missing_before_it_or_present_after_it() {
    let kill = ["kill n2 at 4s for 1ms"];
    assert_why(&test(&Broadcast, &kill, |_| SendOnce::ALL), &["was killed"]);

    // The nodes keep their values in a kill. `shows` selects the values of n2's response by their age.
    let durable = |shows: fn(i64, usize) -> bool| {
        let stored = Rc::new(RefCell::new(BTreeSet::new()));
        move |place| {
            let stored = Rc::clone(&stored);
            handler_fn(move |request, cx| {
                if request.kind() == "read" {
                    let newest_first = stored.borrow().clone().into_iter().rev().enumerate();
                    let values = newest_first.filter(|&(age, value)| place != 2 || shows(value, age));
                    let values: Vec<_> = values.map(|(_, value)| value).collect();
                    return cx.reply(request, "read_ok").field("value", values).send();
                }
                stored.borrow_mut().insert(request.integer("element")?);
                if request.kind() == "copy" {
                    return Ok(());
                }
                cx.broadcast("copy").field("element", request.integer("element")?).send()?;
                cx.reply(request, "add_ok").send()
            })
        }
    };
    assert_no_why(&test(&GSet, &kill, durable(|value, _| value % 2 == 1)), "was killed");
    assert_no_why(&test(&GSet, &kill, durable(|_, age| age < 150)), "was killed");
}

#[test]
fn an_old_sum_of_a_service_differs_from_an_ignored_add() {
    let run = |seed| Results::of(&world_with(&GCounter, Settings { seed, ..settings(&[]) }, |_| StaleSum));
    assert_why(
        &(0..10).map(run).find(|results| results.verdict == Verdict::Invalid).unwrap(),
        &["old value"],
    );

    // A write of a new value before each read makes the read fresh.
    let ignoring = |_| {
        let mut requests = 0;
        handler_fn(move |request, cx| {
            requests += 1;
            let delta = request.integer("delta").ok().map(|delta| if requests % 10 == 0 { 0 } else { delta });
            let unique = cx.rng().i64(..);
            cx.wait(request, async move |node| {
                let kv = Kv::<Seq, _>::new(&node);
                if let Some(delta) = delta {
                    kv.update("sum", 0, |sum: &i64| sum + delta).await?;
                    return Ok(Answer::new("add_ok"));
                }
                kv.write("barrier", unique).await?;
                Ok(Answer::new("read_ok").field("value", kv.read_or("sum", 0_i64).await?))
            })
        })
    };
    for seed in 0..5 {
        assert_no_why(
            &Results::of(&world_with(&GCounter, Settings { seed, ..settings(&[]) }, ignoring)),
            "old",
        );
    }
}

/// A counter that sends each add once with a number, and ignores duplicates. `count` returns what it adds for a copy.
fn numbered_adds(count: fn(i64) -> i64) -> impl FnMut(usize) -> HandlerFn {
    move |_| {
        let (mut sum, mut seen) = (0, BTreeSet::new());
        handler_fn(move |request, cx| match request.kind() {
            "add" => {
                let (delta, id) = (request.integer("delta")?, cx.rng().i64(100..));
                sum += delta;
                cx.broadcast("copy").field("id", id).field("delta", delta).send()?;
                cx.reply(request, "add_ok").send()
            }
            "copy" => {
                if seen.insert(request.integer("id")?) {
                    sum += count(request.integer("delta")?);
                }
                Ok(())
            }
            _ => cx.reply(request, "read_ok").field("value", sum).send(),
        })
    }
}

/// The journal does not show whether a node ignores a duplicate.
#[test]
fn a_sum_that_is_too_high_is_not_blamed_on_duplicates() {
    for duplicate in ["duplicate 0.5 at 2s for 4s", "duplicate 1 at 0s"] {
        assert_eq!(sentences(&test(&GCounter, &[duplicate], Copies::<i64>::new)), "");
        assert_no_why(&test(&GCounter, &[duplicate], numbered_adds(|delta| 2 * delta)), "duplicate");
    }
}

#[test]
fn adds_that_cannot_have_arrived_differ_from_ignored_adds() {
    let node = |place| Copies::<i64> { sends_to: |peer| peer != "n2", ..Copies::new(place) };
    assert_why(&test(&GCounter, &[], node), &["cannot have reached"]);
    assert_no_why(&test(&GCounter, &[], numbered_adds(|_| 0)), "cannot have reached");
}

#[test]
fn a_duplicated_request_differs_from_a_node_that_appends_twice() {
    let duplicated = test(&Kafka, &["duplicate 1 n1->n0 at 0s for 4s"], |_| Forwarding::default());
    assert_why(&duplicated, &["which arrived twice"]);

    // Only responses are duplicated.
    let twice = test(&Kafka, &["duplicate 1 n0->n1 at 0s for 4s"], |_| Forwarding {
        copies: 1,
        ..Forwarding::default()
    });
    assert_no_why(&twice, "twice");
}

#[test]
fn duplicates_after_the_wrong_result_are_no_possible_cause() {
    let late = ["duplicate 0.5 at 8s for 1s"];

    // The fourth id of each node repeats its third.
    let early_bug = telling_ids(|place, count| 1000 * place + if count == 4 { 3 } else { count });
    assert_no_why(&test(&UniqueIds, &late, early_bug), "duplicate");
}

#[test]
fn a_duplicate_long_before_a_failed_assertion_is_no_possible_cause() {
    let failing = |fails_at_duplicate: bool| {
        move |_| {
            let mut seen = BTreeSet::new();
            handler_fn(move |request, cx| {
                if request.kind() == "tell" {
                    let is_new = seen.insert(request.integer("id")?);
                    messenger::always!(if fails_at_duplicate { is_new } else { seen.len() < 200 }, "rule");
                    return Ok(());
                }
                let id = cx.rng().i64(..);
                cx.broadcast("tell").field("id", id).send()?;
                cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send()
            })
        }
    };
    let duplicate = ["duplicate 0.5 at 1s for 1s"];
    assert_why(&test(&Echo, &duplicate, failing(true)), &["just before"]);
    assert_no_why(&test(&Echo, &duplicate, failing(false)), "duplicate");
}

/// Returns the ids that `next` makes from the node's place and its number of requests. Tells the other nodes each id.
fn telling_ids(next: fn(usize, usize) -> usize) -> impl FnMut(usize) -> HandlerFn {
    move |place| {
        let mut requests = 0;
        handler_fn(move |request, cx| {
            if request.kind() == "tell" {
                return Ok(());
            }
            requests += 1;
            cx.broadcast("tell").field("id", next(place, requests)).send()?;
            cx.reply(request, "generate_ok").field("id", next(place, requests)).send()
        })
    }
}

#[test]
fn an_id_from_before_a_kill_differs_from_a_counter_that_wraps() {
    let kill = ["kill n1 at 4s for 1s"];
    let restarting = test(&UniqueIds, &kill, telling_ids(|place, count| 1000 * place + count));
    assert_why(&restarting, &["again after its restart"]);
    let wrapping = telling_ids(|place, count| 1000 * place + if place == 1 { count % 7 } else { count });
    assert_no_why(&test(&UniqueIds, &kill, wrapping), "restart");
}

#[test]
fn ids_of_nodes_without_messages_differ_from_ids_that_ignore_messages() {
    assert_why(&test(&UniqueIds, &[], Copies::<u64>::new), &["no message from n"]);
    assert_no_why(&test(&UniqueIds, &[], telling_ids(|_, count| count)), "no message from n");
}

#[test]
fn a_call_without_a_response_differs_from_a_deadlock_after_one() {
    let partition = ["partition n1|n2 at 3s for 2s"];
    assert_why(&test(&Echo, &partition, |place| Blocking { place, waits: false }), &["its last call, sync"]);

    // n1 survives the calls that the partition drops, and stops much later.
    let stopping = |place| {
        let mut requests = 0;
        handler_fn(move |request, cx| {
            requests += 1;
            match request.kind() {
                "sync" => return cx.reply(request, "sync_ok").send(),
                _ if place == 1 && requests > 110 => return Ok(()),
                _ if place == 1 => drop(cx.call("n2", "sync").then(|_, _, _| {})?),
                _ => {}
            }
            cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send()
        })
    };
    assert_no_why(&test(&Echo, &partition, stopping), "sync");
}

#[test]
fn transactions_that_overlap_differ_from_transactions_that_miss_earlier_ones() {
    assert_why(&Results::of(&write_skew()), &["overlapped and were both acknowledged"]);

    let isolated = |place| Copies::<Lists> { sends_to: |_| false, ..Copies::new(place) };
    assert_no_why(&test(&ListAppend, &[], isolated), "overlapped");
}
