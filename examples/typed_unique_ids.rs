//! Each id is returned once: `-w unique-ids`.

use messenger::messages::unique_ids::{Reply, Request as Body};
use messenger::{Context, Handler, Request, RpcError};

/// The number of ids that this node has generated.
struct Ids(u64);

impl Handler for Ids {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let Body::Generate = request.parse()?;
        self.0 += 1;
        let id = format!("{}-{}", cx.id(), self.0);
        cx.reply_with(request, &Reply::GenerateOk { id })
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(Ids(0))
}
