//! A peer that writes hash tables in sorted order.

use std::collections::HashMap;
use std::marker::PhantomData;

use serde::{Serialize, Serializer};
use smallvec::SmallVec;
use traffic::messages::{Request, Response};

use crate::bodies::{Kafka, Read};
use crate::libraries::{Envelope, Library, Result, Traffic};
use crate::node::Node;
use crate::output::Client;

/// The requests of `B`, with sorted responses.
pub struct Sorted<B>(PhantomData<B>);

impl<L: Library> Traffic<Node<L>> for Sorted<Read<'_>> {
    type Body<'a> = Read<'a>;

    #[inline(always)]
    fn handle(Envelope { src, dest, body }: Envelope<'_, Read<'_>>, node: &mut Node<L>) -> Result<()> {
        let request = match body.r#type {
            "read_set" => Request::ReadSet,
            "read_sparse_set" => Request::ReadSparseSet,
            "read_names" => Request::ReadNames,
            "read_counters" => Request::ReadCounters,
            other => return Err(format!("unknown type: {other}").into()),
        };
        respond(node, Client { id: src, node: dest, msg_id: body.msg_id }, request)
    }
}

impl<L: Library> Traffic<Node<L>> for Sorted<Kafka<'_>> {
    type Body<'a> = Kafka<'a>;

    #[inline(always)]
    fn handle(Envelope { src, dest, body }: Envelope<'_, Kafka<'_>>, node: &mut Node<L>) -> Result<()> {
        let request = match body.r#type {
            "poll_hash_map" => Request::PollHashMap { offsets: body.offsets },
            other => return Err(format!("unknown type: {other}").into()),
        };
        respond(node, Client { id: src, node: dest, msg_id: body.msg_id }, request)
    }
}

#[inline(always)]
fn respond<L: Library>(node: &mut Node<L>, client: Client<'_>, request: Request<'_>) -> Result<()> {
    let out = node.out.start(client.node, client.id);
    match node.state.respond(request) {
        Response::ReadSetOk { set } => {
            let mut numbers: Vec<_> = set.iter().copied().collect();
            numbers.sort_unstable();
            out.text(r#""read_set_ok","set":"#).value(&numbers)?
        }
        Response::ReadNamesOk { set } => {
            let mut names: Vec<_> = set.iter().map(|name| Name(prefix(name), name)).collect();
            names.sort_unstable_by_key(|name| name.0);
            names.chunk_by_mut(|a, b| a.0 == b.0).for_each(|tie| tie.sort_unstable_by_key(|name| name.1));
            out.text(r#""read_names_ok","set":"#).value(&names)?
        }
        Response::ReadCountersOk { counters } => {
            out.text(r#""read_counters_ok","counters":"#).value(&SortedMap(counters))?
        }
        Response::PollHashMapOk { msgs } => {
            out.text(r#""poll_hash_map_ok","msgs":"#).value(&SortedMap(&msgs))?
        }
        _ => unreachable!("the other responses have no hash table"),
    };
    out.end_response(client.msg_id)
}

/// A string with its [`prefix`]. Integers are compared faster than strings.
#[derive(Serialize)]
#[serde(transparent)]
struct Name<'a>(#[serde(skip)] u64, &'a str);

/// Returns the first eight bytes as a number that has their order.
fn prefix(text: &str) -> u64 {
    text.bytes().zip((0..8).rev()).fold(0, |prefix, (byte, place)| prefix | u64::from(byte) << (8 * place))
}

struct SortedMap<'a, V, H>(&'a HashMap<String, V, H>);

impl<V: Serialize, H> Serialize for SortedMap<'_, V, H> {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        let mut entries: SmallVec<[_; 8]> = self.0.iter().collect();
        entries.sort_unstable_by_key(|&(key, _)| key);
        serializer.collect_map(entries.iter().copied())
    }
}
