//! The messages of the echo nodes with other JSON libraries.

use serde::Deserialize;

/// An `init` or an `echo`. `R` is the library's type for the text of a value.
#[derive(Deserialize)]
pub struct Request<'a, R> {
    src: &'a str,
    dest: &'a str,
    body: Body<'a, R>,
}

#[derive(Deserialize)]
struct Body<'a, R> {
    r#type: &'a str,
    msg_id: u64,
    echo: Option<R>,
}

impl<R> Request<'_, R> {
    /// Appends the response from fixed pieces, which is faster than `write!` and than a serializer.
    #[inline(always)]
    pub fn respond(&self, text_of: impl Fn(&R) -> &str, msg_id: u64, out: &mut Vec<u8>) {
        macro_rules! append {
            ($($piece:expr),*) => { $(out.extend_from_slice($piece.as_bytes());)* };
        }

        let Self { src, dest, body } = self;
        append!(r#"{"src":""#, dest, r#"","dest":""#, src, r#"","body":{"type":""#, body.r#type, r#"_ok","#);
        if let Some(echo) = &body.echo {
            append!(r#""echo":"#, text_of(echo), ",");
        }
        append!(r#""in_reply_to":"#, itoa::Buffer::new().format(body.msg_id));
        append!(r#","msg_id":"#, itoa::Buffer::new().format(msg_id), "}}\n");
    }
}
