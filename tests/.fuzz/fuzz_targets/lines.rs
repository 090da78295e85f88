//! Reads lines as a node does. The first byte of the input is the size of a read, and a position in an array.
#![no_main]

#[path = "../oracle.rs"]
mod oracle;

use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: &[u8]| {
    if let [step, stream @ ..] = input {
        oracle::check_stream(stream, usize::from(*step));
        oracle::check_similar_lines(stream);
        oracle::check_element(stream, usize::from(step % 70));
    }
});
