//! Makes the events of a report without `events.jsonl` from its history, journal, faults and logs.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::io;
use std::path::Path;

use serde::Deserialize;
use serde_json::value::RawValue;

use super::files::{Fault, for_each_line, read_json_lines};
use super::log::{Message, is_client};
use super::record::{Kind, Record, VALUE_MAX};
use crate::json::text::beginning;
use crate::workbench::environment::journal::Address;

/// The place of an event among the events of the same time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Fault,
    /// The arrival of a message that was sent earlier.
    Arrival,
    /// With the sending of this message. Messages are numbered in the order of their sending.
    Message(usize),
    Completion,
}

/// A line of `history.jsonl`.
#[derive(Deserialize)]
struct HistoryLine {
    /// In nanoseconds. The line that says that the file is cut has no time.
    time: Option<u64>,
    #[serde(rename = "type")]
    event: Kind,
    process: serde_json::Value,
    node: Option<String>,
    f: String,
    value: Box<RawValue>,
    error: Option<String>,
}

pub(crate) fn records(folder: &Path, messages: &[Message], faults: &[Fault]) -> io::Result<Vec<Record>> {
    let history = read_json_lines(&folder.join("history.jsonl"))?;
    let mut placed = operation_records(history, messages);
    placed.extend(messages.iter().enumerate().flat_map(|(id, message)| message_records(id, message)));
    placed.extend(faults.iter().flat_map(fault_records).map(|record| (Place::Fault, record)));

    // The sort is stable, so an invocation stays before its request.
    placed.sort_by_key(|(place, record)| (record.time_us, *place));
    let mut records: Vec<_> = placed.into_iter().map(|(_, record)| record).collect();

    let nodes: BTreeSet<_> =
        messages.iter().filter_map(|message| Address::parse(&message.dest)?.node()).collect();
    for node in nodes {
        read_stderr(folder, Address::Node(node), &mut records)?;
    }
    Ok(records)
}

fn operation_records(history: Vec<HistoryLine>, messages: &[Message]) -> Vec<(Place, Record)> {
    let mut requests = Requests::new(messages);
    // The number and the client of each process's open operation.
    let mut open = HashMap::new();
    let mut count = 0;

    let mut placed = Vec::new();
    for line in history {
        // The `process` of a line that is no operation is a string: `nemesis`.
        let (Some(nanos), Some(process)) = (line.time, line.process.as_u64()) else { continue };
        let time_us = nanos / 1_000;

        let mut place = Place::Completion;
        if line.event == Kind::Invoke {
            let request = requests.take(time_us, line.node.clone().unwrap_or_default());
            place = request.map_or(Place::Arrival, Place::Message);
            open.insert(process, (count, request.map(|id| messages[id].src.clone())));
            count += 1;
        }

        let Some((operation, client)) = open.get(&process).cloned() else { continue };
        let record = Record {
            time_us: Some(time_us),
            event: line.event,
            text: Some(line.text()),
            node: line.node,
            client,
            operation: Some(operation),
            name: Some(line.f.into()),
            ..Record::default()
        };
        placed.push((place, record));
    }
    placed
}

impl HistoryLine {
    fn text(&self) -> String {
        let operation = match self.value.get() {
            "null" if self.event != Kind::Ok => self.f.clone(),
            value => format!("{} {}", self.f, beginning(value, VALUE_MAX)),
        };
        match &self.error {
            Some(error) => format!("{operation}: {}", beginning(error, VALUE_MAX)),
            None => operation,
        }
    }
}

/// The numbers of the requests of operations, by their time and node.
struct Requests(BTreeMap<(u64, String), VecDeque<usize>>);

impl Requests {
    fn new(messages: &[Message]) -> Self {
        let mut requests = BTreeMap::<_, VecDeque<_>>::new();
        for (id, message) in messages.iter().enumerate() {
            if is_client(&message.src) && !matches!(message.kind().as_deref(), Some("init" | "topology")) {
                requests.entry((message.sent_us, message.dest.clone())).or_default().push_back(id);
            }
        }
        Self(requests)
    }

    fn take(&mut self, time_us: u64, node: String) -> Option<usize> {
        self.0.get_mut(&(time_us, node))?.pop_front()
    }
}

/// A drop has the time of the sending, because the journal has no other.
fn message_records(id: usize, message: &Message) -> Vec<(Place, Record)> {
    let placed = |time_us, event, text| {
        let place = if time_us == message.sent_us { Place::Message(id) } else { Place::Arrival };
        (place, Record { time_us: Some(time_us), event, message: Some(id), text, ..Record::default() })
    };

    let mut records = Vec::new();
    // As in `events.jsonl`, clients have no events for messages, only those of their operations.
    if !is_client(&message.src) {
        records.push(placed(message.sent_us, Kind::Send, None));
    }
    if !is_client(&message.dest) {
        records.extend(message.received_us.iter().map(|&at| placed(at, Kind::Receive, None)));
    }
    if message.dropped.is_some() {
        records.push(placed(message.sent_us, Kind::Drop, message.dropped.clone()));
    }
    records
}

fn fault_records(fault: &Fault) -> impl Iterator<Item = Record> {
    let Fault { name, target, from_us, to_us, .. } = fault;
    let ends = [(Kind::Fault, Some(*from_us)), (Kind::FaultEnd, *to_us)];
    ends.into_iter().filter(|(_, time_us)| time_us.is_some()).map(move |(event, time_us)| Record {
        time_us,
        event,
        name: Some(name.clone().into()),
        text: Some(format!("{name} {target}")),
        ..Record::default()
    })
}

fn read_stderr(folder: &Path, node: Address, records: &mut Vec<Record>) -> io::Result<()> {
    let path = folder.join(format!("node-logs/{node}.log"));
    if !path.exists() {
        return Ok(());
    }

    for_each_line(&path, |_, line| {
        let text = String::from_utf8_lossy(line).into_owned();
        records.push(Record {
            event: Kind::Stderr,
            node: Some(node.to_string()),
            text: Some(text),
            ..Record::default()
        });
        Ok(())
    })
}
