//! Each id is returned once: `-w unique-ids`.

use messenger::messages::unique_ids::{Reply, Request as Body};
use messenger::{Context, Request, Result, TypedHandler};

/// The number of ids that this node has generated.
struct Ids(u64);

impl TypedHandler for Ids {
    type Body<'a> = Body;

    fn on_request(&mut self, body: Body, request: &Request, cx: &mut Context<Self>) -> Result {
        let Body::Generate = body;
        self.0 += 1;
        let id = format!("{}-{}", cx.id(), self.0);
        cx.reply_with(request, &Reply::GenerateOk { id })
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(Ids(0))
}
