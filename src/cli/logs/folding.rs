//! Folds consecutive events of sockets into one line, because servers send far more than their clients.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::workbench::events::record::{Kind, Record};
use crate::workbench::relay::body::is_socket_type;
use crate::workbench::text::format::counted;

/// Minimum number of events that are folded.
const RUN_MIN: usize = 3;

/// Replaces each run of such events by a note. Drops and resets stay.
pub(super) fn fold<'a>(records: &[&'a Record]) -> Vec<Cow<'a, Record>> {
    let mut folded = Vec::new();
    for run in records.chunk_by(|one, next| is_foldable(one) && is_foldable(next)) {
        if run.len() < RUN_MIN {
            folded.extend(run.iter().copied().map(Cow::Borrowed));
        } else {
            let note = Record { time_us: run[0].time_us, text: Some(describe(run)), ..Record::default() };
            folded.push(Cow::Owned(note));
        }
    }
    folded
}

fn is_foldable(record: &Record) -> bool {
    let kind = record.name.as_deref().unwrap_or_default();
    matches!(record.event, Kind::Send | Kind::Receive) && is_socket_type(kind) && kind != "tcp:reset"
}

/// Returns a text such as `12 events of sockets: n0 sent 4 and received 2, …`.
fn describe(run: &[&Record]) -> String {
    let mut counts = BTreeMap::<_, [usize; 2]>::new();
    for record in run {
        let node = record.node.as_deref().unwrap_or_default();
        counts.entry(node).or_default()[usize::from(record.event == Kind::Receive)] += 1;
    }
    let nodes: Vec<_> = counts
        .iter()
        .map(|(node, [sent, received])| format!("{node} sent {sent} and received {received}"))
        .collect();
    format!("{} of sockets: {}; --full lists them", counted(run.len(), "event"), nodes.join(", "))
}
