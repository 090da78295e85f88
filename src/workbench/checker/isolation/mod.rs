//! The results of transaction checkers: anomalies, violated models and proofs.
//!
//! The checkers of lists and registers find the order of versions, which gives the dependencies between transactions. This
//! module adds the order of each client and the order in real time, searches for cycles and describes the results.

mod cycle;
mod notes;
mod reads;
mod results;
pub(super) mod versions;
mod writes;

use std::collections::{BTreeSet, HashMap};

use foldhash::fast::FixedState;

use self::cycle::describe;
pub(super) use self::notes::Notes;
pub use self::results::{Cycle, EXAMPLES, Example, Finding, IsolationResults, Member, Orders, Step, meaning};
use self::versions::Versions;
use super::graph::search::{self, LimitReached};
use super::graph::{Edge, Graph, kind};
use super::models::{Anomaly, Model, Order, Refuted};
use super::transactions::{Action, NONE, Transactions, number};
use super::{Completion, Verdict};
use crate::time::Instant;

/// Searches for cycles, with client order and real-time order if the models need them. Returns all results.
pub(super) fn conclude(versions: &Versions<'_>, models: &[Model], mut notes: Notes) -> IsolationResults {
    let transactions = versions.history;
    let count = |completion| transactions.all.iter().filter(|txn| txn.completion == completion).count();
    let (mut edges, mut vertices) = versions.dependencies();
    let mut report = IsolationResults {
        verdict: Verdict::Unknown,
        models: models.to_vec(),
        ok: count(Completion::Ok),
        info: count(Completion::Info),
        failed: count(Completion::Fail),
        has_nothing: !transactions.successful().any(|(_, mut ops)| ops.any(|op| has_value(transactions, op))),
        dependencies: edges.len(),
        refuted: Refuted { not: Vec::new(), also_not: Vec::new() },
        strongest_left: None,
        findings: Vec::new(),
        undecided: Vec::new(),
        ambiguous: transactions.repeated_write(),
    };
    if report.ambiguous.is_some() {
        return report;
    }
    let mut orders = Vec::new();
    // The transactions in the order of their invocations.
    let mut by_time: Vec<u32> = (0..number(transactions.len())).collect();
    by_time.sort_by_cached_key(|&index| transactions.all[index as usize].interval.invoked);
    if models.iter().any(|model| model.needs_process_order()) {
        orders.push(Order::Process);
        add_process_order(transactions, &by_time, &mut edges);
    }
    if models.iter().any(|model| model.needs_realtime_order()) {
        orders.push(Order::Realtime);
        vertices = add_realtime_order(transactions, &by_time, vertices, &mut edges);
    }
    drop(by_time);
    let graph = Graph::new(vertices, number(transactions.len()), &edges);
    drop(edges);
    let weight = |members: &mut dyn Iterator<Item = u32>| weight(transactions, members);
    let mut found = search::search(&graph, &orders, &weight, search::BUDGET);
    for (class, order, size) in found.unshown {
        notes.note(Anomaly::Cycle(class, order), || {
            format!(
                "{class:?}: {size} transactions have a cycle of this class or a worse class; the search for the cycle \
                 reached its limit"
            )
        });
    }
    found.cycles.sort_by_key(|cycle| {
        (cycle.order, cycle.class, cycle.steps.len(), weight(&mut cycle.steps.iter().map(|step| step.0)))
    });
    for cycle in found.cycles {
        notes.note_example(Anomaly::Cycle(cycle.class, cycle.order), || describe(versions, &cycle, &[]));
    }
    for model in models {
        if notes.by_anomaly.keys().any(|&anomaly| model.forbids(anomaly)) {
            continue;
        }
        let (class, order) = model.cycles();
        let search = writes::Search { versions, graph: &graph };
        match search.run(class, order) {
            Ok(None) => {}
            Err(LimitReached) => found.undecided.push((class, order)),
            Ok(Some(core)) => {
                for (class, order) in search.classes(&core, class, order) {
                    notes.note_example(Anomaly::Cycle(class, order), || search.example(&core, class, order));
                }
            }
        }
    }
    let is_forbidden = |anomaly: Anomaly| models.iter().any(|model| model.forbids(anomaly));
    let findings = notes.by_anomaly.into_values();
    report.findings = findings.map(|of| Finding { is_forbidden: is_forbidden(of.anomaly), ..of }).collect();
    report.findings.sort_by_key(|finding| {
        let order = match finding.anomaly {
            Anomaly::Cycle(_, order) => order,
            _ => Order::Data,
        };
        (!finding.is_forbidden, order, finding.anomaly)
    });
    let undecided = found.undecided.into_iter().map(|(class, order)| Anomaly::Cycle(class, order));
    let undecided: BTreeSet<Anomaly> =
        undecided.filter(|&anomaly| is_forbidden(anomaly) && !report.has(anomaly)).collect();
    report.undecided = undecided.into_iter().collect();
    let forbidden = report.findings.iter().filter(|finding| finding.is_forbidden);
    report.refuted = Refuted::by(&forbidden.map(|finding| finding.anomaly).collect::<Vec<_>>());
    let refutes = |model: &Model| report.findings.iter().any(|finding| model.forbids(finding.anomaly));
    report.strongest_left = Model::all().rev().find(|model| !refutes(model));
    report.verdict = if !report.refuted.not.is_empty() {
        Verdict::Invalid
    } else if report.dependencies == 0 || report.ok == 0 || report.has_nothing || !report.undecided.is_empty()
    {
        Verdict::Unknown
    } else {
        Verdict::Valid
    };
    report
}

/// Whether a micro-operation wrote or read a value.
fn has_value(transactions: &Transactions, op: usize) -> bool {
    matches!(transactions.ops[op].action, Action::Write(_))
        || transactions.elements(op).is_some_and(|elements| !elements.is_empty())
}

/// Adds an edge from each transaction of a client to the client's next transaction.
fn add_process_order(transactions: &Transactions, by_time: &[u32], edges: &mut Vec<Edge>) {
    let mut latest = HashMap::<u32, u32, FixedState>::default();
    for &index in by_time {
        let transaction = &transactions.all[index as usize];
        if transaction.process == NONE || transaction.completion == Completion::Fail {
            continue;
        }
        // A transaction without a response can take effect at any later time.
        let before = if transaction.completion == Completion::Ok {
            latest.insert(transaction.process, index)
        } else {
            latest.get(&transaction.process).copied()
        };
        edges.extend(before.map(|before| Edge(before, index, kind::PROCESS)));
    }
}

/// Adds edges for the order in real time, with one hub for each completion time. Returns the first unused vertex.
///
/// Each transaction takes at most three edges, not one for each later transaction. They lead from the transaction to the hub of
/// its completion, from that hub to the next hub, and from the last hub before its invocation to the transaction.
fn add_realtime_order(
    transactions: &Transactions,
    by_time: &[u32],
    first_hub: u32,
    edges: &mut Vec<Edge>,
) -> u32 {
    let successful =
        transactions.all.iter().zip(0..).filter(|(transaction, _)| transaction.completion == Completion::Ok);
    let mut completed: Vec<(Instant, u32)> =
        successful.map(|(of, index)| (of.interval.completed, index)).collect();
    completed.sort_unstable();
    let mut times: Vec<Instant> = Vec::new();
    for (time, index) in completed {
        if times.last() != Some(&time) {
            times.push(time);
        }
        edges.push(Edge(index, first_hub + number(times.len() - 1), kind::REALTIME));
    }
    let unused = first_hub + number(times.len());
    edges.extend((first_hub + 1..unused).map(|hub| Edge(hub - 1, hub, kind::HUB)));
    let mut earlier = 0;
    for &index in by_time {
        let transaction = &transactions.all[index as usize];
        while times.get(earlier).is_some_and(|&time| time < transaction.interval.invoked) {
            earlier += 1;
        }
        if earlier > 0 && transaction.completion != Completion::Fail {
            edges.push(Edge(first_hub + number(earlier - 1), index, kind::HUB));
        }
    }
    unused
}

/// Returns the weight of a cycle: its number of micro-operations, then its duration, then its start.
fn weight(transactions: &Transactions, members: &mut dyn Iterator<Item = u32>) -> (usize, u64, u64) {
    let (mut ops, mut first, mut last) = (0, u64::MAX, 0);
    for index in members {
        let transaction = &transactions.all[index as usize];
        ops += transactions.ops_of(index).len();
        first = first.min(transaction.interval.invoked.as_micros());
        last = last.max(transaction.took_effect().as_micros());
    }
    (ops, last.saturating_sub(first), first)
}
