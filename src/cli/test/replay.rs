//! The nodes that the report of a plan has tested. They are only named: a file never selects the program to start.

use std::ffi::OsStr;
use std::io;
use std::path::Path;

use serde::Deserialize;

use crate::cli::input::read_text;
use crate::cli::job::options::plan_file;
use crate::cli::job::own_node::OwnNode;
use crate::cli::job::tested::{SubjectRecord, Tested};
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::{invalid, print_note};
use crate::workbench::checker::Verdict;

const RESULTS_MEBIBYTES_MAX: usize = 16;

/// Refuses to test messenger's own node in place of the program of the plan's report. Notes other differences.
///
/// `is_last` also refuses the default node in place of another own node, because the user has not chosen the report.
pub(super) fn check(
    plan: &Path,
    origin: Option<&Origin>,
    tested: &Tested<'_>,
    is_last: bool,
) -> io::Result<()> {
    let is_selected = tested.bin.is_some() || tested.own.choice.option().is_some();
    let is_default = !is_selected && tested.is_built_in();
    let Some(origin) = origin else {
        if is_default {
            print_note(&"no report beside the plan names its program: use --bin to test yours");
        }
        return Ok(());
    };

    let SubjectRecord { name: nodes, is_built_in, is_virtual: was_virtual } = &origin.subject;
    if is_default && !is_built_in {
        return Err(invalid(format!(
            "--bin is missing: the report of this plan is a test of {nodes}. To test that program again, run: {}",
            origin.command_for(plan, tested.own)
        )));
    }

    if (is_last || !is_selected) && *nodes != tested.name() {
        if is_last && is_default {
            return Err(invalid(format!(
                "--last: the last failure is a test of {nodes}: select the node with --bin, --node or --planted"
            )));
        }
        print_note(&format_args!("the report of this plan is a test of {nodes}"));
    }
    if *was_virtual && !tested.is_virtual {
        print_note(&"the test of this plan ran in virtual time: add --sim to repeat it exactly");
    }
    Ok(())
}

/// What the report of a plan has tested, and with which verdict.
pub(super) struct Origin {
    verdict: String,
    subject: SubjectRecord,
    command: Option<String>,
}

/// The fields of `results.json` that an [`Origin`] needs.
#[derive(Deserialize)]
struct Fields {
    verdict: String,
    program: String,
    subject: Option<SubjectRecord>,
    command: Option<String>,
}

impl Origin {
    /// Returns `None` if the plan is not part of a complete report.
    pub(super) fn read(plan: &Path) -> Option<Self> {
        let plan = plan_file(plan);
        let results = plan.with_file_name("results.json");
        if !plan.ends_with("plan.json") || !results.is_file() {
            return None;
        }
        let text = read_text(&results, RESULTS_MEBIBYTES_MAX).ok()?;
        let Fields { verdict, program, subject, command } = serde_json::from_str(&text).ok()?;
        Some(Self { verdict, subject: subject.unwrap_or_else(|| released_subject(&program)), command })
    }

    pub(super) const fn was_virtual(&self) -> bool {
        self.subject.is_virtual
    }

    pub(super) fn is_unknown(&self) -> bool {
        self.verdict == Verdict::Unknown.name()
    }

    /// Returns the command that tests the program with a plan. Each word of the file is quoted again, so a shell runs no
    /// other command.
    fn command_for(&self, plan: &Path, own: OwnNode<'_>) -> String {
        let sim = if self.subject.is_virtual { " --sim" } else { "" };
        let test = format!("test --plan {}{sim}", quoted(plan.as_os_str()));

        // A `NodeProgram` tests itself.
        let command = self.command.as_deref().map(quoted_words).unwrap_or_default();
        let has_bin = command.iter().any(|word| word == "--bin" || word.starts_with("--bin="));
        if let Some(program) = command.first().filter(|_| !has_bin) {
            return format!("{program} {test}");
        }

        let mut words = quoted_words(&self.subject.name);
        if words.len() > 1 {
            words.insert(1, "--".to_owned());
        }
        format!("{} {test} --bin {}", own.command(), words.join(" "))
    }
}

/// Reads the subject from the field `program` of a report that has no field `subject`, as those of released versions.
fn released_subject(program: &str) -> SubjectRecord {
    const TRACED: &str = ", in virtual time: computing takes no time, so only the network causes latency";

    let simulated = program.strip_suffix(TRACED).or_else(|| program.strip_suffix(", in virtual time"));
    let name = simulated.or_else(|| program.strip_suffix(" (use --bin to test yours)")).unwrap_or(program);
    SubjectRecord {
        name: name.to_owned(),
        is_built_in: name.starts_with("messenger's ") || name.starts_with("a node for "),
        is_virtual: simulated.is_some(),
    }
}

fn quoted_words(command: &str) -> Vec<String> {
    let words = shlex::split(command).unwrap_or_else(|| vec![command.to_owned()]);
    words.iter().map(|word| quoted(OsStr::new(word))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_subject_of_a_released_report_is_in_its_description() {
        let read = |program| {
            let SubjectRecord { name, is_built_in, is_virtual } = released_subject(program);
            (name, is_built_in, is_virtual)
        };
        let own = "messenger's own node for echo";
        let traced = "./node, in virtual time: computing takes no time, so only the network causes latency";
        assert_eq!(read("./node -v"), ("./node -v".to_owned(), false, false));
        assert_eq!(read(traced), ("./node".to_owned(), false, true));
        assert_eq!(read("messenger's own node for echo, in virtual time"), (own.to_owned(), true, true));
        assert_eq!(
            read("messenger's own node for echo (use --bin to test yours)"),
            (own.to_owned(), true, false)
        );
    }
}
