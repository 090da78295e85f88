//! `txn-rw-register`: transactions over registers, available during any partition.
//!
//! A node applies a whole transaction to its own copy and responds at once. Its writes get a stamp: a Lamport clock and the
//! index of the node. The node sends the writes to the others (`feed.rs`). For each key, the largest stamp wins.
//!
//! The transactions are read atomic. A node raises its clock above each received stamp, so a transaction has a larger stamp
//! than those that it overwrites or reads, and there are no cycles. No transaction fails, so there are no aborted reads. Only
//! the last write of a key is sent. A transaction's writes are sent and applied together. Stronger models need coordination.
//!
//! A node persists its own and received writes, but no acknowledgements. So after a restart, it sends its own writes again,
//! which has no effect at nodes that have them. Without a disk, a node that is killed loses all values.

use std::collections::BTreeMap;

use super::feed::{self, Feed};
use super::only_from_peers;
use super::record::{DiskLog, read_record, to_value};
use super::txn::{is_read, read_txn};
use crate::json::read::FromJson as _;
use crate::json::value::OwnedValue;
use crate::node::{Context, Handler, Request};
use crate::store::BadRecord;
use crate::wire::error::RpcError;

/// The node: see the [module](self).
#[derive(Debug, Default)]
pub struct TxnRwRegister {
    /// The stamp and value of each key. The stamp is the clock and index of the node that wrote the value.
    registers: BTreeMap<OwnedValue, ((u64, usize), Option<OwnedValue>)>,
    clock: u64,
    /// The index of this node.
    place: usize,
    /// This node's last write of each key, if some node may lack it.
    unsent: BTreeMap<OwnedValue, Write>,
    log: DiskLog,
}

/// The clock of a write, and the value.
type Write = (u64, Option<OwnedValue>);

type Writes = Vec<(OwnedValue, Write)>;

/// Writes with their origin: whether this node wrote them, the index of the node that wrote them, and the writes.
type Record = (bool, usize, Writes);

impl Handler for TxnRwRegister {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.place = place_of(cx.id(), cx);
        feed::start(cx);
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "txn" => {
                let mut ops = read_txn(request, "w")?;
                let mut written = BTreeMap::new();
                for op in &mut ops {
                    if is_read(op) {
                        let known = || self.registers.get(&op.1).map(|(_, value)| value);
                        op.2 = written.get(&op.1).or_else(known).cloned().flatten();
                    } else {
                        written.insert(op.1.clone(), op.2.clone());
                    }
                }
                if !written.is_empty() {
                    let clock = self.clock + 1;
                    let writes = written.into_iter().map(|(key, value)| (key, (clock, value))).collect();
                    self.write((true, self.place, writes), cx);
                }
                cx.reply(request, "txn_ok").field("txn", &ops).send()
            }
            "writes" => {
                only_from_peers(request, cx)?;
                self.write((false, place_of(request.src(), cx), request.field("writes")?), cx);
                cx.reply(request, "writes_ok").send()
            }
            kind => Err(RpcError::not_supported(kind)),
        }
    }

    fn on_turn_end(&mut self, cx: &mut Context<'_, Self>) {
        if cx.peers().len() == 0 {
            self.unsent.clear();
        }
        if self.log.is_due() {
            self.snapshot(cx);
        }
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.log.note(record);
        let expected = "[whether this node wrote them, index of the node, writes]";
        self.apply(read_record(record, expected, Record::from_json)?);
        Ok(())
    }
}

impl TxnRwRegister {
    /// Persists and applies writes.
    fn write(&mut self, record: Record, cx: &mut Context<'_, Self>) {
        self.log.persist(&record, cx);
        self.apply(record);
    }

    /// Replaces the log by the current state.
    fn snapshot(&mut self, cx: &mut Context<'_, Self>) {
        let mut by_place: BTreeMap<usize, Vec<_>> = BTreeMap::new();
        for (key, ((clock, place), value)) in &self.registers {
            by_place.entry(*place).or_default().push((key, (clock, value)));
        }

        let unsent = self.unsent.iter().collect::<Vec<_>>();
        let mut records = vec![to_value(&(true, self.place, unsent))];
        records.extend(by_place.iter().map(|(place, writes)| to_value(&(false, place, writes))));
        self.log.replace(&records, cx);
    }

    fn apply(&mut self, (is_own, place, writes): Record) {
        for (key, (clock, value)) in writes {
            self.clock = self.clock.max(clock);
            if is_own {
                self.unsent.insert(key.clone(), (clock, value.clone()));
            }
            let register = self.registers.entry(key).or_default();
            if (clock, place) > register.0 {
                *register = ((clock, place), value);
            }
        }
    }
}

impl Feed for TxnRwRegister {
    const KIND: &'static str = "writes";

    type Changes = Writes;

    fn changes(&self, after: u64) -> Option<(Writes, u64)> {
        let unsent = self.unsent.iter().filter(|(_, (clock, _))| *clock > after);
        let writes: Writes = unsent.map(|(key, write)| (key.clone(), write.clone())).collect();
        (!writes.is_empty()).then_some((writes, self.clock))
    }

    fn forget(&mut self, last: u64) {
        self.unsent.retain(|_, (clock, _)| *clock > last);
    }
}

/// Returns the index of a node.
fn place_of(node: &str, cx: &Context<'_, TxnRwRegister>) -> usize {
    cx.cluster().nodes().iter().position(|name| name == node).unwrap_or_default()
}
