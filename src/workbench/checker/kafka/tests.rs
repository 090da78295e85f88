//! Histories of a few operations.

mod definitions;
mod reports;
mod rules;

use super::*;
use crate::workbench::checker::interval;

fn results_of(history: &History) -> KafkaResults {
    check(history, &Arc::default())
}

/// Builds a history of successive operations.
#[derive(Clone, Default)]
struct Script {
    history: History,
    now: u64,
    /// The node of the next operations.
    node: Option<usize>,
}

impl Script {
    fn message(&mut self, key: &str, value: i64) -> Message {
        let key = self.history.key(key);
        self.history.message(key, Payload::Integer(value))
    }

    fn push(&mut self, process: u64, completion: Completion, action: Action) -> &mut Self {
        self.now += 1_000_000;
        let interval = interval(self.now, self.now + 500_000);
        self.history.push(LogOperation { process, node: self.node, interval, completion, action });
        self
    }

    fn send(&mut self, process: u64, key: &str, value: i64, offset: i64) -> &mut Self {
        let message = self.message(key, value);
        self.push(process, Completion::Ok, Action::Send { message, offset: Some(offset) })
    }

    /// Adds a send that failed or is indeterminate.
    fn attempt(&mut self, process: u64, key: &str, value: i64, completion: Completion) -> &mut Self {
        let message = self.message(key, value);
        self.push(process, completion, Action::Send { message, offset: None })
    }

    /// Adds a poll without messages.
    fn empty_poll(&mut self, process: u64, completion: Completion) -> &mut Self {
        self.push(process, completion, Action::Poll { lists: Vec::new(), commit: Commit::None })
    }

    fn at_node(&mut self, node: usize) -> &mut Self {
        self.node = Some(node);
        self
    }

    /// Lets the next operation be invoked in the microsecond in which the last one completed.
    fn without_pause(&mut self) -> &mut Self {
        self.now -= 500_000;
        self
    }

    fn poll(&mut self, process: u64, key: &str, pairs: &[(i64, i64)]) -> &mut Self {
        let list = pairs.iter().map(|&(offset, value)| (offset, self.message(key, value))).collect();
        let lists = vec![(self.history.key(key), list)];
        self.push(process, Completion::Ok, Action::Poll { lists, commit: Commit::None })
    }

    fn assign(&mut self, process: u64, keys: &[&str], committed: &[(&str, i64)]) -> &mut Self {
        let committed = committed.iter().map(|&(key, offset)| (self.history.key(key), offset)).collect();
        let keys = keys.iter().map(|key| self.history.key(key)).collect();
        self.push(process, Completion::Ok, Action::Assign { keys, start: Start::Committed, committed })
    }

    fn rewind(&mut self, process: u64, keys: &[&str]) -> &mut Self {
        let keys = keys.iter().map(|key| self.history.key(key)).collect();
        let action = Action::Assign { keys, start: Start::Rewind, committed: Vec::new() };
        self.push(process, Completion::Ok, action)
    }

    /// The names of the anomalies that the checker finds.
    fn found(&self) -> Vec<&'static str> {
        results_of(&self.history).anomalies.keys().map(|kind| kind.name()).collect()
    }

    fn explain(&self) -> Vec<String> {
        results_of(&self.history).explain()
    }

    fn verdict(&self) -> Verdict {
        results_of(&self.history).verdict
    }
}

const NONE: [&str; 0] = [];

fn script() -> Script {
    Script::default()
}

/// Returns a script in which key `x` has the messages 0 to 3 at the offsets 0, 10, 20 and 30. Process 9 polled them all.
fn log() -> Script {
    let mut log = script();
    for value in 0..4 {
        log.send(0, "x", value, 10 * value);
    }
    log.poll(9, "x", &[(0, 0), (10, 1), (20, 2), (30, 3)]);
    log
}

#[test]
fn anomalies_are_described() {
    let mut unsent = Script::default();
    unsent.send(0, "x", 1, 0).poll(1, "x", &[(0, 1), (1, 9)]);
    let mut reused = Script::default();
    reused.send(0, "x", 1, 0).send(1, "x", 2, 0).poll(2, "x", &[(0, 1), (0, 2)]);
    let mut skips = Script::default();
    for value in 0..4 {
        skips.send(0, "x", value, 10 * value);
    }
    skips.poll(1, "x", &[(0, 0), (10, 1), (20, 2), (30, 3)]).poll(1, "x", &[(0, 0), (30, 3)]);
    for (script, sentence) in [
        (
            unsent,
            "phantom: key x: message 9 was polled at offset 1 (c1, 2.500 s), but no client sent it. Maelstrom has no \
             verdict for such a test",
        ),
        (
            reused,
            "inconsistent-offsets: key x: two messages are at offset 0: 1 (send of c0, 1.500 s) and 2 (send of c1, 2.500 s)",
        ),
        (
            skips,
            "int-poll-skip: key x: one poll (c1, 6.500 s) returned 0 at offset 0 and then 3 at offset 30, without 1 \
             at offset 10 and 1 more",
        ),
    ] {
        assert_eq!(script.explain()[0], sentence);
    }
}

#[test]
fn offsets_can_have_any_size() {
    let mut huge = Script::default();
    let last = i64::MAX;
    huge.assign(1, &["x"], &[]).send(0, "x", 1, 1 << 53).send(0, "x", 2, last);
    huge.poll(1, "x", &[(1 << 53, 1), (last, 2)]);
    assert_eq!((huge.found(), huge.verdict()), (vec![], Verdict::Valid));
}

#[test]
fn a_history_without_messages_is_unknown() {
    let mut nothing = Script::default();
    assert_eq!(nothing.verdict(), Verdict::Unknown);

    nothing.attempt(0, "x", 1, Completion::Info).poll(1, "x", &[]);
    assert_eq!(nothing.verdict(), Verdict::Unknown);
    assert_eq!(nothing.explain(), ["no message was sent or polled, so nothing was checked"]);
}

#[test]
fn a_process_can_rewind() {
    let mut script = Script::default();
    script.send(0, "x", 1, 0).poll(1, "x", &[(0, 1)]).rewind(1, &["x"]).poll(1, "x", &[(0, 1)]);
    assert_eq!(script.found(), NONE);
    assert_eq!(script.poll(1, "x", &[(0, 1)]).found(), ["nonmonotonic-poll"]);
}

#[test]
fn a_committed_offset_beyond_the_end_of_the_log_is_an_anomaly() {
    // A committed offset can be old, or the offset of the next message. 0 and -1 mean that there is no commit.
    for (key, offset, found) in [
        ("x", 0, &[][..]),
        ("x", 2, &[]),
        ("x", 3, &["commit-from-nowhere"]),
        ("y", -1, &[]),
        ("y", 0, &[]),
        ("y", 2, &["commit-from-nowhere"]),
    ] {
        let mut script = Script::default();
        script.send(0, "x", 1, 0).send(0, "x", 2, 1).assign(1, &["x"], &[]).poll(1, "x", &[(0, 1), (1, 2)]);
        assert_eq!(script.assign(2, &["x", "y"], &[(key, offset)]).found(), found, "{key} {offset}");
        assert_eq!(script.empty_poll(3, Completion::Info).found(), NONE, "process 3 can have polled more");
    }
}

#[test]
fn a_test_in_which_all_commits_fail_is_not_valid() {
    for (commits, verdict) in [
        (&[][..], Verdict::Valid),
        (&[Commit::Failed, Commit::Ok], Verdict::Valid),
        (&[Commit::Failed, Commit::None], Verdict::Unknown),
        (&[Commit::Failed; COMMITS_MIN - 1], Verdict::Unknown),
        (&[Commit::Failed; COMMITS_MIN], Verdict::Invalid),
    ] {
        let mut script = Script::default();
        script.send(0, "x", 1, 0).assign(1, &["x"], &[]).poll(1, "x", &[(0, 1)]);
        for &commit in commits {
            script.push(1, Completion::Ok, Action::Poll { lists: Vec::new(), commit });
        }
        assert_eq!(script.verdict(), verdict);
    }
}

/// As in Jepsen, offsets can decrease after an assign of other keys.
#[test]
fn messages_of_a_process_have_increasing_offsets() {
    for (assigned, found) in [("x", &["nonmonotonic-send"][..]), ("y", &[])] {
        let mut script = Script::default();
        script.send(0, "x", 1, 5).assign(0, &[assigned], &[]).send(0, "x", 2, 4);
        assert_eq!(script.assign(1, &["x"], &[]).poll(1, "x", &[(4, 2), (5, 1)]).found(), found);
    }
}

#[test]
fn unseen_messages_are_uncertain_if_all_final_polls_of_a_process_failed() {
    for (completion, verdict, sentences) in
        [(Completion::Ok, Verdict::Invalid, 1), (Completion::Info, Verdict::Unknown, 2)]
    {
        let mut script = Script::default();
        script.send(0, "x", 1, 0).rewind(1, &["x"]).rewind(2, &["x"]).poll(1, "x", &[]);
        script.empty_poll(2, completion);
        assert_eq!((script.verdict(), script.explain().len()), (verdict, sentences));
        assert_eq!(script.found(), ["unseen"]);
    }
}

#[test]
fn a_later_process_replaces_failed_final_polls_only_if_it_has_their_keys() {
    for (key, verdict) in [("x", Verdict::Invalid), ("y", Verdict::Unknown)] {
        let mut script = Script::default();
        script.send(0, "x", 1, 0).rewind(1, &["x"]);
        script.empty_poll(1, Completion::Info);
        script.rewind(2, &[key]).poll(2, key, &[]);
        script.history.operations.iter_mut().for_each(|operation| operation.node = Some(0));
        assert_eq!(script.verdict(), verdict);
    }
}

#[test]
fn lag_and_unseen_messages_are_measured_over_time() {
    let mut script = Script::default();
    script.send(0, "x", 1, 0).send(0, "x", 2, 1).assign(1, &["x"], &[]).poll(1, "x", &[(0, 1)]);
    script.poll(1, "x", &[(1, 2)]).send(0, "y", 1, 0);
    let report = results_of(&script.history);
    // The second message existed from 2.5 s on. A poll that was invoked at 4 s did not return it.
    let worst = report.worst_lag.map(|lag| (lag.at.as_micros(), lag.process, lag.age.as_micros()));
    assert_eq!(worst, Some((4_000_000, 1, 1_500_000)));
    assert_eq!((report.lags_by_process.len(), report.lags_by_key.len()), (1, 1));
    let unseen = report.unseen.iter().map(|(at, Key(key), count)| (at.as_micros() / 1_000, *key, *count));
    assert_eq!(
        unseen.collect::<Vec<_>>(),
        [(1_500, 0, 1), (2_500, 0, 2), (4_500, 0, 1), (5_500, 0, 0), (6_500, 1, 1)]
    );
}

/// A broken node returns the same offset for every send.
#[test]
fn many_messages_at_one_offset_are_sorted_once() {
    let mut script = Script::default();
    for value in 0..100_000 {
        script.send(0, "x", value, 0);
    }
    let report = results_of(&script.history);
    assert_eq!(report.anomalies[&Kind::InconsistentOffsets].total, 1);
    assert_eq!(report.anomalies[&Kind::Unseen].total, 100_000);
}
