//! `messenger.toml`: the program of a project, its build, and defaults for flags.
//!
//! Each key that applies becomes words of the command line, so the subcommands do not depend on the file.

mod file;
mod keys;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{self, Stdio};
use std::time::Duration;
use std::{env, fs, io};

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgMatches, Command};

use self::file::{Entry, Value};
use self::keys::Given;
use crate::cli::job::command_line::{self, PROJECT_FILE, one_line};
use crate::cli::outcome::write_junit;
use crate::cli::print::terminal::{print_note, print_styled};
use crate::cli::print::text::Text;
use crate::workbench::report::junit::{Case, CaseOutcome};
use crate::workbench::text::format::with_path;
use crate::workbench::traced;

/// The folder in which `explore` saves failures, unless a key or a flag names another one.
const REGRESSIONS: &str = "regressions";

/// Adds the keys of the project file to the command line, and runs its build. Does nothing without such a file.
pub(in crate::cli) fn apply(program: &Command) -> io::Result<()> {
    let typed: Vec<OsString> = env::args_os().skip(1).collect();
    let Some(command) = typed.first().and_then(|name| program.find_subcommand(name)) else { return Ok(()) };
    if !keys::is_used_by(command.get_name(), "store") {
        return Ok(());
    }
    let mut command = command.clone();
    command.build();
    let given = Given::parse(&command, &typed);
    let Some(mut given) = given.filter(Given::needs_file) else { return Ok(()) };
    if Path::new(PROJECT_FILE).symlink_metadata().is_err() {
        note_parent(&given);
        return Ok(());
    }

    let mut entries = file::read(&keys::all(program))?;
    check_program(&entries)?;
    if find(&entries, "task").is_some() {
        given.add_task_key();
    }
    entries.retain(|entry| given.leaves(&entry.key) && !(is_sim(entry, false) && given.excludes_real_time()));
    let words = words(&given, &entries, &typed)?;
    let build = find(&entries, "build").map(Entry::text).transpose()?;

    // The caller reports an error in the typed words.
    let matches = command.clone().try_get_matches_from(&words).ok();
    command_line::replace(words, build);
    let Some(matches) = matches else { return Ok(()) };

    announce(&entries, &matches, given.flag("bin").is_some())?;
    if is_set(&matches, "list") {
        return Ok(());
    }
    check_virtual_time(&entries)?;
    build.map_or(Ok(()), |build| run_build(build).or_else(|error| record(error, &matches)))
}

/// Names the project that encloses the current folder, because the command would use neither its node nor its store.
fn note_parent(given: &Given<'_>) {
    let current = env::current_dir().unwrap_or_default();
    let project = current.ancestors().find(|folder| folder.join(PROJECT_FILE).is_file());
    if let Some(folder) = project.filter(|_| !given.selects_program()) {
        print_note(&format_args!(
            "this folder has no {PROJECT_FILE}: for the node of the project, run the command in {}",
            folder.display()
        ));
    }
}

fn find<'a>(entries: &'a [Entry], key: &str) -> Option<&'a Entry> {
    entries.iter().find(|entry| entry.key == key)
}

/// Whether an entry is the key `sim` with this value.
fn is_sim(entry: &Entry, value: bool) -> bool {
    entry.key == "sim" && matches!(entry.value, Value::Switch(is_set) if is_set == value)
}

fn is_set(matches: &ArgMatches, id: &str) -> bool {
    matches!(matches.try_get_one(id), Ok(Some(true)))
}

/// Refuses `args` and `build` without `bin`, because a test would pass with messenger's own node.
fn check_program(entries: &[Entry]) -> io::Result<()> {
    match (find(entries, "bin"), find(entries, "build").or_else(|| find(entries, "args"))) {
        (Some(bin), _) => bin.text().map(drop),
        (None, Some(entry)) => Err(entry.error("the program is missing: expected the key `bin` too")),
        (None, None) => Ok(()),
    }
}

/// Returns the typed words with those of the entries, from the subcommand on.
fn words(given: &Given<'_>, entries: &[Entry], typed: &[OsString]) -> io::Result<Vec<OsString>> {
    let mut words = typed[..1].to_vec();
    for entry in entries {
        let Some(flag) = given.flag(&entry.key) else { continue };
        words.extend(flag_words(entry, flag)?.into_iter().map(OsString::from));
        // `explore` prefers virtual time without a flag.
        if is_sim(entry, false) && find(entries, "bin").is_some() {
            words.push("--no-sim".into());
        }

        // After each entry, so that an error has its line.
        if let Err(error) = given.command.clone().try_get_matches_from(&words)
            && error.kind() != ErrorKind::MissingRequiredArgument
        {
            return Err(entry.error(one_line(&error)));
        }
    }
    if given.leaves(REGRESSIONS) && find(entries, REGRESSIONS).is_none() {
        words.push(format!("--regressions={REGRESSIONS}").into());
    }

    words.extend_from_slice(&typed[1..]);
    if let Some(entry) = find(entries, "args") {
        let Value::List(args) = &entry.value else {
            return Err(entry.error(r#"expected a list, such as ["node.py"]"#));
        };
        words.push("--".into());
        words.extend(args.iter().map(OsString::from));
    }
    Ok(words)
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
fn announce(entries: &[Entry], matches: &ArgMatches, runs_nodes: bool) -> io::Result<()> {
    let keys: Vec<&str> = entries.iter().map(|entry| &*entry.key).collect();
    let listed = if keys.is_empty() { "no key applies".to_owned() } else { keys.join(", ") };
    let line = format!("using {PROJECT_FILE}: {listed}");
    if runs_nodes && !is_set(matches, "json") {
        return print_styled(&Text::from_line(line));
    }
    if runs_nodes || !keys.is_empty() {
        print_note(&line);
    }
    Ok(())
}

/// A project from Linux can be on a system without virtual time. The error of `--sim` would not name the file.
fn check_virtual_time(entries: &[Entry]) -> io::Result<()> {
    let sim = entries.iter().find(|entry| is_sim(entry, true));
    let (Some(sim), Some(_)) = (sim, find(entries, "bin")) else { return Ok(()) };
    traced::check().map_err(|reason| {
        sim.error(format_args!("virtual time is not available: {reason}; remove this key, or use --no-sim"))
    })
}

fn run_build(build: &str) -> io::Result<()> {
    let mut shell = process::Command::new("/bin/sh");
    let problem = match shell.args(["-c", build]).stdin(Stdio::null()).stdout(io::stderr()).status() {
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => format!("ended with {status}"),
        Err(error) => format!("could not start: {error}"),
    };
    Err(io::Error::other(format!("the build failed, so no test ran: `{build}` {problem}")))
}

/// Replaces the results of an earlier run: empties a summary or a CSV file, and writes the error of a build to the file
/// of `--junit`. Returns the error.
fn record(error: io::Error, matches: &ArgMatches) -> io::Result<()> {
    let file = |id| matches.try_get_one::<PathBuf>(id).ok().flatten();
    for path in ["summary", "csv"].into_iter().filter_map(file).filter(|path| path.is_file()) {
        fs::write(path, "").map_err(with_path(path))?;
    }
    if let Some(path) = file("junit") {
        let outcome = CaseOutcome::Error(error.to_string());
        write_junit(path, "build", &[Case { name: "build".to_owned(), took: Duration::ZERO, outcome }])?;
    }
    Err(error)
}
