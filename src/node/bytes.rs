//! Input and output in memory, in place of stdin and stdout.

use fastrand::Rng;
use memchr::memmem::Finder;

use crate::json::parser::Parser;
use crate::services::{Service, Services};
use crate::wire::envelope::UncheckedEnvelope;
use crate::wire::lines::{LINE_MAX, Line, LineBuffer};
use crate::wire::out::OutBuffer;

/// Maximum rounds of calls to services and their responses, for one input. A node can call a service for ever.
const ROUNDS_MAX: usize = 10_000;

/// The buffers of a reactor, and the output of all its turns.
#[derive(Debug)]
pub(super) struct Buffers {
    lines: LineBuffer,
    out: OutBuffer,
    pub(super) output: Vec<u8>,
    pub(super) served: Option<Served>,
}

/// Maelstrom's services, which respond at once.
#[derive(Debug)]
pub(super) struct Served {
    services: Services,
    rng: Rng,
    parser: Parser,
    /// The start of each service's name as a receiver. An output without one is not parsed.
    receivers: [Finder<'static>; 2],
    /// A buffer of its own, because the other one can have half a line.
    lines: LineBuffer,
}

impl Buffers {
    pub(super) fn new() -> Self {
        Self { lines: LineBuffer::new(LINE_MAX), out: OutBuffer::new(), output: Vec::new(), served: None }
    }

    /// Passes the input to turns, and then the responses of services. Replaces the output. Runs at least one turn.
    ///
    /// `turn` returns whether it has handled all complete lines.
    pub(super) fn feed(
        &mut self,
        input: &[u8],
        mut turn: impl FnMut(&mut LineBuffer, &mut OutBuffer) -> bool,
    ) {
        let Self { lines, out, output, served } = self;
        output.clear();
        read(input, lines, out, output, &mut turn);

        let Some(served) = served else { return };
        let mut start = 0;
        for _ in 0..ROUNDS_MAX {
            let responses = served.respond(&output[start..]);
            if responses.is_empty() {
                return;
            }
            start = output.len();
            read(&responses, &mut served.lines, out, output, &mut turn);
        }
        log::warn!("the services stop responding after {ROUNDS_MAX} rounds of calls for one input");
    }
}

/// Reads the input in pieces as the reactor does, and appends the output of each turn.
fn read(
    mut input: &[u8],
    lines: &mut LineBuffer,
    out: &mut OutBuffer,
    output: &mut Vec<u8>,
    turn: &mut impl FnMut(&mut LineBuffer, &mut OutBuffer) -> bool,
) {
    let mut has_lines = false;
    loop {
        if !has_lines {
            let space = lines.space();
            let (read, rest) = input.split_at(space.len().min(input.len()));
            space[..read.len()].copy_from_slice(read);
            lines.filled(read.len());
            input = rest;
        }

        has_lines = !turn(lines, out);
        output.extend_from_slice(out.waiting());
        out.consume(out.len());
        if !has_lines && input.is_empty() {
            return;
        }
    }
}

impl Served {
    pub(super) fn new() -> Self {
        Self {
            services: Services::default(),
            rng: Rng::with_seed(0),
            parser: Parser::new(),
            receivers: [Finder::new(r#""dest":"l"#), Finder::new(r#""dest":"s"#)],
            lines: LineBuffer::new(LINE_MAX),
        }
    }

    /// Returns the responses to the calls among the lines of a node.
    fn respond(&mut self, lines: &[u8]) -> Vec<u8> {
        let mut responses = Vec::new();
        if self.receivers.iter().all(|receiver| receiver.find(lines).is_none()) {
            return responses;
        }

        for line in lines.split(|&byte| byte == b'\n') {
            if let Ok(unchecked) = UncheckedEnvelope::parse(&mut self.parser, Line::new(line))
                && let Ok(call) = unchecked.check()
                && let Some(service) = Service::named(&call.dest)
                && self.services.write_reply(service, call, &mut self.rng, &mut responses)
            {
                responses.push(b'\n');
            }
        }
        responses
    }
}
