//! For each request, it forgets a call to n2 with two short attempts. It responds after they have timed out.

use messenger::{Answer, Duration, Policy, handler_fn};

fn main() -> std::io::Result<()> {
    messenger::run(handler_fn(|request, cx| {
        cx.call("n2", "gossip").policy(Policy::repeat(2, Duration::from_millis(1))).forget()?;
        cx.wait(request, async |node| {
            while node.with(|_, cx| cx.pending_calls()).await > 0 {
                node.sleep(Duration::from_millis(1)).await;
            }
            Ok(Answer::new("done"))
        })
    }))
}
