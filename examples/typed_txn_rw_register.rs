//! Transactions on one node: `-w txn-rw-register --node-count 1`.

use std::collections::HashMap;

use messenger::messages::txn::{Access, Register, Reply, Request as Body};
use messenger::{Context, Handler, Request, RpcError};

#[derive(Default)]
struct Registers(HashMap<u64, i64>);

impl Handler for Registers {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let Body::Txn { mut txn } = request.parse::<Body<Register>>()?;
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
