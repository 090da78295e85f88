//! Explains a write that failed and took effect: its node sent a definite error while a call with the value had no response.

use super::carried::has_value;
use super::evidence::{Evidence, field, has_arrived, header};
use super::reason::Why;
use crate::workbench::checker::Completion;
use crate::workbench::checker::question::Mark;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::history::{ErrorKind, Invocation};

/// Maximum failed adds for the explanation of a sum. Each one can take a pass over the history.
const FAILED_MAX: usize = 200;

/// The operation `read` has seen the write, which `mark` shows in a message.
pub(super) fn why(evidence: Evidence<'_>, write: usize, mark: &Mark, read: usize) -> Option<Why> {
    let stores_value = |request: &Entry| {
        let is_in_body = || {
            mark.field(&request.body, evidence.number_pair()).is_some_and(|path| !path.starts_with("from"))
        };
        // A later compare-and-set of a collection has the value on both sides.
        let is_new = || field(request, "from").is_none_or(|from| !has_value(&from.to_string(), &mark.value));
        header(request).kind != "read"
            && (is_in_body() || (mark.is_stored_by(request, evidence.number_pair()) && is_new()))
    };
    refused_too_early(evidence, write, read, stores_value)
}

/// Explains a sum that is too high by `excess`, if the adds that failed and took effect have exactly this amount.
pub(super) fn in_sum(evidence: Evidence<'_>, read: usize, excess: i64) -> Option<Why> {
    let history = evidence.world.history();
    let earlier =
        history.iter().enumerate().take(read).filter(|(_, add)| add.outcome.completion() == Completion::Fail);
    let failed: Vec<_> =
        earlier.filter_map(|(index, add)| Some((index, add, add.operation.value.as_int()?))).collect();
    if failed.len() > FAILED_MAX {
        return None;
    }

    let mut first = None;
    let mut sum = 0_i64;
    for (index, add, delta) in failed {
        // A request can belong to any add of the node that has this amount and is in progress.
        let is_candidate = |other: &&Invocation, at| {
            (other.node, &other.operation) == (add.node, &add.operation)
                && (other.interval.invoked..=other.interval.completed).contains(&at)
        };
        let adds_delta = |request: &Entry| {
            let [from, to] = ["from", "to"].map(|name| field(request, name)?.as_i64());
            to.zip(from).is_some_and(|(to, from)| delta != 0 && to.checked_sub(from) == Some(delta))
                && history.iter().filter(|other| is_candidate(other, request.sent)).count() == 1
        };
        if let Some(why) = refused_too_early(evidence, index, read, adds_delta) {
            first.get_or_insert(why);
            sum = sum.checked_add(delta)?;
        }
    }
    first.filter(|_| sum == excess)
}

/// Explains a write with a definite error, if a request for which `stores_value` is true succeeded without the node's knowledge.
fn refused_too_early(
    evidence: Evidence<'_>,
    write: usize,
    read: usize,
    stores_value: impl Fn(&Entry) -> bool,
) -> Option<Why> {
    let invocation = evidence.operation(write)?;
    let Some(ErrorKind::Code(code)) = invocation.error else { return None };
    let (arrived, refused) = (evidence.first_request(invocation)?.arrived, evidence.responded(invocation));

    // A service responds when the request arrives, so the rest of the journal is needed only for a call to a node.
    let node = Address::Node(invocation.node);
    let requests =
        evidence.between_servers(arrived, refused).filter(|entry| entry.src == node && stores_value(entry));
    let responded_by = |request: &Entry| match request.dest {
        Address::Service(_) => request.received.iter().copied().max().unwrap_or(refused),
        _ => evidence.world.now(),
    };
    let calls = evidence.calls(node, arrived, requests.map(responded_by).max()?.max(refused));
    let successes: Vec<_> = calls
        .iter()
        .filter(|call| call.request.sent <= refused && stores_value(call.request))
        .filter_map(|call| {
            Some((call.request, call.response.filter(|response| header(response).kind.ends_with("_ok"))?))
        })
        .collect();
    // A node that knew of a success has another bug.
    if successes.iter().any(|(_, response)| has_arrived(response, refused)) {
        return None;
    }
    let (request, response) = successes.into_iter().min_by_key(|(request, _)| request.sent)?;

    let sentence = format!(
        "{} responded to {} with the definite error {} at {}, while its {} to {} at {} with a value of that \
         operation had no response; {} responded {}, and {}. Without a response, the result \
         is indeterminate: use code 0",
        request.src,
        invocation.operation.f,
        code.0,
        evidence.time(refused),
        header(request).kind,
        request.dest,
        evidence.time(request.sent),
        request.dest,
        header(response).kind,
        evidence.describe_delivery(response),
    );
    Some(Why::new(sentence, &[request, response], &[write, read]))
}
