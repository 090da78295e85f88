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
    /// The case passed, but shows little for this reason. The file lists it as skipped.
    Unverified(String),
    /// The case passed, with this remark.
    Noted(String),
}

impl CaseOutcome {
    pub(crate) const fn is_passed(&self) -> bool {
        matches!(self, Self::Passed | Self::Unverified(_) | Self::Noted(_))
    }
}

/// Returns the cases as `JUnit` XML.
///
/// # Errors
/// No error is known, because the text is written to memory.
pub fn junit(suite: &str, cases: &[Case]) -> io::Result<String> {
    let failures = cases.iter().filter(|case| matches!(case.outcome, CaseOutcome::Failed(_))).count();
    let errors = cases.iter().filter(|case| matches!(case.outcome, CaseOutcome::Error(_))).count();
    let skipped = cases.iter().filter(|case| matches!(case.outcome, CaseOutcome::Unverified(_))).count();
    let (tests, time) = (cases.len(), cases.iter().map(|case| case.took).sum::<Duration>().as_secs_f64());
    let totals = format!(
        r#"tests="{tests}" skipped="{skipped}" failures="{failures}" errors="{errors}" time="{time:.3}""#
    );

    let mut xml = Vec::new();
    writeln!(xml, r#"<?xml version="1.0" encoding="UTF-8"?>"#)?;
    writeln!(xml, r#"<testsuites name="messenger" {totals}>"#)?;
    writeln!(xml, r#"    <testsuite name="{}" {totals}>"#, escaped(suite))?;
    for case in cases {
        write_case(&mut xml, suite, case)?;
    }
    writeln!(xml, "    </testsuite>\n</testsuites>")?;

    String::from_utf8(xml).map_err(io::Error::other)
}

fn write_case(xml: &mut Vec<u8>, suite: &str, case: &Case) -> io::Result<()> {
    let name = escaped(&case.name);
    let suite = escaped(suite);
    let time = case.took.as_secs_f64();

    writeln!(xml, r#"        <testcase name="{name}" classname="{suite}" time="{time:.3}">"#)?;
    match &case.outcome {
        CaseOutcome::Passed | CaseOutcome::Noted(_) => {}
        CaseOutcome::Failed(reason) => write_reason(xml, "failure", reason)?,
        CaseOutcome::Error(reason) => write_reason(xml, "error", reason)?,
        CaseOutcome::Unverified(reason) => write_reason(xml, "skipped", reason)?,
    }
    if let CaseOutcome::Unverified(text) | CaseOutcome::Noted(text) = &case.outcome {
        writeln!(xml, "            <system-out>{}</system-out>", escaped(text))?;
    }
    writeln!(xml, "        </testcase>")
}

fn write_reason(xml: &mut Vec<u8>, element: &str, reason: &str) -> io::Result<()> {
    let reason = escaped(reason);
    writeln!(xml, r#"            <{element} message="{reason}">{reason}</{element}>"#)
}

/// Escapes a text for an attribute or an element, and keeps its line breaks.
fn escaped(text: &str) -> String {
    let lines: Vec<_> = text.lines().map(|line| Escaped(line).to_string().replace('"', "&quot;")).collect();
    lines.join("&#10;")
}
