//! Finds the reads for which a key-value service did not return the newest value.

use std::collections::BTreeMap;

use serde_json::Value;

use super::calls::Call;
use super::chain::Chain;
use super::evidence::Evidence;
use super::reason::Why;
use super::service::{Effect, Exchange};
use crate::services::Service;
use crate::time::Instant;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::verdict::calls::body::field;

/// Maximum number of reads that are examined. Each one takes a pass over the calls to services.
const READS_MAX: usize = 32;

/// A read to which a service responded with another value than that of the last write that it had acknowledged.
pub(super) struct StaleRead<'a> {
    pub(super) read: &'a Exchange<'a>,
    write: &'a Exchange<'a>,
}

impl<'a> StaleRead<'a> {
    /// Returns `None` if the exchange is no read, or if its response has the newest value.
    fn find(evidence: &'a Evidence<'a>, read: &'a Exchange<'a>) -> Option<Self> {
        if read.effect != Effect::Read || read.request.dest == Address::Service(Service::LinKv) {
            return None;
        }
        let write = last_write(evidence, read)?;
        (read.value() != write.value()).then_some(Self { read, write })
    }

    /// The stale reads that are the last call of a node for their key, up to the time `by`.
    pub(super) fn last_of_node(evidence: &'a Evidence<'a>, node: Address, by: Instant) -> Vec<Self> {
        let own = evidence.exchanges().iter().filter(|call| call.request.src == node);
        let last: BTreeMap<_, _> =
            own.filter(|call| call.response.has_arrived(by)).map(|call| (call.place(), call)).collect();

        let mut calls: Vec<_> = last.into_values().collect();
        calls.sort_by_key(|call| call.request.id);
        calls.into_iter().rev().take(READS_MAX).filter_map(|call| Self::find(evidence, call)).collect()
    }

    /// The stale reads of a node while it had a request. They can belong to its other requests.
    pub(super) fn during(evidence: &'a Evidence<'a>, call: &Call<'_>) -> impl Iterator<Item = Self> {
        let own = evidence.exchanges().iter().filter(|read| read.request.src == call.request.dest);
        own.filter(|read| call.encloses(read.request))
            .take(READS_MAX)
            .filter_map(|read| Self::find(evidence, read))
    }

    /// The first stale read among the calls of a request, unless its node read the key again before the response.
    pub(super) fn of_request(evidence: &'a Evidence<'a>, call: &'a Call<'a>) -> Option<Self> {
        let chain = Chain::of(evidence, call);
        let is_own = |read: &&Exchange<'_>| {
            chain
                .links
                .iter()
                .filter_map(|link| link.response)
                .any(|response| response.id == read.response.id)
        };
        let reads = evidence.exchanges().iter().filter(|read| read.effect == Effect::Read);
        let during: Vec<_> = reads.filter(|read| call.encloses(read.request)).collect();
        let is_last = |read: &&Exchange<'_>| {
            let later = during.iter().filter(|later| later.request.id > read.response.id);
            !later
                .map(|later| (later.request.src, later.place()))
                .any(|it| it == (read.request.src, read.place()))
        };
        let own = during.iter().copied().filter(is_own).take(READS_MAX);
        own.filter(is_last).find_map(|read| Self::find(evidence, read))
    }

    /// The newest value minus the returned value, if both are integers.
    pub(super) fn difference(&self) -> Option<i64> {
        self.write.amount()?.checked_sub(self.read.amount()?)
    }

    pub(super) const fn messages(&self) -> [&'a Entry; 3] {
        [self.read.request, self.read.response, self.write.request]
    }

    pub(super) fn describe(&self, evidence: &Evidence<'_>) -> String {
        let Self { read, write } = self;
        let returned = match read.value() {
            Some(Value::Number(number)) => format!("the old value {number}"),
            Some(_) => "an old value".to_owned(),
            None => "the old state, no value".to_owned(),
        };
        let newest = write.amount().map_or_else(|| "a newer value".to_owned(), |amount| amount.to_string());
        let [read_at, written_at] = evidence.times([read.request.sent, write.request.sent]);
        format!(
            "{} read key {} from {service} at {read_at} and got {returned}, although {service} had stored {newest}, which \
             {} sent at {written_at}",
            read.request.src,
            read.key,
            write.request.src,
            service = read.request.dest,
        )
    }
}

/// Finds a stale read among the calls of a wrong operation.
pub(super) fn why(evidence: &Evidence<'_>, operation: usize) -> Option<Why> {
    let stale = StaleRead::of_request(evidence, evidence.request(operation)?.0)?;
    let sentence = format!("possibly a stale read: {}", stale.describe(evidence));
    Some(Why::new(sentence, &stale.messages(), &[operation]))
}

/// Finds a read for a wrong operation of a key that nodes write to one service, and read only from another one.
pub(super) fn other_service(evidence: &Evidence<'_>, operation: usize) -> Option<Why> {
    let is_own = |call: &&Exchange<'_>| {
        evidence.index.operation(call.request.index()).is_some_and(|of| of.operation == operation)
    };
    evidence.exchanges().iter().filter(is_own).take(READS_MAX).find_map(|read| {
        let of_key = || evidence.exchanges().iter().filter(|other| other.key == read.key);
        let (write, Entry { src, dest, .. }) =
            (of_key().find(|other| other.is_change())?.request, read.request);
        let service = |other: &Exchange<'_>| if other.effect == Effect::Read { *dest } else { write.dest };
        let sentence =
            format!("{src} read key {} from {dest}, but nodes wrote it only to {}", read.key, write.dest);
        let why = Why::new(sentence, &[read.request, read.response, write], &[operation]);
        (write.dest != *dest && of_key().all(|other| other.request.dest == service(other)))
            .then(|| why.with_remedy("each service has its own keys: write and read a key at one service"))
    })
}

/// The last write to the key of a read that the service acknowledged before this read.
///
/// `seq-kv` can apply a request to an old state that it does not change. So a compare-and-set from a value to itself is no
/// write, and the result is `None` if the last write has a value that the key had before.
fn last_write<'a>(evidence: &'a Evidence<'a>, read: &Exchange<'_>) -> Option<&'a Exchange<'a>> {
    let earlier = evidence.exchanges().iter().take_while(|other| other.response.id < read.response.id);
    let mut writes = Vec::new();
    for change in earlier.filter(|other| other.is_change() && other.place() == read.place()) {
        if writes.is_empty()
            || change.effect == Effect::Write
            || field(change.request, "from") != change.value()
        {
            writes.push(change);
        }
    }

    let (&last, earlier) = writes.split_last()?;
    let may_be_old = read.request.dest == Address::Service(Service::SeqKv) && last.effect == Effect::Write;
    let has_its_value = |write: &&Exchange<'_>| write.value() == last.value();
    let is_ambiguous =
        may_be_old && !earlier.last().is_none_or(has_its_value) && earlier.iter().any(has_its_value);
    (!is_ambiguous).then_some(last)
}
