//! Reads the reports of Go's race detector and of `ThreadSanitizer` from the lines of a node's stderr.

use super::stack_trace::{is_of_library, is_standard_go};

const LAST_LINE: &str = "==================";

/// Maximum lines of a report. A longer one counts with its accesses so far.
const LINES_MAX: usize = 1_000;

/// Parts of the paths of the standard libraries of C, C++ and Rust, and of the sanitizer.
const LIBRARIES: [&str; 5] = ["/usr/include/", "libsanitizer/", "compiler-rt/", "/rustc/", "/rustlib/"];

/// The report that a node is writing, if there is one.
#[derive(Default)]
pub(crate) struct RaceReader {
    /// The number of its lines so far.
    lines: usize,
    accesses: Vec<Access>,
    is_after_free: bool,
}

#[derive(Default)]
struct Access {
    /// Such as `read` or `previous atomic write`.
    kind: String,
    /// The innermost frame of the user's code, or else of a library.
    place: Option<(Code, String)>,
    /// Go prints a function in the line before its file.
    function: String,
    is_complete: bool,
}

/// Whose code a frame is, in the order in which a report prefers them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Code {
    User,
    Library,
    Standard,
}

impl RaceReader {
    /// Reads a line. At the end of a report, describes its accesses.
    pub(crate) fn read(&mut self, line: &str) -> Option<String> {
        if self.lines == 0 {
            let title = line.strip_prefix("WARNING: ThreadSanitizer: ").unwrap_or_default();
            // A race has this title if its earlier access is a `free`.
            self.is_after_free = title.starts_with("heap-use-after-free");
            if line == "WARNING: DATA RACE" || title.starts_with("data race") || self.is_after_free {
                self.lines = 1;
            }
            return None;
        }

        self.lines += 1;
        if line == LAST_LINE || self.lines == LINES_MAX {
            return self.finish();
        }
        if let Some(kind) = access_kind(line) {
            self.accesses.push(Access { kind, ..Access::default() });
        } else if let Some(access) = self.accesses.last_mut().filter(|access| !access.is_complete) {
            access.read_frame(line);
        }
        None
    }

    /// Ends the report that has begun, and describes its accesses.
    pub(crate) fn finish(&mut self) -> Option<String> {
        let Self { lines, accesses, is_after_free } = std::mem::take(self);
        if lines == 0 {
            return None;
        }
        let remark = if is_after_free { ", which freed the memory" } else { "" };
        Some(match &accesses[..] {
            [one, other, ..] => {
                format!("data race between the {} and the {}{remark}", one.describe(), other.describe())
            }
            _ => "it began to report a data race on stderr".to_owned(),
        })
    }
}

/// Parses `Read at 0x1 by goroutine 9:` or `  Previous write of size 4 at 0x1 by thread T1:`.
fn access_kind(line: &str) -> Option<String> {
    let (start, _) = line.trim_start().split_once(" at 0x")?;
    let kind = start.split(" of size ").next()?.to_lowercase();
    matches!(kind.trim_start_matches("previous ").trim_start_matches("atomic "), "read" | "write")
        .then_some(kind)
}

impl Access {
    /// Reads `  main.poll()`, `      /src/main.go:28 +0x39` or `    #0 poll /src/node.c:28:3 (node+0x12)`.
    fn read_frame(&mut self, line: &str) {
        self.is_complete = line.is_empty();
        // Other threads can log between the lines of a report.
        let Some(text) = line.strip_prefix("  ").map(str::trim) else { return };
        let (function, place) =
            if let Some((_, frame)) = text.strip_prefix('#').and_then(|rest| rest.split_once(' ')) {
                let frame = frame
                    .split(" (BuildId")
                    .next()
                    .and_then(|frame| frame.rsplit_once(" ("))
                    .map_or(frame, |(start, _)| start);
                frame.rsplit_once(' ').unwrap_or_default()
            } else if let Some(function) = text.strip_suffix("()") {
                return function.clone_into(&mut self.function);
            } else {
                (&*self.function, text.split(" +0x").next().unwrap_or_default())
            };

        let mut parts = place.split(':');
        let (Some(path), Some(number)) = (parts.next(), parts.next()) else { return };
        let code = if is_standard_go(function) || LIBRARIES.iter().any(|part| path.contains(part)) {
            Code::Standard
        } else if is_of_library(path) {
            Code::Library
        } else {
            Code::User
        };
        if self.place.as_ref().is_none_or(|(known, _)| code < *known) {
            let file = path.rsplit('/').next().unwrap_or_default();
            self.place = Some((code, format!("{file}:{number} ({function})")));
        }
    }

    fn describe(&self) -> String {
        match &self.place {
            Some((Code::User, place)) => format!("{} at {place}", self.kind),
            Some((_, place)) => format!("{} in a library at {place}", self.kind),
            None => format!("{} in a library or without line numbers", self.kind),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Option<String> {
        let mut reader = RaceReader::default();
        text.lines().find_map(|line| reader.read(line))
    }

    #[test]
    fn the_accesses_have_the_lines_of_the_user() {
        let go = "WARNING: DATA RACE\nRead at 0x1 by goroutine 9:\n  reflect.maplen()\n      /opt/go/src/reflect/a.go:1 +0x1\n\
            12:00:01 sent\n  main.poll()\n      /my node/main.go:28 +0x39\n  main.main()\n      /my node/main.go:3 +0x1\n\n\
            Previous write at 0x1 by main goroutine:\n  [failed to restore the stack]\n\n\
            Goroutine 9 (running) created at:\n  main.main()\n      /my node/main.go:4 +0x1\n==================";
        assert_eq!(
            read(go).unwrap(),
            "data race between the read at main.go:28 (main.poll) and the previous write in a library or without line numbers"
        );

        let c = "WARNING: ThreadSanitizer: data race (pid=7)\n  Write of size 4 at 0x1 by thread T2:\n    \
            #0 memcpy ../libsanitizer/a.cpp:8 (libtsan.so+0x1)\n    #1 add(int, int) /a/node.cc:5:3 (node+0x1) (BuildId: 1f)\n\n  \
            Previous atomic read of size 4 at 0x1 by thread T1:\n    #0 get /a/node.cc:9 (node+0x2)\n==================";
        assert_eq!(
            read(c).unwrap(),
            "data race between the write at node.cc:5 (add(int, int)) and the previous atomic read at node.cc:9 (get)"
        );
    }

    #[test]
    fn a_stack_without_the_user_names_its_library() {
        let report = "WARNING: DATA RACE\nRead at 0x1 by goroutine 9:\n  main.gossip()\n      /a/main.go:41 +0x1\n\n\
            Previous write at 0x1 by goroutine 8:\n  runtime.mapassign()\n      /go/src/runtime/map.go:1 +0x1\n  \
            lib.Init()\n      /go/pkg/mod/lib/node.go:49 +0x1\n  lib.Run()\n      /go/pkg/mod/lib/node.go:9 +0x1\n==================";
        assert!(read(report).unwrap().ends_with("previous write in a library at node.go:49 (lib.Init)"));
    }

    #[test]
    fn a_use_after_free_is_a_race_and_a_thread_leak_is_none() {
        let report = "WARNING: ThreadSanitizer: heap-use-after-free (pid=7)\n  Read of size 4 at 0x1 by thread T2:\n    \
            #0 get /a/node.c:15 (node+0x1)\n\n  Previous write of size 8 at 0x1 by thread T1:\n    \
            #0 free libsanitizer/a.cpp:7 (libtsan.so+0x1)\n    #1 grow /a/node.c:9 (node+0x2)\n==================";
        assert_eq!(
            read(report).unwrap(),
            "data race between the read at node.c:15 (get) and the previous write at node.c:9 (grow), which freed the memory"
        );
        assert_eq!(read(&report.replace("heap-use-after-free", "thread leak")), None);
    }

    #[test]
    fn a_report_needs_its_own_first_line_and_ends_at_the_limit() {
        assert_eq!(read("received WARNING: DATA RACE\n=================="), None);
        let report = |lines| format!("WARNING: DATA RACE{}", "\na".repeat(lines - 1));
        assert_eq!(read(&report(LINES_MAX - 1)), None);
        assert!(read(&report(LINES_MAX)).is_some());
    }
}
