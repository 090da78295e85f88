//! Only Linux on x86-64 and ARM64 can confine a process.

use std::io;
use std::path::PathBuf;

use super::permissions::{Limits, Network};

/// No value of this type exists.
pub(super) enum Watch {}

fn unsupported<T>() -> io::Result<T> {
    Err(io::Error::other("only Linux on x86-64 and ARM64 has the rules for that"))
}

pub(super) fn restrict_thread(_: &[PathBuf], _: &[PathBuf], _: bool, _: Network) -> io::Result<()> {
    unsupported()
}

pub(super) fn lacks() -> io::Result<Vec<&'static str>> {
    unsupported()
}

pub(super) fn enter_own_network() -> io::Result<()> {
    unsupported()
}

impl Watch {
    pub(super) fn start(_: Limits) -> io::Result<Self> {
        unsupported()
    }

    pub(super) fn node_counter(&self) -> fn(u32) {
        match *self {}
    }

    pub(super) fn excess(&self) -> Option<String> {
        match *self {}
    }
}
