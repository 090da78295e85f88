//! Generates the transactions of `txn-list-append` and `txn-rw-register`, and their final reads.

use super::contract::{FinalStep, Generator, GeneratorContext};
use super::key_pool::KeyPool;
use super::reads_and_writes::FINAL_PHASE;
use super::transactions::{KEYS, TXN};
use crate::time::{Duration, Instant};
use crate::wire::error::ErrorCode;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{ErrorKind, Invocation, Operation, Outcome};

/// Number of keys that a final transaction reads.
const FINAL_READS: usize = 8;

/// Attempts of a final transaction. It gets more while its keys or its node are unread, unless a failure
/// [limits them](limits_attempts).
pub(crate) const FINAL_ATTEMPTS: u32 = 3;

/// How long an idle client waits before it looks for a final read again.
const FINAL_PAUSE: Duration = Duration::from_millis(100);

/// The first and the longest backoff after a failed final transaction. The longest leaves about ten further attempts.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(1);

/// While clients take turns: how often a client looks whether it is its turn, and when it stops waiting for another one.
const TURN_PAUSE: Duration = Duration::from_millis(5);
const TURN_MAX: Duration = Duration::from_secs(1);

/// Generates transactions, with as many reads as writes. No value is written to a key twice.
#[derive(Debug)]
pub(super) struct TransactionGenerator {
    /// The name of a write: `append` or `w`.
    write: &'static str,
    max_length: usize,
    keys: KeyPool,
    /// The final reads that have not succeeded and are not in progress. `None` before the final phase.
    queued_reads: Option<Vec<FinalRead>>,
    readers: Vec<Reader>,
    /// For each node, whether a final transaction has succeeded there.
    has_result: Vec<bool>,
    /// Whether a node has refused a final transaction. Then the clients take turns, so that they cannot abort each other.
    takes_turns: bool,
    /// When the turns end, so that many slow clients still have time for their transactions.
    turns_end: Option<Instant>,
}

/// A transaction of the final phase.
#[derive(Clone, Debug)]
struct FinalRead {
    keys: Vec<i64>,
    failures: u32,
}

/// A client in the final phase.
#[derive(Clone, Debug, Default)]
struct Reader {
    /// When its transaction in progress began.
    began: Option<Instant>,
    /// That transaction, if it is from the queue.
    read: Option<FinalRead>,
    has_succeeded: bool,
    /// Its transactions that were not from the queue.
    attempts: u32,
    /// Those of their failures that limit the attempts.
    failures: u32,
    /// The longest pause after its latest failure. It is zero after a success.
    backoff: Duration,
    must_pause: bool,
    paused_until: Instant,
}

impl TransactionGenerator {
    pub(super) fn new(write: &'static str, settings: &Settings) -> Self {
        let writes_max =
            if settings.transactions.zipf_writes { None } else { Some(settings.max_writes_per_key) };
        Self {
            write,
            max_length: settings.max_txn_length.max(1),
            keys: KeyPool::new(settings.key_count.unwrap_or(KEYS), writes_max),
            queued_reads: None,
            readers: vec![Reader::default(); settings.workers],
            has_result: vec![false; settings.nodes.max(1)],
            takes_turns: false,
            turns_end: None,
        }
    }

    const fn node_of(&self, client: usize) -> usize {
        client % self.has_result.len()
    }

    /// Whether a client still tries to get the first final result of its node.
    fn needs_success(&self, client: usize) -> bool {
        !self.has_result[self.node_of(client)] && self.readers[client].failures < FINAL_ATTEMPTS
    }

    /// Whether a client has to wait for its turn. Clients that need a success come first.
    fn must_yield(&self, client: usize, now: Instant) -> bool {
        if !self.takes_turns {
            return false;
        }

        let is_running = |reader: &Reader| reader.began.is_some_and(|began| now - began < TURN_MAX);
        let is_due = |(other, reader): (usize, &Reader)| {
            self.needs_success(other) && reader.began.is_none() && reader.paused_until <= now
        };
        self.readers.iter().any(is_running)
            || (!self.needs_success(client) && self.readers.iter().enumerate().any(is_due))
    }

    /// Returns the next final transaction of a client, if there is one.
    fn next_final(&mut self, client: usize) -> Option<Operation> {
        let key_count = self.keys.count();
        if let Some(read) = self.queued_reads.get_or_insert_with(|| final_reads(key_count)).pop() {
            return Some(reads(&self.readers[client].read.insert(read).keys));
        }
        let Reader { has_succeeded, attempts, .. } = self.readers[client];
        if has_succeeded || (attempts >= FINAL_ATTEMPTS && !self.needs_success(client)) {
            return None;
        }
        self.readers[client].attempts += 1;
        Some(reads(&(0..key_count).rev().take(FINAL_READS).collect::<Vec<_>>()))
    }

    fn micro_op(&mut self, rng: &mut fastrand::Rng) -> Data {
        match self.keys.draw(rng) {
            (key, Some(value)) => Data::List(vec![self.write.into(), key.into(), value.into()]),
            (key, None) => read(key),
        }
    }
}

/// Whether a failure uses up an attempt, because further ones would get the same error.
const fn limits_attempts(failed: &Invocation) -> bool {
    matches!(
        failed.error,
        Some(ErrorKind::Malformed | ErrorKind::Code(ErrorCode::NOT_SUPPORTED | ErrorCode::MALFORMED_REQUEST))
    )
}

fn read(key: i64) -> Data {
    Data::List(vec!["r".into(), key.into(), Data::Null])
}

fn reads(keys: &[i64]) -> Operation {
    Operation::new(TXN, Data::List(keys.iter().copied().map(read).collect()))
}

/// Returns final reads for all keys. The read of the lowest keys is the last one.
fn final_reads(key_count: i64) -> Vec<FinalRead> {
    let keys: Vec<i64> = (0..key_count).collect();
    keys.chunks(FINAL_READS).rev().map(|keys| FinalRead { keys: keys.to_vec(), failures: 0 }).collect()
}

impl Generator for TransactionGenerator {
    fn next(&mut self, _: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        let length = cx.rng.usize(1..=self.max_length);
        let micro_ops = (0..length).map(|_| self.micro_op(cx.rng)).collect();
        Operation::new(TXN, Data::List(micro_ops))
    }

    fn completed(&mut self, client: usize, invocation: &Invocation) {
        if !invocation.is_final_operation() {
            return;
        }

        let (node, failures) = (self.node_of(client), u32::from(limits_attempts(invocation)));
        let reader = &mut self.readers[client];
        let read = reader.read.take();
        reader.began = None;
        if invocation.answer().is_some() {
            reader.has_succeeded = true;
            reader.backoff = Duration::ZERO;
            self.has_result[node] = true;
            return;
        }

        self.takes_turns |= matches!(invocation.outcome, Outcome::Fail(_));
        // After a timeout, each client has a random pause anyway.
        reader.must_pause = !matches!(invocation.outcome, Outcome::Silence { .. });
        match read {
            Some(read) if read.failures + failures < FINAL_ATTEMPTS => {
                let read = FinalRead { failures: read.failures + failures, ..read };
                // The other keys come first, because these can fail until the end.
                self.queued_reads.get_or_insert_default().insert(0, read);
            }
            Some(_) => {}
            None => reader.failures += failures,
        }
    }

    /// Reads all keys, to check the last acknowledged writes. Each client does at least one read of its node.
    fn final_step(&mut self, client: usize, cx: &mut GeneratorContext<'_>) -> FinalStep {
        let reader = &mut self.readers[client];
        if std::mem::take(&mut reader.must_pause) {
            reader.backoff = (reader.backoff * 2).clamp(BACKOFF_MIN, BACKOFF_MAX);
            // With equal pauses, the clients of a conflict would meet again.
            let longest = reader.backoff.as_micros();
            let pause = Duration::from_micros(cx.rng.u64(longest / 2..=longest));
            reader.paused_until = cx.now + pause;
            return FinalStep::Wait(pause);
        }

        let turns_end = *self.turns_end.get_or_insert(cx.now + FINAL_PHASE / 2);
        if cx.now < turns_end && self.must_yield(client, cx.now) {
            return FinalStep::Wait(TURN_PAUSE);
        }
        if let Some(operation) = self.next_final(client) {
            self.readers[client].began = Some(cx.now);
            return FinalStep::Do(operation);
        }

        // Wait, because the transaction of another client can fail and need another attempt.
        if self.readers.iter().any(|reader| reader.read.is_some()) {
            return FinalStep::Wait(FINAL_PAUSE);
        }
        FinalStep::Done
    }

    fn probe(&mut self, _: usize, _: &mut GeneratorContext<'_>) -> Operation {
        reads(&[0])
    }
}
