//! The trait of a client, which turns an operation into requests.

use std::fmt;

use super::rpc::{ErrorReply, MalformedReply, Reply, RequestBody};
use crate::json::text::excerpt;
use crate::wire::error::ErrorCode;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Operation, Outcome};

/// Runs the operations of one process, one at a time, by requests to one node.
pub trait Client: fmt::Debug {
    /// Starts an operation: writes its first request or returns its result.
    fn begin(&mut self, operation: &Operation, request: &mut RequestBody) -> Step;

    /// Handles the response to the last request.
    ///
    /// # Errors
    /// A malformed response, which leaves the operation indeterminate.
    fn reply(
        &mut self,
        operation: &Operation,
        reply: Reply<'_>,
        request: &mut RequestBody,
    ) -> Result<Step, MalformedReply>;

    /// Handles an error or a timeout of the last request. By default, this ends the operation.
    fn failed(&mut self, operation: &Operation, failure: &CallFailure, request: &mut RequestBody) -> Step {
        let _ = (operation, request);
        Step::Done(failure.outcome())
    }
}

/// The next step of a client.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Step {
    /// Send the request that the client wrote.
    Call,
    /// End the operation with this result.
    Done(Outcome),
}

impl Step {
    /// Ends the operation as `ok` with this value.
    pub fn ok(value: impl Into<Data>) -> Self {
        Self::Done(Outcome::Ok(value.into()))
    }
}

/// Why a request has no reply.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CallFailure {
    /// The node responded with an error.
    Error(ErrorReply),
    /// The request timed out.
    Timeout,
}

impl CallFailure {
    /// The result of an operation that ends with this failure.
    pub fn outcome(&self) -> Outcome {
        match self {
            Self::Timeout => Outcome::Silence { is_indefinite: true },
            Self::Error(ErrorReply { code, text }) => {
                let reason = format!("{}{}", reason_prefix(*code), excerpt(text)).into();
                if code.is_definite() { Outcome::Fail(reason) } else { Outcome::Info(reason) }
            }
        }
    }
}

/// Prefix of the reason of an operation that ended with this error.
fn reason_prefix(code: ErrorCode) -> String {
    format!("error {}: ", code.0)
}
