//! An echo node with `serde_json`, borrowed structs, raw values and batched writes. It checks nothing else.

mod batch;
mod echo;

use std::io;

use serde_json::Deserializer;
use serde_json::value::RawValue;

fn main() -> io::Result<()> {
    let mut next_msg_id = 0;
    batch::run(|lines, out| {
        // `from_slice` checks the UTF-8 of each string separately, which is slower.
        let text = simdutf8::basic::from_utf8(lines).map_err(io::Error::other)?;
        for request in Deserializer::from_str(text).into_iter::<echo::Request<'_, &RawValue>>() {
            request?.respond(|echo| echo.get(), next_msg_id, out);
            next_msg_id += 1;
        }
        Ok(())
    })
}
