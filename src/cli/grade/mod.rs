//! `messenger grade`: grades programs in any language with a suite of tasks.

mod args;
mod brief;
mod output;
mod progress;
mod stop;
mod submission;
mod suite;
mod task;
mod test;

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, mpsc};
use std::{fs, io, thread};

pub(super) use self::args::GradeArgs;
use self::brief::Brief;
use self::progress::Progress;
use self::stop::Stop;
use self::submission::Submission;
use self::suite::Checked;
use self::task::Grader;
use super::interrupt::{catch_signals, check_signal, on_first_signal};
use crate::cli::job::command_line::CommandLine;
use crate::cli::job::flag_warnings;
use crate::cli::print::junit;
use crate::cli::print::screen::Screen;
use crate::cli::print::terminal::{
    NO_VERDICT, exit_status, invalid, print, print_error, print_note, print_styled,
};
use crate::cli::print::text::Text;
use crate::cli::store::{Store, add_grade, clean};
use crate::workbench::checker::Verdict;
use crate::workbench::driver::confinement;
use crate::workbench::grade::csv::{Dialect, csv};
use crate::workbench::grade::page::page;
use crate::workbench::grade::table::{Graded, Row, Table};
use crate::workbench::open_files::{self, Room};
use crate::workbench::report::files::check_own_page;
use crate::workbench::text::flag::STRICT;
use crate::workbench::text::format::{counted, with_path};
use crate::workbench::verdict::gap::NOT_VERIFIED;
use crate::workbench::verdict::gap_kind::GapKind;

/// The pipes of a test's process or of a conversation, with both ends during the start.
const OPEN_FILES_PER_TASK: u64 = 8;

pub(super) fn run(args: &GradeArgs, line: &CommandLine<'_>) -> io::Result<ExitCode> {
    let own = line.own;
    let suite = suite::load(args)?;
    let tasks = suite::select(&suite, args, line)?;
    if args.list {
        print_styled(&output::list(&tasks))?;
        return Ok(ExitCode::SUCCESS);
    }

    let submissions = submission::find(args, &args.bin.clone().unwrap_or_else(|| own.command()))?;
    let store = Store::new(&args.output.store.path);
    if args.submissions.is_some() {
        check_own_page(&args.page(), "grades")
            .map_err(|error| invalid(format!("{error}: use another --store")))?;
        check_confinement(args)?;
        store.create()?;
    }
    show(args, &Text::from_iter([suite.about.trim_end(), &heading(args, line, submissions.len())]));
    line.warn(flag_warnings::ignored_values(&line.flags, &line.typed))?;
    line.warn(flag_warnings::flag_after_hyphens(&[STRICT], &line.typed))?;
    note_unearned_points(args, line, &submissions, &tasks)?;

    let stop = Arc::new(Stop::default());
    on_first_signal({
        let stop = Arc::clone(&stop);
        move || stop.stop()
    });
    catch_signals()?;

    let columns = tasks.iter().map(|checked| checked.task).collect();
    let mut table = Table { about: &suite.about, tasks: columns, rows: Vec::new() };
    let grader = Grader {
        args,
        line,
        stop: &stop,
        progress: Progress::new(),
        submissions: &submissions,
        mistake: OnceLock::new(),
    };
    grader.progress.show_during(|| fill(&mut table, &grader, &submissions, &tasks));
    if let Some(note) = open_files::take_note() {
        print_note(&note);
    }
    for submission in &submissions {
        submission.store.update_list();
    }
    if let Err(error) = check_signal() {
        print_error(&format_args!("{error} before the grade was complete"));
        if let Some(file) = args.csv.as_ref().filter(|file| file.is_file()) {
            print_note(&format_args!("{} is unchanged: it has no points of this grade", file.display()));
        }
        return Ok(ExitCode::from(NO_VERDICT));
    }

    // An error of one output must not prevent the others.
    let written = write_files(args, &table);
    if args.submissions.is_some() {
        store.note_change();
    }
    clean::finish(&store, args.output.store_limit, None);
    let written = print_result(args, &table, &tasks).and(written);
    if let Some(path) = &args.output.junit {
        let mut cases = output::junit_cases(args, line, &table, &tasks);
        cases.extend(written.as_ref().err().map(|error| junit::error("grade", error)));
        junit::write(path, &args.suite_name(), &cases)?;
    }
    written?;
    open_page(args, &table);
    if let Some(mistake) = grader.mistake.into_inner() {
        return Err(mistake.into());
    }
    Ok(exit_status(table.tally().decide(), args.output.strict))
}

/// Refuses a grade whose submissions this system cannot confine. Notes what its kernel leaves open.
fn check_confinement(args: &GradeArgs) -> io::Result<()> {
    if args.allowance.unconfined {
        return Ok(());
    }
    let lacks = confinement::check().map_err(|error| invalid(error.to_string()))?;
    if !lacks.is_empty() {
        print_note(&format_args!("this kernel cannot confine {}", lacks.join(", nor ")));
    }
    Ok(())
}

/// Prints a note for each way in which a wrong program can get points.
fn note_unearned_points(
    args: &GradeArgs,
    line: &CommandLine<'_>,
    submissions: &[Submission],
    tasks: &[Checked<'_>],
) -> io::Result<()> {
    if args.submissions.is_some() && !submission::are_named(args, submissions) {
        let note = "--bin and its arguments name no file in a submission's folder: unless that command runs the code in its \
                    working folder, all submissions get the points of one program";
        line.warn([note.to_owned()])?;
    }
    for checked in tasks {
        for gap in checked.gaps().iter().filter(|gap| gap.kind() != GapKind::MissingSeeds) {
            print_note(&format_args!("task {}: {gap}, so a wrong node can pass it", checked.task.name));
        }
        for warning in checked.flag_warnings() {
            line.note_warning(&format!("task {}: {warning}", checked.task.name))?;
        }
    }
    Ok(())
}

fn heading(args: &GradeArgs, line: &CommandLine<'_>, submissions: usize) -> String {
    let own = line.own;
    match (&args.bin, &args.submissions) {
        (Some(bin), Some(folder)) => {
            format!("grading {bin} of {} in {}", counted(submissions, "submission"), folder.display())
        }
        (Some(bin), None) if line.programs().is_empty() => format!("grading {bin}"),
        (Some(bin), None) => format!("grading {bin}, or the project's program for the workload of a task"),
        (None, _) if own.only.is_some() => format!("grading {}", own.command()),
        (None, _) => "grading messenger's own nodes (use --bin to grade yours)".to_owned(),
    }
}

/// Prints progress, except with `--json`. If stdout cannot be written, [`print_result`] reports it.
fn show(args: &GradeArgs, text: &Text) {
    if !args.json {
        let _ = print_styled(text);
    }
}

/// Adds a row for each submission. Prints each task of a single program, or else each row.
fn fill<'a>(table: &mut Table<'a>, grader: &Grader<'_>, submissions: &[Submission], tasks: &[Checked<'a>]) {
    let args = grader.args;
    let width =
        submissions.iter().map(|submission| submission.name.chars().count()).max().unwrap_or_default();

    let screen = Screen::of_stdout(args.verbose).filter(|_| args.submissions.is_none());
    let mut brief = screen.map(|screen| Brief::new(screen, tasks.len()));

    let mut cells = Vec::new();
    grade_in_order(grader, submissions, tasks, |graded| {
        if let Some(brief) = &mut brief {
            show(args, &brief.add(&graded));
        } else if args.submissions.is_none() {
            show(args, &output::task_lines(&graded));
        }
        cells.push(graded);
        if cells.len() < tasks.len() {
            return;
        }

        let row = Row { name: submissions[table.rows.len()].name.clone(), tasks: std::mem::take(&mut cells) };
        // After a signal, the last task can be unfinished.
        if args.submissions.is_some() && check_signal().is_ok() {
            show(args, &output::submission_line(table, &row, width));
        }
        table.rows.push(row);
    });
    if let Some(brief) = brief {
        grader.progress.suspend(|| show(args, &brief.finish()));
    }
}

/// Grades several tasks at a time. Passes them to `handle` by submission, and within it in the order of the suite.
fn grade_in_order<'a>(
    grader: &Grader<'_>,
    submissions: &[Submission],
    tasks: &[Checked<'a>],
    mut handle: impl FnMut(Graded<'a>),
) {
    let next = &AtomicUsize::new(0);
    let (sender, finished) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..grader.args.jobs() {
            let sender = sender.clone();
            scope.spawn(move || {
                while check_signal().is_ok() {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    let Some(submission) = submissions.get(index / tasks.len()) else { break };
                    let _room = Room::reserve(OPEN_FILES_PER_TASK);
                    let _ = sender.send((index, grader.grade(submission, &tasks[index % tasks.len()])));
                }
            });
        }
        drop(sender);

        let mut waiting = BTreeMap::new();
        let mut handled = 0;
        for (index, graded) in finished {
            waiting.insert(index, graded);
            while let Some(graded) = waiting.remove(&handled) {
                grader.progress.suspend(|| handle(graded));
                handled += 1;
            }
        }
    });
}

fn write_files(args: &GradeArgs, table: &Table<'_>) -> io::Result<()> {
    let dialect = if args.csv_excel { Dialect::Excel } else { Dialect::Plain };
    let write_csv = |path: &Path| fs::write(path, csv(table, dialect)).map_err(with_path(path));
    let store = &args.output.store.path;
    let write_page = |_| add_grade(store, &page(table, store));

    let written = [args.csv.as_deref().map(write_csv), args.submissions.as_ref().map(write_page)];
    written.into_iter().flatten().collect()
}

/// Opens the table of a class, or a report of a single program.
fn open_page(args: &GradeArgs, table: &Table<'_>) {
    if args.submissions.is_some() {
        args.output.browser.offer(Verdict::Valid, &args.page());
    } else {
        for graded in table.rows.iter().flat_map(|row| &row.tasks) {
            if let Some(report) = &graded.report {
                args.output.browser.offer(output::verdict_word(graded).0, report);
            }
        }
    }
    args.output.browser.open();
}

fn print_result(args: &GradeArgs, table: &Table<'_>, tasks: &[Checked<'_>]) -> io::Result<()> {
    // On a terminal, the failures of a single program need the room.
    if table.is_passed() || args.submissions.is_some() || Screen::of_stdout(args.verbose).is_none() {
        show(args, &output::gap_lines(table));
    }

    let is_shortened = tasks.iter().any(|checked| checked.gaps().has_kind(GapKind::MissingSeeds));
    let remark = args.seeds.filter(|_| is_shortened).map(|seeds| format!(", but only with --seeds {seeds}"));
    let total = |row: &Row<'_>| {
        let weak = row.tasks.iter().filter(|graded| graded.gaps.qualify_pass(args.output.strict)).count();
        let gaps = (weak > 0).then(|| format!("; {NOT_VERIFIED}: {}", counted(weak, "task")));
        output::total(table, row)
            + remark.as_deref().filter(|_| row.passed() > 0).or(gaps.as_deref()).unwrap_or_default()
    };
    if args.json {
        print(format!("{:#}\n", output::json(args, table)).as_bytes())
    } else if args.submissions.is_some() {
        print_styled(&Text::from_line(format_args!(
            "table with reasons and reports{}: {}",
            remark
                .as_deref()
                .or(table.tally().gaps.qualify_pass(args.output.strict).then_some(", with gaps"))
                .unwrap_or_default(),
            args.page().display()
        )))
    } else {
        print_styled(&table.rows.iter().map(total).collect())
    }
}
