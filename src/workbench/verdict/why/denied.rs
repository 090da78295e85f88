//! Explains a write that failed and took effect: its node sent a definite error while a call with the value had no response.

use super::evidence::{Call, Evidence, has_arrived, header};
use super::reason::Why;
use crate::workbench::checker::question::Mark;
use crate::workbench::environment::journal::Address;
use crate::workbench::history::ErrorKind;

/// The operation `read` has seen the write, which `mark` shows in a message.
pub(super) fn why(evidence: Evidence<'_>, write: usize, mark: &Mark, read: usize) -> Option<Why> {
    let invocation = evidence.operation(write)?;
    let Some(ErrorKind::Code(code)) = invocation.error else { return None };
    let (arrived, refused) = (evidence.first_request(invocation)?.arrived, evidence.responded(invocation));

    let calls = evidence.calls(Address::Node(invocation.node), arrived, evidence.world.now());
    let stores_value = |call: &&Call<'_>| {
        call.request.sent <= refused
            && header(call.request).kind != "read"
            && mark.field(&call.request.body).is_some_and(|path| !path.starts_with("from"))
    };
    let successes: Vec<_> = calls
        .iter()
        .filter(stores_value)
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
