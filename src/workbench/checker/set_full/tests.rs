//! Single cases, and a comparison with the definition on random histories.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::workbench::checker::interval;

const fn add(element: i64, from: u64, to: u64) -> Add {
    Add { element, interval: interval(from, to), completion: Completion::Ok }
}

const fn read(elements: &[i64], from: u64, to: u64) -> Read<'_> {
    Read { node: 3, interval: interval(from, to), elements }
}

#[test]
fn the_report_says_which_element_and_where() {
    let adds = [add(7, 1_000_000, 1_500_000), add(8, 1_000_000, 1_500_000), add(9, 3_000_000, 3_500_000)];
    let reads = [read(&[7, 9, 8, 5, 8], 1_600_000, 1_700_000), read(&[8], 2_000_000, 2_250_000)];
    let report = check(&adds, &reads);
    assert_eq!((report.verdict, report.attempts, report.acknowledged), (Verdict::Invalid, 3, 3));
    assert_eq!(
        report.explain(),
        [
            "lost value 7: known at 1.500 s, missing from the read of n3 at 2.000 s, last shown by the read of n3 at 1.600 s",
            "lost value 9: known at 1.700 s, missing from the read of n3 at 2.000 s, last shown by the read of n3 at 1.600 s",
            "unexpected value 5: the read of n3 at 1.700 s shows it, but no client added it. Maelstrom does not \
             report this: it checks only whether added values are present",
            "unexpected value 9: the read of n3 at 1.700 s shows it, before its add at 3.000 s. Maelstrom does not \
             report this: it checks only whether added values are present",
            "note: the read of n3 at 1.700 s has 2 copies of value 8, which is valid",
        ]
    );
}

#[test]
fn what_maelstrom_does_instead_is_said_once() {
    let adds = [add(7, 10, 20), add(8, 10, 20)];
    let said = |reads: &[Read<'_>]| {
        let sentences = check(&adds, reads).explain();
        sentences.iter().map(|of| of.contains("Maelstrom does not report this")).collect::<Vec<_>>()
    };
    // Maelstrom uses only the read that was invoked last.
    assert_eq!(said(&[read(&[], 50, 60), read(&[7, 8], 50, 60)]), [true, false]);
    assert_eq!(said(&[read(&[7, 8], 50, 60), read(&[], 50, 60)]), [false, false]);
}

#[test]
fn elements_can_be_any_integers_and_be_added_twice() {
    let values = [i64::MIN, -1, 0, 5, i64::MAX];
    let adds = [values.map(|value| add(value, 50, 60)), values.map(|value| add(value, 10, 20))].concat();
    let report = check(&adds, &[read(&values, 15, 30), read(&[1, i64::MAX - 1, i64::MIN + 1], 1, 2)]);
    assert_eq!((report.attempts, report.acknowledged, report.stable), (5, 5, 5));
    assert_eq!(report.unexpected.total, 3);
}

/// Applies the definition in the documentation of the module. The lists are: lost, stale with the latency, never read,
/// duplicated, unexpected, denied, and immediately stable elements.
fn by_definition(adds: &[Add], reads: &[Read<'_>]) -> [Vec<(i64, u64)>; 7] {
    let mut fates: [Vec<(i64, u64)>; 7] = Default::default();
    let added = adds.iter().map(|add| add.element);
    let values: BTreeSet<_> = added.chain(reads.iter().flat_map(|read| read.elements).copied()).collect();
    for value in values {
        let copies = |read: &Read<'_>| read.elements.iter().filter(|&&other| other == value).count();
        let (showing, lacking): (Vec<&Read<'_>>, Vec<_>) = reads.iter().partition(|read| copies(read) > 0);
        let first_shown = showing.iter().map(|read| read.interval.completed).min();
        let Some(add) = adds.iter().find(|add| add.element == value) else {
            fates[4].push((value, first_shown.unwrap().as_micros()));
            continue;
        };
        let most = reads.iter().map(copies).max();
        fates[3].extend(most.filter(|&most| most > 1).map(|most| (value, most as u64)));
        let early = first_shown.filter(|&shown| shown < add.interval.invoked);
        fates[4].extend(early.map(|shown| (value, shown.as_micros())));
        if let Some(shown) = first_shown.filter(|_| add.completion == Completion::Fail) {
            fates[5].push((value, shown.as_micros()));
            continue;
        }
        let acknowledged = (add.completion == Completion::Ok).then_some(add.interval.completed);
        let known = acknowledged.into_iter().chain(first_shown).min();
        let invoked = |reads: &[&Read<'_>]| reads.iter().map(|read| read.interval.invoked).max();
        let missing = invoked(&lacking).zip(known).filter(|(missing, known)| missing > known);
        let (fate, latency) = match missing {
            Some((missing, _)) if invoked(&showing) <= Some(missing) => (0, 0),
            Some((missing, known)) => (1, (missing - known).as_micros()),
            None if showing.is_empty() => (2, 0),
            None => (6, 0),
        };
        fates[fate].push((value, latency));
    }
    fates
}

proptest! {
    #![proptest_config(crate::workbench::checker::random_histories(2_000))]

    #[test]
    fn agrees_with_the_definition(
        adds in prop::collection::vec((0..30u64, 0..10u64, 0..3usize), 0..8),
        lists in prop::collection::vec(prop::collection::vec(-1..9i64, 8), 1..5),
        reads in prop::collection::vec((0..40u64, 0..10u64, 0..5usize, 0..4usize), 0..12),
    ) {
        let completions = [Completion::Ok, Completion::Info, Completion::Fail];
        let add = |(element, (from, took, ended)): (i64, (u64, u64, usize))| {
            Add { completion: completions[ended], ..add(element, from, from + took) }
        };
        let adds: Vec<_> = (0..).zip(adds).map(add).collect();
        // Reads return beginnings of a few lists, and later reads are usually longer.
        let read = |(from, took, list, more): (u64, u64, usize, usize)| {
            let shown = &lists[list % lists.len()][..usize::try_from(from / 8).unwrap() + more];
            Read { node: list % 3, ..read(shown, from, from + took) }
        };
        let reads: Vec<_> = reads.into_iter().map(read).collect();
        let expected = by_definition(&adds, &reads);

        let report = check(&adds, &reads);
        let latency = |of: &Missing| (of.from.at - of.known).as_micros();
        let found: [Vec<(i64, u64)>; 6] = [
            report.lost.listed.iter().map(|of| (of.element, 0)).collect(),
            report.stale.listed.iter().map(|of| (of.element, latency(of))).collect(),
            report.never_read.listed.iter().map(|&element| (element, 0)).collect(),
            report.duplicated.listed.iter().map(|of| (of.element, of.copies as u64)).collect(),
            report.unexpected.listed.iter().map(|of| (of.element, of.read.at.as_micros())).collect(),
            report.denied.listed.iter().map(|of| (of.element, of.read.at.as_micros())).collect(),
        ];
        prop_assert_eq!(&found[..], &expected[..6]);
        let [lost, stale, _, _, unexpected, denied, stable] = expected;
        let latencies: Vec<_> = stale.iter().chain(&stable).map(|of| Duration::from_micros(of.1)).collect();
        prop_assert_eq!(report.stable, latencies.len());
        prop_assert_eq!(report.stable_latencies, Quantiles::of(latencies.clone()));
        let is_wrong = [lost, unexpected, denied].iter().any(|found| !found.is_empty());
        prop_assert_eq!(report.verdict, Verdict::of(is_wrong, latencies.is_empty()));
    }
}
