//! The invocations and completions of a history in the order of time, and their lines in `history.jsonl`.

use std::collections::{HashMap, HashSet};
use std::io::{self, Write};

use super::address::Address;
use super::data::Data;
use super::interval::{Interval, UNKNOWN_NODE};
use super::operation::{Invocation, NO_ANSWER, Outcome};
use crate::json::write::WriteJson;
use crate::time::Instant;

/// The `f` of the last line in a history file that reached its limit. The process of this line is `nemesis`.
pub(crate) const CUT: &str = "history-is-cut";

/// The version of `history.jsonl`.
pub(crate) const VERSION: i64 = 1;

/// Writes `history.jsonl`: see the [module](crate::workbench::history).
///
/// # Errors
/// If the writer fails.
pub fn write_jsonl(history: &[Invocation], out: &mut impl Write) -> io::Result<()> {
    let mut line = Vec::new();
    for (index, event) in events(history).enumerate() {
        line.clear();
        event.write(index, &mut line);
        out.write_all(&line)?;
    }
    Ok(())
}

/// The invocation or the completion of an operation: a line of the file.
#[derive(Debug)]
pub(crate) struct Event<'a> {
    pub at: Instant,
    /// `invoke`, `ok`, `fail` or `info`.
    pub kind: &'static str,
    pub invocation: &'a Invocation,
    pub value: &'a Data,
    pub error: Option<&'a str>,
}

/// All events in the order of the file.
pub(crate) fn events(history: &[Invocation]) -> impl Iterator<Item = Event<'_>> {
    let ends_only = processes_of_ends(history);
    // For each process: when its last operation ended, and how many of its operations had ended in that microsecond.
    let mut last: HashMap<usize, (Instant, usize)> = HashMap::new();
    let mut events = Vec::with_capacity(2 * history.len());
    for (place, of) in history.iter().enumerate() {
        let Interval { invoked, completed } = of.interval;
        let turn = last.get(&of.process).filter(|last| last.0 == invoked).map_or(0, |last| last.1 + 1);
        if !ends_only.contains(&of.process) {
            events.push((invoked, turn, false, place));
        }
        let turn = if invoked == completed { turn } else { 0 };
        if of.is_complete() {
            events.push((completed, turn, true, place));
        }
        last.insert(of.process, (completed, turn));
    }
    events.sort_unstable();
    events.into_iter().map(|(at, _, is_end, place)| Event::of(at, is_end, &history[place]))
}

/// Returns the processes whose operations overlap. They come from a file that had only completions of operations.
fn processes_of_ends(history: &[Invocation]) -> HashSet<usize> {
    let mut ended = HashMap::new();
    let overlaps = |of: &&Invocation| {
        let before = ended.insert(of.process, of.interval.completed);
        before.is_some_and(|before| before > of.interval.invoked)
    };
    history.iter().filter(overlaps).map(|of| of.process).collect()
}

impl<'a> Event<'a> {
    fn of(at: Instant, is_end: bool, invocation: &'a Invocation) -> Self {
        let asked = &invocation.operation.value;
        let (kind, value, error) = match &invocation.outcome {
            _ if !is_end => ("invoke", asked, None),
            Outcome::Ok(value) => ("ok", value, None),
            Outcome::Fail(reason) => ("fail", asked, Some(&**reason)),
            Outcome::Info(reason) => ("info", asked, Some(&**reason)),
            Outcome::Silence { is_indefinite } => {
                (if *is_indefinite { "info" } else { "fail" }, asked, Some(NO_ANSWER))
            }
        };
        Self { at, kind, invocation, value, error }
    }

    fn write(&self, index: usize, line: &mut Vec<u8>) {
        let Invocation { process, node, operation, is_final, is_probe, .. } = self.invocation;
        let mut member = |name: &str, value: &dyn WriteJson| {
            line.push(if line.is_empty() { b'{' } else { b',' });
            line.push(b'"');
            line.extend_from_slice(name.as_bytes());
            line.extend_from_slice(b"\":");
            value.write_json(line);
        };
        member("index", &index);
        member("time", &(1_000 * self.at.as_micros()));
        member("type", &self.kind);
        member("process", process);
        if *node != UNKNOWN_NODE {
            member("node", &Address::Node(*node));
        }
        member("f", &operation.f);
        member("value", self.value);
        if let Some(error) = self.error {
            member("error", &error);
        }
        for (name, is_so) in [("final", *is_final), ("probe", *is_probe)] {
            if is_so {
                member(name, &true);
            }
        }
        if index == 0 {
            member("version", &VERSION);
        }
        line.extend_from_slice(b"}\n");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::history::operation::Operation;

    #[test]
    fn a_file_has_a_line_for_each_event() {
        let at = Instant::from_micros;
        let invocation = |process, invoked, completed, outcome| Invocation {
            process,
            node: process,
            operation: Operation::new("add", 7),
            interval: Interval { invoked: at(invoked), completed },
            outcome,
            is_final: process == 2,
            is_probe: false,
            error: None,
        };
        let history = [
            invocation(0, 5, at(9), Outcome::Ok(Data::Int(7))),
            invocation(1, 6, at(8), Outcome::Silence { is_indefinite: true }),
            invocation(2, 9, at(10), Outcome::Fail("error 11: busy".into())),
            invocation(3, 10, Instant::END, Outcome::Info("the test ended".into())),
        ];
        let mut file = Vec::new();
        write_jsonl(&history, &mut file).unwrap();
        let expected = r#"{"index":0,"time":5000,"type":"invoke","process":0,"node":"n0","f":"add","value":7,"version":1}
{"index":1,"time":6000,"type":"invoke","process":1,"node":"n1","f":"add","value":7}
{"index":2,"time":8000,"type":"info","process":1,"node":"n1","f":"add","value":7,"error":"no answer in time"}
{"index":3,"time":9000,"type":"invoke","process":2,"node":"n2","f":"add","value":7,"final":true}
{"index":4,"time":9000,"type":"ok","process":0,"node":"n0","f":"add","value":7}
{"index":5,"time":10000,"type":"invoke","process":3,"node":"n3","f":"add","value":7}
{"index":6,"time":10000,"type":"fail","process":2,"node":"n2","f":"add","value":7,"error":"error 11: busy","final":true}
"#;
        assert_eq!(String::from_utf8(file).unwrap(), expected);
    }
}
