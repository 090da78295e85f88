//! The errors that nodes wrote to stderr, and whether they can be the cause of the verdict.
//!
//! The lines that the starters log for normal errors, such as a timeout, are not listed.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use super::errors::{group_by, is_routine, shortened};
use super::excuses::active_times;
use crate::node::parse_dropped;
use crate::store::{parse_logged_error, refers_to_log};
use crate::telemetry::ignored_options::parse_ignored;
use crate::time::{Duration, Instant};
use crate::wire::error::ErrorCode;
use crate::workbench::cluster::{Failure, FailureKind};
use crate::workbench::history::Names;
use crate::workbench::text::format::counted;
use crate::workbench::text::log_line::{error_code, has_error_level, without_date};
use crate::workbench::text::pattern::pattern;
use crate::workbench::text::stack_trace::{Excerpt, reports_uncaught, without_cause, without_margin};
use crate::workbench::world::World;

/// Maximum number of errors that are described.
const LISTED_MAX: usize = 3;

/// Maximum number of different errors that are counted.
const TEXTS_MAX: usize = 100;

/// Maximum lines of a stack trace that are searched on each side of its error.
const TRACE_MAX: usize = 60;

/// Maximum time between an uncaught error and the exit that it causes.
const EXIT_DELAY_MAX: Duration = Duration::from_secs(1);

/// Maximum time from an uncaught error to the lines of other threads during the exit. An earlier error was handled.
const SHUTDOWN_MAX: Duration = Duration::from_millis(200);

/// The starts of the warnings and errors that a node of this crate logs.
const LOG_PREFIXES: [&str; 2] = ["messenger: warn: ", ERROR_PREFIX];
const ERROR_PREFIX: &str = "messenger: error: ";

/// The errors on the stderr of a test.
#[derive(Debug, Default)]
pub(crate) struct Logged {
    /// The error that stands before the other reasons, because they can be its consequences.
    pub(crate) cause: Option<LoggedCause>,
    /// A sentence for each of the most frequent other errors.
    pub(crate) others: Vec<String>,
    /// What nodes of this crate have ignored, which can be harmless: options, and responses to one-way messages.
    pub(crate) ignored: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct LoggedCause {
    pub(crate) node: usize,
    pub(crate) at: Instant,
    pub(crate) sentence: String,
    /// Whether the error is a mistake of the node. A correct node can write the others too.
    pub(crate) is_mistake: bool,
}

/// The times up to which an error of each [`Class`] can be the cause of the verdict.
#[derive(Clone, Copy)]
pub(super) struct Deadlines {
    pub(super) bug: Instant,
    pub(super) other: Instant,
}

impl Logged {
    /// Without `deadlines`, no error can be the cause of the verdict.
    pub(super) fn of(world: &World, deadlines: Option<Deadlines>, names: &Names) -> Self {
        let lines = stderr_by_node(world);
        let ignored = ignored_options(world).into_iter().chain(dropped_responses(world)).collect();
        if let Some(failure) = world.failure() {
            // The summary has the last lines of the node in place of other errors.
            let error = lines.get(&failure.node).and_then(|stderr| fatal_error(stderr, failure));
            let cause = error.map(|error| LoggedCause::of(&[error], true, names));
            return Self { cause, others: Vec::new(), ignored };
        }

        // A correct node can log errors while it starts, and from the first fault on.
        let first_fault = world.faults().iter().map(|window| window.from).min();
        let quiet = world.started()..first_fault.unwrap_or(Instant::END);
        let can_be_cause = |first: &Error| {
            deadlines.is_some_and(|Deadlines { bug, other }| match first.class {
                Class::Bug => first.at <= bug,
                Class::Other | Class::Routine => first.at <= other && quiet.contains(&first.at),
            })
        };

        let mut groups = group(errors(&lines).filter(|error| error.class != Class::Routine));
        // A node can log an exception that it handles during a fault, or while it starts, such as that for a missing file.
        let may_be_handled = |&Error { node, at, is_exception, is_uncaught, .. }: &Error| {
            is_exception
                && (at <= world.started()
                    || (!is_uncaught
                        && active_times(world, node).any(|(from, to)| (from..=to).contains(&at))))
        };
        groups.sort_by_cached_key(|group| {
            let first = &group[0];
            (first.class, may_be_handled(first), first.at, first.place.is_none(), first.line)
        });
        let cause = groups.iter().position(|group| can_be_cause(&group[0])).map(|index| {
            let group = groups.remove(index);
            let is_mistake = group[0].class == Class::Bug && !may_be_handled(&group[0]);
            LoggedCause::of(&group, is_mistake, names)
        });

        groups.sort_by_key(|group| (group[0].class, Reverse(group.len())));
        groups.truncate(LISTED_MAX - usize::from(cause.is_some()));
        Self { cause, others: groups.iter().map(|group| describe(group, names)).collect(), ignored }
    }
}

/// Returns the first line about options that a node of this crate has ignored.
pub(super) fn ignored_options(world: &World) -> Option<String> {
    world.journal().events.stderr_lines().find_map(|(.., line)| parse_ignored(line)).map(str::to_owned)
}

/// Returns the first line that `node/output/one_way.rs` has logged for each type, without its remark about the log.
fn dropped_responses(world: &World) -> Vec<String> {
    let mut kinds = BTreeSet::new();
    let sentences = world.journal().events.stderr_lines().filter_map(|(_, node, line)| {
        let (kind, text) = parse_dropped(line)?;
        kinds.insert(kind).then(|| format!("n{node} dropped {text}"))
    });
    sentences.take(LISTED_MAX).collect()
}

pub(super) fn errors(lines: &BTreeMap<usize, Stderr<'_>>) -> impl Iterator<Item = Error> {
    lines.iter().flat_map(|(&node, stderr)| stderr.errors(node))
}

pub(super) fn stderr_by_node(world: &World) -> BTreeMap<usize, Stderr<'_>> {
    let mut lines = BTreeMap::<usize, Stderr<'_>>::new();
    for (at, node, text) in world.journal().events.stderr_lines() {
        let stderr = lines.entry(node).or_default();
        stderr.times.push(at);
        stderr.lines.push(without_margin(text));
    }
    lines
}

/// The lines of one node, and their times.
#[derive(Default)]
pub(super) struct Stderr<'a> {
    times: Vec<Instant>,
    lines: Vec<&'a str>,
}

impl Stderr<'_> {
    /// Returns the errors in order.
    fn errors(&self, node: usize) -> impl Iterator<Item = Error> {
        let mut is_uncaught = false;
        (0..self.lines.len()).filter_map(move |line| {
            is_uncaught |= reports_uncaught(without_date(self.lines[line]));
            let mut error = self.error_in(line, node)?;
            error.is_uncaught = error.is_exception && mem::take(&mut is_uncaught);
            Some(error)
        })
    }

    /// Returns the error that the line with this index reports.
    fn error_in(&self, line: usize, node: usize) -> Option<Error> {
        let excerpt = Excerpt {
            before: &self.lines[line.saturating_sub(TRACE_MAX)..line],
            line: without_date(self.lines[line]).trim_end(),
            after: &self.lines[line + 1..self.lines.len().min(line + 1 + TRACE_MAX)],
        };
        let error = |class, text| Error { node, at: self.times[line], line, class, text, ..Error::default() };

        if let Some(text) = excerpt.missing_await() {
            return Some(Error { place: excerpt.place(), ..error(Class::Bug, text.to_owned()) });
        }
        // An error of the durable log ends a node of this crate.
        if let Some(text) = excerpt.line.strip_prefix(ERROR_PREFIX).and_then(parse_logged_error) {
            return Some(Error { is_exception: true, is_certain: true, ..error(Class::Bug, text) });
        }

        let mut is_exception = excerpt.is_exception();
        // A trace of the JVM can be longer than the excerpt.
        if is_exception && (Excerpt { after: &self.lines[line + 1..], ..excerpt }).is_wrapper() {
            return None;
        }
        is_exception = is_exception && !excerpt.is_handled();
        let place = is_exception.then(|| excerpt.place()).flatten();
        let excerpt = Excerpt { line: without_cause(excerpt.line), ..excerpt };
        let class = classify(excerpt.line, is_exception, place.is_some())?;
        let is_sentence =
            ["Error:", "Error ", "Exception while "].iter().any(|start| excerpt.line.starts_with(start));
        let is_certain = is_exception && (place.is_some() || !is_sentence);

        // If `main` returns or unwraps an error of the durable log, Rust's own text only refers to the logged line.
        let text = text(excerpt);
        (!refers_to_log(&text)).then(|| Error { is_exception, is_certain, place, ..error(class, text) })
    }
}

/// How sure it is that an error is a mistake of the node. The surest comes first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    /// An exception, a missing `await`, or an error of the protocol that no fault causes.
    Bug,
    /// Any other error. Correct nodes also log errors when a fault makes a peer unreachable.
    #[default]
    Other,
    /// An error response that correct nodes get, such as that for a missing key. It is not listed.
    Routine,
}

#[derive(Clone, Default)]
pub(super) struct Error {
    pub(super) node: usize,
    pub(super) at: Instant,
    /// The index of the line in the stderr of the node.
    pub(super) line: usize,
    class: Class,
    is_exception: bool,
    /// Whether it is an exception, and cannot be a plain sentence.
    pub(super) is_certain: bool,
    /// Whether the runtime reports that it has ended a thread or a task.
    pub(super) is_uncaught: bool,
    text: String,
    /// The file and line of an exception.
    place: Option<String>,
}

impl Error {
    /// What errors have in common that differ only in their values.
    pub(super) fn identity(&self) -> impl Ord + use<> {
        (self.class, pattern(&self.text), self.place.clone())
    }
}

/// Returns the class of a line that reports an error.
fn classify(line: &str, is_exception: bool, has_trace: bool) -> Option<Class> {
    let is_own = LOG_PREFIXES.iter().any(|prefix| line.starts_with(prefix));
    if !is_own && !is_exception && !has_error_level(line) {
        return None;
    }

    let name = line.split([':', ' ']).next().unwrap_or_default();
    Some(match error_code(line) {
        _ if has_trace => Class::Bug,
        Some(code) if is_routine(Some(code)) && !is_own => Class::Routine,
        Some(code) if is_routine(Some(code)) => Class::Other,
        Some(ErrorCode::NOT_SUPPORTED | ErrorCode::MALFORMED_REQUEST | ErrorCode::CRASH) => Class::Bug,
        // Without a trace, `Error` can also be the first word of a sentence.
        _ if is_exception && name != "Error" => Class::Bug,
        _ => Class::Other,
    })
}

/// Returns the text of an error. Rust prints that of a panic below its place.
fn text(Excerpt { line, after, .. }: Excerpt<'_>) -> String {
    match after.first() {
        Some(next) if line.contains(" panicked at ") && line.ends_with(':') => format!("{line} {next}"),
        _ => LOG_PREFIXES.iter().find_map(|prefix| line.strip_prefix(prefix)).unwrap_or(line).to_owned(),
    }
}

/// Returns the last exception that explains why a node has exited or has not responded to `init`.
///
/// Other threads can log more while a node exits, so a sure error wins over a line such as `Error: shutting down` within
/// [`SHUTDOWN_MAX`].
fn fatal_error(stderr: &Stderr<'_>, failure: &Failure) -> Option<Error> {
    let explains = |error: &Error| match failure.kind {
        FailureKind::Crash => error.is_exception && error.at + EXIT_DELAY_MAX >= failure.at,
        FailureKind::Timeout(_) => error.is_exception || error.class == Class::Bug,
        _ => false,
    };
    let is_sure = |error: &Error| (error.place.is_some(), error.class == Class::Bug);
    let errors: Vec<_> = stderr
        .errors(failure.node)
        .filter(|error| error.class != Class::Routine && explains(error))
        .collect();
    let last = errors.last()?.at;
    errors.into_iter().filter(|error| error.at + SHUTDOWN_MAX >= last).max_by_key(is_sure)
}

/// Groups the errors that differ only in their values. The earliest one of a group is its first.
pub(super) fn group(errors: impl Iterator<Item = Error>) -> Vec<Vec<Error>> {
    let mut errors: Vec<_> = errors.collect();
    errors.sort_by_key(|error| error.at);
    // Each class has its own limit, so that a flood of warnings hides no exception.
    let classes = group_by(errors, usize::MAX, |error| error.class).into_iter();
    classes.flat_map(|errors| group_by(errors, TEXTS_MAX, Error::identity)).collect()
}

pub(super) fn describe(group: &[Error], names: &Names) -> String {
    let Error { node, at, text, place, .. } = &group[0];
    let place = place
        .as_ref()
        .filter(|place| !text.contains(*place))
        .map(|place| format!(" ({place})"))
        .unwrap_or_default();
    let nodes: BTreeSet<_> = group.iter().map(|error| error.node).collect();
    let count = match group.len() {
        1 => String::new(),
        count => format!("; {} on {}", counted(count, "time"), counted(nodes.len(), "node")),
    };
    format!("on stderr of n{node} at {}: {}{place}{count}", names.time(*at), shortened(text))
}

impl LoggedCause {
    fn of(group: &[Error], is_mistake: bool, names: &Names) -> Self {
        Self { node: group[0].node, at: group[0].at, sentence: describe(group, names), is_mistake }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn errors(stderr: &str) -> Vec<Error> {
        let lines: Vec<_> = stderr.lines().map(without_margin).collect();
        Stderr { times: vec![Instant::START; lines.len()], lines }.errors(0).collect()
    }

    #[test]
    fn an_error_of_the_durable_log_is_quoted_without_its_path() {
        for (reason, expected) in
            [(", record 1: no", "stored record 1: no"), (" is damaged: no", "data folder is damaged: no")]
        {
            for ending in ["Error", "thread 'main' panicked at src/main.rs:3:9:\nthe node runs"] {
                let errors = errors(&format!(
                    "{ERROR_PREFIX}data folder /a/n0{reason}\n{ending}: Custom {{ kind: Other, error: see above }}"
                ));
                let texts: Vec<_> = errors.iter().map(|error| (&*error.text, error.is_exception)).collect();
                assert_eq!(texts, [(expected, true)]);
            }
        }
    }

    #[test]
    fn the_heading_of_a_runtime_marks_the_next_exception_as_uncaught() {
        let python = "Traceback (most recent call last):\n  File \"a.py\", line 1, in a\nTimeoutError";
        let frames = "\tat A.b(A.java:1)\n".repeat(TRACE_MAX + 1);
        let java = format!("java.lang.Error: no\n{frames}Caused by: a.TimeoutException\n\tat A.c(A.java:2)");
        for (stderr, expected) in [
            (format!("Exception in thread Thread-1 (f):\n{python}\n{python}"), &[true, false][..]),
            (format!("ERROR:asyncio:Task exception was never retrieved\nfuture: <Task>\n{python}"), &[true]),
            (format!("{java}\nException in thread \"a\" {java}"), &[false, true]),
            ("thread 'a' panicked at a.rs:1:2:\nno".to_owned(), &[true]),
            ("Error: error 13\nException while calling n1".to_owned(), &[]),
        ] {
            let found = errors(&stderr).into_iter().filter(|error| error.is_certain);
            assert_eq!(found.map(|error| error.is_uncaught).collect::<Vec<_>>(), expected, "{stderr}");
        }
    }

    #[test]
    fn lines_have_a_class() {
        for (line, class) in [
            ("KeyError: 'term'", Some(Class::Bug)),
            ("2026/01/01 00:00:01 panic: no leader", Some(Class::Bug)),
            ("error 10: gossip is not supported\r", Some(Class::Bug)),
            (
                "messenger: warn: line 3: this error is not sent: error 12 (malformed-request): no",
                Some(Class::Bug),
            ),
            ("messenger: warn: line 3: not JSON", Some(Class::Other)),
            ("ERROR:root:no term", Some(Class::Other)),
            ("2026-01-01T00:00:01.000Z [ERROR] raft: failed to heartbeat", Some(Class::Other)),
            ("2026-01-01T00:00:01.000Z\tERROR\tmain.go:5\tno term", Some(Class::Other)),
            ("1.7e+09\tERROR\tno term", Some(Class::Other)),
            ("ERROR[0000] no term", Some(Class::Other)),
            ("ERROR|no term", Some(Class::Other)),
            ("ERROR count is negative", Some(Class::Other)),
            ("ERROR_COUNT=0", None),
            ("error=nil", None),
            (
                "Exception in thread \"main\" java.lang.Error: wrong state:\n\tat A.b(A.java:1)",
                Some(Class::Bug),
            ),
            ("NotLeader: n1\n    at f (/a.js:1:2)", Some(Class::Bug)),
            ("raft.Node$Stale\n\tat A.b(A.java:1)", Some(Class::Bug)),
            ("NotLeader: n1", None),
            ("Actual: 2\n    at f (/a.js:1:2)", None),
            ("time=1 level=ERROR msg=no", Some(Class::Other)),
            ("error 0: no response from n1", Some(Class::Routine)),
            ("error 11: not the leader", Some(Class::Routine)),
            ("Error 11: not the leader", Some(Class::Routine)),
            ("TimeoutError: no response from n1, retrying", Some(Class::Bug)),
            ("Fatal: cannot open the log", Some(Class::Other)),
            ("error counting votes", Some(Class::Other)),
            ("panic: error 20: no key\ngoroutine 1 [running]:\nmain.f()\n\t/a/main.go:5", Some(Class::Bug)),
            ("AssertionError [ERR_ASSERTION]: Expected values to be strictly equal:", Some(Class::Bug)),
            (
                "Error: Cannot find module 'a'\nRequire stack:\n- /a.js\n    at f (/a.js:1:2)",
                Some(Class::Bug),
            ),
            ("  File \"a.py\", line 1, in f\nbecame leader", None),
            ("Trace: became leader\n    at f (/a.js:1:2)", None),
            ("ERRORS: 0", None),
            ("lastError: null", None),
            ("error count: 0", None),
            (r#"received {"text": "an ERROR here"}"#, None),
            ("state! level=error", None),
            (r#"received {"type":"error","code":13,"text":"error 13: no"}"#, None),
        ] {
            assert_eq!(errors(line).first().map(|error| error.class), class, "{line}");
        }
    }

    #[test]
    fn a_trace_identifies_an_exception_with_any_name() {
        let python = |error| {
            format!("Traceback (most recent call last):\n  File \"a.py\", line 1, in f\n    g()\n{error}\n")
        };
        let chained = "\nDuring handling of the above exception, another exception occurred:\n\n";
        for (stderr, expected) in [
            (format!("Exception in thread Thread-1 (f):\n{}", python("StopIteration")), "StopIteration"),
            (format!("{}{chained}{}", python("KeyError: 1"), python("NotLeader: n1")), "NotLeader: n1"),
            (format!("{}\n{chained}\n{}", python("KeyError: 1"), python("Stale")), "Stale"),
            ("failed: TypeError: no\n    at f (/a.js:1:2)".to_owned(), "failed: TypeError: no"),
            ("thread 'main' panicked at a.rs:1:2:\nno".to_owned(), "thread 'main' panicked at a.rs:1:2: no"),
        ] {
            let found: Vec<_> = errors(&stderr).into_iter().map(|error| (error.class, error.text)).collect();
            assert_eq!(found, [(Class::Bug, expected.to_owned())]);
        }
    }

    #[test]
    fn an_exception_in_a_group_or_a_cause_counts_with_its_line() {
        let group = [
            "  + Exception Group Traceback (most recent call last):",
            "  |   File \"a.py\", line 1, in f",
            "  | ExceptionGroup: unhandled errors in a TaskGroup (2 sub-exceptions)",
            "  +-+---------------- 1 ----------------",
            "    | Traceback (most recent call last):",
            "    |   File \"a.py\", line 2, in g",
            "    | Stale: 1",
            "    +---------------- 2 ----------------",
            "    | TimeoutError",
            "    +------------------------------------",
        ];
        let caused = |outer, cause| {
            format!("{outer}\n    at f (/a.js:1:2) {{\n  [cause]: {cause}:3:4) {{\n    errno: 1\n  }}\n}}")
        };
        for (stderr, expected) in [
            (group.join("\n"), vec![("Stale: 1", Some("a.py:2")), ("TimeoutError", None)]),
            (
                caused("Error: no", "TypeError: no\n      at g (/a.js"),
                vec![("TypeError: no", Some("a.js:3"))],
            ),
            (
                caused("Error: no", "AggregateError [ECONNREFUSED]: \n      at g (node:net"),
                vec![("AggregateError [ECONNREFUSED]:", None)],
            ),
        ] {
            let errors = errors(&stderr);
            let found: Vec<_> = errors.iter().map(|error| (&*error.text, error.place.as_deref())).collect();
            assert_eq!(found, expected);
        }
    }

    #[test]
    fn a_missing_await_is_a_bug_with_its_line() {
        let warning = "RuntimeWarning: coroutine 'save' was never awaited";
        let hint = "RuntimeWarning: Enable tracemalloc to get the object allocation traceback";
        for (stderr, place) in [
            (format!("/a/node.py:14: {warning}\n  save(total)\n{hint}"), Some("node.py:14 `save(total)`")),
            (format!("sys:1: {warning}\n{hint}"), None),
        ] {
            let found: Vec<_> =
                errors(&stderr).into_iter().map(|error| (error.class, error.text, error.place)).collect();
            assert_eq!(found, [(Class::Bug, warning.to_owned(), place.map(str::to_owned))]);
        }
    }

    #[test]
    fn a_line_during_the_exit_does_not_replace_the_exception() {
        let failure = Failure {
            node: 0,
            at: Instant::START,
            reason: String::new(),
            verdict: FailureKind::Crash.verdict(),
            line: None,
            unnoticed: None,
            count: 1,
            kind: FailureKind::Crash,
        };
        for (lines, expected) in [
            (vec!["KeyError: 1", "Error: shutting down"], "KeyError: 1"),
            (
                vec!["KeyError: 1", "TypeError: no", "    at f (/a.js:1:2)", "IoError: retrying"],
                "TypeError: no",
            ),
            (vec!["KeyError: 1", "TimeoutError: no", "    at f (/a.js:1:2)"], "TimeoutError: no"),
            (vec!["Error: slow", "Error: no such file"], "Error: no such file"),
        ] {
            let stderr = Stderr { times: vec![Instant::START; lines.len()], lines };
            assert_eq!(fatal_error(&stderr, &failure).unwrap().text, expected);
        }

        let times = vec![Instant::START, Instant::START + Duration::from_millis(500)];
        let stderr = Stderr { times, lines: vec!["TypeError: handled", "Error: no log"] };
        assert_eq!(fatal_error(&stderr, &failure).unwrap().text, "Error: no log");
    }

    #[test]
    fn a_flood_of_different_errors_hides_no_exception() {
        let texts: Vec<_> =
            (1..TEXTS_MAX + 5).map(|length| format!("error: {}", "x".repeat(length))).collect();
        let lines: Vec<_> =
            texts.iter().map(String::as_str).chain(["KeyError: 1", "KeyError: 'a'"]).collect();
        let groups = group(Stderr { times: vec![Instant::START; lines.len()], lines }.errors(0));

        assert_eq!(groups.len(), TEXTS_MAX + 1);
        assert_eq!(
            describe(&groups[0], &Names::default()),
            "on stderr of n0 at 0.000 s: KeyError: 1; 2 times on 1 node"
        );
    }
}
