//! An echo node whose tasks wait for another thread. At `init`, it sends itself two one-way messages, which get responses.

use std::future::{pending, poll_fn};
use std::task::Poll;
use std::{mem, thread, time};

use messenger::reactor::Options;
use messenger::{Answer, Config, Context, Duration, Handler, Request, RpcError, at_init};

struct Woken;

async fn wait_for_thread() {
    let mut is_started = false;
    let woken = poll_fn(|cx| {
        if mem::replace(&mut is_started, true) {
            return Poll::Ready(());
        }
        let waker = cx.waker().clone();
        thread::spawn(|| {
            thread::sleep(time::Duration::from_millis(20));
            waker.wake();
        });
        Poll::Pending
    });
    woken.await;
}

impl Handler for Woken {
    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        let id = cx.own_id();
        for kind in ["vote", "refused"] {
            cx.message(&id, kind).send().expect("the node is its own peer");
        }
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        match request.kind() {
            "vote" => cx.reply(request, "vote_ok").send(),
            "refused" => cx.reply(request, "error").field("code", 11).field("text", "no\nleader").send(),
            "spawn" => (0..request.field::<u64>("count")?).try_for_each(|_| cx.spawn(|_| pending())),
            "generate" => cx.reply(request, "generate_ok").field("id", 7).send(),
            _ => {
                let echo = request.string("echo")?.into_owned();
                cx.wait(request, async |_| {
                    wait_for_thread().await;
                    Ok(Answer::new("echo_ok").field("echo", echo))
                })
            }
        }
    }
}

fn main() -> std::io::Result<()> {
    // A report of metrics would also wake the node.
    let options = Options { stats_interval: Duration::MAX, ..Options::default() };
    messenger::run_with(at_init(|_| Woken), Config::default(), &options)
}
