//! `messenger.toml`: the program of a project, its build, and defaults for flags.
//!
//! Each key that applies becomes words of the command line, so the subcommands do not depend on the file.

mod build;
mod file;
pub(super) mod keys;
mod last_task;
mod named;
mod place;
mod programs;
mod release;
mod sim;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{env, io};

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, Command};

use self::build::Build;
use self::file::{Entry, Value, find};
use self::keys::{Given, selects_program};
pub(in crate::cli) use self::place::PROJECT_FILE;
pub(super) use self::place::contains;
pub(in crate::cli) use self::programs::Programs;
pub(super) use self::sim::fallback_note;
use self::sim::{TimeKey, is_auto, is_sim};
use super::flags::{Flags, one_line};
use crate::cli::job::plans::REGRESSIONS_FOLDER;
use crate::cli::print::screen::Screen;
use crate::cli::print::terminal::{print_note, print_styled};
use crate::cli::print::text::Text;
use crate::workbench::grade::{GOSSIP_GLOMERS, Suite};
use crate::workbench::text::flag::{
    BIN, JSON, NO_SIM, NODE_ARGS, POSITIONAL, REGRESSIONS, STORE, STRICT, TASK, VERBOSE, WORKLOAD,
};
use crate::workbench::{program, workload};

/// What a command needs from the file apart from flags.
#[derive(Default)]
pub(super) struct Project {
    /// The folder of the file, if the command was typed in a subfolder. This process has entered it.
    pub(super) folder: Option<PathBuf>,
    pub(super) build: Option<Build>,
    pub(super) programs: Programs,
    /// Why the command can test another program or workload than the user expects.
    pub(super) warnings: Vec<String>,
    /// Whether a key applies.
    pub(super) is_used: bool,
    /// Whether the file alone selects the nodes, a workload program and the store, as it does for the next command.
    pub(super) selects_nodes: bool,
    pub(super) time: TimeKey,
    /// The parser of this program and all entries of the file, for the commands that this one prints.
    all_keys: Option<(Command, Vec<Entry>)>,
}

impl Project {
    /// Returns the flags that a command in the project's folder has, with those of the file.
    pub(super) fn complete(&self, subcommand: &str, typed: &Flags) -> Option<Flags> {
        let (program, entries) = self.all_keys.as_ref()?;
        let mut command = program.find_subcommand(subcommand)?.clone();
        command.build();
        let mut given = Given::parse(&command, &[vec![subcommand.into()], typed.words()].concat())?;
        let (words, _) = add_keys(&mut given, entries.clone(), None).ok()?;
        Some(Flags::of(&command, &command.clone().try_get_matches_from(words).ok()?))
    }

    /// Checks that this system can run the program with the settings of the file, and builds it.
    pub(super) fn prepare(&self, flags: &Flags) -> io::Result<()> {
        self.time.check()?;
        self.build.iter().try_for_each(|build| build.run(flags))?;
        self.programs.check()
    }
}

/// Returns the typed words with the keys of the project file. Both lists begin with the subcommand.
pub(super) fn apply(program: &Command, typed: &[OsString]) -> io::Result<(Vec<OsString>, Project)> {
    let unchanged = || Ok((typed.to_vec(), Project::default()));
    let command = typed.first().and_then(|name| program.find_subcommand(name));
    let has_keys = |command: &&Command| {
        [STORE.key(), STRICT.key()].iter().any(|key| keys::is_used_by(command.get_name(), key))
    };
    let Some(command) = command.filter(has_keys) else {
        return unchanged();
    };
    let here = Path::new("");
    let folder = if place::has_file(here) { None } else { place::above(here) };
    if folder.is_none() && !place::has_file(here) {
        return unchanged();
    }

    let mut command = command.clone();
    command.build();
    // The caller reports an error in the typed words.
    let Some(mut given) = Given::parse(&command, typed).filter(Given::needs_file) else { return unchanged() };
    let typed_in = env::current_dir().unwrap_or_default();
    let file = folder.as_deref().unwrap_or(here).join(PROJECT_FILE);
    let read = || file::read(&file, &keys::all(program));
    if command.get_name() == "merge" {
        // This key runs nothing, so the file can be another user's. A mistake in it must not stop `merge`.
        let mut words = typed.to_vec();
        words.splice(1..1, strict_word(&read().inspect_err(|error| print_note(error)).unwrap_or_default()));
        return Ok((words, Project::default()));
    }
    if let Some(folder) = &folder {
        if selects_program(&given.flags) {
            return with_other_program(
                &given,
                &read().and_then(|entries| release::select(entries, &given)).unwrap_or_default(),
                folder,
                typed,
            );
        }
        if !place::is_trusted(folder, &given.flags, given.flag(BIN.key()).is_some())? {
            return unchanged();
        }
        place::enter(folder, &command, &mut given.flags)?;
    }

    let mut entries = release::select(read()?, &given)?;
    let all_keys = Some((program.clone(), entries.clone()));
    let followed = last_task::follow(&mut entries, &given)?;
    let build = build_for(&given, &entries, here)?;
    let mut warnings = Vec::from_iter(ignored_workload(&entries, &given));
    let (words, entries) = add_keys(&mut given, entries, folder.as_deref())?;
    if let Ok(matches) = command.clone().try_get_matches_from(&words) {
        let flags = Flags::of(&command, &matches);
        match followed {
            Some(line) if flags.has(JSON) => print_note(&line),
            Some(line) => print_styled(&Text::from_line(line))?,
            None => {}
        }
        // On a terminal, the heading of a test names the file.
        let has_heading = matches!(command.get_name(), "test" | "explore")
            && Screen::of_stdout(flags.has(VERBOSE) || flags.has(JSON)).is_some();
        if !has_heading {
            announce(&file, &entries, &flags, given.flag(BIN.key()).is_some())?;
        }
    }
    warnings.extend(folder.as_ref().and_then(|folder| namesake(&entries, &typed_in, folder)));
    let is_used = !entries.is_empty();
    let selects_nodes = find(&entries, BIN.key()).is_some()
        && given.flags.only(&[STORE, POSITIONAL, NODE_ARGS]).is_empty()
        && given.flags.workload_program().is_none();
    let time = TimeKey::of(&entries);
    let programs = Programs::read(&entries)?;
    Ok((words, Project { folder, build, programs, warnings, is_used, selects_nodes, time, all_keys }))
}

/// Returns the build of the project in `folder`, if the command tests a program of that project.
fn build_for(given: &Given<'_>, entries: &[Entry], folder: &Path) -> io::Result<Option<Build>> {
    let is_due = given.leaves("build") || named::is_of_project(given, entries, folder);
    let entry = find(entries, "build").filter(|_| is_due);
    entry.map(|entry| Ok(Build::new(entry.text()?, folder))).transpose()
}

/// Returns the words of a command in a subfolder that names its own program. It uses only `store`, `strict` and `build`.
fn with_other_program(
    given: &Given<'_>,
    entries: &[Entry],
    folder: &Path,
    typed: &[OsString],
) -> io::Result<(Vec<OsString>, Project)> {
    let mut words = typed.to_vec();
    if given.leaves(STORE.key())
        && place::is_own(folder)
        && let Ok(store) = store_words(entries, folder)
    {
        words.splice(1..1, store);
    }
    if given.leaves(STRICT.key()) {
        words.splice(1..1, strict_word(entries));
    }

    let mut project = Project { build: build_for(given, entries, folder)?, ..Project::default() };
    if !place::is_own(folder) && project.build.take().is_some() {
        project.warnings.push(format!("the build does not run, because {}", place::distrust(folder)));
    }
    Ok((words, project))
}

fn strict_word(entries: &[Entry]) -> Option<OsString> {
    matches!(find(entries, STRICT.key())?.value, Value::Switch(true)).then(|| STRICT.name.into())
}

fn store_words(entries: &[Entry], folder: &Path) -> io::Result<[OsString; 2]> {
    let store = find(entries, STORE.key()).map_or(Ok("store"), Entry::text)?;
    Ok([STORE.name.into(), folder.join(store).into()])
}

/// Returns a note if the key `task` applies, and tests another workload than the key `workload` names.
fn ignored_workload(entries: &[Entry], given: &Given<'_>) -> Option<String> {
    let (task_key, workload_key) = (find(entries, TASK.key())?, find(entries, WORKLOAD.key())?);
    let name = workload_key.text().ok()?;
    let name = workload::by_name(name).map_or(name, |workload| workload.name());
    let suite = Suite::built_in(GOSSIP_GLOMERS)?;
    let tasks = suite.select(task_key.words()).ok()?;
    let tested = tasks.iter().filter_map(|task| task.workload()).find(|tested| tested != name)?;
    given.leaves(TASK.key()).then(|| {
        let problem =
            format!("{name} is ignored, because the key `task` tests {tested}: remove one of these keys");
        workload_key.error(problem).to_string()
    })
}

/// Returns a note if the user's folder has a file with the name of the project's program.
///
/// The other lines of the output would seem to name that file.
fn namesake(entries: &[Entry], typed_in: &Path, folder: &Path) -> Option<String> {
    let program = entries.iter().filter(|entry| [BIN.key(), "args"].contains(&&*entry.key));
    let mut words = program.flat_map(Entry::words);
    let name = words.find(|word| Path::new(word).is_relative() && typed_in.join(word).is_file())?;
    let tested = folder.join(name.trim_start_matches("./"));
    Some(format!("testing {}: to test the one in this folder, pass --bin", tested.display()))
}

/// Whether a project file would change a command with these flags in this folder.
///
/// In a subfolder, a command with its own program gets only `store`, `strict` and `build`, which matter if the user `has_ignored` the file.
pub(super) fn could_apply(folder: &Path, flags: &Flags, has_ignored: bool) -> bool {
    place::has_file(folder) || ((has_ignored || !selects_program(flags)) && place::above(folder).is_some())
}

/// Returns all words, and the entries that apply. `folder` is that of the file, if it is above the user's.
fn add_keys(
    given: &mut Given<'_>,
    mut entries: Vec<Entry>,
    folder: Option<&Path>,
) -> io::Result<(Vec<OsString>, Vec<Entry>)> {
    check_program(&entries)?;
    if find(&entries, TASK.key()).is_some() {
        given.add_task_key();
    }
    entries.retain(|entry| {
        let names_program = entry.key == WORKLOAD.key() && entry.text().is_ok_and(program::is_path);
        let applies = given.leaves(&entry.key) || (names_program && given.needs_workload_program());
        applies && !(is_sim(entry, false) && given.excludes_real_time())
    });
    let has_program = find(&entries, BIN.key()).is_some() || given.flags.has(BIN);
    sim::decide(&mut entries, has_program)?;

    let mut words = vec![given.command.get_name().into()];
    add_entries(given, &entries, folder.is_some(), &mut words)?;
    if given.leaves(REGRESSIONS.key()) && find(&entries, REGRESSIONS.key()).is_none() {
        let regressions = folder.unwrap_or(Path::new("")).join(REGRESSIONS_FOLDER);
        words.extend([REGRESSIONS.name.into(), regressions.into()]);
    }
    // The printed paths of reports have to be right in the user's folder.
    if let Some(folder) = folder.filter(|_| given.leaves(STORE.key())) {
        words.extend(store_words(&entries, folder)?);
    }

    words.extend(given.flags.words());
    if let Some(entry) = find(&entries, "args") {
        let Value::List(args) = &entry.value else {
            return Err(entry.error(r#"expected a list, such as ["node.py"]"#));
        };
        words.push("--".into());
        words.extend(args.iter().map(OsString::from));
    }
    Ok((words, entries))
}

/// Refuses `args`, `build` and `programs` without `bin`, because a test would pass with messenger's own node.
fn check_program(entries: &[Entry]) -> io::Result<()> {
    match (
        find(entries, BIN.key()),
        ["build", "args", "programs"].into_iter().find_map(|key| find(entries, key)),
    ) {
        (Some(bin), _) => bin.text().map(drop),
        (None, Some(entry)) => Err(entry.error("the program is missing: expected the key `bin` too")),
        (None, None) => Ok(()),
    }
}

/// Adds the flags of the entries. The caller adds that of the key `store` if it `is_moved`.
fn add_entries(
    given: &Given<'_>,
    entries: &[Entry],
    is_moved: bool,
    words: &mut Vec<OsString>,
) -> io::Result<()> {
    let has_no_flag = |entry: &Entry| is_auto(entry) || (is_moved && entry.key == STORE.key());
    for entry in entries.iter().filter(|entry| !has_no_flag(entry)) {
        let Some(flag) = given.flag(&entry.key) else { continue };
        words.extend(flag_words(entry, flag)?.into_iter().map(OsString::from));
        // `explore` prefers virtual time without a flag.
        if is_sim(entry, false) && find(entries, BIN.key()).is_some() {
            words.push(NO_SIM.name.into());
        }

        // After each entry, so that an error has its line.
        if let Err(error) = given.command.clone().try_get_matches_from(&*words)
            && error.kind() != ErrorKind::MissingRequiredArgument
        {
            return Err(entry.error(one_line(&error)));
        }
    }
    Ok(())
}

fn flag_words(entry: &Entry, flag: &Arg) -> io::Result<Vec<String>> {
    let name = format!("--{}", entry.key);
    let with_value = |value: &String| {
        if value.starts_with('-') {
            vec![format!("{name}={value}")]
        } else {
            vec![name.clone(), value.clone()]
        }
    };
    match (&entry.value, flag.get_action()) {
        (Value::Switch(is_set), ArgAction::SetTrue) => Ok(is_set.then(|| name.clone()).into_iter().collect()),
        (_, ArgAction::SetTrue) => Err(entry.error("expected true or false, without quotes")),
        (Value::Switch(_), _) => Err(entry.error("expected a string or a number")),
        (Value::Text(value), _) => Ok(with_value(value)),
        (Value::List(values), ArgAction::Append) => Ok(values.iter().flat_map(with_value).collect()),
        (Value::List(values), _) if values.is_empty() => Ok(Vec::new()),
        (Value::List(values), _) => Ok(with_value(&values.join(","))),
    }
}

/// Names the file and the keys that apply. The line is on stderr if stdout has data, such as JSON or events.
fn announce(file: &Path, entries: &[Entry], flags: &Flags, runs_nodes: bool) -> io::Result<()> {
    let keys: Vec<&str> = entries.iter().map(|entry| &*entry.key).collect();
    let listed = match (keys.is_empty(), runs_nodes) {
        (false, _) => keys.join(", "),
        (true, true) => "no key applies".to_owned(),
        (true, false) => "the store of this project".to_owned(),
    };
    let line = format!("using {}: {listed}", file.display());
    if runs_nodes && !flags.has(JSON) {
        return print_styled(&Text::from_line(line));
    }
    if runs_nodes || !keys.is_empty() || file.is_absolute() {
        print_note(&line);
    }
    Ok(())
}
