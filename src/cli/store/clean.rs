//! `messenger clean` and `--store-limit`: remove the oldest reports of a store.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use clap::Args;

use super::contents::{DATA, disk_usage, entries, is_folder, is_untouched, link_targets};
use super::failure::{Failure, has_begun_since};
use super::folder::{SUBMISSIONS, Store, StoreArgs, after_time, write_list};
use super::grades::Grades;
use super::leftovers;
use super::size::{self, megabytes};
use crate::cli::print::terminal::{print_error, print_styled};
use crate::cli::print::text::Text;
use crate::workbench::report::outcome::Outcome;
use crate::workbench::report::store::finished_reports;
use crate::workbench::text::format::{counted, with_path};
use crate::workbench::workload;

#[derive(Args)]
#[command(after_help = KEPT, args_override_self = true)]
pub(crate) struct CleanArgs {
    /// Keep the newest reports up to this size, such as 500MB
    #[arg(long, value_name = "SIZE", default_value = "0", value_parser = size::parse)]
    keep: u64,
    /// List the reports to remove, and remove nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    store: StoreArgs,
}

const KEPT: &str = "These always stay: the newest failure, running tests, targets of links such as `latest`, \
the pages of grades, the failures of each submission in the last 10 grades that it failed, \
reports in which you added or edited a file, and everything that messenger did not write.";

/// Ends a command: removes the reports of earlier ones above `limit`, except `used`, and updates the list of tests.
///
/// An error is only printed, so that the exit status is the verdict.
pub(in crate::cli) fn finish(store: &Store, limit: Option<u64>, used: Option<&Path>) {
    if let Some(Err(error)) = limit.map(|limit| Selection::new(store, limit, used)?.remove(store)) {
        print_error(&format_args!("--store-limit: {error}"));
    }
    store.update_list();
}

pub(in crate::cli) fn run(args: &CleanArgs) -> io::Result<()> {
    let store = Store::new(&args.store.path);
    let selection = Selection::new(&store, args.keep, None)?;
    let Selection { old, kept } = &selection;
    let (removed, freed) = (counted(old.len(), "report"), megabytes(total_size(old)));
    let kept = format!("{} ({})", counted(kept.len(), "report"), megabytes(total_size(kept)));

    let mut lines = Vec::new();
    if args.dry_run {
        lines.extend(old.iter().map(|report| report.folder.display().to_string()));
        lines.push(format!("would remove {removed}, free {freed} and keep {kept}"));
    } else {
        let result = selection.remove(&store);
        store.update_list();
        result?;
        lines.push(format!("removed {removed}, freed {freed} and kept {kept}"));
    }
    print_styled(&Text::from_iter(lines))?;

    let leftovers = leftovers::remove(&store.path, args.dry_run)?;
    let verb = if args.dry_run { "would remove" } else { "removed" };
    let line = |path: &PathBuf| format!("{verb} {}, which a killed command has left", path.display());
    print_styled(&leftovers.iter().map(line).collect())
}

struct Report {
    /// The store that lists the report. Each submission of a grade has its own.
    store: PathBuf,
    folder: PathBuf,
    bytes: u64,
}

fn total_size(reports: &[Report]) -> u64 {
    reports.iter().map(|report| report.bytes).sum()
}

/// The finished reports of a store and of its submissions, the oldest first.
#[derive(Default)]
struct Selection {
    old: Vec<Report>,
    kept: Vec<Report>,
}

impl Selection {
    /// Selects old reports until the others take at most `limit` bytes. Those of this command stay, and so does `used`.
    fn new(store: &Store, limit: u64, used: Option<&Path>) -> io::Result<Self> {
        let Store { path: root, began, .. } = store;
        let mut selection = Self::default();
        if !root.exists() {
            return Ok(selection);
        }

        let submissions = entries(root).filter(|entry| entry.file_name() == SUBMISSIONS && is_folder(entry));
        let submissions = submissions.flat_map(|entry| entries(&entry.path())).filter(is_folder);
        let stores: Vec<_> = submissions.map(|entry| entry.path()).chain([root.clone()]).collect();
        let mut reports = Vec::new();
        for store in &stores {
            for folder in finished_reports(store).map_err(with_path(store))?.into_iter().rev() {
                reports.push(Report { store: store.clone(), bytes: disk_usage(&folder), folder });
            }
        }
        if total_size(&reports) <= limit {
            return Ok(Self { kept: reports, ..selection });
        }

        let mut needed = link_targets(root);
        needed.extend(used.and_then(|used| used.canonicalize().ok()));
        needed.extend(Grades::of(root).iter().flat_map(Grades::failures));
        for store in &stores {
            let paths =
                Failure::newest(store, |_| Ok(()))?.into_iter().flat_map(|failure| failure.needed(store));
            needed.extend(paths.flat_map(|path| path.canonicalize()));
        }
        reports.sort_by(|one, other| one.folder.file_name().cmp(&other.folder.file_name()));

        // A link to a file of a report also keeps that report.
        let needed: BTreeSet<_> = needed.iter().flat_map(|path| path.ancestors()).collect();
        let can_remove = |folder: &Path| {
            !has_begun_since(folder, began)
                && has_own_name(folder)
                && is_in_own_folder(folder)
                && folder.canonicalize().is_ok_and(|folder| !needed.contains(&*folder))
                && is_untouched(folder)
        };
        let mut bytes = total_size(&reports);
        for report in reports {
            if bytes > limit && can_remove(&report.folder) {
                bytes -= report.bytes;
                selection.old.push(report);
            } else {
                selection.kept.push(report);
            }
        }
        Ok(selection)
    }

    /// Removes the old reports and updates the pages that link them. After an error, removes the others and returns it.
    fn remove(&self, root: &Store) -> io::Result<()> {
        let mut result = Ok(());
        for Report { folder, .. } in &self.old {
            // Nodes can leave files that cannot be removed. The report then stays whole, and a later call names it again.
            result = result.and(remove_folder(&folder.join(DATA)).and_then(|()| remove_folder(folder)));
        }
        for store in self.old.iter().map(|report| &report.store).collect::<BTreeSet<_>>() {
            if *store == root.path { root.note_change() } else { write_list(store) }
        }
        result.and(Grades::of(&root.path).map_or(Ok(()), |grades| grades.mark_removed_reports()))
    }
}

/// Whether a folder has a name such as `20261122T142536.123` or `20261122T142536.123-2`, and not one that a user gave it.
fn has_own_name(folder: &Path) -> bool {
    matches!(after_time(folder).as_deref(), Some("" | "-0" | "-00" | "-000"))
}

/// Whether a report is in the folder of its workload, and not in one to which a user has copied it.
fn is_in_own_folder(report: &Path) -> bool {
    let parent = report.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy();
    match Outcome::read(report) {
        Ok(outcome) if !outcome.workload.name.is_empty() => outcome.workload.name == parent,
        Err(error) if error.kind() == ErrorKind::Unsupported => false,
        // A full disk has cut the file.
        _ => workload::by_name(&parent).is_some(),
    }
}

/// Removes a folder, without the targets of its links. Another command may have removed it already.
fn remove_folder(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(with_path(folder)),
    }
}
