//! `txn-list-append`: transactions over lists, strictly serializable by a shared log.
//!
//! The log is a sequence of keys in the service `lin-kv`, the slots. A node writes a batch of transactions into the first free
//! slot, with a compare-and-set that succeeds only if the key is missing. The order of the slots is the order of all
//! transactions. If another node was faster, the node applies the other batch to its copy and tries the next slot. When its own
//! batch has a slot, it applies this batch and responds. Transactions that only read need no slot: if the next slot is free
//! after they arrived, the node's copy is the newest state.
//!
//! A compare-and-set that timed out can still take effect. So the node reads the slot, and retries the same slot if it is free.
//! It never tries the next slot before this slot has a batch, so its own batch is in the log only once. After a restart, a node
//! reads the whole log, many slots at a time. A node has no data on its own disk.
//!
//! The node can also serve `txn-rw-register`: a register is a list that keeps only its last element.
//!
//! | message | fields | purpose |
//! | --- | --- | --- |
//! | `slot` | `place`, `appends` | sends a new slot to the other nodes, so that they need not read it |

use std::collections::BTreeMap;

use futures_util::future::join_all;

use super::batch::batch_len;
use super::record::to_value;
use super::txn::{Key, MicroOp, is_read, read_txn, write_bytes};
use super::{only_from_peers, service_timeout, start_name};
use crate::json::value::OwnedValue;
use crate::kv::{Cas, Kv, Lin};
use crate::node::{Config, Context, Deferred, Handle, Handler, Request};
use crate::time::Duration;
use crate::wire::error::{ErrorCode, RpcError};

/// Delay after an unexpected error of the service.
const PAUSE: Duration = Duration::from_millis(100);

/// Maximum transactions in a slot.
const BATCH_MAX: usize = 256;

/// Maximum waiting transactions. Further transactions are refused with code 11.
const WAITING_MAX: usize = 10_000;

/// Maximum number of slots from other nodes that are stored until the slots before them arrive.
const AHEAD_MAX: usize = 1_000;

/// Number of slots that are read in parallel after a start.
const WINDOW: u64 = 64;

/// The node: see the [module](self).
#[derive(Debug)]
pub struct TxnListAppend {
    /// The timeout of a call to the service.
    timeout: Duration,
    kind: Kind,
    lists: BTreeMap<Key, Vec<Option<OwnedValue>>>,
    /// The first slot that is not applied to `lists`.
    next: u64,
    /// Slots of other nodes that are not applied to `lists`.
    ahead: BTreeMap<u64, Appends>,
    waiting: Vec<Transaction>,
    /// Whether the task handles a batch of transactions.
    is_busy: bool,
    /// The name of this start of the node, which marks its slots.
    start_name: String,
    /// Whether this node has read the whole log since it started.
    is_caught_up: bool,
}

/// What the keys of the transactions hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Lists,
    Registers,
}

#[derive(Debug)]
struct Transaction {
    client: Deferred,
    ops: Vec<MicroOp>,
}

impl Transaction {
    #[inline]
    fn written_bytes(&self) -> usize {
        let writes = self.ops.iter().filter(|op| !is_read(op));
        writes.map(|(_, key, element)| write_bytes(key, element.as_ref())).sum()
    }
}

/// Keys and elements, in the order of the appends.
type Appends = Vec<(Key, Option<OwnedValue>)>;

/// The content of a slot: the `start_name` of the node that wrote it, and the appends.
type Slot = (String, Appends);

impl TxnListAppend {
    /// Creates a node that responds within this time, if each call to the service takes less than half of this time.
    #[inline]
    pub const fn new(answer_within: Duration) -> Self {
        Self {
            timeout: service_timeout(answer_within),
            kind: Kind::Lists,
            lists: BTreeMap::new(),
            next: 0,
            ahead: BTreeMap::new(),
            waiting: Vec::new(),
            is_busy: false,
            start_name: String::new(),
            is_caught_up: false,
        }
    }

    /// Creates a node for `txn-rw-register`. See [`new`](Self::new).
    #[inline]
    pub(crate) fn for_registers(answer_within: Duration) -> Self {
        Self { kind: Kind::Registers, ..Self::new(answer_within) }
    }
}

/// Responds within the default time of a node.
impl Default for TxnListAppend {
    #[inline]
    fn default() -> Self {
        Self::new(Config::default().answer_within)
    }
}

impl Handler for TxnListAppend {
    #[inline]
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        self.start_name = start_name(cx);
        cx.spawn(Self::work).expect("no other task runs");
    }

    #[inline]
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "txn" => self.handle_txn(request, cx),
            "slot" => self.handle_slot(request, cx),
            kind => Err(RpcError::not_supported(kind)),
        }
    }
}

impl TxnListAppend {
    #[inline]
    fn handle_txn(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let write = match self.kind {
            Kind::Lists => "append",
            Kind::Registers => "w",
        };
        let ops = read_txn(request, write)?;
        if self.waiting.len() >= WAITING_MAX {
            let text = format!("{WAITING_MAX} transactions wait, which is the maximum");
            return Err(RpcError::temporarily_unavailable(text));
        }

        self.waiting.push(Transaction { client: cx.defer(request), ops });
        Ok(())
    }

    #[inline]
    fn handle_slot(&mut self, request: &Request<'_>, cx: &Context<'_, Self>) -> Result<(), RpcError> {
        only_from_peers(request, cx)?;
        let index = request.field("place")?;
        let appends = request.field("appends")?;

        if index >= self.next && self.ahead.len() < AHEAD_MAX {
            self.ahead.insert(index, appends);
        }
        if !self.is_busy {
            self.apply_ahead();
        }
        Ok(())
    }

    /// Handles the transactions that wait, in batches.
    #[inline]
    async fn work(node: Handle<Self>) -> Result<(), RpcError> {
        loop {
            node.until(|this| !this.waiting.is_empty()).await;
            let batch = node.with(|this, _| this.take_batch()).await;

            let writes = batch.iter().flat_map(|transaction| &transaction.ops).filter(|op| !is_read(op));
            let appends = writes.map(|(_, key, element)| (key.clone(), element.clone())).collect();
            Self::append(&node, &appends).await;
            node.with(move |this, cx| this.commit(batch, &appends, cx)).await;
        }
    }

    #[inline]
    fn take_batch(&mut self) -> Vec<Transaction> {
        let count = batch_len(self.waiting.iter().take(BATCH_MAX).map(Transaction::written_bytes));
        self.is_busy = true;
        self.waiting.drain(..count).collect()
    }

    /// Applies a batch whose appends are in the next slot, and responds to its clients.
    #[inline]
    fn commit(&mut self, batch: Vec<Transaction>, appends: &Appends, cx: &mut Context<'_, Self>) {
        self.is_busy = false;
        if !appends.is_empty() {
            let slot = cx.broadcast("slot").field("place", self.next).field("appends", appends);
            slot.send().expect("its fields are valid");
            self.next += 1;
        }

        for Transaction { client, mut ops } in batch {
            self.run(&mut ops);
            // If the client has timed out, the response is dropped, which is no error.
            let _ = cx.answer(client, "txn_ok").field("txn", &ops).send();
        }
    }

    /// Applies the log until the next slot contains `appends`. If `appends` is empty, applies the log until that slot is free.
    #[inline]
    async fn append(node: &Handle<Self>, appends: &Appends) {
        let (name, timeout) = node.with(|this, _| (this.start_name.clone(), this.timeout)).await;
        let kv = Kv::<Lin, _>::new(node).within(timeout);
        // The slot of the last compare-and-set, until a read shows that the slot is free.
        let mut tried = None;

        loop {
            let (next, is_caught_up) = node.with(|this, _| (this.apply_ahead(), this.is_caught_up)).await;
            if is_caught_up && !appends.is_empty() && tried != Some(next) {
                tried = Some(next);
                match kv.try_cas_or_create(key(next), (), (&name, appends)).await {
                    Ok(Cas::Swapped) => return,
                    // Another node was faster, or the result is indeterminate: read the slot, unless a node has sent it.
                    _ => continue,
                }
            }

            let count = if is_caught_up { 1 } else { WINDOW };
            let indices = next..next + count;
            let slots = join_all(indices.clone().map(|index| kv.read::<Slot>(key(index)))).await;
            for (index, slot) in indices.zip(slots) {
                match slot {
                    Ok((writer, _)) if writer == name => return,
                    Ok((_, appends)) => {
                        node.with(move |this, _| this.ahead.insert(index, appends)).await;
                    }
                    Err(error) if error.code() == ErrorCode::KEY_DOES_NOT_EXIST => {
                        // This node's copy has all transactions that were in the log when it read the slot.
                        node.with(|this, _| {
                            this.apply_ahead();
                            this.is_caught_up = true;
                        })
                        .await;
                        if appends.is_empty() {
                            return;
                        }
                        tried = None;
                        break;
                    }
                    Err(_) => {
                        node.sleep(PAUSE).await;
                        break;
                    }
                }
            }
        }
    }

    /// Applies slots from other nodes. Returns the next slot.
    #[inline]
    fn apply_ahead(&mut self) -> u64 {
        while let Some(slot) = self.ahead.first_entry().filter(|slot| *slot.key() <= self.next) {
            let (index, appends) = slot.remove_entry();
            if index == self.next {
                for (key, element) in appends {
                    self.write(key, element);
                }
                self.next += 1;
            }
        }
        self.next
    }

    /// Applies a transaction and sets the values of its reads.
    #[inline]
    fn run(&mut self, ops: &mut [MicroOp]) {
        for op in ops {
            let is_read = is_read(op);
            let (_, key, value) = op;
            if is_read {
                *value = self.read(key);
            } else {
                self.write(key.clone(), value.clone());
            }
        }
    }

    #[inline]
    fn read(&self, key: &Key) -> Option<OwnedValue> {
        let list = self.lists.get(key)?;
        match self.kind {
            Kind::Lists => Some(to_value(list)),
            Kind::Registers => list.last()?.clone(),
        }
    }

    #[inline]
    fn write(&mut self, key: Key, element: Option<OwnedValue>) {
        let list = self.lists.entry(key).or_default();
        if self.kind == Kind::Registers {
            list.clear();
        }
        list.push(element);
    }
}

#[inline]
fn key(slot: u64) -> String {
    format!("txn-list-append/{slot}")
}
