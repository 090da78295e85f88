//! The fastest safe way that a JSON library has to read lines and to write a value.

use serde::Serialize;

use crate::body::{Traffic, deliver};

pub trait Library: Default + 'static {
    /// Number of bytes that have to follow the lines in their buffer.
    const PADDING: usize = 0;

    /// Handles the whole lines in `buffer[..end]`.
    fn handle_lines<N, T: Traffic<N>>(&mut self, buffer: &mut [u8], end: usize, node: &mut N);

    fn write(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>);
}

#[derive(Default)]
pub struct SerdeJson;

impl Library for SerdeJson {
    #[inline(always)]
    fn handle_lines<N, T: Traffic<N>>(&mut self, buffer: &mut [u8], end: usize, node: &mut N) {
        // `from_slice` checks the UTF-8 of each string separately, which is slower.
        let text = simdutf8::basic::from_utf8(&buffer[..end]).unwrap();
        for message in serde_json::Deserializer::from_str(text).into_iter() {
            deliver::<N, T>(message.unwrap(), node);
        }
    }

    #[inline(always)]
    fn write(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) {
        serde_json::to_writer(out, value).unwrap();
    }
}
