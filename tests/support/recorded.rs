//! The requests in the recordings of Maelstrom, as one type.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hint::black_box;

use messenger::messages::txn::List;
use messenger::{Context, Request, RpcError, TypedHandler, Value};
use serde::{Deserialize, Deserializer};

/// A body, and whether it was read in one pass.
pub struct Traced<T> {
    pub body: T,
    pub is_one_pass: bool,
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Traced<T> {
    #[inline]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // Only the errors of one pass have no text.
        let is_one_pass = size_of::<D::Error>() == 0;
        Ok(Self { body: T::deserialize(deserializer)?, is_one_pass })
    }
}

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
    pub in_one_pass: usize,
}

impl TypedHandler for Counting {
    type Body<'a> = Traced<Body<'a>>;

    fn on_request(
        &mut self,
        traced: Traced<Body<'_>>,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        black_box(&traced.body);
        self.requests += 1;
        self.in_one_pass += usize::from(traced.is_one_pass);
        cx.reply(request, "ok").send()
    }
}
