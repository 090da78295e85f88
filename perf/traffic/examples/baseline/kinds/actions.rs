//! What the node does for a request.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use traffic::messages::{Request, Response};

use crate::calls::Waiter;
use crate::library::Library;
use crate::output::{Client, Output};

pub type Node<L> = crate::node::Node<L, State, Waiter>;

/// Identifies a timer by its deadline and a unique number.
type TimerId = (Duration, u64);

#[derive(Default)]
pub struct State {
    pub exercises: traffic::state::State,
    calls_have_timeouts: bool,
    leases: HashMap<u64, TimerId>,
    /// The timers never fire, and the node reads no clock for them.
    timers: BTreeMap<TimerId, u64>,
}

impl State {
    pub fn new(calls_have_timeouts: bool) -> Self {
        Self { calls_have_timeouts, ..Self::default() }
    }
}

impl<L: Library> Node<L> {
    /// Responds to a request of the exercises that needs no call.
    #[inline(always)]
    pub fn respond(&mut self, client: Client<'_>, request: Request<'_>) {
        self.out.response(client, &self.state.exercises.respond(request));
    }

    /// Responds as the handlers of `traffic::store` do.
    #[inline(always)]
    pub fn store_ok(&mut self, client: Client<'_>, result: u64) {
        self.out.respond_number(client, r#""store_ok","result":"#, result);
    }

    /// Reads a key from `lin-kv`.
    #[inline(always)]
    pub fn fetch(&mut self, client: Client<'_>, key: u64) {
        let msg_id = self.out.read(key);
        if self.state.calls_have_timeouts {
            self.calls.insert(msg_id, Waiter::new(client));
        } else {
            self.calls.pending.insert(msg_id, Waiter::new(client));
        }
    }

    /// Responds to the client that waits for a call.
    #[inline(always)]
    pub fn fetch_ok(&mut self, in_reply_to: u64, value: i64) {
        self.out.fetch_ok(self.calls.remove(in_reply_to).client(), value);
    }

    pub fn lease(&mut self, client: Client<'_>, key: u64) {
        let number = self.out.next_msg_id;
        let timer = (Duration::from_micros(number), number);
        self.state.timers.insert(timer, key);
        let was_leased = self.state.leases.insert(key, timer).is_some();
        self.store_ok(client, was_leased.into());
    }

    pub fn release(&mut self, client: Client<'_>, key: u64) {
        let State { leases, timers, .. } = &mut self.state;
        let was_leased = leases.remove(&key).and_then(|timer| timers.remove(&timer)).is_some();
        self.store_ok(client, was_leased.into());
    }
}

impl<L: Library> Output<L> {
    /// Writes a call that reads a key from `lin-kv`, and returns its `msg_id`.
    #[inline(always)]
    pub fn read(&mut self, key: u64) -> u64 {
        self.start(b"lin-kv", r#""read","key":"#).number(key).end()
    }

    #[inline(always)]
    pub fn fetch_ok(&mut self, client: Client<'_>, value: i64) {
        self.respond_number(client, r#""fetch_ok","value":"#, value);
    }

    #[inline(always)]
    fn response(&mut self, client: Client<'_>, response: &Response<'_>) {
        self.start(client.name, "");
        match response {
            Response::InitOk => self.text(r#""init_ok""#),
            Response::EchoOk { echo } => self.text(r#""echo_ok","echo":"#).value(echo),
            Response::CasOk => self.text(r#""cas_ok""#),
            Response::TxnOk { txn } => self.text(r#""txn_ok","txn":"#).value(txn),
            Response::PollOk { msgs } => self.text(r#""poll_ok","msgs":"#).value(msgs),
            Response::PollHashMapOk { msgs } => self.text(r#""poll_hash_map_ok","msgs":"#).value(msgs),
            Response::CommitOffsetsOk => self.text(r#""commit_offsets_ok""#),
            Response::AppendEntriesOk { term, success, index } => {
                self.text(r#""append_entries_ok","term":"#).number(*term);
                self.text(r#","success":"#).value(success).text(r#","index":"#).number(*index)
            }
            Response::GossipOk => self.text(r#""gossip_ok""#),
            Response::TopologyOk => self.text(r#""topology_ok""#),
            Response::RecordOk => self.text(r#""record_ok""#),
            Response::ReadOk { messages } => self.text(r#""read_ok","messages":"#).value(messages),
            Response::ReadSetOk { set } => self.text(r#""read_set_ok","set":"#).value(set),
            Response::ReadNamesOk { set } => self.text(r#""read_names_ok","set":"#).value(set),
            Response::ReadCountersOk { counters } => {
                self.text(r#""read_counters_ok","counters":"#).value(counters)
            }
            Response::ReadFloatsOk { samples } => self.text(r#""read_floats_ok","samples":"#).value(samples),
        };
        self.end_response(client);
    }
}
