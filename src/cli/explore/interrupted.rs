//! Prints a test, or the reduction of a failure, that a signal has ended.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::path::Path;

use super::output::{Output, Size};
use super::print::{print_line, print_text};
use super::steps::size;
use crate::cli::print::text::Text;
use crate::workbench::checker::Verdict;
use crate::workbench::explore::FoundFailure;
use crate::workbench::explore::search::{Failures, Observer as _, PREPARATION_SEED, Run, Runner};
use crate::workbench::text::format::with_path;
use crate::workbench::world::plan::Plan;

/// Writes the report of a test, and prints its summary.
pub(super) fn print_test(output: &Output<'_>, run: &Run) {
    let mut text = Text::from_line(match run.world.settings().seed {
        PREPARATION_SEED => "a test before the seeds was running:".to_owned(),
        seed => format!("seed {seed} was running:"),
    });
    text.append(&output.write_report(run).1);
    // The search fails anyway, and its last lines report an output that cannot be written.
    let _ = output.progress.suspend(|| print_text(output.args, &text));
}

/// Prints the failure as its seed has shown it, and saves the `smallest` plan. No process runs, because that can take long.
pub(super) fn print_failure(
    runner: &Runner<'_>,
    output: &Output<'_>,
    failure: &FoundFailure,
    smallest: &Plan,
    mut summary: Option<Text>,
    failures: &mut Failures,
) -> io::Result<()> {
    let args = output.args;
    let seed = failure.plan.settings.seed;
    print_line(args, &format!("seed {seed} fails; its reduction was interrupted"))?;

    if size(smallest) != size(&failure.plan) {
        let path = output.store.path.join(format!("reduced-{}-{seed}.json", smallest.workload.name()));
        output.store.create()?;
        write_plan(smallest, &path).map_err(with_path(&path))?;
        print_line(args, &format!("  smallest plan so far: {}", size(smallest)))?;
        print_text(args, &Text::from_line(format_args!("  run it with: {}", output.command_for(&path))))?;
        print_line(args, &format!("the test of seed {seed}, not reduced:"))?;
    }

    // A failure of simulated nodes can lack a report.
    if summary.is_none()
        && let Some(run) = runner.simulate_for_report(failure.plan.clone())
        && run.results.verdict == Verdict::Invalid
    {
        let (references, text) = output.report(&run, Size::Original)?;
        failures.set_references(&failure.signature, references);
        summary = Some(text);
    }
    print_text(args, &summary.unwrap_or_default())
}

fn write_plan(plan: &Plan, path: &Path) -> io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    plan.write(&mut file)?;
    file.flush()
}
