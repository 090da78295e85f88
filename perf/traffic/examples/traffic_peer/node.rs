//! The state of the peer that has no timeouts and does not sort.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use foldhash::fast::RandomState;
use traffic::messages::Request;
use traffic::state::State;

use crate::libraries::{Library, Result};
use crate::output::{Client, Output};

/// Identifies a timer by its deadline and a unique number.
type TimerId = (Duration, u64);

#[derive(Default)]
pub struct Node<L> {
    pub state: State,
    /// The client and the `msg_id` of the request that waits for each call. Calls have no timeouts.
    pending: HashMap<u64, (Box<str>, u64), RandomState>,
    leases: HashMap<u64, TimerId>,
    /// The timers never fire, and the node reads no clock.
    timers: BTreeMap<TimerId, u64>,
    pub out: Output<L>,
}

impl<L: Library> Node<L> {
    /// Responds to a request of the exercises that needs no call.
    #[inline(always)]
    pub fn respond(&mut self, client: Client<'_>, request: Request<'_>) -> Result<()> {
        self.out.response(client, &self.state.respond(request))
    }

    /// Responds as the handlers of `traffic::store` do.
    #[inline(always)]
    pub fn store_ok(&mut self, client: Client<'_>, result: u64) -> Result<()> {
        let out = self.out.start(client.node, client.id);
        out.text(r#""store_ok","result":"#).number(result).end_response(client.msg_id)
    }

    /// Reads a key from `lin-kv`.
    #[inline(always)]
    pub fn fetch(&mut self, client: Client<'_>, key: u64) -> Result<()> {
        self.pending.insert(self.out.next_msg_id, (client.id.into(), client.msg_id));
        self.out.read(client.node, key)
    }

    /// Responds to the client that waits for a call.
    #[inline(always)]
    pub fn fetch_ok(&mut self, node: &str, call: u64, value: i64) -> Result<()> {
        let (client, msg_id) = self.pending.remove(&call).ok_or("no such call")?;
        self.out.fetch_ok(Client { id: &client, node, msg_id }, value)
    }

    pub fn lease(&mut self, client: Client<'_>, key: u64) -> Result<()> {
        let number = self.out.next_msg_id;
        let timer = (Duration::from_micros(number), number);
        self.timers.insert(timer, key);
        let was_leased = self.leases.insert(key, timer).is_some();
        self.store_ok(client, was_leased.into())
    }

    pub fn release(&mut self, client: Client<'_>, key: u64) -> Result<()> {
        let was_leased = self.leases.remove(&key).and_then(|timer| self.timers.remove(&timer)).is_some();
        self.store_ok(client, was_leased.into())
    }
}
