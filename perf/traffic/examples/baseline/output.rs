//! Writes messages from fixed pieces. The library writes only their values: a whole struct takes it longer.

use std::marker::PhantomData;

use rustix::stdio::stdout;
use serde::Serialize;

use crate::library::Library;

/// Size of a read, and of the output that is written at once.
pub const BATCH: usize = 64 * 1024;

/// The sender and the `msg_id` of a request.
#[derive(Clone, Copy)]
pub struct Client<'a> {
    pub name: &'a [u8],
    pub msg_id: u64,
}

/// Messages that wait for a write. Their addresses must need no escapes.
///
/// A parameter `kind` is JSON text: the value of `type`, and what follows it up to the first variable value.
pub struct Output<L> {
    bytes: Vec<u8>,
    /// The start of each message, up to its receiver.
    head: Vec<u8>,
    pub next_msg_id: u64,
    library: PhantomData<L>,
}

impl<L: Library> Output<L> {
    pub fn new(node: &str) -> Self {
        let head = format!(r#"{{"src":"{node}","dest":""#).into();
        Self { bytes: Vec::new(), head, next_msg_id: 0, library: PhantomData }
    }

    /// Writes a response without a value.
    #[inline(always)]
    pub fn acknowledge(&mut self, client: Client<'_>, kind: &str) {
        self.start(client.name, kind).end_response(client);
    }

    /// Writes a response with one value.
    #[inline(always)]
    pub fn respond(&mut self, client: Client<'_>, kind: &str, value: &(impl Serialize + ?Sized)) {
        self.start(client.name, kind).value(value).end_response(client);
    }

    /// Writes a response with one integer.
    #[inline(always)]
    pub fn respond_number(&mut self, client: Client<'_>, kind: &str, number: impl itoa::Integer) {
        self.start(client.name, kind).number(number).end_response(client);
    }

    #[inline(always)]
    pub fn start(&mut self, dest: &[u8], kind: &str) -> &mut Self {
        self.bytes.extend_from_slice(&self.head);
        self.bytes.extend_from_slice(dest);
        self.text(r#"","body":{"type":"#).text(kind)
    }

    #[inline(always)]
    pub fn text(&mut self, json: &str) -> &mut Self {
        self.bytes.extend_from_slice(json.as_bytes());
        self
    }

    #[inline(always)]
    pub fn number(&mut self, number: impl itoa::Integer) -> &mut Self {
        self.text(itoa::Buffer::new().format(number))
    }

    #[inline(always)]
    pub fn value(&mut self, value: &(impl Serialize + ?Sized)) -> &mut Self {
        L::write(value, &mut self.bytes);
        self
    }

    #[inline(always)]
    pub fn end_response(&mut self, client: Client<'_>) {
        self.text(r#","in_reply_to":"#).number(client.msg_id).end();
    }

    /// Ends a message, and returns its `msg_id`.
    #[inline(always)]
    pub fn end(&mut self) -> u64 {
        let msg_id = self.next_msg_id;
        self.next_msg_id += 1;
        self.text(r#","msg_id":"#).number(msg_id).text("}}\n");
        if self.bytes.len() >= BATCH {
            self.flush();
        }
        msg_id
    }

    #[cfg(feature = "peers")]
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    pub fn flush(&mut self) {
        let mut rest = &self.bytes[..];
        while !rest.is_empty() {
            rest = &rest[rustix::io::write(stdout(), rest).unwrap()..];
        }
        self.bytes.clear();
    }
}
