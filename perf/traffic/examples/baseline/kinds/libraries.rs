//! The libraries that use SIMD instructions.

use serde::{Deserialize, Serialize};

use crate::body::{Traffic, deliver};
use crate::library::Library;

#[derive(Default)]
pub struct Sonic;

impl Library for Sonic {
    fn handle_lines<N, T: Traffic<N>>(&mut self, buffer: &mut [u8], end: usize, node: &mut N) {
        let text = simdutf8::basic::from_utf8(&buffer[..end]).unwrap();
        // Its stream of values ends with an error, so the lines are counted.
        let mut deserializer = sonic_rs::Deserializer::from_str(text);
        for _ in 0..memchr::memchr_iter(b'\n', text.as_bytes()).count() {
            deliver::<N, T>(Deserialize::deserialize(&mut deserializer).unwrap(), node);
        }
    }

    fn write(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) {
        sonic_rs::to_writer(out, value).unwrap();
    }
}

/// Parses lines in place, and reuses its buffers and its tape.
#[derive(Default)]
pub struct SimdJson {
    buffers: simd_json::Buffers,
    tape: Option<simd_json::Tape<'static>>,
}

impl Library for SimdJson {
    const PADDING: usize = simd_json::INPUT_PADDING;

    fn handle_lines<N, T: Traffic<N>>(&mut self, buffer: &mut [u8], end: usize, node: &mut N) {
        let mut start = 0;
        while let Some(length) = memchr::memchr(b'\n', &buffer[start..end]) {
            let mut tape = self.tape.take().unwrap_or_else(simd_json::Tape::null);
            simd_json::fill_tape_padded(&mut buffer[start..], length, &mut self.buffers, &mut tape).unwrap();
            let mut deserializer = simd_json::Deserializer::from_tape(tape);
            deliver::<N, T>(Deserialize::deserialize(&mut deserializer).unwrap(), node);
            self.tape = Some(deserializer.into_tape().reset());
            start += length + 1;
        }
    }

    fn write(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) {
        simd_json::to_writer(out, value).unwrap();
    }
}
