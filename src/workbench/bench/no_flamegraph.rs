//! Takes the place of `flamegraph` in a build without the feature `cli`.

use std::convert::Infallible;
use std::io;
use std::path::Path;

use super::figures::Flamegraph;
use super::settings::{Candidate, Observer, Settings};
use crate::workbench::driver::running::Running;

/// A profiler that cannot be started.
pub(super) struct Profiler<'a>(&'a Infallible);

impl Profiler<'_> {
    pub(super) fn start(_: &Candidate, _: &Path, _: &Settings, _: &dyn Observer) -> io::Result<Self> {
        Err(io::Error::new(io::ErrorKind::Unsupported, "a flamegraph needs the feature `cli`"))
    }

    pub(super) fn spawn(&self, _: usize) -> io::Result<Running> {
        match *self.0 {}
    }

    pub(super) fn record<T>(&mut self, _: impl FnOnce() -> T) -> T {
        match *self.0 {}
    }

    pub(super) fn finish(self) -> io::Result<Flamegraph> {
        match *self.0 {}
    }
}
