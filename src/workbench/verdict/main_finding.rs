//! The most important finding of a test: its name, its count and its next step.

use super::gap::endless_advice;
use super::line::{Kind, Line, Lines};
use super::reason::{self, NOTHING_CHECKED};
use super::{Judgement, Reason, Results, catalog};
use crate::workbench::checker::Verdict;
use crate::workbench::checker::question::Question;
use crate::workbench::cluster::{Failure, FailureKind, ProtocolErrorKind};
use crate::workbench::environment::journal::Entry;
use crate::workbench::text::format::{counted, share};
use crate::workbench::workload::Headline;
use crate::workbench::world::World;

/// The name of an anomaly whose checker has no names of its own.
pub(crate) const WRONG_RESULT: &str = "wrong-result";

const EXCEPTION: &str = "exception";
const NOT_A_MESSAGE: &str = "not-a-message";

/// The findings about responses that show their cause. The others can have several causes.
const OWN_CAUSES: [&str; 4] = [EXCEPTION, "isolated", "wrong-echo", "refused-echo"];

const EVENTS: &str = "read the events with `messenger logs --moment`";
const AGREE: &str = "if replicas keep a log, `agree!` compares them: `messenger help agree`";
const HUNG: &str = "find out why this request got no response: it can wait for a lock that is never released, or for a \
                    call without a timeout and a retry";
const FAILED_REQUEST: &str = "follow a failed request in the events, up to its error or timeout";
const SHARED_STDOUT: &str = "two messages are on one line: write each with its line break in one call, and hold a lock if threads share stdout";

fn usual_causes(finding: &str) -> String {
    format!("`messenger help {finding}` has the usual causes")
}

/// Returns the next step after the finding of a file, which has no events and no flags of a test.
fn help_for_recording(finding: &str, verdict: Verdict, workload: &str) -> Option<String> {
    match finding {
        _ if verdict == Verdict::Invalid => Some(usual_causes(finding)),
        NOTHING_CHECKED => Some("record a history with invocations and successful operations".to_owned()),
        _ => catalog::next_step(finding, workload),
    }
}

/// The reason with which a summary begins. Only its lines are in the short summary, without those of its consequences.
pub(crate) struct MainFinding<'a> {
    pub(super) reason: &'a Reason,
    /// The name of the finding in the [`catalog`].
    pub(crate) name: &'static str,
    /// What is wrong and how often, unless the first sentence of the reason says that.
    pub(super) headline: Option<String>,
    /// Whether the first cause in the journal is about this reason.
    pub(super) has_cause: bool,
}

impl Judgement {
    /// Returns the name of the finding, unless the history is valid, and the lines of the summary.
    pub(crate) fn lines(&self) -> (Option<&'static str>, Lines) {
        let mut lines = Lines::default();
        let name = if self.verdict == Verdict::Invalid {
            let headline = self.finding.headline();
            lines.add_headline(headline.as_ref().map(|headline| &headline.sentence));
            lines.0.extend(anomaly_lines(self.finding.explain(), headline.as_ref()));
            lines.add(Kind::Detail, &self.notes);
            headline.map_or(WRONG_RESULT, |headline| headline.name)
        } else {
            lines.add(Kind::Note, self.explain());
            let Some(name) =
                Reason::of_checker(self.verdict, &*self.finding).and_then(|reason| reason.name())
            else {
                return (None, lines);
            };
            lines.make_first_main();
            name
        };
        (Some(name), lines.finish(help_for_recording(name, self.verdict, self.workload)))
    }
}

/// Returns the sentences of a checker. The first one is the example of the headline, or the finding if there is none.
pub(super) fn anomaly_lines(sentences: Vec<String>, headline: Option<&Headline>) -> Vec<Line> {
    let mut sentences = sentences.into_iter();
    let first = sentences.next().unwrap_or_else(|| "the checker gave no reason".to_owned());
    let label = headline.and_then(|headline| Some(format!("{}: ", headline.repeated.as_ref()?)));
    let first = match label.filter(|label| first.starts_with(label)) {
        Some(label) => Line::new(Kind::Example, first).short_from(label.len()),
        None => Line::new(if headline.is_some() { Kind::Example } else { Kind::Finding }, first),
    };

    let further = sentences.map(|sentence| {
        let is_proof = headline.is_some_and(|headline| headline.proof.contains(&sentence));
        Line::new(if is_proof { Kind::Example } else { Kind::Detail }, sentence)
    });
    [first].into_iter().chain(further).collect()
}

impl Results {
    /// Returns `None` for a valid test.
    pub(crate) fn main_finding(&self, world: &World) -> Option<MainFinding<'_>> {
        let reason = self.main_reason()?;
        let main = |name, headline, has_cause| MainFinding { reason, name, headline, has_cause };
        let mut main = match reason {
            Reason::Ended(_) => {
                let failure = self.failure.as_ref()?;
                let (time, noun) = (self.names.time(failure.at), failure_words(&failure.kind).1);
                let headline = if self.has_endless_messages() {
                    format!("the test ended after {time}: endless messages")
                } else {
                    format!("n{} ended the test after {time}: {noun}", failure.node)
                };
                main(self.name_failure(failure, world), Some(headline), true)
            }
            Reason::ProtocolError => {
                let violation = self.breaches.first()?;
                let count = usize::try_from(violation.count).unwrap_or(usize::MAX);
                let headline = match violation.kind {
                    FailureKind::Protocol(ProtocolErrorKind::WrongResponse { .. }) => {
                        format!("{} had a wrong type or field", counted(count, "response"))
                    }
                    _ => format!("{} on stdout broke the protocol", counted(count, "line")),
                };
                main(failure_words(&violation.kind).0, Some(headline), false)
            }
            Reason::Anomaly if self.is_explained_by_isolation() => main("isolated", None, false),
            Reason::Anomaly => main(self.name_anomaly(world), None, true),
            Reason::Unresponsive => {
                let nodes = share(self.silent.len(), world.settings().nodes, "node");
                // Otherwise the first cause can be that of an anomaly.
                let has_cause = self.finding.verdict() != Verdict::Invalid || self.explains_a_timeout();
                main(reason.name()?, Some(format!("{nodes} stopped responding")), has_cause)
            }
            Reason::Unsupported(kind) => {
                let ended = world.history().iter().filter(|invocation| invocation.is_complete());
                let count = ended.filter(|invocation| invocation.operation.f == *kind).count();
                let operations = share(count, count, &format!("{kind} operation"));
                // An error on stderr that repeats a missing handler is no cause of it.
                return Some(main(reason.name()?, Some(format!("{operations} failed")), false));
            }
            Reason::EarlierFile(_) => return Some(main(reason.name()?, None, false)),
            _ => {
                let cause = self.failed_request(world).zip(self.why.first());
                main(reason.name()?, None, cause.is_some_and(|(failed, why)| why.operations == [failed]))
            }
        };

        if self.is_exception_main() {
            // A missing response is a consequence of the exception. The other causes need not be.
            main.has_cause &= matches!(reason, Reason::Anomaly | Reason::Ended(_));
            main.name = EXCEPTION;
        }
        Some(main)
    }

    /// Lists the main error on stderr with the others, if a duplicate explains the verdict without it.
    pub(super) fn demote_unrelated_error(&mut self) {
        if self.main_reason() == Some(&Reason::Anomaly)
            && self.why.first().is_some_and(|why| why.is_duplicate)
            && let Some(error) = self.logged.cause.take()
        {
            self.logged.others.insert(0, error.sentence);
        }
    }

    /// Whether the test shows no fault of a node: it is valid or lacks results, which a busy machine explains.
    pub(crate) fn shows_no_fault(&self) -> bool {
        let lacks_results = |reason: &Reason| {
            matches!(reason, Reason::NotObserved(_) | Reason::NothingChecked | Reason::Unread(_))
        };
        let is_busy = self.main_reason() == Some(&Reason::BusyMachine)
            || (self.verdict == Verdict::Unknown && self.reasons.iter().all(lacks_results));
        (self.verdict == Verdict::Valid || is_busy) && !self.gaps.iter().any(super::gap::Gap::blocks_pass)
    }

    /// Whether a node has refused `init` after a call to a service. While many nodes start, that call can time out.
    pub(crate) fn gave_up_on_service(&self, world: &World) -> bool {
        let kind = self.failure.as_ref().map(|failure| &failure.kind);
        matches!(kind, Some(FailureKind::Protocol(ProtocolErrorKind::WrongResponse { request: "init", .. })))
            && world.has_calls_to_services()
    }

    /// Whether all anomalies are missing values, and the nodes sent each other no message.
    pub(crate) fn is_explained_by_isolation(&self) -> bool {
        self.is_isolated && self.finding.verdict() == Verdict::Invalid && self.finding.is_mere_lack()
    }

    fn has_exception(&self) -> bool {
        self.logged.cause.as_ref().is_some_and(|logged| logged.is_mistake)
    }

    /// Whether an exception explains the verdict. It can be harmless, so a cause with a remedy comes first.
    pub(super) fn is_exception_main(&self) -> bool {
        let has_cause = self.main_reason() == Some(&Reason::Anomaly)
            && !self.is_explained_by_isolation()
            && self.why.first().is_some_and(|why| why.remedy.is_some());
        self.has_exception() && !has_cause
    }

    /// Returns the next step: advice that holds for each cause that is still possible, or else the next command.
    ///
    /// A summary that `shows_calls` in place of a cause needs no command for the events.
    pub(crate) fn help(&self, main: &MainFinding<'_>, world: &World, shows_calls: bool) -> Option<String> {
        if !self.is_test {
            return help_for_recording(main.name, self.verdict, self.workload);
        }
        let remedy =
            self.why.first().and_then(|why| why.remedy).filter(|_| main.has_cause && main.name != EXCEPTION);
        // The logs of replicas can agree on a write for which a client got an error.
        let may_disagree = main.name == "nonlinearizable"
            && world.has_messages_between_nodes()
            && !matches!(self.finding.questions(world.history()).first(), Some(Question::Denied { .. }));
        let step = match (remedy, main.reason) {
            (Some(remedy), _) => remedy.to_owned(),
            _ if OWN_CAUSES.contains(&main.name) => return catalog::next_step(main.name, self.workload),
            _ if main.name == NOT_A_MESSAGE => return self.help_for_line(),
            (_, Reason::Ended(_)) if self.has_endless_messages() => endless_advice(self.workload).to_owned(),
            _ if may_disagree => AGREE.to_owned(),
            (_, Reason::Unmet(requirement, _)) => requirement.rule().to_owned(),
            (_, reason) if self.first_hung.is_some() && *reason != Reason::Anomaly => HUNG.to_owned(),
            _ if shows_calls => return None,
            // Other flags would change the task.
            (_, Reason::NotObserved(_) | Reason::NothingChecked) if self.is_of_task => {
                FAILED_REQUEST.to_owned()
            }
            (_, Reason::Anomaly | Reason::Unresponsive) => format!("{EVENTS}; {}", usual_causes(main.name)),
            (_, Reason::Unavailable) => usual_causes(main.name),
            _ => return catalog::next_step(main.name, self.workload),
        };
        Some(if self.has_exception() { format!("first check the error on stderr; {step}") } else { step })
    }

    /// Returns the next step after a line that is no message.
    fn help_for_line(&self) -> Option<String> {
        let violation = self.breaches.first().or(self.failure.as_ref())?;
        match violation.kind {
            FailureKind::Protocol(ProtocolErrorKind::NotJson { has_two_messages: true, .. }) => {
                Some(SHARED_STDOUT.to_owned())
            }
            // Such a line can be meant as a message, and the finding says what is wrong with it.
            _ if violation.line.as_ref().is_none_or(|line| line.starts_with('{')) => {
                Some(usual_causes(NOT_A_MESSAGE))
            }
            _ => catalog::next_step(NOT_A_MESSAGE, self.workload),
        }
    }

    /// The reason that the summary, the signature and the groups of a search are about.
    pub(crate) fn main_reason(&self) -> Option<&Reason> {
        reason::main(&self.reasons, self.verdict)
    }

    fn name_failure(&self, failure: &Failure, world: &World) -> &'static str {
        let Failure { node, kind, verdict, .. } = failure;
        if self.swapped.is_some() {
            return "swapped";
        }
        if let Some(violation) = self.violation_behind_timeout() {
            return failure_words(&violation.kind).0;
        }
        match kind {
            _ if *verdict != kind.verdict() && world.waits().real_time.is_some() => "real-time",
            _ if *verdict != kind.verdict() => "busy-machine",
            FailureKind::Timeout(_) if world.waits().starting_servers.contains(node) => "slow-init",
            _ => failure_words(kind).0,
        }
    }

    /// Returns the line that broke the protocol, if it can be the missing response that has ended the test.
    pub(super) fn violation_behind_timeout(&self) -> Option<&Failure> {
        let is_timeout = matches!(self.failure.as_ref()?.kind, FailureKind::Timeout(_));
        self.breaches.first().filter(|_| is_timeout && self.swapped.is_none())
    }

    fn name_anomaly(&self, world: &World) -> &'static str {
        let had_no_loss =
            || world.faults().is_empty() && !world.journal().entries().iter().any(Entry::is_lost);
        match self.finding.headline().map_or(WRONG_RESULT, |headline| headline.name) {
            // A retry cannot help if no message was dropped.
            "lost" if had_no_loss() => "lost-without-fault",
            name => name,
        }
    }

    /// Whether the first cause is about an operation without a response.
    fn explains_a_timeout(&self) -> bool {
        self.why
            .first()
            .is_some_and(|why| self.silent.iter().any(|node| why.operations.contains(&node.first)))
    }
}

/// Returns the name of a failure in the catalog, and its noun in a headline.
const fn failure_words(kind: &FailureKind) -> (&'static str, &'static str) {
    match kind {
        FailureKind::Protocol(kind) => (violation_name(kind), "protocol error"),
        FailureKind::Assertion(_) => ("assertion", "failed assertion"),
        FailureKind::Disagreement(_) => ("disagreement", "disagreement"),
        FailureKind::Panic(_) => (EXCEPTION, "panic"),
        FailureKind::DataRace => ("data-race", "data race"),
        FailureKind::Crash => ("exited", "crash or exit"),
        FailureKind::Timeout(_) => ("no-init", "no response"),
        FailureKind::UnreadInbox => ("unread-stdin", "unread stdin"),
        FailureKind::Limit(_) => ("limit", "limit reached"),
        FailureKind::OutsidePeer => ("outside-peer", "outside peer"),
    }
}

const fn violation_name(kind: &ProtocolErrorKind) -> &'static str {
    match kind {
        ProtocolErrorKind::LineTooLong
        | ProtocolErrorKind::BlankLine
        | ProtocolErrorKind::NotJson { .. }
        | ProtocolErrorKind::InvalidEnvelope { .. }
        | ProtocolErrorKind::UnknownKey => NOT_A_MESSAGE,
        ProtocolErrorKind::UnknownSrc | ProtocolErrorKind::UnknownDest => "unknown-address",
        ProtocolErrorKind::MissingInReplyTo => "no-in-reply-to",
        ProtocolErrorKind::InvalidHeader { .. } | ProtocolErrorKind::WrongResponse { .. } => "wrong-response",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_has_a_next_step() {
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

        let names = failures.iter().map(|kind| failure_words(kind).0);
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
