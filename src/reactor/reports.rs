//! What a node writes about itself: its metrics, its trace, and its buffered log.

use std::io;

use super::log::{report, report_on_request};
use super::options::Options;
use super::trace_file::TraceFile;
use crate::assertions::is_tested_process;
use crate::node::{Handler, Node};
use crate::time::{Duration, Instant};

/// Maximum time from the first line to the first report of metrics. Maelstrom kills its nodes, so a short run has no other.
const FIRST_REPORT: Duration = Duration::from_secs(1);

/// The value of [`Reports::due`] after SIGUSR1.
const REQUESTED: Instant = Instant::START;

pub(super) struct Reports {
    /// The time of the next report of metrics, or [`Instant::END`] while no line arrives.
    pub(super) due: Instant,
    interval: Duration,
    /// Number of lines at the last report.
    lines_reported: u64,
    pub(super) trace: TraceFile,
    buffers_log: bool,
}

impl Reports {
    pub(super) fn open(options: &Options, buffers_log: bool) -> io::Result<Self> {
        let trace = TraceFile::new(options.trace.clone())?;
        Ok(Self {
            due: Instant::END,
            interval: options.stats_interval,
            lines_reported: 0,
            trace,
            buffers_log,
        })
    }

    /// Makes the metrics due at the end of this turn, at any log level.
    #[inline(always)]
    pub(super) const fn request(&mut self) {
        self.due = REQUESTED;
    }

    /// Logs the metrics if they are due, and writes the new lines of the trace.
    #[inline(always)]
    pub(super) fn write<H: Handler>(&mut self, node: &mut Node<H>, now: Instant) {
        if self.due == Instant::END || self.due <= now {
            self.update_metrics(node, now);
        }
        node.take_trace(|lines, id| self.trace.write(lines, id));
        self.flush_log();
    }

    #[inline(never)]
    fn update_metrics<H: Handler>(&mut self, node: &Node<H>, now: Instant) {
        let lines = node.counters().lines;
        if self.due == Instant::END && self.interval < Duration::MAX && lines > self.lines_reported {
            let is_early = self.lines_reported == 0 && !is_tested_process();
            self.due = now + if is_early { self.interval.min(FIRST_REPORT) } else { self.interval };
        }

        if self.due <= now {
            let log = if self.due == REQUESTED { report_on_request } else { report };
            log(&node.report(now));
            self.lines_reported = lines;
            self.due = Instant::END;
        }
    }

    #[inline(always)]
    pub(super) fn flush_log(&self) {
        if self.buffers_log {
            log::logger().flush();
        }
    }
}
