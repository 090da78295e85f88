//! Echoes each value: `-w echo`.

use messenger::messages::echo::{Reply, Request as Body};
use messenger::{Context, Request, Result, TypedHandler};

struct Echo;

impl TypedHandler for Echo {
    type Body<'a> = Body<'a>;

    fn on_request(&mut self, body: Body, request: &Request, cx: &mut Context<Self>) -> Result {
        let Body::Echo { echo } = body;
        cx.reply_with(request, &Reply::EchoOk { echo })
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(Echo)
}
