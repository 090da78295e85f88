//! Which keys the project file has, and which of them apply to a command line.

use std::ffi::OsString;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};

use crate::cli::job::nodes::own_node;
use crate::cli::job::options::options_in_plan;

/// The keys that select the program. Only `bin` is a flag.
const PROGRAM: [&str; 3] = ["bin", "args", "build"];

/// The flags that decide what one command does, so they have no default.
pub(super) const WITHOUT_KEY: [&str; 9] =
    ["plan", "last", "node", "planted", "submissions", "list", "no-sim", "no-project", "help"];

/// What `grade` uses apart from the program. The other settings belong to its tasks.
const OF_GRADE: [&str; 10] = [
    "sim",
    "json",
    "verbose",
    "csv",
    "csv-excel",
    "junit",
    "junit-stable-names",
    "open",
    "store",
    "store-limit",
];

/// The flags that set the nodes of a test, by their ids.
const NODES: [&str; 4] = ["node_count", "nodes", "names", "nodes_file"];

/// Returns all keys.
pub(super) fn all(program: &Command) -> Vec<&str> {
    let commands =
        program.get_subcommands().filter(|command| matches!(command.get_name(), "test" | "explore"));
    let flags = commands.flat_map(Command::get_arguments).filter(|arg| !arg.is_hide_set());
    let flags = flags.filter_map(Arg::get_long).filter(|long| !WITHOUT_KEY.contains(long));
    flags.chain(PROGRAM).chain(OF_GRADE).collect()
}

/// Whether a subcommand uses a key, if it has such a flag.
pub(super) fn is_used_by(subcommand: &str, key: &str) -> bool {
    match subcommand {
        "test" | "explore" => true,
        "grade" => PROGRAM.contains(&key) || OF_GRADE.contains(&key),
        "bench" => PROGRAM.contains(&key) || key == "store",
        "logs" | "serve" | "clean" => key == "store",
        _ => false,
    }
}

/// What the user has typed.
pub(super) struct Given<'a> {
    pub(super) command: &'a Command,
    matches: ArgMatches,
    has_separator: bool,
    /// Whether the file's key `task` applies.
    has_task_key: bool,
}

impl<'a> Given<'a> {
    /// Parses the words from the subcommand on. Returns `None` if they ask for the help.
    pub(super) fn parse(command: &'a Command, words: &[OsString]) -> Option<Self> {
        // A flag can require another one, which only the file has.
        let matches = command.clone().ignore_errors(true).try_get_matches_from(words).ok()?;
        Some(Self {
            command,
            matches,
            has_separator: words.iter().any(|word| word == "--"),
            has_task_key: false,
        })
    }

    /// Lets the key `task` override the other keys as its flag does, unless the command line overrides that key.
    pub(super) fn add_task_key(&mut self) {
        self.has_task_key = self.leaves("task");
    }

    /// Whether the subcommand can use a key of the file.
    pub(super) fn needs_file(&self) -> bool {
        !self.has("no_project") && (self.flag("bin").is_some() || !self.has("store"))
    }

    fn has(&self, id: &str) -> bool {
        self.matches.ids().any(|known| known == id)
            && self.matches.value_source(id) == Some(ValueSource::CommandLine)
    }

    pub(super) fn flag(&self, key: &str) -> Option<&'a Arg> {
        self.command.get_arguments().find(|arg| arg.get_long() == Some(key))
    }

    /// Whether the subcommand uses a key, and the command line does not override it.
    pub(super) fn leaves(&self, key: &str) -> bool {
        is_used_by(self.command.get_name(), key)
            && match key {
                "bin" | "build" => !self.selects_program(),
                "args" => !self.selects_program() && !self.has_separator && !self.has("positional"),
                _ => self.flag(key).is_some_and(|flag| !self.conflicts_with(flag) && !self.overrides(flag)),
            }
    }

    /// Whether a typed flag conflicts with `--real-time`, for which `sim = false` stands in a search.
    pub(super) fn excludes_real_time(&self) -> bool {
        self.flag("real-time").is_some_and(|flag| self.conflicts_with(flag))
    }

    pub(super) fn selects_program(&self) -> bool {
        self.has("bin") || self.has("submissions") || self.selects_own_node()
    }

    fn selects_own_node(&self) -> bool {
        self.has("planted") || self.values("node").any(|name| own_node(name).is_some())
    }

    fn values(&self, id: &str) -> impl Iterator<Item = &str> {
        self.matches.try_get_raw(id).ok().flatten().into_iter().flatten().filter_map(|value| value.to_str())
    }

    fn conflicts_with(&self, flag: &Arg) -> bool {
        let excludes = |a, b| self.command.get_arg_conflicts_with(a).contains(&b);
        let mut given = self.command.get_arguments().filter(|arg| self.has(arg.get_id().as_str()));
        given.any(|arg| arg == flag || excludes(arg, flag) || excludes(flag, arg))
    }

    /// Whether a default would change what the command line means, although the parser accepts both.
    fn overrides(&self, flag: &Arg) -> bool {
        let has_typed_test = ["task", "plan", "last"].into_iter().any(|id| self.has(id));
        let has_test = has_typed_test || self.has_task_key;
        let has_nodes = NODES.into_iter().any(|id| self.has(id))
            || self.values("node").any(|name| own_node(name).is_none());
        match flag.get_id().as_str() {
            "sim" => self.values("rate").any(|rate| rate == "max"),
            // The failures of messenger's own nodes do not belong to the project.
            "regressions" | "real_time" | "new_starts" | "isolate" => self.selects_own_node(),
            "task" => has_typed_test,
            "seed" | "first_seed" | "test_count" => has_test,
            id if NODES.contains(&id) => has_test || has_nodes,
            _ => has_test && options_in_plan().contains(flag.get_id()),
        }
    }
}
