//! The traits of a workload, and the types that they exchange.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use fastrand::Rng;
use serde_json::Value as Json;

pub use super::client::{CallFailure, Client, Step};
use super::plain_client::PlainClient;
use super::properties::Properties;
use super::rpc::{RequestBody, Rpc};
use crate::time::{Duration, Instant};
use crate::workbench::checker::Verdict;
use crate::workbench::checker::question::Question;
use crate::workbench::environment::journal::Journal;
use crate::workbench::environment::nemesis::Window;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation};
use crate::workbench::text::format::{share, thousands};

/// Timeout of a request, unless the workload sets another timeout or the latency is high.
pub const PATIENCE: Duration = Duration::from_secs(5);

// The hidden methods of this trait and of `Finding` are for the built-in workloads.
/// A kind of test. See the [module](super).
pub trait Workload: fmt::Debug + Send + Sync {
    /// The workload's name, for `-w` and for folders of reports.
    fn name(&self) -> &'static str;

    /// Other names for `-w`.
    fn aliases(&self) -> &'static [&'static str] {
        &[]
    }

    /// A short description without a full stop.
    fn about(&self) -> &'static str;

    /// The properties of a workload of this crate. Callers use `workload::properties`.
    #[doc(hidden)]
    fn properties(&self) -> Properties {
        Properties::default()
    }

    /// The workload's requests and responses.
    fn rpcs(&self) -> Vec<&'static Rpc>;

    /// The kinds of the workload's operations in a history. By default, they have the names of the requests.
    fn operations(&self) -> Vec<&'static str> {
        self.rpcs().iter().map(|rpc| rpc.request).collect()
    }

    /// Creates the generator of a test.
    fn generator(&self, settings: &Settings) -> Box<dyn Generator>;

    /// Creates the client of a process. By default, an operation sends the request of the same name. Its value is the
    /// only field of the request, or an object with all fields. Its result is the first field of the reply.
    fn client(&self, _: &Settings) -> Box<dyn Client> {
        Box::new(PlainClient::new(self.rpcs()))
    }

    /// Whether operations of this kind only read. By default, this is `true` for `read`. After a timeout, such an
    /// operation counts as failed, and its process continues.
    fn is_idempotent(&self, f: &str) -> bool {
        f == "read"
    }

    /// Whether each operation of this kind writes a unique value. Then messages show where the value went.
    fn writes_once(&self, f: &str) -> bool {
        let _ = f;
        false
    }

    /// Whether operations of this kind affect the verdict: at least one has to succeed, and `--availability` includes them.
    fn counts(&self, f: &str) -> bool {
        let _ = f;
        true
    }

    /// Whether correct nodes can be unavailable at first, for example without a leader.
    fn may_need_a_leader(&self) -> bool {
        false
    }

    /// Timeout of a request: at least ten times the mean latency, because a node may first send requests to other nodes.
    fn patience(&self, settings: &Settings) -> Duration {
        settings.latency.times(10).max(PATIENCE)
    }

    /// Writes the setup request. Each node gets it after `init`, also after a restart. Most workloads have none.
    fn setup(&self, settings: &Settings, request: &mut RequestBody) {
        let _ = (settings, request);
    }

    /// Maximum time of the final phase; `None` if the workload has no final phase. Open operations can end later.
    fn final_phase(&self) -> Option<Duration> {
        None
    }

    /// Settings of this workload, for the report.
    fn facts(&self, _: &Settings) -> Vec<Fact> {
        Vec::new()
    }

    /// Converts a record of a Jepsen history to the value of an operation. `more` has the other members of the record.
    fn import(&self, f: &str, value: Data, more: &[(Box<str>, Data)]) -> Data {
        let _ = (f, more);
        value
    }

    /// Describes a kind of operation that Jepsen's version of this workload has, and this one lacks.
    #[doc(hidden)]
    fn foreign_operation(&self, f: &str) -> Option<Foreign> {
        let _ = f;
        None
    }

    /// Converts a value for a Jepsen history. Returns the value and the other members of the record.
    fn export(&self, f: &str, value: &Data) -> (Data, Vec<(&'static str, Data)>) {
        let _ = f;
        (value.clone(), Vec::new())
    }

    /// Checks the value of an operation in an imported history, or its `result`. Returns what was expected if the
    /// value is invalid.
    fn misfit(&self, operation: &Operation, result: Option<&Data>) -> Option<&'static str> {
        let _ = (operation, result);
        None
    }

    /// Deviations from the protocol that do not make a test invalid, as sentences for the report.
    fn notes(&self, _: &[Invocation]) -> Vec<String> {
        Vec::new()
    }

    /// Checks a history, whose operations are in the order of their invocations.
    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding>;

    /// Like [`check`](Self::check), with the names that the texts of the finding use for clients, values and times. Tests
    /// call this method. By default, it ignores the names.
    fn check_with_names(
        &self,
        history: &[Invocation],
        settings: &Settings,
        names: &Arc<Names>,
    ) -> Box<dyn Finding> {
        let _ = names;
        self.check(history, settings)
    }

    /// Checks a test, of which more is known than its history.
    #[doc(hidden)]
    #[expect(private_interfaces, reason = "only workloads of this crate implement the method")]
    fn check_test(&self, test: &CompletedTest<'_>) -> Box<dyn Finding> {
        self.check_with_names(test.history, test.settings, test.names)
    }
}

/// What `check` does with an operation that a workload lacks. The type is not exported.
#[derive(Clone, Copy, Debug)]
pub enum Foreign {
    /// The operation has no effect on the verdict.
    Ignored,
    /// The history cannot be checked. The text says what was expected, and why.
    Refused(&'static str),
}

/// The records of a test that has ended.
pub(crate) struct CompletedTest<'a> {
    pub(crate) history: &'a [Invocation],
    pub(crate) settings: &'a Settings,
    pub(crate) names: &'a Arc<Names>,
    pub(crate) journal: &'a Journal,
    pub(crate) faults: &'a [Window],
    /// The client number of each process.
    pub(crate) clients: &'a BTreeMap<usize, usize>,
}

/// Generates operations. The same calls must return the same operations: all random numbers come from the context.
pub trait Generator: fmt::Debug {
    /// The next operation of a worker.
    fn next(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> Operation;

    /// Handles the end of a worker's operation.
    fn completed(&mut self, worker: usize, invocation: &Invocation) {
        let _ = (worker, invocation);
    }

    /// The next step of a worker in the final phase.
    fn final_step(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> FinalStep {
        let _ = (worker, cx);
        FinalStep::Done
    }

    /// An operation that checks at the end of the test whether a node responds. It should only read.
    fn probe(&mut self, worker: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        self.next(worker, cx)
    }
}

/// Input of a generator.
#[derive(Debug)]
#[non_exhaustive]
pub struct GeneratorContext<'a> {
    /// Random numbers, which depend only on the seed.
    pub rng: &'a mut Rng,
    /// The present time.
    pub now: Instant,
    /// The process of the worker.
    pub process: usize,
}

/// A step of a worker in the final phase.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum FinalStep {
    /// Run this operation.
    Do(Operation),
    /// Call the generator again after this time.
    Wait(Duration),
    /// The worker has finished.
    Done,
}

/// The result of a workload's checker.
pub trait Finding: fmt::Debug {
    /// The verdict.
    fn verdict(&self) -> Verdict;

    /// Explanations, the most severe first.
    fn explain(&self) -> Vec<String>;

    /// Like [`explain`](Self::explain), but no sentence says that Maelstrom would pass the test.
    #[doc(hidden)]
    fn explain_without_maelstrom(&self) -> Vec<String> {
        self.explain()
    }

    /// The explanation that lists anomalies which the requested models allow.
    #[doc(hidden)]
    fn allowed_anomalies(&self) -> Option<String> {
        None
    }

    /// Why the verdict is unknown, if it is.
    #[doc(hidden)]
    fn unknown_cause(&self) -> UnknownCause {
        UnknownCause::Undecided
    }

    /// Names of the anomalies, the most severe first.
    fn anomalies(&self) -> Vec<String> {
        Vec::new()
    }

    /// The name of the anomaly of the first sentence.
    fn first_anomaly(&self) -> Option<String> {
        self.anomalies().into_iter().next()
    }

    /// Names and counts the anomaly of the first sentence. The verdict must be invalid.
    #[doc(hidden)]
    fn headline(&self) -> Option<Headline> {
        None
    }

    /// The indices of the operations that together are the anomaly of the first sentence.
    fn first_witnesses(&self, history: &[Invocation]) -> Vec<usize> {
        self.offending(history).into_iter().take(1).collect()
    }

    /// The weakest consistency models that are violated. Jepsen calls them `not`.
    fn refuted(&self) -> Vec<String> {
        Vec::new()
    }

    /// Indices of the wrong operations in the history, the most severe first. The report shows them first.
    fn offending(&self, _: &[Invocation]) -> Vec<usize> {
        Vec::new()
    }

    /// Indices of operations that can have caused the first anomaly, the most likely first. They need not be wrong.
    #[doc(hidden)]
    fn suspects(&self) -> Vec<usize> {
        Vec::new()
    }

    /// Indices of wrong operations that the page marks, although the explanations need not name them.
    #[doc(hidden)]
    fn further_offending(&self, _: &[Invocation]) -> Vec<usize> {
        Vec::new()
    }

    /// Questions about causes that the journal can answer, the most severe first.
    fn questions(&self, _: &[Invocation]) -> Vec<Question> {
        Vec::new()
    }

    /// Whether all anomalies are missing values. If so, the reason can be that the nodes sent each other no messages.
    fn is_mere_lack(&self) -> bool {
        false
    }

    /// Removes the anomalies that the final phase of an interrupted test could have disproved.
    ///
    /// Returns `false` if it is unknown which these are. The verdict must not be valid.
    #[doc(hidden)]
    fn keep_certain_anomalies(&mut self) -> bool {
        false
    }

    /// Counts and other results, for `json` and `facts`.
    fn details(&self) -> Vec<Detail> {
        Vec::new()
    }

    /// The `details` for `results.json`.
    fn json(&self) -> Json {
        Json::Object(self.details().into_iter().map(|detail| (detail.key.to_owned(), detail.value)).collect())
    }

    /// The `details` for the report page.
    fn facts(&self) -> Vec<Fact> {
        let details = self.details();
        let shown = details.iter().filter(|detail| !detail.label.is_empty());
        shown.map(|detail| (detail.label, page_text(&detail.value))).collect()
    }

    /// Further lines for the summary on the terminal.
    fn summary(&self) -> Vec<String> {
        Vec::new()
    }

    /// Pictures for the report.
    fn pictures(&self, _: &[Invocation]) -> Vec<Picture> {
        Vec::new()
    }
}

/// The most severe anomaly of a history. The type is not exported, so only checkers of this crate return it.
#[derive(Clone, Debug)]
pub struct Headline {
    /// The name of the anomaly in `docs/verdicts.md`.
    pub(crate) name: &'static str,
    /// What is wrong, and how often.
    pub(crate) sentence: String,
    /// The last words of the sentence, if the first example can have them as its label. A short summary then omits that.
    pub(crate) repeated: Option<String>,
    /// Sentences that prove the first example.
    pub(crate) proof: Vec<String>,
    /// The key of that example, if a response can have many keys.
    pub(crate) key: Option<Box<str>>,
}

impl Headline {
    pub(super) const fn new(name: &'static str, sentence: String) -> Self {
        Self { name, sentence, repeated: None, proof: Vec::new(), key: None }
    }

    /// Creates a headline such as `2 of 5 final reads are wrong`. `verbs` has the singular and the plural.
    pub(super) fn share(
        name: &'static str,
        count: usize,
        total: usize,
        noun: &str,
        verbs: [&str; 2],
    ) -> Self {
        let verb = verbs[usize::from(count != 1)];
        Self::new(name, format!("{} {verb}", share(count, total, noun)))
    }

    pub(super) fn nonlinearizable(count: usize, total: usize, noun: &str) -> Self {
        let verbs = ["is not linearizable", "are not linearizable"];
        Self {
            repeated: Some("not linearizable".to_owned()),
            ..Self::share("nonlinearizable", count, total, noun, verbs)
        }
    }
}

/// Why the verdict of a checker is unknown. The type is not exported, so only checkers of this crate return it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnknownCause {
    /// The history has no results that could be wrong.
    NothingToCheck,
    /// Results may be wrong: for example, a search reached its limit.
    Undecided,
}

impl UnknownCause {
    pub(super) const fn undecided_if(may_be_wrong: bool) -> Self {
        if may_be_wrong { Self::Undecided } else { Self::NothingToCheck }
    }
}

/// A name and a value for the report page.
pub type Fact = (&'static str, String);

/// A result of a checker, for `results.json` and the page.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Detail {
    /// The result's name in `results.json`.
    pub key: &'static str,
    /// The result's name on the page. Empty if the page leaves out the result.
    ///
    /// The page has a table that counts the operations. A checker also gets the probes, so its count can be higher.
    pub label: &'static str,
    /// The value.
    pub value: Json,
}

impl Detail {
    /// A result with its names in `results.json` and on the page.
    pub fn new(key: &'static str, label: &'static str, value: impl Into<Json>) -> Self {
        Self { key, label, value: value.into() }
    }
}

/// Formats a value for the page: `1,234`, `a, b`, `–` for null.
fn page_text(value: &Json) -> String {
    match value {
        Json::Null => "–".to_owned(),
        Json::String(text) => text.clone(),
        Json::Array(items) => page_list(&items.iter().map(page_text).collect::<Vec<_>>()),
        Json::Object(members) => {
            let members = members.iter().map(|(name, value)| format!("{name}: {}", page_text(value)));
            page_list(&members.collect::<Vec<_>>())
        }
        other => match other.as_u64().map(usize::try_from) {
            Some(Ok(count)) => thousands(count),
            _ => other.to_string(),
        },
    }
}

/// Joins the first items of a list for the page, and counts the others.
fn page_list(items: &[String]) -> String {
    const SHOWN: usize = 40;
    match items.len() {
        0 => "none".to_owned(),
        1..=SHOWN => items.join(", "),
        count => format!("{}, and {} more", items[..SHOWN].join(", "), count - SHOWN),
    }
}

/// A picture for the page. It is also written to its own file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Picture {
    /// Name of the file.
    pub file: String,
    /// Text below the picture.
    pub caption: String,
    /// The picture, as an `svg` element.
    pub svg: String,
}
