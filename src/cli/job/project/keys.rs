//! Which keys the project file has, and which of them apply to a command line.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Arg, Command};

use crate::cli::job::flags::{Flags, name_of};
use crate::cli::job::nodes::{NodesArgs, is_own_node, names_nodes};
use crate::cli::job::options::options_in_plan;
use crate::workbench::text::flag::{
    BIN, FIRST_SEED, Flag, HOSTS, ISOLATE, JOBS, LAST, NEW_STARTS, NO_PROJECT, PLAN, POSITIONAL, RATE,
    REAL_TIME, REGRESSIONS, RULES, Role, SEED, SIM, STORE, STRICT, SUBMISSIONS, TASK, TEST_COUNT, WORKLOAD,
};

/// The keys that select the program. Only `bin` is a flag.
const PROGRAM: [&str; 4] = ["bin", "args", "build", "programs"];

/// Returns all keys.
pub(in crate::cli::job) fn all(program: &Command) -> Vec<&str> {
    let commands =
        program.get_subcommands().filter(|command| matches!(command.get_name(), "test" | "explore"));
    let flags = commands.flat_map(Command::get_arguments).filter(|arg| !arg.is_hide_set());
    let without_key = Role::NoKey.keys();
    let flags = flags.filter_map(Arg::get_long).filter(|long| !without_key.contains(long));
    flags.chain(PROGRAM).chain(["bench-bin", "bench-build"]).chain(Role::KeyOfGrade.keys()).collect()
}

/// Whether a subcommand uses a key, if it has such a flag.
pub(super) fn is_used_by(subcommand: &str, key: &str) -> bool {
    match subcommand {
        "explore" => true,
        // A number that suits a search would slow down a task in real time.
        "test" => key != JOBS.key(),
        "grade" => PROGRAM.contains(&key) || Role::KeyOfGrade.keys().contains(&key),
        "bench" => PROGRAM.contains(&key) || key == STORE.key(),
        "logs" | "serve" | "clean" => key == STORE.key(),
        "merge" => key == STRICT.key(),
        _ => false,
    }
}

/// Whether flags name the program to test.
pub(super) fn selects_program(flags: &Flags) -> bool {
    flags.has(BIN) || flags.has(SUBMISSIONS) || flags.iter().any(is_own_node)
}

/// What the user has typed.
pub(super) struct Given<'a> {
    pub(super) command: &'a Command,
    pub(super) flags: Flags,
    has_separator: bool,
    /// Whether the file's key `task` applies.
    has_task_key: bool,
}

impl<'a> Given<'a> {
    /// Parses the words from the subcommand on. Returns `None` if they have a mistake, or ask for the help.
    pub(super) fn parse(command: &'a Command, words: &[OsString]) -> Option<Self> {
        // A flag can require another one, which only the file has.
        let error = command.clone().try_get_matches_from(words).err();
        if error.is_some_and(|error| error.kind() != ErrorKind::MissingRequiredArgument) {
            return None;
        }
        let matches = command.clone().ignore_errors(true).try_get_matches_from(words).ok()?;
        let has_separator = words.iter().any(|word| word == "--");
        Some(Self { command, flags: Flags::of(command, &matches), has_separator, has_task_key: false })
    }

    /// Lets the key `task` override the other keys as its flag does, unless the command line overrides that key.
    pub(super) fn add_task_key(&mut self) {
        self.has_task_key = self.leaves(TASK.key());
    }

    /// Whether the subcommand can use a key of the file.
    pub(super) fn needs_file(&self) -> bool {
        !self.flags.has(NO_PROJECT)
            && (self.flag(BIN.key()).is_some() || self.leaves(STORE.key()) || self.leaves(STRICT.key()))
    }

    pub(super) fn flag(&self, key: &str) -> Option<&'a Arg> {
        self.command.get_arguments().find(|arg| arg.get_long() == Some(key))
    }

    /// Whether the subcommand uses a key, and the command line does not override it.
    pub(super) fn leaves(&self, key: &str) -> bool {
        let name = self.command.get_name();
        // The positional argument of `grade` is its suite.
        let has_node_args = self.has_separator || (self.flags.has(POSITIONAL) && name != "grade");
        is_used_by(name, key)
            && match key {
                "bin" | "build" | "programs" => !selects_program(&self.flags),
                "args" => !selects_program(&self.flags) && !has_node_args,
                _ => self.flag(key).is_some_and(|flag| !self.conflicts_with(flag) && !self.overrides(flag)),
            }
    }

    /// Whether the command repeats a test, and leaves it to the file to name the workload program of that test.
    pub(super) fn needs_workload_program(&self) -> bool {
        !self.flags.only(&[PLAN, LAST]).is_empty() && self.flags.only(&[WORKLOAD, TASK]).is_empty()
    }

    /// Whether a typed flag conflicts with `--real-time`, for which `sim = false` stands in a search.
    pub(super) fn excludes_real_time(&self) -> bool {
        self.flag(REAL_TIME.key()).is_some_and(|flag| self.conflicts_with(flag))
    }

    fn conflicts_with(&self, flag: &Arg) -> bool {
        let excludes = |a, b| self.command.get_arg_conflicts_with(a).contains(&b);
        let mut given = self.command.get_arguments().filter(|arg| self.flags.has_name(&name_of(arg)));
        given.any(|arg| arg == flag || excludes(arg, flag) || excludes(flag, arg))
    }

    /// Whether a default would change what the command line means, although the parser accepts both.
    fn overrides(&self, flag: &Arg) -> bool {
        let flags = &self.flags;
        let has_typed_test = [TASK, RULES, PLAN, LAST].into_iter().any(|name| flags.has(name));
        let has_test = has_typed_test || self.has_task_key;
        match Flag::named(&name_of(flag)) {
            Some(SIM) => flags.value(RATE).is_some_and(|rate| rate == "max"),
            // The failures of messenger's own nodes do not belong to the project.
            Some(REGRESSIONS | REAL_TIME | NEW_STARTS | HOSTS | ISOLATE) => flags.iter().any(is_own_node),
            Some(TASK) => has_typed_test,
            Some(WORKLOAD | SEED | FIRST_SEED | TEST_COUNT) => has_test,
            _ if NodesArgs::IDS.contains(&flag.get_id().as_str()) => {
                has_test || flags.iter().any(names_nodes)
            }
            _ => has_test && options_in_plan().contains(flag.get_id()),
        }
    }
}
