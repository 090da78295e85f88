use super::Requirement::{StoresCommits, StoresWrites};
use super::*;
use crate::json::parser::Parser;
use crate::time::Instant;
use crate::workbench::checker::Interval;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Operation, Outcome};

/// Returns a successful operation of n0.
fn ok(f: &'static str, result: &str) -> Invocation {
    let result = Data::from(Parser::new().value(result.as_bytes()).unwrap());
    Invocation {
        process: 0,
        node: 0,
        operation: Operation::new(f, result.clone()),
        interval: Interval { invoked: Instant::START, completed: Instant::START },
        outcome: Outcome::Ok(result),
        is_final: false,
        is_probe: false,
        error: None,
    }
}

/// Judges operations that follow each other, one in each second. Returns an empty text if they pass.
fn judge(requirement: Requirement, operations: impl IntoIterator<Item = Invocation>) -> String {
    let timed = (1..).zip(operations).map(|(second, invocation)| {
        let at = Instant::from_micros(second * 1_000_000);
        Invocation { interval: Interval { invoked: at, completed: at }, ..invocation }
    });
    requirement.judge(&timed.collect::<Vec<_>>(), &Names::default()).unwrap_or_default()
}

/// Judges the final reads of two keys at a node, after n0 has written 1 and then 2 to both.
fn judge_final_reads(node: usize, [one, other]: [&str; 2]) -> String {
    let reads = ok("txn", &format!(r#"[["r",7,{one}],["r",8,{other}]]"#));
    let writes = [r#"[["w",7,1],["w",8,1]]"#, r#"[["w",7,2],["w",8,2]]"#].map(|writes| ok("txn", writes));
    judge(StoresWrites, writes.into_iter().chain([Invocation { node, is_final: true, ..reads }]))
}

#[test]
fn most_final_reads_have_to_show_the_last_write() {
    assert_eq!(judge_final_reads(0, ["2", "2"]), "");
    assert_eq!(judge_final_reads(0, ["2", "null"]), "");
    assert_eq!(
        judge_final_reads(0, ["null", "null"]),
        "writes are not stored: 2 of 2 final reads miss the last write of their node; n0 at 2.000 s acknowledged a write \
         of 2 to key 7, and n0 at 3.000 s read null"
    );
    for reads in [["0", "0"], ["1", "1"]] {
        assert!(judge_final_reads(0, reads).starts_with("writes are not stored"), "{reads:?}");
    }
}

#[test]
fn writes_need_not_reach_other_nodes() {
    assert_eq!(judge_final_reads(1, ["null", "null"]), "");
}

#[test]
fn some_write_has_to_succeed() {
    let refused = Invocation { outcome: Outcome::Fail("no".into()), ..ok("txn", r#"[["w",7,1]]"#) };
    assert!(judge(StoresWrites, [refused]).contains("no transaction with a write succeeded"));
}

fn commit(offset: i64) -> Invocation {
    ok("poll", &format!(r#"[["poll",{{"k":[[{offset},1]]}}]]"#))
}

fn lists(committed: &str, count: usize) -> Vec<Invocation> {
    vec![ok("assign", &format!(r#"{{"keys":["k"],"from":"zero","committed":{committed}}}"#)); count]
}

#[test]
fn some_list_has_to_show_a_commit() {
    for nothing in ["{}", r#"{"k":null}"#, r#"{"k":0}"#, r#"{"k":-1}"#] {
        let ignored = [vec![commit(4)], lists(nothing, commits::REQUESTS_MIN)].concat();
        assert!(judge(StoresCommits, ignored.clone()).starts_with("commits are not stored"), "{nothing}");
        assert_eq!(judge(StoresCommits, [ignored, lists(r#"{"k":4}"#, 1)].concat()), "");
    }
}

#[test]
fn lists_that_prove_nothing_pass() {
    let many = lists("{}", commits::REQUESTS_MIN);
    assert_eq!(judge(StoresCommits, [vec![commit(4)], lists("{}", commits::REQUESTS_MIN - 1)].concat()), "");
    assert_eq!(judge(StoresCommits, [vec![commit(0)], many.clone()].concat()), "");
    assert_eq!(judge(StoresCommits, [many.clone(), vec![commit(4)]].concat()), "");
    assert_eq!(judge(StoresCommits, [vec![Invocation { node: 1, ..commit(4) }], many].concat()), "");
}

#[test]
fn a_list_is_at_most_one_offset_ahead_of_the_commits() {
    let judge_list =
        |committed| judge(StoresCommits, [vec![commit(4)], lists(committed, 1), vec![commit(9)]].concat());
    assert_eq!(judge_list(r#"{"k":5}"#), "");
    assert_eq!(
        judge_list(r#"{"k":6}"#),
        "an offset is listed without a commit: n0 at 2.000 s listed offset 6 of key k, whose highest commit was 4"
    );
}

#[test]
fn some_commit_and_some_list_have_to_succeed() {
    let refused = ok("poll", r#"[["poll",{"k":[[4,1]]},"not supported"]]"#);
    assert!(
        judge(StoresCommits, vec![refused; commits::REQUESTS_MIN]).contains("no commit_offsets succeeded")
    );
    let refused = Invocation { outcome: Outcome::Fail("no".into()), ..ok("assign", r#"["k"]"#) };
    assert!(
        judge(StoresCommits, vec![refused; commits::REQUESTS_MIN])
            .contains("no list_committed_offsets succeeded")
    );
}
