//! For a cause: a node with that bug, and a node with the same symptom from another bug, which must not get the sentence.

use messenger::kv::{Kv, Lin};
use messenger::workbench::Latency;
use messenger::workbench::workload::g_set::GSet;
use messenger::{HandlerFn, OrCode as _, handler_fn};

use super::*;

#[track_caller]
fn assert_no_why(results: &Results, word: &str) {
    assert_eq!(results.verdict, Verdict::Invalid, "{:?}", results.explain());
    assert!(!sentences(results).contains(word), "{}", sentences(results));
}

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
        assert_why(&results, &["with the definite error 11", "to lin-kv at ", "lin-kv responded cas_ok"]);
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
