//! The user's own requests, which a benchmark sends in a loop.

use std::ops::RangeInclusive;

use fastrand::Rng;

use crate::workbench::workload::Rpc;

/// See the [module](self).
#[cfg_attr(not(feature = "cli"), allow(dead_code, reason = "only the command line reads a file"))]
pub(crate) struct Script {
    /// The name of the file.
    pub name: String,
    /// At least one.
    pub requests: Vec<Template>,
    /// The request with which each node first gets its neighbours. A recorded one can name other nodes.
    pub topology: Option<&'static Rpc>,
}

pub(crate) struct Template {
    pub rpc: &'static Rpc,
    /// The fields of the body other than `type` and `msg_id`, each with a comma after it.
    pub parts: Vec<Part>,
}

#[derive(Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "cli"), allow(dead_code, reason = "only the command line reads a file"))]
pub(crate) enum Part {
    Text(String),
    /// A number that no other request to these processes has.
    Unique,
    Range(RangeInclusive<i64>),
}

impl Template {
    /// Appends the fields. `unique` is the last unique number.
    pub(super) fn write(&self, unique: &mut i64, rng: &mut Rng, out: &mut Vec<u8>) {
        let mut buffer = itoa::Buffer::new();
        for part in &self.parts {
            let text = match part {
                Part::Text(text) => text,
                Part::Unique => {
                    *unique += 1;
                    buffer.format(*unique)
                }
                Part::Range(range) => buffer.format(rng.i64(range.clone())),
            };
            out.extend_from_slice(text.as_bytes());
        }
    }
}
