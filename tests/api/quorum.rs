//! Quorum calls, with a callback and in async code.

use std::rc::Rc;

use messenger::node::{Config, NoQuorum, QuorumCall, Votes};
use messenger::workbench::TestCluster;
use messenger::workbench::test_cluster::Said;
use messenger::{Answer, Duration, HandlerFn, Policy, RpcError, handler_fn};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::one_node::OneNode as _;

/// The settings of a call, as fields of the client's request.
#[derive(Deserialize)]
struct Rules {
    to: Option<Vec<String>>,
    needs: Option<usize>,
    attempts: Option<u32>,
}

impl Rules {
    fn apply<S>(self, call: QuorumCall<S>) -> QuorumCall<S> {
        let mut call = call.field("term", 7).accept(|reply| reply.body.field("granted").unwrap());
        if let Some(nodes) = self.to {
            call = call.to(nodes);
        }
        if let Some(count) = self.needs {
            call = call.needs(count);
        }
        call.policy(Policy::repeat(self.attempts.unwrap_or(1), Duration::from_secs(1)))
    }
}

/// Returns the code, and the nodes that have accepted, rejected, failed and not responded.
fn describe(result: Result<Votes, NoQuorum>) -> Value {
    fn names<T>(list: &[(Rc<str>, T)]) -> Vec<&str> {
        list.iter().map(|(name, _)| &**name).collect()
    }

    let code = result.clone().err().map(|error| RpcError::from(error).code.0);
    let votes = result.unwrap_or_else(|error| error.votes);
    json!([code, names(&votes.accepted), names(&votes.rejected), names(&votes.failed), votes.pending])
}

fn candidate() -> HandlerFn {
    handler_fn(|request, cx| {
        let rules: Rules = request.parse()?;
        if request.kind() == "then" {
            let client = cx.defer(request);
            rules.apply(cx.quorum("vote")).then(|_, result, cx| {
                cx.answer(client, "done").field("result", describe(result)).send().unwrap();
            });
            return Ok(());
        }
        cx.wait(request, async |node| {
            let result = node.timeout(Duration::from_millis(3500), rules.apply(node.quorum("vote"))).await?;
            Ok(Answer::new("done").field("result", describe(result)))
        })
    })
}

/// A cluster of five whose n1 has started a call.
struct Election {
    cluster: TestCluster,
    requests: Vec<Said>,
}

impl Election {
    fn start(kind: &str, rules: &Value, config: Config) -> Self {
        let mut cluster = TestCluster::of(["n1", "n2", "n3", "n4", "n5"]).with_played_network();
        cluster.start_with("n1", candidate(), config);
        let mut body = rules.clone();
        body["type"] = kind.into();
        body["msg_id"] = 1.into();
        cluster.receive("c1", body);
        Self { requests: cluster.take(), cluster }
    }

    fn receivers(&self) -> Vec<&str> {
        self.requests.iter().map(|request| request.dest.as_str()).collect()
    }

    /// Responds as a node: with a vote, or with an error of this code.
    fn respond(&mut self, node: &str, response: impl Into<Value>) {
        assert_eq!(self.cluster.said().len(), 0, "the call has ended before the response of {node}");
        let body = match response.into() {
            Value::Bool(granted) => json!({"type": "vote_ok", "granted": granted}),
            code => json!({"type": "error", "code": code}),
        };
        self.cluster.reply(self.requests.iter().find(|request| request.dest == node).unwrap(), body);
    }

    /// Returns the result, which has to arrive in this time. No call or timer may remain.
    fn result(&mut self, millis: u64) -> Value {
        let response = self.cluster.next(Duration::from_millis(millis)).expect("a response");
        assert_eq!(self.cluster.node_mut::<HandlerFn>("n1").poll_timeout(), None);
        response.body["result"].clone()
    }
}

fn in_both_ways(rules: &Value, test: impl Fn(Election)) {
    for kind in ["then", "await"] {
        test(Election::start(kind, rules, Config::default()));
    }
}

#[test]
fn a_majority_of_accepted_responses_ends_the_call() {
    in_both_ways(&json!({}), |mut election| {
        assert_eq!(election.receivers(), ["n1", "n2", "n3", "n4", "n5"]);
        assert!(election.requests.iter().all(|request| request.body["term"] == 7));
        for (node, granted) in [("n5", true), ("n2", false), ("n1", true), ("n3", true)] {
            election.respond(node, granted);
        }
        assert_eq!(election.result(0), json!([null, ["n5", "n1", "n3"], ["n2"], [], ["n4"]]));
    });
}

#[test]
fn the_call_ends_as_soon_as_a_majority_is_impossible() {
    in_both_ways(&json!({}), |mut election| {
        election.respond("n1", true);
        election.respond("n2", false);
        election.respond("n3", 11);
        election.respond("n4", false);
        assert_eq!(election.result(0), json!([0, ["n1"], ["n2", "n4"], ["n3"], ["n5"]]));
    });
}

#[test]
fn a_response_for_which_the_check_panics_is_rejected() {
    in_both_ways(&json!({"to": ["n2"], "needs": 1}), |mut election| {
        election.cluster.reply(&election.requests[0], json!({"type": "vote_ok"}));
        assert_eq!(election.result(0), json!([0, [], ["n2"], [], []]));
        assert_eq!(election.cluster.node::<HandlerFn>("n1").counters().panics, 1);
    });
}

#[test]
fn a_majority_is_one_of_the_cluster_and_each_node_counts_once() {
    in_both_ways(&json!({"to": ["n2", "n3", "n2", "n4"]}), |mut election| {
        assert_eq!(election.receivers(), ["n2", "n3", "n4"]);
        for node in ["n2", "n2", "n3", "n3"] {
            election.respond(node, true);
        }
        assert_eq!(election.result(1000), json!([0, ["n2", "n3"], [], ["n4"], []]));
    });
}

#[test]
fn a_name_that_init_repeats_counts_once() {
    let mut cluster = TestCluster::of(["n1", "n2", "n2", "n2", "n3"]).with_played_network();
    cluster.start("n1", candidate());
    cluster.receive("c1", json!({"type": "then", "msg_id": 1}));
    assert_eq!(cluster.take().len(), 3);
    assert_eq!(cluster.node::<HandlerFn>("n1").cluster().unwrap().majority(), 2);
}

#[test]
fn an_error_is_definite_only_if_each_receiver_has_a_definite_error() {
    let rules = json!({"to": ["n2", "n3"], "needs": 1});
    for (first, second, expected) in
        [(json!(22), 22, 22), (json!(22), 11, 14), (json!(13), 22, 0), (json!(false), 22, 0)]
    {
        in_both_ways(&rules, |mut election| {
            election.respond("n2", first.clone());
            election.respond("n3", second);
            assert_eq!(election.result(0)[0], expected, "{first} and {second}");
        });
    }

    in_both_ways(&json!({"to": ["n2", "n3"], "needs": 2}), |mut election| {
        election.respond("n2", 22);
        assert_eq!(election.result(0), json!([0, [], [], ["n2"], ["n3"]]));
    });
}

#[test]
fn a_refusal_after_a_lost_attempt_is_not_definite() {
    in_both_ways(&json!({"to": ["n2"], "needs": 1, "attempts": 2}), |mut election| {
        election.cluster.pass_ms(1000);
        election.requests = election.cluster.take();
        election.respond("n2", 22);
        assert_eq!(election.result(0)[0], 0);
    });
}

#[test]
fn a_result_that_needs_no_response_arrives_at_once() {
    for (rules, requests, expected) in [
        (json!({"to": [], "needs": 0}), 0, json!([null, [], [], [], []])),
        (json!({"to": ["n2"], "needs": 0}), 1, json!([null, [], [], [], ["n2"]])),
        (json!({"to": ["n2", "n3"]}), 0, json!([14, [], [], [], []])),
        (json!({"to": ["n9"], "needs": 1}), 0, json!([1, [], [], ["n9"], []])),
    ] {
        in_both_ways(&rules, |mut election| {
            assert_eq!(election.requests.pop().unwrap().body["result"], expected, "{rules}");
            assert_eq!(election.requests.len(), requests, "{rules}");
        });
    }
}

#[test]
fn calls_beyond_the_limit_count_as_failed() {
    let election = Election::start("then", &json!({}), Config { max_pending: 2, ..Config::default() });
    assert_eq!(election.requests[2].body["result"], json!([0, [], [], ["n3", "n4", "n5"], ["n1", "n2"]]));
}

#[test]
fn a_dropped_call_stops_its_retries() {
    let mut election = Election::start("await", &json!({"attempts": 100}), Config::default());
    let sent = election.cluster.sent_in_ms(10_000);
    assert_eq!((sent.len(), &sent[15].1["code"]), (3 * 5 + 1, &json!(0)));
}
