//! The results of a test as lines.

use super::errors::ErrorLine;
use super::line::{Kind, Line, Lines};
use super::main_finding::{MainFinding, anomaly_lines};
use super::note::{Note, Topic};
use super::requirement::Violation;
use super::{Reason, Results, SilentNode};
use crate::workbench::checker::set_full::UNREPORTED;
use crate::workbench::checker::stats::INVALID_IN_MAELSTROM;
use crate::workbench::checker::{Verdict, kafka};
use crate::workbench::text::format::{Seconds, counted, list_at_most};
use crate::workbench::workload::is_in_maelstrom;
use crate::workbench::world::{Failure, UnexpectedReplies};

const ISOLATED: &str =
    "no node sent a message to another node, so each node has only the values that its own clients wrote";

const CUT_PLAN: &str = "no result is wrong, but the plan has only the first part of a test that ended early";

const DEBUGGER: &str = "this line is from Python's debugger, which needs the node's stdin and stdout: replace breakpoint() \
                        with prints to stderr, and repeat the test with --sim and the same --seed";

impl Results {
    /// The reasons for the verdict and further observations, the most important first.
    pub fn explain(&self) -> Vec<String> {
        let mut sentences = self.lines(None).into_sentences();
        sentences.extend_from_slice(&self.states);
        sentences
    }

    /// Returns the reasons and observations. Those of the `main` finding get the kinds of a short summary, and its headline.
    pub(crate) fn lines(&self, main: Option<&MainFinding<'_>>) -> Lines {
        let mut writer = Writer { results: self, main, lines: Lines::default() };
        writer.complete_test();
        // These reasons have no sentence of their own: the first one about the test is their finding.
        if main.is_some() && writer.lines.first(Kind::Finding).is_none() {
            writer.lines.make_first_main();
        }
        writer.last_notes();
        writer.lines
    }

    /// Like [`lines`](Self::lines) for a test that ended early, without sentences about what it has not shown.
    pub(crate) fn lines_so_far(&self, main: Option<&MainFinding<'_>>) -> Lines {
        let mut writer = Writer { results: self, main, lines: Lines::default() };
        writer.reasons();
        if self.reasons.contains(&Reason::Anomaly) {
            writer.finding();
        }
        writer.lines.add(Kind::Detail, &self.notes);
        writer.errors();
        writer.lines.add(Kind::Error, &self.logged.others);
        writer.last_notes();
        writer.lines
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

    /// The sentences of the workload's checker. They say that Maelstrom passes the test only if all its checks do.
    fn describe_anomalies(&self) -> Vec<String> {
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

    fn describe_unresponsive(&self, &SilentNode { node, since, asked: requests, .. }: &SilentNode) -> String {
        let remark = self.maelstrom_remark("it counts missing responses and goes on");
        let threads = self.threads.get(&node).map(|threads| format!("; {threads}")).unwrap_or_default();
        let in_time = if self.late_answers.count > 0 { " in time" } else { "" };
        format!(
            "n{node} stopped responding: it responded to none of {}{in_time} since {}, and no fault affected the last \
             requests{threads}{remark}",
            counted(requests, "request"),
            Seconds(since)
        )
    }

    /// Describes what does not make a test invalid.
    fn observations(&self) -> Vec<Note> {
        let late = if self.was_paused {
            "arrived after the timeout of the client; a paused node may have delayed some of them"
        } else {
            "arrived after the timeout of the client. Maelstrom drops the connection if that client has ended"
        };
        let repeated = "repeated an earlier response to the same request";
        let stray = "had an in_reply_to that is not the msg_id of a request of the client";
        let borrowed = "had a src that is not the sending node, which is allowed for forwarded messages";

        let mut sentences = Vec::new();
        sentences.extend(self.cut_short.as_ref().map(|(limit, at)| {
            format!("the operations ended early, after {}: a test records at most {limit}", Seconds(*at))
        }));
        sentences.extend(describe_unexpected(&self.late_answers, "response", late));
        sentences.extend(describe_unexpected(&self.repeated_answers, "response", repeated));
        sentences.extend(describe_unexpected(&self.stray_answers, "response", stray));
        sentences.extend(describe_unexpected(&self.borrowed_names, "message", borrowed));
        sentences.extend(self.polling.iter().map(|(node, at)| {
            format!(
                "n{node} polls without waiting, first at {}: a handler checks a condition in a loop. In virtual time the loop \
                 runs only when something happens; wait with node.sleep",
                Seconds(*at)
            )
        }));

        let notes =
            self.notes.iter().map(|text| Note { text: text.clone(), topic: self.topics.of(text).cloned() });
        let unused = self.describe_unused_nodes().map(|text| Note::about(Topic::UnusedNodes, text));
        notes.chain(sentences.into_iter().map(Note::from)).chain(unused).collect()
    }

    /// Lists the nodes that got no request.
    fn describe_unused_nodes(&self) -> Option<String> {
        const LISTED_MAX: usize = 10;
        let (unused, has_too_few_clients) = &self.unasked;
        unused.first()?;

        let nodes = list_at_most(unused.iter().map(|node| format!("n{node}")), LISTED_MAX);
        let reason = if *has_too_few_clients {
            "there are more nodes than clients"
        } else {
            "there were fewer operations than clients"
        };
        Some(format!("no client sent a request to {nodes}: {reason}"))
    }
}

/// Adds the lines of a test in the order of the full summary.
struct Writer<'a> {
    results: &'a Results,
    main: Option<&'a MainFinding<'a>>,
    lines: Lines,
}

/// Returns the kind of a line that a short summary has only under a condition.
const fn short_if(is_short: bool, kind: Kind) -> Kind {
    if is_short { kind } else { Kind::Detail }
}

impl Writer<'_> {
    fn is_main_reason(&self, is_wanted: impl Fn(&Reason) -> bool) -> bool {
        self.main.is_some_and(|main| is_wanted(main.reason))
    }

    /// Returns the kind of a line that explains the main finding, unless an exception does.
    fn mistake_if(&self, is_explaining: bool) -> Kind {
        short_if(is_explaining && !self.results.is_exception_main(), Kind::Mistake)
    }

    /// Adds sentences, of which only the first has this kind.
    fn add_first_as(&mut self, kind: Kind, sentences: impl IntoIterator<Item = String>) {
        let mut sentences = sentences.into_iter();
        self.lines.add(kind, sentences.next());
        self.lines.add(Kind::Detail, sentences);
    }

    fn complete_test(&mut self) {
        let results = self.results;
        let limits = results.excuse.iter();
        let is_unknown = results.verdict == Verdict::Unknown && results.failure.is_none();
        if is_unknown {
            // Without wrong results, a limit of the test is the reason for the verdict.
            self.lines.add(Kind::Detail, limits.clone().chain(&results.unapplied));
        }
        self.logged();
        self.reasons();

        let loss_kind = short_if(self.main.is_some(), Kind::Note);
        if results.failure.is_some() {
            self.swapped();
            self.causes();
            self.add_first_as(loss_kind, results.losses.clone());
            // The test is incomplete, so the results of the checkers are not reliable.
            return self.errors();
        }

        // The reason of the verdict comes before the remarks of a checker that found nothing wrong.
        let are_counts_first = (results.finding.verdict() == Verdict::Valid
            && results.stats.verdict != Verdict::Valid)
            || matches!(results.main_reason(), Some(Reason::NoSuccess(_)))
                && results.reasons.contains(&Reason::Anomaly);
        if are_counts_first {
            self.counts();
        }
        self.finding();
        self.add_first_as(loss_kind, results.losses.clone());
        if !are_counts_first {
            self.counts();
        }

        self.lines.add(Kind::Detail, limits.filter(|_| !is_unknown));
        self.lines.0.extend(results.observations().into_iter().map(Line::of_note));
    }

    fn last_notes(&mut self) {
        let Results { other_findings, hops, failure, logged, .. } = self.results;
        self.lines.add(Kind::Note, other_findings);
        if failure.is_none() {
            self.lines.add(Kind::Note, hops.iter().map(|hop| format!("endless messages: {hop}")));
        }
        self.lines.add(Kind::Note, &logged.ignored);
    }

    fn logged(&mut self) {
        let kind = if self.results.is_exception_main() { Kind::Mistake } else { Kind::Logged };
        let kind = short_if(self.is_main_reason(|reason| !matches!(reason, Reason::Unsupported(_))), kind);
        self.lines.add(kind, self.results.logged.cause.as_ref().map(|cause| &cause.sentence));
    }

    /// Adds the reasons that concern single nodes. The checker and the counts explain their own results.
    fn reasons(&mut self) {
        let results = self.results;
        for reason in &results.reasons {
            let main = self.main.filter(|main| main.reason == reason);
            self.lines.add_headline(main.and_then(|main| main.headline.as_ref()));
            let kind = |kind| short_if(main.is_some(), kind);
            match reason {
                Reason::Ended(_) => self.failure(kind(Kind::Example)),
                Reason::ProtocolError => self.protocol_errors(kind(Kind::Example)),
                Reason::Unresponsive => {
                    let nodes = results.silent.iter().map(|node| results.describe_unresponsive(node));
                    self.add_first_as(kind(Kind::Example), nodes);
                }
                Reason::NoRecovery => self.add_first_as(kind(Kind::Finding), results.stuck.clone()),
                Reason::Unsupported(_) => {
                    let sentences = results.unsupported.iter().map(|f| {
                        format!("every {f} failed with error 10, not supported: the node does not handle this request")
                    });
                    self.add_first_as(kind(Kind::Mistake), sentences);
                }
                Reason::Unread(_) => {
                    let remark = results.maelstrom_remark("it checks only the other nodes");
                    let sentences = results.unread.iter().map(|(node, f)| {
                        let failure = match results.refused_finals.get(node) {
                            Some((_, code)) => format!("responded to its final {f} with error {}", code.0),
                            None => format!("answered no final {f}"),
                        };
                        format!("n{node} {failure}, so its state was not checked{remark}")
                    });
                    self.lines.add(Kind::Detail, sentences);
                }
                Reason::Unmet(_, Violation { sentence, .. })
                | Reason::UnreadKeys(sentence)
                | Reason::EarlierFile(sentence)
                | Reason::Gap(sentence) => {
                    self.lines.add(kind(Kind::Finding), [sentence]);
                }
                Reason::CutPlan => self.lines.add(kind(Kind::Finding), [CUT_PLAN]),
                _ => {}
            }
        }
    }

    fn failure(&mut self, kind: Kind) {
        let Some(Failure { node, at, reason, line, .. }) = &self.results.failure else { return };
        let start = format!("n{node} ended the test after {}: ", Seconds(*at));
        self.lines.0.push(Line::new(kind, format!("{start}{reason}")).short_from(start.len()));
        self.lines.add(kind, line.iter().map(|line| format!("the line: {line}")));
        self.lines.add(kind, &self.results.hops);
        if self.results.breaches.is_empty() {
            self.debugger();
        }
    }

    /// `kind` is that of the first error.
    fn protocol_errors(&mut self, mut kind: Kind) {
        let results = self.results;
        if self.is_main_reason(|reason| matches!(reason, Reason::Ended(_))) {
            kind = self.mistake_if(results.violation_behind_timeout().is_some());
        }
        for Failure { node, at, reason, line, unnoticed, count, .. } in &results.breaches {
            let times = if *count > 1 { format!(", {count} times") } else { String::new() };
            self.lines.add(kind, [format!("protocol error of n{node} at {}{times}: {reason}", Seconds(*at))]);
            self.lines.add(kind, line.iter().map(|line| format!("the line: {line}")));
            kind = Kind::Detail;
            let instead = unnoticed.iter().filter(|_| results.is_valid_in_maelstrom());
            self.lines.add(kind, instead.map(|instead| format!("Maelstrom does not report this: {instead}")));
        }
        self.debugger();
    }

    fn debugger(&mut self) {
        let failures = self.results.failure.iter().chain(&self.results.breaches);
        if failures.filter_map(|failure| failure.line.as_deref()).any(is_from_pdb) {
            let is_explaining =
                self.is_main_reason(|reason| matches!(reason, Reason::Ended(_) | Reason::ProtocolError));
            self.lines.add(self.mistake_if(is_explaining), [DEBUGGER]);
        }
    }

    fn swapped(&mut self) {
        let Some((node, client)) = self.results.swapped else { return };
        let kind = self.mistake_if(self.is_main_reason(|reason| matches!(reason, Reason::Ended(_))));
        self.lines.add(
            kind,
            [format!("n{node} sent itself a message with src {client}: src and dest may be swapped")],
        );
    }

    fn causes(&mut self) {
        let mut is_short = self.main.is_some_and(|main| main.has_cause);
        for why in &self.results.why {
            self.lines.0.push(Line::of_cause(if is_short { Kind::Cause } else { Kind::FurtherCause }, why));
            is_short = false;
        }
    }

    /// Adds the sentences of the workload's checker, and the causes of its anomalies.
    fn finding(&mut self) {
        let results = self.results;
        let is_main = self.is_main_reason(|reason| *reason == Reason::Anomaly);
        let mut anomalies = self.add_headline().into_iter();
        let is_explained = results.is_explained_by_isolation();
        if results.is_isolated && results.finding.verdict() == Verdict::Invalid {
            let kind = self.mistake_if(is_main && (is_explained || results.why.is_empty()));
            let is_beside_timeouts = self.is_main_reason(|reason| matches!(reason, Reason::NoSuccess(_)));
            self.lines.add(if is_beside_timeouts { Kind::Note } else { kind }, [ISOLATED]);
        }

        if is_explained {
            self.lines.0.extend(anomalies.next().filter(Line::is_short).map(Line::at_end));
            let cause = results.why.first().filter(|_| self.main.is_some_and(|main| main.has_cause));
            return self.lines.0.extend(cause.map(|why| Line::of_cause(Kind::Cause, why).at_end()));
        }

        // The list of anomalies can be long, so the causes follow its first sentence.
        self.lines.0.extend(anomalies.next());
        self.causes();
        self.lines.0.extend(anomalies);
    }

    /// Adds the headline of the anomalies, and returns their lines.
    fn add_headline(&mut self) -> Vec<Line> {
        let results = self.results;
        let sentences = results.describe_anomalies();
        if let Some(main) = self.main.filter(|_| results.reasons.contains(&Reason::Anomaly)) {
            let headline = results.finding.headline();
            let finding = headline.as_ref().map(|headline| &headline.sentence);
            if *main.reason == Reason::Anomaly {
                self.lines.add_headline(finding);
                return anomaly_lines(sentences, headline.as_ref());
            }
            // Only hung writes come before an anomaly as its cause. It need not be a consequence of another reason.
            let link = if matches!(main.reason, Reason::NoSuccess(_)) && !results.is_isolated {
                "as a consequence"
            } else {
                "also"
            };
            let also = finding
                .or(sentences.first())
                .map(|finding| Line::new(Kind::Note, format!("{link}, {finding}")));
            self.lines.0.extend(also.map(Line::at_end));
        }
        let allowed = results.finding.allowed_anomalies();
        let note =
            |text| Note { topic: (allowed.as_ref() == Some(&text)).then_some(Topic::AllowedAnomalies), text };
        sentences.into_iter().map(note).map(Line::of_note).collect()
    }

    /// Adds the kinds of operations without enough successes, and the errors.
    fn counts(&mut self) {
        let Results { stats, workload, is_test, verdict, logged, .. } = self.results;
        if !is_test {
            return;
        }
        let remark = if is_in_maelstrom(workload) { INVALID_IN_MAELSTROM } else { "" };
        for f in stats.without_success.keys() {
            let is_main =
                self.is_main_reason(|reason| matches!(reason, Reason::NoSuccess(other) if other == f));
            self.lines.add(short_if(is_main, Kind::Finding), stats.explain_no_success(f, remark));
        }
        let is_main = self.is_main_reason(|reason| *reason == Reason::Unavailable);
        self.lines.add(short_if(is_main, Kind::Finding), stats.explain_availability());

        if *verdict != Verdict::Valid {
            self.errors();
            self.lines.add(Kind::Error, &logged.others);
        }
    }

    fn errors(&mut self) {
        let errors = &self.results.errors;
        let short = match self.main.map(|main| main.reason) {
            Some(Reason::NoSuccess(_) | Reason::Unavailable) => {
                // A node has handled a normal error that no client has got, and a hung request has got none.
                let may_be_result =
                    |error: &ErrorLine| error.is_to_clients && self.results.first_hung.is_none();
                errors
                    .iter()
                    .position(|error| error.is_suspicious || may_be_result(error))
                    .zip(Some(Kind::Example))
            }
            Some(Reason::Anomaly) => {
                // A refused `cas` is normal, so it is no lead beside another cause.
                let cause = self.results.why.first();
                let is_lead = |error: &ErrorLine| {
                    let has_message = |id: &u64| error.messages.binary_search(id).is_ok();
                    error.is_absorbed && cause.is_none_or(|why| why.messages.iter().any(has_message))
                };
                errors.iter().position(is_lead).zip(Some(Kind::Note))
            }
            _ => None,
        };
        for (index, error) in errors.iter().enumerate() {
            let kind = match short {
                Some((chosen, kind)) if chosen == index => kind,
                _ if error.is_suspicious => Kind::Error,
                _ => Kind::NormalError,
            };
            self.lines.add(kind, [&error.sentence]);
        }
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
