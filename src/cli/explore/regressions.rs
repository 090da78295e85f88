//! `--regressions`: saves reduced plans in a folder, and runs them before later searches.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use super::output::{Output, Size};
use super::print::{print_line, print_text};
use crate::cli::job::command_line::CommandLine;
use crate::cli::job::driver::check_driver;
use crate::cli::job::further_tests::gap_of_plan;
use crate::cli::job::plan_folder;
use crate::cli::job::plans::{BY_CHANCE, plan_files, read_plan};
use crate::cli::job::search::note_failed_task;
use crate::cli::print::progress::with_progress_lines;
use crate::cli::print::terminal::{print_error, print_note, with_flag};
use crate::cli::store::replace_file;
use crate::workbench::checker::Verdict;
use crate::workbench::explore::search::{
    EndedSeed, Findings, Measurement, NOT_REPEATED, Observer as _, Replay, Runner, Seeds, fits,
    is_within_rules, run_saved,
};
use crate::workbench::explore::{FoundFailure, Tried};
use crate::workbench::text::flag::REGRESSIONS;
use crate::workbench::text::format::with_path;
use crate::workbench::verdict::Reason;
use crate::workbench::verdict::gap::{Gap, Gaps};
use crate::workbench::verdict::gap_kind::GapKind;
use crate::workbench::workload::{self, Workload};
use crate::workbench::world::World;
use crate::workbench::world::origin::Origin;
use crate::workbench::world::plan::Plan;
use crate::workbench::world::seed_counts::SeedCounts;

const SHORT_FAULTS: &str =
    "the saved plan keeps some short faults, so search again after a change of the node's timers";

/// Time for the choice of a plan, unless half of `--shrink` is more.
const CHOICE_TIME: Duration = Duration::from_secs(15);

/// Maximum characters of the finding in the name of a file.
const FINDING_MAX: usize = 24;

/// The files of the folder, with their plans.
pub(super) type Saved = Vec<(PathBuf, Plan)>;

/// Reads all plans of a folder, which need not exist.
pub(super) fn read(
    folder: &Path,
    searched: &'static dyn Workload,
    line: &CommandLine<'_>,
) -> io::Result<Saved> {
    let files =
        if folder.exists() { plan_files(folder).map_err(with_flag(REGRESSIONS))? } else { Vec::new() };
    plan_folder::note_skipped(REGRESSIONS, folder, &plan_folder::unused(folder, &files), line);
    // Accept all known workloads, so that a plan of another workload is skipped later and is no error here.
    let workloads = [line.own.workloads, &workload::ALL, &[searched]].concat();
    files.into_iter().map(|file| read_plan(&file, &workloads).map(|plan| (file, plan))).collect()
}

/// Runs the plans that fit the search, and prints the results. Returns a reason for each plan that fails.
///
/// Stops at the first failure, except with `--keep-going`.
pub(super) fn run(
    runner: &Runner<'_>,
    output: &Output<'_>,
    saved: Saved,
    seeds: &Seeds,
    findings: &mut Findings,
) -> io::Result<Vec<String>> {
    let args = output.args;
    let (fitting, skipped): (Saved, Saved) = saved.into_iter().partition(|(_, plan)| {
        fits(plan, seeds) && check_driver(&plan.settings, runner.driver(), output.line).is_ok()
    });

    if let Some((file, _)) = fitting.first() {
        output.program.check_for_saved(file)?;
    }
    findings.tally.gaps.extend(gap(output, &skipped, seeds));

    let (mut ran, mut unknown, mut failures) = (0, 0, Vec::new());
    for (file, mut plan) in fitting {
        // These settings belong to the search, and not to the saved failure.
        plan.settings.search.separation = seeds.swarm.fixed.search.separation;
        plan.settings.search.requires_write |= seeds.swarm.fixed.search.requires_write;
        plan.settings.logging = args.job.logging.messages();
        let show = |seed| output.progress.set_message(format!("{}: {seed}", name(&file)));
        let replay = with_progress_lines(&output.progress, || {
            Replay::run(runner, &plan, args.jobs(runner.driver()), &show)
        })?;
        // A replay has tried the plan's seeds. The seed that stands for all runs again, for a report.
        if let Some(replay) = &replay {
            plan = replay.shown(&plan);
        } else {
            findings.tally.gaps.extend(gap_of_plan(&file, &plan, output.program, output.line));
        }
        let Some(run) = run_saved(runner, &plan)? else { break };
        let tried = Tried::of(&run.world, &run.results);
        ran += 1;
        findings.tally.gaps.extend(run.results.gaps.iter().map(|gap| gap.in_plan(&name(&file))));
        findings.tally.gaps.extend(Gaps::of_plan(&plan, || output.program.has_race_detector()));
        output.progress.suspend(|| note_failed_task(&plan, &name(&file)));
        if tried.verdict != Verdict::Invalid && replay.as_ref().is_some_and(Replay::has_failed) {
            return Err(io::Error::other(format!("{}: {NOT_REPEATED}", file.display())));
        }
        if tried.verdict == Verdict::Unknown {
            unknown += 1;
            findings.tally.gaps.extend(replay.as_ref().and_then(Replay::gap).filter(Gap::blocks_pass));
            findings.tally.gaps.extend(run.results.endless_gap(tried.seed));
            if run.results.reasons.contains(&Reason::Undecided) {
                findings.tally.gaps.add(Gap::of_undecided(tried.seed));
            }
            findings.tally.gaps.add(Gap::new(
                GapKind::UnknownPlan,
                format!("the verdict of the saved plan {} is unknown", name(&file)),
            ));
        } else if let (Some(replay), Verdict::Valid) = (&replay, tried.verdict) {
            findings.tally.gaps.extend(replay.gap());
            output.progress.suspend(|| print_line(args, &format!("{}: {replay}", name(&file))))?;
        }
        let Some(failure) = &tried.failure else { continue };

        let (references, summary) =
            output.report(&run, Size::Reduced { plan: &plan, saved: Some(&file), original: None })?;
        findings.add_saved_failure(&name(&file), &tried, &failure.signature, references.clone());
        let seed = EndedSeed {
            tried: &tried,
            verdict: tried.verdict,
            difference: None,
            references: &references,
            is_new_failure: true,
        };
        output.on_seed(&seed, findings)?;
        failures.push((format!("{} still fails: {}", file.display(), failure.signature), summary));
        if !args.keep_going {
            break;
        }
    }

    output.progress.suspend(|| {
        if ran + skipped.len() > 0 {
            let unknown = if unknown > 0 { format!(" ({unknown} unknown)") } else { String::new() };
            print_line(args, &format!("saved failures: {ran} ran{unknown}, {} skipped", skipped.len()))?;
        }
        if ran > unknown + failures.len() && !output.program.is_virtual {
            print_note(&BY_CHANCE);
        }
        if args.job.logging.verbose {
            for (file, _) in &skipped {
                let file = file.display();
                print_line(args, &format!("  {file} has another workload, or other faults or settings"))?;
            }
        }
        for (reason, summary) in &failures {
            print_line(args, reason)?;
            print_text(args, summary)?;
        }
        Ok(failures.into_iter().map(|(reason, _)| reason).collect())
    })
}

/// Returns the gap of the plans that do not fit a search. Those of another workload or task belong to another search.
fn gap(output: &Output<'_>, skipped: &Saved, seeds: &Seeds) -> Option<Gap> {
    let own = skipped.iter().filter(|(_, plan)| match output.search.task {
        Some(_) => is_within_rules(plan, seeds),
        None => plan.workload.name() == seeds.swarm.workload.name(),
    });
    let files: Vec<_> = own.map(|(file, _)| file.clone()).collect();
    plan_folder::skipped(REGRESSIONS, output.args.regressions.as_ref()?, &files)
}

/// Returns the name of a file. Its folder depends on the machine of the shard.
fn name(file: &Path) -> String {
    file.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// Finds the seeds that the failure of a user's nodes needs. With `--regressions`, saves a plan and returns its file.
///
/// `world` is the test of `reduced`. An error is only printed, because the report has the reduced plan.
pub(super) fn save(
    runner: &Runner<'_>,
    output: &Output<'_>,
    failure: &FoundFailure,
    reduced: &mut Plan,
    world: &World,
) -> Option<PathBuf> {
    let Output { args, program, progress, .. } = output;
    if program.is_built_in() {
        return None;
    }
    let measurement = |time| Measurement::new(runner, failure, args.jobs(runner.driver()), time);
    let half = Duration::from(args.shrink) / 2;

    // The bar of the search has ended.
    progress.reset();
    progress
        .set_message(format!("seed {} fails; trying its plan with other seeds", failure.plan.settings.seed));
    let choice = with_progress_lines(progress, || {
        if args.regressions.is_some() {
            // A saved plan is used for a long time, so its choice gets more time than the seeds of a report.
            return Some(measurement(half.max(CHOICE_TIME)).choose(reduced, world));
        }
        // `test --last` runs the plan of the report.
        measurement(half.min(CHOICE_TIME)).set_seeds(reduced);
        None
    });
    progress.finish_and_clear();
    // Save nothing after a mistake of the workload program, which can have caused the failure.
    crate::workbench::program::check().ok()?;
    if let Err(error) = runner.check_stopped() {
        print_error(&format_args!("cannot try further seeds: {error}"));
    }

    let (choice, folder) = choice.zip(args.regressions.as_ref())?;
    if choice.has_short_faults {
        print_note(&SHORT_FAULTS);
    }
    if let Some(SeedCounts { needed, tried, failed }) =
        choice.plan.seed_counts.filter(|seed_counts| !seed_counts.is_enough())
    {
        let result = match tried {
            0 => "has run with no other seed".to_owned(),
            _ => format!("failed in only {failed} of {tried} other seeds"),
        };
        print_note(&format_args!(
            "the saved plan {result}, so the maximum of {needed} seeds can miss its bug: also search again after a fix"
        ));
    }
    write(folder, &choice.plan, &failure.signature)
        .map_err(|error| print_error(&format_args!("cannot save the reduced plan: {error}")))
        .ok()
}

fn write(folder: &Path, plan: &Plan, finding: &str) -> io::Result<PathBuf> {
    let text_with = |seed_counts| {
        let mut text = Vec::new();
        let origin = Origin { is_saved: true, ..plan.origin.clone() };
        Plan { origin, seed_counts, ..plan.clone() }.write(&mut text).map(|()| text)
    };
    // The name's hash omits the seed counts. They depend on the speed of the machine, and would give the same
    // test a second file.
    let file = folder.join(file_name(plan.workload.name(), finding, &text_with(None)?));

    // A file that a user has edited stays. One that only lacks a measurement gets it.
    let unmeasured = [text_with(None)?, text_with(Some(SeedCounts::new(0, 0)))?];
    let text = text_with(plan.seed_counts)?;
    if !file.exists() || fs::read(&file).is_ok_and(|old| old != text && unmeasured.contains(&old)) {
        replace_file(&file, &String::from_utf8_lossy(&text)).map_err(with_path(&file))?;
    }
    Ok(file)
}

fn file_name(workload: &str, finding: &str, text: &[u8]) -> String {
    let finding = finding.trim_start_matches("anomaly: ").chars().take(FINDING_MAX).collect::<String>();
    let name = format!("{workload} {finding} {:08x}", crc32fast::hash(text)).to_ascii_lowercase();
    let words = name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join("-") + ".json"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_the_workload_the_start_of_the_finding_and_the_crc_32_of_the_plan() {
        let name = |finding| file_name("lin-kv", finding, b"123456789");
        assert_eq!(name("anomaly: G1a"), "lin-kv-g1a-cbf43926.json");
        assert_eq!(name("panic at ../src/größe/main.rs:7"), "lin-kv-panic-at-src-gr-e-ma-cbf43926.json");
    }
}
