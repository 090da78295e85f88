//! The flags that confine a submission, in a grade and in each repetition of its tests.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use clap::builder::{PathBufValueParser, TypedValueParser as _};
use clap::{Arg, Args};

use super::flags::{Flags, name_of};
use super::options::JobArgs;
use super::plans::report_of;
use super::project;
use crate::args::whole_number;
use crate::cli::print::terminal::invalid;
use crate::cli::store::SUBMISSIONS;
use crate::workbench::driver::confinement::{self, Confinement, Limits, Network, Permissions};
use crate::workbench::report::grade_pages::dated_pages;
use crate::workbench::report::html::GRADES_PAGE;
use crate::workbench::text::flag::{ALLOW_READ, HOSTS, ISOLATE, Role};
use crate::workbench::text::format::with_path;

/// What the user allows all submissions.
#[derive(Args)]
pub(in crate::cli) struct AllowanceArgs {
    /// Pass this environment variable to the submissions, which otherwise get only a few, such as PATH and HOME; repeatable
    #[arg(long, value_name = "NAME", value_parser = variable_name)]
    pass_env: Vec<String>,
    /// Let the submissions read this file or folder too; repeatable
    #[arg(long, value_name = "PATH", value_parser = PathBufValueParser::new().try_map(fs::canonicalize))]
    allow_read: Vec<PathBuf>,
    /// Let the submissions use the network of this machine
    #[arg(long)]
    allow_network: bool,
    /// Maximum memory of each node of a submission, with its child processes
    #[arg(long, value_name = "MEBIBYTES", default_value_t = 4096, value_parser = whole_number(1..=u64::MAX))]
    max_memory: u64,
    /// Maximum processes of each node of a submission
    #[arg(long, value_name = "COUNT", default_value_t = 500, value_parser = whole_number(1..=usize::MAX))]
    max_processes: usize,
    /// Let the submissions use all your files and your network without a limit, for a system without Landlock
    #[arg(long)]
    pub(in crate::cli) unconfined: bool,
}

/// The flags that a grade gives the test of a submission.
#[derive(Args)]
pub(in crate::cli) struct SubmissionArgs {
    /// Confine the nodes to this folder of a class
    #[arg(long, hide = true, requires_all = ["bin", "no_project"])]
    submission: Option<PathBuf>,
    /// Give the nodes a network of their own
    #[arg(long, hide = true)]
    sockets: bool,
    /// A file with the results of the class
    #[arg(long, hide = true)]
    deny_read: Vec<PathBuf>,
    #[command(flatten)]
    allowance: AllowanceArgs,
}

pub(in crate::cli) fn is_of_submission(arg: &Arg) -> bool {
    Role::OfSubmission.includes(&name_of(arg))
}

impl AllowanceArgs {
    /// Returns these flags among the `given` ones, for a command in another folder.
    pub(in crate::cli) fn flags(&self, given: &Flags) -> Flags {
        let others = given.only(&Role::OfSubmission.flags()).without(&[ALLOW_READ]);
        self.allow_read
            .iter()
            .fold(others, |flags, path| flags.chain(&Flags::default().with(ALLOW_READ, path)))
    }
}

impl SubmissionArgs {
    /// Begins the confinement, if the nodes are those of a submission. This process must have only one thread.
    pub(in crate::cli) fn confine(
        &self,
        job: &JobArgs,
        store: &Path,
        given: &Flags,
    ) -> io::Result<Option<Confinement>> {
        let of_reports = || [store].into_iter().chain(job.plan.as_deref()).find_map(current_submission);
        let Some(program) = &job.bin else { return Ok(None) };
        let Some(entry) = self.submission.clone().or_else(of_reports) else { return Ok(None) };
        let AllowanceArgs { pass_env, allow_read, allow_network, max_memory, max_processes, unconfined } =
            &self.allowance;
        if !unconfined {
            confinement::check().map_err(|error| invalid(error.to_string()))?;
        }

        let folder = entry.canonicalize().map_err(with_path(&entry))?;
        if project::contains(&folder, store) {
            return Err(invalid(format!(
                "the submission cannot be confined: its folder contains the store {}; expected a --store outside that folder",
                store.display()
            )));
        }
        let class = entry.parent().unwrap_or(&entry);
        let hidden = submissions(class).chain(reports(store, class)).chain(self.deny_read.iter().cloned());
        let network = match (allow_network, self.sockets || given.has(HOSTS) || given.has(ISOLATE)) {
            (true, _) => Network::Machine,
            (false, true) => Network::Own,
            (false, false) => Network::None,
        };
        let permissions = Permissions {
            name: entry.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            folder,
            program: program.clone(),
            args: job.positional.iter().chain(&job.args).map(PathBuf::from).collect(),
            variables: pass_env.clone(),
            allowed: allow_read.clone(),
            hidden: hidden.flat_map(fs::canonicalize).collect(),
            network,
            limits: Limits { mebibytes: *max_memory, processes: *max_processes },
            is_unconfined: *unconfined,
        };
        Confinement::begin(permissions).map(Some)
    }
}

/// Returns the name of the graded submission whose store has this path.
pub(super) fn submission_of(path: &Path) -> Option<PathBuf> {
    let is_graded =
        |folder: &Path| folder.ends_with(SUBMISSIONS) && folder.with_file_name(GRADES_PAGE).exists();
    let path = path.canonicalize().ok()?;
    path.ancestors().find(|store| store.parent().is_some_and(is_graded))?.file_name().map(PathBuf::from)
}

/// Returns the current folder, if it is that of the submission whose store or plan has this path.
fn current_submission(path: &Path) -> Option<PathBuf> {
    // An interrupted grade has no page, but its reports name their submission.
    let of_report =
        || Some(report_of(path).or_else(|| report_of(&path.join("latest")))?.0.submission?.into());
    let name = submission_of(path).or_else(of_report)?;
    let current = env::current_dir().ok()?;
    // Only the shell has the name of a link.
    let typed = env::var_os("PWD")
        .map(PathBuf::from)
        .filter(|typed| typed.canonicalize().is_ok_and(|own| own == current));
    typed.into_iter().chain([current]).find(|folder| folder.ends_with(&name))
}

fn submissions(class: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(class).into_iter().flatten().flatten();
    let visible = entries.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    visible.map(|entry| entry.path()).filter(|path| path.is_dir())
}

/// Returns the reports of the class. `store` is that of one submission.
fn reports(store: &Path, class: &Path) -> Vec<PathBuf> {
    let all = store.parent().filter(|all| all.ends_with(SUBMISSIONS));
    let Some((all, root)) = all.zip(all.and_then(Path::parent)) else { return vec![store.into()] };
    // A store that contains the class is a folder with other files too. The folder of the reports can be a link.
    let has_class =
        class.canonicalize().is_ok_and(|class| root.canonicalize().is_ok_and(|root| class.starts_with(root)));
    if has_class {
        [all.into(), root.join(GRADES_PAGE)].into_iter().chain(dated_pages(root)).collect()
    } else {
        vec![all.into(), root.into()]
    }
}

fn variable_name(name: &str) -> Result<String, &'static str> {
    if name.is_empty() || name.contains(['=', ',', ' ']) {
        return Err("expected the name of one variable, without a value");
    }
    Ok(name.to_owned())
}
