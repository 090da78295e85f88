//! `stores-commits`: `list_committed_offsets` shows offsets of `commit_offsets`.
//!
//! In a history of `kafka`, each `poll` commits the highest offsets that it received, and each `assign` lists the committed
//! offsets of its keys. A key without a commit can be listed with 0, so only higher offsets show that a commit was stored.

use std::collections::HashMap;

use super::violation::Violation;
use super::{Observed, REQUESTS_MIN};
use crate::workbench::history::Invocation;
use crate::workbench::history::data::Data;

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

    let all_commits = || commits.values().flatten();
    if all_commits().count() >= REQUESTS_MIN && !all_commits().any(|commit| commit.is_acknowledged) {
        return Some(Violation::new(
            "commits are not stored: no commit_offsets succeeded",
            &[all_commits()
                .map(|commit| commit.poll)
                .min_by_key(|poll| (poll.interval.invoked, poll.process))?],
            history,
        ));
    }
    let failed: Vec<_> =
        history.iter().filter(|assign| assign.operation.f == "assign" && assign.answer().is_none()).collect();
    if listed.is_empty() && failed.len() >= REQUESTS_MIN {
        return Some(Violation::new(
            "commits are not listed: no list_committed_offsets succeeded",
            &failed[..1],
            history,
        ));
    }

    ignored(&listed, &commits, test)
        .or_else(|| listed.iter().find_map(|listed| invented(listed, &commits, test)))
}

/// Describes the lists if none of them shows a commit, although their nodes had acknowledged commits.
fn ignored(
    listed: &[Listed<'_>],
    commits: &Commits<'_>,
    Observed { history, names, .. }: Observed<'_>,
) -> Option<Violation> {
    let after_commit = |listed| Some((listed, last_commit(listed, commits)?));
    let checked: Vec<_> = listed.iter().filter_map(after_commit).collect();
    if checked.len() < REQUESTS_MIN || checked.iter().any(|(listed, _)| listed.offset > Some(0)) {
        return None;
    }

    let (Listed { key, offset, assign }, commit) = checked[0];
    let sentence = format!(
        "commits are not stored: list_committed_offsets showed a commit of its node in 0 of {} cases; {} acknowledged a \
         commit of offset {} of key {key}, and {} listed {}",
        checked.len(),
        names.place(commit.poll.answered()),
        commit.offset,
        names.place(assign.answered()),
        offset.map_or_else(|| "no offset".to_owned(), |offset| format!("offset {offset}")),
    );
    Some(Violation::new(sentence, &[commit.poll, assign], history))
}

/// Returns the last commit of a key that the node of a list acknowledged before the list, unless its offset is 0.
fn last_commit<'a>(listed: &Listed<'_>, commits: &'a Commits<'a>) -> Option<&'a Commit<'a>> {
    let Listed { key, assign, .. } = listed;
    let last = commits.get(key.as_str())?.iter().rfind(|Commit { is_acknowledged, poll, .. }| {
        *is_acknowledged && poll.node == assign.node && poll.interval.completed < assign.interval.invoked
    });
    last.filter(|commit| commit.offset > 0)
}

/// Describes a listed offset that is above all commits. It can be higher by one: Apache Kafka lists the next offset to read.
fn invented(
    listed: &Listed<'_>,
    commits: &Commits<'_>,
    Observed { history, names, .. }: Observed<'_>,
) -> Option<Violation> {
    let Listed { key, offset, assign } = listed;
    let begun = commits
        .get(key.as_str())?
        .iter()
        .filter(|commit| commit.poll.interval.invoked <= assign.interval.completed);
    let highest = begun.map(|commit| commit.offset).max()?;
    let offset = offset.filter(|&offset| offset > highest.saturating_add(1))?;

    let sentence = format!(
        "an offset is listed without a commit: {} listed offset {offset} of key {key}, whose highest commit was {highest}",
        names.place(assign.answered()),
    );
    Some(Violation::new(sentence, &[assign], history))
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
