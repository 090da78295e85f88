//! A node states its settings once, and has them wherever it runs.

use clap::Parser;
use messenger::args::NodeArgs;
use messenger::boundary::dedup::DedupConfig;
use messenger::node::Node;
use messenger::workbench::test_cluster::{TestCluster, json};
use messenger::workbench::workload::echo::Echo;
use messenger::workbench::{Settings, Verdict, simulate};
use messenger::{Config, Context, Duration, Handler, Instant, Request, RpcError, at_init};

/// Responds only if its limit of calls applies.
#[derive(Default)]
struct Stated {
    handled: u64,
}

impl Handler for Stated {
    fn config() -> Config {
        Config { dedup: Some(DedupConfig::default()), max_pending: 7, ..Config::default() }
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        self.handled += 1;
        let room = cx.room_for_calls();
        if request.kind() == "room" {
            return cx.reply(request, "room_ok").field("room", room).field("handled", self.handled).send();
        }
        assert_eq!(room, 7);
        cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send()
    }
}

#[test]
fn a_test_cluster_changes_only_the_settings_that_differ_from_the_default() {
    let mut cluster = TestCluster::of(["n0", "n1", "n2"]);
    cluster.start("n0", Stated::default());
    cluster.start("n1", at_init(|_| Stated::default()));
    cluster.start_with("n2", Stated::default(), Config { max_pending: 3, ..Config::default() });

    for (node, room) in [("n0", 7), ("n1", 7), ("n2", 3)] {
        for _ in 0..2 {
            cluster.tell("c1", node, json!({"type": "room", "msg_id": 1}));
            let body = cluster.next(Duration::ZERO).unwrap().body;
            assert_eq!((&body["room"], &body["handled"]), (&json!(room), &json!(1)), "{node}");
        }
    }
}

#[derive(Parser)]
struct Cli {
    #[command(flatten)]
    node: NodeArgs,
}

fn config_of(options: &[&str]) -> Config {
    Cli::parse_from([&["node"], options].concat()).node.config()
}

#[test]
fn an_option_overrides_a_setting_also_with_its_default() {
    for (options, room) in
        [(&[][..], 7), (&["--max-pending", "1000000"], 1_000_000), (&["--max-pending=3"], 3)]
    {
        let mut cluster = TestCluster::of(["n1"]);
        cluster.start_with("n1", Stated::default(), config_of(options));
        assert_eq!(cluster.ask("n1", json!({"type": "room"}))["room"], room, "{options:?}");
    }

    for (options, responses) in [(&[][..], 0), (&["--answer-within", "4.5"], 1)] {
        let mut cluster = TestCluster::of(["n1"]);
        cluster.start_with("n1", Late::<true>, config_of(options));
        cluster.tell("c1", "n1", json!({"type": "echo", "msg_id": 1, "echo": 1}));
        cluster.pass(Duration::from_secs(1));
        assert_eq!(cluster.take().len(), responses, "{options:?}");
    }
}

#[test]
fn a_simulation_has_the_settings() {
    let results = simulate(&Echo, Settings::default(), Stated::default).unwrap();
    assert_eq!(results.verdict, Verdict::Valid, "{:?}", results.explain());
}

#[test]
fn a_benchmark_has_the_settings() {
    let input = r#"{"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}
{"src":"c1","dest":"n1","body":{"type":"room","msg_id":2}}
"#;
    let mut node = Node::new(Stated::default(), Config::default());
    assert!(
        String::from_utf8_lossy(node.handle_bytes(Instant::START, input.as_bytes())).contains(r#""room":7"#)
    );
}

/// Responds after 200 ms. If `DROPS` is `true`, that is later than its own limit.
struct Late<const DROPS: bool>;

impl<const DROPS: bool> Handler for Late<DROPS> {
    fn config() -> Config {
        let default = Config::default();
        if DROPS { Config { answer_within: Duration::from_millis(100), ..default } } else { default }
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let (later, echo) = (cx.defer(request), request.required("echo")?.detach());
        cx.after(Duration::from_millis(200), move |_, cx| {
            cx.answer(later, "echo_ok").field("echo", &echo).send().unwrap();
        });
        Ok(())
    }
}

#[test]
fn a_simulation_keeps_a_stated_limit_for_responses() {
    assert_eq!(simulate(&Echo, Settings::default(), || Late::<false>).unwrap().verdict, Verdict::Valid);
    assert_ne!(simulate(&Echo, Settings::default(), || Late::<true>).unwrap().verdict, Verdict::Valid);
}
