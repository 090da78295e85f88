//! The most important finding of a test, for a reader with little room. Its consequences are left out.

use serde::{Deserialize, Serialize};

use super::{Judgement, Reason, Results, catalog};
use crate::workbench::checker::Verdict;
use crate::workbench::cluster::{Failure, FailureKind, ProtocolErrorKind};
use crate::workbench::environment::journal::Entry;
use crate::workbench::text::format::{counted, share};
use crate::workbench::workload::{Finding, Headline, UnknownCause};
use crate::workbench::world::World;

/// A finding with its count, one example, its cause and the next step.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Diagnostic {
    /// The name of the finding in the [`catalog`].
    pub(crate) name: Option<String>,
    /// What is wrong and how often, in one sentence.
    pub(crate) finding: String,
    /// One occurrence, and then the evidence for it.
    pub(crate) example: Vec<String>,
    /// An earlier error on stderr. It can be the cause, but a correct node can write it too.
    pub(crate) logged: Option<String>,
    /// What the test shows about the cause, the most direct first.
    pub(crate) causes: Vec<String>,
    /// The next step.
    pub(crate) help: Option<String>,
    /// Further reasons of the verdict, and observations that need not be its cause.
    pub(crate) notes: Vec<String>,
}

impl Diagnostic {
    /// Creates a diagnostic that has only its finding.
    pub(crate) fn new(finding: String) -> Self {
        Self { finding, ..Self::default() }
    }

    /// Creates a diagnostic from a finding and the notes after it.
    pub(crate) fn from_sentences(sentences: impl IntoIterator<Item = String>) -> Self {
        let mut sentences = sentences.into_iter();
        let finding = sentences.next().unwrap_or_else(|| "the checker gave no reason".to_owned());
        Self { notes: sentences.collect(), ..Self::new(finding) }
    }

    /// Describes the first anomaly of an invalid history. `sentences` are those of its checker.
    fn of_anomaly(finding: &dyn Finding, mut sentences: Vec<String>) -> (&'static str, Self) {
        sentences.truncate(1);
        match finding.headline() {
            Some(Headline { name, sentence, proof }) => {
                (name, Self { example: [sentences, proof].concat(), ..Self::new(sentence) })
            }
            None => ("wrong-result", Self::from_sentences(sentences)),
        }
    }

    fn named(self, name: &str, workload: &str) -> Self {
        Self { name: Some(name.to_owned()), help: catalog::next_step(name, workload), ..self }
    }
}

impl Judgement {
    /// Returns `None` for a valid history.
    #[cfg_attr(not(all(unix, feature = "cli")), expect(dead_code, reason = "only `check` prints it"))]
    pub(crate) fn diagnostic(&self) -> Option<Diagnostic> {
        let (name, diagnostic) = match self.verdict {
            Verdict::Valid => return None,
            Verdict::Invalid => Diagnostic::of_anomaly(&*self.finding, self.finding.explain()),
            Verdict::Unknown => {
                let name = match self.finding.unknown_cause() {
                    UnknownCause::NothingToCheck => "nothing-checked",
                    UnknownCause::Undecided => "undecided",
                };
                (name, Diagnostic::from_sentences(self.explain()))
            }
        };
        Some(diagnostic.named(name, self.workload))
    }
}

impl Results {
    /// Returns `None` for a valid test.
    pub(crate) fn diagnostic(&self, world: &World) -> Option<Diagnostic> {
        let reason = self.main_reason()?;
        let (mut name, mut diagnostic) = match reason {
            Reason::Ended(_) => self.diagnose_failure(self.failure.as_ref()?, world),
            Reason::ProtocolError => self.diagnose_protocol_error(self.breaches.first()?),
            Reason::Anomaly => self.diagnose_anomaly(world),
            _ => (reason_name(reason)?, self.diagnose(reason, world)),
        };

        // An error on stderr that repeats a missing handler is no cause of it.
        match self.logged.cause.as_ref().filter(|_| !matches!(reason, Reason::Unsupported(_))) {
            // The other causes can be consequences of the mistake.
            Some(logged) if logged.is_mistake => {
                diagnostic.causes = vec![logged.sentence.clone()];
                name = "exception";
            }
            logged => diagnostic.logged = logged.map(|logged| logged.sentence.clone()),
        }
        diagnostic.notes.extend(self.losses.first().cloned());
        diagnostic.notes.extend(self.further_anomaly(reason));
        Some(diagnostic.named(name, self.workload))
    }

    /// Names an anomaly that is not the main reason. It need not be a consequence of that reason.
    fn further_anomaly(&self, main: &Reason) -> Option<String> {
        if *main == Reason::Anomaly || !self.reasons.contains(&Reason::Anomaly) {
            return None;
        }
        let (_, Diagnostic { finding, .. }) =
            Diagnostic::of_anomaly(&*self.finding, self.describe_anomalies());
        Some(format!("also, {finding}; `--verbose` prints all findings"))
    }

    /// The first reason that decides the verdict, or the missing handler behind it.
    fn main_reason(&self) -> Option<&Reason> {
        let mut reasons = self.reasons.iter();
        match self.verdict {
            Verdict::Valid => None,
            // A limit of the test comes first, because it can cause the missing results.
            Verdict::Unknown => reasons.clone().find(|reason| reason.is_limit()).or_else(|| reasons.next()),
            Verdict::Invalid => reasons.find(|reason| {
                reason.verdict() == Verdict::Invalid || matches!(reason, Reason::Unsupported(_))
            }),
        }
    }

    fn diagnose_failure(&self, failure: &Failure, world: &World) -> (&'static str, Diagnostic) {
        let Failure { node, at, reason, line, kind, .. } = failure;
        let (time, noun) = (self.names.time(*at), failure_noun(kind));
        let mut diagnostic = Diagnostic::new(format!("n{node} ended the test after {time}: {noun}"));
        diagnostic.example.push(reason.clone());
        diagnostic.example.extend(line.iter().map(|line| format!("the line: {line}")));

        let excuse = if world.waits().real_time.is_some() { "real-time" } else { "busy-machine" };
        let mut name = if failure.verdict == kind.verdict() { failure_name(kind) } else { excuse };
        if self.swapped.is_some() {
            name = "swapped";
            self.explain_swapped(&mut diagnostic.causes);
        } else if let (FailureKind::Timeout(_), Some(breach)) = (kind, self.breaches.first()) {
            // The line that broke the protocol can be the missing response.
            name = failure_name(&breach.kind);
            diagnostic.causes = self.first_protocol_error(breach);
        } else if name == "no-init" && world.waits().starting_servers.contains(node) {
            name = "slow-init";
        }
        self.explain_debugger(&mut diagnostic.causes);
        diagnostic.causes.extend(self.first_cause());
        (name, diagnostic)
    }

    fn diagnose_protocol_error(&self, breach: &Failure) -> (&'static str, Diagnostic) {
        let lines = counted(usize::try_from(breach.count).unwrap_or(usize::MAX), "line");
        let mut diagnostic = Diagnostic::new(format!("{lines} on stdout broke the protocol"));
        diagnostic.example = self.first_protocol_error(breach);
        self.explain_debugger(&mut diagnostic.causes);
        (failure_name(&breach.kind), diagnostic)
    }

    /// The sentence about the first protocol error, and its line.
    fn first_protocol_error(&self, breach: &Failure) -> Vec<String> {
        let mut sentences = self.sentences_of(&Reason::ProtocolError);
        sentences.truncate(1 + usize::from(breach.line.is_some()));
        sentences
    }

    fn diagnose_anomaly(&self, world: &World) -> (&'static str, Diagnostic) {
        let (mut name, mut diagnostic) = Diagnostic::of_anomaly(&*self.finding, self.describe_anomalies());
        let isolation = self.is_isolated.then(|| super::explain::ISOLATED.to_owned());
        if self.is_isolated && self.finding.is_mere_lack() {
            name = "isolated";
            diagnostic.causes.extend(isolation);
        } else {
            diagnostic.causes.extend(self.first_cause().or(isolation));
        }

        // A retry cannot help if no message was dropped.
        if name == "lost"
            && world.faults().is_empty()
            && !world.journal().entries().iter().any(Entry::is_lost)
        {
            name = "lost-without-fault";
        }
        let absorbed = self.errors.iter().find(|line| line.is_absorbed);
        diagnostic.notes.extend(absorbed.map(|line| line.sentence.clone()));
        (name, diagnostic)
    }

    /// Describes a reason that is neither a wrong line nor a wrong result.
    fn diagnose(&self, reason: &Reason, world: &World) -> Diagnostic {
        let first_sentence = || self.sentences_of(reason).into_iter().take(1).collect();
        let with_first_error = |finding: Option<String>| Diagnostic {
            example: self.error_sentences().take(1).collect(),
            ..Diagnostic::from_sentences(finding)
        };
        match reason {
            Reason::Unresponsive => {
                let finding = format!(
                    "{} stopped responding",
                    share(self.silent.len(), world.settings().nodes, "node")
                );
                // Otherwise the first cause can be that of an anomaly.
                let is_explained =
                    self.finding.verdict() != Verdict::Invalid || self.explains_a_timeout(world);
                let causes = Vec::from_iter(self.first_cause().filter(|_| is_explained));
                Diagnostic { example: first_sentence(), causes, ..Diagnostic::new(finding) }
            }
            Reason::Unsupported(kind) => {
                let count =
                    world.history().iter().filter(|invocation| invocation.operation.f == *kind).count();
                let finding = format!("{} failed", share(count, count, &format!("{kind} operation")));
                Diagnostic { causes: first_sentence(), ..Diagnostic::new(finding) }
            }
            Reason::NoRecovery | Reason::Unmet(..) => Diagnostic::from_sentences(first_sentence()),
            Reason::NoSuccess(kind) => with_first_error(self.stats.explain_no_success(kind, "")),
            Reason::Unavailable => with_first_error(self.stats.explain_availability()),
            _ => {
                let logged = self.logged.cause.as_ref().map(|cause| &cause.sentence);
                let sentences = self.explain_with(&[]).into_iter();
                Diagnostic::from_sentences(sentences.filter(|sentence| Some(sentence) != logged))
            }
        }
    }

    fn sentences_of(&self, reason: &Reason) -> Vec<String> {
        let mut sentences = Vec::new();
        self.explain_nodes(reason, &mut sentences);
        sentences
    }

    fn first_cause(&self) -> Option<String> {
        self.why.first().map(|why| why.sentence.clone())
    }

    /// Whether the first cause is about an operation without a response.
    fn explains_a_timeout(&self, world: &World) -> bool {
        let mut timeouts = self.silent.iter().filter_map(|node| node.first_timeout(world.history()));
        self.why.first().is_some_and(|why| timeouts.any(|index| why.operations.contains(&index)))
    }
}

/// The name of a reason in the catalog. Returns `None` if the name depends on its details.
const fn reason_name(reason: &Reason) -> Option<&'static str> {
    Some(match reason {
        Reason::Ended(_) | Reason::ProtocolError | Reason::Anomaly => return None,
        Reason::Unresponsive => "unresponsive",
        Reason::NoRecovery => "no-recovery",
        Reason::Unsupported(_) => "not-supported",
        Reason::Unread(_) => "no-final-read",
        Reason::Undecided => "undecided",
        Reason::NothingChecked => "nothing-checked",
        Reason::NoSuccess(_) => "no-success",
        Reason::NotObserved(_) => "not-observed",
        Reason::Unavailable => "unavailable",
        Reason::Unmet(..) => "unmet-requirement",
        Reason::RealTime => "real-time",
        Reason::BusyMachine => "busy-machine",
        Reason::PowerLossNotApplied => "power-loss-not-applied",
    })
}

const fn failure_noun(kind: &FailureKind) -> &'static str {
    match kind {
        FailureKind::Protocol(_) => "protocol error",
        FailureKind::Assertion(_) => "failed assertion",
        FailureKind::Disagreement(_) => "disagreement",
        FailureKind::Panic(_) => "panic",
        FailureKind::Crash => "crash or exit",
        FailureKind::Timeout(_) => "no response",
        FailureKind::UnreadInbox => "unread stdin",
        FailureKind::Limit(_) => "limit reached",
        FailureKind::OutsidePeer => "outside peer",
    }
}

const fn failure_name(kind: &FailureKind) -> &'static str {
    match kind {
        FailureKind::Protocol(kind) => match kind {
            ProtocolErrorKind::LineTooLong
            | ProtocolErrorKind::BlankLine
            | ProtocolErrorKind::NotJson { .. }
            | ProtocolErrorKind::InvalidEnvelope { .. }
            | ProtocolErrorKind::UnknownKey => "not-a-message",
            ProtocolErrorKind::UnknownSrc | ProtocolErrorKind::UnknownDest => "unknown-address",
            ProtocolErrorKind::MissingInReplyTo => "no-in-reply-to",
            ProtocolErrorKind::InvalidHeader { .. } | ProtocolErrorKind::WrongResponse { .. } => {
                "wrong-response"
            }
        },
        FailureKind::Assertion(_) => "assertion",
        FailureKind::Disagreement(_) => "disagreement",
        FailureKind::Panic(_) => "exception",
        FailureKind::Crash => "exited",
        FailureKind::Timeout(_) => "no-init",
        FailureKind::UnreadInbox => "unread-stdin",
        FailureKind::Limit(_) => "limit",
        FailureKind::OutsidePeer => "outside-peer",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::requirement::Requirement;

    #[test]
    fn each_reason_and_failure_has_a_next_step() {
        let reasons = [
            Reason::Unresponsive,
            Reason::NoRecovery,
            Reason::Unsupported("cas"),
            Reason::Unread("read"),
            Reason::Undecided,
            Reason::NothingChecked,
            Reason::NoSuccess(String::new()),
            Reason::NotObserved(String::new()),
            Reason::Unavailable,
            Reason::Unmet(Requirement::StoresWrites, String::new()),
            Reason::RealTime,
            Reason::BusyMachine,
            Reason::PowerLossNotApplied,
        ];
        let failures = [
            FailureKind::Protocol(ProtocolErrorKind::BlankLine),
            FailureKind::Protocol(ProtocolErrorKind::UnknownDest),
            FailureKind::Protocol(ProtocolErrorKind::MissingInReplyTo),
            FailureKind::Protocol(ProtocolErrorKind::InvalidHeader { field: "type".into() }),
            FailureKind::Assertion(String::new()),
            FailureKind::Disagreement(String::new()),
            FailureKind::Panic(String::new()),
            FailureKind::Crash,
            FailureKind::Timeout("init"),
            FailureKind::UnreadInbox,
            FailureKind::Limit(""),
            FailureKind::OutsidePeer,
        ];

        let names = reasons
            .iter()
            .map(|reason| reason_name(reason).unwrap())
            .chain(failures.iter().map(failure_name));
        for name in names.chain([
            "swapped",
            "slow-init",
            "isolated",
            "lost",
            "lost-without-fault",
            "denied",
            "unexpected",
            "wrong-result",
        ]) {
            assert!(catalog::next_step(name, "echo").is_some(), "{name}");
        }
    }
}
