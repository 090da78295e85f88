//! The results of a test as sentences.

use super::{Results, SilentNode};
use crate::workbench::checker::Verdict;
use crate::workbench::text::format::{Seconds, counted};
use crate::workbench::world::{Failure, UnexpectedReplies};

impl Results {
    /// The reasons for the verdict and further observations, the most important first.
    pub fn explain(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        if let Some(Failure { node, at, reason, line, .. }) = &self.failure {
            sentences.push(format!("n{node} ended the test after {}: {reason}", Seconds(*at)));
            sentences.extend(line.as_ref().map(|line| format!("the line: {line}")));
        }
        // Maelstrom has the same checks. So if they fail, the verdict of Maelstrom is not valid either.
        let is_unnoticed = self.finding.verdict() == Verdict::Valid && self.stats.verdict == Verdict::Valid;
        for Failure { node, at, reason, line, unnoticed, count, .. } in &self.breaches {
            let times = if *count > 1 { format!(", {count} times") } else { String::new() };
            sentences.push(format!("protocol error of n{node} at {}{times}: {reason}", Seconds(*at)));
            sentences.extend(line.as_ref().map(|line| format!("the line: {line}")));
            let unnoticed = unnoticed.filter(|_| is_unnoticed);
            sentences.extend(unnoticed.map(|instead| format!("Maelstrom does not report this: {instead}")));
        }
        if self.failure.is_some() {
            sentences.extend(self.swapped.map(|(node, client)| {
                format!("n{node} sent itself a message with src {client}: src and dest may be swapped")
            }));
            // The test is incomplete, so the results of the checkers are not reliable.
            return sentences;
        }
        sentences.extend(self.silent.iter().map(|silent| silent.explain(is_unnoticed)));
        sentences.extend(self.unsupported.iter().map(|f| {
            format!("every {f} failed with error 10, not supported: the node does not handle this request")
        }));
        for (node, f) in &self.unread {
            let unnoticed = if is_unnoticed {
                ". Maelstrom does not report this: it checks only the other nodes"
            } else {
                ""
            };
            sentences.push(format!("n{node} answered no final {f}, so its state was not checked{unnoticed}"));
        }
        let is_isolated = self.is_isolated && self.finding.verdict() == Verdict::Invalid;
        if is_isolated {
            sentences.push(
                "no node sent a message to another node, so each node has only the values that its own clients wrote"
                    .to_owned(),
            );
        }
        // The isolation of the nodes already explains all missing values.
        if !is_isolated || !self.finding.is_mere_lack() {
            sentences.extend(self.finding.explain());
            sentences.extend(self.why.iter().map(|why| format!("why: {}", why.sentence)));
        }
        if self.is_test {
            sentences.extend(self.stats.explain());
        }
        sentences.extend(self.notes.iter().cloned());
        if let Some((bound, at)) = &self.cut_short {
            sentences.push(format!(
                "the operations ended early, after {}: a test records at most {bound}",
                Seconds(*at)
            ));
        }
        self.explain_answers(&mut sentences);
        for (node, at) in &self.polling {
            sentences.push(format!(
                "n{node} polls without waiting, first at {}: a handler checks a condition in a loop. In virtual time the loop \
                 runs only when something happens; wait with node.sleep",
                Seconds(*at)
            ));
        }
        sentences.extend(self.explain_unasked());
        sentences
    }

    /// Describes unexpected messages, which do not make a test invalid.
    fn explain_answers(&self, sentences: &mut Vec<String>) {
        let late = if self.was_paused {
            "arrived after the timeout of the client; a paused node may have delayed some of them"
        } else {
            "arrived after the timeout of the client. Maelstrom drops the connection if that client has ended"
        };
        for (replies, what, problem) in [
            (&self.late_answers, "response", late),
            (&self.repeated_answers, "response", "repeated an earlier response to the same request"),
            (
                &self.stray_answers,
                "response",
                "had an in_reply_to that is not the msg_id of a request of the client",
            ),
            (
                &self.borrowed_names,
                "message",
                "had a src that is not the sending node, which is allowed for forwarded messages",
            ),
        ] {
            if let UnexpectedReplies { count, first: Some(first) } = replies {
                sentences.push(format!(
                    "{} {problem}; the first {what}: {first}",
                    counted(usize::try_from(*count).unwrap_or(usize::MAX), what)
                ));
            }
        }
    }

    fn explain_unasked(&self) -> Option<String> {
        const SHOWN: usize = 10;
        let (unasked, are_clients_few) = &self.unasked;
        if unasked.is_empty() {
            return None;
        }
        let mut nodes: Vec<_> = unasked.iter().take(SHOWN).map(|node| format!("n{node}")).collect();
        if unasked.len() > SHOWN {
            nodes.push(format!("and {} more", unasked.len() - SHOWN));
        }
        let why = if *are_clients_few {
            "there are more nodes than clients"
        } else {
            "there were fewer operations than clients"
        };
        Some(format!("no client sent a request to {}: {why}", nodes.join(" ")))
    }
}

impl SilentNode {
    fn explain(&self, is_unnoticed: bool) -> String {
        let Self { node, since, asked } = self;
        let unnoticed = if is_unnoticed {
            ". Maelstrom does not report this: it counts missing responses and goes on"
        } else {
            ""
        };
        format!(
            "n{node} stopped responding: it answered none of {} since {}, and no fault affected the last \
             requests{unnoticed}",
            counted(*asked, "request"),
            Seconds(*since)
        )
    }
}
