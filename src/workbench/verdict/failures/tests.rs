use fastrand::Rng;

use super::*;
use crate::time::Instant;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Interval;

const CRASH: RequestEnd = RequestEnd::Error(ErrorCode::CRASH);
const BUSY: RequestEnd = RequestEnd::Error(ErrorCode::TEMPORARILY_UNAVAILABLE);
const TIMEOUT: RequestEnd = RequestEnd::Timeout;

/// Returns a last request of n0 that starts in this second.
fn row(second: usize, end: RequestEnd, cause: Cause) -> Failed {
    let at = Instant::START + Duration::from_secs(second as u64);
    let interval = Interval { invoked: at, completed: at };
    Failed {
        request: EndedRequest { node: 0, kind: "add", operation: second, interval, end },
        cause,
        is_last: true,
        has_success: true,
    }
}

/// Returns whether a table has unexplained requests, and whether it has stopped ones.
fn judge(table: &[Failed], has_trace: bool, can_have_followers: bool) -> (bool, bool) {
    let recovery = Duration::from_secs(5);
    let rules = Rules { table, has_trace: &|_| has_trace, recovery, can_have_followers, needs_proof: false };
    (!rules.unexplained().is_empty(), !rules.stopped().is_empty())
}

fn rows(seconds: &[usize], end: RequestEnd, cause: Cause) -> Vec<Failed> {
    seconds.iter().map(|&second| row(second, end, cause)).collect()
}

#[test]
fn one_crash_is_enough_and_a_timeout_needs_a_trace_or_two_more() {
    let blocks =
        |seconds: &[usize], end, cause, has_trace| judge(&rows(seconds, end, cause), has_trace, false).0;
    assert!(blocks(&[1], CRASH, Cause::Unexplained, false));
    assert!(blocks(&[1], RequestEnd::Error(ErrorCode::MALFORMED_REQUEST), Cause::Mistake, false));
    assert!(!blocks(&[1, 2], TIMEOUT, Cause::Unexplained, false));
    assert!(blocks(&[1], TIMEOUT, Cause::Unexplained, true));
    assert!(blocks(&[1, 2, 3], TIMEOUT, Cause::Unexplained, false));
    assert!(
        !blocks(&[1], CRASH, Cause::FailedCall, true)
            && !blocks(&[1, 2, 3], TIMEOUT, Cause::FailedCall, false)
    );
    for cause in [Cause::Fault, Cause::Follower, Cause::Machine] {
        assert!(
            !blocks(&[1, 2, 3], CRASH, cause, true) && !blocks(&[1, 2, 3], TIMEOUT, cause, true),
            "{cause:?}"
        );
    }
}

#[test]
fn errors_stop_a_node_only_if_they_last() {
    for (end, cause, count) in
        [(BUSY, Cause::Unexplained, ERRORS_MIN), (CRASH, Cause::FailedCall, USUAL_FAILURES_MIN)]
    {
        let stops = |count, last| {
            judge(&rows(&[vec![1; count - 1], vec![last]].concat(), end, cause), false, false).1
        };
        assert_eq!([stops(count, 6), stops(count, 5), stops(count - 1, 6)], [true, false, false]);
    }
    assert!(!judge(&rows(&[1, 2, 3, 4, 6], BUSY, Cause::Follower), false, true).1);
}

#[test]
fn without_any_success_errors_last_since_the_first_excused_one() {
    let table = [rows(&[1], BUSY, Cause::Fault), rows(&[9; ERRORS_MIN], BUSY, Cause::Unexplained)].concat();
    let without_success: Vec<_> = table.iter().map(|&row| Failed { has_success: false, ..row }).collect();
    assert_eq!([judge(&table, false, false).1, judge(&without_success, false, false).1], [false, true]);
}

#[test]
fn one_mistake_stops_a_type_without_any_success() {
    let stops = |seconds: &[usize], cause| {
        let table = rows(seconds, CRASH, cause).into_iter().map(|row| Failed { has_success: false, ..row });
        judge(&table.collect::<Vec<_>>(), false, false).1
    };
    assert!(stops(&[1], Cause::Mistake) && !stops(&[1, 2], Cause::FailedCall));
}

#[test]
fn a_timeout_after_the_recovery_ends_the_excuse_of_a_fault() {
    let mut table = rows(&[1, 6], TIMEOUT, Cause::Fault);
    table.push(row(11, TIMEOUT, Cause::FailedCall));
    assert_eq!([judge(&table, false, false).1, judge(&table, false, true).1], [true, false]);
    assert!(!judge(&rows(&[1, 6, 11], TIMEOUT, Cause::Fault), false, false).1);
}

#[test]
fn refusals_hide_a_few_timeouts_but_not_ten() {
    let refused = RequestEnd::Error(ErrorCode::PRECONDITION_FAILED);
    let pair = |second| [row(second, TIMEOUT, Cause::FailedCall), row(second, refused, Cause::Refusal)];
    let table: Vec<_> = (0..USUAL_FAILURES_MIN).flat_map(pair).collect();
    assert_eq!([judge(&table[2..], false, false).1, judge(&table, false, false).1], [false, true]);
}

#[test]
fn more_failed_requests_never_improve_an_outcome_and_a_crash_needs_no_trace() {
    const CAUSES: [Cause; 8] = [
        Cause::Mistake,
        Cause::Election,
        Cause::Machine,
        Cause::Unrecorded,
        Cause::FailedCall,
        Cause::FailedCall,
        Cause::LeaderChange,
        Cause::Unexplained,
    ];
    let mut outcomes = BTreeSet::new();
    for seed in 0..5_000 {
        let mut rng = Rng::with_seed(seed);
        let (fault_start, last_success, has_followers) = (rng.usize(..30), rng.usize(..30), rng.bool());
        let fault = fault_start..fault_start + rng.usize(..15);
        let mut seconds: Vec<_> = (0..30).collect();
        rng.shuffle(&mut seconds);

        let (mut table, mut earlier) = (Vec::new(), [(false, false); 2]);
        for second in seconds.into_iter().take(12) {
            let cause = if fault.contains(&second) { Cause::Fault } else { rng.choice(CAUSES).unwrap() };
            let end = rng.choice([CRASH, BUSY, BUSY, TIMEOUT]).unwrap();
            table.push(Failed { is_last: second > last_success, ..row(second, end, cause) });
            table.sort_by_key(|row| row.request.operation);

            let later = [false, true].map(|has_trace| judge(&table, has_trace, has_followers));
            for (earlier, later) in earlier.into_iter().zip(later) {
                assert!(earlier.0 <= later.0 && earlier.1 <= later.1, "seed {seed}");
            }
            let has_crash =
                table.iter().any(|row| row.request.end == CRASH && row.cause == Cause::Unexplained);
            let has_timeout = table.iter().any(|row| row.request.end == TIMEOUT);
            assert!(later[0].0 >= has_crash && (has_timeout || later[0] == later[1]), "seed {seed}");
            earlier = later;
            outcomes.insert(later[0]);
        }
    }
    assert_eq!(outcomes.len(), 4);
}
