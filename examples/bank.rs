//! A bank whose accounts are spread over the nodes: `-w bank --nemesis all`.
//!
//! A transfer is a debit that takes effect once, and then a credit that is delivered.

use messenger::store::{BadRecord, parse_record};
use messenger::{Answer, Cluster, Context, Handle, Policy, Request, Result, RpcError, TypedHandler};
use serde::{Deserialize, Serialize};

const ACCOUNTS: usize = 8;
const FIRST_BALANCE: i64 = 10;
const RETRY: Policy = Policy::until_acknowledged();

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    Transfer { from: usize, to: usize, amount: u32 },
    TransferOk,
    Read,
    ReadOk { balances: std::collections::BTreeMap<usize, i64> },
    Debit { from: usize, to: usize, amount: u32 },
    Credit { to: usize, amount: u32 },
    Audit,
    AuditOk(Shard),
}

/// What a node has done to its accounts.
#[derive(Clone, Copy, Default, PartialEq, Deserialize, Serialize)]
struct Shard {
    changes: [i64; ACCOUNTS],
    debits: u64,
    credits: u64,
}

impl Shard {
    fn credit(&mut self, account: usize, amount: u32) {
        self.changes[account] += i64::from(amount);
        self.credits += 1;
    }
}

impl TypedHandler for Shard {
    type Body<'a> = Message;

    fn on_request(&mut self, body: Message, request: &Request, cx: &mut Context<Self>) -> Result {
        match body {
            Message::Transfer { from, to, amount } if from.max(to) < ACCOUNTS => {
                cx.wait(request, async move |node| {
                    let debit = Message::Debit { from, to, amount };
                    node.call_with(owner(node.cluster(), from), &debit).exactly_once().await?;
                    Ok(Answer::with(&Message::TransferOk))
                })
            }
            Message::Debit { from, to, amount } if from.max(to) < ACCOUNTS => {
                if FIRST_BALANCE + self.changes[from] < amount.into() {
                    return Err(RpcError::precondition_failed("the balance is too low"));
                }
                let cluster = cx.cluster().clone();
                if owner(&cluster, to) == owner(&cluster, from) {
                    // A delivery to this node would cost further commits.
                    self.credit(to, amount);
                } else {
                    cx.deliver_with(owner(&cluster, to), &Message::Credit { to, amount })?;
                }
                self.changes[from] -= i64::from(amount);
                self.debits += 1;
                cx.snapshot_with(self)?;
                cx.reply_with(request, &Message::TransferOk)
            }
            Message::Credit { to, amount } if to < ACCOUNTS => {
                self.credit(to, amount);
                cx.snapshot_with(self)
            }
            Message::Read => cx.wait(request, read),
            Message::Audit => cx.reply_with(request, &Message::AuditOk(*self)),
            _ => Err(RpcError::malformed("expected a read, or a transfer between the accounts 0 to 7")),
        }
    }

    fn recover(&mut self, record: &[u8]) -> Result<(), BadRecord> {
        *self = parse_record(record)?;
        Ok(())
    }
}

fn owner(cluster: &Cluster, account: usize) -> &str {
    &cluster.nodes()[account % cluster.nodes().len()]
}

/// Adds up all shards, until no credit is on its way, and two sums in a row show that no shard has changed.
async fn read(node: Handle<Shard>) -> Result<Answer> {
    let mut last = None;
    for _ in 0..8 {
        let audit = node.quorum_with(&Message::Audit).needs(node.cluster().size()).policy(RETRY);
        let mut sum = Shard::default();
        for (_, response) in node.timeout(std::time::Duration::from_secs(4), audit).await??.accepted {
            let shard: Shard = response.parse()?;
            sum.changes.iter_mut().zip(shard.changes).for_each(|(sum, change)| *sum += change);
            (sum.debits, sum.credits) = (sum.debits + shard.debits, sum.credits + shard.credits);
        }
        if last.replace(sum) == Some(sum) && sum.debits == sum.credits {
            let balances = sum.changes.iter().map(|change| FIRST_BALANCE + change).enumerate().collect();
            return Ok(Answer::with(&Message::ReadOk { balances }));
        }
    }
    Err(RpcError::temporarily_unavailable("transfers are in progress"))
}

fn main() -> std::process::ExitCode {
    messenger::main(Shard::default)
}
