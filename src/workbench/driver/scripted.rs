//! Nodes that follow a script.

use std::collections::BTreeMap;

use super::hosts::SimulatedNode;
use crate::store::{BadRecord, Records};
use crate::time::{Duration, Instant};
use crate::wire::lines::{LineBuffer, NextLine};
use crate::wire::out::OutBuffer;

/// A node that is a function from the time and an input line to output lines, each with a delay.
///
/// For tests of the workbench, with nodes that make mistakes. The output is not checked.
pub struct ScriptedNode<F> {
    script: F,
    output: ScriptOutput,
}

/// The part of a [`ScriptedNode`] that is compiled once for all scripts.
struct ScriptOutput {
    /// Output, sorted by the time when it is due.
    waiting: BTreeMap<(Instant, u64), String>,
    /// Number of output lines so far. It orders lines that are due at the same time.
    count: u64,
}

impl<F: FnMut(Instant, &str) -> Vec<(Duration, String)>> ScriptedNode<F> {
    /// Creates a node from a function.
    pub const fn new(script: F) -> Self {
        Self { script, output: ScriptOutput { waiting: BTreeMap::new(), count: 0 } }
    }
}

impl<F: FnMut(Instant, &str) -> Vec<(Duration, String)> + 'static> SimulatedNode for ScriptedNode<F> {
    fn handle_lines(&mut self, now: Instant, lines: &mut LineBuffer, out: &mut OutBuffer) -> bool {
        self.output.add(now, lines, &mut self.script);
        self.handle_timeout(now, out);
        true
    }

    fn handle_timeout(&mut self, now: Instant, out: &mut OutBuffer) {
        self.output.write_due(now, out);
    }

    fn poll_timeout(&mut self) -> Option<Instant> {
        self.output.waiting.keys().next().map(|&(due, _)| due)
    }

    fn recover(&mut self, _: &[u8]) -> Result<(), BadRecord> {
        Ok(())
    }

    fn poll_persist(&mut self) -> Option<&Records> {
        None
    }

    fn handle_durable(&mut self, _: &mut OutBuffer) {}
}

type Script = dyn FnMut(Instant, &str) -> Vec<(Duration, String)>;

impl ScriptOutput {
    fn add(&mut self, now: Instant, lines: &mut LineBuffer, script: &mut Script) {
        for line in lines.lines() {
            let NextLine::Line(line) = line else { continue };
            for (delay, line) in script(now, &String::from_utf8_lossy(line.bytes())) {
                self.waiting.insert((now + delay, self.count), line);
                self.count += 1;
            }
        }
    }

    fn write_due(&mut self, now: Instant, out: &mut OutBuffer) {
        while let Some(next) = self.waiting.first_entry() {
            let (due, _) = *next.key();
            if due > now {
                break;
            }
            out.start_line().extend_from_slice(next.remove().as_bytes());
            out.end_line();
        }
    }
}
