//! The lines that a peer reads.

use std::io;

use serde::Deserialize;
use traffic::messages::Response;

use crate::libraries::{Envelope, Library, PADDING, Result, Traffic};
use crate::output::{BATCH, Client, Output};

/// A buffer for reads, and the library that parses its lines.
pub struct Input<L> {
    buffer: Vec<u8>,
    filled: usize,
    library: L,
}

impl<L: Library> Input<L> {
    /// Responds to the first line. So the structs of the other lines can require their fields.
    pub fn init(out: &mut Output<L>) -> Result<Self> {
        #[derive(Deserialize)]
        struct Init {
            msg_id: u64,
        }

        let mut line = String::new();
        io::stdin().read_line(&mut line)?;
        let Envelope { src, dest, body: Init { msg_id } } = serde_json::from_str(&line)?;

        out.response(Client { id: src, node: dest, msg_id }, &Response::InitOk)?;
        out.flush()?;
        Ok(Self { buffer: vec![0; BATCH + PADDING], filled: 0, library: L::default() })
    }

    /// Returns the space for the next read.
    pub fn room(&mut self) -> &mut [u8] {
        if self.filled + PADDING == self.buffer.len() {
            self.buffer.resize(2 * self.filled + PADDING, 0);
        }
        let end = self.buffer.len() - PADDING;
        &mut self.buffer[self.filled..end]
    }

    /// Handles the lines that are complete after a read of `count` bytes.
    #[inline(always)]
    pub fn handle<N, T: Traffic<N>>(&mut self, count: usize, node: &mut N) -> Result<()> {
        let start = self.filled;
        self.filled += count;
        if let Some(newline) = memchr::memrchr(b'\n', &self.buffer[start..self.filled]) {
            let end = start + newline + 1;
            self.library.handle_lines::<N, T>(&mut self.buffer, end, node)?;
            self.buffer.copy_within(end..self.filled, 0);
            self.filled -= end;
        }
        Ok(())
    }
}
