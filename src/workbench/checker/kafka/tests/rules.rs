//! An example of each rule, beside a similar history that follows the rule.

use super::*;

#[test]
fn an_offset_has_one_message() {
    let with_offset =
        |offset| script().send(0, "x", 1, 0).send(1, "x", 2, offset).poll(2, "x", &[(offset, 2)]).found();
    assert_eq!(with_offset(0), ["inconsistent-offsets", "lost-write", "unseen"]);
    assert_eq!(with_offset(1), ["lost-write", "unseen"]);
}

#[test]
fn keys_have_their_own_offsets_and_messages() {
    let mut script = script();
    script.send(0, "x", 1, 0).send(0, "y", 2, 0).send(0, "y", 1, 1);
    assert_eq!(script.poll(1, "x", &[(0, 1)]).poll(1, "y", &[(0, 2), (1, 1)]).found(), NONE);
}

#[test]
fn a_message_has_one_offset() {
    assert_eq!(script().send(0, "x", 1, 1).poll(1, "x", &[(3, 1)]).found(), ["duplicate"]);
    assert_eq!(script().send(0, "x", 1, 1).poll(1, "x", &[(1, 1)]).found(), NONE);
}

#[test]
fn a_message_is_lost_only_if_a_later_message_was_polled() {
    let polling = |pairs| script().send(0, "x", 1, 0).send(0, "x", 2, 1).poll(1, "x", pairs).found();
    assert_eq!(polling(&[(1, 2)][..]), ["lost-write", "unseen"]);
    assert_eq!(polling(&[(0, 1)]), ["unseen"]);
    assert_eq!(polling(&[(0, 1), (1, 2)]), NONE);
}

#[test]
fn only_an_acknowledged_message_must_be_polled() {
    assert_eq!(log().send(1, "x", 4, 40).found(), ["unseen"]);
    assert_eq!(log().attempt(1, "x", 4, Completion::Info).found(), NONE);
}

#[test]
fn a_failed_send_is_never_polled() {
    let after = |completion| script().attempt(0, "x", 1, completion).poll(1, "x", &[(0, 1)]).clone();
    assert_eq!(after(Completion::Fail).found(), ["G1a"]);
    assert_eq!(after(Completion::Info).verdict(), Verdict::Valid);
}

#[test]
fn a_failed_send_can_be_retried() {
    let mut script = script();
    script.attempt(0, "x", 1, Completion::Fail).send(0, "x", 1, 0);
    assert_eq!(script.poll(1, "x", &[(0, 1)]).found(), NONE);
}

#[test]
fn a_polled_message_was_sent_to_its_key() {
    let sent_to = |key| script().attempt(0, key, 1, Completion::Info).poll(1, "x", &[(0, 1)]).found();
    assert_eq!(sent_to("y"), ["phantom"]);
    assert_eq!(sent_to("x"), NONE);
}

#[test]
fn a_message_is_not_polled_before_it_is_sent() {
    assert_eq!(script().poll(1, "x", &[(0, 1)]).send(0, "x", 1, 0).found(), ["G1c-realtime"]);
    assert_eq!(script().poll(1, "x", &[(0, 1)]).without_pause().send(0, "x", 1, 0).found(), NONE);
}

#[test]
fn a_poll_skips_no_message() {
    assert_eq!(log().poll(1, "x", &[(0, 0), (20, 2)]).found(), ["int-poll-skip"]);
    assert_eq!(log().poll(1, "x", &[(0, 0), (10, 1)]).found(), NONE, "offsets can have gaps");
}

#[test]
fn a_poll_has_the_order_of_the_log() {
    assert_eq!(log().poll(1, "x", &[(10, 1), (0, 0)]).found(), ["int-nonmonotonic-poll"]);
    assert_eq!(log().poll(1, "x", &[(10, 1), (10, 1)]).found(), ["int-nonmonotonic-poll"]);
    assert_eq!(log().poll(1, "x", &[(10, 1), (20, 2)]).found(), NONE);
}

/// Returns [`log`], after process 1 polled the first two messages.
fn half_polled() -> Script {
    log().assign(1, &["x"], &[]).poll(1, "x", &[(0, 0), (10, 1)]).clone()
}

#[test]
fn a_poll_continues_after_the_previous_poll_of_its_process() {
    assert_eq!(half_polled().poll(1, "x", &[(30, 3)]).found(), ["poll-skip"]);
    assert_eq!(half_polled().poll(1, "x", &[(10, 1)]).found(), ["nonmonotonic-poll"]);
    assert_eq!(half_polled().poll(1, "x", &[(20, 2)]).found(), NONE);
    assert_eq!(half_polled().poll(2, "x", &[(30, 3)]).found(), NONE);
}

#[test]
fn an_empty_poll_keeps_the_offset() {
    assert_eq!(half_polled().poll(1, "x", &[]).poll(1, "x", &[(30, 3)]).found(), ["poll-skip"]);
    assert_eq!(half_polled().poll(1, "x", &[]).poll(1, "x", &[(20, 2)]).found(), NONE);
}

#[test]
fn an_assign_keeps_the_offsets_of_its_keys_only() {
    let mut kept = half_polled();
    kept.assign(1, &["y", "x"], &[("x", 0)]);
    assert_eq!(kept.poll(1, "x", &[(0, 0)]).found(), ["nonmonotonic-poll"]);

    let mut removed = half_polled();
    removed.assign(1, &["y"], &[]).assign(1, &["x"], &[]);
    assert_eq!(removed.poll(1, "x", &[(0, 0)]).found(), NONE);
}

#[test]
fn a_failed_assign_has_no_effect() {
    for (completion, found) in [(Completion::Fail, &["poll-skip"][..]), (Completion::Info, &[])] {
        let assign = Action::Assign { keys: Vec::new(), start: Start::Zero, committed: Vec::new() };
        assert_eq!(half_polled().push(1, completion, assign).poll(1, "x", &[(30, 3)]).found(), found);
    }
}

#[test]
fn a_failed_poll_can_advance_the_offset() {
    let after = |completion| half_polled().empty_poll(1, completion).poll(1, "x", &[(30, 3)]).found();
    assert_eq!(after(Completion::Ok), ["poll-skip"]);
    assert_eq!(after(Completion::Fail), NONE);
}

#[test]
fn a_poll_can_return_keys_that_are_not_assigned() {
    assert_eq!(half_polled().send(0, "y", 1, 0).poll(1, "y", &[(0, 1)]).found(), NONE);
}

#[test]
fn an_indeterminate_send_has_the_offset_at_which_it_was_polled() {
    let sent_by = |process| {
        let mut script = script();
        script.send(0, "x", 1, 5).attempt(process, "x", 2, Completion::Info);
        script.poll(2, "x", &[(4, 2), (5, 1)]).found()
    };
    assert_eq!(sent_by(0), ["nonmonotonic-send"]);
    assert_eq!(sent_by(1), NONE);
}

#[test]
fn an_indeterminate_send_can_follow_the_next_one_of_its_process() {
    let mut script = script();
    script.attempt(0, "x", 1, Completion::Info).send(0, "x", 2, 0);
    assert_eq!(script.poll(0, "x", &[(0, 2), (1, 1)]).found(), NONE);
}

#[test]
fn a_failed_send_has_no_order() {
    let mut script = script();
    script.send(1, "x", 2, 4).send(0, "x", 1, 5).attempt(0, "x", 2, Completion::Fail);
    assert_eq!(script.poll(2, "x", &[(4, 2), (5, 1)]).found(), NONE);
}

#[test]
fn a_committed_offset_can_be_one_gap_beyond_the_log() {
    assert_eq!(log().assign(1, &["x"], &[("x", 41)]).found(), ["commit-from-nowhere"]);
    assert_eq!(log().assign(1, &["x"], &[("x", 40)]).found(), NONE);
}

#[test]
fn an_indeterminate_send_can_extend_the_log_but_a_crash_cannot() {
    let committed = log().assign(1, &["x"], &[("x", 99)]).clone();
    assert_eq!(committed.clone().push(2, Completion::Info, Action::Crash).found(), ["commit-from-nowhere"]);
    assert_eq!(committed.clone().attempt(2, "x", 4, Completion::Info).found(), NONE);
}

#[test]
fn only_a_later_process_of_the_same_node_replaces_failed_final_polls() {
    let failed = script().at_node(0).rewind(1, &["x"]).empty_poll(1, Completion::Info).clone();
    let later_at =
        |node| results_of(&failed.clone().at_node(node).rewind(2, &["x"]).poll(2, "x", &[]).history);
    assert_eq!(later_at(0).blind, [0; 0]);
    assert_eq!(later_at(1).blind, [1]);

    let mut earlier = script();
    earlier.at_node(0).rewind(2, &["x"]).poll(2, "x", &[]);
    earlier.rewind(1, &["x"]).empty_poll(1, Completion::Info);
    assert_eq!(results_of(&earlier.history).blind, [1]);
}

#[test]
fn final_polls_follow_a_rewind() {
    let blind = |script: &Script| results_of(&script.history).blind;
    assert_eq!(blind(script().poll(1, "x", &[]).rewind(1, &["x"]).empty_poll(1, Completion::Fail)), [1]);
    assert_eq!(blind(script().assign(1, &["x"], &[]).empty_poll(1, Completion::Fail)), [0; 0]);
    assert_eq!(blind(script().rewind(1, &["x"])), [0; 0]);
}

#[test]
fn indeterminate_sends_are_part_of_the_log_once_they_are_polled() {
    let mut skips = script();
    for (process, value) in [(3, 1), (4, 2), (5, 3), (6, 4), (7, 7)] {
        skips.attempt(process, "x", value, Completion::Info);
    }
    skips.poll(0, "x", &[(1, 1), (2, 2)]).poll(1, "x", &[(3, 3)]).poll(0, "x", &[(4, 4)]);
    skips.send(2, "x", 6, 6).poll(0, "x", &[(7, 7)]);
    assert_eq!(skips.found(), ["lost-write", "unseen", "poll-skip"]);
    assert_eq!(results_of(&skips.history).anomalies[&Kind::Skip].total, 2);

    let mut twice = script();
    twice.send(0, "x", 1, 1).attempt(1, "x", 2, Completion::Info).poll(2, "x", &[(2, 2), (3, 1)]);
    assert_eq!(twice.found(), ["duplicate"]);
}
