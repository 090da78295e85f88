//! What a submission may do, as the command line gives it.

use std::path::PathBuf;

/// See the [module](self).
#[derive(Clone)]
pub(crate) struct Permissions {
    /// The name of the submission.
    pub(crate) name: String,
    /// Its canonical folder.
    pub(crate) folder: PathBuf,
    /// The value of `--bin`.
    pub(crate) program: PathBuf,
    pub(crate) args: Vec<PathBuf>,
    /// The names of further variables to pass.
    pub(crate) variables: Vec<String>,
    /// Further canonical paths to read.
    pub(crate) allowed: Vec<PathBuf>,
    /// The canonical paths that cannot be read, also in an allowed folder.
    pub(crate) hidden: Vec<PathBuf>,
    pub(crate) network: Network,
    pub(crate) limits: Limits,
    /// Whether only the variables are limited.
    pub(crate) is_unconfined: bool,
}

/// What the TCP and UDP sockets of a submission reach.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Network {
    /// It cannot create them.
    None,
    /// A loopback network that only this process and its children have.
    Own,
    Machine,
}

/// The limits of each node with its child processes.
#[derive(Clone, Copy)]
#[allow(dead_code, reason = "only Linux enforces them")]
pub(crate) struct Limits {
    pub(crate) mebibytes: u64,
    pub(crate) processes: usize,
}
