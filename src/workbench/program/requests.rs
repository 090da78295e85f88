//! Turns the lists of `generate` into the requests of clients.
//!
//! An operation has the type of its request as its kind, and an object with the other fields as its value.

use std::collections::{BTreeMap, VecDeque};

use fastrand::Rng;

use super::protocol::{HEADER, Program};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Operation, Outcome};
use crate::workbench::workload::placeholders::has_placeholder;
use crate::workbench::workload::{
    Client, Generator, GeneratorContext, MalformedReply, Reply, RequestBody, Step,
};

pub(super) fn node_names(settings: &Settings) -> Vec<String> {
    settings.node_numbers().map(|node| settings.node_name(node)).collect()
}

/// Gives each worker the requests of one list after another.
#[derive(Debug)]
pub(super) struct Lists {
    program: &'static Program,
    nodes: Vec<String>,
    /// The number of lists so far.
    index: u64,
    /// The number of completed operations, without probes. Those of a plan come from lists that `index` has not counted.
    completed: u64,
    /// The rest of the list of each worker.
    rests: Vec<VecDeque<Operation>>,
    /// The requests that probes repeat: the last one of each type, by whether it succeeded.
    last_requests: BTreeMap<(bool, &'static str), Operation>,
    probe_counts: Vec<usize>,
}

impl Lists {
    pub(super) fn new(program: &'static Program, settings: &Settings) -> Self {
        Self {
            program,
            nodes: node_names(settings),
            index: 0,
            completed: 0,
            rests: vec![VecDeque::new(); settings.workers],
            last_requests: BTreeMap::new(),
            probe_counts: vec![0; settings.workers],
        }
    }

    fn new_list(&mut self, seed: u32) -> VecDeque<Operation> {
        let list = self.program.generate(seed, self.index, &self.nodes);
        self.index += 1;
        list.into_iter().flatten().collect()
    }

    /// Returns the first request of an unused list. The refusal of a later request would say nothing about the node.
    fn new_probe(&mut self, cx: &mut GeneratorContext<'_>) -> Option<Operation> {
        // The operations of a plan advance neither `index` nor `cx.rng`. Skip their indices and derive
        // another seed, or the probe would repeat one of the plan's first lists.
        self.index = self.index.max(self.completed);
        let seed = Rng::with_seed(cx.rng.u64(..)).u32(..);
        self.new_list(seed).pop_front().filter(|request| !has_placeholder(request))
    }
}

impl Generator for Lists {
    fn next(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        if self.rests[worker].is_empty() {
            self.rests[worker] = self.new_list(cx.rng.u32(..));
        }
        // The list is empty only after a mistake of the program. The test then ends before it sends this.
        self.rests[worker].pop_front().unwrap_or_else(|| Operation::new("", Data::Null))
    }

    fn completed(&mut self, worker: usize, invocation: &Invocation) {
        self.completed += u64::from(!invocation.is_probe);
        let is_ok = invocation.answer().is_some();
        if invocation.was_sent() && !invocation.is_probe {
            self.last_requests.insert((is_ok, invocation.operation.f), invocation.operation.clone());
            if !is_ok {
                self.rests[worker].clear();
            }
        }
    }

    /// Repeats the last request of each type in turn, or returns a new request.
    ///
    /// A correct node can refuse every request of one type, such as those for a held lock. It can also refuse
    /// each repetition, such as a second removal, so every second round has new requests.
    fn probe(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        let has_success = self.last_requests.keys().any(|&(is_ok, _)| is_ok);
        // Failed requests are repeated only if none has succeeded.
        let repeated = self.last_requests.iter().filter(|&(&(is_ok, _), _)| is_ok == has_success);
        let earlier: Vec<_> = repeated.map(|(_, request)| request.clone()).collect();
        let count = self.probe_counts[worker];
        self.probe_counts[worker] += 1;
        let Some(round) = count.checked_div(earlier.len()) else { return self.next(worker, cx) };

        let new = if round % 2 == 1 { self.new_probe(cx) } else { None };
        new.unwrap_or_else(|| earlier[count % earlier.len()].clone())
    }
}

/// Sends the request of an operation. The result is an object with the fields of the response.
#[derive(Debug)]
pub(super) struct Caller(pub(super) &'static Program);

impl Client for Caller {
    fn begin(&mut self, operation: &Operation, request: &mut RequestBody) -> Step {
        request.call(self.0.rpc(operation.f).expect("the operation has passed this check"));
        if let Data::Map(fields) = &operation.value {
            for (name, value) in fields {
                request.field(name.as_text().unwrap_or_default(), value);
            }
        }
        Step::Call
    }

    fn reply(
        &mut self,
        _: &Operation,
        reply: Reply<'_>,
        _: &mut RequestBody,
    ) -> Result<Step, MalformedReply> {
        let mut result = reply.whole();
        if let Data::Map(fields) = &mut result {
            fields.retain(|(name, _)| !HEADER.contains(&name.as_text().unwrap_or_default()));
        }
        Ok(Step::ok(result))
    }
}

/// Formats an operation as `acquire key=1 => token=2`.
pub(crate) fn describe(invocation: &Invocation) -> String {
    let fields = |value: &Data| {
        let fields = if let Data::Map(fields) = value { &fields[..] } else { &[] };
        fields
            .iter()
            .map(|(name, value)| format!(" {}={value}", name.as_text().unwrap_or_default()))
            .collect::<Vec<_>>()
            .concat()
    };
    let result = match &invocation.outcome {
        Outcome::Ok(value) if fields(value).is_empty() => " ok".to_owned(),
        Outcome::Ok(value) => fields(value),
        Outcome::Fail(reason) => format!(" fail: {reason}"),
        Outcome::Info(reason) => format!(" info: {reason}"),
        Outcome::Silence { .. } => " no response".to_owned(),
    };
    format!("{}{} =>{result}", invocation.operation.f, fields(&invocation.operation.value))
}
