//! An example for each rule, and a comparison with the definition on random histories.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::workbench::checker::interval;

fn results_of(adds: &[Add], reads: &[Read<'_>]) -> SetFullResults {
    check(adds, reads, &TiedAnomalies::default(), |_| None)
}

const fn add(element: i64, from: u64, to: u64) -> Add {
    Add { element, interval: interval(from, to), completion: Completion::Ok }
}

const fn read(elements: &[i64], from: u64, to: u64) -> Read<'_> {
    Read { node: 3, interval: interval(from, to), elements }
}

/// The class of an element. A latency is in microseconds.
#[derive(Debug, PartialEq)]
enum Class {
    Stable,
    Stale { latency: u64 },
    Lost,
    NeverRead,
}

/// Returns the class of the only element of a history.
fn class(adds: &[Add], reads: &[Read<'_>]) -> Class {
    let report = results_of(adds, reads);
    let latency = report.stable_latencies.map(|latencies| latencies.max.as_micros());
    match (report.verdict, report.lost.total, report.stale.total, report.never_read.total, latency) {
        (Verdict::Valid, 0, 0, 0, Some(0)) => Class::Stable,
        (Verdict::Valid, 0, 1, 0, Some(latency)) => Class::Stale { latency },
        (Verdict::Invalid, 1, 0, 0, None) => Class::Lost,
        (Verdict::Unknown, 0, 0, 1, None) => Class::NeverRead,
        _ => panic!("the element has no single class: {report:?}"),
    }
}

#[test]
fn an_acknowledged_element_is_in_every_later_read() {
    let adds = [add(7, 10, 20)];
    assert_eq!(class(&adds, &[read(&[7], 30, 40)]), Class::Stable);
    assert_eq!(class(&adds, &[read(&[], 30, 40)]), Class::Lost);
}

#[test]
fn a_missing_element_is_stale_if_a_later_read_shows_it() {
    let adds = [add(7, 10, 20)];
    assert_eq!(class(&adds, &[read(&[], 30, 40), read(&[7], 50, 60)]), Class::Stale { latency: 10 });
    assert_eq!(class(&adds, &[read(&[7], 30, 40), read(&[], 50, 60)]), Class::Lost);
}

#[test]
fn a_read_that_is_concurrent_with_the_add_need_not_show_the_element() {
    let adds = [add(7, 10, 20)];
    for from in [5, 19, 20] {
        assert_eq!(class(&adds, &[read(&[], from, 40)]), Class::NeverRead);
        assert_eq!(class(&adds, &[read(&[], from, 40), read(&[7], 50, 60)]), Class::Stable);
    }
    assert_eq!(class(&adds, &[read(&[], 21, 40), read(&[7], 50, 60)]), Class::Stale { latency: 1 });
}

#[test]
fn an_element_is_known_from_the_first_response_that_shows_it() {
    let indeterminate = [Add { completion: Completion::Info, ..add(7, 10, 5_000) }];
    assert_eq!(class(&indeterminate, &[read(&[], 30, 40)]), Class::NeverRead);

    let shown = read(&[7], 15, 30);
    assert_eq!(class(&indeterminate, &[shown, read(&[], 31, 40)]), Class::Lost);
    assert_eq!(class(&indeterminate, &[shown, read(&[], 29, 40)]), Class::Stable);
    assert_eq!(
        class(&indeterminate, &[shown, read(&[], 35, 40), read(&[7], 36, 37)]),
        Class::Stale { latency: 5 }
    );
    assert_eq!(class(&[add(7, 10, 5_000)], &[shown, read(&[], 31, 40)]), Class::Lost);
}

#[test]
fn reads_count_in_the_order_of_their_invocations() {
    let early = read(&[], 30, 90);
    let late = read(&[7], 50, 60);
    assert_eq!(class(&[add(7, 10, 20)], &[late, early]), Class::Stale { latency: 10 });
    assert_eq!(class(&[add(7, 10, 20)], &[early, late]), Class::Stale { latency: 10 });
}

#[test]
fn an_element_is_lost_if_one_of_two_simultaneous_last_reads_lacks_it() {
    let with = read(&[7], 50, 60);
    let without = read(&[], 50, 60);
    assert_eq!(class(&[add(7, 10, 20)], &[with, without]), Class::Lost);
    assert_eq!(class(&[add(7, 10, 20)], &[without, with]), Class::Lost);
}

#[test]
fn several_adds_of_an_element_count_as_one() {
    let adds = [add(7, 50, 60), add(7, 10, 20)];
    let report = results_of(&adds, &[read(&[7], 15, 30)]);
    assert_eq!((report.attempts, report.acknowledged, report.stable), (1, 1, 1));
    assert_eq!(class(&adds, &[read(&[], 30, 40)]), Class::Lost);
}

#[test]
fn a_history_without_reads_is_unknown() {
    assert_eq!(class(&[add(7, 10, 20)], &[]), Class::NeverRead);
    assert_eq!(
        results_of(&[add(7, 10, 20)], &[]).explain(),
        ["no read shows an added value, so nothing was checked"]
    );
}

#[test]
fn a_read_shows_no_element_before_its_add() {
    let adds = [add(7, 10, 20)];
    assert_eq!(class(&adds, &[read(&[7], 0, 10)]), Class::Stable);

    let report = results_of(&adds, &[read(&[7], 0, 9)]);
    assert_eq!((report.verdict, report.unexpected.total), (Verdict::Invalid, 1));
}

#[test]
fn a_read_shows_no_element_without_an_add() {
    let report = results_of(&[], &[read(&[i64::MIN, 0, i64::MAX], 30, 40)]);
    assert_eq!((report.verdict, report.unexpected.total, report.attempts), (Verdict::Invalid, 3, 0));
}

#[test]
fn a_read_shows_no_element_whose_adds_all_failed() {
    let failed = |from, to| Add { completion: Completion::Fail, ..add(7, from, to) };
    let reads = [read(&[7], 5_000, 6_000)];
    let report = results_of(&[failed(0, 1_000), failed(2_000, 3_000)], &reads);
    assert_eq!((report.verdict, report.attempts, report.acknowledged), (Verdict::Invalid, 1, 0));
    assert_eq!(
        report.explain(),
        ["refused value 7: its add failed at 0.001 s, but the read of n3 at 0.006 s shows it"]
    );

    assert_eq!(class(&[failed(0, 10), add(7, 20, 30)], &reads), Class::Stable);
    assert_eq!(class(&[add(7, 0, 10), failed(20, 30)], &reads), Class::Stable);
}

#[test]
fn copies_are_valid_and_reported_with_the_first_read_that_has_the_most() {
    let on_node = |node, elements, at| Read { node, ..read(elements, at, at) };
    let reads = [on_node(0, &[7, 7][..], 30), on_node(1, &[7, 7, 7], 40), on_node(0, &[7, 7, 7], 50)];
    let report = results_of(&[add(7, 10, 20)], &reads);
    assert_eq!(report.verdict, Verdict::Valid);
    assert_eq!(report.duplicated.listed, [Duplicate { element: 7, copies: 3, read: reads[1].response() }]);
}

#[test]
fn explanations_use_the_values_and_lines_of_a_recorded_history() {
    let mut names = Names::default();
    names.events = (1..=4).map(|line| (line, None)).collect();
    let element = names.number(&"apple".into(), None);

    let report = results_of(&[add(element, 0, 1_000)], &[read(&[], 2_000, 3_000)]);
    assert_eq!(
        SetFullResults { names: Arc::new(names), ..report }.explain(),
        ["lost value apple: known at line 2, missing from the read of n3 at line 3"]
    );
}

#[test]
fn explanations_name_the_element_and_the_read() {
    let adds = [add(7, 1_000_000, 1_500_000), add(8, 1_000_000, 1_500_000), add(9, 3_000_000, 3_500_000)];
    let reads = [read(&[7, 9, 8, 5, 8], 1_600_000, 1_700_000), read(&[8], 2_000_000, 2_250_000)];
    let report = results_of(&adds, &reads);
    assert_eq!((report.verdict, report.attempts, report.acknowledged), (Verdict::Invalid, 3, 3));
    assert_eq!(
        report.explain(),
        [
            "lost value 7: known at 1.500 s, missing from the read of n3 at 2.000 s; the read of n3 at 1.600 s has it",
            "lost value 9: known at 1.700 s, missing from the read of n3 at 2.000 s; the read of n3 at 1.600 s has it",
            "unexpected value 5: the read of n3 at 1.700 s shows it, but no client added it",
            "unexpected value 9: the read of n3 at 1.700 s shows it, before its add at 3.000 s",
            "note: the read of n3 at 1.700 s has 2 copies of value 8, which is valid",
        ]
    );
}

#[test]
fn only_the_first_lost_element_has_the_note_about_maelstrom() {
    let adds = [add(7, 10, 20), add(8, 10, 20)];
    let notes = |reads: &[Read<'_>]| {
        let sentences = results_of(&adds, reads).explain();
        sentences
            .iter()
            .map(|sentence| sentence.contains("Maelstrom does not report this"))
            .collect::<Vec<_>>()
    };
    // Maelstrom uses only the read that was invoked last.
    assert_eq!(notes(&[read(&[], 50, 60), read(&[7, 8], 50, 60)]), [true, false]);
    assert_eq!(notes(&[read(&[7, 8], 50, 60), read(&[], 50, 60)]), [false, false]);
}

#[test]
fn elements_can_be_any_integers_and_be_added_twice() {
    let values = [i64::MIN, -1, 0, 5, i64::MAX];
    let adds = [values.map(|value| add(value, 50, 60)), values.map(|value| add(value, 10, 20))].concat();
    let report = results_of(&adds, &[read(&values, 15, 30), read(&[1, i64::MAX - 1, i64::MIN + 1], 1, 2)]);
    assert_eq!((report.attempts, report.acknowledged, report.stable), (5, 5, 5));
    assert_eq!(report.unexpected.total, 3);
}

/// The elements of each class. Times and latencies are in microseconds.
#[derive(Debug, Default, PartialEq)]
struct Summary {
    lost: Vec<i64>,
    /// Each element with its latency.
    stale: Vec<(i64, u64)>,
    never_read: Vec<i64>,
    /// Each element with its maximum number of copies.
    duplicated: Vec<(i64, usize)>,
    /// Each element with the time of the first response that shows it.
    unexpected: Vec<(i64, Instant)>,
    /// Each element with the time of the first response that shows it.
    denied: Vec<(i64, Instant)>,
    /// Number of stable elements, including the stale ones.
    stable: usize,
}

impl Summary {
    fn from_results(report: &SetFullResults) -> Self {
        let latency = |missing: &Missing| (missing.from.at - missing.known).as_micros();
        Self {
            lost: report.lost.listed.iter().map(|lost| lost.element).collect(),
            stale: report.stale.listed.iter().map(|stale| (stale.element, latency(stale))).collect(),
            never_read: report.never_read.listed.clone(),
            duplicated: report.duplicated.listed.iter().map(|found| (found.element, found.copies)).collect(),
            unexpected: report.unexpected.listed.iter().map(|found| (found.element, found.read.at)).collect(),
            denied: report.denied.listed.iter().map(|found| (found.element, found.read.at)).collect(),
            stable: report.stable,
        }
    }

    /// Applies the definition in the documentation of the module.
    fn by_definition(adds: &[Add], reads: &[Read<'_>]) -> Self {
        let mut values: BTreeSet<_> = adds.iter().map(|add| add.element).collect();
        values.extend(reads.iter().flat_map(|read| read.elements));

        let mut summary = Self::default();
        for value in values {
            summary.insert(value, adds, reads);
        }
        summary
    }

    fn insert(&mut self, value: i64, adds: &[Add], reads: &[Read<'_>]) {
        let copies = |read: &Read<'_>| read.elements.iter().filter(|&&other| other == value).count();
        let (showing, lacking): (Vec<&Read<'_>>, Vec<_>) = reads.iter().partition(|read| copies(read) > 0);
        let first_shown = showing.iter().map(|read| read.interval.completed).min();
        let Some(add) = adds.iter().find(|add| add.element == value) else {
            self.unexpected.push((value, first_shown.unwrap()));
            return;
        };

        if let Some(most @ 2..) = reads.iter().map(copies).max() {
            self.duplicated.push((value, most));
        }
        if let Some(shown) = first_shown {
            if shown < add.interval.invoked {
                self.unexpected.push((value, shown));
            }
            if add.completion == Completion::Fail {
                self.denied.push((value, shown));
                return;
            }
        }

        let acknowledged = (add.completion == Completion::Ok).then_some(add.interval.completed);
        let known = acknowledged.into_iter().chain(first_shown).min();
        let last_invoked = |reads: &[&Read<'_>]| reads.iter().map(|read| read.interval.invoked).max();
        match (last_invoked(&lacking), known) {
            (Some(missing), Some(known)) if missing > known => {
                if last_invoked(&showing) > Some(missing) {
                    self.stale.push((value, (missing - known).as_micros()));
                    self.stable += 1;
                } else {
                    self.lost.push(value);
                }
            }
            _ if showing.is_empty() => self.never_read.push(value),
            _ => self.stable += 1,
        }
    }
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
        let add = |(element, (from, took, result)): (i64, (u64, u64, usize))| {
            Add { completion: completions[result], ..add(element, from, from + took) }
        };
        let adds: Vec<_> = (0..).zip(adds).map(add).collect();
        // Reads return beginnings of a few lists, and later reads are usually longer.
        let read = |(from, took, list, more): (u64, u64, usize, usize)| {
            let shown = &lists[list % lists.len()][..usize::try_from(from / 8).unwrap() + more];
            Read { node: list % 3, ..read(shown, from, from + took) }
        };
        let reads: Vec<_> = reads.into_iter().map(read).collect();
        let expected = Summary::by_definition(&adds, &reads);

        let report = results_of(&adds, &reads);
        prop_assert_eq!(&Summary::from_results(&report), &expected);

        let mut latencies: Vec<_> = expected.stale.iter().map(|&(_, micros)| Duration::from_micros(micros)).collect();
        latencies.resize(expected.stable, Duration::ZERO);
        prop_assert_eq!(report.stable_latencies, Quantiles::of(latencies));

        let is_invalid = expected.lost.len() + expected.unexpected.len() + expected.denied.len() > 0;
        prop_assert_eq!(report.verdict, Verdict::from_flags(is_invalid, expected.stable == 0));
    }
}

#[test]
fn the_note_about_maelstrom_needs_a_history_that_maelstrom_passes() {
    let adds = [add(7, 10, 20), add(8, 10, 20), Add { completion: Completion::Fail, ..add(9, 10, 20) }];
    let has_note = |first: &[i64], last: &[i64]| {
        let results = results_of(&adds, &[read(first, 50, 60), read(last, 50, 60)]);
        assert_eq!(results.verdict, Verdict::Invalid);
        results.explain().concat().contains(UNREPORTED)
    };

    assert!(has_note(&[7], &[7, 8]));
    assert!(!has_note(&[7], &[8]));
    assert!(has_note(&[7, 8], &[7, 8, 5]));
    assert!(!has_note(&[7, 8], &[7, 5]));
    assert!(has_note(&[7, 8], &[7, 8, 9]));
    assert!(!has_note(&[7, 8], &[7, 9]));

    let refused_and_lost = results_of(&adds, &[read(&[7, 8, 9], 30, 40), read(&[7, 8], 50, 60)]);
    assert!(!refused_and_lost.explain().concat().contains(UNREPORTED));
}

#[test]
fn a_lost_element_that_is_not_listed_prevents_the_note_about_maelstrom() {
    let shown: Vec<i64> = (0..1_000).collect();
    let adds: Vec<_> = (0..=1_000).map(|element| add(element, 10, 20)).collect();
    let results = results_of(&adds, &[read(&[], 50, 60), read(&shown, 50, 60)]);
    assert!(results.lost.listed.iter().all(|missing| missing.is_stable_in_maelstrom));
    assert!(!results.explain().concat().contains(UNREPORTED));
}
