//! `g-set`: a set that only grows.

use std::sync::Arc;

use super::contract::{Finding, Generator, Workload};
use super::growing_set;
use super::properties::{Form, Properties};
use super::reads_and_writes::FINAL_PHASE;
use super::rpc::Shape::{Integer, List};
use super::rpc::{Field, Rpc};
use crate::time::Duration;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation};

static ADD: Rpc = Rpc::new("add", "add_ok", "Adds an element, which has to reach every node")
    .takes(&[Field::new("element", Integer, "the element, which is unique", "7")]);

static READ: Rpc = Rpc::new("read", "read_ok", "Requests the set").returns(&[Field::new(
    "value",
    List(&Integer),
    "the elements in any order",
    "[0,1,2,7]",
)]);

/// See the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct GSet;

impl Workload for GSet {
    fn name(&self) -> &'static str {
        "g-set"
    }

    fn aliases(&self) -> &'static [&'static str] {
        &["set"]
    }

    fn about(&self) -> &'static str {
        "A set that only grows"
    }

    fn properties(&self) -> Properties {
        Properties {
            is_in_maelstrom: true,
            never_refused: &["add", "read"],
            form: Form::Object { has_elements: true },
            ..Properties::default()
        }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&ADD, &READ]
    }

    fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
        growing_set::generator(ADD.request, settings)
    }

    fn writes_once(&self, f: &str) -> bool {
        f == ADD.request
    }

    fn final_phase(&self) -> Option<Duration> {
        Some(FINAL_PHASE)
    }

    fn misfit(&self, operation: &Operation, result: Option<&Data>) -> Option<&'static str> {
        growing_set::expected_value(operation, result)
    }

    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
        self.check_with_names(history, settings, &Arc::default())
    }

    fn check_with_names(&self, history: &[Invocation], _: &Settings, names: &Arc<Names>) -> Box<dyn Finding> {
        Box::new(growing_set::check(history, names))
    }
}
