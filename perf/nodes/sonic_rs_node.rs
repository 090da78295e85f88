//! An echo node with `sonic-rs`, borrowed structs, lazy values and batched writes. It checks nothing else.

mod batch;
mod echo;

use std::io;

use serde::Deserialize as _;
use sonic_rs::{Deserializer, LazyValue};

fn main() -> io::Result<()> {
    let mut next_msg_id = 0;
    batch::run(|lines, out| {
        let text = simdutf8::basic::from_utf8(lines).map_err(io::Error::other)?;
        // Its stream of values ends with an error, so the lines are counted.
        let mut deserializer = Deserializer::from_str(text);
        for _ in 0..memchr::memchr_iter(b'\n', lines).count() {
            let request = echo::Request::deserialize(&mut deserializer).map_err(io::Error::other)?;
            request.respond(LazyValue::as_raw_str, next_msg_id, out);
            next_msg_id += 1;
        }
        Ok(())
    })
}
