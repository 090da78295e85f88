//! `txn-rw-register`: transactions over registers, available during any partition.
//!
//! A node applies a whole transaction to its own copy and responds at once. Its writes get a stamp: a Lamport clock and the
//! index of the node. The node sends the writes to the others (`feed.rs`). For each key, the largest stamp wins.
//!
//! The transactions are read atomic. A node raises its clock above each received stamp, so a transaction has a larger stamp
//! than those that it overwrites or reads, and there are no cycles. No transaction fails, so there are no aborted reads. Only
//! the last write of a key is sent. A transaction's writes are sent and applied together. Stronger models need coordination.
//!
//! A long backlog is sent in parts. The receiver applies them together, because one part can have half of a transaction.
//!
//! A node persists its own and received writes, but no acknowledgements. So after a restart, it sends its own writes again,
//! which has no effect at nodes that have them. Without a disk, a node that is killed loses all values.

use std::collections::BTreeMap;

use super::batch::into_batches;
use super::feed::{self, Feed, Transfers};
use super::only_from_peers;
use super::record::{DiskLog, read_record, to_json};
use super::txn::{Key, MicroOp, is_read, read_txn, write_bytes};
use crate::json::value::OwnedValue;
use crate::node::{Context, Handler, Request};
use crate::store::BadRecord;
use crate::wire::error::RpcError;

/// The node: see the [module](self).
#[derive(Debug, Default)]
pub struct TxnRwRegister {
    registers: BTreeMap<Key, Register>,
    clock: u64,
    /// The index of this node.
    own_index: usize,
    /// This node's last write of each key, if some node may lack it.
    unsent: BTreeMap<Key, Write>,
    transfers: Transfers<(Key, Write)>,
    log: DiskLog,
}

#[derive(Debug, Default)]
struct Register {
    stamp: Stamp,
    value: Option<OwnedValue>,
}

/// Orders the writes of a key: by the clock of the writing node, then by its index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Stamp {
    clock: u64,
    node: usize,
}

/// The clock of a write, and the value.
type Write = (u64, Option<OwnedValue>);

type Writes = Vec<(Key, Write)>;

/// Writes with their origin: whether this node wrote them, the index of the node that wrote them, and the writes.
type Record = (bool, usize, Writes);

impl Handler for TxnRwRegister {
    #[inline]
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.own_index = index_of(cx.id(), cx);
        feed::start(cx);
    }

    #[inline]
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "txn" => self.handle_txn(request, cx),
            "writes" => self.handle_writes(request, cx),
            kind => Err(RpcError::not_supported(kind)),
        }
    }

    #[inline]
    fn on_turn_end(&mut self, cx: &mut Context<'_, Self>) {
        if cx.peers().len() == 0 {
            self.unsent.clear();
        }
        if self.log.is_due() {
            self.snapshot(cx);
        }
    }

    #[inline]
    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.log.note(record);
        let expected = "[whether this node wrote them, index of the node, writes]";
        self.apply(read_record(record, expected)?);
        Ok(())
    }
}

impl TxnRwRegister {
    #[inline]
    fn handle_txn(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let mut ops = read_txn(request, "w")?;
        self.run(&mut ops);
        self.persist(&ops, cx);
        let result = cx.reply(request, "txn_ok").field("txn", &ops).send();

        for (_, key, value) in ops.into_iter().filter(|op| !is_read(op)) {
            self.unsent.insert(key, (self.clock, value));
        }
        result
    }

    #[inline]
    fn handle_writes(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        only_from_peers(request, cx)?;
        let writes = request.field("writes")?;
        let complete = match request.field("part")? {
            Some(part) => self.transfers.add(request.src(), part, writes)?,
            None => Some(writes),
        };

        if let Some(writes) = complete {
            let record = (false, index_of(request.src(), cx), writes);
            self.log.persist(&record, cx);
            self.apply(record);
        }
        cx.reply(request, "writes_ok").send()
    }

    /// Applies a transaction and sets the values of its reads. Its stamp is larger than that of any register.
    #[inline]
    fn run(&mut self, ops: &mut [MicroOp]) {
        if !ops.iter().all(is_read) {
            self.clock += 1;
        }
        let stamp = Stamp { clock: self.clock, node: self.own_index };

        for op in ops {
            let is_read = is_read(op);
            let (_, key, value) = op;
            match self.registers.get_mut(key) {
                register if is_read => *value = register.and_then(|register| register.value.clone()),
                Some(register) => *register = Register { stamp, value: value.clone() },
                None => drop(self.registers.insert(key.clone(), Register { stamp, value: value.clone() })),
            }
        }
    }

    /// Persists the last write of each key in the latest transaction, in the order of the keys.
    #[inline]
    fn persist(&mut self, ops: &[MicroOp], cx: &mut Context<'_, Self>) {
        let last_first = ops.iter().rev().filter(|op| !is_read(op));
        let mut writes: Vec<_> = last_first.map(|(_, key, value)| (key, (self.clock, value))).collect();
        writes.sort_by_key(|&(key, _)| key);
        writes.dedup_by_key(|&mut (key, _)| key);

        if !writes.is_empty() {
            self.log.persist(&(true, self.own_index, writes), cx);
        }
    }

    /// Replaces the log by the current state.
    #[inline]
    fn snapshot(&mut self, cx: &mut Context<'_, Self>) {
        let mut by_node: BTreeMap<usize, Vec<_>> = BTreeMap::new();
        for (key, Register { stamp, value }) in &self.registers {
            by_node.entry(stamp.node).or_default().push((key, (stamp.clock, value)));
        }

        let unsent = self.unsent.iter().collect::<Vec<_>>();
        let mut records = vec![to_json(&(true, self.own_index, unsent))];
        records.extend(by_node.iter().map(|(node, writes)| to_json(&(false, node, writes))));
        self.log.replace(&records, cx);
    }

    #[inline]
    fn apply(&mut self, (is_own, node, writes): Record) {
        for (key, (clock, value)) in writes {
            self.clock = self.clock.max(clock);
            if is_own {
                self.unsent.insert(key.clone(), (clock, value.clone()));
            }

            let stamp = Stamp { clock, node };
            let register = self.registers.entry(key).or_default();
            if stamp > register.stamp {
                *register = Register { stamp, value };
            }
        }
    }
}

impl Feed for TxnRwRegister {
    const KIND: &'static str = "writes";

    type Changes = Writes;

    #[inline]
    fn changes(&self, after: u64) -> Option<(Writes, u64)> {
        let unsent = self.unsent.iter().filter(|(_, (clock, _))| *clock > after);
        let writes: Writes = unsent.map(|(key, write)| (key.clone(), write.clone())).collect();
        if writes.is_empty() { None } else { Some((writes, self.clock)) }
    }

    #[inline]
    fn divide(writes: Writes) -> Vec<Writes> {
        into_batches(writes, |(key, (_, value))| write_bytes(key, value.as_ref()))
    }

    #[inline]
    fn forget(&mut self, last: u64) {
        self.unsent.retain(|_, (clock, _)| *clock > last);
    }
}

/// Returns the index of a node.
#[inline]
fn index_of(node: &str, cx: &Context<'_, TxnRwRegister>) -> usize {
    cx.cluster().nodes().iter().position(|name| name == node).unwrap_or_default()
}
