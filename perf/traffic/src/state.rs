//! The handler for the exercises. Its state never changes, so all requests of a kind cost the same.

use std::borrow::BorrowMut;
use std::collections::{HashMap, HashSet};
use std::hint::black_box;

use messenger::kv::{Kv, Lin};
use messenger::{Answer, Config, Context, Duration, Policy, RpcError};

use crate::behaviour::Behaviour;
use crate::messages::{Offsets, Request, Response, Unseeded};

/// Long enough for a node under valgrind.
pub const TIMEOUT: Duration = Duration::from_secs(600);

/// The data in the responses.
pub struct State {
    /// Whether `init` starts a periodic timer, which is never due in a run.
    pub has_timer: bool,
    log: Vec<(u64, i64)>,
    list: Vec<i64>,
    set: HashSet<i64, Unseeded>,
    sparse_set: HashSet<i64, Unseeded>,
    names: HashSet<String, Unseeded>,
    counters: HashMap<String, u64, Unseeded>,
    samples: Vec<f64>,
}

impl Default for State {
    fn default() -> Self {
        let mut rng = fastrand::Rng::with_seed(1);
        Self {
            has_timer: false,
            log: (200..205).map(|offset| (offset, rng.i64(0..1000))).collect(),
            list: (0..500).collect(),
            set: (0..500).collect(),
            sparse_set: (0..500).map(|_| rng.i64(0..10_000_000)).collect(),
            names: (0..100).map(|number| format!("n{}-{number}", rng.u8(..5))).collect(),
            counters: (0..5).map(|node| (format!("n{node}"), rng.u64(..1000))).collect(),
            samples: (0..10).map(|_| 1e9 * rng.f64()).collect(),
        }
    }
}

impl State {
    /// The settings with which the calls have the numbers that [`input`](crate::input) responds to.
    ///
    /// No response is late, because valgrind on a busy machine can take longer than the timeout of a client.
    pub fn config() -> Config {
        Config { first_call_id: Some(0), answer_within: TIMEOUT, ..Config::default() }
    }

    /// Returns the response to a request that needs no call.
    #[inline(always)]
    pub fn respond<'a>(&'a self, request: Request<'a>) -> Response<'a> {
        black_box(&request);
        match request {
            Request::Init => Response::InitOk,
            Request::Echo { echo } => Response::EchoOk { echo },
            Request::Cas { .. } => Response::CasOk,
            Request::Txn { txn } => Response::TxnOk { txn },
            Request::Poll { offsets } => Response::PollOk { msgs: self.poll(offsets).collect() },
            Request::PollHashMap { offsets } => {
                Response::PollHashMapOk { msgs: self.poll(offsets).collect() }
            }
            Request::CommitOffsets { .. } => Response::CommitOffsetsOk,
            Request::AppendEntries { term, prev_log_index, entries, .. } => Response::AppendEntriesOk {
                term,
                success: true,
                index: prev_log_index + entries.len() as u64,
            },
            Request::Gossip { .. } => Response::GossipOk,
            Request::Topology { .. } => Response::TopologyOk,
            Request::Record { .. } => Response::RecordOk,
            Request::Read => Response::ReadOk { messages: &self.list },
            Request::ReadSet => Response::ReadSetOk { set: &self.set },
            Request::ReadSparseSet => Response::ReadSetOk { set: &self.sparse_set },
            Request::ReadNames => Response::ReadNamesOk { set: &self.names },
            Request::ReadCounters => Response::ReadCountersOk { counters: &self.counters },
            Request::ReadFloats => Response::ReadFloatsOk { samples: &self.samples },
            Request::Fetch { .. } | Request::FetchAsync { .. } => unreachable!("these need a call"),
        }
    }

    fn poll(&self, offsets: Offsets) -> impl Iterator<Item = (String, &[(u64, i64)])> {
        offsets.into_keys().map(|key| (key, self.log.as_slice()))
    }
}

impl Behaviour for State {
    type Body<'a> = Request<'a>;

    fn start<H>(&self, cx: &mut Context<'_, H>) {
        if self.has_timer {
            cx.every(TIMEOUT, |_, _| {});
        }
    }

    #[inline(always)]
    fn handle<H: BorrowMut<Self> + 'static>(
        &mut self,
        body: Request<'_>,
        request: &messenger::Request<'_>,
        cx: &mut Context<'_, H>,
    ) -> Result<(), RpcError> {
        match body {
            Request::Fetch { key } => {
                let deferred = cx.defer(request);
                let call = cx.call("lin-kv", "read").field("key", key).policy(Policy::once(TIMEOUT));
                Ok(call.then(|_, outcome, cx| {
                    let reply = outcome.expect("the input has the reply");
                    let value: i64 = reply.body.field("value").expect("the reply has a value");
                    cx.answer(deferred, "fetch_ok").field("value", value).send().expect("it is well formed");
                })?)
            }
            Request::FetchAsync { key } => cx.wait(request, async move |node| {
                let value: i64 = Kv::<Lin, _>::new(&node).within(TIMEOUT).read(key).await?;
                Ok(Answer::new("fetch_ok").field("value", value))
            }),
            other => cx.reply_with(request, &self.respond(other)),
        }
    }
}
