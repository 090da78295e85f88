//! The handlers of `traffic::store`.

use std::collections::{BTreeMap, HashMap};
use std::hint::black_box;
use std::time::Duration;

use serde::Deserialize;
use traffic::store::{AnyRequest, Response, Row};

use crate::{Envelope, Library, Node, Reply, Result};

pub struct Store;

traffic::with_query! {
    /// The fields of all received bodies.
    #[derive(Default, Deserialize)]
    #[serde(default)]
    pub struct Fields<'a> {
        r#type: &'a str,
        msg_id: u64,
        key: u64,
        rows: Vec<Row>,
    }
}

impl Node for Store {
    type Body<'a> = Fields<'a>;

    #[inline(always)]
    fn handle<L: Library>(
        &mut self,
        message: Envelope<'_, Fields<'_>>,
        msg_id: u64,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let Envelope { src, dest, body } = message;
        let done = |result| Response::StoreOk { result };
        let response = match body.r#type {
            "init" => Response::InitOk,
            "query" => done(black_box(&body).key),
            "rows" => done(black_box(&body.rows).len() as u64),
            other => return Err(format!("unknown type: {other}").into()),
        };
        let body = Reply { response, in_reply_to: body.msg_id, msg_id };
        L::write(&Envelope { src: dest, dest: src, body }, out)
    }
}

/// Identifies a timer by its deadline and a unique number.
type TimerId = (Duration, u64);

/// Its timers are in a sorted map. They never fire, and it reads no clock.
#[derive(Default)]
pub struct Leases {
    leases: HashMap<u64, TimerId>,
    timers: BTreeMap<TimerId, u64>,
}

#[derive(Deserialize)]
pub struct Lease<'a> {
    r#type: &'a str,
    msg_id: u64,
    #[serde(default)]
    key: u64,
}

impl Node for Leases {
    type Body<'a> = Lease<'a>;

    #[inline(always)]
    fn handle<L: Library>(
        &mut self,
        message: Envelope<'_, Lease<'_>>,
        msg_id: u64,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let Envelope { src, dest, body } = message;
        let done = |result| Response::StoreOk { result };
        let response = match body.r#type {
            "init" => Response::InitOk,
            "lease" => {
                let timer = (Duration::from_micros(msg_id), msg_id);
                self.timers.insert(timer, body.key);
                done(self.leases.insert(body.key, timer).map_or(0, |_| 1))
            }
            "release" => {
                done(self.leases.remove(&body.key).and_then(|id| self.timers.remove(&id)).is_some().into())
            }
            other => return Err(format!("unknown type: {other}").into()),
        };
        let body = Reply { response, in_reply_to: body.msg_id, msg_id };
        L::write(&Envelope { src: dest, dest: src, body }, out)
    }
}

pub struct Untagged;

#[derive(Deserialize)]
pub struct Numbered {
    msg_id: u64,
    #[serde(flatten)]
    request: AnyRequest,
}

impl Node for Untagged {
    type Body<'a> = Numbered;

    #[inline(always)]
    fn handle<L: Library>(
        &mut self,
        message: Envelope<'_, Numbered>,
        msg_id: u64,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let Envelope { src, dest, body } = message;
        let body = Reply { response: body.request.respond(), in_reply_to: body.msg_id, msg_id };
        L::write(&Envelope { src: dest, dest: src, body }, out)
    }
}
