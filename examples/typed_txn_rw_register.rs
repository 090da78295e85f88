//! Transactions on one node: `-w txn-rw-register --node-count 1`.

use std::collections::HashMap;

use messenger::messages::txn::{Access, Register, Reply, Request as Body};
use messenger::{Context, Request, Result, TypedHandler};

#[derive(Default)]
struct Registers(HashMap<u64, i64>);

impl TypedHandler for Registers {
    type Body<'a> = Body<Register>;

    fn on_request(&mut self, body: Body<Register>, request: &Request, cx: &mut Context<Self>) -> Result {
        let Body::Txn { mut txn } = body;
        for (access, key, value) in &mut txn {
            match (*access, *value) {
                (Access::Write, Some(new)) => drop(self.0.insert(*key, new)),
                _ => *value = self.0.get(key).copied(),
            }
        }
        cx.reply_with(request, &Reply::TxnOk { txn })
    }
}

fn main() -> std::io::Result<()> {
    messenger::run(Registers::default())
}
