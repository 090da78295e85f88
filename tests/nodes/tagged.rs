//! An echo node whose enums have a tag. So it cannot read integer keys in the JSON that it writes by hand.

use std::collections::BTreeMap;

use messenger::store::{BadRecord, parse_record};
use messenger::{Context, Request, Result, RpcError, TypedHandler};
use serde::{Deserialize, Serialize};

#[derive(Deserialize, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Payload {
    Echo { echo: String },
    EchoOk { echo: String },
    Record { counts: BTreeMap<u64, u64> },
}

struct Tagged;

impl TypedHandler for Tagged {
    type Body<'a> = Payload;

    fn on_request(&mut self, body: Payload, request: &Request, cx: &mut Context<Self>) -> Result {
        let Payload::Echo { echo } = body else { return Err(RpcError::not_supported(request.kind())) };
        cx.persist(br#"{"type":"record","counts":{"4":1}}"#);
        cx.reply_with(request, &Payload::EchoOk { echo })
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        parse_record::<Payload>(record).map(drop)
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(Tagged)
}
