//! `messenger merge`: combines the summaries of the shards of a search into one result.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::{fs, io};

use clap::Args;
use serde_json::{Value, json};

use super::build::Build;
use super::summary::{self, Summary};
use super::{coverage, lines};
use crate::cli::input::is_json;
use crate::cli::job::command_line::CommandLine;
use crate::cli::job::search::Search;
use crate::cli::print::terminal::{exit_status, invalid, print, print_note, print_styled};
use crate::workbench::checker::Verdict;
use crate::workbench::explore::search::{Coverage, Findings};
use crate::workbench::text::flag::PLAN;
use crate::workbench::text::format::{counted, with_path};
use crate::workbench::verdict::gap::Gap;
use crate::workbench::verdict::gap_kind::GapKind;

#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct MergeArgs {
    /// Files of `explore --summary`, or folders whose *.json files they are; each at most 16 MiB
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    /// Exit with status 2 if a pass has a gap
    #[arg(long)]
    strict: bool,
    /// Ignore messenger.toml
    #[arg(long = "no-project", id = "no_project")]
    _ignores_project: bool,
}

const EXAMPLES: &str = "Examples:
  Search in two parts, which can run on two machines, and combine them:
    messenger explore -w broadcast --planted --seeds 50 --keep-going --shard 1/2 --summary shards/1.json
    messenger explore -w broadcast --planted --seeds 50 --keep-going --shard 2/2 --summary shards/2.json
    messenger merge shards

Exit status: 0 no seed failed, 1 a seed failed, 2 unknown, or a shard is missing, unfinished or of another build, 254 \
invalid arguments or files.";

/// The shards of one search.
struct Merged {
    search: String,
    parts: u64,
    /// The shards that have a summary, by their part.
    shards: BTreeMap<u64, Source>,
    findings: Findings,
}

struct Source {
    file: PathBuf,
    /// Why the shard is not complete.
    error: Option<String>,
    build: Build,
}

pub(crate) fn run(args: &MergeArgs, line: &CommandLine<'_>) -> io::Result<ExitCode> {
    let mut merged: Option<Merged> = None;
    for path in &args.files {
        for file in summary_files(path)? {
            let summary = summary::read(&file)?;
            merged.get_or_insert_with(|| Merged::new(&summary)).add(file, summary, line)?;
        }
    }
    let mut merged =
        merged.ok_or_else(|| invalid("no summary found: expected *.json files of `explore --summary`"))?;

    if let Some(gap) = merged.gap_of_programs() {
        // The failure can be that of the older program.
        if merged.findings.failures.count() > 0 {
            print_note(&gap);
        }
        merged.findings.tally.gaps.add(gap);
    }

    let (verdict, mut conclusion) = merged.conclude();
    let search = Search::parse(&merged.search, line).filter(|_| verdict == Verdict::Valid);
    if search.as_ref().is_some_and(|(search, _)| search.is_built_in(line)) {
        print_note(&"the search has no --bin, so it has tested the nodes of the program that ran it");
    }
    let task = search.and_then(|(search, _)| search.task);
    let is_decided = verdict == Verdict::Valid || merged.findings.tally.gaps.first_blocking().is_some();
    let gaps = if is_decided { lines::gaps(&merged.findings, task.as_ref()) } else { Vec::new() };
    if args.json {
        for line in gaps {
            print_note(&line);
        }
        print(format!("{:#}\n", merged.json(verdict)).as_bytes())?;
    } else {
        // Scripts read the last line. It is the verdict, unless a gap qualifies that.
        let place = if merged.findings.tally.gaps.qualify_pass(args.strict) { conclusion.len() } else { 0 };
        conclusion.splice(place..place, gaps);
        print_styled(&merged.lines().into_iter().chain(conclusion).collect())?;
    }
    Ok(exit_status(merged.findings.decide(verdict), args.strict))
}

/// Returns the sorted JSON files of a folder, or the path itself if it is no folder.
fn summary_files(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }

    let entries = fs::read_dir(path).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut files: Vec<PathBuf> = entries.map_err(with_path(path))?;
    files.retain(|file| is_json(file));
    files.sort();
    Ok(files)
}

impl Merged {
    /// Returns the search of a summary, without any shard.
    fn new(summary: &Summary) -> Self {
        let Summary { search, shard, .. } = summary;
        Self {
            search: search.clone(),
            parts: shard.parts,
            shards: BTreeMap::new(),
            findings: Findings::default(),
        }
    }

    fn add(&mut self, file: PathBuf, summary: Summary, line: &CommandLine<'_>) -> io::Result<()> {
        let Summary { search, shard, error, build, lists_gaps, mut findings, .. } = summary;
        if !Search::are_same(&search, &self.search, line) || shard.parts != self.parts {
            return Err(invalid(format!(
                "{}: this is shard {shard} of `{search}`: expected one of the {} of `{}`, as in the files before it",
                file.display(),
                self.parts,
                self.search,
            )));
        }
        if let Some(other) = self.shards.get(&shard.part) {
            let [file, other] = [&file, &other.file].map(|file| file.display());
            return Err(invalid(format!(
                "{file}: shard {shard} is also in {other}: expected each shard once"
            )));
        }

        if let Some((search, flags)) = Search::parse(&search, line) {
            // The summaries of earlier versions lack these gaps.
            findings.tally.gaps.extend(search.named_faults(&flags));
            if !lists_gaps {
                findings.tally.gaps = search.gaps(&flags, line);
                if findings.without_clients > 0 && !flags.has(PLAN) {
                    findings.tally.gaps.add(GapKind::FewClients);
                }
            }
        }
        self.shards.insert(shard.part, Source { file, error, build });
        self.findings.add_shard(findings);
        Ok(())
    }

    /// Returns the parts without a summary as `3,7-9`, which Slurm's `--array` takes. `None` if there are none.
    fn missing(&self) -> Option<String> {
        let firsts = [0].iter().chain(self.shards.keys()).map(|part| part.checked_add(1));
        let lasts = self.shards.keys().map(|part| part - 1).chain([self.parts]);
        let gaps = firsts.zip(lasts).filter_map(|(first, last)| match first? {
            first if first < last => Some(format!("{first}-{last}")),
            first => (first == last).then(|| first.to_string()),
        });
        Some(gaps.collect::<Vec<_>>().join(",")).filter(|gaps| !gaps.is_empty())
    }

    /// Returns the gap of shards whose programs differ, so that no program has passed all seeds.
    fn gap_of_programs(&self) -> Option<Gap> {
        // A search has few builds, but it can have many shards.
        let mut builds: Vec<&Source> = Vec::new();
        let (first, other) = self.shards.values().find_map(|source| {
            let first = builds.iter().copied().find(|known| known.build.differs_from(&source.build));
            if builds.iter().all(|known| known.build != source.build) {
                builds.push(source);
            }
            first.zip(Some(source))
        })?;
        let [first, other] = [first, other].map(|source| source.file.display());
        let text =
            format!("{first} and {other} are results of different builds; run all shards with one build");
        Some(Gap::new(GapKind::DifferentPrograms, text))
    }

    /// Returns the parts that are not complete, each with its reason.
    fn unfinished(&self) -> impl Iterator<Item = (u64, &str)> {
        self.shards.iter().filter_map(|(&part, source)| Some((part, source.error.as_deref()?)))
    }

    /// Returns the verdict, and the lines that state it.
    fn conclude(&self) -> (Verdict, Vec<String>) {
        let findings = &self.findings;
        if findings.failures.count() > 0 {
            return (findings.verdict(), lines::failures(findings));
        }
        if self.missing().is_some() || self.unfinished().next().is_some() {
            let line = "no seed failed, but the result is UNKNOWN: the search is not complete";
            return (Verdict::Unknown, vec![line.to_owned()]);
        }
        (findings.verdict(), vec![lines::no_failure(findings)])
    }

    /// Returns the lines before the verdict.
    fn lines(&self) -> Vec<String> {
        let Findings { seeds, unknown, messages, tally, .. } = &self.findings;
        let mut lines = vec![
            format!("explore {}: {} of {} shards", self.search, self.shards.len(), self.parts),
            format!(
                "{}, {} unknown, {messages} messages; faults: {}",
                counted(*seeds, "seed"),
                unknown.count(),
                lines::fault_list(&tally.faults)
            ),
        ];
        lines.extend(Coverage::of_shards(&self.findings).iter().flat_map(coverage::effects));
        lines.extend(lines::sometimes(&self.findings));
        lines.extend(lines::outside_peers(&self.findings));
        lines.extend(lines::crossing(&self.findings));
        lines.extend(lines::without_clients(&self.findings));
        lines.extend(lines::steps(&self.findings));
        lines.extend(lines::unchecked(&self.findings).map(|note| format!("  {note}")));
        lines.extend(lines::unknown(unknown));

        lines.extend(self.missing().map(|parts| format!("missing shards: {parts}")));
        lines.extend(self.unfinished().map(|(part, error)| format!("unfinished shard {part}: {error}")));
        lines
    }

    fn json(&self, verdict: Verdict) -> Value {
        let mut json = json!(self.findings);
        json["verdict"] = verdict.name().into();
        json["search"] = json!(self.search);
        json["shards"] = self.parts.into();
        json["missing"] = self.missing().into();
        json["unfinished"] =
            self.unfinished().map(|(part, error)| json!({"shard": part, "error": error})).collect();
        json
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_shards_are_ranges() {
        let missing = |parts, present: &[u64]| {
            let shards = present
                .iter()
                .map(|&part| (part, Source { file: PathBuf::new(), error: None, build: Build::default() }))
                .collect();
            Merged { search: String::new(), parts, shards, findings: Findings::default() }.missing()
        };
        assert_eq!(missing(2, &[1, 2]), None);
        assert_eq!(missing(9, &[2, 3, 6]).unwrap(), "1,4-5,7-9");
        assert_eq!(missing(u64::MAX, &[u64::MAX]).unwrap(), format!("1-{}", u64::MAX - 1));
    }
}
