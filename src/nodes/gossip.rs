//! Replicates a growing set to all nodes, with few messages and low latency.
//!
//! A node appends the values of its clients to its own log. The other nodes copy that log. So the lengths of a node's logs, a
//! [`Version`], describe which values the node has.
//!
//! One node is the hub, the others are leaves. A leaf sends a new value to the hub at once. The hub sends new values to all
//! leaves in batches, at a rate that [`SPACING`] limits. So a batch of n values for m leaves takes n + m messages. A value
//! reaches all nodes after two latencies and part of the interval between batches. There are no acknowledgements. With each new
//! value, a leaf also sends its earlier values again, until the hub returns them in a batch.
//!
//! A slower exchange works without the hub and after any loss. Every few seconds, a node sends a `digest` to another node.
//! The receiver sends older values that the sender lacks, and requests values that it lacks itself. A leaf sends digests
//! every second while the hub may lack some of its older values. So all nodes that can reach each other become equal, and an
//! idle cluster sends few messages.
//!
//! A node without values sends nothing before its first request, because Maelstrom fails at a message to a node that it has
//! not started yet. A leaf can restart in this state, so the hub sends a digest every two seconds to each leaf whose own
//! digest is overdue.
//!
//! | message | fields | purpose |
//! | --- | --- | --- |
//! | `values` | `runs` | values that the receiver may lack, as [`Runs`] |
//! | `digest` | `have`, `had`, optionally `is_in_doubt` | the length of each log now and some seconds ago; with `is_in_doubt` the hub responds with its digest |
//! | `missing` | `have` | requests all values beyond these lengths |
//!
//! A node persists each new value with its log and index. Without a disk, a restarted node gets the values from the others,
//! except for values that it had not sent. The set has no size limit. A message has about 256 KiB of values at most.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::mem;

use super::depth::check_depth;
use super::record::read_record;
#[cfg(doc)]
use super::replica::Runs;
use super::replica::{MESSAGE_BYTES, Replica, Version, covers};
use super::{only_from_peers, start_name};
use crate::json::value::{OwnedValue, Value};
use crate::json::write::{WriteJson, write_in_one_line};
use crate::node::{Context, Handler, Message, Request, TimerId};
use crate::store::BadRecord;
use crate::time::Duration;
use crate::wire::error::RpcError;

/// A node sends at most one message with new values in this time, on average. So a hub with 24 leaves sends a batch at most
/// every 192 ms, and a hub with four leaves at most every 32 ms. A leaf sends at most every 8 ms.
const SPACING: Duration = Duration::from_millis(8);

/// Delay before a node requests missing values, because a delayed message may contain them.
const GAP_DELAY: Duration = Duration::from_millis(100);

/// Interval at which a node decides whether to send digests.
const BEAT: Duration = Duration::from_secs(1);

/// Number of beats after which a value should have reached all nodes. This suits latencies up to 0.5 s. With longer
/// latencies, nodes send values several times.
const SETTLED_BEATS: usize = 2;

/// A leaf sends the hub a digest at least once in this number of beats.
const HUB_BEATS: u64 = 4;

/// Why sending a message cannot fail.
const TO_PEER: &str = "the message goes to a peer";

/// A handler with a replicated set.
pub(super) trait HasGossip: Handler {
    fn gossip(&mut self) -> &mut Gossip;
}

/// The replicated set of a node, and the state of its exchange.
#[derive(Debug, Default)]
pub(super) struct Gossip {
    replica: Replica,
    /// The name of this node's log. Each start has a new log. With one log for all starts, two values could get the same
    /// index after a data folder was lost or copied.
    own_log: Box<str>,
    /// `None` if this node is the hub.
    hub: Option<Box<str>>,
    /// At a leaf: the values that the hub has. At the hub: the values that it has sent to the leaves.
    confirmed: Version,
    /// Whether there are values to send.
    is_due: bool,
    /// The timer that spaces the messages with new values, while there are any.
    pace: Option<TimerId>,
    /// Whether a timer runs that will request missing values.
    is_request_due: bool,
    beats: u64,
    /// Whether the node has values or has received a request. Then all nodes are started.
    may_send: bool,
    /// At the hub: for each leaf, the beat at which the leaf gets a digest unless it sends one before.
    overdue_at: BTreeMap<Box<str>, u64>,
    /// The versions at the last beats, the newest first.
    past: [Version; SETTLED_BEATS + 1],
}

impl Gossip {
    /// Starts the exchange. Call it in `on_init`. The hub is the node whose id sorts first.
    pub(super) fn start<W: HasGossip>(&mut self, cx: &mut Context<'_, W>) {
        self.own_log = start_name(cx).into();
        self.hub = cx.peers().min().filter(|hub| **hub < *cx.id()).map(|hub| (*hub).into());

        // The recovered values are not sent again. Digests offer them to nodes that lack them.
        self.past.fill(self.replica.version());
        if self.hub.is_none() {
            self.confirmed = self.replica.version();
        }

        if cx.peers().len() > 0 {
            self.beats = cx.rng().u64(..HUB_BEATS);
            self.may_send = !self.text().is_empty();
            if self.hub.is_none() {
                self.overdue_at = cx.peers().map(|leaf| ((*leaf).into(), self.next_overdue())).collect();
            }
            cx.every(BEAT, |handler: &mut W, cx| handler.gossip().beat(cx));
        }
    }

    /// Allows digests. Call it for each request.
    #[inline]
    pub(super) const fn note_request(&mut self) {
        self.may_send = true;
    }

    /// The first beat at which a leaf has missed its next digest.
    #[inline]
    const fn next_overdue(&self) -> u64 {
        self.beats + HUB_BEATS + 1
    }

    /// All values in the order of their arrival, separated by commas.
    #[inline]
    pub(super) fn text(&self) -> &str {
        self.replica.text()
    }

    /// All values, as a field of a message.
    #[inline]
    pub(super) fn values(&self) -> Values<'_> {
        Values(self.text())
    }

    /// Recovers a value that was persisted. Older versions also persisted the name of the node's log, which is ignored.
    #[inline]
    pub(super) fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        if record.starts_with(b"\"") {
            return Ok(());
        }

        let (log, index, value): (Box<str>, u64, OwnedValue) =
            read_record(record, "the name of a log, or [log, place, value]")?;
        self.replica.put(&log, index, value.raw());
        Ok(())
    }

    /// Adds the value in this field of a client's request.
    pub(super) fn add<W: HasGossip>(
        &mut self,
        request: &Request<'_>,
        field: &str,
        cx: &mut Context<'_, W>,
    ) -> Result<(), RpcError> {
        let value = request.required(field)?;
        check_depth(field, value)?;

        if let Some(index) = self.replica.add(&self.own_log, value.raw()) {
            cx.persist_with(&(&self.own_log, index, value))?;
            self.send_soon(cx);
        }
        Ok(())
    }

    /// Handles the messages between nodes. Messages of other types are errors.
    pub(super) fn handle<W: HasGossip>(
        &mut self,
        request: &Request<'_>,
        cx: &mut Context<'_, W>,
    ) -> Result<(), RpcError> {
        if matches!(request.kind(), "values" | "digest" | "missing") {
            only_from_peers(request, cx)?;
        }
        match request.kind() {
            "values" => self.handle_values(request, cx),
            "digest" => self.handle_digest(request, cx),
            "missing" => self.send_missing(&request.field("have")?, request.src(), cx),
            kind => Err(RpcError::not_supported(kind)),
        }
    }

    /// Sends new values now, or as soon as [`SPACING`] allows it.
    fn send_soon<W: HasGossip>(&mut self, cx: &mut Context<'_, W>) {
        self.is_due = true;
        if self.pace.is_none()
            && let Some(receivers) = self.send(cx)
        {
            // A slow disk delays each new timer, but not the later periods of a timer.
            let period = SPACING * u32::try_from(receivers).unwrap_or(u32::MAX);
            self.pace = Some(cx.every(period, |handler: &mut W, cx| {
                let gossip = handler.gossip();
                if gossip.send(cx).is_none()
                    && let Some(timer) = gossip.pace.take()
                {
                    cx.cancel(timer);
                }
            }));
        }
    }

    /// Sends all new values at once, for a node that ends.
    pub(super) fn send_all<W>(&mut self, cx: &mut Context<'_, W>) {
        while self.send(cx).is_some() {}
    }

    /// Sends a batch of new values, if there are any, and returns the number of receivers.
    fn send<W>(&mut self, cx: &mut Context<'_, W>) -> Option<usize> {
        if !self.is_due {
            return None;
        }
        if let Some(hub) = &self.hub {
            self.send_to_hub(hub, cx);
            self.is_due = false;
            return Some(1);
        }
        self.is_due = self.send_to_leaves(cx);
        self.is_due.then(|| cx.peers().len())
    }

    /// Sends only new values that the hub may lack. Digests offer the older values.
    fn send_to_hub<W>(&self, hub: &str, cx: &mut Context<'_, W>) {
        let confirmed = self.confirmed.get(&self.own_log).copied().unwrap_or(0);
        let settled = self.past[SETTLED_BEATS].get(&self.own_log).copied().unwrap_or(0);

        let mut known = self.replica.version();
        known.insert(self.own_log.clone(), confirmed.max(settled));
        self.send_missing(&known, hub, cx).expect(TO_PEER);
    }

    /// Sends a batch of new values to all leaves. Returns `false` if there are no new values.
    fn send_to_leaves<W>(&mut self, cx: &mut Context<'_, W>) -> bool {
        let runs = self.replica.beyond(&self.confirmed);
        if runs.is_empty() {
            return false;
        }

        cx.broadcast("values").field("runs", &runs).send().expect(TO_PEER);
        for (log, start, values) in runs {
            self.confirmed.insert(log.into(), start + values.len() as u64);
        }
        true
    }

    fn handle_values<W: HasGossip>(
        &mut self,
        request: &Request<'_>,
        cx: &mut Context<'_, W>,
    ) -> Result<(), RpcError> {
        let runs = request.required("runs")?;
        let is_cut = runs.raw().len() >= MESSAGE_BYTES;
        // Parse the whole message first: an invalid message changes no state. Indices have 32 bits and cannot overflow.
        let runs: Vec<(Cow<'_, str>, u32, Vec<Value<'_>>)> = runs.parse("runs")?;
        let is_from_hub = self.hub.as_deref() == Some(request.src());

        let mut is_new = false;
        let mut has_gap = false;
        for (log, start, values) in runs {
            has_gap |= u64::from(start) > self.replica.len_of(&log);
            let mut end = u64::from(start);
            for value in values {
                if self.replica.put(&log, end, value.raw()) {
                    cx.persist_with(&(&log, end, value))?;
                    is_new = true;
                }
                end += 1;
            }
            if is_from_hub {
                let confirmed = self.confirmed.entry(log.into()).or_default();
                *confirmed = end.max(*confirmed);
            }
        }
        if !is_new {
            return Ok(());
        }

        if self.hub.is_none() {
            self.send_soon(cx);
        } else if !is_from_hub {
            // Leaves send each other only older values, so the next digests can offer these values without a delay.
            self.past.fill(self.replica.version());
        }
        if (has_gap || is_cut) && !self.is_request_due {
            self.request_missing_later(request.src().to_owned(), is_cut, cx);
        }
        Ok(())
    }

    /// Requests missing values after [`GAP_DELAY`], if the peer's message was cut or a gap is left.
    fn request_missing_later<W: HasGossip>(&mut self, peer: String, is_cut: bool, cx: &mut Context<'_, W>) {
        self.is_request_due = true;
        cx.after(GAP_DELAY, move |handler: &mut W, cx| {
            let gossip = handler.gossip();
            gossip.is_request_due = false;
            if is_cut || gossip.replica.has_gap() {
                gossip.request_missing(&peer, cx).expect(TO_PEER);
            }
        });
    }

    fn handle_digest<W: HasGossip>(
        &mut self,
        request: &Request<'_>,
        cx: &mut Context<'_, W>,
    ) -> Result<(), RpcError> {
        let have: Version = request.field("have")?;
        let had: Version = request.field("had")?;

        let next_overdue = self.next_overdue();
        if let Some(overdue_at) = self.overdue_at.get_mut(request.src()) {
            *overdue_at = next_overdue;
        }
        if !covers(&have, &self.past[SETTLED_BEATS]) {
            self.send_missing(&have, request.src(), cx)?;
        }
        if self.hub.as_deref() == Some(request.src()) {
            // Take the new lengths, not the maximum, because a restarted hub can have lost values.
            self.confirmed = have;
        }

        if !covers(&self.replica.version(), &had) {
            self.request_missing(request.src(), cx)
        } else if request.get("is_in_doubt").is_some() {
            self.digest(request.src(), cx).send()
        } else {
            Ok(())
        }
    }

    /// Sends the values that a node with this version lacks.
    fn send_missing<W>(&self, have: &Version, peer: &str, cx: &mut Context<'_, W>) -> Result<(), RpcError> {
        cx.message(peer, "values").field("runs", self.replica.beyond(have)).send()
    }

    fn request_missing<W>(&self, peer: &str, cx: &mut Context<'_, W>) -> Result<(), RpcError> {
        cx.message(peer, "missing").field("have", self.replica.version()).send()
    }

    fn beat<W: HasGossip>(&mut self, cx: &mut Context<'_, W>) {
        self.beats += 1;
        self.past.rotate_right(1);
        self.past[0] = self.replica.version();
        if !self.may_send {
            // The leaves send no digests either.
            let next_overdue = self.next_overdue();
            self.overdue_at.values_mut().for_each(|beat| *beat = next_overdue);
            return;
        }

        let count = cx.peers().len();
        let index = cx.rng().usize(..count);
        let peer = cx.peers().nth(index).expect("the index is below the number of peers");
        match &self.hub {
            Some(hub) if !covers(&self.confirmed, &self.past[SETTLED_BEATS]) => {
                self.digest(hub, cx).field("is_in_doubt", true).send().expect(TO_PEER);
                if *peer != **hub {
                    self.digest(&peer, cx).send().expect(TO_PEER);
                }
            }
            // Every second digest goes to the hub.
            Some(hub) if self.beats.is_multiple_of(HUB_BEATS) => self.digest(hub, cx).send().expect(TO_PEER),
            _ if self.beats.is_multiple_of(2) => self.digest(&peer, cx).send().expect(TO_PEER),
            _ => {}
        }
        self.remind_leaves(cx);
    }

    /// Sends a digest to each leaf whose own digest is overdue, at every second beat. It can have restarted without values.
    fn remind_leaves<W>(&mut self, cx: &mut Context<'_, W>) {
        let mut overdue_at = mem::take(&mut self.overdue_at);
        for (leaf, beat) in overdue_at.iter_mut().filter(|(_, beat)| **beat <= self.beats) {
            *beat = self.beats + 2;
            self.digest(leaf, cx).send().expect(TO_PEER);
        }
        self.overdue_at = overdue_at;
    }

    fn digest<'m, W>(&self, peer: &str, cx: &'m mut Context<'_, W>) -> Message<'m> {
        let message = cx.message(peer, "digest").field("have", self.replica.version());
        message.field("had", &self.past[SETTLED_BEATS])
    }
}

/// All values. They are written as a JSON array.
#[derive(Debug)]
pub(super) struct Values<'a>(&'a str);

impl WriteJson for Values<'_> {
    #[inline]
    fn write_json(&self, out: &mut Vec<u8>) {
        out.push(b'[');
        write_in_one_line(self.0.as_bytes(), out);
        out.push(b']');
    }
}
