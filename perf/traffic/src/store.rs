//! Messages and handlers for work that the exercises lack: many fields, long messages, timers and an `untagged` enum.

use std::borrow::BorrowMut;
use std::collections::HashMap;
use std::hint::black_box;

use messenger::node::TimerId;
use messenger::{Context, RpcError};
use serde::{Deserialize, Serialize};

use crate::behaviour::Behaviour;
use crate::messages::Entry;
use crate::state::TIMEOUT;

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    Query(Query),
    Rows { rows: Vec<Row> },
    Lease { key: u64 },
    Release { key: u64 },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Response {
    StoreOk { result: u64 },
}

#[derive(Deserialize)]
pub struct Query {
    pub key: u64,
    pub limit: Option<u64>,
    pub after: Option<u64>,
    pub before: Option<u64>,
    pub ttl: Option<u64>,
    pub version: Option<u64>,
    pub owner: Option<u64>,
    pub shard: Option<u64>,
    pub epoch: Option<u64>,
    pub lease: Option<u64>,
    pub priority: Option<u64>,
    pub attempt: Option<u64>,
    pub deadline: Option<u64>,
}

#[derive(Deserialize)]
pub struct Row {
    pub id: u64,
    pub name: String,
    pub tags: Vec<String>,
    pub score: Option<i64>,
}

/// Handles [`Request`].
#[derive(Default)]
pub struct Store {
    leases: HashMap<u64, TimerId>,
}

impl Behaviour for Store {
    type Body<'a> = Request;

    #[inline(always)]
    fn handle<H: BorrowMut<Self> + 'static>(
        &mut self,
        body: Request,
        request: &messenger::Request<'_>,
        cx: &mut Context<'_, H>,
    ) -> Result<(), RpcError> {
        let result = match body {
            Request::Query(query) => black_box(&query).key,
            Request::Rows { rows } => black_box(&rows).len() as u64,
            Request::Lease { key } => {
                let timer = cx.after(TIMEOUT, move |handler: &mut H, _| {
                    handler.borrow_mut().leases.remove(&key);
                });
                self.leases.insert(key, timer).map_or(0, |_| 1)
            }
            Request::Release { key } => self.leases.remove(&key).is_some_and(|timer| cx.cancel(timer)).into(),
        };
        cx.reply_with(request, &Response::StoreOk { result })
    }
}

#[derive(Deserialize)]
#[serde(untagged)]
pub enum AnyRequest {
    Client(FromClient),
    Leader(FromLeader),
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FromClient {
    Read { key: u64 },
    Cas { key: u64, from: i64, to: i64 },
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FromLeader {
    AppendEntries {
        term: u64,
        prev_log_index: u64,
        prev_log_term: u64,
        leader_commit: u64,
        entries: Vec<Entry>,
    },
}

impl AnyRequest {
    pub fn result(&self) -> u64 {
        match black_box(self) {
            Self::Client(FromClient::Read { key } | FromClient::Cas { key, .. }) => *key,
            Self::Leader(FromLeader::AppendEntries { entries, .. }) => entries.len() as u64,
        }
    }
}

/// Handles [`AnyRequest`].
pub struct Untagged;

impl Behaviour for Untagged {
    type Body<'a> = AnyRequest;

    #[inline(always)]
    fn handle<H: BorrowMut<Self> + 'static>(
        &mut self,
        body: AnyRequest,
        request: &messenger::Request<'_>,
        cx: &mut Context<'_, H>,
    ) -> Result<(), RpcError> {
        let result = body.result();
        cx.reply_with(request, &Response::StoreOk { result })
    }
}
