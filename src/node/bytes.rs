//! Runs the turns of the reactor on bytes in memory.

use super::{Handler, Node};
use crate::time::Instant;
use crate::wire::lines::{LINE_MAX, LineBuffer};
use crate::wire::out::OutBuffer;

#[derive(Debug)]
pub(super) struct Buffers {
    lines: LineBuffer,
    out: OutBuffer,
    /// The output of all turns of a call.
    output: Vec<u8>,
}

impl<H: Handler> Node<H> {
    /// Handles input as the reactor handles stdin, and returns the output.
    ///
    /// Each line ends with a newline: an incomplete line waits for the next call. Timers that are due at `now` fire. Persisted
    /// records are discarded, as without a data folder. A line of more than 64 MiB is logged and skipped.
    ///
    /// ```
    /// use messenger::node::Node;
    /// use messenger::{Config, Instant, handler_fn};
    ///
    /// let ping = handler_fn(|request, cx| cx.reply(request, "pong").send());
    /// let mut node = Node::new(ping, Config::default());
    /// let input = r#"{"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}
    /// {"src":"c1","dest":"n1","body":{"type":"ping","msg_id":2}}
    /// "#;
    /// let output = node.handle_bytes(Instant::START, input.as_bytes());
    /// assert!(String::from_utf8_lossy(output).contains(r#""type":"pong","in_reply_to":2"#));
    /// ```
    pub fn handle_bytes(&mut self, now: Instant, mut input: &[u8]) -> &[u8] {
        let mut buffers = self.buffers.take().unwrap_or_else(|| {
            Box::new(Buffers { lines: LineBuffer::new(LINE_MAX), out: OutBuffer::new(), output: Vec::new() })
        });
        buffers.output.clear();

        loop {
            let space = buffers.lines.space();
            let (read, rest) = input.split_at(space.len().min(input.len()));
            space[..read.len()].copy_from_slice(read);
            buffers.lines.filled(read.len());
            input = rest;

            while !self.run_turn(now, &mut buffers) {}
            if input.is_empty() {
                return &self.buffers.insert(buffers).output;
            }
        }
    }

    /// Returns whether the turn has handled all complete lines.
    fn run_turn(&mut self, now: Instant, Buffers { lines, out, output }: &mut Buffers) -> bool {
        let has_handled_all = self.handle_lines(now, lines, out);
        self.handle_timeout(now, out);
        while self.poll_persist().is_some() {
            self.handle_durable(out);
        }

        output.extend_from_slice(out.waiting());
        out.consume(out.len());
        self.handle_written(now);
        has_handled_all
    }
}
