//! `txn-rw-register`: transactions that read and write registers.

use std::sync::Arc;

use super::contract::{Client, Fact, Finding, Generator, Workload};
use super::properties::{Form, Initial, Order, Properties};
use super::reads_and_writes::FINAL_PHASE;
use super::rpc::Shape::{Integer, List, Nullable, Tuple, Word};
use super::rpc::{Field, Rpc, Shape};
use super::transaction_generator::TransactionGenerator;
use super::transactions::{self, TransactionClient, Values};
use crate::time::Duration;
use crate::workbench::checker::rw_register::{self, Assumptions};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation};

const FUNCTION: Shape = Word(&["r", "w"]);

const MICRO_OPS: Shape = List(&Tuple(&[FUNCTION, Integer, Nullable(&Integer)]));

static TXN: Rpc = Rpc::new("txn", "txn_ok", "Runs a transaction of reads and writes")
    .takes(&[Field::new(
        "txn",
        MICRO_OPS,
        "micro-operations: [\"r\", key, null] reads a register, [\"w\", key, value] writes it",
        "[[\"r\",3,null],[\"w\",3,2]]",
    )])
    .returns(&[Field::new(
        "txn",
        MICRO_OPS,
        "the same micro-operations, each read with its value; null for a missing key",
        "[[\"r\",3,1],[\"w\",3,2]]",
    )])
    .with_errors(transactions::ERRORS);

/// See the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct RwRegister;

impl Workload for RwRegister {
    fn name(&self) -> &'static str {
        "txn-rw-register"
    }

    fn about(&self) -> &'static str {
        "Transactions that read and write registers"
    }

    fn properties(&self) -> Properties {
        Properties {
            is_in_maelstrom: true,
            keeps_client_after: &["txn"],
            order: Order::ByModels,
            form: Form::Transactions,
            initial: Some(Initial::Register),
            ..Properties::default()
        }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&TXN]
    }

    fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
        Box::new(TransactionGenerator::new("w", settings))
    }

    fn client(&self, _: &Settings) -> Box<dyn Client> {
        Box::new(TransactionClient { rpc: &TXN, values: Values::Registers })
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
        transactions::expected_shape(operation, response, Values::Registers)
    }

    fn notes(&self, history: &[Invocation]) -> Vec<String> {
        match transactions::initial_value(history) {
            Some(value) => {
                vec![format!("a read of a missing key returned {value}; the protocol documents null")]
            }
            None => Vec::new(),
        }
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
        let mut transactions =
            transactions::from_history(history, Values::Registers, settings.initial.register)
                .with_names(names);
        let models = &settings.transactions.models;
        Box::new(rw_register::check(&mut transactions, models, Assumptions::default()))
    }
}
