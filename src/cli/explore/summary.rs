//! `--summary`: the result of one shard, as a file for `messenger merge`.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;
use std::{fs, io};

use clap::{Arg, Args as _, Command};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::args::ExploreArgs;
use crate::cli::input::read_text;
use crate::cli::job::command_line;
use crate::cli::outcome::replace_file;
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::invalid;
use crate::json::text::excerpt;
use crate::workbench::explore::search::{Findings, Shard};
use crate::workbench::text::file_error::{json_error, newer_format};
use crate::workbench::text::format::with_path;

const VERSION: u32 = 1;

const SUMMARY_MEBIBYTES_MAX: usize = 16;

/// Options that do not change the test of any seed, and so can differ between shards. The first group has values.
const LOCAL_OPTIONS: [&str; 11] = [
    "--shard",
    "--summary",
    "--store",
    "--store-limit",
    "--regressions",
    "--junit",
    "--jobs",
    "--seeds",
    "--test-count",
    "--for",
    "--shrink",
];
const LOCAL_FLAGS: [&str; 8] = [
    "--keep-going",
    "--json",
    "--verbose",
    "--junit-stable-names",
    "--open",
    "--log-stderr",
    "--log-net-send",
    "--log-net-recv",
];

#[derive(Deserialize, Serialize)]
pub(super) struct Summary {
    version: u32,
    /// The options that all shards of the search have in common.
    pub(super) search: String,
    pub(super) shard: Shard,
    /// Why the shard is not complete.
    pub(super) error: Option<String>,
    #[serde(flatten)]
    pub(super) findings: Findings,
}

/// How far a search has come.
#[derive(Clone, Copy)]
pub(super) enum Stage<'a> {
    Running,
    Failed(&'a io::Error),
    Complete,
}

/// Writes the file of `--summary`, if this option is set.
pub(super) fn write(args: &ExploreArgs, findings: &Findings, stage: Stage<'_>) -> io::Result<()> {
    let Some(path) = &args.summary else { return Ok(()) };
    let error = match stage {
        Stage::Running => Some("it is still running, or was killed".to_owned()),
        Stage::Failed(error) => Some(error.to_string()),
        Stage::Complete => None,
    };

    let search = common_options(command_line::words().into_iter().skip(2));
    let summary = Summary { version: VERSION, search, shard: args.shard, error, findings: findings.clone() };
    replace_file(path, &(serde_json::to_string_pretty(&summary)? + "\n")).map_err(with_path(path))
}

/// Whether `--summary` names a regular file, so that a further write only replaces it.
pub(super) fn is_replaced(args: &ExploreArgs) -> bool {
    args.summary
        .as_ref()
        .is_some_and(|path| fs::symlink_metadata(path).is_ok_and(|metadata| metadata.is_file()))
}

pub(super) fn read(path: &Path) -> io::Result<Summary> {
    let text = read_text(path, SUMMARY_MEBIBYTES_MAX)
        .map_err(|error| invalid(format!("{}: {error}", path.display())))?;
    if let Some(version) = newer_version(&text) {
        return Err(invalid(format!("{}: {}", path.display(), newer_format(version, VERSION))));
    }
    parse(&text).map_err(|error| {
        invalid(format!("{}: expected a file of `explore --summary`: {error}", path.display()))
    })
}

/// The fields that identify a file. Reading them takes no memory for the rest of the file.
#[derive(Deserialize)]
struct Identity<'a> {
    seed: Option<IgnoredAny>,
    search: Option<IgnoredAny>,
    shard: Option<IgnoredAny>,
    #[serde(borrow)]
    version: Option<&'a RawValue>,
}

/// Returns the version of a file if it is newer than this program's. Its other fields may have other meanings.
fn newer_version(text: &str) -> Option<u64> {
    let identity: Identity<'_> =
        text.trim_start().starts_with('{').then(|| serde_json::from_str(text))?.ok()?;
    identity.version?.get().parse().ok().filter(|&version| version > u64::from(VERSION))
}

fn parse(text: &str) -> Result<Summary, String> {
    if text.trim_start().starts_with(|first| first != '{') {
        return Err(format!("found no JSON object, but `{}`", excerpt(text.trim_start())));
    }
    let first = serde_json::Deserializer::from_str(text).into_iter::<Identity<'_>>().next();
    let Identity { seed, search, shard, version } =
        first.ok_or("the file is empty")?.map_err(|error| error.to_string())?;
    if seed.is_some() {
        return Err("found the result of one seed, as --json prints it".to_owned());
    }
    if let Some(version) = version.map(RawValue::get).filter(|version| version.parse() != Ok(VERSION)) {
        return Err(format!("found version {}, and this program reads version {VERSION}", excerpt(version)));
    }
    let required = [("version", version.is_some()), ("search", search.is_some()), ("shard", shard.is_some())];
    if let Some((name, _)) = required.into_iter().find(|(_, is_present)| !is_present) {
        return Err(format!("missing field `{name}`"));
    }
    serde_json::from_str(text).map_err(json_error)
}

/// Returns the options that decide the tests. Of a program it keeps only the name, because its folder depends on the machine.
fn common_options(mut given: impl Iterator<Item = OsString>) -> String {
    let mut words = Vec::new();
    while let Some(word) = given.next() {
        let text = word.to_string_lossy();
        let (name, attached) =
            text.split_once('=').map_or((&*text, None), |(name, value)| (name, Some(value)));
        let mut value = || attached.map(OsString::from).or_else(|| given.next()).unwrap_or_default();

        if name == "--bin" {
            let path = value();
            words.push(format!("--bin {}", quoted(Path::new(&path).file_name().unwrap_or(&path))));
        } else if LOCAL_OPTIONS.contains(&name) {
            value();
        } else if word == "--" {
            words.push("--".to_owned());
            words.extend(given.by_ref().map(|word| quoted(&word)));
        } else if !LOCAL_FLAGS.contains(&name) {
            words.push(quoted(&word));
        }
    }
    words.join(" ")
}

/// Whether two texts of [`common_options`] differ at most in the order and the spelling of their options.
pub(super) fn is_same_search(one: &str, other: &str) -> bool {
    one == other || by_option(one).is_some_and(|options| Some(options) == by_option(other))
}

/// Returns the values of each option in their order. The arguments of the nodes have the empty name.
fn by_option(search: &str) -> Option<BTreeMap<String, Vec<String>>> {
    let command = ExploreArgs::augment_args(Command::new("explore"));
    let mut options = BTreeMap::<_, Vec<_>>::new();
    let mut words = shlex::split(search)?.into_iter();
    while let Some(word) = words.next() {
        if word == "--" {
            options.entry(String::new()).or_default().extend(words.by_ref());
        } else if let Some((arg, attached)) =
            command.get_arguments().find_map(|arg| Some((arg, value_of(arg, &word)?)))
        {
            let takes_next = attached.is_empty() && arg.get_action().takes_values();
            let value = if takes_next { words.next()? } else { attached.trim_start_matches('=').to_owned() };
            options.entry(arg.get_id().to_string()).or_default().push(value);
        } else {
            options.entry(String::new()).or_default().push(word);
        }
    }
    Some(options)
}

/// Returns the rest of a word that names this option: `=5` of `--rate=5`, or `echo` of `-wecho`.
fn value_of<'a>(arg: &Arg, word: &'a str) -> Option<&'a str> {
    let Some(long) = word.strip_prefix("--") else {
        return word.strip_prefix('-')?.strip_prefix(arg.get_short()?);
    };
    let (name, rest) = long.split_at(long.find('=').unwrap_or(long.len()));
    let mut names = arg.get_long().into_iter().chain(arg.get_all_aliases().unwrap_or_default());
    names.any(|known| known == name).then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_and_the_spelling_of_options_do_not_matter() {
        let search = "-w echo --sim --rate 5 --seed 1 --fault 'a b' --fault c -- x y";
        assert!(is_same_search(
            search,
            "--fault 'a b' --first-seed=1 --rate=5 --sim --workload echo --fault c -- x y"
        ));
        for (old, new) in [("5", "6"), ("--sim ", ""), ("x y", "y x"), ("'a b' --fault c", "c --fault 'a b'")]
        {
            assert!(!is_same_search(search, &search.replace(old, new)), "{new}");
        }
    }

    #[test]
    fn options_of_one_machine_are_not_part_of_the_search() {
        let words = "-w echo --shard 2/4 --jobs=3 --bin /scratch/7/node --json --rate=5 -- --jobs 2";
        assert_eq!(
            common_options(words.split(' ').map(OsString::from)),
            "-w echo --bin node --rate=5 -- --jobs 2"
        );
    }
}
