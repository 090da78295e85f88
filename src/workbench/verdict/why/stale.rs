//! Finds the reads for which a key-value service did not return the newest value.

use std::collections::BTreeMap;

use serde_json::Value;

use super::evidence::{Call, Evidence, field, has_arrived, header};
use super::reason::Why;
use crate::time::Instant;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::history::address::Service;

/// Maximum number of keys of a node that are examined. Each key takes one pass over the journal.
const KEYS_MAX: usize = 32;

/// A read that a service answered with another value than that of the last write that it had acknowledged.
pub(super) struct StaleRead<'a> {
    pub(super) request: &'a Entry,
    pub(super) response: &'a Entry,
    /// The request of the last write.
    pub(super) write: &'a Entry,
    key: Value,
    /// `None` if the response says that the key does not exist.
    returned: Option<Value>,
    newest: Value,
}

impl<'a> StaleRead<'a> {
    /// Returns `None` if the request is no read of a service, or if the response has the newest value.
    pub(super) fn find(evidence: Evidence<'a>, request: &'a Entry, response: &'a Entry) -> Option<Self> {
        if request.dest.node().is_some() || header(request).kind != "read" {
            return None;
        }

        let key = field(request, "key")?;
        let write = last_write(evidence, &key, response)?;
        let newest = stored_value(write)?;
        let returned = field(response, "value");
        (returned.as_ref() != Some(&newest)).then_some(Self {
            request,
            response,
            write,
            key,
            returned,
            newest,
        })
    }

    /// The stale reads that are the last call of a node for their key, up to the time `by`.
    pub(super) fn last_of_node(evidence: Evidence<'a>, node: usize, by: Instant) -> Vec<Self> {
        let mut last_calls = BTreeMap::new();
        for Call { request, response } in evidence.calls(Address::Node(node), Instant::START, by) {
            if let Some(response) = response.filter(|response| has_arrived(response, by))
                && let Some(key) = field(request, "key")
            {
                last_calls.insert((request.dest, key.to_string()), (request, response));
            }
        }

        let mut calls: Vec<_> = last_calls.into_values().collect();
        calls.sort_by_key(|(request, _)| request.id);
        let newest = calls.into_iter().rev().take(KEYS_MAX);
        newest.filter_map(|(request, response)| Self::find(evidence, request, response)).collect()
    }

    /// The newest value minus the returned value, if both are integers. A missing key counts as 0.
    pub(super) fn difference(&self) -> Option<i64> {
        self.newest.as_i64()?.checked_sub(self.returned.as_ref().map_or(Some(0), Value::as_i64)?)
    }

    pub(super) fn describe(&self, evidence: Evidence<'_>) -> String {
        let (returned, newest) = match (&self.returned, self.difference()) {
            (Some(value), Some(_)) => (format!("the old value {value}"), self.newest.to_string()),
            (None, Some(_)) => ("the old state, no value".to_owned(), self.newest.to_string()),
            (None, None) => ("the old state, no value".to_owned(), "a newer value".to_owned()),
            (Some(_), None) => ("an old value".to_owned(), "a newer value".to_owned()),
        };
        format!(
            "{} read key {} from {service} at {} and got {returned}, although {service} had stored {newest}, which {} sent at {}",
            self.request.src,
            self.key,
            evidence.time(self.request.sent),
            self.write.src,
            evidence.time(self.write.sent),
            service = self.request.dest,
        )
    }
}

/// Finds a stale read during a wrong operation: of its node, or of a node that sent its node a message after that read.
pub(super) fn during(evidence: Evidence<'_>, operation: usize) -> Option<Why> {
    let invocation = evidence.operation(operation)?;
    let node = Address::Node(invocation.node);
    let (invoked, responded) = (invocation.interval.invoked, evidence.responded(invocation));

    // Each reader with the last time at which a result can reach the response.
    let mut readers = BTreeMap::from([(node, responded)]);
    for entry in evidence.between_servers(invoked, responded) {
        if entry.dest == node
            && entry.src != node
            && entry.src.node().is_some()
            && has_arrived(entry, responded)
        {
            readers.insert(entry.src, entry.sent);
        }
    }

    let calls = readers.into_iter().flat_map(|(reader, until)| {
        evidence.calls(reader, invoked, until).into_iter().filter_map(move |Call { request, response }| {
            Some((request, response.filter(|response| has_arrived(response, until))?))
        })
    });
    let calls: Vec<_> = calls
        .filter(|(request, _)| matches!(request.dest, Address::Service(Service::SeqKv | Service::LwwKv)))
        .take(KEYS_MAX)
        .collect();
    // A node that gets no value and reads the key again does not use the first result.
    let is_retried = |stale: &StaleRead<'_>| {
        let is_retry = |later: &Entry| {
            (later.src, later.dest) == (stale.request.src, stale.request.dest)
                && later.id > stale.response.id
                && header(later).kind == "read"
                && field(later, "key").as_ref() == Some(&stale.key)
        };
        stale.returned.is_none() && calls.iter().any(|(later, _)| is_retry(later))
    };
    let mut stale_reads =
        calls.iter().filter_map(|(request, response)| StaleRead::find(evidence, request, response));
    let stale = stale_reads.find(|stale| !is_retried(stale))?;

    let sentence = format!("possibly a stale read: {}", stale.describe(evidence));
    Some(Why::new(sentence, &[stale.write, stale.request, stale.response], &[operation]))
}

/// The request of the last write to a key that a service acknowledged before one of its responses.
///
/// `seq-kv` can apply a request to an old state that it does not change. So a compare-and-set from a value to itself is no
/// write, and the result is `None` if the last write has a value that the key had before.
fn last_write<'a>(evidence: Evidence<'a>, key: &Value, before: &Entry) -> Option<&'a Entry> {
    let service = before.src;
    let mut requests = BTreeMap::new();
    let mut writes = Vec::new();
    for entry in
        evidence.between_servers(Instant::START, before.sent).take_while(|entry| entry.id < before.id)
    {
        if entry.dest == service {
            requests.insert((entry.src, header(entry).msg_id), entry);
        } else if entry.src == service
            && let header = header(entry)
            && matches!(&*header.kind, "write_ok" | "cas_ok")
            && let Some(&request) = requests.get(&(entry.dest, header.in_reply_to))
            && field(request, "key").as_ref() == Some(key)
            && (writes.is_empty() || !is_cas_without_change(request))
        {
            writes.push(request);
        }
    }

    let (&last, earlier) = writes.split_last()?;
    let may_be_old = service == Address::Service(Service::SeqKv) && header(last).kind == "write";
    let has_its_value = |write: &&Entry| stored_value(write) == stored_value(last);
    let is_ambiguous =
        may_be_old && !earlier.last().is_none_or(has_its_value) && earlier.iter().any(has_its_value);
    (!is_ambiguous).then_some(last)
}

/// The value that a `write` or a `cas` stores.
pub(super) fn stored_value(request: &Entry) -> Option<Value> {
    field(request, if header(request).kind == "cas" { "to" } else { "value" })
}

pub(super) fn is_cas_without_change(request: &Entry) -> bool {
    header(request).kind == "cas" && field(request, "from") == field(request, "to")
}
