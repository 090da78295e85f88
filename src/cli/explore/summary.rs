//! `--summary`: the result of one shard, as a file for `messenger merge`.

use std::path::Path;
use std::{fs, io};

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::build::Build;
use crate::cli::input::{expecting, read_text};
use crate::cli::job::command_line::CommandLine;
use crate::cli::job::search::Search;
use crate::cli::job::search_args::ExploreArgs;
use crate::cli::print::terminal::invalid;
use crate::cli::store::replace_file;
use crate::json::text::excerpt;
use crate::workbench::explore::search::{Findings, Shard};
use crate::workbench::text::file_error::{json_error, newer_format};
use crate::workbench::text::format::with_path;

const VERSION: u32 = 1;

const SUMMARY_MEBIBYTES_MAX: usize = 16;

#[derive(Deserialize, Serialize)]
pub(super) struct Summary {
    version: u32,
    /// The options that all shards of the search have in common.
    pub(super) search: String,
    pub(super) shard: Shard,
    /// Why the shard is not complete.
    pub(super) error: Option<String>,
    #[serde(flatten)]
    pub(super) build: Build,
    /// Whether the file lists its gaps. Those of earlier versions do not.
    #[serde(skip)]
    pub(super) lists_gaps: bool,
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

/// The file of `--summary`, if this option is set.
pub(super) struct SummaryFile<'a> {
    path: Option<&'a Path>,
    search: String,
    shard: Shard,
    build: Build,
}

impl<'a> SummaryFile<'a> {
    pub(super) fn new(args: &'a ExploreArgs, line: &CommandLine<'_>) -> Self {
        let path = args.summary.as_deref();
        let build = path.map(|_| Build::of(&args.job, line)).unwrap_or_default();
        Self { path, search: Search::common_flags(line), shard: args.shard, build }
    }

    pub(super) fn write(&self, findings: &Findings, stage: Stage<'_>) -> io::Result<()> {
        let Some(path) = self.path else { return Ok(()) };
        let error = match stage {
            Stage::Running => Some("it is still running, or was killed".to_owned()),
            Stage::Failed(error) => Some(error.to_string()),
            Stage::Complete => None,
        };

        let (search, build, findings) = (self.search.clone(), self.build.clone(), findings.clone());
        let summary =
            Summary { version: VERSION, search, shard: self.shard, error, build, lists_gaps: true, findings };
        replace_file(path, &(serde_json::to_string_pretty(&summary)? + "\n")).map_err(with_path(path))
    }

    /// Whether this is a regular file, so that a further write only replaces it.
    pub(super) fn is_replaced(&self) -> bool {
        self.path.is_some_and(|path| fs::symlink_metadata(path).is_ok_and(|metadata| metadata.is_file()))
    }
}

pub(super) fn read(path: &Path) -> io::Result<Summary> {
    let text = read_text(path, SUMMARY_MEBIBYTES_MAX)
        .map_err(expecting(path, "a file of `explore --summary`, or a folder of such files"))
        .map_err(|error| invalid(error.to_string()))?;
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
    gaps: Option<IgnoredAny>,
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
    let Identity { seed, search, shard, gaps, version } =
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
    Ok(Summary { lists_gaps: gaps.is_some(), ..serde_json::from_str(text).map_err(json_error)? })
}
