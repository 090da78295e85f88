//! Pairs the invocations of a file with their completions.

use std::collections::{HashMap, HashSet};
use std::mem;
use std::num::NonZeroU32;

use foldhash::fast::RandomState;

use super::clock::{Clock, sort_events};
use super::content::Content;
use super::error::{InvalidEvent, ReadError};
use super::event::{Event, Members, Process, Reason, reason_in_value};
use super::fields::{self, Values};
use super::memory::Memory;
use super::open::Open;
use super::queues::{self, ByField};
use super::registers::KeyCheck;
use super::shape::{self, Step};
use super::time::Notation;
use super::values::{self, Keyed};
use crate::time::{Duration, Instant};
use crate::workbench::checker::client_order::Ties;
use crate::workbench::checker::{Completion, Interval, UNKNOWN_NODE};
use crate::workbench::history::data::Data;
use crate::workbench::history::{CUT, ErrorKind, Invocation, NO_ANSWER, Names, Outcome, VERSION};
use crate::workbench::workload::properties::{Form, Order};
use crate::workbench::workload::{Foreign, Workload, properties};

/// The reason of a `fail` or `info` for which the file has no error.
const NO_REASON: &str = "no reason is given";

/// The reason of an operation without a completion.
const STILL_OPEN: &str = "it was still open at the end of the file";

/// The histories of a file: one, or one for each key if the file has several sets, counters or queues.
#[derive(Debug)]
#[non_exhaustive]
pub struct Recorded {
    /// The operations of each history, in the order of their invocations, with the key if there are several histories.
    pub histories: Vec<(Option<i64>, Vec<Invocation>)>,
    /// The names and lines of the file. Numbers and times replace them in the histories.
    pub names: Names,
    /// Whether each value can be `[key value]`.
    pub(crate) has_only_pairs: bool,
}

/// Pairs the events of a file.
pub(super) struct Pairing<'a> {
    workload: &'a dyn Workload,
    form: Form,
    values: Values,
    has_only_pairs: bool,
    /// Whether messenger has written the file.
    is_own: bool,
    /// The workload's names of operations.
    kinds: Vec<&'static str>,
    pub(super) memory: Memory,
    names: Names,
    history: Vec<Invocation>,
    /// An entry for each operation of the history.
    entries: Vec<Entry>,
    clock: Clock,
    processes: HashMap<usize, State, RandomState>,
    /// For some processes, the index of an open operation that records its [parts](queues::is_part_of) as operations.
    outer: HashMap<usize, usize, RandomState>,
    /// The operations that have no completion yet, in a file without processes.
    open: Open,
    /// For queues, the field `key` of each operation. It is `None` if the two events have different keys.
    queue_keys: Vec<Option<i64>>,
    key_check: KeyCheck,
    has_invocations: bool,
    first: Option<Layout>,
}

/// The line, the key and the events of an operation. `invoked` and `completed` are numbers of events, from 0.
struct Entry {
    line: u64,
    key: Option<i64>,
    invoked: Option<usize>,
    completed: Option<usize>,
}

/// The properties in which all events of a file must agree, and the line of an event that has them.
#[derive(Clone, Copy)]
struct Layout {
    line: u64,
    has_process: bool,
    time: TimeKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum TimeKind {
    Missing,
    Number,
    Date,
}

/// The state of a process, with the line of its last event.
enum State {
    /// The process has an open operation, at this index of the history.
    Busy { index: usize, line: u64 },
    /// The last operation of the process ended as `ok` or `fail`.
    Idle { line: u64 },
    /// The last operation of the process ended as `info`, so the process has no further operations.
    Crashed { line: u64 },
    /// The file has no invocations of the process.
    CompletionsOnly,
}

impl<'a> Pairing<'a> {
    pub(super) fn new(workload: &'a dyn Workload, values: Values) -> Self {
        Self {
            workload,
            form: properties(workload).form,
            values,
            has_only_pairs: true,
            is_own: false,
            kinds: workload.operations(),
            memory: Memory::new(workload),
            names: Names::default(),
            history: Vec::new(),
            entries: Vec::new(),
            clock: Clock::default(),
            processes: HashMap::default(),
            outer: HashMap::default(),
            open: Open::default(),
            queue_keys: Vec::new(),
            key_check: KeyCheck::default(),
            has_invocations: false,
            first: None,
        }
    }

    pub(super) fn add(&mut self, mut event: Event) -> Result<(), InvalidEvent> {
        if event.process == Process::Nemesis {
            return self.check_not_cut(&event);
        }
        self.check_layout(&event)?;
        match event.f.as_deref().and_then(|f| self.workload.foreign_operation(f)) {
            Some(Foreign::Ignored) => return Ok(()),
            Some(Foreign::Refused(expected)) => {
                return Err(InvalidEvent::new(expected, format!("{:?}", event.f.unwrap_or_default())));
            }
            None => {}
        }
        let step = Step::of(self.workload, event.f.as_deref());
        let f = if step.is_some() { Step::KIND } else { self.kind(&event)? };

        self.has_only_pairs &= fields::may_be_pair(&event);
        if self.values == Values::Independent {
            fields::check_pair(&event)?;
            if let Form::Fields = self.form {
                fields::split_pair(&mut event);
            }
        }
        let value = self.workload.import(f, mem::take(&mut event.value), &event.more);
        event.value = match self.form {
            Form::Fields => fields::body(value, &event, self.is_own),
            _ => shape::with_key(self.workload, value, event.key(), &self.names),
        };
        if let Some(step) = step {
            event.value = step.delta(event.value);
        }

        self.names.add_event(event.line, event.index);
        if let Some(time) = event.time {
            self.clock.push(time);
        }

        let process = self.process_number(&event.process);
        if let (Form::Fields, Some(process), Some(client)) = (self.form, process, event.client()) {
            self.names.set_client(process, client);
        }
        match event.completion {
            None => self.invoke(process, f, event)?,
            Some(completion) => self.complete(process, f, completion, event)?,
        }
        self.memory.add_names(&self.names);
        self.memory.set_features(self.open.feature_count());
        Ok(())
    }

    /// Removes the version of `history.jsonl` from its first record, and refuses another one.
    pub(super) fn take_version(&mut self, members: &mut Members, is_json: bool) -> Result<(), InvalidEvent> {
        let position =
            |wanted: &str| members.iter().position(|(name, _)| name.trim_start_matches(':') == wanted);
        let Some(index) = position("version").filter(|_| self.first.is_none()) else { return Ok(()) };
        self.is_own = is_json
            && index + 1 == members.len()
            && position("index") == Some(0)
            && position("node").is_some();
        // For a workload program, the file of another tool can have this field too.
        if matches!(self.form, Form::Fields) && !self.is_own {
            return Ok(());
        }
        match members.remove(index).1 {
            Data::Int(version) if version != VERSION => {
                let remark = if version > VERSION { ", which needs a newer messenger" } else { "" };
                Err(InvalidEvent::new(
                    format!("version {VERSION} of history.jsonl"),
                    format!("{version}{remark}"),
                ))
            }
            _ => Ok(()),
        }
    }

    /// Refuses a file that lacks its final phase. Without the final reads, a correct node can seem to have lost values.
    fn check_not_cut(&self, event: &Event) -> Result<(), InvalidEvent> {
        if event.f.as_deref() == Some(CUT) && self.workload.final_phase().is_some() {
            let expected = format!("the final operations of a {} test", self.workload.name());
            return Err(InvalidEvent::new(expected, "the end of a file that reached its limit"));
        }
        Ok(())
    }

    /// Checks that the event is like the first one: with or without a process, and with a number, a date or no time.
    fn check_layout(&mut self, event: &Event) -> Result<(), InvalidEvent> {
        let layout = Layout::new(event);
        let first = *self.first.get_or_insert(layout);

        let (expected, found) = if layout.time != first.time {
            (format!("time to be {}", first.time.name()), layout.time.name())
        } else if layout.has_process == first.has_process {
            return Ok(());
        } else if first.has_process {
            ("a process".to_owned(), "none")
        } else {
            ("no process".to_owned(), "one")
        };
        Err(InvalidEvent::new(format!("{expected}, as on line {}", first.line), found))
    }

    /// Returns the workload's name for the operation of an event.
    fn kind(&self, event: &Event) -> Result<&'static str, InvalidEvent> {
        if let Some(program) = properties(self.workload).program {
            let f = event.exact_f().ok_or_else(|| InvalidEvent::new("an operation with f", "one without"))?;
            return program
                .recorded_kind(f)
                .map_err(|expected| InvalidEvent::new(expected, format!("{f:?}")));
        }
        shape::kind(&self.kinds, event.f.as_deref()).ok_or_else(|| {
            let found = event.f.as_ref().map_or_else(|| "none".to_owned(), |f| format!("{f:?}"));
            InvalidEvent::new(format!("f to be {}", self.kinds.join(" or ")), found)
        })
    }

    fn process_number(&mut self, process: &Process) -> Option<usize> {
        match process {
            Process::Number(number) => Some(*number),
            Process::Named(name) => {
                usize::try_from(values::number(&Data::Text(name.clone()), &mut self.names)).ok()
            }
            Process::Unknown | Process::Nemesis => None,
        }
    }

    /// The name of a process in the file.
    fn process_name(&self, process: usize) -> String {
        self.names.value(process.try_into().unwrap_or(i64::MAX))
    }

    /// The number of the event that is being added.
    const fn current_event(&self) -> usize {
        self.names.events.len() - 1
    }

    fn invoke(&mut self, process: Option<usize>, f: &'static str, event: Event) -> Result<(), InvalidEvent> {
        self.has_invocations = true;
        if let Some(process) = process {
            self.begin_in_process(process, f, event.line)?;
        } else {
            let content = Content::new(self.workload, f, &event, self.key_check.has_keys(), &mut self.names);
            self.open.insert(self.history.len(), content);
        }
        self.push(process, f, event)
    }

    /// Checks that a process can invoke an operation, and makes the next operation of the history its open operation.
    fn begin_in_process(&mut self, process: usize, f: &str, line: u64) -> Result<(), InvalidEvent> {
        let previous = self.processes.insert(process, State::Busy { index: self.history.len(), line });

        let name = || self.process_name(process);
        let expected = match previous {
            None | Some(State::Idle { .. }) => return Ok(()),
            Some(State::Busy { index, .. }) if queues::is_part_of(f, self.history[index].operation.f) => {
                self.outer.insert(process, index);
                return Ok(());
            }
            Some(State::Crashed { .. }) if self.outer.contains_key(&process) => return Ok(()),
            Some(State::Busy { line, .. }) => {
                format!("the end of the operation that process {} invoked on line {line}", name())
            }
            Some(State::Crashed { line }) => format!(
                "no further operation of process {}, whose last operation ended as info on line {line}",
                name()
            ),
            Some(State::CompletionsOnly) => {
                format!("only completions of process {}: its first record has no invocation", name())
            }
        };
        Err(InvalidEvent::new(expected, format!("the invocation of another {f}")))
    }

    /// Adds an open operation for its first event.
    fn push(&mut self, process: Option<usize>, f: &'static str, event: Event) -> Result<(), InvalidEvent> {
        match self.form {
            Form::Registers => self.key_check.add(f, &event),
            Form::Queues => {
                let drain = process.and_then(|process| self.outer.get(&process));
                let of_drain = drain.and_then(|&index| self.queue_keys[index]);
                self.queue_keys.push(queues::field_key(&event, &mut self.names).or(of_drain));
            }
            _ => {}
        }
        let (key, operation) = shape::operation(self.workload, f, event.value, &mut self.names)?;
        self.memory.add_operation(&operation);

        let invoked = if event.completion.is_none() { Some(self.current_event()) } else { None };
        self.entries.push(Entry { line: event.line, key, invoked, completed: None });
        self.history.push(Invocation {
            process: process.unwrap_or(self.history.len()),
            node: event.node.unwrap_or(UNKNOWN_NODE),
            is_final: event.is_final,
            is_probe: event.is_probe,
            ..Invocation::new(
                operation,
                Interval { invoked: Instant::START, completed: Instant::END },
                Outcome::Info(STILL_OPEN.into()),
            )
        });
        Ok(())
    }

    fn complete(
        &mut self,
        process: Option<usize>,
        f: &'static str,
        completion: Completion,
        mut event: Event,
    ) -> Result<(), InvalidEvent> {
        let open = match process {
            Some(process) => self.end_in_process(process, f, completion, event.line)?,
            None => self.end_by_value(f, &event)?,
        };
        let reason = event.error.take();
        let (index, value) = if let Some(index) = open {
            if let Some(key) = self.queue_keys.get_mut(index)
                && let Some(own) = queues::field_key(&event, &mut self.names)
            {
                *key = key.is_none_or(|key| key == own).then_some(own);
            }
            if let (Form::Fields, Values::Independent) = (self.form, self.values) {
                fields::check_key(&event, &self.history[index].operation.value)?;
            }
            (index, event.value)
        } else {
            let value = event.value.clone();
            self.push(process, f, event)?;
            (self.history.len() - 1, value)
        };

        let completed = self.current_event();
        let entry = &mut self.entries[index];
        if entry.invoked.is_some_and(|invoked| self.clock.is_earlier(completed, invoked)) {
            return Err(InvalidEvent::new(
                "time not to be before the time of the invocation",
                "an earlier time",
            ));
        }
        entry.completed = Some(completed);

        let invocation = &mut self.history[index];
        if completion == Completion::Ok {
            let (key, result) =
                shape::result(self.workload, &invocation.operation, entry.key, value, &mut self.names)?;
            entry.key = key;
            invocation.outcome = Outcome::Ok(result);
        } else {
            let is_request = value == invocation.operation.value && entry.invoked.is_some();
            let reason = reason.or_else(|| reason_in_value(&value).filter(|_| !is_request));
            set_error(invocation, completion, reason);
        }
        self.memory.add_outcome(&invocation.outcome);
        Ok(())
    }

    /// Ends the open operation of a process and returns its index, or `None` if the file has no invocations of the process.
    fn end_in_process(
        &mut self,
        process: usize,
        f: &'static str,
        completion: Completion,
        line: u64,
    ) -> Result<Option<usize>, InvalidEvent> {
        let state = match completion {
            Completion::Info => State::Crashed { line },
            Completion::Ok | Completion::Fail => State::Idle { line },
        };
        let previous = self.processes.insert(process, state);
        if self.outer.get(&process).is_some_and(|&outer| self.history[outer].operation.f == f) {
            return Ok(self.outer.remove(&process));
        }

        match previous {
            None | Some(State::CompletionsOnly) => {
                self.processes.insert(process, State::CompletionsOnly);
                Ok(None)
            }
            Some(State::Busy { index, line }) => {
                let invoked = self.history[index].operation.f;
                if invoked == f {
                    return Ok(Some(index));
                }
                let name = self.process_name(process);
                let expected = format!("the end of {invoked}, which process {name} invoked on line {line}");
                Err(InvalidEvent::new(expected, format!("that of {f}")))
            }
            Some(State::Idle { line } | State::Crashed { line }) => {
                let name = self.process_name(process);
                let expected =
                    format!("an invocation, since the last operation of process {name} ended on line {line}");
                Err(InvalidEvent::new(expected, format!("the end of {f}")))
            }
        }
    }

    /// Ends the only open operation that can have this result, in a file without processes. Returns its index, or `None` if
    /// the file has no invocations.
    fn end_by_value(&mut self, f: &'static str, event: &Event) -> Result<Option<usize>, InvalidEvent> {
        let completion = Content::new(self.workload, f, event, self.key_check.has_keys(), &mut self.names);
        // Nil can be a value, so an equal invocation comes before those that nil would match.
        let equal = (event.completion == Some(Completion::Ok)).then(|| self.open.equal(&completion));
        let candidates =
            equal.filter(|equal| !equal.is_empty()).unwrap_or_else(|| self.open.matching(&completion));

        match candidates[..] {
            [index] => {
                self.open.remove(index);
                Ok(Some(index))
            }
            [] if !self.has_invocations => Ok(None),
            [] => Err(InvalidEvent::new("the invocation of this operation before its end", "none")),
            _ => Err(InvalidEvent::new(
                "process, to find the operation that ended",
                format!("{} open operations that it can complete", candidates.len()),
            )),
        }
    }

    /// Returns the histories. The operations are in the order of their invocations.
    pub(super) fn finish(mut self) -> Result<Recorded, ReadError> {
        self.key_check.finish()?;
        self.open = Open::default();
        let instants = self.clock.instants();
        let has_times = instants.is_some();
        let instants = if let Some(instants) = instants {
            // Texts have times, and only some have lines.
            let events = std::mem::take(&mut self.names.events);
            let line = |event: Option<usize>| NonZeroU32::new(events[event?].0.try_into().ok()?);
            for (Invocation { record, .. }, entry) in self.history.iter_mut().zip(&self.entries) {
                (record.invocation_line, record.completion_line) =
                    (line(entry.invoked), line(entry.completed));
            }
            self.names.exact_times = self.clock.exact_times(&instants);
            instants
        } else {
            sort_events(&mut self.names.events)
        };
        for (invocation, entry) in self.history.iter_mut().zip(&self.entries) {
            let invoked = entry.invoked.map_or(Instant::START, |event| instants[event]);
            let completed = entry.completed.map_or(Instant::END, |event| instants[event].max(invoked));
            invocation.interval = Interval { invoked, completed };
        }
        self.order_completions(has_times);
        self.separate_queues()?;

        let mut histories = split_by_key(self.history, &self.entries)?;
        // If several files were joined into one, the operations are not in order. An operation is large: sort only the keys.
        for (_, history) in &mut histories {
            history.sort_by_cached_key(|invocation| invocation.interval.invoked);
        }
        Ok(Recorded { histories, names: self.names, has_only_pairs: self.has_only_pairs })
    }

    /// Gives each operation the key of its queue: from its value, or else from its field `key`.
    fn separate_queues(&mut self) -> Result<(), ReadError> {
        if queues::has_keys(&self.history) {
            for (invocation, entry) in self.history.iter_mut().zip(&mut self.entries) {
                entry.key = queues::take_key(invocation, &mut self.names);
                if let Some(expected) = self.workload.misfit(&invocation.operation, invocation.answer()) {
                    let found = invocation.answer().unwrap_or(&invocation.operation.value);
                    return Err(InvalidEvent::new(expected, found).at_line(entry.line));
                }
            }
            return Ok(());
        }

        match ByField::new(&self.history, &self.queue_keys) {
            ByField::One => Ok(()),
            ByField::Several(keys) => {
                for (entry, key) in self.entries.iter_mut().zip(keys) {
                    entry.key = Some(key);
                }
                Ok(())
            }
            ByField::Unnamed(index) => Err(ReadError::malformed(
                self.entries[index].line,
                "one queue in the field key, as for other operations of the file",
                format!("none or two for this {}", self.history[index].operation.f),
            )),
        }
    }

    /// Lets each operation without an invocation begin after the previous operation of its process.
    fn order_completions(&mut self, has_times: bool) {
        let mut indices: Vec<usize> =
            (0..self.entries.len()).filter(|&index| self.entries[index].invoked.is_none()).collect();
        let Some(&first) = indices.first() else { return };
        if self.history.iter().any(|other| other.process != self.history[first].process) {
            self.names.unordered_line = Some(self.entries[first].line);
        }

        indices.sort_by_key(|&index| self.history[index].interval.completed);
        let mut last_completions = HashMap::<usize, Instant, RandomState>::default();
        let after_previous = |&index: &usize| {
            let Invocation { process, interval, .. } = &self.history[index];
            Some((index, last_completions.insert(*process, interval.completed)?))
        };
        let starts: Vec<_> = indices.iter().filter_map(after_previous).collect();

        // Where the checkers need not order ties, a pause keeps the operations of a process in order. There is none after
        // a time that processes share: the next operation would also follow those of the other processes.
        let can_share_times = has_times && self.names.unordered_line.is_some();
        let orders_ties = can_share_times && Ties::can_be_ordered(&self.history);
        let mut shared_times = Vec::new();
        if can_share_times && !orders_ties {
            shared_times = shared_completion_times(&self.history);
            // The other checkers need the process of each operation, and order them without times.
            if matches!(properties(self.workload).order, Order::Needed) {
                self.separate_indeterminate(&indices);
            }
        }
        for (index, previous) in starts {
            let has_pause = !orders_ties && shared_times.binary_search(&previous).is_err();
            let interval = &mut self.history[index].interval;
            interval.invoked = (previous + Duration::from_micros(has_pause.into())).min(interval.completed);
        }
    }

    /// Gives each of these operations that is indeterminate a process of its own. It precedes no later one of its client.
    fn separate_indeterminate(&mut self, indices: &[usize]) {
        let used: HashSet<_, RandomState> =
            self.history.iter().map(|invocation| invocation.process).collect();
        let mut unused = (0..).filter(|process| !used.contains(process));
        for &index in indices {
            let invocation = &mut self.history[index];
            if invocation.outcome.completion() == Completion::Info
                && let Some(process) = unused.next()
            {
                self.names.set_client(process, mem::replace(&mut invocation.process, process));
            }
        }
    }
}

impl Layout {
    fn new(event: &Event) -> Self {
        let time = match event.time.map(|time| time.notation) {
            None => TimeKind::Missing,
            Some(Notation::Integer | Notation::Decimal) => TimeKind::Number,
            Some(Notation::Date) => TimeKind::Date,
        };
        Self { line: event.line, has_process: event.process != Process::Unknown, time }
    }
}

impl TimeKind {
    const fn name(self) -> &'static str {
        match self {
            Self::Missing => "none",
            Self::Number => "a number",
            Self::Date => "a date",
        }
    }
}

/// Returns the times at which several processes completed an operation, in ascending order.
fn shared_completion_times(history: &[Invocation]) -> Vec<Instant> {
    let mut completions: Vec<_> = history.iter().map(|own| (own.interval.completed, own.process)).collect();
    completions.sort_unstable();
    completions.dedup();
    completions.windows(2).filter(|pair| pair[0].0 == pair[1].0).map(|pair| pair[0].0).collect()
}

/// Sets the result of an operation that ended as `fail` or `info`.
fn set_error(invocation: &mut Invocation, completion: Completion, reason: Option<Reason>) {
    let is_indefinite = completion == Completion::Info;
    let text = match reason {
        Some(Reason::Timeout) => {
            invocation.outcome = Outcome::Silence { is_indefinite };
            return;
        }
        Some(Reason::Error { text, kind }) => {
            invocation.error = kind;
            text
        }
        None => NO_REASON.into(),
    };
    invocation.outcome = if is_indefinite { Outcome::Info(text) } else { Outcome::Fail(text) };
}

/// Returns the error that the file has for an operation. An empty queue is no error.
pub(crate) fn recorded_error(invocation: &Invocation) -> Option<&str> {
    match &invocation.outcome {
        Outcome::Fail(text) | Outcome::Info(text) => {
            let is_error = invocation.error != Some(ErrorKind::QueueEmpty);
            (is_error && !matches!(&**text, NO_REASON | STILL_OPEN)).then_some(&**text)
        }
        Outcome::Silence { .. } => Some(NO_ANSWER),
        Outcome::Ok(_) => None,
    }
}

/// Returns the history of each key. With fewer than two keys, returns one history without a key.
fn split_by_key(
    operations: Vec<Invocation>,
    entries: &[Entry],
) -> Result<Vec<Keyed<Vec<Invocation>>>, ReadError> {
    let first_key = entries.iter().find_map(|entry| entry.key);
    if first_key.is_none() {
        return Ok(vec![(None, operations)]);
    }

    let mut histories = Vec::new();
    let mut indices = HashMap::<_, usize, RandomState>::default();
    for (invocation, entry) in operations.into_iter().zip(entries) {
        // A failed read does not need a key.
        let needs_key = invocation.operation.f != "read" || invocation.answer().is_some();
        if entry.key.is_none() && needs_key {
            let expected = "every value to be [key, value], as others of the file";
            return Err(ReadError::malformed(entry.line, expected, invocation.operation.to_string()));
        }

        let key = entry.key.or(first_key);
        let index = *indices.entry(key).or_insert_with(|| {
            histories.push((key, Vec::new()));
            histories.len() - 1
        });
        histories[index].1.push(invocation);
    }

    if let [(key, _)] = &mut histories[..] {
        *key = None;
    }
    Ok(histories)
}
