//! The calls `generate` and `step`, and the checks of their results.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock};

use serde_json::json;
use serde_json::value::RawValue;

use super::process::{Pool, SHOWN_MAX, lock};
use crate::json::parser::Parser;
use crate::json::text::beginning;
use crate::time::Instant;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation};
use crate::workbench::interrupt;
use crate::workbench::workload::Rpc;
use crate::workbench::workload::mistake::Mistake;

/// The first calls of each type that run twice. One call of `generate` can give the same result by chance.
const REPEATED_GENERATE: usize = 8;
const REPEATED_STEP: usize = 1;

const IMPURE: &str = "the same call had two results; a result has to depend only on its call, with random numbers from its seed";

/// Maximum types of requests, and maximum bytes of each.
pub(super) const TYPES_MAX: usize = 100;
const TYPE_MAX: usize = 64;

/// The fields of a body that belong to Maelstrom's protocol.
pub(super) const HEADER: [&str; 3] = ["type", "msg_id", "in_reply_to"];

/// The possible next states as JSON, or why the response is wrong.
pub(super) type StepResult = Result<Vec<Box<str>>, Box<str>>;

/// The fields of a result. A state stays text, because the order of its fields and all its digits can matter.
type Fields<'a> = BTreeMap<String, &'a RawValue>;

#[derive(Debug, Default)]
pub(super) struct Program {
    /// The name of its file, which identifies it in plans and reports.
    pub(super) name: String,
    /// `None` if only a plan has named the program, which then never runs.
    pub(super) path: Option<PathBuf>,
    pub(super) pool: OnceLock<Pool>,
    /// The types of its requests so far.
    pub(super) rpcs: Mutex<Vec<&'static Rpc>>,
    /// Its first mistake.
    pub(super) mistake: OnceLock<Mistake>,
    /// Whether a signal has ended a call. Quick calls go on, so an interrupted test still gets its check.
    is_interrupted: AtomicBool,
    generate_calls: AtomicUsize,
    pub(super) step_calls: AtomicUsize,
}

impl Program {
    pub(super) fn new(name: String, path: Option<PathBuf>) -> Self {
        Self { name, path, ..Self::default() }
    }

    /// Whether calls return `None`, after a mistake or an interrupted call.
    pub(super) fn has_ended(&self) -> bool {
        self.mistake.get().is_some() || self.is_interrupted.load(Ordering::Relaxed)
    }

    /// Returns at least one request. Like each call, it returns `None` after a mistake of the program.
    pub(super) fn generate(&self, seed: u32, index: u64, nodes: &[String]) -> Option<Vec<Operation>> {
        let call = format!(r#"{{"type":"generate","seed":{seed},"index":{index},"nodes":{}}}"#, json!(nodes));
        let is_repeated = self.generate_calls.fetch_add(1, Ordering::Relaxed) < REPEATED_GENERATE;
        self.call(&call, is_repeated, |fields| {
            let mut parser = Parser::new();
            let list =
                fields.get("requests").and_then(|list| parser.value(list.get().as_bytes()).ok()?.as_array());
            let requests = list.ok_or(r#"expected a result with a list "requests""#)?;
            let operations =
                requests.map(|request| self.read_request(request.into())).collect::<Result<Vec<_>, _>>()?;
            if operations.is_empty() {
                return Err("the list of requests is empty: expected at least one".to_owned());
            }
            Ok(operations)
        })
    }

    fn read_request(&self, mut request: Data) -> Result<Operation, String> {
        let kind = request
            .get("type")
            .and_then(Data::as_text)
            .ok_or(r#"a request has no string "type""#)?
            .to_owned();
        if let Data::Map(fields) = &mut request {
            fields.retain(|(name, _)| name.as_text() != Some("type"));
        }
        self.check_request(&kind, request)
    }

    /// Checks a request of the program or of a plan.
    pub(super) fn check_request(&self, kind: &str, fields: Data) -> Result<Operation, String> {
        let fields = match fields {
            Data::Null => Data::Map(Vec::new()),
            Data::Map(_) => fields,
            _ => return Err("expected an object with the fields of the request".to_owned()),
        };
        if let Some(name) = HEADER.iter().find(|name| fields.get(name).is_some()) {
            return Err(format!("a request has the field {name}, which its client sets"));
        }
        Ok(Operation::new(self.rpc(kind)?.request, fields))
    }

    pub(super) fn rpc(&self, kind: &str) -> Result<&'static Rpc, String> {
        if kind == "init" {
            return Err("a request has the type init, which only the test sends".to_owned());
        }
        if !(1..=TYPE_MAX).contains(&kind.len())
            || !kind.chars().all(|c| c.is_alphanumeric() || "_-.".contains(c))
        {
            return Err(format!(
                "a request has an invalid type: expected 1 to {TYPE_MAX} letters, digits, _, - and ."
            ));
        }
        self.any_rpc(kind)
            .ok_or_else(|| format!("the requests have too many types: the maximum is {TYPES_MAX}"))
    }

    /// Like [`rpc`](Self::rpc), for a type of any spelling. Returns `None` if there are too many types.
    pub(super) fn any_rpc(&self, kind: &str) -> Option<&'static Rpc> {
        let mut rpcs = lock(&self.rpcs);
        if let Some(&known) = rpcs.iter().find(|known| known.request == kind) {
            return Some(known);
        }
        if rpcs.len() == TYPES_MAX {
            return None;
        }
        let rpc =
            &*Box::leak(Box::new(Rpc::with_any_fields(kind.to_owned().leak(), format!("{kind}_ok").leak())));
        rpcs.push(rpc);
        Some(rpc)
    }

    pub(super) fn step(&self, call: &str) -> Option<StepResult> {
        self.call(call, self.step_calls.fetch_add(1, Ordering::Relaxed) < REPEATED_STEP, read_step)
    }

    /// Runs a step again, and returns `None` if its result has changed.
    pub(super) fn confirm(&self, call: &str, first: &StepResult) -> Option<()> {
        let text = |result: &StepResult| match result {
            Ok(states) if states.len() == 1 => format!(r#"{{"state": {}}}"#, states[0]),
            Ok(states) => format!(r#"{{"states": [{}]}}"#, states.join(", ")),
            Err(reason) => json!({"wrong": reason}).to_string(),
        };
        let second = self.call(call, false, read_step)?;
        if second == *first { Some(()) } else { self.fail_as_impure(call, [&text(first), &text(&second)]) }
    }

    fn call<T>(
        &self,
        call: &str,
        is_repeated: bool,
        read: impl Fn(&Fields<'_>) -> Result<T, String>,
    ) -> Option<T> {
        let exchange = || {
            let pool = self.pool.get().expect("a command starts its program before its tests");
            let result =
                pool.call(call).map_or_else(|(problem, lines)| self.fail(&problem, call, lines), Some)?;
            let fields = serde_json::from_str(&result).map_err(|_| {
                "its result is not JSON: expected one object on one line; log to stderr".to_owned()
            });
            match fields.and_then(|fields| read(&fields)) {
                Ok(value) => Some((value, result)),
                Err(problem) => self.fail(&problem, call, [labelled("result", &result)]),
            }
        };
        if self.has_ended() {
            return None;
        }
        let (value, first) = exchange()?;
        if is_repeated
            && let (_, second) = exchange()?
            && second != first
        {
            return self.fail_as_impure(call, [&first, &second]);
        }
        Some(value)
    }

    fn fail_as_impure<T>(&self, call: &str, [first, second]: [&str; 2]) -> Option<T> {
        self.fail(IMPURE, call, [labelled("first result", first), labelled("second result", second)])
    }

    fn fail<T>(&self, problem: &str, call: &str, evidence: impl IntoIterator<Item = String>) -> Option<T> {
        // A signal ends a slow call, and can also have reached the program.
        if interrupt::signal().is_some() {
            self.is_interrupted.store(true, Ordering::Relaxed);
            return None;
        }
        self.mistake.get_or_init(|| Mistake {
            problem: format!("workload program {}: {problem}", self.name),
            evidence: [labelled("call", call)].into_iter().chain(evidence).collect(),
        });
        None
    }
}

fn labelled(label: &str, text: &str) -> String {
    format!("{label}: {}", beginning(text, SHOWN_MAX))
}

fn read_step(fields: &Fields<'_>) -> Result<StepResult, String> {
    let wrong =
        fields.get("wrong").map_or(Ok(None), |wrong| serde_json::from_str::<Option<Box<str>>>(wrong.get()));
    let (state, states) = (fields.get("state"), fields.get("states"));
    let listed = states.and_then(|states| serde_json::from_str::<Vec<&RawValue>>(states.get()).ok());
    let has_no_state = state.is_none_or(|state| state.get() == "null");
    // A struct writes all its fields. An unused `wrong` or `states` is empty or null, but an unused `state` can be anything.
    match (wrong, state, listed.as_deref()) {
        (Ok(Some(reason)), ..) if !reason.is_empty() || state.or(states).is_none() => Ok(Err(reason)),
        (Ok(_), _, Some(listed @ [_, ..])) => Ok(Ok(listed.iter().map(|state| state.get().into()).collect())),
        (Ok(_), _, Some([])) if has_no_state => {
            Err(r#"the list "states" is empty: expected a state, or "wrong" with a reason"#.to_owned())
        }
        (Ok(_), _, None) if has_no_state && states.is_some_and(|states| states.get() != "null") => {
            Err(r#"expected a list in "states""#.to_owned())
        }
        (Ok(_), Some(state), _) => Ok(Ok(vec![state.get().into()])),
        _ => {
            Err(r#"expected a result with a value "state", a list "states", or a string "wrong""#.to_owned())
        }
    }
}

/// Returns the call that judges an operation in a state.
pub(super) fn step_call(invocation: &Invocation, state: &str, names: &Names) -> String {
    let Invocation { process, operation, interval, .. } = invocation;
    let body = |kind: &str, value: &Data| {
        let fields = if let Data::Map(fields) = value { &fields[..] } else { &[] };
        // A recorded value can have a field `type` of its own.
        let others = fields.iter().filter(|(name, _)| name.as_text() != Some("type")).cloned();
        Data::Map([("type".into(), kind.into())].into_iter().chain(others).collect())
    };
    let request = body(operation.f, &operation.value);
    let response =
        invocation.answer().map_or(Data::Null, |value| body(&format!("{}_ok", operation.f), value));
    let seconds = |at: Instant| (at - Instant::START).as_secs_f64();
    let (start, end) =
        (seconds(interval.invoked), json!(invocation.answer().map(|_| seconds(interval.completed))));
    let client = json!(names.client(*process));
    // The state is last, because an error shows only the start of a long call.
    format!(
        r#"{{"type":"step","request":{request},"response":{response},"client":{client},"start":{start},"end":{end},"state":{state}}}"#
    )
}
