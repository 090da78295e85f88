//! After a possible effect of a request, `?` gives its client no definite code.

use futures_util::future::{try_join, try_join_all};
use messenger::kv::{Kv, Lin, Service, timestamp};
use messenger::node::Config;
use messenger::workbench::TestCluster;
use messenger::{
    Answer, CallError, Context, Duration, ErrorCode, Handle, Handler, OrCode as _, Policy, Request, Result,
    RpcError,
};
use serde_json::json;

use crate::one_node::{OneNode as _, n1};

const MOMENT: Duration = Duration::from_millis(10);

struct Own;

impl Service for Own {
    const NAME: &'static str = "n2";
}

/// Takes the step that the type of a request names. Then it reads a missing key.
struct Steps;

impl Handler for Steps {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result {
        let step = request.kind().to_owned();
        match &*step {
            "message in the handler" => cx.message("n2", "write").send()?,
            "record in the handler" => cx.persist_with(&1)?,
            "forgotten call" => cx.call("n2", "write").forget()?,
            "refused forgotten call" => cx.call("n2", "refuse").forget()?,
            "task of the handler" => cx.spawn(write)?,
            "timer" => _ = cx.after(MOMENT / 2, |_, cx| cx.broadcast("write").send().unwrap()),
            "pending timer" => _ = cx.after(Duration::from_millis(100), |_, _| {}),
            "periodic timer" => _ = cx.every(MOMENT / 2, |_, _| {}),
            "ended timer" => _ = cx.after(MOMENT / 2, |_, _| {}),
            "cancelled timer" => {
                let timer = cx.after(Duration::from_millis(100), |_, _| {});
                cx.cancel(timer);
            }
            "unsent call after a message" => {
                cx.message("n2", "write").send()?;
                cx.call("n9", "write").forget()?;
            }
            "unsent call after a spawn" => {
                cx.spawn(write)?;
                cx.call("n9", "write").forget()?;
            }
            "response of a task" => {
                let later = cx.defer(request);
                return cx.spawn(async |node| {
                    let error = read_missing(&node).await.unwrap_err().into();
                    node.with(move |_, cx| cx.answer_error(later, &error)).await;
                    Ok(())
                });
            }
            "callback beside a timer" => {
                cx.after(Duration::from_millis(100), |_, _| {});
                return call_twice("read", request, cx);
            }
            "callback after a read" => return call_twice("read", request, cx),
            "callback after a write" => return call_twice("write", request, cx),
            _ => {}
        }
        cx.wait(request, async move |node| {
            node.sleep(MOMENT).await;
            take_step(&step, &node).await?;
            Ok(Answer::new("done").field("value", read_missing(&node).await?))
        })
    }

    fn on_turn_end(&mut self, cx: &mut Context<'_, Self>) {
        cx.message("n3", "unrelated").send().unwrap();
    }
}

fn call_twice(first: &str, request: &Request<'_>, cx: &mut Context<'_, Steps>) -> Result {
    let later = cx.defer(request);
    Ok(cx.call("lin-kv", first).then(|_, _, cx| {
        let second = cx.call("n2", "refuse");
        second.then(|_, outcome, cx| cx.answer_error(later, &outcome.unwrap_err().into())).unwrap();
    })?)
}

async fn write(node: Handle<Steps>) -> Result {
    Ok(Kv::<Lin, _>::new(&node).write("key", 1).await?)
}

async fn read_missing(node: &Handle<Steps>) -> Result<i64, CallError> {
    Kv::<Lin, _>::new(node).read("missing").await
}

async fn take_step(step: &str, node: &Handle<Steps>) -> Result {
    let kv = Kv::<Lin, _>::new(node);
    if step.ends_with("after a write") {
        kv.write("key", 1).await?;
    }
    match step.trim_end_matches(" after a write") {
        "read" => _ = kv.read::<i64>("key").await?,
        "typed read" => _ = node.call_with("lin-kv", &json!({"key": 1, "type": "read"})).await?,
        "read of a peer" => _ = node.call("n2", "read").await?,
        "timestamp" => _ = timestamp(node).await?,
        "cas" => kv.cas("key", 1, 2).await?,
        "refused cas" => kv.cas("other", 1, 2).await?,
        "cas of a missing key" => kv.cas("missing", 1, 2).await?,
        "refused cas_or_create" => kv.cas_or_create("other", 1, 2).await?,
        "refused try_cas" => _ = kv.try_cas("other", 1, 2).await?,
        "quorum" => _ = node.quorum("write").await?,
        "refused quorum" => _ = node.quorum("refuse").needs(1).await?,
        "unsent call" => _ = node.call("n9", "write").await?,
        "timeout" => _ = node.call("n2", "ignore").await,
        "cancelled call" => _ = node.timeout(MOMENT, node.call("n2", "ignore")).await,
        "pending call" => {
            _ = try_join_all(["ignore", "refuse"].map(|kind| node.call("n2", kind).into_future())).await?;
        }
        "queued call" => {
            let fail = async { Err::<(), _>(CallError::Unsent(RpcError::malformed("wrong"))) };
            try_join(kv.write("key", 1), fail).await?;
        }
        "retried read" => {
            let call = node.call("n2", "refuse the retry").policy(Policy::repeat(2, MOMENT));
            call.await.map_err(CallError::of_read)?;
        }
        "message in a closure" => node.with(|_, cx| cx.broadcast("write").send()).await?,
        "record in a closure" => node.with(|_, cx| cx.snapshot_with(&1)).await?,
        "task of a task" => node.spawn(write)?,
        "sleeping task" => node.spawn(async |node| {
            node.sleep(MOMENT * 10).await;
            write(node).await
        })?,
        "ended task" => node.spawn(async |_| Ok(()))?,
        "queued task" => {
            node.spawn(write)?;
            return Err(CallError::Unsent(RpcError::malformed("wrong")).into());
        }
        "read of an own service" => _ = Kv::<Own, _>::new(node).read::<i64>("key").await?,
        "wrong field" => _ = node.call("lin-kv", "read").await?.body().integer("none")?,
        "default" => {
            assert_eq!(kv.read_or("missing", 7).await?, 7);
            assert_eq!(RpcError::from(read_missing(node).await.unwrap_err()).code, ErrorCode(20));
        }
        "or_code" => _ = read_missing(node).await.or_code(ErrorCode(20))?,
        "new error" => {
            _ = read_missing(node).await.map_err(|error| RpcError::new(error.code(), "missing"))?;
        }
        "changed code" => {
            let mut error = RpcError::from(read_missing(node).await.unwrap_err());
            error.code = ErrorCode::ABORT;
            return Err(error);
        }
        _ => {}
    }
    Ok(())
}

/// Plays the peers and services for 2 s. Returns the `in_reply_to` and the code of each response to the client.
fn play(cluster: &mut TestCluster) -> Vec<(u64, i64)> {
    let (mut responses, mut is_retry) = (Vec::new(), false);
    let refusal = |code: i64| json!({"type": "error", "code": code});
    for _ in 0..400 {
        for message in cluster.take() {
            let body = &message.body;
            let reply = match (body["type"].as_str().unwrap(), body["key"].as_str()) {
                _ if message.dest == "c1" => {
                    responses.push((body["in_reply_to"].as_u64().unwrap(), body["code"].as_i64().unwrap()));
                    continue;
                }
                ("refuse the retry", _) if std::mem::replace(&mut is_retry, true) => refusal(22),
                ("ignore" | "unrelated" | "refuse the retry", _) => continue,
                ("refuse", _) | (_, Some("other")) => refusal(22),
                (_, Some("missing")) => refusal(20),
                _ => json!({"type": "ok", "value": 1, "ts": 1}),
            };
            cluster.reply(&message, reply);
        }
        cluster.pass_ms(5);
    }
    responses
}

fn assert_codes(expected: &[(&str, i64)]) {
    for &(step, code) in expected {
        let mut cluster = n1(Steps, Config::default());
        cluster.receive("c1", json!({"type": step, "msg_id": 1}));
        assert_eq!(play(&mut cluster), [(1, code)], "{step}");
    }
}

#[test]
fn a_refused_cas_is_an_error() {
    assert_codes(&[("refused cas", 22), ("cas of a missing key", 20), ("refused cas_or_create", 22)]);
}

#[test]
fn each_possible_effect_makes_a_later_error_indeterminate() {
    let steps = [
        "read after a write",
        "read of a peer",
        "cas",
        "refused cas after a write",
        "quorum",
        "refused quorum after a write",
        "unsent call after a write",
        "unsent call after a message",
        "timeout",
        "cancelled call",
        "pending call",
        "queued call",
        "retried read after a write",
        "wrong field after a write",
        "default after a write",
        "message in the handler",
        "message in a closure",
        "record in the handler",
        "record in a closure",
        "forgotten call",
        "task of the handler",
        "task of a task",
        "sleeping task",
        "queued task",
        "unsent call after a spawn",
        "timer",
        "pending timer",
        "periodic timer",
        "callback beside a timer",
        "callback after a write",
    ];
    assert_codes(&steps.map(|step| (step, 0)));
}

#[test]
fn reads_and_definite_failures_have_no_effect() {
    let steps = ["nothing", "read", "typed read", "timestamp", "refused try_cas", "refused forgotten call"];
    assert_codes(&steps.map(|step| (step, 20)));
    assert_codes(&["ended timer", "cancelled timer"].map(|step| (step, 20)));
    assert_codes(&["ended task", "response of a task", "read of an own service"].map(|step| (step, 20)));
    assert_codes(&[
        ("refused quorum", 22),
        ("unsent call", 1),
        ("retried read", 22),
        ("callback after a read", 22),
    ]);
}

#[test]
fn a_code_that_the_program_chooses_stays() {
    assert_codes(&[
        ("or_code after a write", 20),
        ("new error after a write", 20),
        ("changed code after a write", 14),
    ]);
}

#[test]
fn an_effect_counts_only_for_its_own_request() {
    let mut cluster = n1(Steps, Config::default());
    for steps in [["cas", "read", "timer", "read"], ["read", "timer", "read", "cas"]] {
        for (id, step) in steps.iter().enumerate() {
            cluster.receive("c1", json!({"type": step, "msg_id": id}));
        }
        let mut responses = play(&mut cluster);
        responses.sort_unstable();
        let expected: Vec<_> = (0..).zip(steps.map(|step| if step == "read" { 20 } else { 0 })).collect();
        assert_eq!(responses, expected);
    }
}
