//! An echo node whose calls name their operation. The argument selects how it calls, as for the other files of this folder.

use messenger::kv::{Kv, Lin};
use messenger::{Answer, Context, Duration, OwnedValue, Request, Result, TypedHandler};
use serde::{Deserialize, Serialize};

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum Body {
    Echo { echo: OwnedValue, mark: Option<String> },
    EchoOk { echo: OwnedValue },
}

struct Marked {
    style: &'static str,
    /// A lock with tickets.
    next_ticket: u64,
    turn: u64,
}

impl TypedHandler for Marked {
    type Body<'a> = Body;

    fn on_request(&mut self, body: Body, request: &Request, cx: &mut Context<Self>) -> Result {
        let Body::Echo { echo, mark } = body else { return Ok(()) };
        let forwards = self.style == "forward" && mark.is_none();
        let mark = mark
            .unwrap_or_else(|| format!("<{}/{}>", request.src(), request.msg_id.unwrap().as_u64().unwrap()));
        let (style, ticket) = (self.style, self.next_ticket);
        self.next_ticket += 1;
        cx.wait(request, async move |node| {
            let kv = Kv::<Lin, _>::new(&node);
            if forwards {
                node.call("n0", "echo").field("echo", 0).field("mark", &*mark).await?;
            } else {
                if style == "lock" {
                    node.until(move |marked: &Self| marked.turn == ticket).await;
                }
                kv.read_or(&*mark, 0_i64).await?;
                if style == "sleep" {
                    node.sleep(Duration::from_millis(20)).await;
                }
                kv.write(&*mark, 1).await?;
                node.with(|marked, _| marked.turn += 1).await;
            }
            Ok(Answer::with(&Body::EchoOk { echo }))
        })
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(Marked { style: std::env::args().nth(1).unwrap().leak(), next_ticket: 0, turn: 0 })
}
