//! The sentences, causes, counts and lags of the results.

use super::*;

fn first(script: &Script, kind: Kind) -> Anomaly {
    results_of(&script.history).anomalies[&kind].listed[0].clone()
}

fn missed(send: usize, message: &str, polls: &[usize]) -> Cause {
    Cause::Missed { send, message: message.to_owned(), polls: polls.to_vec() }
}

/// The time of the poll with the highest lag, and the lag, in milliseconds.
fn worst_lag(script: &Script) -> Option<(u64, u64)> {
    results_of(&script.history).worst_lag.map(|lag| (lag.at.as_micros() / 1_000, lag.age.as_micros() / 1_000))
}

#[test]
fn sentences_have_the_names_of_clients() {
    let mut script = script();
    script.at_node(2).send(0, "x", 1, 0);
    for process in [1, 2] {
        script.rewind(process, &["x"]).empty_poll(process, Completion::Info);
    }

    let names = Arc::new(Names::of_clients([(0, 10), (1, 11), (2, 12)].into()));
    assert_eq!(
        check(&script.history, &names).explain(),
        [
            "unseen: key x: message 1 at offset 0 was acknowledged (c10, n2 at 1.500 s), but no poll returned it by the \
             end of the test",
            "unseen messages may exist: at the end no poll of c11, c12 succeeded"
        ]
    );
}

#[test]
fn a_skip_names_the_skipped_message_and_its_send() {
    let skip = first(log().poll(1, "x", &[(0, 0)]).poll(1, "x", &[(20, 2)]), Kind::Skip);
    assert_eq!(
        skip.sentence,
        "key x: a client's poll ended with 0 at offset 0 (c1, 6.500 s), and its next poll began with 2 at offset 20 \
         (c1, 7.500 s): it skipped 1 at offset 10"
    );
    assert_eq!(skip.cause, Some(missed(1, "1", &[6])));
}

#[test]
fn a_skip_to_a_duplicate_names_its_second_offset() {
    let mut script = script();
    script.send(0, "x", 1, 0).send(0, "x", 2, 1).poll(1, "x", &[(0, 1), (1, 2), (2, 2)]);
    let skip = first(&script, Kind::SkipInPoll);
    assert!(skip.sentence.ends_with(": the order is ambiguous, because 2 has 2 as its second offset"));
    assert_eq!(skip.cause, None);

    let repeated = first(&script, Kind::NonmonotonicInPoll);
    assert!(repeated.sentence.ends_with("and then 2 at offset 2, which is not a later message"));
}

#[test]
fn the_longest_skip_is_listed_first() {
    let mut script = log();
    script.poll(1, "x", &[(0, 0), (20, 2)]).poll(2, "x", &[(0, 0), (30, 3)]);
    assert_eq!(first(&script, Kind::SkipInPoll).operation, 6);
    assert_eq!(results_of(&script.history).broken, [(Key(0), Some(30))]);
}

#[test]
fn the_send_that_goes_back_furthest_is_listed_first() {
    let mut script = script();
    script.send(0, "x", 1, 4).send(0, "x", 2, 3).send(1, "x", 3, 2).send(1, "x", 4, 0).send(2, "x", 5, 1);
    assert_eq!(first(&script, Kind::NonmonotonicSend).offset, Some(0));
}

#[test]
fn only_the_first_cases_have_a_cause() {
    let mut script = script();
    for value in 0..4 {
        script.send(0, "x", value, value);
    }
    let results = results_of(&script.history);
    let listed = &results.anomalies[&Kind::Unseen].listed;
    assert!(listed.iter().map(|anomaly| anomaly.cause.is_some()).eq([true, true, true, false]));
}

#[test]
fn an_unseen_message_was_missed_by_the_last_polls_of_its_key() {
    let mut script = script();
    script.at_node(0).assign(1, &["x"], &[]).send(0, "x", 7, 0).poll(1, "x", &[]).poll(1, "x", &[]);
    script.at_node(1).assign(2, &["x"], &[]).poll(2, "x", &[]);
    script.empty_poll(2, Completion::Fail).assign(2, &["y"], &[]).poll(2, "y", &[]).poll(3, "x", &[]);
    assert_eq!(first(&script, Kind::Unseen).cause, Some(missed(1, "7", &[3, 5])));
}

#[test]
fn a_lost_message_was_missed_only_by_polls_that_requested_its_offset() {
    let mut script = script();
    script.send(0, "x", 6, 0).send(0, "x", 7, 1).send(0, "x", 8, 2);
    script.assign(1, &["x"], &[]).poll(1, "x", &[(0, 6), (2, 8)]).poll(1, "x", &[]);
    let cause = |script: &Script| first(script, Kind::LostWrite).cause.unwrap();
    assert_eq!(cause(&script), missed(1, "7", &[4]));

    // The first response can end at any offset.
    script.rewind(1, &["x"]).poll(1, "x", &[(0, 6)]);
    assert_eq!(cause(&script), missed(1, "7", &[4]));
    script.poll(1, "x", &[(2, 8)]).poll(1, "x", &[]);
    assert_eq!(cause(&script), missed(1, "7", &[8]));
}

#[test]
fn a_message_in_the_wrong_order_was_not_missed() {
    let skip = first(log().poll(1, "x", &[(0, 0), (20, 2), (10, 1)]), Kind::SkipInPoll);
    assert_eq!(skip.cause, None);
}

#[test]
fn a_duplicate_has_a_cause_if_one_poll_has_both_offsets() {
    let mut script = script();
    script.at_node(0).send(0, "x", 7, 0).at_node(1).poll(1, "x", &[(0, 7), (1, 7)]);
    let twice = Cause::Twice { send: 0, message: "7".to_owned(), seen: 1 };
    assert_eq!(first(&script, Kind::Duplicate).cause, Some(twice));
}

#[test]
fn a_poll_that_is_concurrent_with_the_send_missed_nothing() {
    let cause = |script: &Script| first(script, Kind::Unseen).cause.unwrap();
    assert_eq!(cause(script().send(0, "x", 7, 0).without_pause().poll(1, "x", &[])), missed(0, "7", &[]));
    assert_eq!(cause(script().send(0, "x", 7, 0).poll(1, "x", &[])), missed(0, "7", &[1]));
}

#[test]
fn a_duplicate_has_a_cause_if_one_node_has_both_offsets() {
    let polled_at = |node| {
        let mut script = script();
        script.at_node(0).send(0, "x", 7, 0).at_node(node).poll(1, "x", &[(1, 7)]);
        first(&script, Kind::Duplicate).cause
    };
    assert_eq!(polled_at(0), Some(Cause::Twice { send: 0, message: "7".to_owned(), seen: 1 }));
    assert_eq!(polled_at(1), None);
}

#[test]
fn two_sends_are_the_cause_of_an_offset_with_two_messages() {
    let anomaly = first(script().send(0, "x", 1, 0).send(1, "x", 2, 0), Kind::InconsistentOffsets);
    assert_eq!(anomaly.cause, Some(Cause::SameOffset { first: 0, again: 1 }));
}

#[test]
fn sends_with_other_offsets_are_not_the_cause_of_an_offset_with_two_messages() {
    let mut script = script();
    script.send(0, "x", 1, 0).send(1, "x", 2, 1).poll(2, "x", &[(1, 1)]);
    assert_eq!(first(&script, Kind::InconsistentOffsets).cause, None);
}

#[test]
fn requests_that_never_succeeded_are_reported() {
    let poll = |commit| Action::Poll { lists: Vec::new(), commit };
    let assign = Action::Assign { keys: Vec::new(), start: Start::Zero, committed: Vec::new() };
    let mut script = log();
    script.push(1, Completion::Ok, poll(Commit::Failed)).push(1, Completion::Fail, assign).rewind(1, &[]);
    assert_eq!(
        script.explain(),
        [
            "the only commit_offsets did not succeed",
            "the only list_committed_offsets did not succeed, so committed offsets were not checked"
        ]
    );

    script.push(1, Completion::Ok, poll(Commit::Ok)).assign(1, &[], &[]);
    let results = results_of(&script.history);
    assert_eq!(results.explain(), NONE);
    assert_eq!((results.sent, results.polled), (4, 4));
    assert_eq!((results.commits, results.commits_ok, results.lists), (2, 1, (2, 1)));
}

#[test]
fn a_poll_lags_only_behind_earlier_messages() {
    let sent = script().assign(1, &["x"], &[]).send(0, "x", 1, 0).clone();
    assert_eq!(worst_lag(sent.clone().poll(1, "x", &[])), Some((3_000, 500)));
    assert_eq!(worst_lag(sent.clone().without_pause().poll(1, "x", &[])), None);
    assert_eq!(worst_lag(sent.clone().poll(1, "x", &[(0, 1)])), None);
}

#[test]
fn a_new_key_starts_after_its_committed_offset() {
    let committed = |offset| worst_lag(log().assign(1, &["x"], &[("x", offset)]).poll(1, "x", &[]));
    assert_eq!(committed(20), Some((7_000, 2_500)));
    assert_eq!(committed(30), None);
}

#[test]
fn each_interval_has_its_highest_lag() {
    let mut script = script();
    script.assign(1, &["x"], &[]).send(0, "x", 1, 0);
    for _ in 0..3 {
        script.poll(1, "x", &[]);
    }
    // The test lasts 800 s, so that an interval lasts 4 s.
    script.now = 799_000_000;
    script.push(2, Completion::Info, Action::Crash);

    let results = results_of(&script.history);
    assert!(results.lags_by_key.iter().map(|lag| lag.age.as_micros()).eq([1_500_000, 2_500_000]));
    assert_eq!(results.lags_by_process, results.lags_by_key);
    assert_eq!(worst_lag(&script), Some((5_000, 2_500)));
}

#[test]
fn a_message_that_is_polled_by_its_acknowledgement_is_never_unseen() {
    let mut script = script();
    script.send(0, "x", 1, 0);
    script.without_pause().without_pause().poll(1, "x", &[(0, 1)]);
    assert_eq!(results_of(&script.history).unseen, []);
}
