//! The state machine: the registers of `lin-kv`.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use super::value::SharedValue;
use crate::nodes::batch::{batch_len, into_batches};
use crate::nodes::depth::check_depth;
use crate::wire::error::{ErrorCode, RpcError};

/// The command of a client. Keys and values can be any JSON, and are compared as JSON texts.
#[derive(Clone, Debug, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Command {
    Read {
        key: SharedValue,
    },
    Write {
        key: SharedValue,
        value: SharedValue,
    },
    Cas {
        key: SharedValue,
        from: SharedValue,
        to: SharedValue,
        #[serde(default)]
        create_if_not_exists: bool,
    },
}

impl Command {
    /// Returns error 12 if a key or value is too deep for the records and messages of a server.
    #[inline]
    pub(super) fn check_depth(&self) -> Result<(), RpcError> {
        let fields: &[_] = match self {
            Self::Read { key } => &[("key", key)],
            Self::Write { key, value } => &[("key", key), ("value", value)],
            Self::Cas { key, from, to, .. } => &[("key", key), ("from", from), ("to", to)],
        };
        fields.iter().try_for_each(|(name, value)| check_depth(name, value.value()))
    }

    /// The bytes of its key and values.
    #[inline]
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Read { key } => key.raw().len(),
            Self::Write { key, value } => key.raw().len() + value.raw().len(),
            Self::Cas { key, from, to, .. } => key.raw().len() + from.raw().len() + to.raw().len(),
        }
    }
}

/// The result of a command.
#[derive(Debug)]
pub(super) enum Response {
    Read(SharedValue),
    Written,
    Swapped,
}

/// Maximum clients with a stored last command. Above it, the oldest client is removed: no duplicate of its commands can arrive.
const CLIENTS_MAX: usize = 10_000;

/// The registers, and the last applied command of each client.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Registers {
    /// The values by the JSON text of their keys.
    values: BTreeMap<String, SharedValue>,
    /// The `msg_id` of each client's last applied command. A client has one request at a time.
    applied: BTreeMap<String, u64>,
    /// The clients in the order of their first command.
    clients: VecDeque<String>,
}

impl Registers {
    /// Applies a command. Returns `None` if it was applied before.
    #[inline]
    pub(super) fn apply(
        &mut self,
        client: &str,
        msg_id: u64,
        command: &Command,
    ) -> Option<Result<Response, RpcError>> {
        if self.has_applied(client, msg_id) {
            return None;
        }
        self.mark_applied(client, msg_id);
        Some(self.execute(command))
    }

    #[inline]
    fn mark_applied(&mut self, client: &str, msg_id: u64) {
        if let Some(last) = self.applied.get_mut(client) {
            *last = msg_id;
            return;
        }

        self.applied.insert(client.to_owned(), msg_id);
        self.clients.push_back(client.to_owned());
        if self.clients.len() > CLIENTS_MAX
            && let Some(oldest) = self.clients.pop_front()
        {
            self.applied.remove(&oldest);
        }
    }

    #[inline]
    fn execute(&mut self, command: &Command) -> Result<Response, RpcError> {
        match command {
            Command::Read { key } => self.read(key),
            Command::Write { key, value } => {
                self.set(key, value);
                Ok(Response::Written)
            }
            Command::Cas { key, from, to, create_if_not_exists } => {
                match self.values.get(key.raw()) {
                    None if !create_if_not_exists => return Err(no_key(key)),
                    Some(value) if value.raw() != from.raw() => {
                        let text = format!("expected {}, found {}", from.raw(), value.raw());
                        return Err(RpcError::precondition_failed(text));
                    }
                    _ => {}
                }
                self.set(key, to);
                Ok(Response::Swapped)
            }
        }
    }

    #[inline]
    fn set(&mut self, key: &SharedValue, value: &SharedValue) {
        match self.values.get_mut(key.raw()) {
            Some(old) => *old = value.clone(),
            None => drop(self.values.insert(key.raw().to_owned(), value.clone())),
        }
    }

    /// Whether this or a later command of the client was applied.
    #[inline]
    pub(super) fn has_applied(&self, client: &str, msg_id: u64) -> bool {
        self.applied.get(client).is_some_and(|&last| last >= msg_id)
    }

    /// Returns copies with a part of the values each, which fit in a message. The first part has the clients.
    pub(super) fn parts(&self) -> Vec<Self> {
        let bytes = |(key, value): &(&String, &SharedValue)| key.len() + value.raw().len();
        if batch_len(self.values.iter().map(|register| bytes(&register))) == self.values.len() {
            return vec![self.clone()];
        }

        let part = |batch: Vec<(&String, &SharedValue)>| Self {
            values: batch.into_iter().map(|(key, value)| (key.clone(), value.clone())).collect(),
            ..Self::default()
        };
        let mut parts: Vec<_> =
            into_batches(self.values.iter().collect(), bytes).into_iter().map(part).collect();
        parts[0].applied.clone_from(&self.applied);
        parts[0].clients.clone_from(&self.clients);
        parts
    }

    /// Joins all [`parts`](Self::parts), in their order.
    pub(super) fn from_parts(parts: impl IntoIterator<Item = Self>) -> Self {
        let mut parts = parts.into_iter();
        let mut whole = parts.next().unwrap_or_default();
        whole.values.extend(parts.flat_map(|part| part.values));
        whole
    }

    #[inline]
    pub(super) fn read(&self, key: &SharedValue) -> Result<Response, RpcError> {
        match self.values.get(key.raw()) {
            Some(value) => Ok(Response::Read(value.clone())),
            None => Err(no_key(key)),
        }
    }
}

#[inline]
fn no_key(key: &SharedValue) -> RpcError {
    RpcError::new(ErrorCode::KEY_DOES_NOT_EXIST, format!("there is no key {}", key.raw()))
}
