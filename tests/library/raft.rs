//! One node of Raft: a test for each common mistake of implementations.

use messenger::Duration;
use messenger::nodes::raft::Raft;
use messenger::workbench::TestCluster;
use serde_json::{Value, json};

use crate::one_node::{OneNode as _, n1_of};

fn raft() -> Raft {
    Raft::new(Duration::from_millis(1000))
}

fn server() -> TestCluster {
    n1_of(3, raft())
}

/// Elects n1 with the votes of n2. Returns the term.
fn elect(server: &mut TestCluster) -> u64 {
    let (mut sent, mut term) = (Vec::new(), Value::Null);
    for is_pre in [true, false] {
        let is_request = |(dest, body): &&(String, Value)| dest == "n2" && body["is_pre"] == is_pre;
        while !sent.iter().any(|message| is_request(&message)) {
            sent = server.sent_in_ms(10);
        }
        term = sent.iter().find(is_request).unwrap().1["term"].clone();
        sent = server
            .deliver("n2", &json!({"type": "vote", "term": term, "is_granted": true, "is_pre": is_pre}));
    }
    term.as_u64().unwrap()
}

fn request_vote(term: u64, last_log: (u64, u64), is_pre: bool) -> Value {
    let (last_log_term, last_log_index) = last_log;
    json!({"type": "request_vote", "term": term, "last_log_index": last_log_index,
        "last_log_term": last_log_term, "is_pre": is_pre})
}

fn append(term: u64, prev: (u64, u64), values: &[u64], leader_commit: u64) -> Value {
    let write = |value: &u64| {
        json!({"term": term, "client": format!("c{value}"), "msg_id": 1,
            "command": {"write": {"key": 1, "value": value}}})
    };
    let (prev_log_term, prev_log_index) = prev;
    json!({"type": "append_entries", "term": term, "prev_log_index": prev_log_index, "prev_log_term": prev_log_term,
        "entries": values.iter().map(write).collect::<Vec<_>>(), "leader_commit": leader_commit, "round": 1})
}

fn is_granted(sent: &[(String, Value)]) -> bool {
    let (_, vote) = sent.iter().find(|(_, body)| body["type"] == "vote").unwrap();
    vote["is_granted"].as_bool().unwrap()
}

/// Returns `is_refused` and `match_index` of the response to `append_entries`.
fn result(sent: &[(String, Value)]) -> (bool, u64) {
    let (_, body) = sent.iter().find(|(_, body)| body["type"] == "append_result").unwrap();
    (body["is_refused"].as_bool().unwrap(), body["match_index"].as_u64().unwrap())
}

#[test]
fn a_node_votes_once_in_a_term_also_after_a_restart() {
    let mut server = server();
    assert!(is_granted(&server.deliver("n2", &request_vote(5, (0, 0), false))));
    assert!(!is_granted(&server.deliver("n3", &request_vote(5, (0, 0), false))));
    assert!(is_granted(&server.deliver("n2", &request_vote(5, (0, 0), false))), "the same candidate again");
    server.restart(raft());
    assert!(!is_granted(&server.deliver("n3", &request_vote(5, (0, 0), false))));
    assert!(!is_granted(&server.deliver("n3", &request_vote(4, (0, 0), false))));
    assert!(is_granted(&server.deliver("n3", &request_vote(6, (0, 0), false))));
}

#[test]
fn a_node_does_not_vote_for_a_candidate_with_an_older_log() {
    let mut server = server();
    server.deliver("n2", &append(2, (0, 0), &[1, 2], 0));
    assert!(!is_granted(&server.deliver("n3", &request_vote(3, (2, 1), false))), "a shorter log");
    assert!(
        !is_granted(&server.deliver("n3", &request_vote(4, (1, 9), false))),
        "a longer log with an older last term"
    );
    assert!(is_granted(&server.deliver("n3", &request_vote(5, (2, 2), false))));
}

/// So a node that was partitioned does not depose the leader when it returns.
#[test]
fn a_node_refuses_pre_votes_while_it_has_a_leader() {
    let mut server = server();
    server.deliver("n2", &append(2, (0, 0), &[], 0));
    assert!(!is_granted(&server.deliver("n3", &request_vote(3, (9, 9), true))));
    // The leader of term 2 is still accepted.
    assert_eq!(result(&server.deliver("n2", &append(2, (0, 0), &[], 0))), (false, 0));
    server.pass_ms(250);
    assert!(is_granted(&server.deliver("n3", &request_vote(3, (9, 9), true))));
}

#[test]
fn only_a_conflict_truncates_the_log() {
    let mut server = server();
    assert_eq!(result(&server.deliver("n2", &append(2, (0, 0), &[1, 2, 3], 0))), (false, 3));
    // A late message with fewer entries does not truncate.
    assert_eq!(result(&server.deliver("n2", &append(2, (0, 0), &[1], 0))), (false, 1));
    assert_eq!(result(&server.deliver("n2", &append(2, (2, 3), &[], 0))), (false, 3));
    // Another leader has a different third entry.
    assert_eq!(result(&server.deliver("n3", &append(4, (2, 2), &[9], 0))), (false, 3));
    assert_eq!(result(&server.deliver("n3", &append(4, (2, 3), &[], 0))), (true, 2));
    server.restart(raft());
    assert_eq!(
        result(&server.deliver("n3", &append(4, (4, 3), &[], 0))),
        (false, 3),
        "the entry was persisted"
    );
}

#[test]
fn a_refusal_never_asks_for_committed_entries() {
    let mut server = server();
    server.deliver("n2", &append(2, (0, 0), &[1, 2, 3], 2));
    assert_eq!(result(&server.deliver("n3", &append(5, (4, 9), &[], 0))), (true, 3));
    assert_eq!(result(&server.deliver("n3", &append(5, (4, 2), &[], 0))), (true, 2));
}

#[test]
fn a_request_is_forwarded_once() {
    let mut server = server();
    let read = json!({"type": "read", "msg_id": 7, "key": 1});
    assert!(server.deliver("c1", &read).is_empty(), "there is no leader");
    server.pass_ms(400);
    let sent = server.deliver("n2", &append(2, (0, 0), &[], 0));
    let forwarded: Vec<_> = sent.iter().filter(|(_, body)| body["type"] == "forward").collect();
    assert_eq!(forwarded.len(), 1);
    assert_eq!((&*forwarded[0].0, &forwarded[0].1["within_us"]), ("n2", &json!(500_000)));
    let sent = server.deliver("c2", &read);
    assert_eq!(sent.len(), 1);
    assert_eq!((&*sent[0].0, &sent[0].1["type"]), ("n2", &json!("forward")));
    assert!(server.sent_in_ms(5000).iter().all(|(_, body)| body["type"] == "request_vote"));
    // A follower does not forward a forwarded request.
    server.deliver("n2", &append(2, (0, 0), &[], 0));
    let forward = json!({"type": "forward", "client": "c5", "client_msg_id": 3, "within_us": 1_000_000, "command": {"read": {"key": 1}}});
    let sent = server.deliver("n3", &forward);
    assert_eq!(sent.len(), 1);
    assert_eq!((&*sent[0].0, &sent[0].1["code"], &sent[0].1["in_reply_to"]), ("c5", &json!(11), &json!(3)));
}

/// An earlier leader may have appended a duplicate of the forwarded write.
#[test]
fn a_follower_answers_a_forwarded_write_with_error_0() {
    let mut server = server();
    let write = json!({"write": {"key": 1, "value": 2}});
    let forward = json!({"type": "forward", "client": "c5", "client_msg_id": 3, "within_us": 1_000_000, "command": write});
    let sent = server.deliver("n3", &forward);
    assert_eq!((&*sent[0].0, &sent[0].1["code"]), ("c5", &json!(0)));
}

/// Error 11 is definite, because no node has appended the request.
#[test]
fn a_request_without_a_leader_gets_error_11_when_its_client_times_out() {
    let mut server = server();
    for client in 0..10_000 {
        let read = json!({"type": "read", "msg_id": 7, "key": 1});
        assert!(server.deliver(&format!("c{client}"), &read).is_empty());
    }
    let refused = |sent: &[(String, Value)]| sent.iter().filter(|(_, body)| body["code"] == 11).count();
    let sent = server.deliver("c10000", &json!({"type": "read", "msg_id": 7, "key": 1}));
    assert_eq!(refused(&sent), 1, "10,000 requests wait, which is the maximum");
    assert_eq!(refused(&server.sent_in_ms(990)), 0);
    assert_eq!(refused(&server.sent_in_ms(30)), 10_000);
}

#[test]
fn a_leader_answers_a_write_once_when_a_majority_has_it() {
    let mut server = server();
    let term = elect(&mut server);
    let forward = json!({"type": "forward", "client": "c5", "client_msg_id": 3, "within_us": 1_000_000, "command": {"write": {"key": 1, "value": 2}}});
    assert!(server.deliver("n3", &forward).is_empty());
    // A duplicate.
    assert!(server.deliver("n3", &forward).is_empty());
    let sent = server.sent_in_ms(5);
    let to_n2: Vec<_> = sent.iter().filter(|(dest, _)| dest == "n2").collect();
    assert_eq!(to_n2.last().unwrap().1["entries"].as_array().unwrap().len(), 1, "{sent:?}");
    let acknowledge = |term: u64, index: u64| json!({"type": "append_result", "term": term, "is_refused": false, "match_index": index, "round": 1});
    assert!(server.deliver("n2", &acknowledge(term - 1, 2)).is_empty(), "a result of an earlier term");
    let sent = server.deliver("n2", &acknowledge(term, 2));
    assert_eq!(sent.len(), 1, "{sent:?}");
    assert_eq!(
        (&*sent[0].0, &sent[0].1["type"], &sent[0].1["in_reply_to"]),
        ("c5", &json!("write_ok"), &json!(3))
    );
    assert!(server.deliver("n2", &acknowledge(term, 2)).is_empty());
    // After a restart the node has the entry, and does not answer it again.
    server.restart(raft());
    let sent = server.deliver("n2", &append(term + 1, (term, 2), &[], 2));
    assert!(sent.iter().all(|(dest, _)| dest == "n2"), "{sent:?}");
    assert_eq!(result(&sent), (false, 2));
}

#[test]
fn a_leader_answers_a_read_after_a_later_round_of_heartbeats() {
    let mut server = server();
    let term = elect(&mut server);
    let result = |round: u64| json!({"type": "append_result", "term": term, "is_refused": false, "match_index": 1, "round": round});
    server.deliver("n2", &result(1));
    assert!(server.deliver("c1", &json!({"type": "read", "msg_id": 7, "key": 1})).is_empty());
    // A response to an earlier round does not count.
    assert!(server.deliver("n2", &result(1)).is_empty());
    let sent = server.sent_in_ms(5);
    let round = sent.iter().find(|(dest, _)| dest == "n2").unwrap().1["round"].as_u64().unwrap();
    let sent = server.deliver("n2", &result(round));
    assert_eq!((&*sent[0].0, &sent[0].1["code"]), ("c1", &json!(20)), "{sent:?}");
}

#[test]
fn a_long_log_becomes_a_snapshot() {
    let mut server = server();
    for first in (0..1500).step_by(100) {
        let values: Vec<u64> = (first..first + 100).collect();
        let prev = (if first == 0 { 0 } else { 2 }, first);
        assert_eq!(
            result(&server.deliver("n2", &append(2, prev, &values, first + 100))),
            (false, first + 100)
        );
    }
    let records = server.records("n1").count();
    assert!(records < 10, "{records} records");
    server.restart(raft());
    assert_eq!(result(&server.deliver("n2", &append(2, (2, 1500), &[], 1500))), (false, 1500));
    // Entries of an old message that are in the snapshot are accepted.
    assert_eq!(result(&server.deliver("n2", &append(2, (2, 5), &[1, 2], 0))), (false, 7));
}

#[test]
fn a_request_with_an_old_id_gets_a_response_and_has_no_effect() {
    let mut server = n1_of(1, raft());
    server.pass_ms(600);
    let write =
        |msg_id: u64, value: u64| json!({"type": "write", "msg_id": msg_id, "key": 1, "value": value});
    let code = |sent: Vec<(String, Value)>| sent[0].1["code"].clone();
    assert_eq!(server.deliver("c1", &write(5, 1))[0].1["type"], "write_ok");
    assert!(server.deliver("c1", &write(5, 1)).is_empty(), "a duplicate");
    assert_eq!(code(server.deliver("c1", &write(5, 2))), 0);
    assert_eq!(code(server.deliver("c1", &write(4, 2))), 0);
    server.pass_ms(1001);
    assert_eq!(code(server.deliver("c1", &write(5, 1))), 0, "the first request has timed out");

    server.restart(raft());
    server.pass_ms(600);
    assert_eq!(code(server.deliver("c1", &write(5, 2))), 0);
    server.deliver("c1", &json!({"type": "read", "msg_id": 1, "key": 1}));
    assert_eq!(server.sent_in_ms(5)[0].1["value"], 1);
}

/// The new leader has not applied the first write when the second one arrives.
#[test]
fn a_write_whose_entry_repeats_an_id_gets_error_0() {
    let mut server = server();
    server.deliver("n2", &append(2, (0, 0), &[7], 0));
    let term = elect(&mut server);
    server.deliver("c7", &json!({"type": "write", "msg_id": 1, "key": 1, "value": 8}));
    let result =
        json!({"type": "append_result", "term": term, "is_refused": false, "match_index": 3, "round": 1});
    let sent = server.deliver("n2", &result);
    assert_eq!((&*sent[0].0, &sent[0].1["code"]), ("c7", &json!(0)));
}

#[test]
fn long_entries_and_snapshots_are_sent_in_parts() {
    let value = "x".repeat(3 << 20);
    let mut leader = server();
    let term = elect(&mut leader);
    for key in 1..=2 {
        leader.deliver("c1", &json!({"type": "write", "msg_id": key, "key": key, "value": value}));
    }
    let to_n3 =
        |sent: Vec<(String, Value)>| sent.into_iter().filter(|(dest, _)| dest == "n3").map(|(_, body)| body);
    assert_eq!(to_n3(leader.sent_in_ms(5)).next().unwrap()["entries"].as_array().unwrap().len(), 1);

    let result_of = |is_refused: bool, index: u64| json!({"type": "append_result", "term": term, "is_refused": is_refused, "match_index": index, "round": 1});
    leader.deliver("n2", &result_of(false, 3));
    // This write makes the next snapshot due.
    leader.deliver("c1", &json!({"type": "write", "msg_id": 3, "key": 3, "value": value.repeat(3)}));
    leader.deliver("n3", &result_of(true, 0));
    let parts: Vec<_> = to_n3(leader.sent_in_ms(5)).collect();
    assert!(parts.len() == 2 && parts.iter().all(|part| part["type"] == "snapshot_part"));

    let mut follower = server();
    assert!(follower.deliver("n2", &parts[1]).is_empty());
    assert!(follower.deliver("n2", &parts[1]).is_empty(), "a duplicate");
    assert_eq!(result(&follower.deliver("n2", &parts[0])), (false, 3));
    let snapshot: Value = serde_json::from_slice(follower.records("n1").next().unwrap()).unwrap();
    let registers = &snapshot["snapshot"]["registers"];
    assert!(registers["values"] == json!({"1": value, "2": value}) && registers["applied"]["c1"] == 2);
}
