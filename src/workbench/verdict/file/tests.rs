//! Compares the verdicts of small files with coarse times to a search that tries all orders.

use fastrand::Rng;
use serde_json::{Value, json};

use super::*;
use crate::workbench::history_file::{self, Limits, Values};
use crate::workbench::workload;

/// An operation of a file. Its times are milliseconds.
#[derive(Clone, Debug)]
struct Entry {
    client: usize,
    times: [u64; 2],
    kind: &'static str,
    f: &'static str,
    value: Value,
}

/// Returns the state after an operation, or `None` if it does not fit.
type Apply = fn(&Entry, &Value) -> Option<Value>;

/// Returns the kind and the value of an operation. Its number is unique.
type Draw = fn(&mut Rng, u64) -> (&'static str, Value);

/// Returns the operations of up to three clients, one client after the other. Most of their times are equal.
fn random_entries(rng: &mut Rng, draw: Draw) -> Vec<Entry> {
    let mut entries = Vec::new();
    for client in 0..rng.usize(1..=3) {
        let mut now = rng.u64(..2);
        let count = rng.usize(1..=3);
        for number in 1..=count {
            let times = [0, 1].map(|_| {
                now += u64::from(rng.u8(..5) == 0);
                now
            });
            let kind = match rng.u8(..10) {
                0 => "fail",
                1..=3 if number == count => "info",
                _ => "ok",
            };
            let (f, value) = draw(rng, entries.len() as u64);
            entries.push(Entry { client, times, kind, f, value });
        }
    }
    entries
}

fn check(name: &str, entries: &[Entry], has_times: bool) -> Judgement {
    let mut lines = Vec::new();
    for Entry { client, times, kind, f, value } in entries {
        for (kind, millis) in ["invoke", kind].into_iter().zip(times) {
            let mut event = json!({"process": client, "type": kind, "f": f, "value": value});
            if has_times {
                event["time"] = (millis * 1_000_000).into();
            }
            lines.push(event.to_string());
        }
    }

    check_file(name, &lines.join("\n"))
}

fn check_file(name: &str, file: &str) -> Judgement {
    let workload =
        workload::checkable(&workload::ALL).into_iter().find(|known| known.name() == name).unwrap();
    let mut recorded = history_file::read(file.as_bytes(), workload, Limits::default(), Values::Any).unwrap();
    Judgement::of_file(&mut recorded.histories, workload, &Settings::default(), &Arc::new(recorded.names)).1
}

/// A file whose times are all equal has the order of its lines.
fn has_two_times(entries: &[Entry]) -> bool {
    entries.iter().flat_map(|entry| entry.times).any(|time| time != entries[0].times[0])
}

fn has_order(remaining: &[Entry], state: &Value, apply: Apply, orders_clients: bool) -> bool {
    let fits = |(index, entry): (usize, &Entry)| {
        let precedes = |(earlier, other): (usize, &Entry)| {
            let is_own = orders_clients && other.client == entry.client && earlier < index;
            other.kind == "ok" && (other.times[1] < entry.times[0] || is_own)
        };
        let others = || [&remaining[..index], &remaining[index + 1..]].concat();
        entry.kind != "fail"
            && !remaining.iter().enumerate().any(precedes)
            && apply(entry, state).is_some_and(|next| has_order(&others(), &next, apply, orders_clients))
    };
    remaining.iter().all(|entry| entry.kind != "ok") || remaining.iter().enumerate().any(fits)
}

/// `is_right` gets whether the order of each client counts.
fn compare(name: &str, draw: Draw, is_right: impl Fn(&[Entry], bool) -> bool) {
    let (mut rng, mut right, mut wrong_by_ties) = (Rng::with_seed(1), 0, 0);
    for _ in 0..std::env::var("BRUTE_FORCE").map_or(1_500, |count| count.parse().unwrap()) {
        let entries = random_entries(&mut rng, draw);
        if has_two_times(&entries) {
            let is_invalid = check(name, &entries, true).verdict == Verdict::Invalid;
            assert_eq!(is_invalid, !is_right(&entries, true), "{entries:#?}");
            right += u32::from(!is_invalid);
            wrong_by_ties += u32::from(is_invalid && is_right(&entries, false));
        }
    }
    assert!(right > 100 && wrong_by_ties > 10, "{right} right, {wrong_by_ties} wrong only by their ties");
}

fn compare_linearizable(name: &str, draw: Draw, initial: &Value, apply: Apply) {
    compare(name, draw, |entries, orders_clients| has_order(entries, initial, apply, orders_clients));
}

fn apply_to_register(Entry { f, value, .. }: &Entry, state: &Value) -> Option<Value> {
    match *f {
        "read" => (value[1] == *state).then(|| state.clone()),
        "cas" => (value[1][0] == *state).then(|| value[1][1].clone()),
        _ => Some(value[1].clone()),
    }
}

#[test]
fn registers_with_few_values_agree_with_brute_force() {
    let draw: Draw = |rng, _| match rng.u8(..6) {
        0..3 => ("write", json!([0, rng.u8(..2)])),
        3 => ("cas", json!([0, [rng.u8(..2), rng.u8(..2)]])),
        _ => ("read", json!([0, rng.u8(..3).checked_sub(1)])),
    };
    compare_linearizable("lin-kv", draw, &Value::Null, apply_to_register);
}

#[test]
fn registers_with_unique_values_agree_with_brute_force() {
    let draw: Draw = |rng, number| match rng.u8(..6) {
        0..3 => ("write", json!([0, number])),
        3 => ("cas", json!([0, [rng.u64(..=number + 1), number]])),
        _ => ("read", json!([0, rng.u64(..=number + 2).checked_sub(1)])),
    };
    compare_linearizable("lin-kv", draw, &Value::Null, apply_to_register);
}

#[test]
fn locks_agree_with_brute_force() {
    let draw: Draw = |rng, _| (if rng.bool() { "acquire" } else { "release" }, Value::Null);
    let apply: Apply =
        |entry, is_held| (*is_held == (entry.f == "release")).then(|| (entry.f == "acquire").into());
    compare_linearizable("mutex", draw, &false.into(), apply);
}

#[test]
fn strings_agree_with_brute_force() {
    let draw: Draw = |rng, _| match rng.u8(..3) {
        0 => ("put", json!(["k", rng.choice(["a", "b"])])),
        1 => ("append", json!(["k", rng.choice(["a", "b"])])),
        _ => ("get", json!(["k", rng.choice(["", "a", "b", "ab"])])),
    };
    let apply: Apply = |Entry { f, value, .. }, state| match *f {
        "get" => (value[1] == *state).then(|| state.clone()),
        "put" => Some(value[1].clone()),
        _ => Some([state, &value[1]].map(|text| text.as_str().unwrap()).concat().into()),
    };
    compare_linearizable("append", draw, &"".into(), apply);
}

/// Each read is checked alone.
#[test]
fn counters_agree_with_brute_force() {
    let draw: Draw = |rng, _| if rng.bool() { ("add", json!(1)) } else { ("read", json!(rng.u8(..3))) };
    let apply: Apply = |Entry { f, value, .. }, sum| match *f {
        "add" => Some((sum.as_u64()? + 1).into()),
        _ => (value == sum).then(|| sum.clone()),
    };
    compare("counter", draw, |entries, orders_clients| {
        (0..entries.len()).all(|read| {
            let kept = entries.iter().enumerate().filter(|&(index, entry)| index == read || entry.f == "add");
            let kept: Vec<_> = kept.map(|(_, entry)| entry.clone()).collect();
            has_order(&kept, &0.into(), apply, orders_clients)
        })
    });
}

#[test]
fn the_transactions_of_one_client_have_the_anomalies_that_they_have_without_times() {
    let draw: Draw = |rng, number| {
        let list: Vec<_> = (0..=number).filter(|_| rng.u8(..3) == 0).collect();
        ("txn", if rng.bool() { json!([["append", 0, number]]) } else { json!([["r", 0, list]]) })
    };
    let (mut rng, mut stale) = (Rng::with_seed(1), 0);
    for _ in 0..1_500 {
        let mut entries = random_entries(&mut rng, draw);
        entries.retain(|entry| entry.client == 0);
        let [timed, untimed] = [true, false].map(|has_times| {
            let judgement = check("txn-list-append", &entries, has_times);
            let sentences = judgement.explain();
            (judgement.finding.anomalies(), sentences.iter().any(|sentence| sentence.contains("stale read")))
        });
        assert_eq!(timed, untimed, "{entries:#?}");
        stale += u32::from(timed.1);
    }
    assert!(stale > 10, "{stale}");
}

/// Whether one client's operations are invalid. All but the first one have the same time.
fn is_invalid(name: &str, operations: &[(&'static str, Value)]) -> bool {
    let entries = operations.iter().enumerate().map(|(number, (f, value))| {
        let time = u64::from(number > 0);
        Entry { client: 0, times: [time; 2], kind: "ok", f, value: value.clone() }
    });
    check(name, &entries.collect::<Vec<_>>(), true).verdict == Verdict::Invalid
}

#[test]
fn a_client_cannot_see_its_next_write() {
    for (name, first, write, read) in [
        ("g-set", ("add", json!(1)), ("add", json!(2)), ("read", json!([1, 2]))),
        ("queue", ("enqueue", json!(1)), ("enqueue", json!(2)), ("dequeue", json!(2))),
        (
            "kafka",
            ("assign", json!(["k"])),
            ("send", json!([["send", "k", [0, 2]]])),
            ("poll", json!([["poll", {"k": [[0, 2]]}]])),
        ),
    ] {
        assert!(!is_invalid(name, &[first.clone(), write.clone(), read.clone()]), "{name}");
        assert!(is_invalid(name, &[first, read, write]), "{name}");
    }
}

#[test]
fn the_last_read_of_a_set_has_what_its_client_has_added() {
    let [first, add, lacking, showing] =
        [("add", json!(1)), ("add", json!(2)), ("read", json!([1])), ("read", json!([1, 2]))];
    assert!(!is_invalid("g-set", &[first.clone(), lacking.clone(), add.clone()]));
    assert!(!is_invalid("g-set", &[first.clone(), add.clone(), lacking.clone(), showing.clone()]));
    assert!(is_invalid("g-set", &[first.clone(), add.clone(), lacking.clone()]));
    assert!(is_invalid("g-set", &[first, add, showing, lacking]));
}

#[test]
fn a_queue_is_not_empty_after_an_enqueue_of_its_client() {
    let [first, taken, enqueue, empty] =
        [("enqueue", json!(1)), ("dequeue", json!(1)), ("enqueue", json!(2)), ("dequeue", Value::Null)];
    assert!(!is_invalid("queue", &[first.clone(), taken.clone(), empty.clone(), enqueue.clone()]));
    assert!(is_invalid("queue", &[first, taken, enqueue, empty]));
}

#[test]
fn a_poll_can_see_the_send_of_another_client_at_its_time() {
    let entries = [
        (0, 0, "assign", json!(["k"])),
        (0, 1, "poll", json!([["poll", {"k": [[0, 2]]}]])),
        (0, 1, "send", json!([["send", "k", [0, 2]]])),
        (1, 1, "send", json!([["send", "k", [0, 2]]])),
    ];
    let entries =
        entries.map(|(client, time, f, value)| Entry { client, times: [time; 2], kind: "ok", f, value });
    assert_ne!(check("kafka", &entries, true).verdict, Verdict::Invalid);
}

#[test]
fn a_missing_invocation_is_concurrent_with_other_clients_at_its_time() {
    let verdict = |events: &[(u8, u8, &str, Value)]| {
        let lines = events.iter().map(|(millis, process, f, value)| {
            let time = u64::from(*millis) * 1_000_000;
            format!("{}\n", json!({"time": time, "process": process, "type": "ok", "f": f, "value": value}))
        });
        check_file("lin-kv", &lines.collect::<Vec<_>>().concat()).verdict
    };
    let early = [(1, 1, "read", Value::Null), (1, 0, "read", json!(1)), (2, 1, "write", json!(1))];
    assert_eq!(verdict(&early), Verdict::Unknown);
    let own = [(1, 1, "read", Value::Null), (2, 0, "write", json!(1)), (3, 0, "read", Value::Null)];
    assert_eq!(verdict(&own), Verdict::Invalid);
}

/// Returns the operations of a correct register with five values. Each takes about a tenth of a millisecond.
fn busy_register(clients: usize, count: usize) -> Vec<(u64, Entry)> {
    let (mut rng, mut effects) = (Rng::with_seed(1), Vec::new());
    for client in 0..clients {
        let mut now = 0;
        for _ in 0..count {
            let (start, end) = (now, now + rng.u64(50..150));
            now = end + 1;
            effects.push((rng.u64(start..=end), client, start, end));
        }
    }
    effects.sort_unstable();

    let mut value = None;
    let entries = effects.into_iter().map(|(_, client, start, end)| {
        let f = if rng.bool() { "write" } else { "read" };
        value = if f == "write" { Some(rng.u8(..5)) } else { value };
        (
            start,
            Entry { client, times: [start / 1_000, end / 1_000], kind: "ok", f, value: json!([0, value]) },
        )
    });
    entries.collect()
}

#[test]
fn a_shared_log_with_many_ties_is_valid_without_a_note() {
    let mut entries = busy_register(10, 100);
    entries.sort_by_key(|&(start, _)| start);
    let judgement = check("lin-kv", &entries.into_iter().map(|(_, entry)| entry).collect::<Vec<_>>(), true);
    assert_eq!((judgement.verdict, judgement.notes), (Verdict::Valid, Vec::new()));
}

/// The logs of the clients follow each other, so the lines do not show the order in a millisecond.
fn joined_logs() -> Vec<Entry> {
    let mut entries = busy_register(10, 300);
    entries.sort_by_key(|(start, entry)| (entry.client, *start));
    entries.into_iter().map(|(_, entry)| entry).collect()
}

#[test]
fn joined_logs_with_many_ties_are_valid() {
    let judgement = check("lin-kv", &joined_logs(), true);
    assert_eq!((judgement.verdict, judgement.notes), (Verdict::Valid, Vec::new()));
}

#[test]
#[ignore = "slow"]
fn many_ties_hide_no_later_stale_read() {
    let entry =
        |client, (f, value)| Entry { client, times: [99, 99], kind: "ok", f, value: json!([0, value]) };
    let mut entries = joined_logs();
    entries.extend([("write", 8), ("write", 9), ("read", 8)].map(|operation| entry(0, operation)));
    assert_eq!(check("lin-kv", &entries, true).verdict, Verdict::Invalid);

    // With a concurrent operation, the writes begin no phase.
    entries.push(entry(1, ("read", 9)));
    let judgement = check("lin-kv", &entries, true);
    assert_eq!((judgement.verdict, judgement.notes), (Verdict::Unknown, vec![UNCHECKED_TIES.to_owned()]));
}
