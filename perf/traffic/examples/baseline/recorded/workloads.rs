//! The handlers for the recordings.

use std::borrow::Cow;
use std::hint::black_box;
use std::marker::PhantomData;

use serde_json::value::RawValue;
use traffic::recorded::{Offsets, Operation, Planned, State, Topology};

use crate::body::{Traffic, handlers};
use crate::calls::Waiter;
use crate::library::Library;
use crate::output::Client;

type Node<L> = crate::node::Node<L, State, Waiter>;

handlers! {
    |node: Node<L>, client|

    struct Ids {}
    match type {
        "generate" => {
            node.state.count += 1;
            node.out.respond_number(client, r#""generate_ok","id":"#, node.state.count);
        },
    }

    struct Broadcast optional { in_reply_to: u64, message: i64, messages: Vec<i64>, topology: Option<Topology> }
    match type {
        "broadcast_many_ok" => consume(node.calls.remove(in_reply_to)),
        "broadcast_many" => node.accept(client, r#""broadcast_many_ok""#, &messages),
        "broadcast" => node.accept(client, r#""broadcast_ok""#, message),
        "read" => node.out.respond(client, r#""read_ok","messages":"#, &node.state.values[..25]),
        "topology" => node.accept(client, r#""topology_ok""#, &topology),
    }

    struct Set optional { element: i64, #[serde(borrow)] value: Option<&'a RawValue> }
    match type {
        "add" => node.accept(client, r#""add_ok""#, element),
        "read" => node.out.respond(client, r#""read_ok","value":"#, &node.state.values[..25]),
        "replicate" => consume(value),
    }

    struct Pn optional { delta: i64, #[serde(borrow)] value: Option<&'a RawValue> }
    let count = node.count();
    match type {
        "add" => node.accept(client, r#""add_ok""#, delta),
        "read" => node.out.respond_number(client, r#""read_ok","value":"#, count),
        "replicate" => consume(value),
    }

    struct Kafka optional {
        key: &'a str,
        msg: i64,
        #[serde(borrow)]
        offsets: Offsets<'a>,
        #[serde(borrow)]
        keys: Vec<&'a str>,
    }
    let count = node.count();
    match type {
        "send" => {
            consume((key, msg));
            node.out.respond_number(client, r#""send_ok","offset":"#, count);
        },
        "poll" => node.out.respond(client, r#""poll_ok","msgs":"#, &node.state.poll(offsets)),
        "commit_offsets" => node.accept(client, r#""commit_offsets_ok""#, &offsets),
        "list_committed_offsets" => {
            let offsets: Offsets = keys.into_iter().map(|key| (key, 7)).collect();
            node.out.respond(client, r#""list_committed_offsets_ok","offsets":"#, &offsets);
        },
    }

    struct Raft optional {
        in_reply_to: u64,
        key: i64,
        value: i64,
        from: i64,
        to: i64,
        term: u64,
        success: bool,
        vote_granted: bool,
    }
    match type {
        "append_entries_res" | "request_vote_res" => {
            consume((node.calls.remove(in_reply_to), term, success, vote_granted));
        },
        kind @ ("read" | "write" | "cas") => {
            let count = node.count();
            consume((key, value, from, to));
            match kind {
                "read" => node.out.respond_number(client, r#""read_ok","value":"#, count),
                "write" => node.out.acknowledge(client, r#""write_ok""#),
                _ => node.out.acknowledge(client, r#""cas_ok""#),
            }
        },
    }

    struct Txn optional {
        in_reply_to: u64,
        txn: Vec<Operation>,
        #[serde(borrow)]
        value: Option<&'a RawValue>,
        code: u64,
        #[serde(borrow)]
        text: Cow<'a, str>,
    }
    match type {
        "txn" => node.out.respond(client, r#""txn_ok","txn":"#, &txn),
        "read_ok" | "write_ok" | "cas_ok" | "error" => consume(&(node.calls.remove(in_reply_to), value, code, text)),
    }
}

/// The handler `T`, followed by the call that the plan has for the line.
pub struct WithCalls<T>(PhantomData<T>);

impl<L: Library, T: Traffic<Node<L>>> Traffic<Node<L>> for WithCalls<T> {
    type Body<'a> = T::Body<'a>;

    #[inline(always)]
    fn handle(body: T::Body<'_>, src: &[u8], node: &mut Node<L>) {
        T::handle(body, src, node);
        if let Some((peer, planned)) = node.state.next_call() {
            node.call(peer.as_bytes(), planned);
        }
    }
}

impl<L: Library> Node<L> {
    /// Consumes the fields of a request, and responds without a value.
    #[inline(always)]
    fn accept<T>(&mut self, client: Client<'_>, kind: &str, fields: T) {
        consume(fields);
        self.out.acknowledge(client, kind);
    }

    /// Counts a message, and returns a small number for its response.
    #[inline(always)]
    fn count(&mut self) -> u64 {
        self.state.count += 1;
        self.state.count % 100
    }

    fn call(&mut self, peer: &[u8], planned: Planned) {
        let (index, term) = (self.state.count % 100, black_box(1_u64));
        let (out, values) = (&mut self.out, &self.state.values);
        match planned {
            Planned::BroadcastMany => {
                out.start(peer, r#""broadcast_many","messages":"#).value(&values[20..21])
            }
            Planned::RequestVote => out
                .start(peer, r#""request_vote","term":"#)
                .number(term)
                .text(r#","candidate_id":"n1","last_log_index":"#)
                .number(index)
                .text(r#","last_log_term":"#)
                .number(term),
            Planned::AppendEntries => out
                .start(peer, r#""append_entries","term":"#)
                .number(term)
                .text(r#","prev_log_index":"#)
                .number(index)
                .text(r#","prev_log_term":"#)
                .number(term)
                .text(r#","leader_commit":"#)
                .number(index)
                .text(r#","entries":"#)
                .value(&values[..0]),
            Planned::Read => out.start(peer, r#""read","key":"#).value("n0.15"),
            Planned::Write => {
                out.start(peer, r#""write","key":"#).value("n0.15").text(r#","value":"#).value(&values[..4])
            }
            Planned::Cas => out
                .start(peer, r#""cas","key":"root","from":"#)
                .value(&values[..8])
                .text(r#","to":"#)
                .value(&values[1..9]),
        };
        self.end_call(Waiter::new(Client { name: b"", msg_id: 0 }));
    }
}

/// Prevents the compiler from removing the work that produces a value.
#[inline(always)]
fn consume<T>(value: T) {
    black_box(value);
}
