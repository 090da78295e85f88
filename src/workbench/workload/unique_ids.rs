//! `unique-ids`: nodes generate ids that are globally unique.

use std::sync::Arc;

use serde_json::json;

use super::contract::{Detail, Finding, Generator, GeneratorContext, Headline, UnknownCause, Workload};
use super::properties::{Order, Properties};
use super::rpc::Shape::Any;
use super::rpc::{Field, Rpc};
use crate::json::canonical::canonical;
use crate::workbench::checker::question::{QUESTIONS_MAX, Question};
use crate::workbench::checker::{Verdict, unique_ids};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation, WrongResponses};
use crate::workbench::text::format::counted;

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

    fn properties(&self) -> Properties {
        Properties {
            is_in_maelstrom: true,
            never_refused: &["generate"],
            keeps_client_after: &["generate"],
            order: Order::Ignored,
            ..Properties::default()
        }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&GENERATE]
    }

    fn generator(&self, _: &Settings) -> Box<dyn Generator> {
        Box::new(Requests)
    }

    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
        self.check_with_names(history, settings, &Arc::default())
    }

    fn check_with_names(&self, history: &[Invocation], _: &Settings, names: &Arc<Names>) -> Box<dyn Finding> {
        let ids = history.iter().filter_map(|invocation| {
            Some(unique_ids::Id { answered: invocation.answered(), raw: invocation.answer()?.to_string() })
        });
        let results = unique_ids::check(history.len(), &ids.collect::<Vec<_>>());
        Box::new(unique_ids::UniqueIdsResults { names: Arc::clone(names), ..results })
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

    fn unknown_cause(&self) -> UnknownCause {
        UnknownCause::NothingToCheck
    }

    fn explain(&self) -> Vec<String> {
        self.explain()
    }

    fn headline(&self) -> Option<Headline> {
        let sentence = format!("the nodes returned {} more than once", counted(self.duplicated.total, "id"));
        Some(Headline::new("duplicate-id", sentence))
    }

    fn questions(&self, history: &[Invocation]) -> Vec<Question> {
        let question = |duplicate: &unique_ids::Duplicate| {
            let [first, again] = operations_of(duplicate, history)?;
            Some(Question::GivenTwice { first, again, what: duplicate.id.clone() })
        };
        self.duplicated.listed.iter().take(QUESTIONS_MAX).filter_map(question).collect()
    }

    fn anomalies(&self) -> Vec<String> {
        if self.duplicated.is_empty() { Vec::new() } else { vec!["duplicate-id".to_owned()] }
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        let pairs = self.duplicated.listed.iter().filter_map(|duplicate| operations_of(duplicate, history));
        pairs.flat_map(|[first, again]| [again, first]).collect()
    }

    fn details(&self) -> Vec<Detail> {
        vec![
            Detail::new("attempted", "", self.attempted),
            Detail::new("acknowledged", "", self.acknowledged),
            Detail::new("duplicated", "duplicates", self.duplicated.total),
            Detail::new("range", "smallest and largest", json!(self.range)),
        ]
    }
}

/// Returns the indexes of the first and the second operation that got an id.
fn operations_of(duplicate: &unique_ids::Duplicate, history: &[Invocation]) -> Option<[usize; 2]> {
    let id = canonical(&duplicate.id);
    let has_id =
        |generate: &Invocation| generate.answer().is_some_and(|own| canonical(&own.to_string()) == id);
    let mut responses = WrongResponses::new(history);
    Some([responses.take(duplicate.first, has_id)?, responses.take(duplicate.again, has_id)?])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Instant;
    use crate::workbench::checker::Interval;
    use crate::workbench::history::Outcome;

    fn generated(id: &str, millis: u64) -> Invocation {
        let at = Instant::from_micros(1_000 * millis);
        Invocation {
            node: 1,
            ..Invocation::new(
                Operation::new("generate", Data::Null),
                Interval { invoked: at, completed: at },
                Outcome::Ok(id.into()),
            )
        }
    }

    #[test]
    fn an_id_that_begins_like_a_client_keeps_its_text() {
        let history = [generated("c0ffee", 1), generated("c0ffee", 2)];
        let names = Arc::new(Names::of_clients([(0, 2)].into()));
        assert_eq!(names.client(0), "c2");

        let finding = UniqueIds.check_with_names(&history, &Settings::default(), &names);
        assert_eq!(
            finding.explain(),
            [r#"duplicate id: "c0ffee" was returned 2 times, first by n1 at 0.001 s, then by n1 at 0.002 s"#]
        );
        assert_eq!(
            finding.questions(&history),
            [Question::GivenTwice { first: 0, again: 1, what: r#""c0ffee""#.to_owned() }]
        );
    }
}
