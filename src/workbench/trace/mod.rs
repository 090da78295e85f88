//! Messages from the trace files of nodes or the journal of a test, as a log and as a sequence diagram.

pub(crate) mod pairing;
pub mod recording;
pub mod svg;
pub mod transfer;
