//! A test in one process shows the failed tasks and the states of its nodes, without a logger.

use std::env;
use std::process::Command;

use messenger::workbench::workload::echo::Echo;
use messenger::workbench::{Settings, Verdict, simulate};
use messenger::{Config, Context, Duration, Handler, Request, RpcError, state};

use crate::one_node::{OneNode as _, n1};

#[derive(Debug)]
enum Phase {
    Serving,
    Broken,
}

/// An echo node. After a second, the task of n1 fails, and its echoes are wrong.
struct Breaking(Phase);

impl Handler for Breaking {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        state!(phase = self.0, nodes = cx.cluster().size());
        if cx.id() != "n1" {
            return;
        }

        let task = cx.spawn(async |node| {
            node.sleep(Duration::from_secs(1)).await;
            node.with(|this, _| this.0 = Phase::Broken).await;
            state!(phase = Phase::Broken);
            Err(RpcError::temporarily_unavailable("no leader"))
        });
        task.unwrap();
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let response = cx.reply(request, "echo_ok");
        match self.0 {
            Phase::Serving => response.field("echo", request.required("echo")?).send(),
            Phase::Broken => response.field("echo", "wrong").send(),
        }
    }
}

const FAILURE: &str = "a background task failed: error 11 temporarily-unavailable: no leader";

fn explain(nodes: usize) -> Vec<String> {
    let settings = Settings { nodes, workers: nodes, ..Settings::default() };
    let results = simulate(&Echo, settings, || Breaking(Phase::Serving)).unwrap();
    assert_eq!(results.verdict, Verdict::Invalid);
    results.explain()
}

#[test]
fn a_simulation_explains_with_the_failed_task_and_the_states() {
    let sentences = explain(2);
    assert_eq!(sentences[0], format!("on stderr of n1 at 1.000 s: {FAILURE}"));

    let [title, states @ ..] = sentences.last_chunk::<3>().unwrap();
    assert!(title.starts_with("state at "), "{sentences:#?}");
    assert_eq!(states, &["  n0 phase=Serving nodes=2", "  n1 phase=Broken nodes=2"]);
}

#[test]
fn a_simulation_of_many_nodes_has_the_state_of_the_wrong_one() {
    assert_eq!(explain(7).last_chunk().unwrap(), &["  n1 phase=Broken nodes=7", "  … and 6 other nodes"]);
}

/// The test runs itself in another process, to read its stderr.
#[test]
fn a_test_cluster_prints_nothing_for_a_failed_task() {
    const IS_CHILD: &str = "FAILING_CLUSTER";

    if env::var_os(IS_CHILD).is_some() {
        return n1(Breaking(Phase::Serving), Config::default()).pass_ms(2000);
    }
    let arguments = ["--exact", "failures::a_test_cluster_prints_nothing_for_a_failed_task", "--nocapture"];
    let child = Command::new(env::current_exe().unwrap()).args(arguments).env(IS_CHILD, "").output().unwrap();
    assert!(String::from_utf8(child.stdout).unwrap().contains("1 passed"));
    assert_eq!(String::from_utf8(child.stderr).unwrap(), "");
}

/// An echo node with wrong echoes, which ignores the errors of this kind of message.
struct Unsendable(&'static str);

impl Handler for Unsendable {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let body = [1, 2];
        match self.0 {
            "call" => _ = cx.call_with("n0", &body).forget(),
            "field" => _ = cx.call("n0", "read").field("msg_id", 1).forget(),
            "message" => _ = cx.message_with("n0", &body),
            "peer" => _ = cx.call("N0", "read").forget(),
            "broadcast" => _ = cx.broadcast_with(&body),
            "quorum" => cx.spawn(async move |node| node.quorum_with(&body).await.map(drop).or(Ok(())))?,
            _ => cx.spawn(async move |node| node.call_with("n0", &body).await.map(drop).or(Ok(())))?,
        }
        cx.reply(request, "echo_ok").field("echo", "wrong").send()
    }
}

#[test]
fn the_first_body_that_cannot_be_sent_is_logged_and_explains_a_failure() {
    for kind in ["call", "field", "message", "broadcast", "quorum", "awaited"] {
        let settings = Settings { nodes: 1, workers: 1, ..Settings::default() };
        let cause = simulate(&Echo, settings, || Unsendable(kind)).unwrap().explain().remove(0);
        assert!(cause.contains("a message was not sent: error 13 crash: "), "{kind}: {cause}");
        assert!(!cause.contains(" times"), "{kind}: {cause}");
    }
}

#[test]
fn a_call_to_an_unknown_node_is_logged() {
    let settings = Settings { nodes: 1, workers: 1, ..Settings::default() };
    let lines = simulate(&Echo, settings, || Unsendable("peer")).unwrap().explain().join("\n");
    assert!(lines.contains("a message was not sent: error 1 ") && lines.contains("\"N0\""), "{lines}");
}
