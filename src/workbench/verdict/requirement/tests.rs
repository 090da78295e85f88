use super::Requirement::{ReplicatesWrites, StoresCommits, StoresWrites};
use super::writes::{KEYS_MIN, KEYS_OF_DIRECTION_MIN};
use super::*;
use crate::json::parser::Parser;
use crate::time::Instant;
use crate::workbench::checker::Interval;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Operation, Outcome};

/// Returns a successful operation of n0.
fn ok(f: &'static str, result: &str) -> Invocation {
    let result = Data::from(Parser::new().value(result.as_bytes()).unwrap());
    Invocation::new(
        Operation::new(f, result.clone()),
        Interval { invoked: Instant::START, completed: Instant::START },
        Outcome::Ok(result),
    )
}

fn second(second: u64) -> Instant {
    Instant::from_micros(second * 1_000_000)
}

fn judge(requirement: Requirement, operations: impl IntoIterator<Item = Invocation>) -> String {
    judge_with_faults(requirement, operations, &[])
}

/// Judges operations that follow each other, one in each second. Returns an empty text if they pass.
fn judge_with_faults(
    requirement: Requirement,
    operations: impl IntoIterator<Item = Invocation>,
    faults: &[Interval],
) -> String {
    let timed = (1..).map(second).zip(operations);
    let history: Vec<_> = timed
        .map(|(at, invocation)| Invocation {
            interval: Interval { invoked: at, completed: at },
            ..invocation
        })
        .collect();
    let faults = &faults.iter().map(|fault| (fault.invoked, fault.completed)).collect();
    Observed { history: &history, names: &Names::default(), faults, is_drawn: true }
        .judge(requirement)
        .map(|violation| violation.sentence)
        .unwrap_or_default()
}

/// Returns a transaction that reads (`r`) or writes (`w`) these values at the keys 0, 1 and so on.
fn txn(function: &str, values: &[&str]) -> Invocation {
    let micro_ops = values.iter().enumerate().map(|(key, value)| format!(r#"["{function}",{key},{value}]"#));
    ok("txn", &format!("[{}]", micro_ops.collect::<Vec<_>>().join(",")))
}

/// Returns a history in which n0 writes 1 and then 2 to some keys, and a node has these final reads of them.
fn final_reads(node: usize, values: &[&str]) -> Vec<Invocation> {
    let write = |value| txn("w", &vec![value; values.len()]);
    vec![write("1"), write("2"), Invocation { node, is_final: true, ..txn("r", values) }]
}

#[test]
fn most_final_reads_have_to_show_the_last_write() {
    let judge_reads = |values: &[&str]| judge(StoresWrites, final_reads(0, values));
    assert_eq!(judge_reads(&["2"; KEYS_MIN]), "");
    assert_eq!(judge_reads(&["2", "null"].repeat(KEYS_MIN)), "");
    assert_eq!(
        judge_reads(&["null"; KEYS_MIN]),
        "writes are not stored: 5 of 5 final reads miss the last write of their node; n0 at 2.000 s acknowledged a write \
         of 2 to key 0, and n0 at 3.000 s read null"
    );
    for value in ["0", "1"] {
        assert!(judge_reads(&[value; KEYS_MIN]).starts_with("writes are not stored"), "{value}");
    }
}

#[test]
fn many_reads_of_few_keys_prove_nothing() {
    for (requirement, node) in [(StoresWrites, 0), (ReplicatesWrites, 1)] {
        let mut history = final_reads(node, &["null"; KEYS_MIN - 1]);
        history.extend(vec![history[2].clone(); REQUESTS_MIN]);
        assert_eq!(judge(requirement, history), "");
    }
}

#[test]
fn stored_writes_need_not_reach_other_nodes() {
    assert_eq!(judge(StoresWrites, final_reads(1, &["null"; KEYS_MIN])), "");
}

#[test]
fn some_read_has_to_show_a_write_of_another_node() {
    let mut history = final_reads(1, &["null"; KEYS_MIN]);
    assert_eq!(
        judge(ReplicatesWrites, history.clone()),
        "writes are not replicated: no read returned a committed write of another node; n0 at 2.000 s acknowledged a write \
         of 2 to key 0, and n1 at 3.000 s read null"
    );
    history.insert(1, Invocation { node: 1, ..txn("r", &["1"]) });
    assert_eq!(judge(ReplicatesWrites, history), "");
    assert_eq!(judge(ReplicatesWrites, final_reads(0, &["2"; KEYS_MIN])), "");
}

#[test]
fn the_read_of_a_failed_write_shows_no_replication() {
    let failed = Invocation { outcome: Outcome::Fail("aborted".into()), ..ok("txn", r#"[["w",99,1]]"#) };
    let seen = [failed, Invocation { node: 1, ..ok("txn", r#"[["r",99,1]]"#) }];
    let history = [&seen, &final_reads(1, &["null"; KEYS_MIN])[..]].concat();
    assert!(judge(ReplicatesWrites, history).starts_with("writes are not replicated"));
}

#[test]
fn an_earlier_write_without_a_success_hides_no_violation() {
    let after = |outcome, reads| [vec![Invocation { outcome, ..txn("w", &["7"; KEYS_MIN]) }], reads].concat();
    for outcome in [Outcome::Fail("aborted".into()), Outcome::Info("timeout".into())] {
        let history = after(outcome, final_reads(1, &["null"; KEYS_MIN]));
        assert!(judge(ReplicatesWrites, history).starts_with("writes are not replicated"));
    }
    let judge_shown = |outcome| judge(StoresWrites, after(outcome, final_reads(0, &["7"; KEYS_MIN])));
    assert!(judge_shown(Outcome::Fail("aborted".into())).starts_with("writes are not stored"));
    assert_eq!(judge_shown(Outcome::Info("timeout".into())), "", "it can take effect later");
}

#[test]
fn one_direction_is_not_enough() {
    let of_n1 = Invocation { node: 1, ..ok("txn", r#"[["w",99,1]]"#) };
    let one_direction = [of_n1, ok("txn", r#"[["r",99,1]]"#)];
    let judge_keys =
        |keys| judge(ReplicatesWrites, [&one_direction, &final_reads(1, &vec!["null"; keys])[..]].concat());
    assert_eq!(judge_keys(KEYS_OF_DIRECTION_MIN - 1), "");
    assert!(judge_keys(KEYS_OF_DIRECTION_MIN).contains("no read at n1 returned a committed write of n0"));
}

#[test]
fn other_nodes_do_not_outvote_one_that_stores_nothing() {
    let at_n1 =
        |history: Vec<Invocation>| history.into_iter().map(|one| Invocation { node: 1, process: 1, ..one });
    let commits = |committed| [vec![commit(4)], lists(committed, REQUESTS_MIN)].concat();
    let history = commits(r#"{"k":4}"#).into_iter().chain(at_n1(commits("{}")));
    assert!(judge(StoresCommits, history).starts_with("commits are not stored at n1: "));

    let history =
        final_reads(0, &["2"; KEYS_MIN]).into_iter().chain(at_n1(final_reads(0, &["null"; KEYS_MIN])));
    assert!(judge(StoresWrites, history).starts_with("writes are not stored at n1: "));
}

#[test]
fn a_fault_near_a_write_excuses_its_replication() {
    let judge_fault = |from, to| {
        let fault = Interval { invoked: second(from), completed: second(to) };
        judge_with_faults(ReplicatesWrites, final_reads(1, &["null"; KEYS_MIN]), &[fault])
    };
    assert_eq!([judge_fault(0, 1), judge_fault(3, 4)], ["", ""]);
    for (from, to) in [(0, 0), (4, 5)] {
        assert!(judge_fault(from, to).starts_with("writes are not replicated"), "{from}");
    }
}

#[test]
fn one_of_many_writes_has_to_succeed() {
    let refused = Invocation { outcome: Outcome::Fail("no".into()), ..txn("w", &["1"]) };
    assert_eq!(judge(StoresWrites, vec![refused.clone(); REQUESTS_MIN - 1]), "");
    assert!(
        judge(StoresWrites, vec![refused; REQUESTS_MIN]).contains("no transaction with a write succeeded")
    );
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
        let ignored = [vec![commit(4)], lists(nothing, REQUESTS_MIN)].concat();
        assert!(judge(StoresCommits, ignored.clone()).starts_with("commits are not stored"), "{nothing}");
        assert_eq!(judge(StoresCommits, [ignored, lists(r#"{"k":4}"#, REQUESTS_MIN)].concat()), "");
    }
}

#[test]
fn most_lists_have_to_show_the_last_commit_of_their_client() {
    let history = |commits: &[Invocation]| [commits, &lists(r#"{"k":2}"#, REQUESTS_MIN)].concat();
    let first_is_kept = history(&[commit(2), commit(7)]);
    assert!(judge(StoresCommits, first_is_kept.clone()).starts_with("later commits are not stored"));
    let fault = Interval { invoked: second(2), completed: second(3) };
    assert_eq!(judge_with_faults(StoresCommits, first_is_kept, &[fault]), "");

    let of_other = |offset| Invocation { process: 1, ..commit(offset) };
    assert_eq!(judge(StoresCommits, history(&[commit(2), of_other(7)])), "", "commits of each client");
    assert_eq!(judge(StoresCommits, history(&[commit(7), of_other(2)])), "", "the last commit is kept");
}

#[test]
fn lists_that_prove_nothing_pass() {
    let many = lists("{}", REQUESTS_MIN);
    assert_eq!(judge(StoresCommits, [vec![commit(4)], lists("{}", REQUESTS_MIN - 1)].concat()), "");
    assert_eq!(judge(StoresCommits, [vec![commit(0)], many.clone()].concat()), "");
    assert_eq!(judge(StoresCommits, [many.clone(), vec![commit(4)]].concat()), "");
    assert_eq!(
        judge(StoresCommits, [vec![Invocation { node: 1, process: 1, ..commit(4) }], many].concat()),
        ""
    );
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
    assert!(judge(StoresCommits, vec![refused; REQUESTS_MIN]).contains("no commit_offsets succeeded"));
    let refused = Invocation { outcome: Outcome::Fail("no".into()), ..ok("assign", r#"["k"]"#) };
    assert!(
        judge(StoresCommits, vec![refused; REQUESTS_MIN]).contains("no list_committed_offsets succeeded")
    );
}
