//! Reads lines from stdin.

use rustix::stdio::stdin;
use serde::Deserialize;

use crate::body::{Envelope, Traffic};
use crate::library::Library;
use crate::output::{BATCH, Client, Output};

/// A buffer for reads, and the library that parses its lines.
pub struct Input<L> {
    buffer: Vec<u8>,
    /// `buffer[..searched]` has no newline, and `searched <= filled`.
    searched: usize,
    filled: usize,
    library: L,
}

impl<L: Library> Input<L> {
    /// Responds to `init`, so the structs of the other lines can require their fields.
    ///
    /// The buffer can already contain further lines.
    pub fn init() -> (Self, Output<L>) {
        #[derive(Deserialize)]
        struct Init {
            msg_id: u64,
        }

        let buffer = vec![0; BATCH + L::PADDING];
        let mut input = Self { buffer, searched: 0, filled: 0, library: L::default() };
        let end = loop {
            assert!(input.read(), "the input has no init");
            if let Some(newline) = memchr::memchr(b'\n', &input.buffer[..input.filled]) {
                break newline + 1;
            }
        };

        let line = str::from_utf8(&input.buffer[..end]).unwrap();
        let Envelope { src, dest, body: Init { msg_id } } = serde_json::from_str(line).unwrap();
        let mut out = Output::new(dest);
        out.acknowledge(Client { name: src.as_bytes(), msg_id }, r#""init_ok""#);
        out.flush();

        input.discard(end);
        (input, out)
    }

    /// Waits for input and reads it. Returns `false` at its end.
    #[inline(always)]
    pub fn read(&mut self) -> bool {
        let count = rustix::io::read(stdin(), self.room()).unwrap();
        self.advance(count)
    }

    /// Returns the space for the next read.
    #[inline(always)]
    pub fn room(&mut self) -> &mut [u8] {
        if self.filled + L::PADDING == self.buffer.len() {
            self.buffer.resize(2 * self.filled + L::PADDING, 0);
        }
        let end = self.buffer.len() - L::PADDING;
        &mut self.buffer[self.filled..end]
    }

    /// Adds the bytes that a read has put into [`room`](Self::room). Returns `false` at the end of the input.
    #[inline(always)]
    pub fn advance(&mut self, count: usize) -> bool {
        self.filled += count;
        count > 0
    }

    /// Handles the complete lines. Returns `false` if there is none.
    #[inline(always)]
    pub fn handle<N, T: Traffic<N>>(&mut self, node: &mut N) -> bool {
        let newline = memchr::memrchr(b'\n', &self.buffer[self.searched..self.filled]);
        if let Some(newline) = newline {
            let end = self.searched + newline + 1;
            self.library.handle_lines::<N, T>(&mut self.buffer, end, node);
            self.discard(end);
        }
        self.searched = self.filled;
        newline.is_some()
    }

    #[inline(always)]
    fn discard(&mut self, count: usize) {
        self.buffer.copy_within(count..self.filled, 0);
        self.filled -= count;
    }
}
