//! The verdict of a file, which has one history or a history for each key, and its recorded errors.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::errors::{group_by, quote, shortened, times};
use super::{Judgement, Reason, evidence};
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::client_order::Ties;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{Invocation, Names};
use crate::workbench::history_file::recorded_error;
use crate::workbench::text::format::{counted, list, printable};
use crate::workbench::text::pattern::pattern;
use crate::workbench::workload::Workload;

/// Maximum number of groups of errors that are described. The errors of the others are counted.
const LISTED_MAX: usize = 5;

/// Maximum number of groups of errors. Further errors are only counted.
const GROUPS_MAX: usize = 1_000;

const UNCHECKED_TIES: &str = "a client's operations have equal times, which makes the search for their order long: \
    record more precise times";

impl Judgement {
    /// Checks all histories of a file. Returns the index of the first one with the worst verdict, and its judgement.
    ///
    /// The judgement also has what applies to the whole file: writes without any effect, and the recorded errors.
    pub(crate) fn of_file(
        histories: &mut [(Option<i64>, Vec<Invocation>)],
        workload: &dyn Workload,
        settings: &Settings,
        names: &Arc<Names>,
    ) -> (usize, Self) {
        let errors = describe_errors(histories.iter().flat_map(|(_, history)| history), names);
        let check = |history: &[Invocation]| Self::of(history, workload, settings, Arc::clone(names));
        let (index, mut worst) = histories
            .iter_mut()
            .map(|(_, history)| Self::with_ties(history, check))
            .enumerate()
            .min_by_key(|(_, judgement)| Reverse(judgement.verdict))
            .expect("a file has at least one history");

        let file = histories.iter().flat_map(|(_, history)| history);
        if worst.verdict == Verdict::Valid
            && let Some(reason) = evidence::unobserved_writes(&file, workload, settings)
        {
            worst.verdict = Verdict::Unknown;
            worst.notes.insert(0, reason);
        }
        worst.notes.extend(errors);
        (index, worst)
    }

    /// Checks a history with its [`Ties`] in order. If that check reaches a limit, the times alone can prove an anomaly.
    fn with_ties(history: &mut [Invocation], check: impl Fn(&[Invocation]) -> Self) -> Self {
        if Ties::needed_by(history) == Ties::Concurrent {
            return check(history);
        }

        Ties::Ordered.set(history);
        let mut ordered = check(history);
        if Reason::of_checker(ordered.finding.verdict(), &*ordered.finding) != Some(Reason::Undecided) {
            return ordered;
        }

        Ties::Concurrent.set(history);
        let by_times = check(history);
        if by_times.verdict == Verdict::Invalid {
            return by_times;
        }
        ordered.notes.push(UNCHECKED_TIES.to_owned());
        ordered
    }
}

/// Returns a sentence for each of the most frequent errors.
fn describe_errors<'a>(file: impl Iterator<Item = &'a Invocation>, names: &Names) -> Vec<String> {
    let mut errors: Vec<_> =
        file.filter_map(|invocation| Some((invocation, recorded_error(invocation)?))).collect();
    errors.sort_by_key(|(invocation, _)| invocation.interval.completed);
    let count = errors.len();
    let mut groups = group_by(errors, GROUPS_MAX, |&(invocation, text)| group_key(invocation, text));
    groups.sort_by_key(|group| (Reverse(group.len()), group[0].0.interval.completed));
    groups.truncate(LISTED_MAX);

    let others = count - groups.iter().map(Vec::len).sum::<usize>();
    let others = (others > 0).then(|| format!("… and {}", counted(others, "other recorded error")));
    groups.iter().map(|group| describe(group, names)).chain(others).collect()
}

/// Returns the code and the words of an error. An error that is a list or map has no words, so its whole text counts.
fn group_key(invocation: &Invocation, text: &str) -> (Option<ErrorCode>, String) {
    let words = pattern(text);
    (invocation.error_code(), if words.is_empty() { shortened(text) } else { words })
}

/// Errors that differ only in their values, each with its operation. The earliest is the first.
type Group<'a> = Vec<(&'a Invocation, &'a str)>;

fn describe(group: &Group<'_>, names: &Names) -> String {
    let (first, text) = group[0];
    let kinds: BTreeSet<_> = group.iter().map(|(invocation, _)| invocation.operation.f).collect();
    let quote = quote(text, group.iter().any(|&(_, other)| other != text));
    format!(
        "recorded error for {}, {}: {}; first at {}",
        list(&kinds),
        times(group.len()),
        printable(&quote),
        names.completion(first)
    )
}

#[cfg(test)]
mod tests;
