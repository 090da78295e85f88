//! Programs written for released versions compile and behave as they did. These files stay as they are.
//!
//! The wording of explanations is not promised, so nothing here asserts it.
#![allow(dead_code, unused_imports, clippy::all, clippy::pedantic)]

mod hidden;
mod items;

/// Written for 8cc9a31.
mod v8cc9a31 {
    mod panicking;
    mod three_ways;
    mod unique_ids;
}

/// Written for 406e9b6.
mod v406e9b6 {
    mod asserting;
    mod guide;
    mod new;
    mod panicking;
    mod patient;
    mod remembering;
    mod three_ways;
    mod typed_broadcast;
    mod typed_echo;
    mod typed_kafka;
    mod typed_txn_rw_register;
    mod typed_unique_ids;
    mod unique_ids;
}

/// Written for b64a6d1.
mod vb64a6d1 {
    mod guide;
    mod lock;
    mod new;
    mod no_drain_timeout;
    mod persistent_sum;
    mod typed_broadcast;
}

#[test]
fn kinds_of_kafka_anomalies_keep_their_names() {
    use messenger::workbench::checker::kafka::Kind;

    assert_eq!(Kind::UnaskedKey.name(), "unasked-key");
    assert_eq!(Kind::BelowRequested.name(), "below-requested-offset");
    let _: [Kind; 13] = Kind::ALL;
}

/// Programs of b64a6d1 can rely on this, also without the feature `serde`. It excludes an `impl FromJson for Vec<T>`.
fn every_owned_type_of_serde_can_be_read<T: serde::de::DeserializeOwned>(
    value: messenger::Value<'_>,
) -> Option<T> {
    messenger::json::read::FromJson::from_json(value)
}

/// A plan or a seed makes the same test only with the same random numbers: these are of fastrand 2.5.
#[test]
fn a_seed_gives_the_recorded_numbers() {
    let mut rng = fastrand::Rng::with_seed(7);
    let numbers =
        (rng.u64(..), rng.u64(..1000), rng.usize(..3), rng.u32(5..=9), rng.f64(), rng.bool(), rng.i64(-5..5));
    assert_eq!(numbers, (14_266_376_187_910_451_857, 222, 2, 8, 0.116_480_591_002_797_02, false, 2));
    let mut order: Vec<u8> = (0..10).collect();
    rng.shuffle(&mut order);
    assert_eq!(order, [5, 3, 1, 4, 9, 2, 7, 6, 0, 8]);
    assert_eq!((rng.choice([1, 2, 3, 4]), rng.fork().u64(..)), (Some(4), 1_839_197_778_256_636_910));
}
