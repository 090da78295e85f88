//! Recognizes the lines of stack traces on a node's stderr.

use std::fmt;

use super::starter;
use crate::json::text::beginning;

/// Maximum characters of a line of source code.
const SOURCE_MAX: usize = 80;

/// Maximum callers in a place. The innermost frames are often helpers, such as those that write a response.
const CALLERS_MAX: usize = 2;

/// Maximum further lines of the text of an error.
const TEXT_LINES_MAX: usize = 8;

/// The starts of the line of an exception that another one wraps, on the JVM and in Node.js.
const CAUSES: [&str; 2] = ["Caused by: ", "[cause]: "];

/// The first elements of the paths of Go's standard packages. The folder of their files varies.
const GO_PACKAGES: &str = "archive bufio bytes cmp compress container context crypto database embed encoding errors \
    expvar flag fmt hash html index internal io iter log maps math mime net os path reflect regexp runtime slices sort \
    strconv strings sync syscall text time unicode unique vendor weak";

/// Removes the indentation of a nested exception: the `|` in a group of Python, or the spaces before a cause of Node.js.
pub(crate) fn without_margin(line: &str) -> &str {
    let Some(text) = line.strip_prefix("  ").map(str::trim_start) else { return line };
    let is_cause = text.strip_prefix("[cause]: ").is_some_and(|cause| {
        names_error(cause) || (cause.starts_with(char::is_uppercase) && cause.contains(": "))
    });
    text.strip_prefix("| ").unwrap_or(if is_cause { text } else { line })
}

/// Removes the words before an exception that another one wraps.
pub(crate) fn without_cause(line: &str) -> &str {
    CAUSES.iter().find_map(|start| line.strip_prefix(start)).unwrap_or(line)
}

fn is_cause(line: &str) -> bool {
    CAUSES.iter().any(|start| line.starts_with(start))
}

/// Whether a line is neither empty nor indented.
pub(crate) fn is_plain(line: &str) -> bool {
    line.starts_with(|c: char| !c.is_whitespace())
}

/// Whether a line is a frame of a stack trace of the JVM, .NET, JavaScript or Ruby.
pub(crate) fn is_frame(line: &str) -> bool {
    !is_plain(line) && ["at ", "from "].iter().any(|word| line.trim_start().starts_with(word))
}

/// Whether a line has the form in which a runtime reports an uncaught error.
pub(crate) fn names_error(line: &str) -> bool {
    const PREFIXES: [&str; 11] = [
        "panic: ",
        "fatal error: ",
        "SIGSEGV: ",
        "SIGABRT: ",
        "Exception in thread ",
        "Fatal Python error: ",
        "FATAL ERROR: ",
        "Unhandled exception",
        "terminate called ",
        "** (",
        "Execution error ",
    ];
    if !is_plain(line) {
        return false;
    }

    let name = line.split([':', ' ']).next().unwrap_or_default();
    let is_variable = name.starts_with(char::is_lowercase) && !name.contains('.');
    let is_exception = !is_variable && (name.ends_with("Error") || name.ends_with("Exception"));
    let is_rust =
        line.starts_with("thread '") && (line.contains(" panicked at ") || line.contains(" overflowed "));
    // Ruby: node.rb:7:in `add': undefined method `+' for nil (NoMethodError)
    let is_ruby =
        line.split_once(' ').is_some_and(|(place, rest)| place.ends_with(":in") && rest.contains("': "));
    is_exception
        || is_rust
        || is_ruby
        || is_cause(line)
        || PREFIXES.iter().any(|prefix| line.starts_with(prefix))
}

/// Whether a runtime reports with this line that an exception has ended a thread or a task. The exception can follow later.
pub(crate) fn reports_uncaught(line: &str) -> bool {
    const STARTS: [&str; 3] = ["Exception in thread ", "Exception in callback ", "panic: "];
    const ENDS: [&str; 2] =
        ["Task exception was never retrieved", "terminated with exception (report_on_exception is true):"];
    STARTS.iter().any(|start| line.starts_with(start))
        || ENDS.iter().any(|end| line.trim_end().ends_with(end))
        || (line.starts_with("thread '") && names_error(line))
}

/// Returns the name with which a stack trace begins, such as `NotLeader` in `NotLeader: n1`.
fn trace_name<'a>(line: &'a str, next: Option<&&str>) -> Option<&'a str> {
    let name = line.split(':').next()?;
    // A single word can also begin the last line of an error's text, as in `Actual: 2`.
    let has_words = name.chars().skip(1).any(|c| c.is_ascii_uppercase()) && name.contains(char::is_lowercase);
    let is_class = name.contains('.') || name.starts_with(char::is_uppercase);
    let is_name = is_class
        && (has_words || name == "Trace")
        && name.chars().all(|c| c.is_alphanumeric() || "_.$".contains(c));
    (is_name && next.is_some_and(|line| is_frame(line))).then_some(name)
}

/// A line of stderr, and the lines around it.
#[derive(Clone, Copy)]
pub(crate) struct Excerpt<'a> {
    pub(crate) before: &'a [&'a str],
    pub(crate) line: &'a str,
    pub(crate) after: &'a [&'a str],
}

impl<'a> Excerpt<'a> {
    /// Whether the line names an exception. The trace identifies one with an unusual name.
    pub(crate) fn is_exception(self) -> bool {
        let Self { line, after, .. } = self;
        // The JVM quotes the name of the thread, and has the exception in the same line.
        let is_heading = line.starts_with("Exception ")
            && line.ends_with(':')
            && !line.starts_with("Exception in thread \"");
        let has_frames = after.first().is_some_and(|line| is_frame(line))
            && (line.contains("Error") || line.contains("Exception"));
        // `console.trace` prints frames without an error.
        let has_own_name = trace_name(line, after.first()).is_some_and(|name| name != "Trace");
        is_plain(line)
            && !is_heading
            && (names_error(line) || self.ends_traceback() || has_frames || has_own_name)
    }

    /// Whether the line follows the frames of a Python traceback.
    fn ends_traceback(self) -> bool {
        let above_frames = self.before.iter().rfind(|line| !line.starts_with(' '));
        above_frames.is_some_and(|line| line.starts_with("Traceback (most recent call last)"))
    }

    /// Whether the JVM or Node.js has wrapped another exception in this one. That one follows the frames.
    pub(crate) fn is_wrapper(self) -> bool {
        let has_frames = self.after.first().is_some_and(|line| is_frame(line));
        has_frames && self.after.iter().find(|line| is_plain(line)).is_some_and(|line| is_cause(line))
    }

    /// Whether Python has raised another exception in place of this one. A cause in the user's code stays.
    pub(crate) fn is_handled(self) -> bool {
        self.after.iter().find(|line| !line.trim().is_empty()).is_some_and(|next| {
            next.starts_with("During handling of the above")
                || (next.starts_with("The above exception was the direct cause") && self.place().is_none())
        })
    }

    /// Returns the text of Python's warning about a missing `await`, without its place.
    pub(crate) fn missing_await(self) -> Option<&'a str> {
        let start = self.line.find("RuntimeWarning: coroutine ")?;
        self.line.ends_with(" was never awaited").then(|| &self.line[start..])
    }

    /// Returns the innermost frames of the user's code, such as ``node.py:12 `total += n`, called from node.py:40``.
    ///
    /// Only Python prints lines of source code. If all frames are of a starter's runtime, this returns these.
    pub(crate) fn place(self) -> Option<String> {
        let is_of_go = self.line.starts_with("panic: ") || self.line.starts_with("fatal error: ");
        let go = if is_of_go { first_goroutine(self.after) } else { &[] };
        let go = go.windows(2).filter_map(|lines| go_frame(lines[0], lines[1]));

        let below: Vec<_> = if self.line.contains(" panicked at ") {
            rust_frames(self.after)
        } else {
            self.frames_below().collect()
        };

        let frames = self.own_frame().into_iter().chain(self.python_frames()).chain(go).chain(below);
        let mut frames: Vec<_> = frames.filter(|frame| !is_of_library(frame.path)).collect();
        // A backtrace of Rust repeats the place of the panic.
        if self.own_frame().is_some() {
            frames.dedup_by_key(|frame| frame.to_string());
        }
        let Some((innermost, callers)) = frames_of_user(&frames).split_first() else {
            return self.heading_of_node_js().map(|frame| frame.to_string());
        };

        let mut place = innermost.to_string();
        if !innermost.source.is_empty() {
            place = format!("{place} `{}`", beginning(innermost.source, SOURCE_MAX));
        }
        let callers: Vec<_> = callers.iter().take(CALLERS_MAX).map(Frame::to_string).collect();
        Some(if callers.is_empty() { place } else { format!("{place}, called from {}", callers.join(", ")) })
    }

    /// Node.js prints the place of a syntax error, the code, a row of `^` and an empty line above the error.
    fn heading_of_node_js(self) -> Option<Frame<'a>> {
        let mut above = self.before.iter().rev().take(4);
        let (path, number) = above.find_map(|line| {
            line.rsplit_once(':').filter(|(path, _)| path.contains('/') && path.ends_with("js"))
        })?;
        Frame::new(path, number).filter(|_| self.line.starts_with("SyntaxError") && !is_of_library(path))
    }

    /// If `logging` cannot format a message, it prints the frames of its caller below the error.
    fn python_frames(self) -> impl Iterator<Item = Frame<'a>> {
        let below = self.after.strip_prefix(&["Call stack:"]).unwrap_or_default();
        let callers = below.split(|line| is_plain(line)).next().unwrap_or_default();
        [self.before, callers].into_iter().flat_map(|lines| {
            let trace = (0..lines.len()).rev().take_while(|&index| lines[index].starts_with(' '));
            trace.filter_map(|index| python_frame(lines[index], lines.get(index + 1).copied()))
        })
    }

    /// The text of an error can have several lines, so its frames need not follow at once.
    fn frames_below(self) -> impl Iterator<Item = Frame<'a>> {
        let is_text = |&(index, line): &(usize, &&str)| {
            !is_frame(line) && !names_error(line) && trace_name(line, self.after.get(index + 1)).is_none()
        };
        let text = self.after.iter().enumerate().take(TEXT_LINES_MAX).take_while(is_text);
        self.after[text.count()..].iter().take_while(|line| is_frame(line)).filter_map(|line| frame(line))
    }

    /// Returns the place that Ruby, Rust and Python's warnings print in the line of the error.
    fn own_frame(self) -> Option<Frame<'a>> {
        if let Some(text) = self.missing_await() {
            let (path, number) = self.line.strip_suffix(text)?.strip_suffix(": ")?.rsplit_once(':')?;
            // Without the line of code, the place is in the interpreter.
            let source = self.after.first()?.strip_prefix("  ")?;
            return Some(Frame { source, ..Frame::new(path, number)? });
        }

        let rust = self.line.split_once(" panicked at ").map(|(_, place)| place);
        let mut parts = rust.or_else(|| Some(self.line.split_once(":in ")?.0))?.split(':');
        Frame::new(parts.next()?, parts.next()?)
    }
}

/// Returns the innermost run of frames of the user's code, or all frames if there is none.
fn frames_of_user<'a, 'b>(frames: &'a [Frame<'b>]) -> &'a [Frame<'b>] {
    let is_of_runtime = |frame: &Frame<'_>| starter::is_of_runtime(frame.path, frame.function, frame.source);
    if !frames.iter().any(|frame| starter::is_entry(frame.function) && is_of_runtime(frame)) {
        return frames;
    }
    frames.split(is_of_runtime).find(|run| !run.is_empty()).unwrap_or(frames)
}

/// A line of a file. `function` and `source` are empty if the trace lacks them.
struct Frame<'a> {
    path: &'a str,
    number: u32,
    function: &'a str,
    source: &'a str,
}

impl<'a> Frame<'a> {
    fn new(path: &'a str, number: &str) -> Option<Self> {
        Some(Self { path, number: number.parse().ok()?, function: "", source: "" })
    }
}

impl fmt::Display for Frame<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.path.rsplit('/').next().unwrap_or_default(), self.number)
    }
}

/// Returns the lines of the goroutine that has the error. After a recovered panic, the frames of the recovery are left out.
fn first_goroutine<'a>(trace: &'a [&'a str]) -> &'a [&'a str] {
    let mut own = trace.iter().take_while(|line| !names_error(line));
    let start = own.position(|line| line.starts_with("goroutine ")).unwrap_or(trace.len());
    let lines = trace[start..].split(|line| line.is_empty()).next().unwrap_or_default();
    &lines[lines.iter().position(|line| line.starts_with("panic(")).unwrap_or(0)..]
}

/// Returns the frames of the backtrace below a panic of Rust. Each has a line with its function, and can have one with its place.
fn rust_frames<'a>(after: &'a [&'a str]) -> Vec<Frame<'a>> {
    let mut text = after.iter().take(TEXT_LINES_MAX).take_while(|line| !line.starts_with("thread '"));
    let start = text.position(|&line| line == "stack backtrace:").map_or(after.len(), |index| index + 1);
    after[start..].iter().take_while(|line| !is_plain(line)).filter_map(|line| frame(line)).collect()
}

/// Parses `  File "/home/ann/node.py", line 12, in on_read`, and the line of code below it.
fn python_frame<'a>(line: &'a str, next: Option<&'a str>) -> Option<Frame<'a>> {
    let (path, rest) = line.trim_start().strip_prefix("File \"")?.split_once("\", line ")?;
    let (number, function) = rest.split_once(", in ").unwrap_or((rest, ""));
    let source = next.and_then(|next| next.strip_prefix("    ")).unwrap_or_default().trim();
    Some(Frame { function, source, ..Frame::new(path, number.trim_end())? })
}

/// Parses `main.read(0x1)` and `\t/home/ann/main.go:12 +0x1d`, unless the function is of the standard library.
fn go_frame<'a>(call: &'a str, line: &'a str) -> Option<Frame<'a>> {
    let (path, number) = line.strip_prefix('\t')?.split(" +0x").next()?.rsplit_once(':')?;
    let function = call.rsplit_once('(').map_or(call, |(function, _)| function);
    let frame = Frame { function, ..Frame::new(path, number)? };
    (!is_standard_go(function.trim_start_matches("created by "))).then_some(frame)
}

pub(super) fn is_standard_go(function: &str) -> bool {
    let is_standard = |package| GO_PACKAGES.split(' ').any(|name| name == package);
    function == "panic" || function.split_once(['.', '/']).is_some_and(|(package, _)| is_standard(package))
}

/// Parses `at read (/home/ann/node.js:12:3)`, `at /home/ann/node.js:12:3` or `at Node.read(Node.java:12)`.
///
/// Ruby has `from /home/ann/node.rb:12:in 'read'`.
fn frame(line: &str) -> Option<Frame<'_>> {
    // Node.js opens the fields of an error in the line of its last frame.
    let line = line.trim().trim_end_matches(" {");
    if let Some(ruby) = line.strip_prefix("from ") {
        let (path, number) = ruby.split_once(":in ")?.0.rsplit_once(':')?;
        return Frame::new(path, number);
    }
    let frame = line.strip_prefix("at ").filter(|frame| !frame.starts_with("java."))?;
    let (function, place) =
        frame.strip_suffix(')').and_then(|frame| frame.split_once('(')).unwrap_or(("", frame));
    let (rest, last) = place.rsplit_once(':')?;
    let with_column = rest.rsplit_once(':').and_then(|(path, number)| Frame::new(path, number));
    let function = function.trim_start_matches("async ").trim_end();
    Some(Frame { function, ..with_column.or_else(|| Frame::new(rest, last))? })
}

pub(super) fn is_of_library(path: &str) -> bool {
    const FOLDERS: [&str; 11] = [
        "/lib/python",
        "/site-packages/",
        "/node_modules/",
        "/lib/ruby/",
        "/gems/",
        "/usr/share/gocode/",
        "/pkg/mod/",
        "/rustc/",
        "/rustlib/",
        "/.cargo/registry/",
        "/.cargo/git/",
    ];
    ["node:", "<", "library/std/", "library/core/", "library/alloc/"]
        .iter()
        .any(|start| path.starts_with(start))
        || FOLDERS.iter().any(|folder| path.contains(folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place_in(stderr: &str) -> Option<String> {
        let lines: Vec<_> = stderr.lines().collect();
        let error = lines.iter().position(|line| names_error(line)).unwrap();
        Excerpt { before: &lines[..error], line: lines[error], after: &lines[error + 1..] }.place()
    }

    #[test]
    fn the_place_is_the_innermost_frame_of_the_user() {
        for (stderr, expected) in [
            (
                "/a/node.js:7\n  await f();\n  ^^^^^\n\nSyntaxError: no\n    at wrap (node:internal/loader:1:2)",
                "node.js:7",
            ),
            (
                "Traceback (most recent call last):\n  File \"./node.py\", line 9, in a\n    b()\n  File \"/a b/node.py\", \
                 line 4, in b\n  File \"/usr/lib/python3.11/json/encoder.py\", line 180, in default\nTypeError: no",
                "node.py:4, called from node.py:9",
            ),
            (
                "panic: no\ngoroutine 7 [running]:\nmain.attempt.func1()\n\t/a/node.go:160 +0x4e\npanic({0x1, 0x2})\n\
                 \t/opt/go/src/runtime/panic.go:884 +0x212\nmain.handle()\n\t/a/main.go:31 +0x1d",
                "main.go:31",
            ),
            (
                "panic: no\n[signal]\n\ngoroutine 1 [running]:\nmain.f(...)\n\t/a/main.go:5\n\n\t/a/b.go:1",
                "main.go:5",
            ),
            (
                "TypeError: no\n    at f (node:internal/x:1:2)\n    at Object.read (/a (1)/node.js:12:3)",
                "node.js:12",
            ),
            ("TypeError: no\n    at JSON.parse (<anonymous>)\n    at file:///a/node.mjs:7:1", "node.mjs:7"),
            ("java.lang.Error: no\n\tat java.base/A.b(A.java:1)\n\tat Node.read(Node.java:8)", "Node.java:8"),
            ("/a/node.rb:7:in `add': undefined method `+' for nil (NoMethodError)", "node.rb:7"),
            ("thread 'main' panicked at src/log.rs:99:5:", "log.rs:99"),
            (
                "thread 'main' panicked at src/log.rs:99:5:\nno\nstack backtrace:\n   0: core::panicking::panic_fmt\n      \
                 at /rustc/1/library/core/src/panicking.rs:7:1\n   1: a::read\n      at ./src/log.rs:99:5\n   2: a::main\n      \
                 at ./src/main.rs:3:1\nnote: Some details are omitted",
                "log.rs:99, called from main.rs:3",
            ),
            (
                "fatal error: no\n\ngoroutine 1 [running]:\nsync.(*Mutex).Unlock(...)\n\t/opt/x/src/sync/mutex.go:5\n\
                 a/sync.Run()\n\ta/sync/run.go:7 +0x1\ncreated by net/http.(*Server).Serve\n\tnet/http/server.go:9 +0x1",
                "run.go:7",
            ),
            (
                "/usr/lib/ruby/3.1.0/set.rb:7:in `add': no (ArgumentError)\n\tfrom node.rb:4:in `run'",
                "node.rb:4",
            ),
            ("Error: mismatch\nExpected: 1\nActual: 2\n    at f (/a/node.js:4:1)", "node.js:4"),
        ] {
            assert_eq!(place_in(stderr).as_deref(), Some(expected), "{stderr}");
        }
    }

    #[test]
    fn the_runtime_of_a_starter_is_left_out() {
        let python = |frames: &[(u32, &str, &str)]| {
            let frames = frames.iter().map(|(line, name, source)| {
                format!("  File \"/a/set.py\", line {line}, in {name}\n    {source}\n")
            });
            frames.collect::<Vec<_>>().concat() + "TypeError: no"
        };
        let attempt = (163, "attempt", "result = function(*args)");
        let write =
            (190, "write", r#"await node.call(self.service, {"type": "write", "key": key, "value": value})"#);
        for (stderr, expected) in [
            (python(&[attempt, (253, "on_add", "await kv.write(1, a)"), write]), "set.py:253 `await kv.write(1, a)`"),
            (python(&[attempt, (253, "on_add", "send(a)"), (240, "send", "b[a]")]), "set.py:240 `b[a]`, called from set.py:253"),
            (python(&[attempt]), "set.py:163 `result = function(*args)`"),
            (
                "TypeError: no\n    at send (/a.js:48:1)\n    at Kv.write (/a.js:119:1)\n    at Object.read (/a.js:200:3)\n    \
                 at dispatch (/a.js:148:1)\n    at /a.js:165:1\n    at async spawn (/a.js:79:1)"
                    .to_owned(),
                "a.js:200",
            ),
            ("TypeError: no\n    at send (/a.js:4:1)\n    at f (/a.js:9:1)".to_owned(), "a.js:4, called from a.js:9"),
            (
                "panic: no\ngoroutine 7 [running]:\nmain.encode({0x1})\n\t/a/node.go:59 +0x1\nmain.handle(0x1)\n\
                 \t/a/main.go:31 +0x1d\nmain.attempt(0x1)\n\t/a/node.go:196 +0x1"
                    .to_owned(),
                "main.go:31",
            ),
        ] {
            assert_eq!(place_in(&stderr).as_deref(), Some(expected), "{stderr}");
        }
    }

    #[test]
    fn the_trace_of_another_error_is_not_used() {
        assert_eq!(place_in("KeyError: 1\nTypeError: no\n    at f (/a/node.js:12:3)"), None);
        assert_eq!(place_in("Error: slow\nsent\nTrace: leader\n    at f (/a/node.js:12:3)"), None);
        assert_eq!(place_in("Error: slow\nNotLeader: n1\n    at f (/a/node.js:12:3)"), None);
        assert_eq!(place_in("  File \"node.py\", line 4, in b\nsent\nKeyError: 1"), None);
    }
}
