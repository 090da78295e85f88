//! The reasons why a benchmark has no figures.

use std::io;
use std::process::ExitStatus;
use std::time::Duration;

use crate::json::error::{SchemaError, SyntaxError};
use crate::wire::error::ErrorCode;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    /// The error of the node with this index.
    #[error("{1}")]
    Node(usize, NodeError),
    /// An error of the operating system, or an interrupt.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A node broke the protocol or exceeded a limit.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NodeError {
    #[error("{error}; the node wrote {line}")]
    Message { error: MessageError, line: String },
    #[error("a line on stdout is not a JSON object: {0}; logs belong on stderr")]
    NotJson(SyntaxError),
    #[error("a line on stdout is not a message: {0}")]
    NotMessage(SchemaError),
    #[error("a line on stdout is too long: the limit is {limit} bytes")]
    LineTooLong { limit: usize },
    #[error(
        "missing response: none to {kind} with msg_id {msg_id} within {timeout:?}; a node must respond to each \
         request, end the line and flush stdout"
    )]
    Missing { kind: &'static str, msg_id: u64, timeout: Duration },
    #[error("no request succeeded within {timeout:?}: the last response was error {code:?}")]
    NoSuccess { code: ErrorCode, timeout: Duration },
    #[error("the nodes have too much unread input: the limit is {limit} bytes")]
    Overflow { limit: usize },
    #[error("the node exited ({0}); a node must run until it is killed")]
    Exited(ExitStatus),
    #[error("the node closed its stdout; a node must run until it is killed")]
    ClosedStdout,
}

/// What is wrong with one message of a node.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum MessageError {
    #[error("wrong src: expected n{node}")]
    WrongSource { node: usize },
    #[error("unknown dest: expected a client, a service or a node; --node-count is {node_count}")]
    UnknownDestination { node_count: usize },
    #[error("wrong dest: expected {expected}, which sent the request")]
    WrongClient { expected: String },
    #[error("wrong in_reply_to: expected the msg_id of a request")]
    UnknownRequest,
    #[error("duplicate response: expected one response to each request")]
    Duplicate,
    #[error("wrong response: {0}")]
    Malformed(String),
    #[error("wrong echo: expected {expected:?}")]
    WrongEcho { expected: String },
    #[error("wrong response: expected {expected}, found error {code:?}")]
    UnexpectedError { expected: &'static str, code: ErrorCode },
    #[error("unsupported request to a service: expected read, write or cas, or ts for lin-tso")]
    UnsupportedCall,
    #[error("the services store too much: the limit is {limit} bytes")]
    ServicesFull { limit: usize },
    #[error("the node has too much unread input: the limit is {limit} bytes")]
    InboxFull { limit: usize },
}

/// The error of a node, with the context that the user needs.
#[derive(Debug)]
pub(crate) struct Failure {
    pub program: String,
    /// The error, after the name of the node if there are several.
    pub explanation: String,
    /// The last lines of the node's stderr.
    pub stderr: Vec<String>,
}
