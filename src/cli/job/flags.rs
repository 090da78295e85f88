//! The flags of a subcommand as a list. The project file, a task and the user each add theirs, and a job prints them.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};

use crate::cli::print::shell::quoted;
use crate::workbench::program;

/// The name of the arguments for the nodes.
pub(in crate::cli) const NODE_ARGS: &str = "--";

/// The name of the other positional arguments.
pub(in crate::cli) const POSITIONAL: &str = "";

/// Flags that clap has accepted, in the order in which they were given. Each has one spelling.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::cli) struct Flags(Vec<Flag>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::cli) struct Flag {
    /// Such as `--rate` or `-w`.
    pub(in crate::cli) name: String,
    pub(in crate::cli) value: Option<OsString>,
}

/// Returns the name that a [`Flag`] has.
pub(super) fn name_of(arg: &Arg) -> String {
    match (arg.get_short(), arg.get_long()) {
        (Some(short), _) => format!("-{short}"),
        (None, Some(long)) => format!("--{long}"),
        (None, None) => if arg.is_last_set() { NODE_ARGS } else { POSITIONAL }.to_owned(),
    }
}

/// Returns the cause of an error and the suggested correction, without the usage.
pub(super) fn one_line(error: &clap::Error) -> String {
    let text = error.to_string();
    let lines =
        text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with("tip: to pass"));
    let lines =
        lines.take_while(|line| !line.starts_with("Usage:") && !line.starts_with("For more information"));
    lines.collect::<Vec<_>>().join(" ").trim_start_matches("error: ").replace(" tip: ", "; ")
}

/// Returns the word after each use of an option, or the text after its `=`. clap keeps only the last one.
pub(super) fn values_of(option: &str, typed: &[OsString]) -> Vec<OsString> {
    let words: Vec<_> = typed.iter().take_while(|word| *word != "--").cloned().collect();
    let value = |(index, word): (usize, &OsString)| match word.to_string_lossy().strip_prefix(option)? {
        "" => Some(words.get(index + 1).cloned().unwrap_or_default()),
        rest => rest.strip_prefix('=').map(OsString::from),
    };
    words.iter().enumerate().filter_map(value).collect()
}

impl Flags {
    /// Returns the flags that are on a command line. A flag that a later one has replaced is left out.
    pub(super) fn of(command: &Command, matches: &ArgMatches) -> Self {
        let mut flags = Vec::new();
        for arg in command.get_arguments() {
            let id = arg.get_id().as_str();
            let is_known = matches.ids().any(|known| known == id);
            if !is_known || matches.value_source(id) != Some(ValueSource::CommandLine) {
                continue;
            }

            let mut indices = matches.indices_of(id).into_iter().flatten();
            let mut add = |values: &[&OsStr]| {
                let value = arg.get_action().takes_values().then(|| values.join(OsStr::new(",")));
                flags.push((indices.nth(values.len().saturating_sub(1)), Flag { name: name_of(arg), value }));
            };
            for occurrence in matches.get_raw_occurrences(id).into_iter().flatten() {
                let values: Vec<_> = occurrence.collect();
                if arg.is_positional() { values.chunks(1).for_each(&mut add) } else { add(&values) }
            }
        }
        flags.sort_by_key(|(index, _)| *index);
        flags.into_iter().map(|(_, flag)| flag).collect()
    }

    pub(in crate::cli) fn iter(&self) -> impl Iterator<Item = &Flag> {
        self.0.iter()
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Flag> {
        self.0.iter_mut()
    }

    pub(in crate::cli) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(in crate::cli) fn has(&self, name: &str) -> bool {
        self.iter().any(|flag| flag.name == name)
    }

    /// Returns the last value of a flag.
    pub(in crate::cli) fn value(&self, name: &str) -> Option<&OsStr> {
        self.0.iter().rfind(|flag| flag.name == name)?.value.as_deref()
    }

    /// Returns the value of `-w`, if it is the path of a program.
    pub(in crate::cli) fn workload_program(&self) -> Option<&Path> {
        self.value("-w").map(Path::new).filter(|value| program::is_path(value))
    }

    pub(in crate::cli) fn filter(&self, is_wanted: impl Fn(&Flag) -> bool) -> Self {
        self.iter().filter(|flag| is_wanted(flag)).cloned().collect()
    }

    pub(in crate::cli) fn only(&self, names: &[&str]) -> Self {
        self.filter(|flag| names.contains(&&*flag.name))
    }

    pub(in crate::cli) fn without(&self, names: &[&str]) -> Self {
        self.filter(|flag| !names.contains(&&*flag.name))
    }

    /// Appends a flag in place of those with its name.
    pub(in crate::cli) fn with(&self, name: &str, value: impl Into<OsString>) -> Self {
        let mut flags = self.without(&[name]);
        flags.0.push(Flag { name: name.to_owned(), value: Some(value.into()) });
        flags
    }

    /// Appends a flag without a value, if it is wanted and missing.
    pub(in crate::cli) fn with_switch(mut self, name: &str, is_wanted: bool) -> Self {
        if is_wanted && !self.has(name) {
            self.0.push(Flag { name: name.to_owned(), value: None });
        }
        self
    }

    pub(in crate::cli) fn chain(&self, later: &Self) -> Self {
        self.iter().chain(later.iter()).cloned().collect()
    }

    /// Returns the words that clap parses into the same flags.
    pub(in crate::cli) fn words(&self) -> Vec<OsString> {
        let (mut words, mut node_args) = (Vec::new(), Vec::new());
        for Flag { name, value } in self.iter() {
            match (name.as_str(), value.clone()) {
                (NODE_ARGS, value) => node_args.extend(value),
                (POSITIONAL, value) => words.extend(value),
                (_, Some(value)) if value.as_encoded_bytes().starts_with(b"-") => {
                    words.push([OsStr::new(name), &value].join(OsStr::new("=")));
                }
                (_, value) => words.extend([name.into()].into_iter().chain(value)),
            }
        }
        words.extend(node_args.first().map(|_| NODE_ARGS.into()));
        words.extend(node_args);
        words
    }
}

impl FromIterator<Flag> for Flags {
    fn from_iter<I: IntoIterator<Item = Flag>>(flags: I) -> Self {
        Self(flags.into_iter().collect())
    }
}

/// The words, quoted for a shell.
impl std::fmt::Display for Flags {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.words().iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" "))
    }
}
