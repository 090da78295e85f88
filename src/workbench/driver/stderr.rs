//! The stderr of a node. It goes to the node's log and the test's events, and is searched for assertions and the last lines.

use std::io;
use std::process::ExitStatus;

use super::program::Program;
use super::stderr_log::{Line, StderrLog};
use super::storage::{Storage, WriteError};
use crate::assertions::{Told, parse_value};
use crate::time::Instant;
use crate::workbench::events::metrics::NodeMetrics;
use crate::workbench::events::state;
use crate::workbench::text::race_report::RaceReader;
use crate::workbench::world::World;

/// Maximum bytes of a node's log in a test. If the output is longer, the log ends with a note.
const LOG_MAX: u64 = 64 * 1024 * 1024;

/// The stderr of a node, over all its starts.
pub(crate) struct Stderr {
    node: usize,
    log: StderrLog,
    races: RaceReader,
    /// The last error of a write that a line reported.
    write_error: Option<WriteError>,
    /// The last line that looks like metrics, and its time. It is parsed only after the test.
    metrics: Option<(Instant, String)>,
}

impl Stderr {
    /// Opens the log of a node in a test. The test's events show its lines, with their times.
    pub(super) fn new(program: &Program, node: usize) -> io::Result<Self> {
        let log = StderrLog::open(program, node, LOG_MAX)?.without_showing();
        Ok(Self { node, log, races: RaceReader::default(), write_error: None, metrics: None })
    }

    /// Appends output to the log and to the events, and reads assertions and data races from it.
    pub(super) fn handle_output(&mut self, now: Instant, bytes: &[u8], world: &mut World) -> io::Result<()> {
        let node = self.node;
        self.log.append(bytes, |line| {
            world.event_log().stderr(now, node, &line.text);
            read_assertion(line, node, world);
            if let Some(race) = self.races.read(&line.text) {
                world.fail_for_race(node, race);
            }
            self.write_error = WriteError::find(&line.text).or(self.write_error);
            if line.text.starts_with('{') && line.text.contains("\"service_us\"") {
                self.metrics = Some((now, line.text.clone()));
            }
        })
    }

    /// Ends the unfinished line of a process that has ended, so that it is not joined with a line of the next process.
    pub(super) fn end_line(&mut self, now: Instant, world: &mut World) {
        if let Some(race) = self.races.finish() {
            world.fail_for_race(self.node, race);
        }
        if let Some(text) = self.log.end_line() {
            // The value of an unfinished line can be cut, and the line can be listed after the restart.
            let prefix = if state::fields(&text).is_some() { "(unfinished) " } else { "" };
            world.event_log().stderr(now, self.node, &[prefix, &text].concat());
            self.write_error = WriteError::find(&text).or(self.write_error);
        }
    }

    /// Returns the last metrics that the node has printed during the test.
    pub(super) fn metrics(&self) -> Option<NodeMetrics> {
        let (printed, line) = self.metrics.as_ref()?;
        Some(NodeMetrics { printed: Some(*printed), ..NodeMetrics::parse(line, self.node)? })
    }

    /// Finds the metrics in the output after a test. Only their line is added to the log.
    #[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
    pub(super) fn take_final_metrics(&mut self, output: &[u8]) -> Option<NodeMetrics> {
        let text = String::from_utf8_lossy(output);
        let (line, metrics) =
            text.lines().rev().find_map(|line| Some((line, NodeMetrics::parse(line, self.node)?)))?;
        // The test is complete, so a full disk does not count.
        let _ = self
            .log
            .begin_last_part("the test has ended: these are the final metrics", line.len() as u64 + 100);
        let _ = self.log.append(format!("{line}\n").as_bytes(), |_| {});
        Some(metrics)
    }

    /// Returns the log alone, whose further lines do not reach the test.
    pub(super) fn into_log(self) -> StderrLog {
        self.log
    }

    /// Describes the limit of the test's storage that explains the end of the node, if there is one.
    pub(super) fn reached_limit(&self, program: &Program, status: Option<ExitStatus>) -> Option<String> {
        Storage::measure(&program.data).reached_limit(status, self.write_error)
    }

    /// Takes the last lines, including a line without a newline.
    pub(crate) fn last_lines(&mut self) -> Vec<String> {
        self.log.last_lines()
    }
}

fn read_assertion(line: &Line, node: usize, world: &mut World) {
    match Told::parse(&line.text) {
        Some(Told::Broken(text)) => world.fail_assertion(node, text),
        Some(Told::Sometimes(text, occurred)) if !line.is_cut => world.note_sometimes(text, occurred),
        None if !line.is_cut => {
            if let Some((key, value)) = parse_value(&line.text) {
                world.note_value(world.now(), node, key, value);
            }
        }
        _ => {}
    }
}
