//! Hints for slow tests in virtual time: most of their time is in starts, as with `go run`, or a node never waits.

use std::fs::File;
use std::io::Read as _;
use std::iter;
use std::path::Path;
use std::time::{Duration, Instant};

use super::program::Program;
use crate::time;
use crate::workbench::search_path;
use crate::workbench::world::World;

/// Minimum time of all starts for a hint.
const STARTS_MIN: Duration = Duration::from_secs(3);

/// Minimum virtual time without a wait for a hint. A start can be busy for a shorter time.
const BUSY_MIN: time::Duration = time::Duration::from_millis(500);

/// Bytes of a script that are searched for a launcher.
const SCRIPT_MAX: u64 = 4096;

/// The first words of commands that build or find a program at each start, and what to do instead.
const LAUNCHERS: &[(&[&str], &str)] = &[
    (&["go", "run"], "run `go build -o node` once, and use --bin ./node"),
    (&["cargo", "run"], "run `cargo build --release` once, and use the program in target/release"),
    (&["dotnet", "run"], "run `dotnet build -o out` once, and use the program in out"),
    (&["npx"], "compile once if necessary, and use --bin node -- FILE.js"),
    (&["npm"], "compile once if necessary, and use --bin node -- FILE.js"),
    (&["uv", "run"], "use --bin .venv/bin/python -- FILE.py"),
    (&["poetry", "run"], "use the interpreter that `poetry run which python` prints"),
];

/// The real time of tests, and the part of it until all nodes had responded to `init`.
#[derive(Default)]
pub(crate) struct SpeedHints {
    starting: Duration,
    total: Duration,
    /// Why a search does not copy the started nodes.
    pub(super) obstacle: Option<String>,
    has_hinted: bool,
    has_named_busy_node: bool,
    hints: Vec<String>,
}

/// Measures one test.
pub(super) struct Stopwatch {
    started: Instant,
    starting: Option<Duration>,
}

impl Stopwatch {
    pub(super) fn start() -> Self {
        Self { started: Instant::now(), starting: None }
    }

    pub(super) fn update(&mut self, world: &World) {
        if self.starting.is_none() && !world.is_starting() {
            self.starting = Some(self.started.elapsed());
        }
    }
}

impl SpeedHints {
    /// Adds a test that has ended, and makes the hint if the starts dominate.
    pub(super) fn add(&mut self, test: &Stopwatch, program: &Program) {
        let total = test.started.elapsed();
        self.total += total;
        self.starting += test.starting.unwrap_or(total);
        if self.has_hinted || self.starting < STARTS_MIN || 2 * self.starting < self.total {
            return;
        }

        self.has_hinted = true;
        let percent = 100.0 * self.starting.div_duration_f64(self.total);
        let obstacle =
            self.obstacle.as_ref().map(|reason| format!("the program is not copied, because {reason}"));
        let hint = advice(program)
            .or(obstacle)
            .map(|advice| format!("starting the nodes takes {percent:.0} % of the time: {advice}"));
        self.hints.extend(hint);
    }

    /// Makes a hint if a node was busy for most of a test. After a failure, the summary describes such a loop.
    pub(super) fn add_waits(&mut self, world: &World) {
        if self.has_named_busy_node || world.failure().is_some() || !world.silent_nodes().is_empty() {
            return;
        }
        let is_most =
            |busy: time::Duration| busy >= BUSY_MIN && busy.as_micros() > world.now().as_micros() / 4 * 3;
        if let Some((node, _)) = world.waits().busy.iter().find(|(_, busy)| is_most(**busy)) {
            self.has_named_busy_node = true;
            self.hints.push(format!("n{node} never waits, which makes virtual time slow: let its loop block until the next input or timer"));
        }
    }

    /// Returns each hint at most once.
    pub(super) fn take_hints(&mut self) -> Vec<String> {
        std::mem::take(&mut self.hints)
    }
}

/// Names the launcher of a program and its replacement. The launcher can also be in a script.
fn advice(program: &Program) -> Option<String> {
    let words = iter::once(program.path.as_os_str()).chain(program.args.iter().map(AsRef::as_ref));
    let words: Vec<_> = words.filter_map(|word| word.to_str()).collect();
    command_advice(&words)
        .or_else(|| script_advice(&read_beginning(&search_path::find(&program.path).ok()?)?))
}

fn script_advice(script: &str) -> Option<String> {
    let script = script.strip_prefix("#!")?;
    let interpreter = script.lines().next()?;
    // The other lines are commands only in a script of a shell.
    let is_shell = interpreter.split_whitespace().any(|word| word.ends_with("sh"));
    script.lines().take(if is_shell { usize::MAX } else { 1 }).find_map(|line| {
        let words =
            line.split_whitespace().skip_while(|word| matches!(*word, "exec" | "/usr/bin/env" | "-S"));
        command_advice(&words.collect::<Vec<_>>())
    })
}

fn command_advice(words: &[&str]) -> Option<String> {
    let (program, args) = words.split_first()?;
    let name = Path::new(program).file_name()?.to_str()?;
    let launcher = LAUNCHERS.iter().find(|(words, _)| words[0] == name && args.starts_with(&words[1..]));
    match launcher {
        Some((words, instead)) => Some(format!("`{}` runs at each start; {instead}", words.join(" "))),
        None => shim_advice(&search_path::find(Path::new(program)).ok()?),
    }
}

/// Recognizes a path such as `~/.pyenv/shims/python3`. The shims of rbenv, asdf and mise have this form, too.
fn shim_advice(path: &Path) -> Option<String> {
    let mut names = path.iter().rev().map(|name| name.to_string_lossy());
    let (name, folder, manager) = (names.next()?, names.next()?, names.next()?);
    let manager = manager.trim_start_matches('.');
    (folder == "shims").then(|| {
        format!(
            "{name} is a shim of {manager}; put the path that `{manager} which {name}` prints into the `#!` line of \
             the script, or into the command that starts it"
        )
    })
}

fn read_beginning(path: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    File::open(path).ok()?.take(SCRIPT_MAX).read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn launchers_are_found_in_commands_and_scripts() {
        assert!(command_advice(&["/usr/bin/go", "run", "."]).unwrap().contains("go build"));
        assert!(command_advice(&["/usr/bin/go", "tool"]).is_none());
        assert!(script_advice("#!/bin/sh\ncd src\nexec npx tsx node.ts\n").unwrap().starts_with("`npx`"));
        assert!(
            script_advice("#!/home/a/.pyenv/shims/python3\n")
                .unwrap()
                .contains("`pyenv which python3` prints into the `#!` line")
        );
        assert!(script_advice("#!/usr/bin/python3\nnpx = 1\n").is_none());
    }

    #[test]
    fn the_hint_comes_once_and_only_if_starts_dominate() {
        let (data, logs) = Default::default();
        let program = Program { path: "npx".into(), args: Vec::new(), data, logs, shows_stderr: false };
        let hints_after = |starts: &mut SpeedHints, starting| {
            starts.add(&Stopwatch { started: Instant::now(), starting: Some(starting) }, &program);
            starts.take_hints().pop().is_some()
        };

        let mut starts = SpeedHints { total: 100 * STARTS_MIN, ..SpeedHints::default() };
        assert!(!hints_after(&mut starts, STARTS_MIN));
        assert!(hints_after(&mut starts, 90 * STARTS_MIN));
        assert!(!hints_after(&mut starts, STARTS_MIN));
        assert!(!hints_after(&mut SpeedHints::default(), STARTS_MIN / 2));
    }
}
