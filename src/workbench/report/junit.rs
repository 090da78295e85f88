//! Verdicts as `JUnit` XML, which build servers read.

use std::io::{self, Write as _};
use std::time::Duration;

use crate::workbench::text::format::Escaped;

/// A test, or a task of a grade.
#[derive(Clone, Debug)]
pub struct Case {
    /// The name of the case.
    pub name: String,
    /// The duration of the case.
    pub took: Duration,
    /// The result of the case.
    pub outcome: CaseOutcome,
}

/// The result of a case.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CaseOutcome {
    /// The case passed.
    Passed,
    /// The case failed for this reason.
    Failed(String),
    /// The case has no verdict for this reason.
    Error(String),
}

/// Returns the cases as `JUnit` XML.
///
/// # Errors
/// No error is known, because the text is written to memory.
pub fn junit(suite: &str, cases: &[Case]) -> io::Result<String> {
    let count = |is: fn(&CaseOutcome) -> bool| cases.iter().filter(|case| is(&case.outcome)).count();
    let failures = count(|outcome| matches!(outcome, CaseOutcome::Failed(_)));
    let errors = count(|outcome| matches!(outcome, CaseOutcome::Error(_)));
    let counts = format!(r#"tests="{}" skipped="0" failures="{failures}" errors="{errors}""#, cases.len());
    let (suite, mut xml) = (escaped(suite), Vec::new());
    writeln!(xml, r#"<?xml version="1.0" encoding="UTF-8"?>"#)?;
    writeln!(xml, r#"<testsuites name="messenger" {counts}>"#)?;
    writeln!(xml, r#"    <testsuite name="{suite}" {counts}>"#)?;
    for Case { name, took, outcome } in cases {
        let (name, time) = (escaped(name), took.as_secs_f64());
        writeln!(xml, r#"        <testcase name="{name}" classname="{suite}" time="{time:.3}">"#)?;
        if let CaseOutcome::Failed(reason) | CaseOutcome::Error(reason) = outcome {
            let element = if matches!(outcome, CaseOutcome::Failed(_)) { "failure" } else { "error" };
            let reason = escaped(reason);
            writeln!(xml, r#"            <{element} message="{reason}">{reason}</{element}>"#)?;
        }
        writeln!(xml, "        </testcase>")?;
    }
    writeln!(xml, "    </testsuite>\n</testsuites>")?;
    String::from_utf8(xml).map_err(io::Error::other)
}

/// Escapes a text for an attribute or an element, and keeps its line breaks.
fn escaped(text: &str) -> String {
    let lines: Vec<_> = text.lines().map(|line| Escaped(line).to_string().replace('"', "&quot;")).collect();
    lines.join("&#10;")
}
