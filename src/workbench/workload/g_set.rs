//! `g-set`: a set that only grows.

use super::contract::{Finding, Generator, Workload};
use super::growing_set::{check, generator, misfit};
use super::reads_and_writes::FINAL_PHASE;
use super::rpc::Shape::{Integer, List};
use super::rpc::{Field, Rpc};
use crate::time::Duration;
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Operation};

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

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&ADD, &READ]
    }

    fn generator(&self, settings: &Settings) -> Box<dyn Generator> {
        generator(ADD.request, settings)
    }

    fn writes_once(&self, f: &str) -> bool {
        f == ADD.request
    }

    fn final_phase(&self) -> Option<Duration> {
        Some(FINAL_PHASE)
    }

    fn misfit(&self, operation: &Operation, answer: Option<&Data>) -> Option<&'static str> {
        misfit(operation, answer)
    }

    fn check(&self, history: &[Invocation], _: &Settings) -> Box<dyn Finding> {
        Box::new(check(history))
    }
}
