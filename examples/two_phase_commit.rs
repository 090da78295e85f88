//! `lin-kv` by two-phase commit with presumed abort: a write goes to all nodes, and a read needs only one.
//!
//! With `PLANTED` in the environment, a coordinator does not persist its decision.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use messenger::messages::lin_kv::Reply;
use messenger::node::Task;
use messenger::store::{BadRecord, parse_record};
use messenger::{Answer, Context, Duration, ErrorCode, Handle, Request, RpcError, TypedHandler};
use serde::{Deserialize, Serialize};

#[derive(Clone, Deserialize, Serialize)]
struct Write {
    id: u64,
    coordinator: String,
    key: u64,
    from: Option<i64>,
    to: i64,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    Read { key: u64 },
    Write { key: u64, value: i64 },
    Cas { key: u64, from: i64, to: i64 },
    Prepare { write: Write },
    Decision { id: u64, commits: bool },
    Status { id: u64 },
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum PeerResponse {
    PrepareOk,
    StatusOk { commits: bool },
}

#[derive(Deserialize, Serialize)]
enum Record {
    Prepared(Write),
    Decided(u64, bool),
}

#[derive(Default)]
struct Replica {
    values: BTreeMap<u64, i64>,
    /// The writes that this node has voted for, by id. Each one locks its key.
    prepared: BTreeMap<u64, Write>,
    /// For each prepared write, the task that requests its decision.
    inquiries: BTreeMap<u64, Task<()>>,
    decided: BTreeMap<u64, bool>,
    /// The writes whose votes this node collects.
    voting: BTreeSet<u64>,
}

impl TypedHandler for Replica {
    type Body<'a> = Message;

    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        for write in self.prepared.clone().into_values() {
            self.start_inquiry(write, cx).expect("few writes are prepared");
        }
    }

    fn on_request(
        &mut self,
        body: Message,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        match body {
            Message::Read { key } => cx.wait(request, |node| read(node, key)),
            Message::Write { key, value } => cx.wait(request, |node| write(node, key, None, value)),
            Message::Cas { key, from, to } => cx.wait(request, |node| write(node, key, Some(from), to)),
            Message::Prepare { write } => {
                self.prepare(write, cx)?;
                cx.reply_with(request, &PeerResponse::PrepareOk)
            }
            Message::Decision { id, commits } => self.decide(id, commits, cx),
            Message::Status { id } if self.voting.contains(&id) => {
                Err(RpcError::temporarily_unavailable("undecided"))
            }
            Message::Status { id } => {
                let commits = self.decided.get(&id) == Some(&true);
                cx.reply_with(request, &PeerResponse::StatusOk { commits })
            }
        }
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.apply(parse_record(record)?);
        Ok(())
    }
}

impl Replica {
    fn is_locked(&self, key: u64) -> bool {
        self.prepared.values().any(|write| write.key == key)
    }

    fn prepare(&mut self, write: Write, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        if self.is_locked(write.key) || self.decided.contains_key(&write.id) {
            return Err(RpcError::temporarily_unavailable("the key is locked, or the write has ended"));
        }
        if write.from.is_some() && write.from.as_ref() != self.values.get(&write.key) {
            return Err(RpcError::precondition_failed("the key has another value"));
        }
        self.start_inquiry(write.clone(), cx)?;
        cx.persist_with(&Record::Prepared(write.clone()))?;
        self.apply(Record::Prepared(write));
        Ok(())
    }

    fn decide(&mut self, id: u64, commits: bool, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        if let Some(inquiry) = self.inquiries.remove(&id) {
            inquiry.cancel();
        }
        let is_coordinator = self.voting.remove(&id);
        if !(is_coordinator && std::env::var_os("PLANTED").is_some()) {
            cx.persist_with(&Record::Decided(id, commits))?;
        }
        self.apply(Record::Decided(id, commits));
        Ok(())
    }

    fn apply(&mut self, record: Record) {
        match record {
            Record::Prepared(write) => drop(self.prepared.insert(write.id, write)),
            Record::Decided(id, commits) => {
                self.decided.insert(id, commits);
                if let Some(write) = self.prepared.remove(&id).filter(|_| commits) {
                    self.values.insert(write.key, write.to);
                }
            }
        }
    }

    /// The message with the decision can be lost, so a participant requests the decision until it has it.
    fn start_inquiry(&mut self, write: Write, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let Write { id, coordinator, .. } = write;
        // `start_task` instead of `spawn`, because `decide` cancels the task.
        let inquiry = cx.start_task(async move |node| {
            loop {
                node.sleep(Duration::from_millis(300)).await;
                let Ok(status) = node.call_with(&coordinator, &Message::Status { id }).await else {
                    continue;
                };
                if let PeerResponse::StatusOk { commits } = status.parse()? {
                    return node.with(move |this, cx| this.decide(id, commits, cx)).await;
                }
            }
        })?;
        self.inquiries.insert(id, inquiry);
        Ok(())
    }
}

async fn read(node: Handle<Replica>, key: u64) -> Result<Answer, RpcError> {
    node.timeout(Duration::from_secs(2), node.until(move |this| !this.is_locked(key))).await?;
    let value = node.state(|this| this.values.get(&key).copied());
    let value = value.ok_or_else(|| RpcError::new(ErrorCode::KEY_DOES_NOT_EXIST, "no such key"))?;
    Ok(Answer::with(&Reply::ReadOk { value }))
}

async fn write(node: Handle<Replica>, key: u64, from: Option<i64>, to: i64) -> Result<Answer, RpcError> {
    let id = node.with(|_, cx| cx.rng().u64(..)).await;
    node.state(|this| this.voting.insert(id));
    let write = Write { id, coordinator: node.cluster().id().to_owned(), key, from, to };
    let votes = node.quorum_with(&Message::Prepare { write }).needs(node.cluster().nodes().len()).await;

    let commits = votes.is_ok();
    node.with(move |this, cx| {
        this.decide(id, commits, cx)?;
        cx.broadcast_with(&Message::Decision { id, commits })
    })
    .await?;

    let Err(error) = votes else {
        return Ok(Answer::with(&if from.is_some() { Reply::CasOk } else { Reply::WriteOk }));
    };
    // No node applies an aborted write, so the error is definite.
    let differs = error.votes.failed.iter().any(|(_, error)| error.code() == ErrorCode::PRECONDITION_FAILED);
    let code = if differs { ErrorCode::PRECONDITION_FAILED } else { ErrorCode::TEMPORARILY_UNAVAILABLE };
    Err(RpcError::new(code, error.to_string()))
}

fn main() -> ExitCode {
    messenger::main(Replica::default)
}
