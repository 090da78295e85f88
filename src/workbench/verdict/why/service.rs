//! The calls to the key-value services, whose protocol is the same for all programs.

use std::collections::BTreeMap;

use serde_json::Value;

use super::calls::{field, header};
use crate::workbench::environment::journal::{Address, Entry};

/// A request to a key-value service, and the response.
pub(crate) struct Exchange<'a> {
    pub(crate) request: &'a Entry,
    pub(crate) response: &'a Entry,
    /// The key, as JSON.
    pub(super) key: String,
    pub(crate) effect: Effect,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    /// A `read`, also of a key that does not exist.
    Read,
    Write,
    /// A `cas` that succeeded.
    Swap,
    /// A `cas` that failed.
    Refused,
}

impl Exchange<'_> {
    /// The service and the key.
    pub(crate) fn place(&self) -> (Address, &str) {
        (self.request.dest, &self.key)
    }

    pub(crate) const fn is_change(&self) -> bool {
        matches!(self.effect, Effect::Write | Effect::Swap)
    }

    /// The value that the service returned or stored.
    pub(crate) fn value(&self) -> Option<Value> {
        match self.effect {
            Effect::Read => field(self.response, "value"),
            Effect::Write => field(self.request, "value"),
            Effect::Swap => field(self.request, "to"),
            Effect::Refused => None,
        }
    }

    /// The [value](Self::value) as an integer. A missing key counts as 0.
    pub(super) fn amount(&self) -> Option<i64> {
        self.value().map_or(Some(0), |value| value.as_i64())
    }
}

/// Returns the calls to services in the order of their responses, which is that of their effects.
pub(crate) fn exchanges(entries: &[Entry]) -> Vec<Exchange<'_>> {
    let mut requests = BTreeMap::new();
    let mut exchanges = Vec::new();
    for entry in entries {
        if let Address::Service(_) = entry.dest {
            requests.insert((entry.src, entry.dest, header(entry).msg_id), entry);
        } else if let Address::Service(_) = entry.src
            && let response = header(entry)
            && let Some(&request) = requests.get(&(entry.dest, entry.src, response.in_reply_to))
            && let Some(key) = field(request, "key")
        {
            let effect = match &*response.kind {
                "write_ok" => Effect::Write,
                "cas_ok" => Effect::Swap,
                _ if header(request).kind == "read" => Effect::Read,
                _ => Effect::Refused,
            };
            exchanges.push(Exchange { request, response: entry, key: key.to_string(), effect });
        }
    }
    exchanges
}
