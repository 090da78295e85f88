//! The report of a plan. Its nodes are only named: a file never selects the program to start.

use std::ffi::OsStr;
use std::path::Path;
use std::{env, io};

use super::command_line::CommandLine;
use super::confinement::submission_of;
use super::flags::Flags;
use super::options::describes_test;
use super::plans::report_of;
use super::program::Program;
use super::test_args::TestArgs;
use crate::cli::print::shell::{program_name, quoted};
use crate::cli::print::terminal::{invalid, print_note};
use crate::workbench::report::outcome::{Outcome, Status, Subject};
use crate::workbench::text::flag::{BIN, Flag, LAST, NO_PROJECT, PLAN, STORE, TASK, WORKLOAD};
use crate::workbench::verdict::gap::Gap;
use crate::workbench::verdict::gap_kind::GapKind;

/// Refuses to test messenger's own node in place of the program of the plan's report. Notes other differences.
///
/// `plan` is `None` for `--last`. That also refuses the default node in place of another own node, because the user has not
/// chosen the report.
pub(super) fn check(
    plan: Option<&Path>,
    earlier: Option<&RecordedTest>,
    program: &Program<'_>,
    line: &CommandLine<'_>,
) -> io::Result<()> {
    let is_last = plan.is_none();
    let is_selected = program.bin.is_some() || program.own.is_chosen();
    let is_default = program.is_default();
    let Some(earlier) = earlier else {
        if is_default {
            print_note(&"no report beside the plan names its program: use --bin to test yours");
        }
        return Ok(());
    };

    let Subject { name: nodes, is_virtual: was_virtual, .. } = &earlier.subject;
    earlier.check_program(plan, program, line)?;
    if let Some(name) = &earlier.submission {
        print_note(&format_args!(
            "this is a test of the submission {name}, but the nodes do not run in its folder: check that {} is its program",
            program.name()
        ));
    }
    if (is_last || !is_selected) && *nodes != program.name() {
        if is_last && is_default {
            return Err(invalid(format!(
                "--last: the last failure is a test of {nodes}: select the node with --bin, --node or --planted"
            )));
        }
        print_note(&format_args!("the report of this plan is a test of {nodes}"));
    }
    if *was_virtual && !program.is_virtual {
        let way = line.way_to_virtual_time();
        print_note(&format_args!(
            "the test of this plan ran in virtual time, and repeats exactly only there: {way}"
        ));
    }
    if let Some(gap) = gap_of_repetition(earlier, program) {
        line.add_gap_of_pass(gap);
    }
    Ok(())
}

/// Returns why a system keeps a failure in virtual time from repeating exactly.
fn gap_of_repetition(earlier: &RecordedTest, program: &Program<'_>) -> Option<Gap> {
    if earlier.outcome.is_passed() {
        None
    } else if earlier.was_virtual() && !program.can_be_virtual() {
        Some(Gap::from(GapKind::NoVirtualTime))
    } else {
        // Fixed addresses do not repeat a failure that had random ones either.
        (earlier.subject.has_random_addresses || program.has_random_addresses())
            .then_some(Gap::from(GapKind::RandomAddresses))
    }
}

/// The program and the flags of a test, as its report records them.
pub(in crate::cli) struct RecordedTest {
    pub(super) outcome: Outcome,
    pub(super) subject: Subject,
    /// See [`other_submission`].
    submission: Option<String>,
}

impl RecordedTest {
    /// `outcome` is that of the report in `folder`.
    pub(super) fn new(outcome: Outcome, folder: &Path) -> Self {
        let subject = outcome.subject.clone().unwrap_or_else(|| subject_from_description(&outcome.program));
        Self { outcome, subject, submission: other_submission(folder) }
    }

    /// Returns `None` if the plan is not part of a complete report.
    pub(super) fn read(plan: &Path) -> Option<Self> {
        report_of(plan).map(|(outcome, folder)| Self::new(outcome, &folder))
    }

    /// Refuses to test messenger's own node in place of this test's program. `plan` is `None` for `--last`.
    pub(super) fn check_program(
        &self,
        plan: Option<&Path>,
        program: &Program<'_>,
        line: &CommandLine<'_>,
    ) -> io::Result<()> {
        if !program.is_default() || self.subject.is_built_in {
            return Ok(());
        }
        let test = match plan {
            Some(plan) => Flags::default().with(PLAN, plan),
            None => line.flags.only(&[LAST, STORE, NO_PROJECT]),
        };
        Err(invalid(format!(
            "--bin is missing: the report of this plan is a test of {}. To test that program again, run: {}",
            self.subject.name,
            self.command(&test.chain(&line.flags.only(&[WORKLOAD])).to_string(), line)
        )))
    }

    pub(in crate::cli) const fn is_reduced(&self) -> bool {
        self.outcome.reduced
    }

    /// Whether the test ran a plan, which can be a reduced one.
    pub(in crate::cli) fn has_repeated_a_plan(&self) -> bool {
        self.outcome.flags.iter().any(|word| is_use_of(PLAN, word))
    }

    /// The exercise of the search that has found the test.
    pub(in crate::cli) fn searched_task(&self) -> Option<&str> {
        self.outcome.searched_task.as_deref()
    }

    /// The exercise that the test or its search was for.
    pub(in crate::cli) fn exercise(&self) -> Option<&str> {
        let mut from_task = self.outcome.flags.iter().skip_while(|word| *word != TASK.name);
        self.searched_task().or_else(|| from_task.nth(1).map(String::as_str))
    }

    pub(in crate::cli) const fn was_virtual(&self) -> bool {
        self.subject.is_virtual
    }

    pub(super) fn has_failed_in_real_time(&self) -> bool {
        !self.was_virtual() && !self.outcome.is_passed() && self.outcome.verdict != Status::Incomplete
    }

    pub(in crate::cli) fn finding(&self) -> Option<&str> {
        self.outcome.finding.as_deref()
    }

    /// See [`flags_of_test`].
    pub(super) fn flags(&self, line: &CommandLine<'_>) -> io::Result<Flags> {
        flags_of_test(&self.outcome.flags, line)
    }

    /// Returns the command that runs a test with the program. Each word of the file is quoted again, so a shell runs no
    /// other command.
    fn command(&self, test: &str, line: &CommandLine<'_>) -> String {
        let subcommand = line.typed.first().map_or("test".into(), |word| word.to_string_lossy());
        let sim = if self.subject.is_virtual { " --sim" } else { "" };

        // A `NodeProgram` tests itself.
        let command = self.outcome.command.as_deref().map(quoted_words).unwrap_or_default();
        let has_bin = command.iter().any(|word| is_use_of(BIN, word));
        // The command of a project has no `--bin` either.
        let is_other = |program: &&String| !Path::new(program).ends_with(program_name()) && *program != "cd";
        if let Some(program) = command.first().filter(|program| !has_bin && is_other(program)) {
            return format!("{program} {subcommand} {test}{sim}");
        }

        let mut words = quoted_words(&self.subject.name);
        if words.len() > 1 {
            words.insert(1, "--".to_owned());
        }
        format!("{} {subcommand} {test}{sim} --bin {}", line.own.command(), words.join(" "))
    }
}

/// Returns the flags among recorded words that describe a test. They never select a program.
pub(super) fn flags_of_test(words: &[String], line: &CommandLine<'_>) -> io::Result<Flags> {
    Ok(line.parse::<TestArgs>(words)?.1.filter(describes_test))
}

/// Returns the name of the graded submission whose store has this path.
///
/// Returns `None` if the current folder has that name.
pub(super) fn other_submission(path: &Path) -> Option<String> {
    let name = submission_of(path)?;
    (!env::current_dir().ok()?.ends_with(&name)).then(|| name.to_string_lossy().into_owned())
}

/// Reads the subject from the field `program` of a report that has no field `subject`.
fn subject_from_description(program: &str) -> Subject {
    const TRACED: &str = ", in virtual time: computing takes no time, so only the network causes latency";

    let simulated = program.strip_suffix(TRACED).or_else(|| program.strip_suffix(", in virtual time"));
    let name = simulated.or_else(|| program.strip_suffix(" (use --bin to test yours)")).unwrap_or(program);
    Subject {
        name: name.to_owned(),
        is_built_in: name.starts_with("messenger's ") || name.starts_with("a node for "),
        is_virtual: simulated.is_some(),
        has_random_addresses: false,
    }
}

/// Whether a word is a flag, with or without `=` and a value.
fn is_use_of(flag: Flag, word: &str) -> bool {
    word.split('=').next() == Some(flag.name)
}

fn quoted_words(command: &str) -> Vec<String> {
    let words = shlex::split(command).unwrap_or_else(|| vec![command.to_owned()]);
    words.iter().map(|word| quoted(OsStr::new(word))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_without_a_subject_has_it_in_its_description() {
        let read = |program| {
            let Subject { name, is_built_in, is_virtual, .. } = subject_from_description(program);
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
