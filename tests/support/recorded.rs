//! The requests in the recordings of Maelstrom, as one type.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hint::black_box;

use messenger::messages::txn::List;
use messenger::{Context, Request, RpcError, TypedHandler, Value};
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(dead_code, reason = "the fields are only decoded")]
pub enum Body<'a> {
    Echo {
        #[serde(borrow)]
        echo: Value<'a>,
    },
    Generate,
    Topology {
        topology: BTreeMap<String, Vec<String>>,
    },
    Broadcast {
        message: i64,
    },
    BroadcastMany {
        messages: Vec<i64>,
    },
    Add {
        element: Option<i64>,
        delta: Option<i64>,
    },
    Replicate {
        #[serde(borrow)]
        value: Value<'a>,
    },
    Read {
        key: Option<i64>,
    },
    Write {
        key: i64,
        value: i64,
    },
    Cas {
        key: i64,
        from: i64,
        to: i64,
    },
    Send {
        #[serde(borrow)]
        key: Cow<'a, str>,
        msg: i64,
    },
    Poll {
        offsets: BTreeMap<String, u64>,
    },
    CommitOffsets {
        offsets: BTreeMap<String, u64>,
    },
    ListCommittedOffsets {
        keys: Vec<String>,
    },
    Txn {
        txn: Vec<List>,
    },
}

/// Acknowledges each request, and counts them.
#[derive(Default)]
pub struct Counting {
    pub requests: usize,
}

impl TypedHandler for Counting {
    type Body<'a> = Body<'a>;

    fn on_request(
        &mut self,
        body: Body<'_>,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        black_box(&body);
        self.requests += 1;
        cx.reply(request, "ok").send()
    }
}
