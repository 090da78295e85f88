//! `bank`: accounts with a constant total.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use fastrand::Rng;

use super::contract::{CompletedTest, Finding, Generator, Workload};
use super::properties::{Form, Initial, Order, Properties};
use super::reads_and_writes::{FINAL_PHASE, reads_and_writes};
use super::rpc::Shape::{Integer, Map};
use super::rpc::{Field, Rpc};
use crate::time::Duration;
use crate::wire::error::ErrorCode;
use crate::workbench::checker::Verdict;
use crate::workbench::checker::object::{self, Accounts, Balances, Ledger, Transfer};
use crate::workbench::environment::settings::{InitialState, Settings};
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation};
use crate::workbench::text::format::counted;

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

    fn properties(&self) -> Properties {
        Properties {
            order: Order::Ignored,
            form: Form::Bank,
            initial: Some(Initial::Accounts),
            ..Properties::default()
        }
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

    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
        self.check_with_names(history, settings, &Arc::default())
    }

    fn check_with_names(
        &self,
        history: &[Invocation],
        settings: &Settings,
        names: &Arc<Names>,
    ) -> Box<dyn Finding> {
        let reads = reads(history);
        let Some(first) = object::first_complete_read(&reads) else {
            return Box::new(object::check_bank(&reads, None).located(history, names));
        };

        let initial = &settings.initial;
        let total = initial.total.map_or_else(|| object::total_of(first), i128::from);
        let accounts = initial.accounts.map_or_else(|| accounts_of(first, history), Accounts::Count);
        let has_further_accounts = matches!(&accounts, Accounts::Known(names) if names.len() > first.1.len());
        let mut results = Ledger { total, accounts }.check(&reads).located(history, names);

        let has_transfers = history.iter().any(|invocation| invocation.operation.f == TRANSFER.request);
        if results.verdict == Verdict::Valid && total == 0 && initial.total.is_none() && has_transfers {
            results.verdict = Verdict::Unknown;
            results.doubt = Some("no read shows any money, so the transfers were not checked".to_owned());
        }
        results.notes.push(sources(initial, first, &object::place(&history[first.0], names)));
        if has_further_accounts {
            results
                .notes
                .push("assumed that the other accounts of the transfers exist, and began empty".to_owned());
        }
        Box::new(results)
    }

    #[expect(private_interfaces, reason = "see the trait")]
    fn check_test(&self, test: &CompletedTest<'_>) -> Box<dyn Finding> {
        let CompletedTest { history, names, .. } = *test;
        let ledger = Ledger {
            total: ACCOUNTS.map(|_| i128::from(BALANCE)).sum(),
            accounts: Accounts::Named(ACCOUNTS.map(|account| account.to_string()).collect()),
        };
        let mut reads = reads(history);
        let mut results = ledger.check(&reads);

        // A node that ignores or forgets transfers keeps the total.
        if results.verdict == Verdict::Valid {
            reads.retain(|(index, _)| history[*index].is_final);
            let transfers: Vec<_> = history.iter().enumerate().filter_map(as_transfer).collect();
            results.wrong = object::check_final_balances(BALANCE, &transfers, &reads).wrong;
            if !results.wrong.is_empty() {
                results.verdict = Verdict::Invalid;
            }
        }
        Box::new(results.located(history, names))
    }
}

/// The successful reads of a history.
fn reads(history: &[Invocation]) -> Vec<Balances> {
    let reads = history.iter().enumerate().filter(|(_, invocation)| invocation.operation.f == READ.request);
    reads.filter_map(|(index, read)| Some((index, balances(read.answer()?)))).collect()
}

/// The accounts of the first read and of the transfers. If a read is a list, which has no names, only the length of the first
/// read counts.
fn accounts_of((_, balances): &Balances, history: &[Invocation]) -> Accounts {
    let mut names: BTreeSet<_> = balances.iter().map(|(account, _)| account.clone()).collect();
    let reads = history.iter().filter(|invocation| invocation.operation.f == READ.request);
    if reads.filter_map(Invocation::answer).all(|result| matches!(result, Data::Map(_))) {
        let mut transfers = history.iter().enumerate().filter_map(as_transfer).peekable();
        // Without a transfer, no account becomes empty.
        if transfers.peek().is_none() {
            return Accounts::Named(names);
        }
        names.extend(transfers.flat_map(|transfer| [transfer.from, transfer.to]));
        Accounts::Known(names)
    } else {
        Accounts::Count(names.len())
    }
}

/// States where the expected total and accounts of a recorded history come from. `place` is the place of the `first` read.
fn sources(initial: &InitialState, first: &Balances, place: &str) -> String {
    let total = format!("a total of {}", initial.total.map_or_else(|| object::total_of(first), i128::from));
    let accounts = counted(initial.accounts.unwrap_or(first.1.len()), "account");
    let read = format!("the first read ({place})");
    match (initial.total, initial.accounts) {
        (Some(_), Some(_)) => format!("assumed {total} and {accounts}, from --total and --accounts"),
        (Some(_), None) => format!("assumed {total}, from --total, and {accounts}, from {read}"),
        (None, Some(_)) => format!("assumed {total}, from {read}, and {accounts}, from --accounts"),
        (None, None) => {
            format!("assumed {total} and {accounts}, from {read}; --total and --accounts set them")
        }
    }
}

/// Converts an operation if it is a transfer.
fn as_transfer((operation, invocation): (usize, &Invocation)) -> Option<Transfer> {
    let value = &invocation.operation.value;
    Some(Transfer {
        operation,
        from: account_name(value.get("from")?),
        to: account_name(value.get("to")?),
        amount: value.get("amount")?.as_int()?,
        completion: invocation.outcome.completion(),
    })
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
