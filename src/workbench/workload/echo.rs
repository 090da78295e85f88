//! `echo`: nodes return the value of each request.

use std::sync::Arc;

use super::contract::{Detail, Finding, Generator, GeneratorContext, Headline, UnknownCause, Workload};
use super::properties::{Order, Properties};
use super::rpc::Shape::Any;
use super::rpc::{Field, Rpc};
use crate::workbench::checker::{Verdict, echo};
use crate::workbench::environment::settings::Settings;
use crate::workbench::history::data::Data;
use crate::workbench::history::{Invocation, Names, Operation, Outcome, WrongResponses};
use crate::workbench::text::format::counted;

static ECHO: Rpc = Rpc::new(
    "echo",
    "echo_ok",
    "Requests the same value. An error that states that nothing happened makes the test invalid",
)
.takes(&[Field::new("echo", Any, "any value", "\"Please echo 35\"")])
.returns(&[Field::new("echo", Any, "the value of the request", "\"Please echo 35\"")]);

/// See the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct Echo;

impl Workload for Echo {
    fn name(&self) -> &'static str {
        "echo"
    }

    fn about(&self) -> &'static str {
        "Nodes return the value of each request"
    }

    fn properties(&self) -> Properties {
        Properties {
            is_in_maelstrom: true,
            never_refused: &["echo"],
            order: Order::Ignored,
            ..Properties::default()
        }
    }

    fn rpcs(&self) -> Vec<&'static Rpc> {
        vec![&ECHO]
    }

    fn generator(&self, _: &Settings) -> Box<dyn Generator> {
        let texts = (0..128).map(|number| format!("Please echo {number}")).collect();
        Box::new(Requests { texts })
    }

    /// Maelstrom records the whole body of the response.
    fn import(&self, _: &str, value: Data, _: &[(Box<str>, Data)]) -> Data {
        match value.get("echo") {
            Some(echo) if value.get("type").and_then(Data::as_text) == Some("echo_ok") => echo.clone(),
            _ => value,
        }
    }

    fn check(&self, history: &[Invocation], settings: &Settings) -> Box<dyn Finding> {
        self.check_with_names(history, settings, &Arc::default())
    }

    fn check_with_names(&self, history: &[Invocation], _: &Settings, names: &Arc<Names>) -> Box<dyn Finding> {
        let results = echo::check(history.iter().filter_map(as_exchange));
        Box::new(echo::EchoResults { names: Arc::clone(names), ..results })
    }
}

/// Converts an operation if it has a definite response.
fn as_exchange(invocation: &Invocation) -> Option<echo::Exchange<'_>> {
    let received = match &invocation.outcome {
        Outcome::Ok(value) => Ok(value),
        Outcome::Fail(reason) => Err(&**reason),
        Outcome::Info(_) | Outcome::Silence { .. } => return None,
    };
    Some(echo::Exchange { answered: invocation.answered(), sent: &invocation.operation.value, received })
}

/// Generates `Please echo 0` to `Please echo 127`.
#[derive(Debug)]
struct Requests {
    texts: Vec<String>,
}

impl Generator for Requests {
    fn next(&mut self, _: usize, cx: &mut GeneratorContext<'_>) -> Operation {
        let index = usize::from(cx.rng.u8(0..128));
        Operation::new("echo", self.texts[index].as_str())
    }
}

impl Finding for echo::EchoResults {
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
        Some(if self.mismatches.is_empty() {
            Headline::new("refused-echo", format!("{} failed", counted(self.refused.total, "echo request")))
        } else {
            let verbs = ["has another value than its request", "have another value than their requests"];
            Headline::share("wrong-echo", self.mismatches.total, self.answered, "response", verbs)
        })
    }

    fn anomalies(&self) -> Vec<String> {
        let counts = [("wrong-echo", self.mismatches.total), ("refused-echo", self.refused.total)];
        counts.into_iter().filter(|(_, count)| *count > 0).map(|(name, _)| name.to_owned()).collect()
    }

    fn offending(&self, history: &[Invocation]) -> Vec<usize> {
        let mut responses = WrongResponses::new(history);
        let locate = |mismatch: &echo::Mismatch| {
            responses.take(mismatch.answered, |echo| {
                echo.operation.value.to_string() == mismatch.sent
                    && echo.answer().is_some_and(|received| received.to_string() == mismatch.received)
            })
        };
        self.mismatches.listed.iter().filter_map(locate).collect()
    }

    fn details(&self) -> Vec<Detail> {
        vec![
            Detail::new("answered", "", self.answered),
            Detail::new("mismatches", "with another value", self.mismatches.total),
            Detail::new("refused", "with a definite error", self.refused.total),
        ]
    }
}
