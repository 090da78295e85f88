//! `traffic_borrowed` handles the kind `topology-25` with strings that borrow from the line.

use std::collections::HashMap;
use std::hint::black_box;

use messenger::{Config, Context, Options, Request, RpcError, TypedHandler, run_with};
use serde::Deserialize;
use traffic::messages::Response;

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Body<'a> {
    Topology {
        #[serde(borrow)]
        topology: HashMap<&'a str, Vec<&'a str>>,
    },
}

struct Borrowing;

impl TypedHandler for Borrowing {
    type Body<'a> = Body<'a>;

    fn on_request(
        &mut self,
        body: Body<'_>,
        request: &Request<'_>,
        cx: &mut Context<'_, Self>,
    ) -> Result<(), RpcError> {
        let Body::Topology { topology } = body;
        black_box(&topology);
        cx.reply_with(request, &Response::TopologyOk)
    }
}

fn main() -> std::io::Result<()> {
    run_with(Borrowing, Config::default(), &Options { log_level: None, ..Options::default() })
}
