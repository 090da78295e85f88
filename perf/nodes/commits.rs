//! The node that `perf/commits` measures. It has one request for each kind of durable work.
//!
//! It needs only the feature `serde`, and also compiles with the release `f0899a6a`.

use messenger::store::{BadRecord, parse_record};
use messenger::{Answer, Context, Duration, Policy, Request, Result, TypedHandler};
use serde::{Deserialize, Serialize};

/// The receiver of deliveries and calls.
const PEER: &str = "n1";
const RETRY: Policy = Policy::backoff(6, Duration::from_secs(5), Duration::from_secs(5));

const DIGITS: &str = "0123456789";
/// Keys have seven digits, so a record without text has `EMPTY_RECORD_BYTES`.
const FIRST_KEY: usize = 1_000_000;
const EMPTY_RECORD_BYTES: usize = r#"{"key":1000000,"text":""}"#.len();
const SMALL_RECORD_BYTES: usize = 100;

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    /// Persists `count` records of `bytes` each.
    Append { count: usize, bytes: usize },
    /// Replaces the log with one record.
    Snapshot { bytes: usize },
    /// Persists a small record, and delivers `count` requests to the peer.
    Deliver { count: usize },
    /// Calls the peer exactly once.
    Call,
    /// Persists a small record. All attempts of a delivery or a call have the same `number`.
    Receive { number: usize },
    /// Commits nothing.
    Read,
    /// The response to each request, with the number of records in the log.
    Done { records: usize },
}

#[derive(Deserialize, Serialize)]
struct Record<'a> {
    key: usize,
    text: &'a str,
}

#[derive(Default)]
struct Log {
    /// Each record's text is a part of this one.
    text: String,
    records: usize,
    records_made: usize,
    requests_sent: usize,
}

impl Log {
    /// Returns a record with `bytes` of JSON. Its whole text differs from that of the previous record.
    fn next_record(&mut self, bytes: usize) -> Record<'_> {
        self.records_made += 1;
        let start = self.records_made % DIGITS.len();
        let end = start + bytes.saturating_sub(EMPTY_RECORD_BYTES);
        if self.text.len() < end {
            self.text = DIGITS.repeat(bytes / DIGITS.len() + 2);
        }
        Record { key: FIRST_KEY + self.records_made % FIRST_KEY, text: &self.text[start..end] }
    }

    fn next_request(&mut self) -> Message {
        self.requests_sent += 1;
        Message::Receive { number: self.requests_sent }
    }

    fn append(&mut self, bytes: usize, cx: &mut Context<Self>) -> Result {
        cx.persist_with(&self.next_record(bytes))?;
        self.records += 1;
        Ok(())
    }
}

impl TypedHandler for Log {
    type Body<'a> = Message;

    fn on_request(&mut self, body: Message, request: &Request, cx: &mut Context<Self>) -> Result {
        match body {
            Message::Append { count, bytes } => {
                for _ in 0..count {
                    self.append(bytes, cx)?;
                }
            }
            Message::Snapshot { bytes } => {
                cx.snapshot_with(&self.next_record(bytes))?;
                self.records = 1;
            }
            Message::Deliver { count } => {
                for _ in 0..count {
                    cx.deliver_with(PEER, &self.next_request())?;
                }
                self.append(SMALL_RECORD_BYTES, cx)?;
            }
            Message::Call => {
                let (call, records) = (self.next_request(), self.records);
                return cx.wait(request, async move |node| {
                    node.call_with(PEER, &call).policy(RETRY).exactly_once().await?;
                    Ok(Answer::with(&Message::Done { records }))
                });
            }
            Message::Receive { .. } => self.append(SMALL_RECORD_BYTES, cx)?,
            Message::Read | Message::Done { .. } => {}
        }
        cx.reply_with(request, &Message::Done { records: self.records })
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        parse_record::<Record>(record)?;
        self.records += 1;
        Ok(())
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(Log::default())
}
