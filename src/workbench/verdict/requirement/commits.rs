//! `stores-commits`: `list_committed_offsets` shows offsets of `commit_offsets`.
//!
//! In a history of `kafka`, each `poll` commits the highest offsets that it received, and each `assign` lists the committed
//! offsets of its keys. A key without a commit can be listed with 0, so only higher offsets show that a commit was stored.

use std::collections::HashMap;

use super::{Observed, REQUESTS_MIN, Violation, all_and_by_node, at_node};
use crate::time::Duration;
use crate::workbench::history::Invocation;
use crate::workbench::history::data::Data;

/// Time without faults after which a list has to show a commit of its client.
const STALE_TIME: Duration = Duration::from_secs(1);

struct Commit<'a> {
    offset: i64,
    is_acknowledged: bool,
    poll: &'a Invocation,
}

/// The commits of each key, in the order of their polls.
type Commits<'a> = HashMap<&'a str, Vec<Commit<'a>>>;

/// A key in a successful `list_committed_offsets`.
struct Listed<'a> {
    key: String,
    offset: Option<i64>,
    assign: &'a Invocation,
}

pub(super) fn not_stored(test: Observed<'_>) -> Option<Violation> {
    let history = test.history;
    let commits = commits(history);
    let listed = listed(history);

    let polls: Vec<_> =
        commits.values().flatten().map(|commit| (commit.poll, commit.is_acknowledged)).collect();
    let failed = history.iter().filter(|assign| assign.operation.f == "assign" && assign.answer().is_none());
    let lists = failed.map(|assign| (assign, false)).chain(listed.iter().map(|listed| (listed.assign, true)));
    let no_list = "commits are not listed: no list_committed_offsets succeeded";

    test.all_failed("commits are not stored: no commit_offsets succeeded", REQUESTS_MIN, &polls)
        .or_else(|| test.all_failed(no_list, REQUESTS_MIN, &lists.collect::<Vec<_>>()))
        .or_else(|| ignored(&listed, &commits, test))
        .or_else(|| outdated(&listed, &commits, test))
        .or_else(|| listed.iter().find_map(|listed| invented(listed, &commits, test)))
}

/// Describes the lists if none of them shows a commit, although their nodes had acknowledged commits.
fn ignored(listed: &[Listed<'_>], commits: &Commits<'_>, test: Observed<'_>) -> Option<Violation> {
    let checked = after_commits(listed, commits, |poll, assign| {
        poll.node == assign.node && poll.interval.completed < assign.interval.invoked
    });
    all_and_by_node(checked, |(listed, _)| listed.assign.node).into_iter().find_map(|(node, checked)| {
        if checked.len() < REQUESTS_MIN || checked.iter().any(|(listed, _)| listed.offset > Some(0)) {
            return None;
        }
        let sentence = format!(
            "commits are not stored{}: list_committed_offsets showed a commit of its node in 0 of {} cases",
            at_node(node),
            checked.len()
        );
        Some(violation(&sentence, checked[0], test))
    })
}

/// Describes the lists if most of them miss a commit of their client. A node can keep the commits of each client apart.
fn outdated(listed: &[Listed<'_>], commits: &Commits<'_>, test: Observed<'_>) -> Option<Violation> {
    let checked = after_commits(listed, commits, |poll, assign| {
        poll.process == assign.process
            && poll.interval.completed + STALE_TIME <= assign.interval.invoked
            && !test.faults.overlap(poll.interval.invoked, assign.interval.completed)
    });
    all_and_by_node(checked, |(listed, _)| listed.assign.node).into_iter().find_map(|(node, checked)| {
        let missed: Vec<_> = checked
            .iter()
            .filter(|(listed, last)| misses(listed, last, &commits[listed.key.as_str()]))
            .collect();
        if missed.len() < REQUESTS_MIN || 2 * missed.len() <= checked.len() {
            return None;
        }
        let sentence = format!(
            "later commits are not stored{}: list_committed_offsets missed a commit of its client in {} of {} cases",
            at_node(node),
            missed.len(),
            checked.len()
        );
        Some(violation(&sentence, *missed[0], test))
    })
}

/// Whether a list is below a commit, and shows none that can have overwritten it. `commits` are those of its key.
fn misses(listed: &Listed<'_>, last: &Commit<'_>, commits: &[Commit<'_>]) -> bool {
    let Some(offset) = listed.offset else { return true };
    let can_be_later = |commit: &Commit<'_>| {
        !commit.is_acknowledged || last.poll.interval.invoked <= commit.poll.interval.completed
    };
    let is_shown = |commit: &Commit<'_>| {
        (commit.offset..=commit.offset.saturating_add(1)).contains(&offset)
            && commit.poll.interval.invoked <= listed.assign.interval.completed
    };
    offset < last.offset && !commits.iter().any(|commit| is_shown(commit) && can_be_later(commit))
}

/// Pairs each list with the last acknowledged commit of its key whose poll `is_due` for its assign, unless its offset is 0.
fn after_commits<'a>(
    listed: &'a [Listed<'a>],
    commits: &'a Commits<'a>,
    is_due: impl Fn(&Invocation, &Invocation) -> bool,
) -> Vec<(&'a Listed<'a>, &'a Commit<'a>)> {
    let with_commit = |listed: &'a Listed<'a>| {
        let mut commits = commits.get(listed.key.as_str())?.iter();
        let last = commits.rfind(|commit| commit.is_acknowledged && is_due(commit.poll, listed.assign))?;
        (last.offset > 0).then_some((listed, last))
    };
    listed.iter().filter_map(with_commit).collect()
}

/// Adds a list, and the commit that it misses, to a sentence.
fn violation(
    sentence: &str,
    (Listed { key, offset, assign }, commit): (&Listed<'_>, &Commit<'_>),
    test: Observed<'_>,
) -> Violation {
    let sentence = format!(
        "{sentence}; {} acknowledged a commit of offset {} of key {key}, and {} listed {}",
        test.names.place(commit.poll.answered()),
        commit.offset,
        test.names.place(assign.answered()),
        offset.map_or_else(|| "no offset".to_owned(), |offset| format!("offset {offset}")),
    );
    test.violation(sentence, &[commit.poll, assign])
}

/// Describes a listed offset that is above all commits. It can be higher by one: Apache Kafka lists the next offset to read.
fn invented(listed: &Listed<'_>, commits: &Commits<'_>, test: Observed<'_>) -> Option<Violation> {
    let Listed { key, offset, assign } = listed;
    let begun = commits
        .get(key.as_str())?
        .iter()
        .filter(|commit| commit.poll.interval.invoked <= assign.interval.completed);
    let highest = begun.map(|commit| commit.offset).max()?;
    let offset = offset.filter(|&offset| offset > highest.saturating_add(1))?;

    let sentence = format!(
        "an offset is listed without a commit: {} listed offset {offset} of key {key}, whose highest commit was {highest}",
        test.names.place(assign.answered()),
    );
    Some(test.violation(sentence, &[assign]))
}

fn commits(history: &[Invocation]) -> Commits<'_> {
    let mut commits = Commits::new();
    for poll in history.iter().filter(|poll| poll.operation.f == "poll") {
        let Some(Data::List(operations)) = poll.answer() else { continue };
        let Some(Data::List(parts)) = operations.first() else { continue };
        // A third part is the error of the commit.
        let [_, Data::Map(logs), error @ ..] = &parts[..] else { continue };

        for (key, messages) in logs {
            let highest = messages.items().filter_map(|message| message.item(0)?.as_int()).max();
            if let (Some(key), Some(offset)) = (key.as_text(), highest) {
                commits.entry(key).or_default().push(Commit {
                    offset,
                    is_acknowledged: error.is_empty(),
                    poll,
                });
            }
        }
    }
    commits
}

fn listed(history: &[Invocation]) -> Vec<Listed<'_>> {
    let mut listed = Vec::new();
    for assign in history.iter().filter(|assign| assign.operation.f == "assign") {
        let Some(result) = assign.answer() else { continue };
        let (Some(keys), Some(committed)) = (result.get("keys"), result.get("committed")) else { continue };

        for key in keys.items().filter_map(|key| key.as_text().map(str::to_owned)) {
            let offset = committed.get(&key).and_then(Data::as_int);
            listed.push(Listed { key, offset, assign });
        }
    }
    listed
}
