//! The result of a quorum call.

use std::fmt;
use std::rc::Rc;

use crate::node::call::outcome::{CallError, OwnedReply};
use crate::wire::error::{ErrorCode, RpcError};

/// The responses to a [quorum call](crate::node::QuorumCall) until its end. Responses are in the order of their arrival.
///
/// Each receiver is in one list, unless the call had too few receivers and sent nothing.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Votes {
    /// The responses that count.
    pub accepted: Vec<(Rc<str>, OwnedReply)>,
    /// The responses that the caller did not [accept](crate::node::QuorumCall::accept).
    pub rejected: Vec<(Rc<str>, OwnedReply)>,
    /// Errors, timeouts, and requests that were not sent.
    pub failed: Vec<(Rc<str>, CallError)>,
    /// The nodes that had not responded yet. They can still handle the request.
    pub pending: Vec<Rc<str>>,
}

impl Votes {
    pub(in crate::node) fn into_result(self, needed: usize) -> Result<Self, NoQuorum> {
        if self.accepted.len() >= needed { Ok(self) } else { Err(NoQuorum { votes: self, needed }) }
    }
}

/// A quorum call cannot get enough accepted responses. `?` makes this an error with its [code](Self::code).
///
/// [After an effect](RpcError#after-an-effect) of its request, a client gets no definite code.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct NoQuorum {
    /// The responses so far.
    pub votes: Votes,
    /// Number of accepted responses that the call needed.
    pub needed: usize,
}

impl NoQuorum {
    /// The error code for a client whose request has no [effect](RpcError#after-an-effect) but this call.
    ///
    /// It is definite only if each receiver has a definite error: their common code, or else 14 (abort). After any other
    /// response, or without one, the request can have taken effect on that node, and the code is 0.
    pub fn code(&self) -> ErrorCode {
        let Votes { accepted, rejected, failed, pending } = &self.votes;
        let mut codes = failed.iter().map(|(_, error)| error.code());
        let have_all_failed = accepted.is_empty() && rejected.is_empty() && pending.is_empty();
        if !have_all_failed || !codes.clone().all(ErrorCode::is_definite) {
            return ErrorCode::TIMEOUT;
        }
        codes.next().filter(|&first| codes.all(|code| code == first)).unwrap_or(ErrorCode::ABORT)
    }
}

impl fmt::Display for NoQuorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Votes { accepted, rejected, failed, pending } = &self.votes;
        let needed = self.needed;
        if accepted.len() + rejected.len() + failed.len() + pending.len() == 0 {
            return write!(f, "no quorum: the call has fewer receivers than the {needed} that it needs");
        }

        write!(f, "no quorum: {} accepted, {needed} needed, {} rejected", accepted.len(), rejected.len())?;
        match failed.first() {
            Some((node, error)) => write!(f, ", {} failed; {node}: {error}", failed.len()),
            None => Ok(()),
        }
    }
}

impl std::error::Error for NoQuorum {}

impl From<NoQuorum> for RpcError {
    fn from(error: NoQuorum) -> Self {
        Self::new(error.code(), error.to_string()).inherited()
    }
}
