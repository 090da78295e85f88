//! An echo node and a counter as tutorials write them: owned strings, a tagged enum, and a write for each message.
//!
//! Its calls have no timeouts.

use std::collections::HashMap;
use std::io::{self, Write as _};

use serde::{Deserialize, Serialize};

const KEY_DOES_NOT_EXIST: u32 = 20;
const PRECONDITION_FAILED: u32 = 22;

#[derive(Deserialize, Serialize)]
struct Message {
    src: String,
    dest: String,
    body: Body,
}

#[derive(Deserialize, Serialize)]
struct Body {
    #[serde(flatten)]
    payload: Payload,
    msg_id: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    in_reply_to: Option<u64>,
}

#[derive(Deserialize, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Payload {
    Init,
    InitOk,
    Echo { echo: String },
    EchoOk { echo: String },
    Add { delta: i64 },
    AddOk,
    Read { key: Option<String> },
    ReadOk { value: i64 },
    Cas { key: String, from: i64, to: i64, create_if_not_exists: bool },
    CasOk,
    Error { code: u32 },
}

/// The request of a client. Only an `add` has a delta.
struct Request {
    client: String,
    msg_id: Option<u64>,
    delta: Option<i64>,
}

enum Step {
    Respond(Payload),
    Call(Payload),
}

/// Returns what follows a request, or a response of `lin-kv` for that request.
fn next_step(received: Payload, request: &mut Request) -> Step {
    let key = || "sum".to_owned();
    match received {
        Payload::Init => Step::Respond(Payload::InitOk),
        Payload::Echo { echo } => Step::Respond(Payload::EchoOk { echo }),
        Payload::Add { delta } => {
            request.delta = Some(delta);
            Step::Call(Payload::Read { key: Some(key()) })
        }
        Payload::Read { .. } | Payload::Error { code: PRECONDITION_FAILED } => {
            Step::Call(Payload::Read { key: Some(key()) })
        }
        Payload::Error { code: KEY_DOES_NOT_EXIST } => next_step(Payload::ReadOk { value: 0 }, request),
        Payload::ReadOk { value } => match request.delta {
            Some(delta) => Step::Call(Payload::Cas {
                key: key(),
                from: value,
                to: value + delta,
                create_if_not_exists: true,
            }),
            None => Step::Respond(Payload::ReadOk { value }),
        },
        Payload::CasOk => Step::Respond(Payload::AddOk),
        error => Step::Respond(error),
    }
}

fn main() -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    let mut waiting = HashMap::new();
    for (msg_id, line) in (1..).zip(io::stdin().lines()) {
        let Message { src, dest: own_id, body } = serde_json::from_str(&line?)?;
        let known = body.in_reply_to.and_then(|call| waiting.remove(&call));
        let mut request = known.unwrap_or(Request { client: src, msg_id: body.msg_id, delta: None });

        let (dest, payload, in_reply_to) = match next_step(body.payload, &mut request) {
            Step::Respond(payload) => (request.client, payload, request.msg_id),
            Step::Call(payload) => {
                waiting.insert(msg_id, request);
                ("lin-kv".to_owned(), payload, None)
            }
        };
        let body = Body { payload, msg_id: Some(msg_id), in_reply_to };
        serde_json::to_writer(&mut stdout, &Message { src: own_id, dest, body })?;
        stdout.write_all(b"\n")?;
    }
    Ok(())
}
