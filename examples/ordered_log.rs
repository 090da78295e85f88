//! The first node appends durably, and the others apply its entries in order: `-w kafka --nemesis all`.
//!
//! Deliveries are a queue, so an entry needs no index, and a follower needs no buffer. Each node serves polls itself.

use std::collections::BTreeMap;

use messenger::messages::kafka::{Reply, Request as Entry};
use messenger::store::{BadRecord, parse_record};
use messenger::{Answer, Context, Request, Result, RpcError, TypedHandler};

const MESSAGES_MAX: usize = 100;
const BACKLOG_MAX: usize = 10_000;

#[derive(Default)]
struct Replica {
    logs: BTreeMap<String, Vec<i64>>,
    committed: BTreeMap<String, usize>,
}

impl Replica {
    fn apply(&mut self, entry: Entry) -> Reply {
        match entry {
            Entry::Send { key, msg } => {
                let log = self.logs.entry(key.into_owned()).or_default();
                log.push(msg);
                Reply::SendOk { offset: log.len() - 1 }
            }
            Entry::Poll { offsets } => {
                let from = |(key, offset): (String, usize)| {
                    let messages = self.logs.get(&key)?.iter().copied().enumerate().skip(offset);
                    Some((key, messages.take(MESSAGES_MAX).collect()))
                };
                Reply::PollOk { msgs: offsets.into_iter().filter_map(from).collect() }
            }
            Entry::CommitOffsets { offsets } => {
                for (key, offset) in offsets {
                    let known = self.committed.entry(key).or_default();
                    *known = offset.max(*known);
                }
                Reply::CommitOffsetsOk
            }
            Entry::ListCommittedOffsets { keys } => {
                let of = |key: String| self.committed.get(&key).map(|&offset| (key, offset));
                Reply::ListCommittedOffsetsOk { offsets: keys.into_iter().filter_map(of).collect() }
            }
        }
    }
}

impl TypedHandler for Replica {
    type Body<'a> = Entry<'a>;

    fn on_request(&mut self, entry: Entry, request: &Request, cx: &mut Context<Self>) -> Result {
        let leader = cx.cluster().nodes()[0].clone();
        let is_leader = cx.id() == leader;
        if !is_leader && request.src() != leader && !matches!(entry, Entry::Poll { .. }) {
            return cx.wait(request, |node| {
                let call = node.forward(&leader, request.value()).exactly_once();
                async move { Ok(Answer::forward(&call.await?.body())) }
            });
        }

        if matches!(entry, Entry::Send { .. } | Entry::CommitOffsets { .. }) {
            // An entry has to reach all followers or none.
            if cx.peers().any(|peer| cx.waiting_deliveries(&peer) >= BACKLOG_MAX) {
                return Err(RpcError::temporarily_unavailable("a follower is too far behind"));
            }
            for follower in cx.peers().filter(|_| is_leader) {
                cx.deliver_with(&follower, &entry)?;
            }
            cx.persist_with(&entry)?;
        }
        cx.reply_with(request, &self.apply(entry))
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.apply(parse_record(record)?);
        Ok(())
    }
}

fn main() -> std::process::ExitCode {
    messenger::main(Replica::default)
}
