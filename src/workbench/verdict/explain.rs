//! The results of a test as sentences.

use super::why::Why;
use super::{Reason, Results, SilentNode};
use crate::workbench::checker::set_full::UNREPORTED;
use crate::workbench::checker::{Verdict, kafka};
use crate::workbench::text::format::{Seconds, counted};
use crate::workbench::workload::is_in_maelstrom;
use crate::workbench::world::{Failure, UnexpectedReplies};

pub(super) const ISOLATED: &str =
    "no node sent a message to another node, so each node has only the values that its own clients wrote";

impl Results {
    /// The reasons for the verdict and further observations, the most important first.
    pub fn explain(&self) -> Vec<String> {
        let mut sentences = self.explain_with(&self.why);
        sentences.extend_from_slice(&self.states);
        sentences
    }

    /// Like [`explain`](Self::explain), with only these causes and without the states of the nodes.
    pub(crate) fn explain_with(&self, causes: &[Why]) -> Vec<String> {
        let mut sentences = Vec::new();
        let is_unknown = self.verdict == Verdict::Unknown && self.failure.is_none();
        if is_unknown {
            // Without wrong results, a limit of the test is the reason for the verdict.
            sentences.extend(self.excuse.iter().chain(&self.stall).chain(&self.unapplied).cloned());
        }
        sentences.extend(self.logged.cause.as_ref().map(|cause| cause.sentence.clone()));
        for reason in &self.reasons {
            self.explain_nodes(reason, &mut sentences);
        }

        if self.failure.is_some() {
            self.explain_swapped(&mut sentences);
            sentences.extend(causes.iter().map(Why::line));
            sentences.extend_from_slice(&self.losses);
            sentences.extend(self.error_sentences());
            // The test is incomplete, so the results of the checkers are not reliable.
            return sentences;
        }

        // The reason of the verdict comes before the remarks of a checker that found nothing wrong.
        let are_counts_first =
            self.finding.verdict() == Verdict::Valid && self.stats.verdict != Verdict::Valid;
        if are_counts_first {
            self.explain_stats(&mut sentences);
        }
        self.explain_finding(causes, &mut sentences);
        sentences.extend_from_slice(&self.losses);
        if !are_counts_first {
            self.explain_stats(&mut sentences);
        }

        sentences.extend(self.excuse.iter().chain(&self.stall).filter(|_| !is_unknown).cloned());
        sentences.extend(self.notes.iter().cloned());
        self.explain_limit(&mut sentences);
        self.explain_unexpected_messages(&mut sentences);
        self.explain_polling(&mut sentences);
        self.explain_unused_nodes(&mut sentences);
        sentences
    }

    /// The findings of a test that ended early, without sentences about what it has not shown.
    pub(crate) fn explain_so_far(&self, causes: &[Why]) -> Vec<String> {
        let mut sentences = Vec::new();
        for reason in &self.reasons {
            self.explain_nodes(reason, &mut sentences);
        }
        if self.reasons.contains(&Reason::Anomaly) {
            self.explain_finding(causes, &mut sentences);
        }
        sentences.extend_from_slice(&self.notes);
        sentences.extend(self.error_sentences());
        sentences.extend_from_slice(&self.logged.others);
        sentences
    }

    pub(crate) fn error_sentences(&self) -> impl Iterator<Item = String> {
        self.errors.iter().map(|line| line.sentence.clone())
    }

    /// Adds the sentences of a reason that concerns single nodes. The checker and the counts explain their own results.
    pub(super) fn explain_nodes(&self, reason: &Reason, sentences: &mut Vec<String>) {
        match reason {
            Reason::Ended(_) => self.explain_failure(sentences),
            Reason::ProtocolError => self.explain_protocol_errors(sentences),
            Reason::Unresponsive => self.explain_unresponsive(sentences),
            Reason::NoRecovery => sentences.extend_from_slice(&self.stuck),
            Reason::Unsupported(_) => self.explain_unsupported(sentences),
            Reason::Unread(_) => self.explain_unread(sentences),
            Reason::Unmet(_, sentence) => sentences.push(sentence.clone()),
            Reason::Anomaly
            | Reason::Undecided
            | Reason::NothingChecked
            | Reason::NoSuccess(_)
            | Reason::NotObserved(_)
            | Reason::Unavailable
            | Reason::RealTime
            | Reason::BusyMachine
            | Reason::PowerLossNotApplied => {}
        }
    }

    /// Whether Maelstrom has the workload, and its checks found nothing.
    fn is_valid_in_maelstrom(&self) -> bool {
        is_in_maelstrom(self.workload)
            && self.is_run_valid()
            && (self.finding.verdict() == Verdict::Valid || self.has_only_wrong_commits())
    }

    /// Whether the test ran to its end, and enough operations succeeded.
    fn is_run_valid(&self) -> bool {
        self.failure.is_none() && self.stats.verdict == Verdict::Valid
    }

    /// Whether all anomalies are committed offsets of `kafka`, which Maelstrom does not check.
    fn has_only_wrong_commits(&self) -> bool {
        self.finding.anomalies() == [kafka::Kind::CommitFromNowhere.name()]
    }

    /// The end of a sentence about a problem that only the workbench finds. `instead` is what Maelstrom does.
    fn maelstrom_remark(&self, instead: &str) -> String {
        if self.is_valid_in_maelstrom() { format!("{UNREPORTED}{instead}") } else { String::new() }
    }

    fn explain_failure(&self, sentences: &mut Vec<String>) {
        let Some(Failure { node, at, reason, line, .. }) = &self.failure else { return };
        sentences.push(format!("n{node} ended the test after {}: {reason}", Seconds(*at)));
        if let Some(line) = line {
            sentences.push(format!("the line: {line}"));
        }
        if self.breaches.is_empty() {
            self.explain_debugger(sentences);
        }
    }

    fn explain_protocol_errors(&self, sentences: &mut Vec<String>) {
        for Failure { node, at, reason, line, unnoticed, count, .. } in &self.breaches {
            let times = if *count > 1 { format!(", {count} times") } else { String::new() };
            sentences.push(format!("protocol error of n{node} at {}{times}: {reason}", Seconds(*at)));
            if let Some(line) = line {
                sentences.push(format!("the line: {line}"));
            }
            if let Some(instead) = unnoticed
                && self.is_valid_in_maelstrom()
            {
                sentences.push(format!("Maelstrom does not report this: {instead}"));
            }
        }
        self.explain_debugger(sentences);
    }

    pub(super) fn explain_debugger(&self, sentences: &mut Vec<String>) {
        if self
            .failure
            .iter()
            .chain(&self.breaches)
            .filter_map(|failure| failure.line.as_deref())
            .any(is_from_pdb)
        {
            sentences.push(
                "this line is from Python's debugger, which needs the node's stdin and stdout: replace breakpoint() with \
                 prints to stderr, and repeat the test with --sim and the same --seed"
                    .to_owned(),
            );
        }
    }

    pub(super) fn explain_swapped(&self, sentences: &mut Vec<String>) {
        if let Some((node, client)) = self.swapped {
            sentences.push(format!(
                "n{node} sent itself a message with src {client}: src and dest may be swapped"
            ));
        }
    }

    fn explain_unresponsive(&self, sentences: &mut Vec<String>) {
        for &SilentNode { node, since, asked: requests } in &self.silent {
            let remark = self.maelstrom_remark("it counts missing responses and goes on");
            let threads = self.threads.get(&node).map(|threads| format!("; {threads}")).unwrap_or_default();
            let in_time = if self.late_answers.count > 0 { " in time" } else { "" };
            sentences.push(format!(
                "n{node} stopped responding: it responded to none of {}{in_time} since {}, and no fault affected the last \
                 requests{threads}{remark}",
                counted(requests, "request"),
                Seconds(since)
            ));
        }
    }

    fn explain_unsupported(&self, sentences: &mut Vec<String>) {
        for f in &self.unsupported {
            sentences.push(format!(
                "every {f} failed with error 10, not supported: the node does not handle this request"
            ));
        }
    }

    fn explain_unread(&self, sentences: &mut Vec<String>) {
        for (node, f) in &self.unread {
            let remark = self.maelstrom_remark("it checks only the other nodes");
            sentences.push(format!("n{node} answered no final {f}, so its state was not checked{remark}"));
        }
    }

    /// Adds the sentences of the workload's checker, and the causes of its anomalies.
    fn explain_finding(&self, causes: &[Why], sentences: &mut Vec<String>) {
        if self.is_isolated && self.finding.verdict() == Verdict::Invalid {
            sentences.push(ISOLATED.to_owned());
            // The isolation of the nodes already explains all missing values.
            if self.finding.is_mere_lack() {
                return;
            }
        }

        // The list of anomalies can be long, so the causes follow its first sentence.
        let mut anomalies = self.describe_anomalies().into_iter();
        sentences.extend(anomalies.next());
        sentences.extend(causes.iter().map(Why::line));
        sentences.extend(anomalies);
    }

    /// Adds the kinds of operations without enough successes, and the errors.
    fn explain_stats(&self, sentences: &mut Vec<String>) {
        if !self.is_test {
            return;
        }
        if is_in_maelstrom(self.workload) {
            sentences.extend(self.stats.explain());
        } else {
            sentences.extend(self.stats.explain_with_remark(""));
        }
        if self.verdict != Verdict::Valid {
            sentences.extend(self.error_sentences());
            sentences.extend_from_slice(&self.logged.others);
        }
    }

    /// The sentences of the workload's checker. They say that Maelstrom passes the test only if all its checks do.
    pub(super) fn describe_anomalies(&self) -> Vec<String> {
        let finding = &self.finding;
        let mut sentences =
            if self.is_run_valid() { finding.explain() } else { finding.explain_without_maelstrom() };
        if self.has_only_wrong_commits()
            && let Some(first) = sentences.first_mut()
        {
            *first += &self.maelstrom_remark("it ignores committed offsets");
        }
        sentences
    }

    fn explain_limit(&self, sentences: &mut Vec<String>) {
        if let Some((limit, at)) = &self.cut_short {
            sentences.push(format!(
                "the operations ended early, after {}: a test records at most {limit}",
                Seconds(*at)
            ));
        }
    }

    /// Describes unexpected messages, which do not make a test invalid.
    fn explain_unexpected_messages(&self, sentences: &mut Vec<String>) {
        let late = if self.was_paused {
            "arrived after the timeout of the client; a paused node may have delayed some of them"
        } else {
            "arrived after the timeout of the client. Maelstrom drops the connection if that client has ended"
        };
        let repeated = "repeated an earlier response to the same request";
        let stray = "had an in_reply_to that is not the msg_id of a request of the client";
        let borrowed = "had a src that is not the sending node, which is allowed for forwarded messages";

        sentences.extend(describe_unexpected(&self.late_answers, "response", late));
        sentences.extend(describe_unexpected(&self.repeated_answers, "response", repeated));
        sentences.extend(describe_unexpected(&self.stray_answers, "response", stray));
        sentences.extend(describe_unexpected(&self.borrowed_names, "message", borrowed));
    }

    fn explain_polling(&self, sentences: &mut Vec<String>) {
        for (node, at) in &self.polling {
            sentences.push(format!(
                "n{node} polls without waiting, first at {}: a handler checks a condition in a loop. In virtual time the loop \
                 runs only when something happens; wait with node.sleep",
                Seconds(*at)
            ));
        }
    }

    /// Lists the nodes that got no request.
    fn explain_unused_nodes(&self, sentences: &mut Vec<String>) {
        const LISTED_MAX: usize = 10;
        let (unused, has_too_few_clients) = &self.unasked;
        if unused.is_empty() {
            return;
        }

        let mut nodes: Vec<_> = unused.iter().take(LISTED_MAX).map(|node| format!("n{node}")).collect();
        if unused.len() > LISTED_MAX {
            nodes.push(format!("and {} more", unused.len() - LISTED_MAX));
        }
        let reason = if *has_too_few_clients {
            "there are more nodes than clients"
        } else {
            "there were fewer operations than clients"
        };
        sentences.push(format!("no client sent a request to {}: {reason}", nodes.join(" ")));
    }
}

/// Whether a line is a prompt of `pdb`, or the place at which it stopped: `> /home/ann/node.py(12)main()`.
fn is_from_pdb(line: &str) -> bool {
    let is_place = line.starts_with("> ") && line.contains(".py(");
    is_place || ["(Pdb)", "--Call--", "--Return--"].iter().any(|start| line.starts_with(start))
}

/// The sentence about unexpected messages of one kind, if there were any.
fn describe_unexpected(messages: &UnexpectedReplies, noun: &str, problem: &str) -> Option<String> {
    let first = messages.first.as_ref()?;
    let count = usize::try_from(messages.count).unwrap_or(usize::MAX);
    Some(format!("{} {problem}; the first {noun}: {first}", counted(count, noun)))
}
