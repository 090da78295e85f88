//! Blocking closures and other threads in a simulation.

use messenger::node::Config;
use messenger::workbench::workload::echo::Echo;
use messenger::workbench::workload::g_set::GSet;
use messenger::workbench::{Fault, Settings, Verdict, simulate};
use messenger::{Answer, Duration, HandlerFn, handler_fn};
use serde_json::json;

use crate::one_node::{OneNode as _, n1};

fn blocking_echo() -> HandlerFn {
    handler_fn(|request, cx| {
        let echo = request.string("echo")?.into_owned();
        cx.wait(request, async |node| {
            let work = || {
                assert!(echo != "panic", "in a closure");
                echo
            };
            Ok(Answer::new("echo_ok").field("echo", node.blocking(work).await?))
        })
    })
}

#[test]
fn closures_overtake_each_other_in_an_order_that_the_seed_repeats() {
    let order = |seed| {
        let mut cluster = n1(blocking_echo(), Config { seed, ..Config::default() });
        for id in 0..20 {
            cluster.receive("c1", json!({"type": "echo", "msg_id": id, "echo": id.to_string()}));
        }
        assert_eq!(cluster.said().len(), 0, "a closure takes time");
        cluster.pass_ms(10);
        cluster
            .bodies()
            .iter()
            .map(|body| body["echo"].as_str().unwrap().parse().unwrap())
            .collect::<Vec<u8>>()
    };
    assert_eq!((order(1).len(), order(1)), (20, order(1)));
    assert_ne!(order(1), order(2));
}

#[test]
fn a_panic_of_a_closure_continues_in_its_task() {
    let response = n1(blocking_echo(), Config::default()).ask("n1", json!({"type": "echo", "echo": "panic"}));
    assert_eq!(response["text"], "the task of the request panicked: in a closure");
}

#[test]
fn closures_count_for_the_limit_until_they_end() {
    let impatient = handler_fn(|request, cx| {
        cx.wait(request, async |node| match node.timeout(Duration::ZERO, node.blocking(|| ())).await {
            Ok(result) => result.map(|()| Answer::new("ended")),
            Err(_) => Ok(Answer::new("left")),
        })
    });
    let mut cluster = n1(impatient, Config { max_waiting: 2, ..Config::default() });
    let responses = [(); 3].map(|()| cluster.ask("n1", json!({"type": "work"})));
    assert_eq!(responses.each_ref().map(|response| &response["type"]), ["left", "left", "error"]);
    assert_eq!(responses[2]["text"], "2 blocking closures have not ended, which is the maximum");

    cluster.pass_ms(10);
    assert_eq!(cluster.ask("n1", json!({"type": "work"}))["type"], "left");
}

/// Stands for a node whose thread has not finished. Without `has_remote`, it drops each `Remote` unused.
fn waiting_node(has_remote: bool) -> HandlerFn {
    let mut kept = Vec::new();
    handler_fn(move |request, cx| {
        kept.push((cx.defer(request), Some(cx.remote()).filter(|_| has_remote)));
        Ok(())
    })
}

#[test]
fn missing_responses_of_a_node_with_a_thread_are_no_failure() {
    let results = simulate(&Echo, Settings::default(), || waiting_node(true)).unwrap();
    assert_eq!(results.verdict, Verdict::Unknown);
    assert!(results.explain()[0].contains("does not wait for other threads"), "{:?}", results.explain());

    assert_eq!(
        simulate(&Echo, Settings::default(), || waiting_node(false)).unwrap().verdict,
        Verdict::Invalid
    );
}

#[test]
fn a_thread_does_not_excuse_a_hang_after_its_node_was_killed() {
    let mut starts = 0;
    let node = || {
        starts += 1;
        if starts > 1 {
            return waiting_node(false);
        }
        let mut remote = None;
        handler_fn(move |request, cx| {
            remote.replace(cx.remote());
            cx.reply(request, "echo_ok").field("echo", request.string("echo")?).send()
        })
    };
    let planned_faults = vec!["kill n0 at 1s for 1s".parse().unwrap()];
    let results =
        simulate(&Echo, Settings { nodes: 1, planned_faults, ..Settings::default() }, node).unwrap();
    assert_eq!(results.verdict, Verdict::Invalid, "{:?}", results.explain());
    assert_eq!(results.silent.len(), 1);
}

#[test]
fn values_that_a_thread_has_not_sent_yet_are_not_lost() {
    let verdict = |(has_remote, faults): (bool, Vec<Fault>)| {
        let node = || {
            let (mut values, mut remote) = (Vec::new(), None);
            handler_fn(move |request, cx| {
                remote.replace(has_remote.then(|| cx.remote()));
                if request.kind() == "read" {
                    return cx.reply(request, "read_ok").field("value", &values).send();
                }
                values.push(request.integer("element")?);
                cx.reply(request, "add_ok").send()
            })
        };
        simulate(&GSet, Settings { nodes: 2, workers: 2, faults, ..Settings::default() }, node)
            .unwrap()
            .verdict
    };
    let tests = [(true, vec![]), (false, vec![]), (true, vec![Fault::Kill])];
    assert_eq!(tests.map(verdict), [Verdict::Unknown, Verdict::Invalid, Verdict::Invalid]);
}

#[test]
fn a_thread_does_not_excuse_a_wrong_response() {
    let wrong = || {
        handler_fn(|request, cx| {
            cx.remote().run(|_, _| ()).unwrap();
            cx.reply(request, "echo_ok").field("echo", "other").send()
        })
    };
    assert_eq!(simulate(&Echo, Settings::default(), wrong).unwrap().verdict, Verdict::Invalid);
}

#[test]
#[should_panic(expected = "a test cluster does not wait for other threads")]
fn a_test_cluster_names_the_thread() {
    n1(waiting_node(true), Config::default()).ask("n1", json!({"type": "work"}));
}
