//! A `TypedHandler` has all methods of a `Handler`.

use messenger::messages::counter::{Reply, Request as Body};
use messenger::node::Node;
use messenger::store::{BadRecord, parse_record};
use messenger::wire::out::OutBuffer;
use messenger::{Answer, Config, Context, Duration, Handler, Instant, Request, RpcError, TypedHandler};

#[derive(Default)]
struct Counter {
    sum: i64,
    events: Vec<&'static str>,
}

impl TypedHandler for Counter {
    type Body<'a> = Body;

    fn config() -> Config {
        Config { max_waiting: 1, ..Config::default() }
    }

    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        cx.after(Duration::from_millis(1), |this, _| this.events.push("timer"));
    }

    fn on_request(
        &mut self,
        body: Body,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        let Body::Add { delta } = body else {
            return cx.reply_with(request, &Reply::ReadOk { value: self.sum });
        };
        cx.wait(request, async move |node| {
            node.with(move |this, _| this.sum += delta).await;
            node.sleep(Duration::from_millis(1)).await;
            Ok(Answer::with(&Reply::AddOk))
        })
    }

    fn on_turn_end(&mut self, _: &mut Context<'_, Self>) {
        self.events.push("turn");
    }

    fn on_shutdown(&mut self, _: &mut Context<'_, Self>) {
        self.events.push("shutdown");
    }

    fn accepts_copied_data(&self) -> bool {
        true
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        self.sum = parse_record(record)?;
        Ok(())
    }
}

fn lines(bodies: &[&str]) -> Vec<u8> {
    let line =
        |body| format!("{{\"src\":\"c1\",\"dest\":\"n1\",\"body\":{{{body},\"msg_id\":1}}}}\n").into_bytes();
    bodies.iter().flat_map(line).collect()
}

#[test]
fn the_node_calls_each_method() {
    let mut node = Node::new(Counter::default(), Config::default());
    assert!(Handler::accepts_copied_data(node.handler()));
    node.recover(b"40").unwrap();

    let add = r#""type":"add","delta":2"#;
    let input = lines(&[r#""type":"init","node_id":"n1","node_ids":["n1"]"#, add, add, r#""type":"read""#]);
    let output = String::from_utf8_lossy(node.handle_bytes(Instant::START, &input)).into_owned();
    assert!(output.contains("1 tasks run") && output.contains(r#""value":42"#), "{output}");

    let later = Instant::START + Duration::from_millis(1);
    assert!(String::from_utf8_lossy(node.handle_bytes(later, b"")).contains("add_ok"));
    node.shut_down(later, &mut OutBuffer::new());
    assert_eq!(node.handler().events, ["turn", "timer", "turn", "shutdown", "turn"]);
}
