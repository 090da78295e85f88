//! `unique-ids`: nodes generate ids that are globally unique.

use serde_json::json;

use super::contract::{Detail, Finding, Generator, GeneratorContext, Workload};
use super::rpc::Shape::Any;
use super::rpc::{Field, Rpc};
use crate::workbench::checker::question::{QUESTIONS_MAX, Question};
use crate::workbench::checker::{Verdict, unique_ids};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Operation, answered_at};

static GENERATE: Rpc = Rpc::new("generate", "generate_ok", "Requests an id that no node has returned")
    .returns(&[Field::new("id", Any, "the new id, any value", "\"n1-7\"")]);

/// See the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct UniqueIds;

impl Workload for UniqueIds {
    fn name(&self) -> &'static str {
        "unique-ids"
    }

    fn about(&self) -> &'static str {
        "Nodes generate ids that are globally unique"
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&GENERATE]
    }

    fn generator(&self, _: &Settings) -> Box<dyn Generator> {
        Box::new(Requests)
    }

    fn check(&self, history: &[Invocation], _: &Settings) -> Box<dyn Finding> {
        let ids = history.iter().filter_map(|invocation| {
            Some(unique_ids::Id { answered: invocation.answered(), raw: invocation.answer()?.to_string() })
        });
        Box::new(unique_ids::check(history.len(), &ids.collect::<Vec<_>>()))
    }
}

#[derive(Debug)]
struct Requests;

impl Generator for Requests {
    fn next(&mut self, _: usize, _: &mut GeneratorContext<'_>) -> Operation {
        Operation::new("generate", Data::Null)
    }
}

impl Finding for unique_ids::UniqueIdsResults {
    fn verdict(&self) -> Verdict {
        self.verdict
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn questions(&self, history: &[Invocation]) -> Vec<Question> {
        let place = |answered| history.iter().position(|of| of.answered() == answered);
        let question = |of: &unique_ids::Duplicate| {
            Some(Question::GivenTwice {
                first: place(of.first)?,
                again: place(of.again)?,
                what: of.id.clone(),
            })
        };
        self.duplicated.listed.iter().take(QUESTIONS_MAX).filter_map(question).collect()
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        answered_at(history, self.duplicated.listed.iter().flat_map(|of| [of.again, of.first]))
    }

    fn details(&self) -> Vec<Detail> {
        vec![
            Detail::new("attempted", "requested", self.attempted),
            Detail::new("acknowledged", "acknowledged", self.acknowledged),
            Detail::new("duplicated", "duplicates", self.duplicated.total),
            Detail::new("range", "smallest and largest", json!(self.range)),
        ]
    }
}
