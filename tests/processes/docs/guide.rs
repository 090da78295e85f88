//! The commands of the README and of the guide print what these pages show.
//!
//! A page is followed as a reader would. Its blocks mean:
//!
//! - `sh`: commands, which have to succeed;
//! - `console`: commands after `$ `, each with its output on a terminal of 80 by 24;
//! - `python`: the part "Your code" of `node.py`;
//! - `diff`: a change of one line of `node.py`.
//!
//! Where a seed does not repeat, as on a Mac or in a container, only the verdicts have to be those of the page.

use std::io::Read;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::{fs, iter};

use rustix::termios::{Winsize, tcsetwinsize};

use crate::node::reactor::open_terminal;
use crate::support::{Need, folder, has, interpreter, lacks, messenger, python, repository};

const CUT: &str = "[…]";
const YOUR_CODE: &str = "---- Your code ----\n";

fn page(name: &str) -> String {
    fs::read_to_string(repository().join(name)).unwrap()
}

/// Returns the language and the text of each block of code.
pub(super) fn blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    page.split("```").skip(1).step_by(2).map(|block| block.split_once('\n').unwrap())
}

/// Runs `messenger` on a terminal. Returns the exit status and all that it has written.
fn record_terminal(arguments: &str, folder: &Path) -> (Option<i32>, String) {
    let (mut controller, terminal) = open_terminal();
    tcsetwinsize(&terminal, Winsize { ws_row: 24, ws_col: 80, ws_xpixel: 0, ws_ypixel: 0 }).unwrap();
    let mut command = messenger(&arguments.split_whitespace().collect::<Vec<_>>());
    command.arg0("messenger").current_dir(folder).env("TERM", "xterm").env("NO_COLOR", "1");
    command.env_remove("COLUMNS").env_remove("LINES");
    command.stdin(Stdio::null()).stdout(terminal.try_clone().unwrap()).stderr(terminal);
    let mut child = command.spawn().unwrap();
    drop(command);

    // The read ends with EIO when the program has closed the terminal.
    let mut output = Vec::new();
    let _ = controller.read_to_end(&mut output);
    (child.wait().unwrap().code(), String::from_utf8(output).unwrap())
}

/// Like `record_terminal`, without lines of progress.
fn run_on_terminal(arguments: &str, folder: &Path) -> (Option<i32>, String) {
    let (status, output) = record_terminal(arguments, folder);
    let lines = output.lines().map(|line| without_escapes(line.rsplit('\r').next().unwrap()));
    (status, lines.collect::<Vec<_>>().join("\n"))
}

fn without_escapes(line: &str) -> String {
    let mut parts = line.split("\x1b[");
    let first = parts.next().unwrap();
    let others = parts.filter_map(|part| Some(part.split_once(|c: char| c.is_ascii_alphabetic())?.1));
    iter::once(first).chain(others).collect()
}

/// Joins the words of a text with single spaces, because the length of a time moves the ends of lines.
///
/// `*` replaces times and dates, the random ids of calls, and the checksum of a plan's times.
fn normalized(text: &str) -> String {
    let word = |word: &str| {
        let mut pairs = word.as_bytes().windows(2);
        let has_fraction = pairs.any(|pair| pair[0].is_ascii_digit() && pair[1] == b'.');
        if word.starts_with("regressions/") {
            format!("{}-*", word.rsplit_once('-').unwrap().0)
        } else if has_fraction || word.matches(|c: char| c.is_ascii_digit()).count() > 6 {
            let parts = word.split(|c: char| c.is_ascii_digit()).filter(|part| !part.is_empty());
            format!("*{}", parts.collect::<Vec<_>>().join("*"))
        } else {
            word.to_owned()
        }
    };
    text.split_whitespace().map(word).collect::<Vec<_>>().join(" ")
}

/// Returns whether the output is the shown text, in which each cut stands for any text.
fn is_shown(output: &str, shown: &str) -> bool {
    let (output, shown) = (normalized(output), normalized(shown));
    let mut parts = shown.split(CUT).map(str::trim).collect::<Vec<_>>().into_iter();
    let Some(rest) = output.strip_prefix(parts.next().unwrap()) else { return false };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    let rest = parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1));
    rest.is_some_and(|rest| rest.ends_with(last))
}

fn has_verdicts(output: &str, shown: &str) -> bool {
    [": INVALID", ": valid"].iter().all(|verdict| output.contains(verdict) || !shown.contains(verdict))
}

const SEARCHES_MAX: usize = 5;

/// Follows pages in a folder.
struct Reader {
    folder: PathBuf,
    /// Number of commands of `messenger` that have run.
    commands: usize,
    /// Whether seeds repeat, so that all output can be compared.
    is_exact: bool,
}

impl Reader {
    fn new(name: &str) -> Self {
        Self { folder: folder(name), commands: 0, is_exact: !lacks(Need::FixedAddresses) }
    }

    fn follow(&mut self, name: &str) {
        for (language, text) in blocks(&page(name)) {
            match language {
                "sh" => text.lines().for_each(|command| self.run(command, CUT)),
                "console" => self.follow_console(text),
                "python" => {
                    self.edit(|node| [node.split_once(YOUR_CODE).unwrap().0, YOUR_CODE, text].concat());
                }
                "py" => assert!(self.node().contains(text), "expected in the starter:\n{text}"),
                "diff" => {
                    let line = |sign| text.lines().find_map(|line| line.strip_prefix(sign)).unwrap();
                    assert!(self.node().contains(line('-')), "expected in node.py: {}", line('-'));
                    self.edit(|node| node.replace(line('-'), line('+')));
                }
                _ => {}
            }
        }
    }

    fn follow_first_console(&mut self, page: &str) {
        self.follow_console(blocks(page).find(|(language, _)| *language == "console").unwrap().1);
    }

    fn follow_console(&mut self, text: &str) {
        for part in text.strip_prefix("$ ").unwrap().split("\n$ ") {
            let (command, shown) = part.split_once('\n').unwrap_or((part, ""));
            self.run(command, shown);
        }
    }

    fn node(&self) -> String {
        fs::read_to_string(self.folder.join("node.py")).unwrap()
    }

    fn edit(&self, change: impl Fn(&str) -> String) {
        python(&self.folder.join("node.py"), &change(&self.node())).unwrap();
    }

    /// Runs a command, unless it needs cargo, perf or Maelstrom, or searches for a minute.
    fn run(&mut self, command: &str, shown: &str) {
        if let Some(name) = command.strip_prefix("cd ") {
            self.folder.push(name);
            if self.folder.join("node.py").exists() {
                // This selects the interpreter that starts fastest.
                self.edit(str::to_owned);
            }
        }
        let Some(arguments) = command.strip_prefix("messenger ") else { return };
        if self.folder.join("Cargo.toml").exists()
            || ["--for 60", "--flamegraph"].iter().any(|flag| arguments.contains(flag))
        {
            return;
        }

        // As the page says, a search in real time is repeated if its failure does not return.
        let (status, output) = iter::repeat_with(|| run_on_terminal(arguments, &self.folder))
            .take(SEARCHES_MAX)
            .find(|(_, output)| has(Need::VirtualTime) || !output.contains("did not fail again"))
            .expect("no search has repeated its failure");
        // In real time, a reduced test can miss its short partition.
        let has_passed_by_chance =
            !has(Need::VirtualTime) && output.contains("only the reduced test has passed");
        let shown = if has_passed_by_chance { ": valid" } else { shown };
        let is_expected = if self.is_exact { is_shown(&output, shown) } else { has_verdicts(&output, shown) };
        assert!(is_expected, "{command} prints:\n{output}\n\nThe page shows:\n{shown}");
        assert_eq!(status, Some(i32::from(shown.contains("INVALID"))), "{command}:\n{output}");
        self.commands += 1;
    }
}

#[test]
fn the_progress_names_the_test_of_a_task() {
    let (_, output) = record_terminal("test --task 1 --sim", &folder("progress"));
    assert!(output.contains("test 2 of 3: "), "{output}");
}

#[test]
fn the_readme_shows_a_failure() {
    let Some(_) = interpreter() else { return };
    let mut reader = Reader::new("readme");
    reader.follow("README.md");
    assert_eq!(reader.commands, 3);
}

#[test]
fn the_first_search_and_the_model_print_what_their_pages_show() {
    let mut reader = Reader::new("reference");
    reader.follow_first_console(&page("docs/explore.md"));

    let check = page("docs/check.md");
    let (_, section) = check.split_once("## A custom model").unwrap();
    let block = |wanted| blocks(section).find(|(language, _)| *language == wanted).unwrap().1;
    let Some(()) = python(&reader.folder.join("model.py"), block("python")) else { return };
    fs::write(reader.folder.join("history.txt"), block("text")).unwrap();
    reader.follow_first_console(section);
    assert_eq!(reader.commands, 2);
}

#[test]
fn the_manual_shows_the_output_of_bench() {
    if lacks(Need::Proc) {
        return;
    }
    // A debug build adds a note, and a busy machine adds a remark after `;`.
    let without_figures = |text: &str| {
        let lines = text.lines().filter(|line| !line.starts_with("note:"));
        let words = lines.flat_map(|line| line.split(';').next().unwrap().split_whitespace());
        let words = words.filter(|word| !matches!(*word, "ns" | "µs" | "ms" | "s"));
        let words = words.map(|word| if word.starts_with(|c: char| c.is_ascii_digit()) { "*" } else { word });
        words.collect::<Vec<_>>().join(" ")
    };
    let manual = page("docs/bench.md");
    let (_, shown) = blocks(&manual).find(|(language, _)| *language == "text").unwrap();
    let (status, output) = run_on_terminal("bench --time-limit 1", &folder("bench"));
    assert_eq!(status, Some(0), "{output}");
    assert!(
        is_shown(&without_figures(&output), &without_figures(shown)),
        "{output}\n\nThe manual shows:\n{shown}"
    );
}

#[test]
fn the_first_node_passes_fails_and_is_fixed() {
    let Some(_) = interpreter() else { return };
    let mut reader = Reader::new("first");
    reader.follow("docs/guide/1-first-node.md");
    reader.follow("docs/guide/2-read-a-failure.md");
    assert_eq!(reader.commands, 7);
}

#[test]
#[ignore = "slow"]
fn the_bug_is_found_shown_and_fixed() {
    let Some(_) = interpreter() else { return };
    let mut reader = Reader::new("search");
    reader.follow("docs/guide/3-search.md");
    assert_eq!(reader.commands, 5);
}

/// The programs of this chapter are doc tests. All other commands of the last two chapters need cargo.
#[test]
fn the_rust_starter_has_the_shown_files() {
    let mut reader = Reader::new("rust");
    reader.follow("docs/guide/4-rust-node.md");
    reader.follow("docs/guide/5-measure.md");
    assert_eq!(reader.commands, 1);
}

#[test]
fn only_times_and_cuts_are_wildcards() {
    assert!(is_shown("lost 5 at 0.010 s", "lost 5 at\n  12.5 s"));
    assert!(is_shown("a b c d", "a\n[…]\nc\n[…]"));
    for shown in ["lost 6 at 0.010 s", "lost 5", "5 at 0.010 s", "[…] at […] 5 […]", "[…] at"] {
        assert!(!is_shown("lost 5 at 0.010 s", shown), "{shown}");
    }
}
