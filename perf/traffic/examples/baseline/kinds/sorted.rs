//! Handlers that write hash tables in sorted order.

use std::collections::HashMap;
use std::marker::PhantomData;

use serde::{Serialize, Serializer};
use smallvec::SmallVec;
use traffic::messages::{Request, Response};

use super::Node;
use super::bodies::{Kafka, Read};
use crate::body::{Traffic, unknown_type};
use crate::library::Library;
use crate::output::Client;

/// The requests of `B`, with sorted responses.
pub struct Sorted<B>(PhantomData<B>);

impl<L: Library> Traffic<Node<L>> for Sorted<Read<'_>> {
    type Body<'a> = Read<'a>;

    #[inline(always)]
    fn handle(body: Read<'_>, src: &[u8], node: &mut Node<L>) {
        let request = match body.r#type {
            "read_set" => Request::ReadSet,
            "read_sparse_set" => Request::ReadSparseSet,
            "read_names" => Request::ReadNames,
            "read_counters" => Request::ReadCounters,
            other => unknown_type(other),
        };
        respond(node, Client { name: src, msg_id: body.msg_id }, request);
    }
}

impl<L: Library> Traffic<Node<L>> for Sorted<Kafka<'_>> {
    type Body<'a> = Kafka<'a>;

    #[inline(always)]
    fn handle(body: Kafka<'_>, src: &[u8], node: &mut Node<L>) {
        let request = match body.r#type {
            "poll_hash_map" => Request::PollHashMap { offsets: body.offsets },
            other => unknown_type(other),
        };
        respond(node, Client { name: src, msg_id: body.msg_id }, request);
    }
}

#[inline(always)]
fn respond<L: Library>(node: &mut Node<L>, client: Client<'_>, request: Request<'_>) {
    match node.state.exercises.respond(request) {
        Response::ReadSetOk { set } => {
            let mut numbers: Vec<_> = set.iter().copied().collect();
            numbers.sort_unstable();
            node.out.respond(client, r#""read_set_ok","set":"#, &numbers);
        }
        Response::ReadNamesOk { set } => {
            let mut names: Vec<_> = set.iter().map(|name| Name(prefix(name), name)).collect();
            names.sort_unstable_by_key(|name| name.0);
            names.chunk_by_mut(|a, b| a.0 == b.0).for_each(|tie| tie.sort_unstable_by_key(|name| name.1));
            node.out.respond(client, r#""read_names_ok","set":"#, &names);
        }
        Response::ReadCountersOk { counters } => {
            node.out.respond(client, r#""read_counters_ok","counters":"#, &SortedMap(counters));
        }
        Response::PollHashMapOk { msgs } => {
            node.out.respond(client, r#""poll_hash_map_ok","msgs":"#, &SortedMap(&msgs));
        }
        _ => unreachable!("the other responses have no hash table"),
    }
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
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut entries: SmallVec<[_; 8]> = self.0.iter().collect();
        entries.sort_unstable_by_key(|&(key, _)| key);
        serializer.collect_map(entries.iter().copied())
    }
}
