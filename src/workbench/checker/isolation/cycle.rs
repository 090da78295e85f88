//! Descriptions of cycles and transactions.

use super::results::{Cycle, Example, Member, Step};
use super::versions::{Proof, Versions};
use crate::time::Instant;
use crate::workbench::checker::graph::{kind, search};
use crate::workbench::checker::models::{Class, Order};
use crate::workbench::checker::transactions::{Action, NONE, Transactions};
use crate::workbench::text::format::{Seconds, list};

/// Describes a cycle and proves each of its steps. The description begins with the earliest transaction.
///
/// `assumed` has pairs of versions whose order is assumed, not known. The older version comes first.
pub(super) fn describe(versions: &Versions<'_>, cycle: &search::Cycle, assumed: &[(u32, u32)]) -> Example {
    let transactions = versions.history;
    let mut ring = cycle.steps.clone();
    let earliest =
        (0..ring.len()).min_by_key(|&at| transactions.all[ring[at].0 as usize].interval.invoked).unwrap_or(0);
    ring.rotate_left(earliest);
    let names = names(transactions, &ring);
    let steps: Vec<Step> = (0..ring.len())
        .map(|index| {
            let next = (index + 1) % ring.len();
            let pair = [index, next].map(|at| (ring[at].0, &*names[at]));
            step(versions, pair, ring[index].1, assumed)
        })
        .collect();
    let title = title(cycle);
    let mut proofs: Vec<&str> = steps.iter().map(|step| &*step.proof).collect();
    let sentences = if ring.len() == 2 {
        // The proof of a missed write comes first.
        if steps[0].kind != "rw" && steps[1].kind == "rw" {
            proofs.reverse();
        }
        vec![format!("{title}: {}", proofs.join(", and "))]
    } else {
        vec![format!("{title} among {}", list(&names)), format!("proof: {}", proofs.join("; "))]
    };
    let members = ring.iter().map(|&(transaction, _)| member(transactions, transaction)).collect();
    Example { sentences, cycle: Some(Cycle { members, steps }), orders: None }
}

/// Names each transaction by its client, and also by its time if the client has several transactions.
fn names(transactions: &Transactions, ring: &[(u32, u8)]) -> Vec<String> {
    let clients: Vec<String> = ring.iter().map(|&(index, _)| transactions.client(index)).collect();
    let name = |(client, &(index, _)): (&String, &(u32, u8))| {
        let is_unique = clients.iter().filter(|other| *other == client).count() == 1;
        if is_unique { client.clone() } else { transactions.who(index) }
    };
    clients.iter().zip(ring).map(name).collect()
}

/// The usual name of the anomaly.
fn title(cycle: &search::Cycle) -> &'static str {
    match cycle.class {
        Class::G0 => "write cycle (G0)",
        Class::G1c => "circular information flow (G1c)",
        Class::GSingle if cycle.steps.len() == 2 && cycle.order != Order::Data => "stale read",
        Class::GSingle => "read skew (G-single)",
        Class::GNonadjacent => "long fork (G-nonadjacent)",
        Class::G2 => "write skew (G2)",
    }
}

fn step(versions: &Versions<'_>, pair: [(u32, &str); 2], kinds: u8, assumed: &[(u32, u32)]) -> Step {
    let transactions = versions.history;
    let [(first, t1), (second, t2)] = pair;
    let (kind, proof) = match kinds {
        kind::PROCESS => ("process", format!("{t1} precedes {t2}, by the same client")),
        kind::REALTIME => {
            let [first, second] = [first, second].map(|index| transactions.all[index as usize].interval);
            let micros = second.invoked.saturating_since(first.completed).as_micros();
            let span = match micros {
                0..1_000 => format!("{micros} µs"),
                _ => Seconds(Instant::from_micros(micros)).to_string(),
            };
            ("realtime", format!("{t1} completed {span} before {t2} was invoked"))
        }
        _ => {
            let kind = match kinds {
                kind::WR => "wr",
                kind::RW => "rw",
                _ => "ww",
            };
            if let Some(Proof { sentence, from_op, to_op }) = versions.prove(pair, kinds, assumed) {
                let from_op = Some(from_op - transactions.ops_of(first).start);
                let to_op = Some(to_op - transactions.ops_of(second).start);
                return Step { kind, proof: sentence, from_op, to_op };
            }
            (kind, String::new())
        }
    };
    Step { kind, proof, from_op: None, to_op: None }
}

fn member(transactions: &Transactions, index: u32) -> Member {
    let transaction = &transactions.all[index as usize];
    let known = |number: u32| (number != NONE).then_some(number as usize);
    Member {
        process: known(transaction.process),
        node: known(transaction.node),
        interval: transaction.interval,
        completion: transaction.completion,
        ops: transactions.ops_of(index).map(|op| transactions.op(op)).collect(),
    }
}

impl Transactions {
    /// The client of a transaction, written as `c` and its process: `c3`.
    pub(crate) fn client(&self, index: u32) -> String {
        match self.all.get(index as usize).map(|transaction| transaction.process) {
            None | Some(NONE) => "a client".to_owned(),
            Some(process) => format!("c{process}"),
        }
    }

    /// The client of a transaction and the time of its request: `c3 at 1.203 s`.
    pub(crate) fn who(&self, index: u32) -> String {
        let client = self.client(index);
        match self.all.get(index as usize) {
            Some(transaction) => format!("{client} at {}", Seconds(transaction.interval.invoked)),
            None => client,
        }
    }

    /// Formats a micro-operation: `append 9 5`, `r 9 [1 2]`, `w 9 5`, `r 9 nil`.
    fn op(&self, op: usize) -> String {
        let key = self.keys[self.ops[op].key as usize].name;
        let write = if self.has_lists { "append" } else { "w" };
        match (self.ops[op].action, self.elements(op)) {
            (Action::Write(version), _) => {
                format!("{write} {key} {}", self.versions[version as usize].value)
            }
            (_, Some([])) if !self.has_lists => format!("r {key} nil"),
            (_, Some(elements)) => format!("r {key} {}", self.shown(elements, elements.len())),
            (_, None) => format!("r {key} ?"),
        }
    }

    /// Formats the elements of a list around a place: `[… 2 3 4 …]`. For a register, formats its value.
    pub(crate) fn shown(&self, elements: &[u32], place: usize) -> String {
        let (from, to) = if self.has_lists { (place.saturating_sub(4), place + 2) } else { (0, 1) };
        let to = to.min(elements.len());
        let values =
            elements[from..to].iter().map(|&version| self.versions[version as usize].value.to_string());
        let values = values.collect::<Vec<_>>().join(" ");
        match (self.has_lists, elements) {
            (false, []) => "no value".to_owned(),
            (false, _) => values,
            (true, _) => {
                let [before, after] =
                    [(from > 0, "… "), (to < elements.len(), " …")].map(|of| if of.0 { of.1 } else { "" });
                format!("[{before}{values}{after}]")
            }
        }
    }
}
