//! The errors of calls on sockets of the test.

use std::io;

/// Why a call on a socket fails.
pub(crate) enum Error {
    /// The number of an error that Linux would return, too.
    Errno(i32),
    /// A limit of the test, as a clause.
    Limit(String),
}

impl Error {
    /// For a call that the tracer has made for itself.
    pub(crate) fn of_tracer(error: impl Into<io::Error>) -> Self {
        let error = error.into();
        let hint = if error.raw_os_error() == Some(nix::libc::EMFILE) {
            "; root can raise the hard limit, `ulimit -Hn`"
        } else {
            ""
        };
        Self::Limit(format!("messenger cannot relay another socket: {error}{hint}"))
    }
}

/// For a call that the tracer has made in a node.
impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Errno(error.raw_os_error().unwrap_or(nix::libc::EIO))
    }
}
