//! Checks sets that grow (`broadcast`, `g-set`): after some time, every read must show all added elements.
//!
//! As in Jepsen's `set-full`, an element becomes *known* when its add is acknowledged or when a read first shows it, whichever
//! is earlier. If a read that was invoked after that time does not show the element, the element is stale or lost. It is
//! *stale* if a later read shows it, and *lost* if no later read shows it.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::mem;

use foldhash::fast::RandomState;

use super::{Completion, Findings, Interval, Place, Quantiles, Verdict, unchecked};
use crate::time::{Duration, Instant};
use crate::workbench::text::format::Seconds;

/// An attempt to add an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Add {
    /// The element. Several adds of one element count as one.
    pub element: i64,
    /// The time from the request to the response.
    pub interval: Interval,
    /// The result of the add.
    pub completion: Completion,
}

/// A read that succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Read<'a> {
    /// The node.
    pub node: usize,
    /// The time from the request to the response.
    pub interval: Interval,
    /// The elements, in any order.
    pub elements: &'a [i64],
}

/// The result of the check. Findings are in the order of the elements.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SetFullResults {
    /// Invalid if an element was lost, unexpected or denied. Unknown if no element is stable.
    pub verdict: Verdict,
    /// Number of elements that clients tried to add.
    pub attempts: usize,
    /// Number of acknowledged elements.
    pub acknowledged: usize,
    /// Number of elements that every read shows from some time on.
    pub stable: usize,
    /// Known elements that the last reads do not show.
    pub lost: Findings<Missing>,
    /// Known elements that are missing from a read but present in a later read.
    pub stale: Findings<Missing>,
    /// Elements that no read showed and that no read had to show.
    pub never_read: Findings<i64>,
    /// Elements that a read shows several times. This is valid, because the elements are a set.
    pub duplicated: Findings<Duplicate>,
    /// Elements that a read shows, although no client had tried to add them.
    pub unexpected: Findings<Unexpected>,
    /// Elements that a read shows although their add failed.
    pub denied: Findings<Denied>,
    /// The time from the moment when an element was known to the moment when it was stable.
    pub stable_latencies: Option<Quantiles>,
}

/// A known element that a read does not show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Missing {
    /// The element.
    pub element: i64,
    /// The time at which the element became known.
    pub known: Instant,
    /// Node and invocation time of the last read that does not show the element.
    pub from: Place,
    /// Node and invocation time of the last read that shows the element, if there is one.
    pub last_shown: Option<Place>,
    /// Whether the read that was invoked last shows the element. Maelstrom calls such an element stable.
    pub is_stable_in_maelstrom: bool,
}

/// An element that a read shows several times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Duplicate {
    /// The element.
    pub element: i64,
    /// Maximum number of copies in one read.
    pub copies: usize,
    /// Node and response time of the first read with this many copies.
    pub read: Place,
}

/// An element that a read shows before any client tried to add it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unexpected {
    /// The element.
    pub element: i64,
    /// Node and response time of the first read that shows the element.
    pub read: Place,
    /// The time of a client's later attempt to add the element, if there was one.
    pub invoked: Option<Instant>,
}

/// An element that exists although its add failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Denied {
    /// The element.
    pub element: i64,
    /// When the add failed.
    pub refused: Instant,
    /// Node and response time of the first read that shows the element.
    pub read: Place,
}

/// Checks the reads of a test against the adds.
///
/// If a read begins with the previous read of its node, only its new elements are looked up.
pub fn check(adds: &[Add], reads: &[Read<'_>]) -> SetFullResults {
    let mut elements = HashMap::<i64, Element, RandomState>::default();
    for Add { element, interval, completion } in adds {
        let element = elements.entry(*element).or_insert(Element::NEW);
        let refused = (*completion == Completion::Fail).then_some(interval.completed);
        element.refused =
            if element.invoked == Instant::END { refused } else { element.refused.and(refused) };
        element.invoked = element.invoked.min(interval.invoked);
        if *completion == Completion::Ok {
            element.acknowledged = element.acknowledged.min(interval.completed);
        }
    }
    let mut reads: Vec<_> = reads.iter().collect();
    reads.sort_by_cached_key(|read| read.interval.invoked);
    note_reads(&reads, &mut elements);
    let mut elements: Vec<_> = elements.into_iter().collect();
    elements.sort_by_cached_key(|(value, _)| *value);

    let read = |number: usize| reads.get(number.wrapping_sub(1));
    let (mut lost, mut stale, mut never_read) = (Vec::new(), Vec::new(), Vec::new());
    let (mut duplicated, mut unexpected, mut denied) = (Vec::new(), Vec::new(), Vec::new());
    let mut stable_latencies = Vec::new();
    for (value, element) in &elements {
        let (value, first) = (*value, read(element.first.1));
        if let Some(first) = first.filter(|first| first.interval.completed < element.invoked) {
            let invoked = Some(element.invoked).filter(|invoked| *invoked < Instant::END);
            unexpected.push(Unexpected { element: value, read: first.ended(), invoked });
            if invoked.is_none() {
                continue;
            }
        }
        let lacking = if element.shown < reads.len() { reads.len() } else { element.lacking };
        let known = first.map_or(Instant::END, |read| read.interval.completed).min(element.acknowledged);
        let missing = read(lacking).filter(|read| read.interval.invoked > known).map(|from| Missing {
            element: value,
            known,
            from: from.began(),
            last_shown: read(element.shown).map(|read| read.began()),
            is_stable_in_maelstrom: element.shown > lacking,
        });
        match (missing, element.refused.zip(first)) {
            (_, Some((refused, first))) => {
                denied.push(Denied { element: value, refused, read: first.ended() });
            }
            (Some(missing), _) if missing.last_shown.is_none_or(|shown| shown.at <= missing.from.at) => {
                lost.push(missing);
            }
            (Some(missing), _) => {
                stale.push(missing);
                stable_latencies.push(missing.from.at - known);
            }
            (None, _) if first.is_some() => stable_latencies.push(Duration::ZERO),
            (None, _) => never_read.push(value),
        }
        let (copies, Reverse(number)) = element.most_copies;
        if let Some(read) = read(number) {
            duplicated.push(Duplicate { element: value, copies, read: read.ended() });
        }
    }
    let is_wrong = !(lost.is_empty() && unexpected.is_empty() && denied.is_empty());
    let count = |is: fn(&Element) -> bool| elements.iter().filter(|(_, element)| is(element)).count();
    SetFullResults {
        verdict: Verdict::of(is_wrong, stable_latencies.is_empty()),
        attempts: count(|element| element.invoked < Instant::END),
        acknowledged: count(|element| element.acknowledged < Instant::END),
        stable: stable_latencies.len(),
        lost: lost.into_iter().collect(),
        stale: stale.into_iter().collect(),
        never_read: never_read.into_iter().collect(),
        duplicated: duplicated.into_iter().collect(),
        unexpected: unexpected.into_iter().collect(),
        denied: denied.into_iter().collect(),
        stable_latencies: Quantiles::of(stable_latencies),
    }
}

/// Records which reads show each element. `reads` are in the order of their invocations.
///
/// A *chain* is a sequence of reads in which each read begins with the previous read. So an element is missing
/// from a chain up to some read, and is present from then on.
fn note_reads(reads: &[&Read<'_>], elements: &mut HashMap<i64, Element, RandomState>) {
    let read = |number: usize| reads[number - 1];
    let mut numbers: Vec<usize> = (1..=reads.len()).collect();
    numbers.sort_by_cached_key(|&number| read(number).node);
    let mut chains: Vec<_> =
        numbers.chunk_by(|&a, &b| a < b && read(b).elements.starts_with(read(a).elements)).collect();
    chains.sort_by_cached_key(|chain| chain[chain.len() - 1]);
    // The last read of the previous chain.
    let mut before = 0;
    for chain in chains {
        let last = chain[chain.len() - 1];
        // The earliest response from each read on.
        let mut firsts: Vec<_> =
            chain.iter().map(|&number| (read(number).interval.completed, number)).collect();
        for place in (1..chain.len()).rev() {
            firsts[place - 1] = firsts[place - 1].min(firsts[place]);
        }
        let (mut previous, mut known) = (0, 0);
        for (&number, first) in chain.iter().zip(firsts) {
            for &value in &read(number).elements[known..] {
                let element = elements.entry(value).or_insert(Element::NEW);
                if element.shown == last {
                    element.copies += 1;
                    element.most_copies = element.most_copies.max((element.copies, Reverse(number)));
                    continue;
                }
                let in_other_chain = if element.shown < before { before } else { 0 };
                element.lacking = element.lacking.max(in_other_chain).max(previous);
                (element.shown, element.copies, element.first) = (last, 1, element.first.min(first));
            }
            (previous, known) = (number, read(number).elements.len());
        }
        before = last;
    }
}

/// The state of an element. Reads are numbered from 1. Any other number means that there is no read.
struct Element {
    /// The time at which a client first tried to add the element, or [`Instant::END`].
    invoked: Instant,
    /// The time at which an add was first acknowledged, or [`Instant::END`].
    acknowledged: Instant,
    /// When the add failed, if it did.
    refused: Option<Instant>,
    /// The earliest response that shows the element: its time, and the number of its read.
    first: (Instant, usize),
    /// The number of the last read that shows the element.
    shown: usize,
    /// The number of the last read before `shown` that does not show the element.
    lacking: usize,
    /// Number of copies in the last read that shows the element.
    copies: usize,
    /// The maximum number of copies, if it is more than one, and the first read with this number of copies.
    most_copies: (usize, Reverse<usize>),
}

impl Element {
    const NEW: Self = Self {
        invoked: Instant::END,
        acknowledged: Instant::END,
        refused: None,
        first: (Instant::END, usize::MAX),
        shown: 0,
        lacking: 0,
        copies: 0,
        most_copies: (1, Reverse(0)),
    };
}

impl Read<'_> {
    const fn began(&self) -> Place {
        Place { node: self.node, at: self.interval.invoked }
    }

    const fn ended(&self) -> Place {
        Place { node: self.node, at: self.interval.completed }
    }
}

impl SetFullResults {
    /// Explains the verdict.
    pub fn explain(&self) -> Vec<String> {
        let mut sentences = unchecked(self.verdict == Verdict::Unknown, "no read shows an added value");
        // Only the first lost element gets the note about Maelstrom.
        let mut is_said = false;
        self.lost.explain(&mut sentences, |missing| {
            let Missing { element, known, from, last_shown, is_stable_in_maelstrom } = missing;
            let shown =
                last_shown.map(|read| format!(", last shown by the read of {read}")).unwrap_or_default();
            let unnoticed = if *is_stable_in_maelstrom && !mem::replace(&mut is_said, true) {
                ". Maelstrom does not report this: the last read that was invoked shows it"
            } else {
                ""
            };
            let known = Seconds(*known);
            format!(
                "lost value {element}: known at {known}, missing from the read of {from}{shown}{unnoticed}"
            )
        });
        self.denied.explain(&mut sentences, |Denied { element, refused, read }| {
            format!(
                "refused value {element}: its add failed at {}, but the read of {read} shows it. Maelstrom does not \
                 report this: it ignores refused values",
                Seconds(*refused)
            )
        });
        self.unexpected.explain(&mut sentences, |Unexpected { element, read, invoked }| {
            let added = match invoked {
                Some(invoked) => format!("before its add at {}", Seconds(*invoked)),
                None => "but no client added it".to_owned(),
            };
            format!(
                "unexpected value {element}: the read of {read} shows it, {added}. Maelstrom does not report this: it \
                 checks only whether added values are present"
            )
        });
        self.duplicated.explain(&mut sentences, |Duplicate { element, copies, read }| {
            format!("note: the read of {read} has {copies} copies of value {element}, which is valid")
        });
        sentences
    }
}

#[cfg(test)]
mod tests;
