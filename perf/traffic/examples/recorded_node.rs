//! `recorded_node typed|parse WORKLOAD PLAN` responds to recorded requests, and makes a call for each recorded response.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::error::Error;
use std::hint::black_box;

use messenger::{
    Config, Context, Duration, Handler, Options, Policy, Request, Result, TypedHandler, Value, run_with,
};
use serde::{Deserialize, Serialize};
use traffic::recorded::{Offsets, Operation, Planned, State, Topology};

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Body<'a> {
    Echo {
        #[serde(borrow)]
        echo: Cow<'a, str>,
    },
    Generate,
    Topology {
        topology: Topology,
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
        key: &'a str,
        msg: i64,
    },
    Poll {
        #[serde(borrow)]
        offsets: Offsets<'a>,
    },
    CommitOffsets {
        #[serde(borrow)]
        offsets: Offsets<'a>,
    },
    ListCommittedOffsets {
        #[serde(borrow)]
        keys: Vec<&'a str>,
    },
    Txn {
        txn: Vec<Operation>,
    },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Response<'a> {
    EchoOk {
        echo: &'a str,
    },
    GenerateOk {
        id: u64,
    },
    TopologyOk,
    BroadcastOk,
    BroadcastManyOk,
    AddOk,
    #[serde(rename = "read_ok")]
    Messages {
        messages: &'a [i64],
    },
    #[serde(rename = "read_ok")]
    Set {
        value: &'a [i64],
    },
    ReadOk {
        value: u64,
    },
    WriteOk,
    CasOk,
    SendOk {
        offset: u64,
    },
    PollOk {
        msgs: BTreeMap<&'a str, &'a [(u64, i64)]>,
    },
    CommitOffsetsOk,
    ListCommittedOffsetsOk {
        offsets: Offsets<'a>,
    },
    TxnOk {
        txn: Vec<Operation>,
    },
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Call<'a> {
    BroadcastMany {
        messages: &'a [i64],
    },
    RequestVote {
        term: u64,
        candidate_id: &'a str,
        last_log_index: u64,
        last_log_term: u64,
    },
    AppendEntries {
        term: u64,
        prev_log_index: u64,
        prev_log_term: u64,
        leader_commit: u64,
        entries: &'a [i64],
    },
    Read {
        key: &'a str,
    },
    Write {
        key: &'a str,
        value: &'a [i64],
    },
    Cas {
        key: &'a str,
        from: &'a [i64],
        to: &'a [i64],
    },
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(dead_code, reason = "`black_box` takes the fields")]
enum Reply<'a> {
    BroadcastManyOk,
    RequestVoteRes {
        term: u64,
        vote_granted: bool,
    },
    AppendEntriesRes {
        term: u64,
        success: bool,
    },
    ReadOk {
        #[serde(borrow)]
        value: Value<'a>,
    },
    WriteOk,
    CasOk,
}

/// What a `read` of the workload returns.
#[derive(Clone, Copy)]
enum Reads {
    Messages,
    Set,
    Number,
}

struct Recorded<const TYPED: bool> {
    state: State,
    reads: Reads,
}

/// No call times out, although a call can be pending between two slices.
const TIMEOUT: Duration = Duration::from_secs(600);

impl<const TYPED: bool> Recorded<TYPED> {
    #[inline(always)]
    fn handle(&mut self, body: Body<'_>, request: &Request, cx: &mut Context<Self>) -> Result {
        let state = &mut self.state;
        state.count += 1;
        match body {
            Body::Echo { echo } => cx.reply_with(request, &Response::EchoOk { echo: &echo }),
            Body::Generate => cx.reply_with(request, &Response::GenerateOk { id: state.count }),
            Body::Topology { topology } => {
                black_box(&topology);
                cx.reply_with(request, &Response::TopologyOk)
            }
            Body::Broadcast { message } => {
                black_box(message);
                cx.reply_with(request, &Response::BroadcastOk)
            }
            Body::BroadcastMany { messages } => {
                black_box(&messages);
                cx.reply_with(request, &Response::BroadcastManyOk)
            }
            Body::Add { element, delta } => {
                black_box(element.or(delta));
                cx.reply_with(request, &Response::AddOk)
            }
            Body::Replicate { value } => {
                black_box(value);
                Ok(())
            }
            Body::Read { key } => {
                black_box(key);
                match self.reads {
                    Reads::Messages => {
                        cx.reply_with(request, &Response::Messages { messages: &state.values })
                    }
                    Reads::Set => cx.reply_with(request, &Response::Set { value: &state.values }),
                    Reads::Number => cx.reply_with(request, &Response::ReadOk { value: state.count % 100 }),
                }
            }
            Body::Write { key, value } => {
                black_box((key, value));
                cx.reply_with(request, &Response::WriteOk)
            }
            Body::Cas { key, from, to } => {
                black_box((key, from, to));
                cx.reply_with(request, &Response::CasOk)
            }
            Body::Send { key, msg } => {
                black_box((key, msg));
                cx.reply_with(request, &Response::SendOk { offset: state.count % 100 })
            }
            Body::Poll { offsets } => cx.reply_with(request, &Response::PollOk { msgs: state.poll(offsets) }),
            Body::CommitOffsets { offsets } => {
                black_box(&offsets);
                cx.reply_with(request, &Response::CommitOffsetsOk)
            }
            Body::ListCommittedOffsets { keys } => cx.reply_with(
                request,
                &Response::ListCommittedOffsetsOk { offsets: keys.into_iter().map(|key| (key, 7)).collect() },
            ),
            Body::Txn { txn } => cx.reply_with(request, &Response::TxnOk { txn }),
        }?;
        self.call_if_planned(cx);
        Ok(())
    }

    #[inline(always)]
    fn call_if_planned(&mut self, cx: &mut Context<Self>) {
        if let Some((peer, planned)) = self.state.next_call() {
            self.call(peer, planned, cx);
        }
    }

    fn call(&mut self, peer: &str, planned: Planned, cx: &mut Context<Self>) {
        let (values, index) = (&self.state.values, self.state.count % 100);
        let call = match planned {
            Planned::BroadcastMany => Call::BroadcastMany { messages: &values[20..21] },
            Planned::RequestVote => {
                Call::RequestVote { term: 1, candidate_id: "n1", last_log_index: index, last_log_term: 1 }
            }
            Planned::AppendEntries => Call::AppendEntries {
                term: 1,
                prev_log_index: index,
                prev_log_term: 1,
                leader_commit: index,
                entries: &[],
            },
            Planned::Read => Call::Read { key: "n0.15" },
            Planned::Write => Call::Write { key: "n0.15", value: &values[..4] },
            Planned::Cas => Call::Cas { key: "root", from: &values[..8], to: &values[1..9] },
        };
        let sent = cx.call_with(peer, &call).policy(Policy::once(TIMEOUT)).then(|this, outcome, cx| {
            black_box(&outcome.and_then(|reply| reply.parse::<Reply<'_>>()));
            this.call_if_planned(cx);
        });
        sent.expect("the peer exists");
    }
}

impl TypedHandler for Recorded<true> {
    type Body<'a> = Body<'a>;

    fn on_request(&mut self, body: Body<'_>, request: &Request, cx: &mut Context<Self>) -> Result {
        self.handle(body, request, cx)
    }
}

impl Handler for Recorded<false> {
    fn on_request(&mut self, request: &Request, cx: &mut Context<Self>) -> Result {
        self.handle(request.parse()?, request, cx)
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [form, workload, plan] = &arguments[..] else {
        return Err("expected typed|parse WORKLOAD PLAN".into());
    };
    let reads = match workload.as_str() {
        "broadcast" => Reads::Messages,
        "g-set" => Reads::Set,
        _ => Reads::Number,
    };
    let state = State::new(plan);

    let config = Config { first_call_id: Some(0), ..Config::default() };
    let options = Options {
        log_level: None,
        stats_interval: Duration::MAX,
        drain_timeout: Duration::ZERO,
        ..Options::default()
    };
    match form.as_str() {
        "typed" => run_with(Recorded::<true> { state, reads }, config, &options)?,
        "parse" => run_with(Recorded::<false> { state, reads }, config, &options)?,
        _ => return Err(format!("expected typed or parse, found {form}").into()),
    }
    Ok(())
}
