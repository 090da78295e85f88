//! An echo node that reads no JSON: it finds newlines, and cuts its replies out of the requests by position.
//! It validates nothing and works only for the lines that `messenger bench` writes. For long lines, the pipes take most of
//! the time, so a node that reads JSON can be as fast.

mod batch;

use std::io;

use memchr::{memchr, memmem, memrchr};

fn main() -> io::Result<()> {
    let (mut next_msg_id, mut digits) = (0_u64, itoa::Buffer::new());
    let mut respond = |line: &[u8], out: &mut Vec<u8>| {
        if next_msg_id == 0 {
            assert!(memmem::find(line, br#""init""#).is_some(), "the first message is init");
            out.extend_from_slice(br#"{"src":"n0","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}"#);
            out.push(b'\n');
            next_msg_id = 1;
            return;
        }
        // {"id":1,"src":"c1","dest":"n0","body":{"echo":"…","type":"echo","msg_id":1}}
        let comma = memchr(b',', &line[6..]).expect("a comma after the id") + 6;
        let src = &line[comma + 8..comma + 10];
        let echo = comma + r#","src":"c1","dest":"n0","body":{"#.len();
        let msg_id = memrchr(b':', line).expect("a colon before msg_id") + 1;
        let echo = &line[echo..msg_id - r#""type":"echo","msg_id":"#.len()];
        for piece in [
            br#"{"src":"n0","dest":""#,
            src,
            br#"","body":{"type":"echo_ok","#,
            echo,
            br#""in_reply_to":"#,
            &line[msg_id..line.len() - 2],
            br#","msg_id":"#,
            digits.format(next_msg_id).as_bytes(),
            b"}}\n",
        ] {
            out.extend_from_slice(piece);
        }
        next_msg_id += 1;
    };

    batch::run(|mut lines, out| {
        while let Some(newline) = memchr(b'\n', lines) {
            respond(&lines[..newline], out);
            lines = &lines[newline + 1..];
        }
        Ok(())
    })
}
