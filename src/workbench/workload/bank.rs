//! `bank`: accounts with a constant total.

use std::ops::Range;

use fastrand::Rng;

use super::contract::{Finding, Generator, Workload};
use super::reads_and_writes::{FINAL_PHASE, reads_and_writes};
use super::rpc::Shape::{Integer, Map};
use super::rpc::{Field, Rpc};
use crate::time::Duration;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::object;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Operation};

/// The accounts of a test. Each starts with [`BALANCE`].
pub const ACCOUNTS: Range<i64> = 0..8;

/// The first balance of each account.
pub const BALANCE: i64 = 10;

static TRANSFER: Rpc = Rpc::new(
    "transfer",
    "transfer_ok",
    "Moves money between two of the accounts 0 to 7, which start with 10 each",
)
.takes(&[
    Field::new("from", Integer, "the account that pays", "0"),
    Field::new("to", Integer, "the account that receives", "3"),
    Field::new("amount", Integer, "the amount, from 1 to 5", "5"),
])
.with_errors(&[(ErrorCode::PRECONDITION_FAILED, "the balance of `from` is below the amount")]);

static READ: Rpc = Rpc::new("read", "read_ok", "Reads all balances at one moment").returns(&[Field::new(
    "balances",
    Map(&Integer),
    "the balance of each account",
    r#"{"0":5,"1":10,"2":10,"3":15,"4":10,"5":10,"6":10,"7":10}"#,
)]);

/// See the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct Bank;

impl Workload for Bank {
    fn name(&self) -> &'static str {
        "bank"
    }

    fn about(&self) -> &'static str {
        "Transfers between accounts; the sum of all balances never changes"
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&TRANSFER, &READ]
    }

    fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
        reads_and_writes(settings, transfer)
    }

    fn final_phase(&self) -> Option<Duration> {
        Some(FINAL_PHASE)
    }

    fn misfit(&self, operation: &Operation, answer: Option<&Data>) -> Option<&'static str> {
        let answer = answer.filter(|_| operation.f == "read")?;
        let is_balance = |of: &Data| matches!(of, Data::Int(_) | Data::Null);
        let has_balances = match answer {
            Data::Map(accounts) => accounts.iter().all(|(_, balance)| is_balance(balance)),
            list => list.item_count().is_some() && list.items().all(|balance| is_balance(&balance)),
        };
        (!has_balances).then_some(
            "the value of a read to be a map of accounts and balances, which are integers of 64 bits",
        )
    }

    fn check(&self, history: &[Invocation], _: &Settings) -> Box<dyn Finding> {
        let balances = |data: &Data| match data {
            Data::Map(accounts) => {
                let name =
                    |account: &Data| account.as_text().map_or_else(|| account.to_string(), str::to_owned);
                accounts.iter().map(|(account, balance)| (name(account), balance.as_int())).collect()
            }
            list => list
                .items()
                .zip(0..)
                .map(|(balance, account)| (account.to_string(), balance.as_int()))
                .collect(),
        };
        let reads = history.iter().enumerate().filter(|(_, of)| of.operation.f == "read");
        let reads: Vec<_> = reads.filter_map(|(place, of)| Some((place, balances(of.answer()?)))).collect();
        Box::new(object::check_bank(&reads, None))
    }
}

fn transfer(rng: &mut Rng) -> Operation {
    let from = rng.i64(ACCOUNTS);
    let to = (from + rng.i64(1..ACCOUNTS.end)) % ACCOUNTS.end;
    let members = [("from", from), ("to", to), ("amount", rng.i64(1..=5))];
    Operation::new("transfer", Data::Map(members.map(|(name, value)| (name.into(), value.into())).into()))
}
