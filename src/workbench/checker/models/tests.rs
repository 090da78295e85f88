//! The tables of models and anomalies.

use std::collections::BTreeSet;

use super::*;

/// All anomalies except cycles.
const OTHERS: [Anomaly; 11] = [
    Anomaly::GarbageRead,
    Anomaly::DuplicateElements,
    Anomaly::CyclicVersions,
    Anomaly::G1a,
    Anomaly::G1b,
    Anomaly::DirtyUpdate,
    Anomaly::IncompatibleOrder,
    Anomaly::FutureRead,
    Anomaly::Internal,
    Anomaly::LostUpdate,
    Anomaly::FracturedRead,
];

impl Anomaly {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        let cycles =
            Class::ALL.into_iter().flat_map(|class| Order::ALL.map(|order| Self::Cycle(class, order)));
        cycles.chain(OTHERS)
    }
}

#[test]
fn every_name_finds_its_model() {
    for (index, (model, names)) in NAMES.iter().enumerate() {
        assert_eq!((*model as usize, model.name(), model.aliases()), (index, names[0], &names[1..]));
        for name in *names {
            assert_eq!(Model::parse(&name.to_lowercase()), Ok(*model));
        }
    }

    let list = Model::parse_list("PL-2+ ,:strict-serializable,pl-2+");
    assert_eq!(list, Ok(vec![ConsistentView, StrictSerializable]));

    for (name, error) in [
        ("linearizable", "\"linearizable\" cannot be checked: no anomaly"),
        ("serialisable", "unknown consistency model: \"serialisable\", expected one of "),
        ("", "unknown consistency model: \"\""),
    ] {
        assert!(Model::parse(name).unwrap_err().to_string().starts_with(error), "{name}");
    }
}

/// The anomalies that each model forbids in Elle.
#[test]
fn models_forbid_the_same_anomalies_as_in_elle() {
    let uncommitted = "G0 garbage-read duplicate-elements cyclic-versions";
    let committed = &format!("{uncommitted} G1a G1b G1c dirty-update incompatible-order future-read");
    let atomic = &format!("{committed} internal fractured-read");
    let cursor = &format!("{committed} lost-update");
    let view = &format!("{cursor} G-single-item");
    let snapshot = &format!("{atomic} lost-update G-single-item G-nonadjacent-item");
    let serializable = &format!("{snapshot} G2-item");

    let ordered = |anomalies: &str, cycles: &str, orders: &[&str]| {
        let suffixed = |order| cycles.split(' ').map(move |cycle| format!(" {cycle}-{order}"));
        anomalies.to_owned() + &orders.iter().flat_map(suffixed).collect::<String>()
    };
    let session = |anomalies, cycles| ordered(anomalies, cycles, &["process"]);
    let strong = |anomalies, cycles| ordered(anomalies, cycles, &["process", "realtime"]);
    let low = "G0 G1c";
    let middle = "G0 G1c G-single-item G-nonadjacent-item";
    let all = "G0 G1c G-single-item G-nonadjacent-item G2-item";

    let expected: [(&[Model], &str); 17] = [
        (&[ReadUncommitted], uncommitted),
        (&[ReadCommitted, MonotonicView, MonotonicSnapshotRead, MonotonicAtomicView], committed),
        (&[ReadAtomic, CausalCerone, Prefix], atomic),
        (&[CursorStability], cursor),
        (&[UpdateAtomic, ParallelSnapshotIsolation], &format!("{atomic} lost-update")),
        (&[ConsistentView, ForwardConsistentView, UpdateSerializable], view),
        (&[RepeatableRead], &format!("{view} G-nonadjacent-item G2-item")),
        (&[SnapshotIsolation], snapshot),
        (&[Serializable], serializable),
        (&[StrongSessionReadUncommitted], &session(uncommitted, "G0")),
        (&[StrongSessionReadCommitted], &session(committed, low)),
        (&[StrongSessionSnapshotIsolation], &session(snapshot, middle)),
        (&[StrongSessionSerializable], &session(serializable, all)),
        (&[StrongReadUncommitted], &strong(uncommitted, "G0")),
        (&[StrongReadCommitted], &strong(committed, low)),
        (&[StrongSnapshotIsolation], &strong(snapshot, middle)),
        (&[StrictSerializable], &strong(serializable, all)),
    ];

    for model in Model::all() {
        let forbidden = Anomaly::all().filter(|&anomaly| model.forbids(anomaly)).map(Anomaly::name);
        let (_, expected) = expected.iter().find(|(models, _)| models.contains(&model)).unwrap();
        assert_eq!(forbidden.collect::<BTreeSet<_>>(), expected.split(' ').collect(), "{model}");
    }
}

#[test]
fn a_model_has_its_least_grave_cycle_and_its_strongest_order() {
    for (model, class, order) in [
        (ReadUncommitted, Class::G0, Order::Data),
        (SnapshotIsolation, Class::GNonadjacent, Order::Data),
        (StrongSessionReadCommitted, Class::G1c, Order::Process),
        (StrictSerializable, Class::G2, Order::Realtime),
    ] {
        assert_eq!(model.cycles(), (class, order), "{model}");
        assert_eq!(model.needs_process_order(), order >= Order::Process, "{model}");
        assert_eq!(model.needs_realtime_order(), order == Order::Realtime, "{model}");
    }
}

#[test]
fn the_error_for_an_unknown_model_lists_the_known_ones() {
    let error = Model::parse("serialisable").unwrap_err().to_string();
    assert!(error.starts_with("unknown consistency model: \"serialisable\", expected one of "), "{error}");
    assert!(error.contains("read-committed, "), "{error}");
}
