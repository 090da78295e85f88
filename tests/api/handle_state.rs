//! `Handle::state` and `Handle::spawn`.

use std::cell::Cell;
use std::future::poll_fn;
use std::mem;
use std::rc::Rc;
use std::task::{Poll, Waker};

use messenger::node::{Config, Node};
use messenger::workbench::TestCluster;
use messenger::{Answer, Context, Duration, Handle, Handler, Instant, Request, RpcError, at_init};
use serde_json::{Value, json};

use crate::one_node::{OneNode as _, n1};

#[derive(Default)]
struct Counter {
    count: u64,
    /// The count at the end of the last turn.
    at_turn_end: u64,
    /// The count when the handler is dropped.
    at_drop: Rc<Cell<u64>>,
}

/// Increments the count when it is dropped.
struct Guard(Handle<Counter>);

impl Drop for Guard {
    fn drop(&mut self) {
        self.0.state(|this| this.count += 1);
    }
}

impl Drop for Counter {
    fn drop(&mut self) {
        self.at_drop.set(self.count);
    }
}

thread_local!(static WAKER: Cell<Option<Waker>> = const { Cell::new(None) });

const PAUSE: Duration = Duration::from_millis(10);

async fn add_later(node: Handle<Counter>) -> Result<(), RpcError> {
    node.sleep(PAUSE).await;
    node.state(|this| this.count += 1);
    Ok(())
}

async fn handle(kind: String, node: Handle<Counter>) -> Result<Answer, RpcError> {
    match &*kind {
        "add_length" => node.state(|this| this.count += kind.len() as u64),
        "until" => node.until(|this| this.count > 0).await,
        "panic" => node.state(|this| {
            this.count += 1;
            panic!("in the closure")
        }),
        "nested" => node.state(|_| node.state(|_| ())),
        "inside_with" => {
            let inner = node.clone();
            node.with(move |_, _| inner.state(|_| ())).await;
        }
        "guard" => {
            let _guard = Guard(node.clone());
            node.sleep(PAUSE).await;
        }
        "woken" => {
            let mut result = Poll::Pending;
            poll_fn(|cx| {
                WAKER.set(Some(cx.waker().clone()));
                mem::replace(&mut result, Poll::Ready(()))
            })
            .await;
            node.state(|this| this.count += 1);
        }
        "spawn" => node.spawn(add_later)?,
        "spawn_three" => (0..3).try_for_each(|_| node.spawn(add_later))?,
        "spawn_and_cancel" => {
            let parent = async |node: Handle<Counter>| {
                node.spawn(add_later)?;
                node.sleep(PAUSE).await;
                Ok(())
            };
            let task = node.with(move |_, cx| cx.start_task(parent)).await?;
            node.sleep(PAUSE / 2).await;
            task.cancel();
        }
        _ => {}
    }
    let (count, at_turn_end) = node.state(|this| (this.count, this.at_turn_end));
    Ok(Answer::new("ok").field("count", count).field("at_turn_end", at_turn_end))
}

impl Handler for Counter {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        cx.wait(request, |node| {
            if request.kind() == "before_async" {
                node.state(|_| ());
            }
            handle(request.kind().to_owned(), node)
        })
    }

    fn on_turn_end(&mut self, _: &mut Context<'_, Self>) {
        self.at_turn_end = self.count;
    }
}

fn counter() -> TestCluster {
    n1(Counter::default(), Config::default())
}

/// Returns a node that has got `init` and one request.
fn node_after(kind: &str, counter: Counter) -> Node<Counter> {
    let mut node = Node::new(counter, Config::default());
    for body in [json!({"type": "init", "node_id": "n1", "node_ids": ["n1"]}), json!({"type": kind})] {
        let line = format!("{}\n", json!({"src": "c1", "dest": "n1", "body": body}));
        node.handle_bytes(Instant::START, line.as_bytes());
    }
    node
}

fn ask(cluster: &mut TestCluster, kind: &str) -> Value {
    cluster.ask("n1", json!({"type": kind}))
}

#[test]
fn a_closure_borrows_a_local_variable_and_runs_at_once() {
    for mut cluster in [counter(), n1(at_init(|_| Counter::default()), Config::default())] {
        assert_eq!(ask(&mut cluster, "add_length")["count"], 10);
        assert_eq!(ask(&mut cluster, "read")["at_turn_end"], 10);
    }
}

#[test]
fn a_change_ends_the_wait_for_a_condition() {
    let mut cluster = counter();
    cluster.receive("c1", json!({"type": "until", "msg_id": 1}));
    cluster.receive("c2", json!({"type": "spawn"}));
    assert!(cluster.sent_in_ms(9).is_empty());
    assert_eq!(cluster.sent_in_ms(1)[0].1["count"], 1);
}

#[test]
fn a_turn_in_which_a_task_only_uses_the_state_has_its_end() {
    let mut node = node_after("woken", Counter::default());
    WAKER.take().unwrap().wake();
    node.handle_bytes(Instant::START, b"");
    assert_eq!(node.handler().at_turn_end, 1);
}

#[test]
fn a_panic_in_the_closure_does_not_lose_the_handler() {
    let mut cluster = counter();
    assert_eq!(ask(&mut cluster, "panic")["text"], "the task of the request panicked: in the closure");
    assert_eq!(ask(&mut cluster, "read")["count"], 1);
}

#[test]
fn a_use_while_other_code_has_the_state_panics_with_the_remedy() {
    let mut cluster = counter();
    for (kind, expected) in [
        ("nested", "nested `node.state`: use the state that the outer closure has"),
        ("inside_with", "`node.state` outside of async code: use `self`"),
        ("before_async", "`node.state` outside of async code: use `self`"),
    ] {
        let response = ask(&mut cluster, kind);
        assert!(response["text"].as_str().unwrap().contains(expected), "{response}");
        assert_eq!(ask(&mut cluster, "read")["count"], 0);
    }
}

#[test]
fn a_guard_reaches_the_state_when_its_node_is_dropped() {
    let counter = Counter::default();
    let at_drop = Rc::clone(&counter.at_drop);
    let node = node_after("guard", counter);
    assert_eq!(node.handler().count, 0);
    drop(node);
    assert_eq!(at_drop.get(), 1);
}

#[test]
fn a_spawned_task_outlives_its_parent() {
    for kind in ["spawn", "spawn_and_cancel"] {
        let mut cluster = counter();
        assert_eq!(ask(&mut cluster, kind)["count"], 0);
        cluster.pass_ms(10);
        assert_eq!(ask(&mut cluster, "read")["count"], 1, "{kind}");
    }
}

#[test]
fn tasks_that_have_not_started_count_for_the_limit() {
    // Two tasks of the refused request still run, so its code is indeterminate.
    for (max_waiting, code, count) in [(4, Value::Null, 3), (3, json!(0), 2)] {
        let mut cluster = n1(Counter::default(), Config { max_waiting, ..Config::default() });
        assert_eq!(ask(&mut cluster, "spawn_three")["code"], code);
        cluster.pass_ms(10);
        assert_eq!(ask(&mut cluster, "read")["count"], count);
    }
}
