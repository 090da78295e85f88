//! Short methods for tests of node n1, which send the messages of all other nodes and clients themselves.

#![allow(dead_code, reason = "each test program uses some of them")]
#![allow(clippy::cast_precision_loss, clippy::needless_pass_by_value, reason = "short spans, short tests")]

use messenger::node::Config;
use messenger::workbench::TestCluster;
use messenger::workbench::test_cluster::Said;
use messenger::{Duration, Handler, Instant};
use serde_json::{Value, json};

/// Starts node n1 of a cluster of three.
pub fn n1<H: Handler>(handler: H, config: Config) -> TestCluster {
    let mut cluster = TestCluster::of(["n1", "n2", "n3"]).with_played_network();
    cluster.start_with("n1", handler, config);
    cluster
}

/// Starts node n1 of a cluster of `nodes`.
pub fn n1_of<H: Handler>(nodes: usize, handler: H) -> TestCluster {
    let names = (1..=nodes).map(|number| format!("n{number}"));
    let mut cluster = TestCluster::of(names).with_played_network();
    cluster.start("n1", handler);
    cluster
}

/// Returns a message of n1.
pub fn message(dest: &str, body: Value) -> Value {
    json!({"src": "n1", "dest": dest, "body": body})
}

pub trait OneNode {
    /// Delivers a message to n1.
    fn receive(&mut self, src: &str, body: Value);
    /// Delivers a message. Returns the receivers and bodies of the messages that n1 sends at once.
    fn deliver(&mut self, src: &str, body: &Value) -> Vec<(String, Value)>;
    /// Lets time pass. Returns the receivers and bodies of the messages that n1 sends meanwhile.
    fn sent_in_ms(&mut self, millis: u64) -> Vec<(String, Value)>;
    /// Lets time pass.
    fn pass_ms(&mut self, millis: u64);
    /// Pauses n1 for this time.
    fn pause_for(&mut self, span: Duration);
    /// Kills n1, and starts it a millisecond later.
    fn restart<H: Handler>(&mut self, handler: H);
    /// Takes the messages of n1, with their times in milliseconds.
    fn sent(&mut self) -> Vec<(f64, Value)>;
    /// Takes the lines that n1 wrote.
    fn lines(&mut self) -> String;
    /// Takes the bodies of the messages of n1.
    fn bodies(&mut self) -> Vec<Value>;
    /// Returns the times of the messages of n1 in milliseconds, and does not take them.
    fn times(&self) -> Vec<f64>;
    /// Returns the number of records in the log of n1, and their bytes.
    fn log(&self) -> (usize, usize);
}

impl OneNode for TestCluster {
    fn receive(&mut self, src: &str, body: Value) {
        self.tell(src, "n1", body);
    }

    fn deliver(&mut self, src: &str, body: &Value) -> Vec<(String, Value)> {
        self.take();
        self.tell(src, "n1", body);
        pairs(self.take())
    }

    fn sent_in_ms(&mut self, millis: u64) -> Vec<(String, Value)> {
        self.take();
        self.pass_ms(millis);
        pairs(self.take())
    }

    fn pass_ms(&mut self, millis: u64) {
        self.pass(Duration::from_millis(millis));
    }

    fn pause_for(&mut self, span: Duration) {
        self.pause("n1");
        self.pass(span);
        self.resume("n1");
    }

    fn restart<H: Handler>(&mut self, handler: H) {
        self.kill("n1");
        self.pass_ms(1);
        self.start("n1", handler);
    }

    fn sent(&mut self) -> Vec<(f64, Value)> {
        let sent = |message: Said| {
            (millis(message.at), json!({"src": message.src, "dest": message.dest, "body": message.body}))
        };
        self.take().into_iter().map(sent).collect()
    }

    fn lines(&mut self) -> String {
        self.take().into_iter().flat_map(|message| [message.line, "\n".to_owned()]).collect()
    }

    fn bodies(&mut self) -> Vec<Value> {
        self.take().into_iter().map(|message| message.body).collect()
    }

    fn times(&self) -> Vec<f64> {
        self.said().map(|message| millis(message.at)).collect()
    }

    fn log(&self) -> (usize, usize) {
        self.records("n1").fold((0, 0), |(records, bytes), record| (records + 1, bytes + record.len()))
    }
}

fn pairs(messages: Vec<Said>) -> Vec<(String, Value)> {
    messages.into_iter().map(|message| (message.dest, message.body)).collect()
}

fn millis(at: Instant) -> f64 {
    at.as_micros() as f64 / 1000.0
}
