//! `txn-list-append`: transactions that read lists and append to them.

use std::sync::Arc;

use super::contract::{Client, Fact, Finding, Generator, Workload};
use super::properties::{Form, Order, Properties};
use super::reads_and_writes::FINAL_PHASE;
use super::rpc::Shape::{Integer, List, Nullable, OneOf, Tuple, Word};
use super::rpc::{Field, Rpc, Shape};
use super::transaction_generator::TransactionGenerator;
use super::transactions::{self, TransactionClient, Values};
use crate::time::Duration;
use crate::workbench::checker::list_append;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation};

const FUNCTION: Shape = Word(&["r", "append"]);

static TXN: Rpc = Rpc::new("txn", "txn_ok", "Runs a transaction of reads and appends")
    .takes(&[Field::new(
        "txn",
        List(&Tuple(&[FUNCTION, Integer, Nullable(&Integer)])),
        "micro-operations: [\"r\", key, null] reads a list, [\"append\", key, element] appends to it",
        "[[\"r\",3,null],[\"append\",3,2]]",
    )])
    .returns(&[Field::new(
        "txn",
        List(&Tuple(&[FUNCTION, Integer, OneOf(&[Nullable(&Integer), List(&Integer)])])),
        "the same micro-operations, each read with its list; null or [] for a missing key",
        "[[\"r\",3,[1]],[\"append\",3,2]]",
    )])
    .with_errors(transactions::ERRORS);

/// See the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct ListAppend;

impl Workload for ListAppend {
    fn name(&self) -> &'static str {
        "txn-list-append"
    }

    fn about(&self) -> &'static str {
        "Transactions that read lists and append to them"
    }

    fn properties(&self) -> Properties {
        Properties {
            is_in_maelstrom: true,
            keeps_client_after: &["txn"],
            order: Order::ByModels,
            form: Form::Transactions,
            ..Properties::default()
        }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&TXN]
    }

    fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
        Box::new(TransactionGenerator::new("append", settings))
    }

    fn client(&self, _: &Settings) -> Box<dyn Client> {
        Box::new(TransactionClient { rpc: &TXN, values: Values::Lists })
    }

    fn may_need_a_leader(&self) -> bool {
        true
    }

    fn final_phase(&self) -> Option<Duration> {
        Some(FINAL_PHASE)
    }

    fn facts(&self, settings: &Settings) -> Vec<Fact> {
        transactions::facts(settings)
    }

    fn misfit(&self, operation: &Operation, response: Option<&Data>) -> Option<&'static str> {
        transactions::expected_shape(operation, response, Values::Lists)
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
        let mut transactions = transactions::from_history(history, Values::Lists, None).with_names(names);
        Box::new(list_append::check(&mut transactions, &settings.transactions.models))
    }
}
