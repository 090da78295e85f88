//! The loop of the nodes that this one is compared with: one read, a response to each whole line, one write.

use std::io::{self, Read, Write};

/// Calls `respond` with the whole lines of each read from stdin, and writes what it appends.
pub fn run(mut respond: impl FnMut(&[u8], &mut Vec<u8>) -> io::Result<()>) -> io::Result<()> {
    let (mut stdin, mut stdout) = (io::stdin().lock(), io::stdout().lock());
    let (mut buffer, mut out, mut filled) = (vec![0; 1 << 16], Vec::new(), 0);
    loop {
        if filled == buffer.len() {
            buffer.resize(2 * filled, 0);
        }
        let count = stdin.read(&mut buffer[filled..])?;
        if count == 0 {
            return Ok(());
        }
        filled += count;
        let Some(newline) = memchr::memrchr(b'\n', &buffer[..filled]) else { continue };

        respond(&buffer[..=newline], &mut out)?;
        buffer.copy_within(newline + 1..filled, 0);
        filled -= newline + 1;
        stdout.write_all(&out)?;
        stdout.flush()?;
        out.clear();
    }
}
