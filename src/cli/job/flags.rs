//! The flags of a subcommand as a list. The project file, a task and the user each add theirs, and a job prints them.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};

use crate::cli::print::shell::quoted;
use crate::workbench::program;
use crate::workbench::text::flag::{Flag, NODE_ARGS, PASSWORD, POSITIONAL, USERNAME, WORKLOAD};

/// Flags that clap has accepted, in the order in which they were given. Each has one spelling.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::cli) struct Flags(Vec<GivenFlag>);

/// One use of a flag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::cli) struct GivenFlag {
    /// Such as `--rate` or `-w`.
    pub(in crate::cli) name: String,
    pub(in crate::cli) value: Option<OsString>,
}

impl GivenFlag {
    pub(in crate::cli) fn is(&self, flag: Flag) -> bool {
        self.name == flag.name
    }

    pub(in crate::cli) fn is_any(&self, flags: &[Flag]) -> bool {
        flags.iter().any(|&flag| self.is(flag))
    }
}

/// Returns the name that a [`GivenFlag`] has.
pub(super) fn name_of(arg: &Arg) -> String {
    match (arg.get_short(), arg.get_long()) {
        (Some(short), _) => format!("-{short}"),
        (None, Some(long)) => format!("--{long}"),
        (None, None) => if arg.is_last_set() { NODE_ARGS } else { POSITIONAL }.name.to_owned(),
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
pub(super) fn values_of(option: Flag, typed: &[OsString]) -> Vec<OsString> {
    let words: Vec<_> = typed.iter().take_while(|word| *word != "--").cloned().collect();
    let value = |(index, word): (usize, &OsString)| match word.to_string_lossy().strip_prefix(option.name)? {
        "" => Some(words.get(index + 1).cloned().unwrap_or_default()),
        rest => rest.strip_prefix('=').map(OsString::from),
    };
    words.iter().enumerate().filter_map(value).collect()
}

/// Replaces each value of `--password`, because messages quote the typed words.
pub(super) fn hide_password(mut typed: Vec<OsString>) -> Vec<OsString> {
    const HIDDEN: &str = "PASSWORD";

    let joined = format!("{PASSWORD}=");
    let mut is_value = false;
    for word in &mut typed {
        let is_flag = *word == PASSWORD.name;
        if is_value {
            *word = HIDDEN.into();
        } else if word.as_encoded_bytes().starts_with(joined.as_bytes()) {
            *word = format!("{joined}{HIDDEN}").into();
        }
        is_value = is_flag;
    }
    typed
}

impl Flags {
    /// Returns the flags that are on a command line. A flag that a later one has replaced is left out.
    ///
    /// So is `--username` with its aliases, which have no effect: reports record the flags, and must not have a password.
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
                flags.push((
                    indices.nth(values.len().saturating_sub(1)),
                    GivenFlag { name: name_of(arg), value },
                ));
            };
            for occurrence in matches.get_raw_occurrences(id).into_iter().flatten() {
                let values: Vec<_> = occurrence.collect();
                if arg.is_positional() { values.chunks(1).for_each(&mut add) } else { add(&values) }
            }
        }
        flags.sort_by_key(|(index, _)| *index);
        flags.into_iter().map(|(_, flag)| flag).filter(|flag| !flag.is(USERNAME)).collect()
    }

    pub(in crate::cli) fn iter(&self) -> impl Iterator<Item = &GivenFlag> {
        self.0.iter()
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut GivenFlag> {
        self.0.iter_mut()
    }

    pub(in crate::cli) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(in crate::cli) fn has(&self, flag: Flag) -> bool {
        self.has_name(flag.name)
    }

    /// Like [`has`](Self::has), for a name from clap or from another list.
    pub(super) fn has_name(&self, name: &str) -> bool {
        self.iter().any(|flag| flag.name == name)
    }

    /// Returns the last value of a flag.
    pub(in crate::cli) fn value(&self, flag: Flag) -> Option<&OsStr> {
        self.0.iter().rfind(|given| given.is(flag))?.value.as_deref()
    }

    /// Returns the value of `-w`, if it is the path of a program.
    pub(in crate::cli) fn workload_program(&self) -> Option<&Path> {
        self.value(WORKLOAD).map(Path::new).filter(|value| program::is_path(value))
    }

    pub(in crate::cli) fn filter(&self, is_wanted: impl Fn(&GivenFlag) -> bool) -> Self {
        self.iter().filter(|flag| is_wanted(flag)).cloned().collect()
    }

    pub(in crate::cli) fn only(&self, flags: &[Flag]) -> Self {
        self.filter(|given| given.is_any(flags))
    }

    pub(in crate::cli) fn without(&self, flags: &[Flag]) -> Self {
        self.filter(|given| !given.is_any(flags))
    }

    /// Appends a flag in place of those with its name.
    pub(in crate::cli) fn with(&self, flag: Flag, value: impl Into<OsString>) -> Self {
        let mut flags = self.without(&[flag]);
        flags.0.push(GivenFlag { name: flag.name.to_owned(), value: Some(value.into()) });
        flags
    }

    /// Appends a flag without a value, if it is wanted and missing.
    pub(in crate::cli) fn with_switch(mut self, flag: Flag, is_wanted: bool) -> Self {
        if is_wanted && !self.has(flag) {
            self.0.push(GivenFlag { name: flag.name.to_owned(), value: None });
        }
        self
    }

    pub(in crate::cli) fn chain(&self, later: &Self) -> Self {
        self.iter().chain(later.iter()).cloned().collect()
    }

    /// Returns the words that clap parses into the same flags.
    pub(in crate::cli) fn words(&self) -> Vec<OsString> {
        let (mut words, mut node_args) = (Vec::new(), Vec::new());
        for flag @ GivenFlag { name, value } in self.iter() {
            match value.clone() {
                value if flag.is(NODE_ARGS) => node_args.extend(value),
                value if flag.is(POSITIONAL) => words.extend(value),
                Some(value) if value.as_encoded_bytes().starts_with(b"-") => {
                    words.push([OsStr::new(name), &value].join(OsStr::new("=")));
                }
                value => words.extend([name.into()].into_iter().chain(value)),
            }
        }
        words.extend(node_args.first().map(|_| NODE_ARGS.name.into()));
        words.extend(node_args);
        words
    }
}

impl FromIterator<GivenFlag> for Flags {
    fn from_iter<I: IntoIterator<Item = GivenFlag>>(flags: I) -> Self {
        Self(flags.into_iter().collect())
    }
}

/// The words, quoted for a shell.
impl std::fmt::Display for Flags {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.words().iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" "))
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;
    use crate::workbench::text::flag::{ALL, HELP};

    #[test]
    fn each_flag_has_one_row() {
        let program = Cli::command();
        let commands = ["test", "explore", "grade"].map(|name| program.find_subcommand(name).unwrap());
        let names = commands.into_iter().flat_map(Command::get_arguments).map(name_of);
        for name in names.chain(ALL.iter().map(Flag::to_string)) {
            assert_eq!(ALL.iter().filter(|flag| flag.name == name).count(), 1, "{name}");
        }
    }

    #[test]
    fn each_row_is_a_flag() {
        let has = |command: &Command, flag: &Flag| {
            command.get_arguments().any(|arg| {
                let is_named =
                    name_of(arg) == flag.name && arg.get_long().is_none_or(|long| long == flag.key());
                is_named || arg.get_all_aliases().is_some_and(|aliases| aliases.contains(&flag.key()))
            })
        };
        let program = Cli::command();
        // clap adds `--help` later.
        for flag in ALL.iter().filter(|flag| **flag != HELP) {
            assert!(program.get_subcommands().any(|command| has(command, flag)), "{flag}");
            for (name, _) in flag.help_in {
                assert!(
                    program.find_subcommand(name).is_some_and(|command| has(command, flag)),
                    "{name} {flag}"
                );
            }
        }
    }
}
