//! `g-counter` and `pn-counter`: all nodes add to one sum.

use std::collections::BTreeMap;

use super::record::read_record;
use super::{only_from_peers, start_name};
use crate::node::{Context, Handler, Request};
use crate::store::BadRecord;
use crate::time::Duration;
use crate::wire::error::RpcError;

/// How often a node sends its totals to a random other node. In each interval, the number of nodes with a change about doubles.
const GOSSIP_INTERVAL: Duration = Duration::from_millis(500);

/// A PN-counter, a CRDT: each node adds to its own totals and acknowledges at once.
///
/// A node has a total of positive deltas and a total of negative deltas. Both totals only grow, so the larger of two versions
/// is the newer version, and messages can be dropped, duplicated or reordered. The value is the sum over all nodes.
///
/// Each start of a node has new totals under a new name, so a lost or copied data folder does not make the totals wrong. With
/// each addition, a node persists all totals as one record, which replaces the previous record. Without a disk, a node that is
/// killed loses the additions that it had not sent. A duplicate request counts twice, unless the node runs with
/// [`dedup`](crate::Config::dedup).
#[derive(Debug)]
pub struct Counter {
    /// Whether deltas can be negative.
    allows_negative: bool,
    /// The name of this node's totals. Each start of the node has a new name.
    start_name: Box<str>,
    totals: Totals,
}

/// For each start of a node: the sum of its positive deltas, and the sum of its negative deltas.
type Totals = BTreeMap<Box<str>, (u128, u128)>;

impl Counter {
    /// A node for `g-counter`. A negative delta is an error of code 12.
    #[inline]
    pub fn growing() -> Self {
        Self { allows_negative: false, start_name: Box::default(), totals: Totals::new() }
    }

    /// A node for `pn-counter`.
    #[inline]
    pub fn any() -> Self {
        Self { allows_negative: true, ..Self::growing() }
    }

    /// The sum of all known totals.
    #[inline]
    pub fn value(&self) -> i128 {
        self.totals.values().fold(0, |sum, &(added, subtracted)| {
            sum.wrapping_add_unsigned(added).wrapping_sub_unsigned(subtracted)
        })
    }

    #[inline]
    fn add(&mut self, delta: i64) -> Result<(), RpcError> {
        if delta < 0 && !self.allows_negative {
            return Err(RpcError::malformed(format!("delta: expected at least 0, found {delta}")));
        }

        let (added, subtracted) = self.totals.entry(self.start_name.clone()).or_default();
        let total = if delta < 0 { subtracted } else { added };
        *total += u128::from(delta.unsigned_abs());
        Ok(())
    }

    /// Keeps the larger version of each total.
    #[inline]
    fn merge(&mut self, totals: Totals) {
        for (name, (added, subtracted)) in totals {
            let (known_added, known_subtracted) = self.totals.entry(name).or_default();
            *known_added = added.max(*known_added);
            *known_subtracted = subtracted.max(*known_subtracted);
        }
    }
}

impl Handler for Counter {
    #[inline]
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.start_name = start_name(cx).into();
        let peers: Vec<_> = cx.peers().collect();
        if !peers.is_empty() {
            cx.every(GOSSIP_INTERVAL, move |node: &mut Self, cx| {
                // Maelstrom fails at a message to a node that it has not started yet.
                if node.totals.is_empty() {
                    return;
                }
                let peer = &peers[cx.rng().usize(..peers.len())];
                cx.message(peer, "totals").field("totals", &node.totals).send().expect("it is a peer");
            });
        }
    }

    #[inline]
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "add" => {
                self.add(request.integer("delta")?)?;
                cx.snapshot_with(&self.totals)?;
                cx.reply(request, "add_ok").send()
            }
            "read" => cx.reply(request, "read_ok").field("value", self.value()).send(),
            "totals" => {
                only_from_peers(request, cx)?;
                self.merge(request.field("totals")?);
                Ok(())
            }
            kind => Err(RpcError::not_supported(kind)),
        }
    }

    #[inline]
    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.totals = read_record(record, "totals as {name: [added, subtracted]}")?;
        Ok(())
    }

    #[inline]
    fn accepts_copied_data(&self) -> bool {
        true
    }
}
