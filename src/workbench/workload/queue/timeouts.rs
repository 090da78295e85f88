//! What the faults and the journal of a test prove about dequeues that timed out.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::time::Instant;
use crate::wire::error::ErrorCode;
use crate::workbench::environment::journal::{Address, Entry};
use crate::workbench::history::{Invocation, Outcome};
use crate::workbench::workload::contract::CompletedTest;

/// The effect of a dequeue that timed out.
#[derive(Clone, Copy, Debug)]
pub(super) enum Effect {
    /// The node was down, or its late response has no element.
    TookNothing,
    /// The late response at this time has this element.
    Took { element: i64, at: Instant },
}

/// The fields of a response that show the effect of a dequeue.
#[derive(Deserialize)]
struct Body {
    #[serde(rename = "type")]
    kind: String,
    element: Option<i64>,
    code: Option<i64>,
}

/// The dequeues of a test that timed out.
pub(super) struct Timeouts<'a> {
    test: &'a CompletedTest<'a>,
    /// The last request of each client that timed out, and the later messages to this client. A client ends with such a request.
    messages: BTreeMap<usize, Vec<&'a Entry>>,
}

impl<'a> Timeouts<'a> {
    pub(super) fn new(test: &'a CompletedTest<'a>) -> Self {
        let timed_out = test.history.iter().filter(|invocation| has_timed_out(invocation));
        let clients = timed_out.filter_map(|invocation| test.clients.get(&invocation.process));
        let mut messages: BTreeMap<_, _> = clients.map(|&client| (client, Vec::new())).collect();

        for entry in test.journal.entries() {
            let ((Address::Client(client), _) | (_, Address::Client(client))) = (entry.src, entry.dest)
            else {
                continue;
            };
            if let Some(entries) = messages.get_mut(&client) {
                if entry.src.is_client() {
                    entries.clear();
                }
                entries.push(entry);
            }
        }
        Self { test, messages }
    }

    /// Returns `None` if the dequeue did not time out, or if its effect is indeterminate.
    pub(super) fn effect(&self, dequeue: &Invocation) -> Option<Effect> {
        if !has_timed_out(dequeue) {
            return None;
        }
        if self.was_node_down(dequeue) {
            return Some(Effect::TookNothing);
        }

        let client = self.test.clients.get(&dequeue.process)?;
        let (request, responses) = self.messages.get(client)?.split_first()?;
        // A journal that has reached its limit ends with an earlier request.
        if request.sent != dequeue.interval.invoked {
            return None;
        }
        if request.is_lost() {
            return Some(Effect::TookNothing);
        }

        let key = request.request_key(&request.parse_header())?;
        let own =
            responses.iter().filter(|response| response.response_key(&response.parse_header()) == Some(key));
        own.copied().find_map(late_effect)
    }

    /// Uses the faults, because the journal can lack the request.
    fn was_node_down(&self, Invocation { node, interval, .. }: &Invocation) -> bool {
        self.test.faults.iter().any(|window| {
            window.fault.kills()
                && window.nodes.contains(node)
                && window.from < interval.invoked
                && window.to.is_none_or(|restart| interval.invoked < restart)
        })
    }
}

const fn has_timed_out(invocation: &Invocation) -> bool {
    matches!(invocation.outcome, Outcome::Silence { is_indefinite: true })
}

/// The effect that the response to a dequeue proves, if it is definite.
fn late_effect(response: &Entry) -> Option<Effect> {
    let body: Body = serde_json::from_str(&response.body).ok()?;
    match (body.kind.as_str(), body.element) {
        ("dequeue_ok", Some(element)) => Some(Effect::Took { element, at: response.sent }),
        ("dequeue_ok", None) => Some(Effect::TookNothing),
        ("error", _) if ErrorCode(body.code?).is_definite() => Some(Effect::TookNothing),
        _ => None,
    }
}
