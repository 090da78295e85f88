//! `traffic_peer LIBRARY KIND` runs the handler for a kind of traffic behind `serde_json`, `sonic-rs` or `simd-json`.
//!
//! The loop reads into one borrowed struct, which is faster than a tagged enum. It batches its writes, and has no timeouts
//! and no metrics.

mod exercises;
mod store;

use std::error::Error;
use std::io::{self, Read as _, Write as _};

use serde::{Deserialize, Serialize};
use traffic::input::{Handler, Kind};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Size of a read, and of the output that is written at once.
const BATCH: usize = 64 * 1024;

fn main() -> Result<()> {
    let handler = Kind::named(&std::env::args().nth(2).unwrap_or_default())?.handler;
    match std::env::args().nth(1).as_deref() {
        Some("serde_json") => start(SerdeJson, handler),
        Some("sonic-rs") => start(Sonic, handler),
        Some("simd-json") => start(SimdJson(simd_json::Buffers::default()), handler),
        _ => Err("invalid arguments: expected serde_json, sonic-rs or simd-json".into()),
    }
}

fn start(library: impl Library, handler: Handler) -> Result<()> {
    match handler {
        Handler::Exercises => run(library, exercises::Exercises::default()),
        Handler::Store => run(library, store::Store),
        Handler::Leases => run(library, store::Leases::default()),
        Handler::Untagged => run(library, store::Untagged),
    }
}

fn run<L: Library>(mut library: L, mut node: impl Node) -> Result<()> {
    let mut buffer = vec![0; BATCH];
    let mut filled = 0;
    let mut out = Vec::new();
    let mut msg_id = 0;
    loop {
        if filled == buffer.len() {
            buffer.resize(2 * filled, 0);
        }
        let count = io::stdin().read(&mut buffer[filled..])?;
        if count == 0 {
            return Ok(());
        }
        filled += count;
        if memchr::memrchr(b'\n', &buffer[filled - count..filled]).is_none() {
            continue;
        }

        let mut start = 0;
        while let Some(length) = memchr::memchr(b'\n', &buffer[start..filled]) {
            node.handle::<L>(library.read(&mut buffer[start..start + length])?, msg_id, &mut out)?;
            out.push(b'\n');
            msg_id += 1;
            start += length + 1;
            if out.len() >= BATCH {
                flush(&mut out)?;
            }
        }
        flush(&mut out)?;
        buffer.copy_within(start..filled, 0);
        filled -= start;
    }
}

fn flush(out: &mut Vec<u8>) -> io::Result<()> {
    io::stdout().write_all(out)?;
    out.clear();
    Ok(())
}

trait Node {
    type Body<'a>: Deserialize<'a>;

    /// Writes one message with this `msg_id`.
    fn handle<L: Library>(
        &mut self,
        message: Envelope<'_, Self::Body<'_>>,
        msg_id: u64,
        out: &mut Vec<u8>,
    ) -> Result<()>;
}

trait Library {
    fn read<'a, T: Deserialize<'a>>(&mut self, line: &'a mut [u8]) -> Result<T>;
    fn write(message: &impl Serialize, out: &mut Vec<u8>) -> Result<()>;
}

struct SerdeJson;

impl Library for SerdeJson {
    fn read<'a, T: Deserialize<'a>>(&mut self, line: &'a mut [u8]) -> Result<T> {
        // `from_slice` checks the UTF-8 of each string separately, which is slower.
        Ok(serde_json::from_str(str::from_utf8(line)?)?)
    }

    fn write(message: &impl Serialize, out: &mut Vec<u8>) -> Result<()> {
        Ok(serde_json::to_writer(out, message)?)
    }
}

struct Sonic;

impl Library for Sonic {
    fn read<'a, T: Deserialize<'a>>(&mut self, line: &'a mut [u8]) -> Result<T> {
        Ok(sonic_rs::from_slice(line)?)
    }

    fn write(message: &impl Serialize, out: &mut Vec<u8>) -> Result<()> {
        Ok(sonic_rs::to_writer(out, message)?)
    }
}

struct SimdJson(simd_json::Buffers);

impl Library for SimdJson {
    fn read<'a, T: Deserialize<'a>>(&mut self, line: &'a mut [u8]) -> Result<T> {
        Ok(simd_json::serde::from_slice_with_buffers(line, &mut self.0)?)
    }

    fn write(message: &impl Serialize, out: &mut Vec<u8>) -> Result<()> {
        Ok(simd_json::to_writer(out, message)?)
    }
}

#[derive(Deserialize, Serialize)]
struct Envelope<'a, B> {
    src: &'a str,
    dest: &'a str,
    body: B,
}

#[derive(Serialize)]
struct Reply<R> {
    #[serde(flatten)]
    response: R,
    in_reply_to: u64,
    msg_id: u64,
}
