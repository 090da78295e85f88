//! What `persist_with` accepts, and how `parse_record` reads it.

use std::cell::Cell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::ffi::CString;
use std::fmt::Debug;

use fastrand::Rng;
use messenger::internals::MAX_DEPTH;
use messenger::store::{BadRecord, parse_record};
use messenger::{Config, Context, Handler, OwnedValue, Request, RpcError, handler_fn};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::one_node::{OneNode as _, n1};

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

/// Checks that a record of version 0.1.4 is read with NaN for each float that is not finite. It has no marks.
#[track_caller]
fn check_old_record<T: Serialize + DeserializeOwned + Debug>(value: &T) {
    let expected = format!("{value:?}").replace("-inf", "NaN").replace("inf", "NaN");
    let record = serde_json::to_vec(value).unwrap();
    assert_eq!(format!("{:?}", parse_record::<T>(&record).unwrap()), expected);
}

/// Stands for a float that is not finite.
const MARKED: f32 = 7.25;

/// The same for a record of version 0.1.13, which marks these floats if it has more than six nulls.
#[track_caller]
fn check_marked_record<T: Serialize + DeserializeOwned + Debug>(value: &T) {
    let (json, float) = (serde_json::to_string(value).unwrap(), MARKED.to_string());
    let nulls = json.matches("null").count() + json.matches(&float).count();
    let record = json.replace(&float, if nulls > 6 { "null\t" } else { "null" });
    let read = parse_record::<T>(record.as_bytes()).unwrap();
    assert_eq!(format!("{read:?}"), format!("{value:?}").replace(&float, "NaN"));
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
fn a_stored_float_that_is_not_finite_is_read_as_nan() {
    check_old_record(&f64::NAN);
    check_old_record(&f32::NEG_INFINITY);
    check_old_record(&("null".to_owned(), vec![f64::INFINITY, 2.5], None::<f64>));
    check_old_record(&BTreeMap::from([(1, Ok(f64::NAN)), (2, Err(statistics()))]));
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

    check_old_record(&vec![Tagged::All(statistics()), Tagged::All(statistics())]);
    check_old_record(&Adjacent::All(statistics()));
    check_old_record(&Flattened { all: statistics() });
    check_old_record(&(None::<String>, Untagged::Range { low: f64::NEG_INFINITY, high: None }));
    check_old_record(&vec![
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

    check_old_record(&Record::Mean { mean: f64::NAN, id: None });
    check_old_record(&Record::Mean { mean: f64::NAN, id: Some(Id::Named { name: None }) });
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
    check_old_record(&Record::Snapshot { all });
}

/// Returns the record that a handler persists.
fn record_of(value: impl Serialize + 'static) -> String {
    try_persist(value).unwrap()
}

/// Returns the record that a handler persists, or the text of its error.
fn try_persist(value: impl Serialize + 'static) -> Result<String, String> {
    let handler = handler_fn(move |request, cx| {
        cx.persist_with(&value)?;
        cx.reply(request, "ok").send()
    });
    let mut cluster = n1(handler, Config::default());
    let response = cluster.ask("n1", json!({"type": "persist"}));
    let record = cluster.records("n1").next().map(|record| str::from_utf8(record).unwrap().to_owned());
    assert_eq!(record.is_none(), response["code"] == 13);
    record.ok_or_else(|| response["text"].as_str().unwrap().to_owned())
}

#[test]
fn a_record_is_serialized_once() {
    struct Once(Cell<Option<[f64; 2]>>);

    impl Serialize for Once {
        fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            self.0.take().serialize(serializer)
        }
    }

    assert_eq!(record_of(Once(Cell::new(Some([1.0, 2.5])))), "[1.0,2.5]");
}

#[test]
fn a_raw_value_keeps_its_text() {
    check_round_trip(["[null\t]", "[1,\n2]", r#"{"a":1,"a":2}"#, "null", "1e999"].map(raw));
    check_round_trip(
        (0..20).map(|number| raw(&number.to_string())).chain([raw("-0")]).collect::<HashSet<_>>(),
    );
}

#[test]
fn an_optional_nan_is_read_as_none() {
    let record = format!("[[{}],null\t]", ["null\t"; 7].join(","));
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

    check_marked_record(&Record::Snapshot {
        pairs: vec![(MARKED.into(), None); 20_000],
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

    let range = Record::Range { low: MARKED.into(), name: None, high: MARKED };
    for count in 1..=4 {
        check_marked_record(&vec![range.clone(); count]);
    }
}

#[test]
fn null_is_no_other_type_of_a_record_and_no_float_of_a_message() {
    let error = parse_record::<(f64, u64)>(b"[null,null]").unwrap_err();
    assert_eq!(error.0, "record[1]: expected an integer of 64 bits, not negative, found null");
    assert!(OwnedValue::parse("[null]").unwrap().value().parse::<[f64; 1]>("value").is_err());
}

fn raw(text: &str) -> OwnedValue {
    OwnedValue::parse(text).unwrap()
}

#[track_caller]
fn check_round_trip<T: Serialize + DeserializeOwned + Clone + Debug + PartialEq + 'static>(value: T) {
    let record = record_of(value.clone());
    assert_eq!(parse_record(record.as_bytes()), Ok(value), "{record}");
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
enum Key {
    Nothing,
    Flag(bool),
    Number(i64),
    Text(String),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum WithTag<T> {
    Inner(T),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct WithRest<T> {
    own: u8,
    #[serde(flatten)]
    rest: T,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum Either<A, B> {
    First(A),
    Second(B),
}

/// serde can take the keys 0 and 1 for its fields.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Pair {
    key: u64,
    value: u64,
}

#[test]
fn a_refusal_names_the_place_and_the_cause() {
    #[derive(Serialize)]
    struct Typed {
        r#type: u8,
    }

    let best = |float: f32| BTreeMap::from([("best", [0.0, float])]);
    let some_null = "expected a value other than null inside `Some`, found null, which is read as `None`";
    let null_key = "the key of a map: expected a string, a number, true or false, found null";
    let flattened_key = "the key of a flattened map: expected a string, found 5";
    let twice = |key| format!("expected each key once, found \"{key}\" twice");
    for (result, path, cause) in [
        (try_persist(f64::INFINITY), "", "expected a finite number, found inf"),
        (try_persist(WithTag::Inner(best(f32::NAN))), ".best[1]", "expected a finite number, found NaN"),
        (try_persist([(1, Some(f64::NEG_INFINITY))]), "[0][1]", "expected a finite number, found -inf"),
        (try_persist(BTreeMap::from([(5, Some(None::<u8>))])), ".5", some_null),
        (try_persist([None, Some(())]), "[1]", some_null),
        (try_persist(Some(raw("null"))), "", some_null),
        (try_persist(Some(json!(null))), "", some_null),
        (try_persist([BTreeMap::from([(Key::Nothing, 1)])]), "[0]", null_key),
        (try_persist([BTreeMap::from([(raw("1"), 1), (raw("null"), 1)])]), "[0]", null_key),
        (try_persist([WithRest { own: 1, rest: BTreeMap::from([("own", 2)]) }]), "[0]", &twice("own")),
        (try_persist(WithRest { own: 1, rest: BTreeMap::from([(5, 2)]) }), "", flattened_key),
        (try_persist(WithTag::Inner(BTreeMap::from([("type", 2)]))), "", &twice("type")),
        (try_persist([WithTag::Inner(Typed { r#type: 2 })]), "[0]", &twice("type")),
    ] {
        assert_eq!(result, Err(format!("a record cannot be stored: record{path}: {cause}")));
    }
}

#[test]
fn a_key_keeps_its_type() {
    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[serde(transparent)]
    struct Id(u64);

    let texts = ["5", r#""5""#, "true", r#""true""#, "-0", "0", "1e2", r#""\u0035""#];
    check_round_trip(texts.map(raw).into_iter().zip(0..).collect::<BTreeMap<_, u8>>());
    check_round_trip(HashMap::from([(json!(5), 1), (json!("5"), 2), (json!(false), 3), (json!(0.5), 4)]));
    check_round_trip(BTreeMap::from([(Key::Number(5), 1), (Key::Text("5".into()), 2), (Key::Flag(true), 3)]));
    check_round_trip(BTreeMap::from([(Id(5), BTreeMap::from([(u128::MAX, i128::MIN)]))]));

    let numbers = BTreeMap::from([(5_u64, 1_u8), (u64::MAX, 2)]);
    check_round_trip(WithTag::Inner(numbers.clone()));
    check_round_trip(WithRest { own: 1, rest: BTreeMap::from([("numbers".to_owned(), numbers.clone())]) });
    check_round_trip(Either::<Pair, _>::Second(BTreeMap::from([(0_u64, 10_u64), (1, 20)])));
    check_round_trip(Either::<u8, _>::Second(numbers));
    check_round_trip(WithTag::Inner(BTreeMap::from([(raw("5"), 1), (raw(r#""5""#), 2)])));
}

#[test]
fn a_record_with_integer_keys_is_plain_json() {
    let record = record_of(BTreeMap::from([(5, 1)]));
    assert_eq!(serde_json::from_str::<serde_json::Value>(&record).unwrap(), json!({"5": 1}));
    assert_eq!(parse_record(br#"{"5":1}"#), Ok(BTreeMap::from([(raw(r#""5""#), 1)])));
}

#[test]
fn a_type_can_read_its_integer_keys_as_strings() {
    let exact = BTreeMap::from([(raw("5"), 1)]);
    let record = record_of((WithTag::Inner(BTreeMap::from([(5, 1)])), exact.clone()));
    let expected = (WithTag::Inner(BTreeMap::from([("5".to_owned(), 1)])), exact);
    assert_eq!(parse_record(record.as_bytes()), Ok(expected));
}

/// serde hides the errors inside these types, so only the first attempt counts.
#[test]
fn integer_keys_are_strings_first_inside_serde_s_buffer() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Parsed {
        #[serde(deserialize_with = "parse_keys")]
        map: BTreeMap<u16, u8>,
    }

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Any {}

    fn parse_keys<'de, D: serde::Deserializer<'de>>(keys: D) -> Result<BTreeMap<u16, u8>, D::Error> {
        let map = BTreeMap::<String, u8>::deserialize(keys)?;
        Ok(map.into_iter().map(|(key, value)| (key.parse().unwrap(), value)).collect())
    }

    let parsed = Parsed { map: BTreeMap::from([(5, 1)]) };
    check_round_trip(WithRest { own: 1, rest: Some(parsed.clone()) });
    check_round_trip(Either::<_, Any>::First(parsed));
}

/// A value that serde can buffer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Tree {
    Unit,
    Double(f64),
    Single(f32),
    Bytes(CString),
    Nothing(Option<()>),
    #[expect(clippy::option_option, reason = "JSON has one `null` for both levels")]
    Optional(Option<Option<Box<Tree>>>),
    Json(Option<serde_json::Value>),
    List(Vec<Tree>),
    Numbers(BTreeMap<i64, Tree>),
    Keys(BTreeMap<Key, Tree>),
    Tagged(WithTag<BTreeMap<Key, Tree>>),
    Flattened(WithRest<BTreeMap<Key, Tree>>),
    Untagged(Either<f64, BTreeMap<u64, Tree>>),
}

type Generated = (Tree, BTreeMap<OwnedValue, Option<OwnedValue>>, i128);

fn generate(rng: &mut Rng) -> Generated {
    let texts = ["5", r#""5""#, "-0", "1.50", "true", r#""\n""#, "null", "[1,\n2]"];
    let value = |rng: &mut Rng| raw(rng.choice(texts).unwrap());
    let values = several(rng, |rng| (value(rng), rng.bool().then(|| value(rng))));
    (tree(rng, 3), values, rng.i128(..))
}

fn several<T, C: FromIterator<T>>(rng: &mut Rng, mut item: impl FnMut(&mut Rng) -> T) -> C {
    (0..rng.usize(..4)).map(|_| item(rng)).collect()
}

fn tree(rng: &mut Rng, depth: u8) -> Tree {
    let inner = |rng: &mut Rng| tree(rng, depth - 1);
    let entry = |rng: &mut Rng| (key(rng), inner(rng));
    let float = |rng: &mut Rng| {
        let any = f64::from_bits(rng.u64(..));
        rng.choice([any, any, any, 1.0, f64::NAN, f64::INFINITY, f64::NEG_INFINITY]).unwrap()
    };
    match rng.u8(..if depth == 0 { 6 } else { 13 }) {
        0 => Tree::Unit,
        1 => Tree::Double(float(rng)),
        2 => Tree::Single(if rng.bool() { f32::from_bits(rng.u32(..)) } else { f32::INFINITY }),
        3 => Tree::Bytes(CString::new(several::<_, Vec<u8>>(rng, |rng| rng.u8(1..))).unwrap()),
        4 => Tree::Nothing(rng.bool().then_some(())),
        5 => Tree::Json(rng.choice([None, Some(json!(null)), Some(json!({"5": [null]}))]).unwrap()),
        6 => Tree::Optional(rng.bool().then(|| rng.bool().then(|| Box::new(inner(rng))))),
        7 => Tree::List(several(rng, inner)),
        8 => Tree::Numbers(several(rng, |rng| (rng.i64(..), inner(rng)))),
        9 => Tree::Keys(several(rng, entry)),
        10 => Tree::Tagged(WithTag::Inner(several(rng, entry))),
        11 => Tree::Flattened(WithRest { own: 1, rest: several(rng, entry) }),
        _ if rng.bool() => Tree::Untagged(Either::First(float(rng))),
        _ => Tree::Untagged(Either::Second(several(rng, |rng| (rng.u64(..), inner(rng))))),
    }
}

fn key(rng: &mut Rng) -> Key {
    match rng.u8(..10) {
        0 => Key::Nothing,
        1 => Key::Flag(rng.bool()),
        2..6 => Key::Number(rng.i64(-1..2)),
        _ => Key::Text(rng.choice(["0", "1", "-1", "true", "null", "own", "type", "\"\n"]).unwrap().into()),
    }
}

/// Persists the value of a seed, and keeps the values that the log has accepted.
#[derive(Default)]
struct Keeper(Vec<Generated>);

impl Handler for Keeper {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let value = generate(&mut Rng::with_seed(request.field("seed")?));
        cx.persist_with(&value)?;
        self.0.push(value);
        cx.reply(request, "ok").send()
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.0.push(parse_record(record)?);
        Ok(())
    }
}

#[test]
fn a_generated_record_is_refused_or_equal_after_a_restart() {
    const SEEDS: usize = 3_000;

    let mut cluster = n1(Keeper::default(), Config::default());
    let is_accepted =
        |seed: &usize| cluster.ask("n1", json!({"type": "persist", "seed": seed}))["type"] == "ok";
    let accepted: Vec<_> = (0..SEEDS).filter(is_accepted).collect();
    assert!((SEEDS / 5..SEEDS * 4 / 5).contains(&accepted.len()), "{} are accepted", accepted.len());

    let written = cluster.node::<Keeper>("n1").handler().0.clone();
    cluster.restart(Keeper::default());
    let recovered = &cluster.node::<Keeper>("n1").handler().0;
    assert_eq!(recovered.len(), accepted.len());
    for ((written, recovered), seed) in written.iter().zip(recovered).zip(accepted) {
        assert_eq!(written, recovered, "seed {seed}");
    }
}

/// Returns whether a record is accepted. Checks that it is read back then.
fn is_stored<T: Serialize + DeserializeOwned + PartialEq + Debug + Clone + 'static>(record: &T) -> bool {
    let copy = record.clone();
    let handler = handler_fn(move |request, cx| {
        cx.persist_with(&copy)?;
        cx.reply(request, "ok").send()
    });
    let mut cluster = n1(handler, Config::default());
    let response = cluster.ask("n1", json!({"type": "persist"}));
    let Some(stored) = cluster.records("n1").next() else {
        assert!(response["text"].as_str().unwrap().ends_with("found one of 128 bits"), "{response}");
        return false;
    };
    assert_eq!(&parse_record::<T>(stored).unwrap(), record);
    true
}

#[test]
fn an_integer_of_128_bits_is_refused_where_serde_cannot_read_it() {
    #[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
    struct Time {
        name: String,
        millis: Vec<Option<i128>>,
    }
    #[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
    #[serde(tag = "type")]
    enum Tagged {
        Wide { millis: u128 },
        Narrow { millis: u64 },
        Inner(Time),
        Map(BTreeMap<String, u128>),
    }
    #[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
    #[serde(tag = "type", content = "value")]
    enum Adjacent {
        Wide { millis: u128 },
    }
    #[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
    struct Flat {
        #[serde(flatten)]
        time: Time,
    }

    let time = Time { name: "a".to_owned(), millis: vec![Some(-1)] };
    for tagged in
        [Tagged::Wide { millis: 1 }, Tagged::Inner(time.clone()), Tagged::Map([("a".to_owned(), 1)].into())]
    {
        assert!(!is_stored(&tagged) && !is_stored(&[Some(tagged)]));
    }
    assert!(!is_stored(&Flat { time: time.clone() }));
    assert!(is_stored(&(Tagged::Narrow { millis: 1 }, u128::MAX, time)));
    assert!(is_stored(&Adjacent::Wide { millis: u128::MAX }));
}
