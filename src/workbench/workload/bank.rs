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

    fn misfit(&self, operation: &Operation, result: Option<&Data>) -> Option<&'static str> {
        if operation.f != READ.request || are_balances(result?) {
            return None;
        }
        Some("the value of a read to be a map of accounts and balances, which are integers of 64 bits")
    }

    fn check(&self, history: &[Invocation], _: &Settings) -> Box<dyn Finding> {
        let mut reads = Vec::new();
        for (index, invocation) in history.iter().enumerate() {
            if invocation.operation.f == READ.request
                && let Some(result) = invocation.answer()
            {
                reads.push((index, balances(result)));
            }
        }
        Box::new(object::check_bank(&reads, None))
    }
}

/// Whether the result of a read is a map or a list of balances.
fn are_balances(result: &Data) -> bool {
    let is_balance = |value: &Data| matches!(value, Data::Int(_) | Data::Null);
    match result {
        Data::Map(accounts) => accounts.iter().all(|(_, balance)| is_balance(balance)),
        list => list.item_count().is_some() && list.items().all(|balance| is_balance(&balance)),
    }
}

/// Returns each account of a read with its balance. In a list, the account is the index.
fn balances(result: &Data) -> Vec<(String, Option<i64>)> {
    match result {
        Data::Map(accounts) => {
            accounts.iter().map(|(account, balance)| (account_name(account), balance.as_int())).collect()
        }
        list => {
            list.items().enumerate().map(|(index, balance)| (index.to_string(), balance.as_int())).collect()
        }
    }
}

/// The name of an account, without quotes.
fn account_name(account: &Data) -> String {
    match account.as_text() {
        Some(text) => text.to_owned(),
        None => account.to_string(),
    }
}

fn transfer(rng: &mut Rng) -> Operation {
    let from = rng.i64(ACCOUNTS);
    let to = (from + rng.i64(1..ACCOUNTS.end)) % ACCOUNTS.end;
    let amount = rng.i64(1..=5);

    let members = [("from", from), ("to", to), ("amount", amount)];
    Operation::new("transfer", Data::Map(members.map(|(name, value)| (name.into(), value.into())).into()))
}
