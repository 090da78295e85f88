//! The calls to the key-value services, whose protocol is the same for all programs.

use serde_json::Value;

use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::verdict::calls::CallIndex;
use crate::workbench::verdict::calls::body::field;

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
pub(crate) fn exchanges<'a>(entries: &'a [Entry], index: &CallIndex) -> Vec<Exchange<'a>> {
    let mut exchanges = Vec::new();
    for response in entries {
        if let Address::Service(_) = response.src
            && let Some(request) = index.request(response.index())
            && let Some(key) = field(&entries[request], "key")
        {
            let effect = match &*index.header(response.index()).kind {
                "write_ok" => Effect::Write,
                "cas_ok" => Effect::Swap,
                _ if index.header(request).kind == "read" => Effect::Read,
                _ => Effect::Refused,
            };
            exchanges.push(Exchange { request: &entries[request], response, key: key.to_string(), effect });
        }
    }
    exchanges
}
