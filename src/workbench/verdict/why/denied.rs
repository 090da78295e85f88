//! Explains a write that failed and took effect: its node sent a definite error while one of its calls had no response.

use super::calls::Call;
use super::chain::{Chain, describe_open};
use super::evidence::Evidence;
use super::reason::Why;
use super::unique::Unique;
use crate::workbench::checker::Completion;
use crate::workbench::checker::question::Mark;

/// Maximum failed adds for the explanation of a sum. Each one can take a pass over the journal.
const FAILED_MAX: usize = 200;

/// The operation `read` has seen the value `mark` of the write.
pub(super) fn why(evidence: &Evidence<'_>, write: usize, mark: &Mark, read: usize) -> Option<Why> {
    let number = Unique::new(evidence, mark, evidence.request(write)?.0.request);
    refused_too_early(evidence, write, number, read)
}

/// Explains a sum that is too high by `excess`, if the adds that failed too early have exactly this amount.
pub(super) fn in_sum(evidence: &Evidence<'_>, read: usize, excess: i64) -> Option<Why> {
    let earlier = evidence.world.history().iter().enumerate().take(read);
    let failed = earlier.filter(|(_, add)| add.outcome.completion() == Completion::Fail);
    let failed: Vec<_> =
        failed.filter_map(|(index, add)| Some((index, add.operation.value.as_int()?))).collect();
    if failed.len() > FAILED_MAX {
        return None;
    }

    let mut first = None;
    let mut sum = 0_i64;
    for (index, delta) in failed.into_iter().filter(|&(_, delta)| delta != 0) {
        if let Some(why) = refused_too_early(evidence, index, None, read) {
            first.get_or_insert(why);
            sum = sum.checked_add(delta)?;
        }
    }
    first.filter(|_| sum == excess)
}

/// Explains a write with a definite error, if one of its calls succeeded and the response had not arrived.
///
/// A call also belongs to the write if it has the write's unique `number`.
fn refused_too_early(
    evidence: &Evidence<'_>,
    write: usize,
    number: Option<Unique<'_>>,
    read: usize,
) -> Option<Why> {
    evidence.operation(write)?.error_code()?;
    let (request, arrived) = evidence.request(write)?;
    let refusal = request.response?;

    // A read has no effect.
    let is_success =
        |call: &&Call<'_>| call.kind != "read" && call.response.is_some_and(|it| !evidence.is_error(it));
    let has_number =
        |call: &&Call<'_>| number.is_some_and(|number| number.field(&call.request.body).is_some());
    let is_of_node = |call: &&Call<'_>| call.request.src == refusal.src;

    // Later calls with the number can have a copy of it.
    let first =
        evidence.calls(arrived, refusal.sent).iter().filter(is_of_node).filter(has_number).find(is_success);
    let call = first.or_else(|| {
        Chain::of(evidence, request).links.iter().map(|link| link.call).filter(is_of_node).rfind(is_success)
    })?;
    // A node that got the response, or did not wait for it, has another bug.
    if call.response_by(refusal.sent).is_some() || !request.awaits(call) {
        return None;
    }

    let [refused, sent] = evidence.times([refusal.sent, call.request.sent]);
    let sentence = format!(
        "{} responded to {} with the definite {} at {refused}, while its {} to {} at {sent} had no response: {}. A \
         timeout is indeterminate: use code 0",
        refusal.src,
        request.kind,
        evidence.result(refusal),
        call.kind,
        call.request.dest,
        describe_open(evidence, call),
    );
    Some(
        Why::new(sentence, &[call.request, call.response?], &[write, read])
            .with_remedy("respond with error 0 or 13 if the write may have taken effect"),
    )
}
