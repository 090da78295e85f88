//! The lines of a node's stderr that explain its failure: the last lines, and the errors above a long stack trace.

use std::collections::{BTreeMap, VecDeque};

use crate::workbench::text::format::counted;
use crate::workbench::text::stack_trace::{is_frame, is_plain, names_error, without_margin};

/// Number of last lines that are kept.
const LAST_LINES: usize = 10;

/// Maximum number of errors. One crash can have several: a chain of causes, or panics of several threads.
const ERRORS_MAX: usize = 3;

/// Lines before an error. Python and Node.js print the faulty line of the source there.
const LINES_BEFORE: usize = 4;

/// Lines after an error: the rest of its text, and the innermost frames.
const LINES_AFTER: usize = 10;

/// Number of consecutive lines without indentation after which earlier errors are not part of a crash. Go ends some traces
/// with one such line for each register.
const PLAIN_LINES_MAX: usize = 50;

/// Selects lines while a node writes them.
#[derive(Default)]
pub(super) struct LastLines {
    /// Number of lines so far, which is the index of the next line.
    count: usize,
    last: VecDeque<String>,
    /// The latest errors, the oldest first.
    errors: Vec<Excerpt>,
    /// Number of lines since the last error or indented line.
    plain_lines: usize,
}

/// A line that names an error, and the lines around it.
struct Excerpt {
    /// The index of the line with the error.
    error: usize,
    lines: BTreeMap<usize, String>,
}

impl LastLines {
    pub(super) fn push(&mut self, line: String) {
        self.plain_lines = if is_plain(&line) { self.plain_lines + 1 } else { 0 };
        if self.plain_lines > PLAIN_LINES_MAX {
            self.errors.clear();
        }

        let index = self.count;
        let follows_error = self.errors.last().is_some_and(|excerpt| excerpt.includes(index));
        let begins_trace = is_frame(&line) && self.last.back().is_some_and(|previous| is_plain(previous));
        let error = if names_error(without_margin(&line)) {
            Some(index)
        } else {
            (begins_trace && !follows_error).then(|| index - 1)
        };

        for excerpt in self.errors.iter_mut().filter(|excerpt| excerpt.includes(index)) {
            excerpt.lines.insert(index, line.clone());
        }
        if self.last.len() == LAST_LINES {
            self.last.pop_front();
        }
        self.last.push_back(line);
        self.count += 1;

        if let Some(error) = error {
            self.add_error(error);
        }
    }

    /// Starts the excerpt of one of the last lines. It replaces the excerpt of an equal error.
    fn add_error(&mut self, error: usize) {
        let lines = self.numbered().filter(|(index, _)| index + LINES_BEFORE >= error).collect();
        let excerpt = Excerpt { error, lines };

        self.errors.retain(|earlier| earlier.text() != excerpt.text());
        if self.errors.len() == ERRORS_MAX {
            self.errors.remove(0);
        }
        self.errors.push(excerpt);
        self.plain_lines = 0;
    }

    /// The last lines with their indexes.
    fn numbered(&self) -> impl Iterator<Item = (usize, String)> {
        (self.count - self.last.len()..).zip(self.last.iter().cloned())
    }

    /// Takes the selected lines. A line such as `… 120 lines …` replaces those between them.
    pub(super) fn take(&mut self) -> Vec<String> {
        let mut selected: BTreeMap<_, _> = self.numbered().collect();
        selected.extend(std::mem::take(self).errors.into_iter().flat_map(|excerpt| excerpt.lines));

        let mut lines = Vec::new();
        let mut next = None;
        for (index, line) in selected {
            if let Some(next) = next.filter(|&next| next < index) {
                lines.push(format!("… {} …", counted(index - next, "line")));
            }
            lines.push(line);
            next = Some(index + 1);
        }
        lines
    }
}

impl Excerpt {
    const fn includes(&self, index: usize) -> bool {
        index <= self.error + LINES_AFTER
    }

    fn text(&self) -> &str {
        &self.lines[&self.error]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn select(stderr: &str) -> String {
        let mut last = LastLines::default();
        stderr.lines().for_each(|line| last.push(line.to_owned()));
        last.take().join("\n")
    }

    #[test]
    fn the_error_above_a_long_trace_is_kept() {
        let goroutine = "\ngoroutine 9 [select]:\nmain.gossip()\n\tmain.go:7 +0x17\n";
        for (error, frames) in [
            ("fatal error: concurrent map writes\n", goroutine),
            ("panic: no leader\nin term 3\n\tpanic: again\n", goroutine),
            (
                "Exception in thread \"main\" java.lang.IllegalStateException: no\nleader\n",
                "\tat N.run(N.java:4)\n",
            ),
            ("node.js:4\n  log.at(-1).term\n  ^\n\nTypeError: no term\n", "    at vote (node.js:4:3)\n"),
            ("NoQuorum [Refusal]: 1 of 3\n", "    at vote (node.js:4:3)\n"),
            (
                "node.rb:4:in `vote': no term (KeyError)\n\n  log.fetch(:term)\n     ^^^^^^\n",
                "\tfrom node.rb:9:in `run'\n",
            ),
            (
                "thread 'main' (7) panicked at main.rs:4:3:\nno term\nstack backtrace:\n",
                "   4: vote\n      at main.rs:4\n",
            ),
            ("  File \"node.py\", line 4, in vote\n    log[\"term\"]\nKeyError: 'term'\n", "  cleaning up\n"),
            ("Fatal Python error: Segmentation fault\n", "  File \"node.py\", line 4 in vote\n"),
        ] {
            let selected =
                select(&["started\n".repeat(100), error.to_owned(), frames.repeat(5_000)].concat());
            assert!(selected.contains(&[error, frames].concat()), "{selected}");
            assert!(selected.ends_with(frames.trim_end()) && selected.lines().count() < 30, "{selected}");
        }
    }

    #[test]
    fn omitted_lines_are_counted() {
        let selected = select(&format!("panic: no leader\n{}", "\tframe\n".repeat(25)));
        let frames = ["\tframe"; 10].join("\n");
        assert_eq!(selected, format!("panic: no leader\n{frames}\n… 5 lines …\n{frames}"));
    }

    #[test]
    fn the_latest_different_errors_are_kept() {
        let error = |cause| format!("Caused by: cause {cause}\n{}", "\tat N.run(N.java:4)\n".repeat(30));
        let selected = select(&[1, 2, 3, 4, 4, 4].map(error).concat());
        let counts = [1, 2, 3, 4].map(|cause| selected.matches(&format!("cause {cause}")).count());
        assert_eq!(counts, [0, 1, 1, 1]);
    }

    #[test]
    fn an_error_is_dropped_if_the_node_logs_on() {
        let after = |lines| select(&format!("KeyError: 7\n{}", "sent gossip\n".repeat(lines)));
        assert!(after(PLAIN_LINES_MAX).contains("KeyError"));
        assert_eq!(after(PLAIN_LINES_MAX + 1), ["sent gossip"; LAST_LINES].join("\n"));
    }
}
