//! Pairs the invocations of a file with their completions.

use std::collections::HashMap;
use std::mem;

use foldhash::fast::RandomState;

use super::clock::{clock, sort_events};
use super::error::{Misfit, ReadError, misfit};
use super::event::{Event, Process, error_kind};
use super::shape;
use super::time::Notation;
use crate::time::Instant;
use crate::workbench::checker::{Completion, Interval, UNKNOWN_NODE};
use crate::workbench::history::Names;
use crate::workbench::history::data::Data;
use crate::workbench::history::{CUT, Invocation, NO_ANSWER, Outcome};
use crate::workbench::workload::Workload;

/// The histories of a file: one, or one for each key if the file has several sets or counters.
#[derive(Debug)]
#[non_exhaustive]
pub struct Recorded {
    /// The operations of each history, in the order of their invocations, with the key if there are several histories.
    pub histories: Vec<(Option<i64>, Vec<Invocation>)>,
    /// The names and lines of the file. Numbers and times replace them in the histories.
    pub names: Names,
}

/// Pairs the events of a file.
pub(super) struct Pairing<'a> {
    workload: &'a dyn Workload,
    /// The workload's names of operations.
    kinds: Vec<&'static str>,
    /// Approximate size of the history in bytes.
    pub memory: usize,
    names: Names,
    history: Vec<Invocation>,
    /// The place in the file and the key of each operation of the history.
    records: Vec<Entry>,
    /// The time of each event in billionths of the file's unit, or 0 if the file has no times.
    times: Vec<i128>,
    processes: HashMap<usize, State, RandomState>,
    /// Operations that have no completion yet, in a file without processes.
    open: Vec<usize>,
    /// The line of the first event, whether it has a process, and the notation of its time.
    first: Option<(u64, bool, Option<Notation>)>,
    has_decimals: bool,
}

/// The place of an operation in the file. `invoked` and `completed` are numbers of events, from 0.
struct Entry {
    line: u64,
    key: Option<i64>,
    invoked: Option<usize>,
    completed: Option<usize>,
}

/// The state of a process, with the line of its last event.
enum State {
    /// The process has an open operation, at this place in the history.
    Busy { invocation: usize, line: u64 },
    /// The last operation of the process ended as `ok` or `fail`.
    Free { line: u64 },
    /// The last operation of the process ended as `info`, so the process has no further operations.
    Gone { line: u64 },
    /// The file has no invocations of the process.
    EndsOnly,
}

impl<'a> Pairing<'a> {
    pub fn new(workload: &'a dyn Workload) -> Self {
        Self {
            workload,
            kinds: workload.operations(),
            memory: 0,
            names: Names::default(),
            history: Vec::new(),
            records: Vec::new(),
            times: Vec::new(),
            processes: HashMap::default(),
            open: Vec::new(),
            first: None,
            has_decimals: false,
        }
    }

    pub fn add(&mut self, mut event: Event) -> Result<(), Misfit> {
        if event.process == Process::Nemesis {
            // Without the final reads, a correct node can seem to have lost values.
            if event.f.as_deref() == Some(CUT) && self.workload.final_phase().is_some() {
                let expected = format!("the final operations of a {} test", self.workload.name());
                return misfit(expected, "the end of a file that reached its limit");
            }
            return Ok(());
        }
        self.check_alike(&event)?;
        let Some(f) = shape::kind(&self.kinds, event.f.as_deref()) else {
            let found = event.f.map_or_else(|| "none".to_owned(), |f| format!("{f:?}"));
            return misfit(format!("f to be {}", self.kinds.join(" or ")), &found);
        };
        let value = self.workload.import(f, mem::take(&mut event.value), &event.more);
        event.value = shape::with_key(self.workload, value, &event.more, &self.names);
        self.memory += memory(&event.value) + event.error.as_ref().map_or(0, |error| error.len());
        self.names.events.push((event.line, event.index));
        self.times.push(event.time.map_or(0, |time| time.billionths));
        let process = match &event.process {
            Process::Number(process) => Some(*process),
            Process::Named(name) => {
                usize::try_from(shape::number(&Data::Text(name.clone()), &mut self.names)).ok()
            }
            Process::Unknown | Process::Nemesis => None,
        };
        match event.end {
            None => self.invoke(process, f, event),
            Some(completion) => self.complete(process, f, completion, event),
        }
    }

    /// Checks that the event is like the first one: with or without a process, and with a number, a date or no time.
    fn check_alike(&mut self, event: &Event) -> Result<(), Misfit> {
        let notation = event.time.map(|time| time.notation);
        self.has_decimals |= notation == Some(Notation::Decimal);
        let has_process = event.process != Process::Unknown;
        let (line, with_process, first) = *self.first.get_or_insert((event.line, has_process, notation));
        let kind = |notation: Option<Notation>| match notation {
            None => "none",
            Some(Notation::Date) => "a date",
            Some(_) => "a number",
        };
        let (expected, found) = match (with_process, has_process) {
            _ if kind(first) != kind(notation) => (format!("time to be {}", kind(first)), kind(notation)),
            (true, false) => ("a process".to_owned(), "none"),
            (false, true) => ("no process".to_owned(), "one"),
            _ => return Ok(()),
        };
        misfit(format!("{expected}, as on line {line}"), found)
    }

    fn invoke(&mut self, process: Option<usize>, f: &'static str, event: Event) -> Result<(), Misfit> {
        let (invocation, line) = (self.history.len(), event.line);
        let before = if let Some(process) = process {
            self.processes.insert(process, State::Busy { invocation, line })
        } else {
            self.open.push(invocation);
            None
        };
        let name = self.name(process);
        let expected = match before {
            None | Some(State::Free { .. }) => return self.push(process, f, event, true).map(drop),
            Some(State::Busy { line, .. }) => {
                format!("the end of the operation that process {name} invoked on line {line}")
            }
            Some(State::Gone { line }) => {
                format!(
                    "no further operation of process {name}, whose last operation ended as info on line {line}"
                )
            }
            Some(State::EndsOnly) => {
                format!("only completions of process {name}: its first record has no invocation")
            }
        };
        misfit(expected, &format!("the invocation of another {f}"))
    }

    /// The name of a process in the file.
    fn name(&self, process: Option<usize>) -> String {
        self.names.value(process.unwrap_or_default().try_into().unwrap_or(i64::MAX))
    }

    /// Adds an operation, and returns its place in the history.
    fn push(
        &mut self,
        process: Option<usize>,
        f: &'static str,
        event: Event,
        is_invocation: bool,
    ) -> Result<usize, Misfit> {
        self.memory += mem::size_of::<Invocation>() + mem::size_of::<Entry>();
        let invoked = is_invocation.then_some(self.times.len() - 1);
        let (key, operation) = shape::operation(self.workload, f, event.value, &mut self.names)?;
        self.records.push(Entry { line: event.line, key, invoked, completed: None });
        let place = self.history.len();
        self.history.push(Invocation {
            process: process.unwrap_or(place),
            node: event.node.unwrap_or(UNKNOWN_NODE),
            operation,
            interval: Interval { invoked: Instant::START, completed: Instant::END },
            outcome: Outcome::Info("it was still open at the end of the file".into()),
            error: None,
            is_final: event.is_final,
            is_probe: event.is_probe,
        });
        Ok(place)
    }

    fn complete(
        &mut self,
        process: Option<usize>,
        f: &'static str,
        completion: Completion,
        mut event: Event,
    ) -> Result<(), Misfit> {
        let invoked = match process {
            Some(process) => self.invoked(process, f, completion, event.line)?,
            None => self.matching(f, &event.value, completion)?,
        };
        let (place, error) = (self.times.len() - 1, event.error.take());
        let (invocation, value) = if let Some(invocation) = invoked {
            (invocation, event.value)
        } else {
            let value = event.value.clone();
            (self.push(process, f, event, false)?, value)
        };
        let record = &mut self.records[invocation];
        if record.invoked.is_some_and(|invoked| self.times[place] < self.times[invoked]) {
            return misfit("time not to be before the time of the invocation", "an earlier time");
        }
        record.completed = Some(place);
        if completion != Completion::Ok {
            self.history[invocation].error = error.as_deref().and_then(error_kind);
        }
        let is_silence = error.as_deref() == Some(NO_ANSWER);
        let reason = error.unwrap_or_else(|| "no reason is given".into());
        let outcome = match completion {
            Completion::Ok => {
                let operation = &self.history[invocation].operation;
                let answer = shape::answer(self.workload, operation, record.key, value, &mut self.names)?;
                record.key = answer.0;
                Outcome::Ok(answer.1)
            }
            end if is_silence => Outcome::Silence { is_indefinite: end == Completion::Info },
            Completion::Fail => Outcome::Fail(reason),
            Completion::Info => Outcome::Info(reason),
        };
        self.history[invocation].outcome = outcome;
        Ok(())
    }

    /// Returns the operation of this completion, or `None` if the file has no invocations of the process.
    fn invoked(
        &mut self,
        process: usize,
        f: &'static str,
        completion: Completion,
        line: u64,
    ) -> Result<Option<usize>, Misfit> {
        let after = match completion {
            Completion::Info => State::Gone { line },
            _ => State::Free { line },
        };
        let name = self.name(Some(process));
        match self.processes.insert(process, after) {
            Some(State::Busy { invocation, line }) => match self.history[invocation].operation.f {
                other if other == f => Ok(Some(invocation)),
                other => misfit(
                    format!("the end of {other}, which process {name} invoked on line {line}"),
                    &format!("that of {f}"),
                ),
            },
            None | Some(State::EndsOnly) => {
                self.processes.insert(process, State::EndsOnly);
                Ok(None)
            }
            Some(State::Free { line } | State::Gone { line }) => misfit(
                format!("an invocation, since the last operation of process {name} ended on line {line}"),
                &format!("the end of {f}"),
            ),
        }
    }

    /// Returns the only open operation that can have this result, in a file without processes.
    fn matching(
        &mut self,
        f: &'static str,
        value: &Data,
        completion: Completion,
    ) -> Result<Option<usize>, Misfit> {
        let Self { workload, history, records, names, open, .. } = self;
        let mut can_end = |place: &usize| {
            let asked = &history[*place].operation;
            if asked.f != f {
                return false;
            }
            if completion != Completion::Ok {
                return shape::operation(*workload, f, value.clone(), names)
                    .is_ok_and(|(_, of)| of == *asked);
            }
            let answer = shape::answer(*workload, asked, records[*place].key, value.clone(), names);
            answer.is_ok_and(|(_, answer)| answers(&asked.value, &answer))
        };
        let ended: Vec<usize> = open.iter().copied().filter(|place| can_end(place)).collect();
        match ended[..] {
            [place] => {
                open.retain(|other| *other != place);
                Ok(Some(place))
            }
            [] if records.iter().all(|record| record.invoked.is_none()) => Ok(None),
            [] => misfit("the invocation of this operation before its end", "none"),
            _ => misfit(
                "process, to find the operation that ended",
                &format!("{} open operations that it can complete", ended.len()),
            ),
        }
    }

    /// Returns the histories. The operations are in the order of their invocations.
    pub fn finish(mut self) -> Result<Recorded, ReadError> {
        let notation = self.first.and_then(|first| first.2);
        let instants = match clock(&self.times, self.has_decimals, notation) {
            Some(instants) => {
                self.names.events = Vec::new();
                instants
            }
            None => sort_events(&mut self.names.events),
        };
        let first_key = self.records.iter().find_map(|of| of.key);
        let mut histories: Vec<(Option<i64>, Vec<Invocation>)> = Vec::new();
        for (mut invocation, of) in self.history.into_iter().zip(&self.records) {
            let invoked = of.invoked.map_or(Instant::START, |place| instants[place]);
            let completed = of.completed.map_or(Instant::END, |place| instants[place].max(invoked));
            invocation.interval = Interval { invoked, completed };
            // A failed read does not need a key.
            let needs_key = invocation.operation.f != "read" || invocation.answer().is_some();
            if of.key.is_none() && first_key.is_some() && needs_key {
                let expected = "every value to be [key, value], as others of the file";
                return Err(ReadError::malformed(of.line, expected, invocation.operation.to_string()));
            }
            let key = of.key.or(first_key);
            match histories.iter_mut().find(|(other, _)| *other == key) {
                Some((_, history)) => history.push(invocation),
                None => histories.push((key, vec![invocation])),
            }
        }
        // If several files were joined into one, the operations are not in order.
        for (_, history) in &mut histories {
            history.sort_by_cached_key(|of| of.interval.invoked);
        }
        match &mut histories[..] {
            [] => histories.push((None, Vec::new())),
            [(key, _)] => *key = None,
            _ => {}
        }
        Ok(Recorded { histories, names: self.names })
    }
}

/// Whether a request can have this result. The reads in a request have no value yet.
fn answers(asked: &Data, answer: &Data) -> bool {
    let is_list = asked.item_count().is_some() && asked.item_count() == answer.item_count();
    *asked == Data::Null
        || asked == answer
        || (is_list && asked.items().zip(answer.items()).all(|(asked, answer)| answers(&asked, &answer)))
}

/// Approximate number of bytes that a value allocates.
fn memory(value: &Data) -> usize {
    /// The overhead of an allocation in bytes.
    const ALLOCATION: usize = 16;
    let item = |value: &Data| mem::size_of::<Data>() + memory(value);
    match value {
        Data::Null | Data::Bool(_) | Data::Int(_) | Data::Beginning(..) | Data::Constant(_) => 0,
        Data::Text(text) | Data::Raw(text) => ALLOCATION + text.len(),
        Data::Ints(integers) | Data::Pairs(integers) => ALLOCATION + 8 * integers.capacity(),
        Data::List(items) => ALLOCATION + items.iter().map(item).sum::<usize>(),
        Data::Map(members) => {
            ALLOCATION + members.iter().map(|(key, value)| item(key) + item(value)).sum::<usize>()
        }
    }
}
