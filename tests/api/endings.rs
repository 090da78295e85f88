//! Requests and timers whose code panics, is dropped, or outlasts the node.

use std::pin::pin;

use futures_util::future::select;
use messenger::node::{Config, Deferred};
use messenger::wire::out::OutBuffer;
use messenger::{Answer, Context, Duration, Handler, HandlerFn, Request, RpcError, at_init, handler_fn};
use serde_json::{Value, json};

use crate::one_node::{OneNode as _, n1};

const HOUR: Duration = Duration::from_secs(3600);

/// Defers requests in each way. At its end, it responds to the first request that it has kept.
#[derive(Default)]
struct Keeper {
    kept: Vec<Deferred>,
    is_ending: bool,
}

impl Handler for Keeper {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "keep" => self.kept.push(cx.defer(request)),
            "timer" => {
                let client = cx.defer(request);
                cx.after(HOUR, |_, cx| cx.answer(client, "timer_ok").send().unwrap());
            }
            _ => cx.wait(request, async |node| {
                node.sleep(HOUR).await;
                Ok(Answer::new("task_ok"))
            })?,
        }
        Ok(())
    }

    fn on_shutdown(&mut self, _: &mut Context<'_, Self>) {
        self.is_ending = true;
    }

    fn on_turn_end(&mut self, cx: &mut Context<'_, Self>) {
        if self.is_ending && !self.kept.is_empty() {
            cx.answer(self.kept.remove(0), "keep_ok").send().unwrap();
        }
    }
}

/// Returns the `in_reply_to` and the `code` of each message.
fn responses(out: &OutBuffer) -> Value {
    let lines = str::from_utf8(out.waiting()).unwrap().lines();
    let messages = lines.map(|line| serde_json::from_str::<Value>(line).unwrap());
    messages.map(|message| json!([message["body"]["in_reply_to"], message["body"]["code"]])).collect()
}

#[test]
fn each_deferred_request_gets_one_response_at_the_end_of_the_node() {
    fn check<H: Handler>(handler: H) {
        let mut cluster = n1(handler, Config::default());
        for (id, kind) in (1..).zip(["keep", "keep", "timer", "task"]) {
            cluster.receive("c1", json!({"type": kind, "msg_id": id}));
        }
        let (now, mut out) = (cluster.now(), OutBuffer::new());
        let node = cluster.node_mut::<H>("n1");
        node.shut_down(now, &mut out);
        let expected = json!([[1, null], [2, 13], [3, 13], [4, 13]]);
        assert_eq!(responses(&out), expected);

        node.handle_timeout(now + HOUR, &mut out);
        assert_eq!((responses(&out), node.counters().panics), (expected, 0));
        assert!(node.is_idle());
    }

    check(Keeper::default());
    check(at_init(|_| Keeper::default()));
}

#[test]
fn the_response_after_a_panic_has_its_text() {
    let panicking = handler_fn(|request, cx| {
        if request.kind() == "task" {
            return cx.wait(request, async |_| panic!("in a task"));
        }

        if request.kind() == "with" {
            return cx.wait(request, async |node| node.with(|_, _| panic!("in a command")).await);
        }

        let client = cx.defer(request);
        match request.kind() {
            "timer" => drop(cx.after(Duration::ZERO, |_, _| panic!("in a timer, with {:?}", [client].len()))),
            "callback" => {
                cx.call("n2", "read").then(|_, _, _| panic!("in a callback, with {:?}", [client].len()))?;
            }
            _ => drop(client),
        }
        Ok(())
    });

    let mut cluster = n1(panicking, Config::default());
    for (kind, text) in [
        ("task", "the task of the request panicked: in a task"),
        ("with", "the task of the request panicked: in a command"),
        ("timer", "the code that had the request panicked: in a timer, with 1"),
        ("callback", "the code that had the request panicked: in a callback, with 1"),
        ("drop", "the handler dropped the request without a response"),
    ] {
        let response = cluster.ask("n1", json!({"type": kind}));
        assert_eq!((&response["code"], &response["text"]), (&json!(13), &json!(text)));
    }
}

#[test]
fn a_dropped_sleep_cancels_its_timer() {
    let racing = handler_fn(|request, cx| {
        cx.wait(request, async |node| {
            // The first sleep is dropped before its timer starts, the second one after that.
            select(pin!(node.sleep(HOUR)), pin!(async {})).await;
            select(pin!(node.sleep(HOUR)), pin!(node.sleep(Duration::from_millis(1)))).await;
            Ok(Answer::new("race_ok"))
        })
    });

    let mut cluster = n1(racing, Config::default());
    assert_eq!(cluster.ask("n1", json!({"type": "race"}))["type"], "race_ok");
    assert_eq!(cluster.node_mut::<HandlerFn>("n1").poll_timeout(), None);
}
