//! The fastest safe way that each JSON library has to read lines and to write a value.

use std::error::Error;

use serde::{Deserialize, Serialize};

pub type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Number of bytes that follow the lines in their buffer.
pub const PADDING: usize = simd_json::INPUT_PADDING;

#[derive(Deserialize)]
pub struct Envelope<'a, B> {
    pub src: &'a str,
    pub dest: &'a str,
    pub body: B,
}

/// A kind of messages, and their handler for a node of type `N`.
pub trait Traffic<N> {
    type Body<'a>: Deserialize<'a>;

    /// Writes one message.
    fn handle(message: Envelope<'_, Self::Body<'_>>, node: &mut N) -> Result<()>;
}

pub trait Library: Default + 'static {
    /// Handles the whole lines in `buffer[..end]`.
    fn handle_lines<N, T: Traffic<N>>(&mut self, buffer: &mut [u8], end: usize, node: &mut N) -> Result<()>;

    fn write(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) -> Result<()>;
}

#[derive(Default)]
pub struct SerdeJson;

impl Library for SerdeJson {
    fn handle_lines<N, T: Traffic<N>>(&mut self, buffer: &mut [u8], end: usize, node: &mut N) -> Result<()> {
        // `from_slice` checks the UTF-8 of each string separately, which is slower.
        let text = simdutf8::basic::from_utf8(&buffer[..end])?;
        for message in serde_json::Deserializer::from_str(text).into_iter() {
            T::handle(message?, node)?;
        }
        Ok(())
    }

    fn write(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) -> Result<()> {
        Ok(serde_json::to_writer(out, value)?)
    }
}

#[derive(Default)]
pub struct Sonic;

impl Library for Sonic {
    fn handle_lines<N, T: Traffic<N>>(&mut self, buffer: &mut [u8], end: usize, node: &mut N) -> Result<()> {
        let text = simdutf8::basic::from_utf8(&buffer[..end])?;
        // Its stream of values ends with an error, so the lines are counted.
        let mut deserializer = sonic_rs::Deserializer::from_str(text);
        for _ in 0..memchr::memchr_iter(b'\n', text.as_bytes()).count() {
            T::handle(Deserialize::deserialize(&mut deserializer)?, node)?;
        }
        Ok(())
    }

    fn write(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) -> Result<()> {
        Ok(sonic_rs::to_writer(out, value)?)
    }
}

/// Parses lines in place, and reuses its buffers and its tape.
#[derive(Default)]
pub struct SimdJson {
    buffers: simd_json::Buffers,
    tape: Option<simd_json::Tape<'static>>,
}

impl Library for SimdJson {
    fn handle_lines<N, T: Traffic<N>>(&mut self, buffer: &mut [u8], end: usize, node: &mut N) -> Result<()> {
        let mut start = 0;
        while let Some(length) = memchr::memchr(b'\n', &buffer[start..end]) {
            let mut tape = self.tape.take().unwrap_or_else(simd_json::Tape::null);
            simd_json::fill_tape_padded(&mut buffer[start..], length, &mut self.buffers, &mut tape)?;
            let mut deserializer = simd_json::Deserializer::from_tape(tape);
            T::handle(Deserialize::deserialize(&mut deserializer)?, node)?;
            self.tape = Some(deserializer.into_tape().reset());
            start += length + 1;
        }
        Ok(())
    }

    fn write(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) -> Result<()> {
        Ok(simd_json::to_writer(out, value)?)
    }
}
