//! Failures of nodes, protocol errors, and replies that no client waits for.

use std::borrow::Cow;

use crate::json::text::beginning;
use crate::time::Instant;
use crate::wire::envelope::SchemaError;
use crate::workbench::checker::Verdict;

/// A violation of the protocol, or the reason why a test ended early.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Failure {
    /// The node with the first violation.
    pub node: usize,
    /// The time of the first violation.
    pub at: Instant,
    /// What the node did, and what was expected.
    pub reason: String,
    /// [`Verdict::Unknown`] if the test ended early, but the node may be correct.
    pub verdict: Verdict,
    /// The line with the first violation.
    pub line: Option<String>,
    /// What Maelstrom does instead of reporting the violation.
    pub unnoticed: Option<&'static str>,
    /// Number of violations of this kind.
    pub count: u64,
    pub(crate) kind: FailureKind,
}

impl Failure {
    pub(crate) fn new(node: usize, at: Instant, kind: FailureKind, reason: String) -> Self {
        Self { node, at, reason, verdict: kind.verdict(), line: None, unnoticed: None, count: 1, kind }
    }
}

/// The kind of a [`Failure`]. It has no node, time or value, so it is equal for repetitions of a failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FailureKind {
    Protocol(ProtocolErrorKind),
    /// An `always!` with this text failed.
    Assertion(String),
    /// An `agree!` had two values for a key. This is the key without its numbers.
    Disagreement(String),
    /// The node panicked at this file, line and column.
    Panic(String),
    /// The race detector of the node has written a report.
    DataRace,
    /// The driver cannot run the node any longer: it exited, closed its stdout, or could not restart.
    Crash,
    /// The node did not respond to this request: `init`, or the setup request of the workload.
    Timeout(&'static str),
    /// The node does not read its stdin.
    UnreadInbox,
    /// The test reached the limit with this name, such as one of memory, CPU time or disk space. The node may be correct.
    Limit(&'static str),
    /// Traffic for a node may have reached a program outside the test. The node may be correct.
    OutsidePeer,
}

impl FailureKind {
    /// The kind of a failed assertion. `message` is `TEXT; STATE`, or `panic at LOCATION: TEXT`.
    pub(crate) fn from_assertion(message: &str) -> Self {
        if let Some(panic) = message.strip_prefix("panic at ")
            && let Some((location, _text)) = panic.split_once(": ")
        {
            return Self::Panic(location.to_owned());
        }
        let (text, _state) = message.split_once("; ").unwrap_or((message, ""));
        Self::Assertion(text.to_owned())
    }

    pub(crate) fn from_disagreement(key: &str) -> Self {
        Self::Disagreement(key.replace(|c: char| c.is_ascii_digit(), "").trim().to_owned())
    }

    pub(crate) const fn verdict(&self) -> Verdict {
        match self {
            Self::Limit(_) | Self::OutsidePeer => Verdict::Unknown,
            _ => Verdict::Invalid,
        }
    }
}

/// A line that no correct node writes.
#[derive(Debug)]
pub(crate) struct ProtocolError {
    pub(crate) kind: ProtocolErrorKind,
    /// What is wrong, what was expected and what was found.
    pub(crate) reason: String,
}

impl ProtocolError {
    /// An error for the `in_reply_to`, `type` or `msg_id` of a message to a client.
    pub(super) fn invalid_header(error: SchemaError) -> Self {
        let reason = error.to_string();
        Self { kind: ProtocolErrorKind::InvalidHeader { field: error.field }, reason }
    }
}

/// The rule that a line violates. A report shows the first error of each kind and counts the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ProtocolErrorKind {
    LineTooLong,
    BlankLine,
    NotJson {
        expected: &'static str,
        has_two_messages: bool,
    },
    /// `src`, `dest`, `body` or `id` is missing or has a wrong type.
    InvalidEnvelope {
        field: Cow<'static, str>,
    },
    /// The envelope has another key than `src`, `dest`, `body` and `id`.
    UnknownKey,
    UnknownSrc,
    UnknownDest,
    MissingInReplyTo,
    /// `in_reply_to`, `type` or `msg_id` of a message to a client is malformed.
    InvalidHeader {
        field: Cow<'static, str>,
    },
    /// A response does not match its request.
    WrongResponse {
        request: &'static str,
        part: ResponsePart,
    },
}

impl ProtocolErrorKind {
    /// See [`Failure::unnoticed`].
    pub(super) const fn unnoticed(&self) -> &'static str {
        match self {
            Self::MissingInReplyTo => "it ignores such a message",
            Self::InvalidHeader { .. } | Self::WrongResponse { .. } => "it ignores such a response",
            _ => "it ignores such a line, and often all later lines of the node",
        }
    }
}

/// The part of a response that does not match its request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ResponsePart {
    /// `in_reply_to`, `type` or `msg_id` is missing or malformed.
    Header,
    /// The type is not that of the reply.
    Type,
    /// The response is an error, but the request must succeed.
    Error,
    /// A field that the reply does not have.
    UnknownField,
    /// A field of the reply is missing or has a wrong shape.
    Field,
    /// The fields have their shapes, but the client rejects their values.
    Value,
}

/// Replies of one kind that no client waits for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnexpectedReplies {
    /// Number of these replies.
    pub count: u64,
    /// The beginning of the first reply.
    pub first: Option<String>,
}

impl UnexpectedReplies {
    /// Counts a reply.
    pub fn note(&mut self, line: &[u8]) {
        self.count += 1;
        self.first.get_or_insert_with(|| line_excerpt(line));
    }
}

/// The beginning of a line, for reports.
pub(super) fn line_excerpt(line: &[u8]) -> String {
    const LENGTH_MAX: usize = 500;
    beginning(&String::from_utf8_lossy(line), LENGTH_MAX).into_owned()
}

#[cfg(test)]
mod tests {
    use super::FailureKind;

    #[test]
    fn the_kind_of_an_assertion_has_its_text_without_the_state() {
        let expected = FailureKind::Assertion("at most 1 leader".to_owned());
        assert_eq!(FailureKind::from_assertion("at most 1 leader"), expected);
        assert_eq!(FailureKind::from_assertion("at most 1 leader; term = 3; votes = 2"), expected);
    }

    #[test]
    fn the_kind_of_a_panic_has_its_location_without_the_text() {
        let kind = FailureKind::from_assertion("panic at src/main.rs:7:5: no key \"a\": the map is empty");
        assert_eq!(kind, FailureKind::Panic("src/main.rs:7:5".to_owned()));
    }
}
