//! The type of an exception on a node's stderr, and what that type says about its cause.

use super::stack_trace::{Excerpt, without_cause};

/// The types that a wrong program causes, and not a failed call. The names have no package.
const PROGRAMMING_ERRORS: [&str; 40] = [
    // Python, and its names in JavaScript, Ruby and Elixir
    "AssertionError",
    "AttributeError",
    "ImportError",
    "IndexError",
    "KeyError",
    "ModuleNotFoundError",
    "NameError",
    "NotImplementedError",
    "RecursionError",
    "SyntaxError",
    "TypeError",
    "UnboundLocalError",
    "ZeroDivisionError",
    // JavaScript
    "RangeError",
    "ReferenceError",
    // Ruby and Elixir
    "ArgumentError",
    "ArithmeticError",
    "BadMapError",
    "CaseClauseError",
    "FrozenError",
    "FunctionClauseError",
    "MatchError",
    "NoMethodError",
    "ThreadError",
    "UndefinedFunctionError",
    // The JVM and .NET
    "ArithmeticException",
    "ArrayIndexOutOfBoundsException",
    "ClassCastException",
    "ConcurrentModificationException",
    "IllegalMonitorStateException",
    "IndexOutOfBoundsException",
    "IndexOutOfRangeException",
    "InvalidCastException",
    "KeyNotFoundException",
    "NullPointerException",
    "NullReferenceException",
    "NumberFormatException",
    "StackOverflowError",
    "StringIndexOutOfBoundsException",
    "UnsupportedOperationException",
];

/// Those of these types that a correct node catches if a key is missing or has another value.
const ABOUT_KEYS: [&str; 4] = ["AssertionError", "IndexError", "KeyError", "KeyNotFoundException"];

/// Parts of the names of the types for a timeout, a broken connection or a cancelled task.
const INTERRUPTIONS: [&str; 11] = [
    "Timeout",
    ".timeout",
    "Connect",
    "Socket",
    "BrokenPipe",
    "ECONN",
    "EPIPE",
    "ETIMEDOUT",
    "Cancel",
    "AbortError",
    "Interrupt",
];

/// In Node.js, `fetch` reports each error of the network with one of these lines. Each counts as a type.
const FETCH_ERRORS: [&str; 2] = ["TypeError: fetch failed", "TypeError: terminated"];

/// The starts of panics and fatal errors, which have no type.
const FATAL: [&str; 8] = [
    "panic: ",
    "fatal error: ",
    "thread '",
    "SIGSEGV: ",
    "SIGABRT: ",
    "Fatal Python error: ",
    "FATAL ERROR: ",
    "terminate called ",
];

/// The name of a type as the line has it, such as `java.lang.Error`. A panic has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ExceptionType<'a>(Option<&'a str>);

impl<'a> ExceptionType<'a> {
    /// Reads the line that names an exception. If the JVM has wrapped one exception in another, the inner one counts.
    pub(crate) fn of(line: &'a str) -> Self {
        if FATAL.iter().any(|start| line.starts_with(start)) {
            return Self(None);
        }
        let line = without_heading(line);
        if let Some(name) =
            FETCH_ERRORS.into_iter().find(|name| line.ends_with(name)).or_else(|| code_of_node_js(line))
        {
            return Self(Some(name));
        }
        let is_class = |name: &&str| name.ends_with("Error") || name.ends_with("Exception");
        let first = first_word(line);
        // A logger can write its own words before the type, as in `Error in add: TypeError: no`.
        let is_alone = line[first.len()..].chars().next().is_none_or(|next| next != ' ');
        let is_name = first.contains('.')
            || (first.chars().skip(1).any(char::is_uppercase) && first.contains(char::is_lowercase));
        // `Error: ` is a logger's word only if a type follows at once.
        let words = if is_alone && is_class(&first) { 2 } else { usize::MAX };
        let labels = line.split(' ').take(words).filter_map(|word| word.strip_suffix(':'));
        let is_type = is_alone && is_name;
        let outer = labels.filter(|&label| !is_type && label != first).find(is_class).unwrap_or(first);

        let parts = line.split(": ").skip(1).map(first_word);
        let inner =
            parts.take_while(|name| outer.contains('.') && name.contains('.') && is_class(name)).last();
        let outer = Self(Some(outer));
        if outer.is_programming_error() { outer } else { inner.map_or(outer, |inner| Self(Some(inner))) }
    }

    /// Like [`of`](Self::of). The last line of a Python traceback always starts with the type.
    pub(crate) fn of_excerpt(excerpt: Excerpt<'a>) -> Self {
        if excerpt.ends_traceback() { Self(Some(first_word(excerpt.line))) } else { Self::of(excerpt.line) }
    }

    /// Whether this type ends a wait without any mistake, as `TimeoutError`, `ConnectException` and `CancelledError` do.
    pub(crate) fn is_interruption(self) -> bool {
        self.is_in(&FETCH_ERRORS)
            || self.0.is_some_and(|name| INTERRUPTIONS.iter().any(|word| name.contains(word)))
    }

    pub(crate) fn is_programming_error(self) -> bool {
        self.0.is_none() || self.is_in(&PROGRAMMING_ERRORS)
    }

    pub(crate) fn is_about_key(self) -> bool {
        self.is_in(&ABOUT_KEYS)
    }

    /// Whether an exception that this one wraps says more about the error.
    pub(crate) fn defers_to_cause(self) -> bool {
        !self.is_programming_error() && !self.is_in(&FETCH_ERRORS)
    }

    fn is_in(self, names: &[&str]) -> bool {
        self.0.and_then(|name| name.rsplit('.').next()).is_some_and(|name| names.contains(&name))
    }
}

/// Returns the name in `DOMException [TimeoutError]: …`. These two classes stand for many types.
fn code_of_node_js(line: &str) -> Option<&str> {
    let rest = ["DOMException [", "AggregateError ["].iter().find_map(|start| line.strip_prefix(start))?;
    Some(rest.split_once(']')?.0)
}

/// Removes what a runtime prints before the type.
fn without_heading(line: &str) -> &str {
    let line = without_cause(line);
    let jvm = line.strip_prefix("Exception in thread \"").and_then(|rest| Some(rest.split_once("\" ")?.1));
    let ruby = first_word(line).ends_with(":in").then(|| Some(line.rsplit_once(" (")?.1)).flatten();
    let others = ["Unhandled exception. ", "** (", "Execution error ("];
    jvm.or(ruby).or_else(|| others.iter().find_map(|start| line.strip_prefix(start))).unwrap_or(line)
}

fn first_word(text: &str) -> &str {
    text.split([' ', ')']).next().unwrap_or_default().trim_end_matches(':')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_type_is_found_in_the_line_of_each_runtime() {
        for (line, name) in [
            ("KeyError: 'TimeoutError'", "KeyError"),
            ("RuntimeError: node.TypeError: no", "RuntimeError"),
            ("_queue.Empty", "_queue.Empty"),
            ("AssertionError [ERR_ASSERTION]: no", "AssertionError"),
            ("failed: TypeError: no", "TypeError"),
            ("Error handling request: TypeError: no", "TypeError"),
            ("Timeout handler crashed: ReferenceError: no", "ReferenceError"),
            ("[n1] TimeoutError: no", "TimeoutError"),
            ("Error: TypeError: no", "TypeError"),
            ("Error: no", "Error"),
            ("Error: no response after TimeoutError: no", "Error"),
            ("Exception in thread \"a b\" java.lang.Error: timed out", "java.lang.Error"),
            ("a.CompletionException: a.ExecutionException: a.TimeoutException", "a.TimeoutException"),
            ("Caused by: java.lang.NullPointerException", "java.lang.NullPointerException"),
            ("a.rb:7:in `add': no method (a) (NoMethodError)", "NoMethodError"),
            ("a.rb:7:in `add': execution expired (Timeout::Error)", "Timeout::Error"),
            ("** (MatchError) no match", "MatchError"),
        ] {
            assert_eq!(ExceptionType::of(line), ExceptionType(Some(name)), "{line}");
        }
    }

    #[test]
    fn the_words_of_a_message_do_not_count() {
        for line in [
            "NameError: name 'election_timeout' is not defined",
            "TypeError: send() got an unexpected keyword argument 'timeout'",
            "ReferenceError: timeout is not defined",
            "java.lang.NullPointerException: Connect",
            "panic: error 20: no key",
            "thread 'main' panicked at a.rs:1:2: Timeout",
        ] {
            let kind = ExceptionType::of(line);
            assert!(kind.is_programming_error() && !kind.is_interruption(), "{line}");
        }
        let kind = ExceptionType::of("ValueError: Timeout");
        assert!(!kind.is_programming_error() && !kind.is_interruption());
    }
}
