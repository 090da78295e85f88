//! A node on bytes in memory, and timers that start after their turn.

use messenger::kv::{Kv, Seq, timestamp};
use messenger::node::Node;
use messenger::{Answer, Config, Duration, Handler, Instant, Policy, handler_fn};

fn line(src: &str, fields: &str) -> String {
    format!(r#"{{"src":"{src}","dest":"n1","body":{{{fields}}}}}"#) + "\n"
}

fn request() -> String {
    line("c1", r#""type":"work","msg_id":2"#)
}

fn started<H: Handler>(handler: H) -> Node<H> {
    let mut node = Node::new(handler, Config::default());
    let init = line("c0", r#""type":"init","msg_id":1,"node_id":"n1","node_ids":["n1","n2"]"#);
    assert!(output(&mut node, 0, &init).contains("init_ok"));
    node
}

const fn at(millis: u64) -> Instant {
    Instant::from_micros(1000 * millis)
}

fn output(node: &mut Node<impl Handler>, millis: u64, input: &str) -> String {
    String::from_utf8(node.handle_bytes(at(millis), input.as_bytes()).to_vec()).unwrap()
}

#[test]
fn the_services_respond_within_one_input_and_keep_their_values() {
    let add = handler_fn(|request, cx| {
        cx.wait(request, async |node| {
            let sum = Kv::<Seq, _>::new(&node).update("sum", 0, |sum| sum + 1).await?;
            Ok(Answer::new("work_ok").field("sum", sum).field("ts", timestamp(&node).await?))
        })
    });
    let mut node = started(add).with_services();
    let request = request();
    let (start, rest) = request.split_at(20);
    assert!(output(&mut node, 0, &(request.clone() + start)).contains(r#""sum":1,"ts":0"#));
    assert!(output(&mut node, 0, rest).contains(r#""sum":2,"ts":1"#));
    assert_eq!((node.pending_calls(), node.counters().errors), (0, 0));
}

#[test]
fn the_services_respond_to_a_limited_number_of_rounds() {
    let endless = handler_fn(|_, cx| {
        cx.spawn(async |node| {
            loop {
                timestamp(&node).await?;
            }
        })
    });
    let mut node = started(endless).with_services();
    output(&mut node, 0, &request());
    assert_eq!((node.counters().calls, node.pending_calls()), (10_001, 1));
}

#[test]
fn each_request_of_a_long_input_is_answered_after_its_record() {
    let mut node = started(handler_fn(|request, cx| {
        cx.persist("record");
        cx.reply(request, "work_ok").field("padding", "x".repeat(1000)).send()
    }));
    assert_eq!(output(&mut node, 0, &request().repeat(5000)).matches("work_ok").count(), 5000);
    assert_eq!(node.counters().records, 5000);
}

#[test]
fn an_incomplete_line_waits_for_its_newline() {
    let mut node = started(handler_fn(|request, cx| cx.reply(request, "work_ok").send()));
    assert_eq!(output(&mut node, 0, request().trim_end()), "");
    assert!(output(&mut node, 0, "\n").contains("work_ok"));
    assert_eq!(output(&mut node, 0, ""), "");
}

#[test]
fn a_timer_counts_from_its_turn_unless_it_is_held() {
    for (is_held, due) in [(false, 310), (true, 700)] {
        let mut node = started(handler_fn(|request, cx| {
            let client = cx.defer(request);
            cx.after(Duration::from_millis(300), |_, cx| cx.answer(client, "work_ok").send().unwrap());
            Ok(())
        }));
        if is_held {
            node.hold_timers();
        }
        output(&mut node, 10, &request());
        node.start_timers(at(400));

        assert_eq!(output(&mut node, due - 1, ""), "");
        assert!(output(&mut node, due, "").contains("work_ok"));
    }
}

#[test]
fn the_deadline_of_a_refused_call_counts_from_its_release() {
    let mut node = started(handler_fn(|_, cx| {
        let policy = Policy::repeat(100, Duration::from_millis(100));
        let policy = Policy { deadline: Duration::from_millis(150), ..policy };
        Ok(cx.call("n2", "read").policy(policy).then(|_, _, _| ())?)
    }));
    node.hold_timers();
    assert!(output(&mut node, 0, &request()).contains(r#""type":"read","msg_id":1"#));
    node.start_timers(at(1000));

    assert_eq!(output(&mut node, 1010, &line("n2", r#""type":"error","code":11,"in_reply_to":1"#)), "");
    assert!(output(&mut node, 1100, "").contains(r#""type":"read","msg_id":2"#));
    node.start_timers(at(1100));
    assert_eq!(node.poll_timeout(), Some(at(1150)));
    assert_eq!((&*output(&mut node, 1150, ""), node.pending_calls()), ("", 0));
}
