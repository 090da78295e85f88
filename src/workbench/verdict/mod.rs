//! The verdict of a test, and its reasons.

mod explain;
#[doc(hidden)]
pub mod why;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use self::why::Why;
use crate::time::{Duration, Instant};
use crate::wire::error::ErrorCode;
use crate::workbench::checker::stats::{self, Excuse};
use crate::workbench::checker::{Interval, Verdict};
use crate::workbench::environment::fault::Fault;
use crate::workbench::environment::journal::{Address, Traffic};
use crate::workbench::environment::nemesis::Window;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::{Invocation, Names, Outcome};
use crate::workbench::workload::{Finding, Workload, reason_prefix};
use crate::workbench::world::{Failure, UnexpectedReplies, World};

/// The results of a test: its [verdict](Self::verdict), the [reasons](Self::explain), and counts.
#[derive(Debug)]
#[non_exhaustive]
pub struct Results {
    /// The verdict.
    pub verdict: Verdict,
    /// The failure that ended the test early, if there was one.
    pub failure: Option<Failure>,
    /// Violations of the protocol, the first of each kind.
    pub breaches: Vec<Failure>,
    /// The result of the workload's checker.
    pub finding: Box<dyn Finding>,
    /// Causes of wrong results, as far as the journal proves them.
    pub why: Vec<Why>,
    /// Deviations from the protocol that do not make the test invalid.
    pub notes: Vec<String>,
    /// Nodes that stopped responding.
    pub silent: Vec<SilentNode>,
    /// Counts of operations by kind.
    pub stats: stats::Stats,
    /// Operations per second, without the final phase.
    pub operations_per_second: f64,
    /// Messages from and to clients.
    pub clients: Traffic,
    /// Messages between nodes and services.
    pub servers: Traffic,
    /// Messages between nodes and services per operation.
    pub messages_per_operation: f64,
    /// Nodes whose final operations all failed, each with the kind of these operations.
    pub unread: Vec<(usize, &'static str)>,
    /// Kinds of operations that always failed with error 10 (not supported).
    pub unsupported: Vec<&'static str>,
    /// Nodes that got no request, and whether there were fewer clients than nodes.
    pub unasked: (Vec<usize>, bool),
    /// Whether nodes that should agree in the end never sent each other a message.
    pub is_isolated: bool,
    /// Responses that arrived after the timeout of their client.
    pub late_answers: UnexpectedReplies,
    /// Responses to requests that already had a response.
    pub repeated_answers: UnexpectedReplies,
    /// Responses without a request.
    pub stray_answers: UnexpectedReplies,
    /// Messages whose `src` is not the node that sent them.
    pub borrowed_names: UnexpectedReplies,
    /// The first node that sent itself a message with the `src` of a client, and that client.
    pub swapped: Option<(usize, Address)>,
    /// Whether nodes were paused, which makes responses late.
    pub was_paused: bool,
    /// The limit that ended the operations early, and when.
    pub cut_short: Option<(String, Instant)>,
    /// Nodes that polled without waiting in virtual time, and when each node was first seen to do this.
    pub polling: BTreeMap<usize, Instant>,
    pub(crate) names: Arc<Names>,
    is_test: bool,
}

/// A node that stopped responding, and did not respond at the end of the test either.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SilentNode {
    /// The number of the node.
    pub node: usize,
    /// When the first request without a response was sent.
    pub since: Instant,
    /// Number of requests without a response since then.
    pub asked: usize,
}

/// The results of checking a history without its messages.
#[derive(Debug)]
#[non_exhaustive]
pub struct Judgement {
    /// The verdict.
    pub verdict: Verdict,
    /// The result of the workload's checker.
    pub finding: Box<dyn Finding>,
    /// Counts of operations by kind. The verdict does not depend on whether enough of them succeeded.
    pub stats: stats::Stats,
    /// Deviations from the protocol that do not make the history invalid.
    pub notes: Vec<String>,
    /// The workload's name.
    pub workload: &'static str,
    settings: Settings,
    names: Arc<Names>,
}

impl Judgement {
    /// Checks a history. `faults` are the faults of the test, or `None` if they are unknown.
    pub fn of(
        history: &[Invocation],
        workload: &dyn Workload,
        settings: &Settings,
        faults: Option<&[Window]>,
    ) -> Self {
        Self::with_names(history, workload, settings, faults, Arc::default())
    }

    /// Checks a history as [`of`](Self::of) does. The explanations use these names.
    pub(crate) fn with_names(
        history: &[Invocation],
        workload: &dyn Workload,
        settings: &Settings,
        faults: Option<&[Window]>,
        names: Arc<Names>,
    ) -> Self {
        let finding = workload.check_with_names(history, settings, &names);
        let recovery = settings.stretched(RECOVERY);
        let began = history.first().map_or(Instant::START, |first| first.interval.invoked);
        let elected = if workload.may_need_a_leader() { began + recovery } else { began };
        let counted = || history.iter().filter(|of| !of.is_probe && workload.counts(of.operation.f));
        let mut operations: Vec<_> = counted()
            .map(|invocation| stats::CountedOperation {
                kind: invocation.operation.f,
                interval: invocation.interval,
                completion: invocation.outcome.completion(),
                excuse: None,
                is_final: invocation.is_final,
            })
            .collect();
        let mut stats = stats::check(&operations, settings.availability);
        // If no operation of a kind succeeded, a fault may be the reason.
        if !stats.without_success.is_empty() {
            for (operation, invocation) in operations.iter_mut().zip(counted()) {
                if stats.without_success.contains_key(operation.kind) {
                    operation.excuse = excuse(invocation, elected, faults, recovery);
                }
            }
            stats = stats::check(&operations, settings.availability);
        }
        let notes = workload.notes(history);
        Self {
            verdict: finding.verdict(),
            finding,
            stats,
            notes,
            workload: workload.name(),
            settings: settings.clone(),
            names,
        }
    }

    /// Checks the history again if the explanations lack the names of its file.
    pub(crate) fn renamed(self, history: &[Invocation], workload: &dyn Workload, names: &Names) -> Self {
        if names.is_empty() || !self.names.is_empty() {
            return self;
        }
        let names = Arc::new(names.clone());
        Self { finding: workload.check_with_names(history, &self.settings, &names), names, ..self }
    }

    /// The reasons for the verdict, the most important first.
    pub fn explain(&self) -> Vec<String> {
        let mut sentences = self.finding.explain();
        sentences.extend(self.notes.iter().cloned());
        sentences
    }

    /// The results as JSON.
    pub fn json(&self) -> serde_json::Value {
        let valid = match self.verdict {
            Verdict::Valid => serde_json::Value::Bool(true),
            Verdict::Invalid => serde_json::Value::Bool(false),
            Verdict::Unknown => "unknown".into(),
        };
        let mut details = self.finding.json();
        self.names.restore(&mut details);
        serde_json::json!({
            "valid": valid,
            "workload": self.workload,
            "anomalies": self.finding.anomalies(),
            "not": self.finding.refuted(),
            "explanations": self.explain(),
            "details": details,
        })
    }
}

/// Time after the start, and after a fault, when operations can fail on a correct node, because it elects a leader or waits
/// for a timeout. A high latency extends it.
const RECOVERY: Duration = Duration::from_secs(5);

/// Returns the reason why an operation can fail on a correct node, if there is a reason. Until `elected`, the reason can be the
/// election of a leader. If the faults are unknown, every failure can have a fault as its reason.
fn excuse(
    invocation: &Invocation,
    elected: Instant,
    faults: Option<&[Window]>,
    recovery: Duration,
) -> Option<Excuse> {
    const OF_STATE: [ErrorCode; 5] = [
        ErrorCode::ABORT,
        ErrorCode::KEY_DOES_NOT_EXIST,
        ErrorCode::KEY_ALREADY_EXISTS,
        ErrorCode::PRECONDITION_FAILED,
        ErrorCode::TXN_CONFLICT,
    ];
    const WITHOUT: [ErrorCode; 3] =
        [ErrorCode::NODE_NOT_FOUND, ErrorCode::NOT_SUPPORTED, ErrorCode::MALFORMED_REQUEST];
    let is_one_of = |codes: &[ErrorCode], reason: &str| {
        codes.iter().any(|&code| reason.starts_with(&reason_prefix(code)))
    };
    let has_crashed = match &invocation.outcome {
        Outcome::Ok(_) => return None,
        Outcome::Fail(reason) | Outcome::Info(reason) if is_one_of(&OF_STATE, reason) => {
            return Some(Excuse::State);
        }
        Outcome::Fail(reason) if is_one_of(&WITHOUT, reason) => return None,
        Outcome::Fail(reason) | Outcome::Info(reason) => is_one_of(&[ErrorCode::CRASH], reason),
        Outcome::Silence { .. } => false,
    };
    let Interval { invoked, completed } = invocation.interval;
    let is_disturbed_by = |window: &Window| {
        // A correct node responds in spite of duplicates and late messages.
        !matches!(window.fault, Fault::Duplicate | Fault::Reorder)
            && window.from <= completed
            && window.to.is_none_or(|ended| invoked < ended + recovery)
    };
    let is_excused =
        (invoked < elected && !has_crashed) || faults.is_none_or(|faults| faults.iter().any(is_disturbed_by));
    is_excused.then_some(Excuse::Faults)
}

impl Results {
    /// Checks a completed test.
    pub fn of(world: &World) -> Self {
        let faults = Some(world.faults());
        let names = Arc::new(Names::of_clients(world.clients().clone()));
        Self::with(
            world,
            Judgement::with_names(world.history(), world.workload(), world.settings(), faults, names),
        )
    }

    /// The results of a test or a recorded history. `judgement` is the result of checking its history.
    #[allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
    pub(crate) fn with(world: &World, judgement: Judgement) -> Self {
        let history = world.history();
        let (workload, settings) = (world.workload(), world.settings());
        let Judgement { finding, stats, mut notes, names, .. } = judgement;
        let failure = world.failure().cloned();
        let silent: Vec<_> =
            world.silent_nodes().iter().filter_map(|&node| SilentNode::of(node, history)).collect();
        // A recorded history can lack some nodes.
        let nodes = if world.is_recorded() { 0..0 } else { settings.node_numbers() };
        let is_asked = |node: &usize| history.iter().any(|invocation| invocation.node == *node);
        let (asked, unasked): (Vec<usize>, Vec<usize>) = nodes.partition(is_asked);
        let read = asked.into_iter().filter(|_| workload.final_phase().is_some());
        let unread: Vec<_> = read.filter_map(|node| Some((node, unread(node, history)?))).collect();
        let breaches = world.breaches().to_vec();
        let doubt = if unread.is_empty() { Verdict::Valid } else { Verdict::Unknown };
        let verdict = match &failure {
            _ if !(silent.is_empty() && breaches.is_empty()) => Verdict::Invalid,
            Some(failure) => failure.verdict,
            None => {
                let of_stats = if world.is_recorded() { Verdict::Valid } else { stats.verdict };
                finding.verdict().max(of_stats).max(doubt)
            }
        };
        let journal = world.journal();
        let messages_per_operation = journal.servers.sent as f64 / history.len().max(1) as f64;
        let is_wrong = verdict == Verdict::Invalid && failure.is_none();
        let why = if is_wrong {
            let silent: Vec<_> = silent.iter().map(|silent| (silent.node, silent.since)).collect();
            why::answer(world, &silent, &finding.questions(history))
        } else {
            Vec::new()
        };
        notes.extend(world.left_out());
        notes.extend(world.slow_nodes().iter().map(|node| {
            format!("n{node} did not respond at the end, but it lacked processor time: try fewer nodes")
        }));
        Self {
            verdict,
            failure,
            breaches,
            finding,
            notes,
            why,
            silent,
            stats,
            operations_per_second: operations_per_second(world),
            clients: journal.clients,
            servers: journal.servers,
            messages_per_operation,
            unread,
            unsupported: unsupported(history),
            unasked: (unasked, settings.workers < settings.nodes),
            is_isolated: workload.final_phase().is_some()
                && settings.nodes > 1
                && journal.servers.sent == 0
                && !world.is_recorded(),
            late_answers: world.late_answers().clone(),
            repeated_answers: world.repeated_answers().clone(),
            stray_answers: world.stray_answers().clone(),
            borrowed_names: world.borrowed_names().clone(),
            swapped: world.swapped(),
            was_paused: world.faults().iter().any(|window| window.fault == Fault::Pause),
            cut_short: world.cut_short().map(|(bound, at)| (bound.to_owned(), at)),
            polling: world.polling().clone(),
            names,
            is_test: !world.is_recorded(),
        }
    }

    /// Returns the places of the wrong operations in the history, the most important first. They are requests that an
    /// unresponsive node did not answer, and operations that the checker found.
    pub fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        let unanswered = |silent: &SilentNode| {
            history.iter().position(|of| (of.node, of.interval.invoked) == (silent.node, silent.since))
        };
        let mut offending: Vec<usize> = self.silent.iter().filter_map(unanswered).collect();
        offending.extend(self.finding.offending(history));
        let mut known = BTreeSet::new();
        offending.retain(|place| known.insert(*place));
        offending
    }
}

#[allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
fn operations_per_second(world: &World) -> f64 {
    let operations = world.history().iter().filter(|invocation| !invocation.is_final).count();
    let micros = world.run_time().as_micros();
    if micros > 0 { operations as f64 * 1e6 / micros as f64 } else { 0.0 }
}

/// The kinds of operations that always failed with error 10.
fn unsupported(history: &[Invocation]) -> Vec<&'static str> {
    let prefix = reason_prefix(ErrorCode::NOT_SUPPORTED);
    let is_refused =
        |of: &Invocation| matches!(&of.outcome, Outcome::Fail(reason) if reason.starts_with(&prefix));
    let kinds: BTreeSet<_> = history.iter().filter(|of| is_refused(of)).map(|of| of.operation.f).collect();
    kinds.into_iter().filter(|f| history.iter().filter(|of| of.operation.f == *f).all(is_refused)).collect()
}

/// Returns the kind of a node's final operations, if there are any and all of them failed.
fn unread(node: usize, history: &[Invocation]) -> Option<&'static str> {
    let of_node = || history.iter().filter(move |invocation| invocation.is_final && invocation.node == node);
    let succeeded = of_node().any(|invocation| invocation.answer().is_some());
    of_node().next().filter(|_| !succeeded).map(|invocation| invocation.operation.f)
}

impl SilentNode {
    fn of(node: usize, history: &[Invocation]) -> Option<Self> {
        let of_node = history.iter().rev().filter(|invocation| invocation.node == node);
        let unanswered: Vec<_> =
            of_node.take_while(|invocation| matches!(invocation.outcome, Outcome::Silence { .. })).collect();
        let since = unanswered.last()?.interval.invoked;
        Some(Self { node, since, asked: unanswered.len() })
    }
}
