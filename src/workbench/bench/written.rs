//! What the clients have written to a cluster, and the request that checks whether a node has all of it.
//!
//! A node that postpones its gossip sends no messages for a while, and so seems to have finished. This check shows that it has not.

use std::collections::HashSet;

use foldhash::fast::RandomState;

use crate::json::value::Value;
use crate::workbench::workload::Reply;

/// The first key of the markers in `txn-rw-register`. The loads use lower keys.
const FIRST_MARKER: usize = 1000;

/// A summary of the writes. When no request is pending, all of them are acknowledged.
#[derive(Clone, Copy)]
pub(super) enum Written {
    /// No write, or a workload that a node cannot replicate later.
    Nothing,
    /// This number of different values in `broadcast`.
    Values(usize),
    /// The sum of a counter.
    Sum(i64),
    /// The last acknowledged message in `kafka`.
    LogEntry { key: u64, offset: i64 },
    /// In `txn-rw-register`, each check writes this number to its node's key, and reads the keys of all nodes. Other keys
    /// can differ forever, because the weaker consistency models allow that.
    Marker(u64),
}

impl Written {
    /// Returns the type of the check, and its fields with a comma after each.
    pub(super) fn check(self, node: usize, node_count: usize) -> Option<(&'static str, String)> {
        Some(match self {
            Self::Nothing => return None,
            Self::Values(_) | Self::Sum(_) => ("read", String::new()),
            Self::LogEntry { key, offset } => ("poll", format!(r#""offsets":{{"{key}":{offset}}},"#)),
            Self::Marker(marker) => {
                let others = (0..node_count).filter(|&other| other != node);
                let reads: Vec<_> =
                    others.map(|other| format!(r#"["r",{},null]"#, FIRST_MARKER + other)).collect();
                ("txn", format!(r#""txn":[{},["w",{},{marker}]],"#, reads.join(","), FIRST_MARKER + node))
            }
        })
    }

    /// Whether the reply to a [check](Self::check) has all writes.
    pub(super) fn is_in(self, reply: Reply<'_>) -> bool {
        match self {
            Self::Nothing => true,
            Self::Values(count) => {
                let values: HashSet<_, RandomState> = items(reply.get("messages")).map(Value::raw).collect();
                values.len() >= count
            }
            Self::Sum(sum) => reply.get("value").and_then(Value::as_i64) == Some(sum),
            Self::LogEntry { key, .. } => {
                items(reply.get("msgs").and_then(|logs| logs.member(&key.to_string()))).next().is_some()
            }
            Self::Marker(marker) => items(reply.get("txn")).all(|step| {
                items(Some(step))
                    .nth(2)
                    .and_then(Value::as_i64)
                    .is_some_and(|value| value.try_into() == Ok(marker))
            }),
        }
    }
}

fn items(array: Option<Value<'_>>) -> impl Iterator<Item = Value<'_>> {
    array.and_then(Value::as_array).into_iter().flatten()
}
