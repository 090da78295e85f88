//! Reads requests as types, together and one by one. The input is a body, and also a stream of lines.
#![no_main]

#[path = "../bodies_oracle.rs"]
mod oracle;

use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: &[u8]| {
    oracle::check(&[br#"{"src":"c1","dest":"n1","body":"#, input, b"}\n"].concat());
    oracle::compare::<oracle::Enum<'_>>(&[input, b"\n"].concat());
});
