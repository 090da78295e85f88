//! Node n1 of a cluster of three, without the workbench. The test sends the messages of all other nodes and clients.

use std::mem;

use messenger::node::Node;
use messenger::wire::lines::Line;
use messenger::wire::out::OutBuffer;
use messenger::{Config, Duration, Handler, Instant};
use serde_json::{Value, json};

pub struct Driven<H: Handler> {
    pub node: Node<H>,
    pub now: Instant,
    /// The lines that the node has written, with their times.
    written: Vec<(Instant, String)>,
}

/// Starts the node, and sends it `init`.
pub fn n1<H: Handler>(handler: H, config: Config) -> Driven<H> {
    let mut n1 = Driven { node: Node::new(handler, config), now: Instant::START, written: Vec::new() };
    n1.receive("c0", &json!({"type": "init", "msg_id": 1, "node_id": "n1", "node_ids": ["n1", "n2", "n3"]}));
    assert_eq!(n1.bodies(), [json!({"type": "init_ok", "in_reply_to": 1, "msg_id": 0})]);
    n1
}

/// Returns a message of n1.
pub fn message(dest: &str, body: &Value) -> Value {
    json!({"src": "n1", "dest": dest, "body": body})
}

impl<H: Handler> Driven<H> {
    pub fn receive(&mut self, src: &str, body: &Value) {
        self.receive_line(&json!({"src": src, "dest": "n1", "body": body}).to_string());
    }

    pub fn receive_line(&mut self, line: &str) {
        let mut out = OutBuffer::new();
        self.node.handle_line(self.now, Line::new(line.as_bytes()), &mut out);
        self.record(&out);
        self.pass_ms(0);
    }

    /// Lets time pass, and runs the timers and tasks that are due meanwhile.
    pub fn pass_ms(&mut self, millis: u64) {
        let end = self.now + Duration::from_millis(millis);
        while let Some(due) = self.node.poll_timeout().filter(|&due| due <= end) {
            self.now = due.max(self.now);
            let mut out = OutBuffer::new();
            self.node.handle_timeout(self.now, &mut out);
            self.record(&out);
        }
        self.now = end;
    }

    /// Takes the messages of the node, with their times in milliseconds.
    pub fn sent(&mut self) -> Vec<(u64, Value)> {
        let parse = |(at, line): (Instant, String)| {
            assert_eq!(at.as_micros() % 1000, 0, "not at a whole millisecond: {line}");
            (at.as_micros() / 1000, serde_json::from_str(&line).unwrap())
        };
        mem::take(&mut self.written).into_iter().map(parse).collect()
    }

    /// Takes the bodies of the node's messages.
    pub fn bodies(&mut self) -> Vec<Value> {
        self.sent().into_iter().map(|(_, mut message)| message["body"].take()).collect()
    }

    /// Takes the lines that the node has written.
    pub fn lines(&mut self) -> String {
        mem::take(&mut self.written).into_iter().map(|(_, line)| line).collect()
    }

    fn record(&mut self, out: &OutBuffer) {
        let lines = str::from_utf8(out.waiting()).unwrap().split_inclusive('\n');
        self.written.extend(lines.map(|line| (self.now, line.to_owned())));
    }
}
