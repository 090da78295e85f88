//! `turns KIND REQUESTS TIMERS` drives a node without pipes, one message a turn. It plays the other nodes.
//!
//! For each request, the node calls other nodes in the way that `KIND` names. It has `TIMERS` periodic timers, which are
//! never due. They have different deadlines, so that many of them occupy all slots of the wheel.

use std::error::Error;
use std::io::Write as _;

use messenger::node::Node;
use messenger::wire::lines::LineBuffer;
use messenger::wire::out::OutBuffer;
use messenger::{Answer, Config, Context, Duration, Handler, Instant, Request, RpcError};

const NODES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];

struct Caller {
    timers: u64,
}

impl Handler for Caller {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        for number in 0..self.timers {
            cx.every(Duration::from_secs(3600) + Duration::from_millis(number), |_, _| {});
        }
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "call" => {
                let client = cx.defer(request);
                Ok(cx.call("n1", "read").then(|_, _, cx| drop(cx.answer(client, "done").send()))?)
            }
            "task" => cx.wait(request, async |node| {
                node.call("n1", "read").await?;
                Ok(Answer::new("done"))
            }),
            "timeout" => cx.wait(request, async |node| {
                node.timeout(Duration::from_millis(500), node.call("n1", "read")).await??;
                Ok(Answer::new("done"))
            }),
            "quorum" => cx.wait(request, async |node| {
                node.quorum("read").await?;
                Ok(Answer::new("done"))
            }),
            kind => Err(RpcError::not_supported(kind)),
        }
    }
}

struct Driver {
    node: Node<Caller>,
    lines: LineBuffer,
    out: OutBuffer,
    now: Instant,
}

impl Driver {
    /// Runs the steps of a turn of the reactor.
    fn turn(&mut self, src: &str, fields: std::fmt::Arguments<'_>) -> std::io::Result<()> {
        let mut space = self.lines.space();
        let room = space.len();
        writeln!(space, r#"{{"src":"{src}","dest":"n1","body":{{{fields}}}}}"#)?;
        let length = room - space.len();
        self.lines.filled(length);

        self.now += Duration::from_micros(10);
        self.node.handle_lines(self.now, &mut self.lines, &mut self.out);
        if self.node.poll_timeout().is_some_and(|due| due <= self.now) {
            self.node.handle_timeout(self.now, &mut self.out);
        }
        std::hint::black_box(self.node.poll_timeout());
        Ok(())
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [kind, requests, timers] = &arguments[..] else { return Err("expected KIND REQUESTS TIMERS".into()) };
    let node = Node::new(Caller { timers: timers.parse()? }, Config::default());
    let mut driver =
        Driver { node, lines: LineBuffer::new(1 << 16), out: OutBuffer::new(), now: Instant::START };
    driver.turn("c0", format_args!(r#""type":"init","msg_id":1,"node_id":"n1","node_ids":{NODES:?}"#))?;

    let receivers = if kind == "quorum" { &NODES[..] } else { &NODES[..1] };
    for request in 0..requests.parse()? {
        driver.out.consume(driver.out.len());
        driver.turn("c1", format_args!(r#""type":"{kind}","msg_id":{request}"#))?;

        // The node numbers its messages: `init_ok`, and then the calls and the response for each request.
        let first_call: usize = 1 + request * (receivers.len() + 1);
        for (id, receiver) in (first_call..).zip(receivers) {
            driver.turn(receiver, format_args!(r#""type":"read_ok","in_reply_to":{id}"#))?;
        }
    }

    let (counters, output) = (driver.node.counters(), String::from_utf8_lossy(driver.out.waiting()));
    if counters.errors > 0 || driver.node.pending_calls() > 0 || !output.contains(r#""type":"done""#) {
        return Err(format!("expected a response to each request, found {counters} and {output}").into());
    }
    Ok(())
}
