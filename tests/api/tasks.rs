//! Time limits, conditions and the handles of tasks.

use std::cell::Cell;
use std::future::{pending, ready};
use std::rc::Rc;

use futures_util::FutureExt as _;
use messenger::node::{Config, Node};
use messenger::workbench::TestCluster;
use messenger::{
    Answer, Context, Duration, Handle, Handler, Instant, Policy, Request, RpcError, Task, at_init,
};
use serde_json::{Value, json};

use crate::one_node::{OneNode as _, n1};

const MOMENT: Duration = Duration::from_millis(100);

#[derive(Default)]
struct State {
    level: i64,
    /// The level that the end of the turn sets.
    next_level: Option<i64>,
    is_locked: bool,
    checks: Cell<u32>,
    task: Option<Task<i64>>,
}

impl Handler for State {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let level = request.integer("level").unwrap_or(0);
        match request.kind() {
            "set" => self.level = level,
            "set_at_turn_end" => self.next_level = Some(level),
            "unlock" => self.is_locked = false,
            "start" => self.task = Some(cx.start_task(move |node| read_level(node, level))?),
            "cancel" => self.task.as_ref().unwrap().cancel(),
            "detach" => self.task = None,
            "join" => {
                let task = self.task.take().unwrap();
                cx.wait(request, async |_| Ok(Answer::new("done").field("level", task.await?)))?;
            }
            "reach" => cx.wait(request, async move |node| {
                let is_reached = move |this: &Self| {
                    this.checks.set(this.checks.get() + 1);
                    assert!(this.level >= 0, "a negative level");
                    this.level >= level
                };
                node.timeout(MOMENT, node.until(is_reached)).await?;
                Ok(Answer::new("done"))
            })?,
            "lock" => cx.wait(request, async |node| {
                node.until(|this| !this.is_locked).await;
                node.with(|this, _| this.is_locked = true).await;
                Ok(Answer::new("done"))
            })?,
            "hold" => cx.wait(request, async move |node| {
                node.until(|this| !this.is_locked).await;
                node.with(|this, _| this.is_locked = true).await;
                node.until(move |this| this.level >= level).await;
                node.with(|this, _| this.is_locked = false).await;
                Ok(Answer::new("done"))
            })?,
            kind => return Err(RpcError::not_supported(kind)),
        }
        Ok(())
    }

    fn on_turn_end(&mut self, _: &mut Context<'_, Self>) {
        self.level = self.next_level.take().unwrap_or(self.level);
    }
}

/// Sets the level to that of n2, and returns it. `start` selects an error or a panic.
async fn read_level(node: Handle<State>, start: i64) -> Result<i64, RpcError> {
    assert!(start != 1, "on purpose");
    if start == 2 {
        return Err(RpcError::precondition_failed("on purpose"));
    }
    let call = node.call("n2", "read").policy(Policy::repeat(100, MOMENT));
    let level = node.timeout(MOMENT * 50, call).await??.body().integer("level")?;
    node.with(move |this, _| this.level = level).await;
    Ok(level)
}

fn start() -> TestCluster {
    n1(State::default(), Config::default())
}

/// Sends a request. Returns the `in_reply_to` of each message that n1 sends at once.
fn send(cluster: &mut TestCluster, id: u64, kind: &str, level: i64) -> Vec<Value> {
    let sent = cluster.deliver("c1", &json!({"type": kind, "msg_id": id, "level": level}));
    sent.into_iter().map(|(_, body)| body["in_reply_to"].clone()).collect()
}

fn state(cluster: &TestCluster) -> &State {
    cluster.node::<State>("n1").handler()
}

fn has_deadline(cluster: &mut TestCluster) -> bool {
    cluster.node_mut::<State>("n1").poll_timeout().is_some()
}

#[test]
fn a_timeout_returns_the_result_or_error_0() {
    let limited = messenger::handler_fn(|request, cx| {
        cx.wait(request, async |node| {
            assert_eq!(node.timeout(Duration::ZERO, ready(1)).await, Ok(1));
            assert_eq!(node.timeout(MOMENT * 2, node.sleep(MOMENT)).await, Ok(()));
            Ok(node.timeout(MOMENT, pending()).await?)
        })
    });
    let mut cluster = n1(limited, Config::default());
    let response = cluster.ask("n1", json!({"type": "work"}));
    assert_eq!((&response["code"], &response["text"]), (&json!(0), &json!("no result within 100ms")));
    assert_eq!(cluster.now().as_micros(), 200_000);
}

#[test]
fn a_task_continues_at_the_instant_at_which_its_condition_becomes_true() {
    for mut cluster in [start(), n1(at_init(|_| State::default()), Config::default())] {
        assert_eq!(send(&mut cluster, 1, "reach", 0), [1]);
        for (id, level) in [(2, 5), (3, 3), (4, 9)] {
            assert!(send(&mut cluster, id, "reach", level).is_empty());
        }
        assert!(send(&mut cluster, 5, "set", 2).is_empty());
        assert_eq!(send(&mut cluster, 6, "set", 5), [2, 3]);
        assert_eq!(send(&mut cluster, 7, "set_at_turn_end", 9), [4]);
    }
}

#[test]
fn a_condition_is_not_polled_and_ends_with_its_future() {
    let mut cluster = start();
    send(&mut cluster, 1, "reach", 1);
    let checks = state(&cluster).checks.get();
    assert_eq!(cluster.sent_in_ms(1000)[0].1["code"], 0);
    send(&mut cluster, 2, "set", 0);
    assert_eq!(state(&cluster).checks.get(), checks);
    assert!(!has_deadline(&mut cluster));
}

#[test]
fn waiting_tasks_take_a_lock_one_at_a_time_and_in_order() {
    let mut cluster = start();
    // After a pause, one turn has all requests.
    cluster.pause("n1");
    for id in 1..=3 {
        send(&mut cluster, id, "lock", 0);
    }
    cluster.resume("n1");
    assert_eq!(cluster.bodies().iter().map(|body| &body["in_reply_to"]).collect::<Vec<_>>(), [1]);

    assert!(send(&mut cluster, 4, "lock", 0).is_empty());
    for next in [2, 3, 4] {
        assert_eq!(send(&mut cluster, 9, "unlock", 0), [next]);
    }
}

/// The holder waits behind request 3, and before request 4.
#[test]
fn a_lock_that_a_waiting_task_releases_goes_to_the_oldest_task() {
    let mut cluster = start();
    for (id, kind) in [(1, "lock"), (2, "hold"), (3, "lock"), (9, "unlock"), (4, "lock")] {
        send(&mut cluster, id, kind, 1);
    }
    assert_eq!(send(&mut cluster, 9, "set", 1), [2, 3]);
}

#[test]
fn a_panic_in_a_condition_ends_its_task() {
    for change in ["set", "set_at_turn_end"] {
        let mut cluster = start();
        send(&mut cluster, 1, "reach", 1);
        let sent = cluster.deliver("c1", &json!({"type": change, "level": -1}));
        assert_eq!(sent[0].1["text"], "the task of the request panicked: a negative level");
        assert!(!has_deadline(&mut cluster));
    }
}

#[test]
fn a_handle_returns_the_result_of_its_task() {
    let mut cluster = start();
    cluster.receive("c1", json!({"type": "start"}));
    let call = cluster.take().remove(0);
    assert!(!state(&cluster).task.as_ref().unwrap().is_finished());
    assert!(send(&mut cluster, 1, "join", 0).is_empty());
    cluster.reply(&call, json!({"type": "read_ok", "level": 4}));
    assert_eq!(cluster.bodies()[0]["level"], 4);

    for (start, code, text) in [(1, 13, "the task panicked: on purpose"), (2, 22, "on purpose")] {
        send(&mut cluster, 2, "start", start);
        assert!(state(&cluster).task.as_ref().unwrap().is_finished());
        send(&mut cluster, 3, "cancel", 0);
        let response = cluster.ask("n1", json!({"type": "join"}));
        assert_eq!((&response["code"], &response["text"]), (&json!(code), &json!(text)));
    }
}

#[test]
fn each_awaited_task_has_the_text_of_its_own_panic() {
    let joining = messenger::handler_fn(|request, cx| {
        let tasks: [Task<()>; 4] = [
            cx.start_task(async |_| panic!("in the task"))?,
            cx.start_task(async |_| panic!("in another task"))?,
            cx.start_task(async |node| node.with(|_, _| panic!("in a command")).await)?,
            cx.start_task(async |node| node.blocking(|| panic!("in a closure")).await)?,
        ];
        cx.wait(request, async |node| {
            let results = node.timeout(MOMENT, futures_util::future::join_all(tasks)).await?;
            let texts: Vec<_> = results.into_iter().map(|result| result.unwrap_err().text).collect();
            Ok(Answer::new("done").field("texts", texts))
        })
    });
    let mut cluster = n1(joining, Config::default());
    let texts = ["in the task", "in another task", "in a command", "in a closure"];
    let expected = texts.map(|text| format!("the task panicked: {text}"));
    assert_eq!(cluster.ask("n1", json!({"type": "work"}))["texts"], json!(expected));
}

#[test]
fn a_cancelled_task_leaves_no_call_or_timer() {
    let mut cluster = start();
    send(&mut cluster, 1, "start", 0);
    send(&mut cluster, 2, "cancel", 0);
    assert!(state(&cluster).task.as_ref().unwrap().is_finished());
    assert!(!has_deadline(&mut cluster));
    assert_eq!(cluster.ask("n1", json!({"type": "join"}))["text"], "the task was cancelled");
}

#[test]
fn a_task_continues_without_its_handle() {
    let mut cluster = start();
    cluster.receive("c1", json!({"type": "start"}));
    let call = cluster.take().remove(0);
    send(&mut cluster, 1, "detach", 0);
    cluster.reply(&call, json!({"type": "read_ok", "level": 4}));
    assert_eq!(state(&cluster).level, 4);
}

/// Both tasks queue a command in the same round.
#[test]
fn a_queued_command_of_a_cancelled_task_does_not_run() {
    let racing = messenger::handler_fn(|request, cx| {
        let (sender, receiver) = std::sync::mpsc::channel::<Task<()>>();
        cx.wait(request, async |node| {
            node.with(move |_, _| receiver.recv().unwrap().cancel()).await;
            Ok(Answer::new("done"))
        })?;
        let heartbeat =
            cx.start_task(async |node| node.with(|_, cx| cx.broadcast("heartbeat").send()).await)?;
        sender.send(heartbeat).unwrap();
        Ok(())
    });
    let mut cluster = n1(racing, Config::default());
    assert_eq!(cluster.ask("n1", json!({"type": "work"}))["type"], "done");
    assert_eq!(cluster.bodies(), [""; 0]);
}

#[test]
fn the_closure_of_a_dropped_future_does_not_start() {
    let dropping = messenger::handler_fn(|request, cx| {
        cx.wait(request, async |node| {
            let send = || node.with(|_, cx| cx.broadcast("ran").send());
            drop(send());
            assert!(send().now_or_never().is_none());
            node.sleep(MOMENT).await;
            Ok(Answer::new("done"))
        })
    });
    let mut cluster = n1(dropping, Config::default());
    assert_eq!(cluster.ask("n1", json!({"type": "work"}))["type"], "done");
    assert_eq!(cluster.bodies(), [""; 0]);
}

#[test]
fn a_time_limit_loses_no_result_of_a_closure() {
    let counting = messenger::handler_fn(|request, cx| {
        cx.wait(request, async |node| {
            let (runs, mut results) = (Rc::new(Cell::new(0)), 0);
            let count = async {
                for _ in 0..1_000_000 {
                    let runs = Rc::clone(&runs);
                    node.with(move |_, _| runs.set(runs.get() + 1)).await;
                    results += 1;
                }
            };
            assert!(node.timeout(Duration::from_millis(2), count).await.is_err());
            node.sleep(MOMENT).await;
            Ok(Answer::new("done").field("lost", runs.get() - results))
        })
    });
    let mut node = Node::new(counting, Config::default());
    let input = br#"{"src":"c1","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n1"]}}
{"src":"c1","dest":"n1","body":{"type":"work","msg_id":1}}
"#;
    let mut output = node.handle_bytes(Instant::START, input).to_vec();
    for millis in 1..200 {
        output.extend(node.handle_bytes(Instant::from_micros(millis * 1000), b""));
    }
    assert_eq!(serde_json::from_slice::<Value>(&output).unwrap()["body"]["lost"], 0);
}
