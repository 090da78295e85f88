//! Messages and handlers for work that the exercises lack: many fields, long messages, timers and an `untagged` enum.

use std::collections::HashMap;
use std::hint::black_box;

use messenger::node::TimerId;
use messenger::{Context, Handler, RpcError};
use serde::{Deserialize, Serialize};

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
#[cfg_attr(feature = "peers", serde(tag = "type"))]
pub enum Response {
    InitOk,
    StoreOk { result: u64 },
}

/// Defines a struct with the fields of a query after its own fields.
#[macro_export]
macro_rules! with_query {
    ($(#[$attribute:meta])* $visibility:vis struct $name:ident$(<$lifetime:lifetime>)? { $($fields:tt)* }) => {
        $crate::with_query! {
            @[$(#[$attribute])* $visibility struct $name$(<$lifetime>)?] [$($fields)*]
            limit after before ttl version owner shard epoch lease priority attempt deadline
        }
    };
    (@[$($head:tt)*] [$($fields:tt)*] $($optional:ident)*) => {
        $($head)* { $($fields)* $(pub $optional: Option<u64>,)* }
    };
}

with_query! {
    #[derive(Deserialize)]
    pub struct Query {
        pub key: u64,
    }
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

impl Handler for Store {
    fn on_request(
        &mut self,
        request: &messenger::Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        let result = match request.parse()? {
            Request::Query(query) => black_box(&query).key,
            Request::Rows { rows } => black_box(&rows).len() as u64,
            Request::Lease { key } => {
                let timer = cx.after(TIMEOUT, move |store: &mut Self, _| {
                    store.leases.remove(&key);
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
#[cfg_attr(feature = "peers", serde(tag = "type"))]
pub enum FromClient {
    Init,
    Read { key: u64 },
    Cas { key: u64, from: i64, to: i64 },
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "peers", serde(tag = "type"))]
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
    pub fn respond(&self) -> Response {
        let result = match black_box(self) {
            Self::Client(FromClient::Init) => return Response::InitOk,
            Self::Client(FromClient::Read { key } | FromClient::Cas { key, .. }) => *key,
            Self::Leader(FromLeader::AppendEntries { entries, .. }) => entries.len() as u64,
        };
        Response::StoreOk { result }
    }
}

/// Handles [`AnyRequest`].
pub struct Untagged;

impl Handler for Untagged {
    fn on_request(
        &mut self,
        request: &messenger::Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        cx.reply_with(request, &request.parse::<AnyRequest>()?.respond())
    }
}
