//! Finds nodes that send without end in real time, by an experiment after the test.
//!
//! The times in a journal do not show the cause of a message: fast timers look like a chain, and a busy machine breaks a
//! real one. So the nodes run on without clients: first as usual, then without any input, and then with only each other's
//! requests. Their messages are endless if one link is busy all the time, its sender stops without the input, and that link
//! goes on with the requests. A timer that awaits each call needs the responses, and any other timer does not stop at all.
//! Links to services do not count, because a correct node can read many keys after each sleep.
//!
//! A node can also start a timer for each message, as in a ring with a token. Then all processes [mostly sleep](mostly_sleep).
//!
//! A queue that drains looks the same, but [its messages are new](Requests::are_new), and its clients have caused them.
//!
//! No call awaits a response to a response, so such a message counts as a request.

use std::collections::{BTreeMap, HashSet};
use std::hash::BuildHasher as _;
use std::{io, mem};

use foldhash::fast::FixedState;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::load::{self, Load};
use crate::json::text::excerpt;
use crate::time::Duration;
use crate::workbench::environment::journal::{Address, BodyHeader};
use crate::workbench::text::format::thousands;
use crate::workbench::verdict::calls::body::without_ids;
use crate::workbench::verdict::endless::DEADLINE_MIN;

/// Each part of the experiment has up to this number of periods. Few retries have a shorter period.
const PERIODS: usize = 10;
pub(super) const PERIOD: Duration = DEADLINE_MIN;

/// The mean number of requests in a period of a busy link.
const BUSY_REQUESTS: usize = 20;

/// Maximum messages on one link that a message of a timer explains.
const CAUSED_MAX: usize = 20;

/// Without timers, a node or the router is awake at all times. One of this many parts must show, because the times of a
/// thread end with it.
const AWAKE_DIVISOR: u32 = 4;

/// Which of each other's messages the nodes get in a period.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Input {
    Delivered,
    OnlyRequests,
    Withheld,
}

/// The requests of a period by their sender and receiver: their number, and the type of the last one.
type Links = BTreeMap<(usize, usize), (usize, String)>;

/// The requests between nodes during the experiment.
#[derive(Default)]
pub(super) struct Requests {
    links: Links,
    /// For each sender, receiver and `msg_id`, whether only responses have had it. Go reads a missing `msg_id` as 0.
    is_of_response: BTreeMap<(usize, usize, i64), bool>,
    /// The number of all requests, and the hashes of their links and contents.
    count: usize,
    contents: HashSet<u64>,
}

#[derive(Deserialize)]
struct Message<'a> {
    dest: &'a str,
    #[serde(borrow)]
    body: &'a RawValue,
}

impl Requests {
    /// Counts a line that a node wrote. Returns whether it is a response to a request of a node.
    pub(super) fn add(&mut self, node: usize, line: &[u8]) -> bool {
        let Ok(Message { dest, body: text }) = serde_json::from_slice(line) else { return false };
        let Ok(body) = serde_json::from_str::<BodyHeader>(text.get()) else { return false };
        let Some(Address::Node(dest)) = Address::parse(dest) else { return false };
        *self.is_of_response.entry((node, dest, body.msg_id.unwrap_or(0))).or_insert(true) &=
            body.in_reply_to.is_some();
        if body.in_reply_to.is_some_and(|id| self.is_of_response.get(&(dest, node, id)) != Some(&true)) {
            return true;
        }
        let (count, kind) = self.links.entry((node, dest)).or_default();
        (*count, *kind) = (*count + 1, body.kind);
        self.count += 1;
        self.contents.insert(FixedState::default().hash_one((node, dest, without_ids(text.get()))));
        false
    }

    /// Whether many requests differ from all earlier ones. The acknowledgements of a queue can all be equal.
    fn are_new(&self) -> bool {
        3 * self.contents.len() >= self.count
    }
}

/// Runs the experiment. Returns a node that sends without end, and the evidence.
///
/// `may_have_backlog` is whether the operations can have caused all messages so far.
pub(super) fn find_endless(
    may_have_backlog: bool,
    mut run_nodes: impl FnMut(Input, &mut Requests) -> io::Result<()>,
) -> io::Result<Option<(usize, String)>> {
    let mut requests = Requests::default();
    let mut run_period = |input| run_nodes(input, &mut requests).map(|()| mem::take(&mut requests.links));

    // The first period delivers the messages that the latency of the test has delayed.
    run_period(Input::Delivered)?;
    let mut busy = run_period(Input::Delivered)?;
    for periods in 1..PERIODS {
        if busy.is_empty() {
            return Ok(None);
        }
        let next = run_period(Input::Delivered)?;
        busy.retain(|link, (count, _)| {
            next.get(link).is_some_and(|(added, _)| {
                *count += added;
                *count > periods * BUSY_REQUESTS
            })
        });
    }
    let Some((link, (count, kind))) = busy.into_iter().max_by_key(|(_, (count, _))| *count) else {
        return Ok(None);
    };

    // Whether most periods with this input are quiet.
    let mut is_mostly = |is_quiet: &dyn Fn(&Links) -> bool, input| {
        let (mut quiet, mut other) = (0, 0);
        while 2 * quiet <= PERIODS && 2 * other < PERIODS {
            *if is_quiet(&run_period(input)?) { &mut quiet } else { &mut other } += 1;
        }
        io::Result::Ok(2 * quiet > PERIODS)
    };
    // Missing responses cause retries. These would look like a timer in a later part, but keep no link busy.
    let is_idle = |links: &Links| links.get(&link).is_none_or(|&(count, _)| count < BUSY_REQUESTS / 2);
    // A timer on another link can cause the messages of this one, such as acknowledgements without `in_reply_to`.
    let lacks_timer = |links: &Links| {
        let to_sender = links.iter().filter(|((_, dest), _)| *dest == link.0).map(|(_, (count, _))| count);
        !links.contains_key(&link) && to_sender.sum::<usize>() * CAUSED_MAX * PERIODS < count
    };
    if !is_mostly(&lacks_timer, Input::Withheld)? || is_mostly(&is_idle, Input::OnlyRequests)? {
        return Ok(None);
    }
    if may_have_backlog && requests.are_new() {
        return Ok(None);
    }

    let ((node, dest), count, kind) = (link, thousands(count), excerpt(&kind));
    let evidence = format!(
        "after the test, n{node} sent n{dest} {count} messages in a second, such as {kind:?}, each caused by another one"
    );
    Ok(Some((node, evidence)))
}

/// Whether this thread and the nodes in these process groups sleep for most of some periods. `false` without `/proc`.
pub(super) fn mostly_sleep(
    groups: &[u32],
    mut run_nodes: impl FnMut(Input, &mut Requests) -> io::Result<()>,
) -> io::Result<bool> {
    const MEASURED: u32 = 3;

    let (nodes_before, own_before) = (load::of_groups(groups), load::of_this_thread());
    for _ in 0..MEASURED {
        run_nodes(Input::Delivered, &mut Requests::default())?;
    }
    let own = load::of_this_thread().since(own_before);
    let nodes =
        load::of_groups(groups).into_iter().zip(nodes_before).map(|(load, before)| load.since(before));

    let awake: std::time::Duration = nodes.chain([own]).map(Load::awake).sum();
    Ok(!awake.is_zero() && awake * AWAKE_DIVISOR < std::time::Duration::from(PERIOD) * MEASURED)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each function returns the number of requests in a period, from the number of that period.
    fn is_endless(delivered: fn(usize) -> usize, withheld: fn(usize) -> usize) -> bool {
        is_endless_with(
            |input, period| if input == Input::Withheld { withheld(period) } else { delivered(period) },
        )
    }

    const GOSSIP: &str = r#"{"dest":"n1","body":{"type":"gossip"}}"#;

    fn is_endless_with(count: impl Fn(Input, usize) -> usize) -> bool {
        is_endless_with_lines(|input, period| vec![(0, GOSSIP); count(input, period)])
    }

    /// The function returns the lines of a period with their senders.
    fn is_endless_with_lines(lines: impl Fn(Input, usize) -> Vec<(usize, &'static str)>) -> bool {
        let mut period = 0;
        let found = find_endless(true, |input, requests| {
            period += 1;
            for (node, line) in lines(input, period) {
                requests.add(node, line.as_bytes());
            }
            Ok(())
        });
        found.unwrap().is_some()
    }

    #[test]
    fn only_responses_to_responses_count_as_requests() {
        let is_endless = |of_n0, of_n1| {
            is_endless_with_lines(|input, _| {
                [(0, of_n0), (1, of_n1)].repeat(if input == Input::Withheld { 0 } else { 500 })
            })
        };
        let error = r#"{"dest":"n1","body":{"type":"error","msg_id":1,"in_reply_to":2}}"#;
        assert!(is_endless(error, r#"{"dest":"n0","body":{"type":"error","msg_id":2,"in_reply_to":1}}"#));
        let to_backlog = r#"{"dest":"n0","body":{"type":"error","msg_id":3,"in_reply_to":4}}"#;
        assert!(!is_endless(error, to_backlog));
    }

    #[test]
    fn a_timer_on_another_link_explains_acknowledgements_but_no_storm() {
        let is_endless = |of_timer| {
            is_endless_with_lines(|input, _| {
                let count = if input == Input::Withheld { 0 } else { 500 };
                [vec![(0, GOSSIP); of_timer], vec![(1, r#"{"dest":"n0","body":{"type":"ack"}}"#); count]]
                    .concat()
            })
        };
        assert!(!is_endless(250) && is_endless(2));
    }

    #[test]
    fn only_a_busy_link_that_needs_input_is_endless() {
        assert!(is_endless(|_| BUSY_REQUESTS, |_| 0));
        assert!(is_endless(|_| 500, |period| if period % 3 == 0 { 50 } else { 0 }), "with retries");
        assert!(!is_endless(|_| 500, |_| 500), "a fast timer");
        assert!(!is_endless(|_| BUSY_REQUESTS / 2, |_| 0), "a call after each sleep");
        assert!(!is_endless(|period| if period % 5 == 2 { 5_000 } else { 0 }, |_| 0), "bursts");
        assert!(!is_endless(|period| if period < PERIODS { 500 } else { 0 }, |_| 0), "an exchange that ends");
    }

    #[test]
    fn new_messages_are_a_queue_unless_they_are_too_many_for_the_operations() {
        let is_endless = |may_have_backlog| {
            let mut entries = 0..;
            let found = find_endless(may_have_backlog, |input, requests| {
                for entry in entries.by_ref().take(if input == Input::Withheld { 0 } else { 100 }) {
                    requests.add(
                        0,
                        format!(r#"{{"dest":"n1","body":{{"type":"copy","entry":{entry}}}}}"#).as_bytes(),
                    );
                    requests.add(1, br#"{"dest":"n0","body":{"type":"ack"}}"#);
                }
                Ok(())
            });
            found.unwrap().is_some()
        };
        assert_eq!([is_endless(true), is_endless(false)], [false, true]);
    }

    #[test]
    fn requests_that_follow_responses_are_not_endless() {
        assert!(!is_endless_with(|input, _| if input == Input::Delivered { 500 } else { 0 }));
        let with_retries = |input, _| match input {
            Input::Delivered => 500,
            Input::Withheld => 0,
            Input::OnlyRequests => 2,
        };
        assert!(!is_endless_with(with_retries));
    }
}
