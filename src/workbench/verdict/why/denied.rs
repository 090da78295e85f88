//! Explains a write that failed and took effect: its node sent a definite error while a call with the value had no response.

use super::carried::has_value;
use super::evidence::{Call, Evidence, has_arrived, header};
use super::reason::Why;
use crate::workbench::environment::journal::Address;
use crate::workbench::history::ErrorKind;

/// `value` is the written value as it is in the body of a message. The operation `read` has seen it.
pub(super) fn why(evidence: Evidence<'_>, write: usize, value: &str, read: usize) -> Option<Why> {
    let invocation = evidence.operation(write)?;
    let Some(ErrorKind::Code(code)) = invocation.error else { return None };
    let (arrived, refused) = (evidence.first_request(invocation)?.arrived, evidence.responded(invocation));

    let calls = evidence.calls(Address::Node(invocation.node), arrived, evidence.world.now());
    let (request, response) = calls.into_iter().find_map(|Call { request, response }| {
        let response = response.filter(|response| header(response).kind.ends_with("_ok"))?;
        let was_open = request.sent <= refused && !has_arrived(response, refused);
        (was_open && header(request).kind != "read" && has_value(&request.body, value))
            .then_some((request, response))
    })?;

    let sentence = format!(
        "{} responded to {} with the definite error {} at {}, while its {} with {value} to {} at {} had no response; {} \
         responded {}, and {}. Without a response, the result is indeterminate: use code 0",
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
