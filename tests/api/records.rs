//! What `persist_with` accepts, and how `parse_record` reads it.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt::Debug;

use messenger::internals::MAX_DEPTH;
use messenger::store::parse_record;
use messenger::{Config, OwnedValue, handler_fn};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::one_node::n1;

#[test]
fn a_record_that_is_too_deep_to_read_leaves_the_log_unchanged() {
    // The brackets in the string are no levels.
    let inner = "[".repeat(MAX_DEPTH - 2) + r#"{"\"[[":"{{"}"# + &"]".repeat(MAX_DEPTH - 2);
    let inner = OwnedValue::parse(&inner).unwrap();
    let handler = handler_fn(move |request, cx| {
        match request.kind() {
            "persist" => cx.persist_with(&[&inner, &inner])?,
            "snapshot" => cx.snapshot_with(&[&inner])?,
            "persist_deeper" => cx.persist_with(&[[&inner]])?,
            _ => cx.snapshot_with(&[[&inner]])?,
        }
        cx.reply(request, "ok").send()
    });

    let mut cluster = n1(handler, Config::default());
    for kind in ["snapshot", "persist"] {
        assert_eq!(cluster.ask("n1", json!({"type": kind}))["type"], "ok");
    }
    for kind in ["persist_deeper", "snapshot_deeper"] {
        let response = cluster.ask("n1", json!({"type": kind}));
        assert_eq!(response["code"], 13);
        assert_eq!(response["text"], "a record is nested too deeply: the maximum is 1024 levels");
    }

    let read = |record| parse_record::<Vec<OwnedValue>>(record).unwrap().len();
    assert_eq!(cluster.records("n1").map(read).collect::<Vec<_>>(), [1, 2]);
}

/// Persists a value, and checks that it is read back with NaN for each float that is not finite. Returns the record.
#[track_caller]
fn check_new_record<T: Serialize + DeserializeOwned + Debug + 'static>(value: T) -> String {
    let expected = format!("{value:?}").replace("-inf", "NaN").replace("inf", "NaN");
    let json = serde_json::to_string(&value).unwrap();
    let record = record_of(value);
    assert_eq!(record.replace("null\t", "null"), json);
    assert_eq!(format!("{:?}", parse_record::<T>(record.as_bytes()).unwrap()), expected);
    record
}

/// Also checks the record as `0fd28b9` writes it, without marks.
#[track_caller]
fn check_round_trip<T: Serialize + DeserializeOwned + Debug + 'static>(value: T) {
    let record = check_new_record(value);
    let read = |record: &str| format!("{:?}", parse_record::<T>(record.as_bytes()).unwrap());
    assert_eq!(read(&record.replace('\t', "")), read(&record));
}

#[derive(Debug, Serialize, Deserialize)]
struct Statistics {
    limit: Option<f64>,
    mean: f64,
    name: Option<String>,
    samples: Vec<f32>,
    unit: (),
}

fn statistics() -> Statistics {
    Statistics {
        limit: None,
        mean: f64::NAN,
        name: None,
        samples: vec![1.5, f32::INFINITY, f32::NAN],
        unit: (),
    }
}

#[test]
fn a_float_that_is_not_finite_is_read_as_nan() {
    check_round_trip(f64::NAN);
    check_round_trip(f32::NEG_INFINITY);
    check_round_trip(("null".to_owned(), vec![f64::INFINITY, 2.5], None::<f64>));
    check_round_trip(BTreeMap::from([(1, Ok(f64::NAN)), (2, Err(statistics()))]));
}

#[test]
fn a_float_that_serde_buffers_is_read_as_nan() {
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(tag = "type")]
    enum Tagged {
        All(Statistics),
    }

    #[derive(Debug, Serialize, Deserialize)]
    #[serde(tag = "type", content = "value")]
    enum Adjacent {
        All(Statistics),
    }

    #[derive(Debug, Serialize, Deserialize)]
    struct Flattened {
        #[serde(flatten)]
        all: Statistics,
    }

    #[derive(Debug, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Untagged {
        Text(String),
        Range { low: f64, high: Option<f64> },
    }

    check_round_trip(vec![Tagged::All(statistics()), Tagged::All(statistics())]);
    check_round_trip(Adjacent::All(statistics()));
    check_round_trip(Flattened { all: statistics() });
    check_round_trip((None::<String>, Untagged::Range { low: f64::NEG_INFINITY, high: None }));
    check_round_trip(vec![
        Untagged::Range { low: 1.0, high: None },
        Untagged::Range { low: f64::NAN, high: Some(1.0) },
        Untagged::Text("null".to_owned()),
    ]);
}

#[test]
fn a_nan_is_found_beside_a_none_of_an_untagged_enum() {
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Id {
        Number(u64),
        Named { name: Option<String> },
    }

    #[derive(Debug, Serialize, Deserialize)]
    #[serde(tag = "type")]
    enum Record {
        Mean { mean: f64, id: Option<Id> },
    }

    check_round_trip(Record::Mean { mean: f64::NAN, id: None });
    check_round_trip(Record::Mean { mean: f64::NAN, id: Some(Id::Named { name: None }) });
}

/// With one trial for each `None`, the search would reach its limit.
#[test]
#[ignore = "slow"]
fn a_nan_is_found_in_a_large_snapshot() {
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(tag = "type")]
    enum Record {
        Snapshot { all: Vec<Statistics> },
    }

    let finite = || Statistics { mean: 0.5, samples: Vec::new(), ..statistics() };
    let mut all: Vec<_> = (0..5_000).map(|_| finite()).collect();
    all[1_234] = statistics();
    check_round_trip(Record::Snapshot { all });
}

#[test]
fn only_a_record_with_more_than_six_nulls_has_marks() {
    assert_eq!(check_new_record(([f64::NAN; 5], ())), "[[null,null,null,null,null],null]");
    assert_eq!(check_new_record(([(); 6], f64::NAN)), "[[null,null,null,null,null,null],null\t]");
}

/// Returns the record that a handler persists.
fn record_of(value: impl Serialize + 'static) -> String {
    let handler = handler_fn(move |request, cx| {
        cx.persist_with(&value)?;
        cx.reply(request, "ok").send()
    });
    let mut cluster = n1(handler, Config::default());
    cluster.ask("n1", json!({"type": "persist"}));
    str::from_utf8(cluster.records("n1").next().unwrap()).unwrap().to_owned()
}

#[test]
fn a_record_is_serialized_once() {
    struct Once(Cell<Option<[f64; 2]>>);

    impl Serialize for Once {
        fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            self.0.take().serialize(serializer)
        }
    }

    assert_eq!(record_of(Once(Cell::new(Some([1.0, f64::NAN])))), "[1.0,null]");
}

#[test]
fn a_raw_value_keeps_its_tabs() {
    let raw = OwnedValue::parse("[null\t]").unwrap();
    assert_eq!(record_of(raw.clone()), "[null\t]");
    assert_eq!(record_of((raw, f64::NAN)), "[[null\t],null\t]");
}

#[test]
fn an_optional_nan_is_read_as_none() {
    let record = record_of(([Some(f64::NAN); 7], f64::NAN));
    let (options, float): ([Option<f64>; 7], f64) = parse_record(record.as_bytes()).unwrap();
    assert!(options == [None; 7] && float.is_nan());
}

#[test]
fn any_number_of_floats_is_read_beside_any_number_of_nones() {
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(tag = "type")]
    enum Record {
        Snapshot { pairs: Vec<(f64, Option<f64>)>, names: BTreeMap<String, Option<String>> },
    }

    check_new_record(Record::Snapshot {
        pairs: vec![(f64::NAN, None); 20_000],
        names: (0..20_000).map(|key| (key.to_string(), None)).collect(),
    });
}

#[test]
fn an_untagged_enum_is_read_with_floats_and_nones() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Record {
        Text(String),
        Range { low: f64, name: Option<String>, high: f32 },
    }

    let range = Record::Range { low: f64::NEG_INFINITY, name: None, high: f32::INFINITY };
    for count in 1..=4 {
        check_new_record(vec![range.clone(); count]);
    }
}

#[test]
fn null_is_no_other_type_of_a_record_and_no_float_of_a_message() {
    let error = parse_record::<(f64, u64)>(b"[null,null]").unwrap_err();
    assert_eq!(error.0, "record[1]: expected an integer of 64 bits, not negative, found null");
    assert!(OwnedValue::parse("[null]").unwrap().value().parse::<[f64; 1]>("value").is_err());
}
