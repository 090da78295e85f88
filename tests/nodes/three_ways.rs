//! The three ways to call another node.

use messenger::{Answer, Context, Duration, Policy, Request, Result, RpcError, TypedHandler};
use serde::{Deserialize, Serialize};

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    Ask,
    AskBack,
    AskOk { value: i64 },
    Tell { value: i64 },
    TellOk,
    Read,
    Write { value: i64 },
}

#[derive(Deserialize)]
struct ReadOk {
    value: i64,
}

#[derive(Default)]
struct ThreeWays {
    answered: u64,
}

impl TypedHandler for ThreeWays {
    type Body<'a> = Message;

    fn on_request(&mut self, body: Message, request: &Request, cx: &mut Context<Self>) -> Result {
        match body {
            // Sequential code that waits. The node handles other messages meanwhile. Its result is the response.
            Message::Ask => cx.wait(request, async |node| {
                let policy = Policy::repeat(3, Duration::from_millis(500));
                let ReadOk { value } = node.call_with("n2", &Message::Read).policy(policy).await?.parse()?;
                node.state(|this| this.answered += 1);
                Ok(Answer::with(&Message::AskOk { value }))
            }),
            // A callback with access to the handler's state and the node.
            Message::AskBack => {
                let later = cx.defer(request);
                cx.call_with("n2", &Message::Read).then(move |this, outcome, cx| {
                    match outcome.and_then(|reply| reply.parse()) {
                        Ok(ReadOk { value }) => {
                            this.answered += 1;
                            cx.answer_with(later, &Message::AskOk { value }).expect("it is JSON");
                        }
                        Err(error) => cx.answer_error(later, &error.into()),
                    }
                })?;
                Ok(())
            }
            // A call whose response is ignored.
            Message::Tell { value } => {
                cx.call_with("n2", &Message::Write { value }).forget()?;
                cx.reply_with(request, &Message::TellOk)
            }
            _ => Err(RpcError::not_supported(request.kind())),
        }
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(ThreeWays::default())
}
