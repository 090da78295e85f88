//! The nodes that the options of `test` and `explore` select.

use std::ffi::OsString;
use std::path::Path;
use std::sync::Mutex;
use std::{env, io};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::cli::job::command_line::{after_build, without_project};
use crate::cli::job::own_node::OwnNode;
use crate::cli::print::shell::{quoted, quoted_command};
use crate::cli::print::terminal::invalid;
use crate::workbench::driver::subject::{Driver, Executable, Subject};
use crate::workbench::environment::settings::Settings;
use crate::workbench::report::Report;
use crate::workbench::traced;
use crate::workbench::workload::Workload;
use crate::workbench::world::answer_within;

/// The program of `--bin`, or else this program's own nodes.
#[derive(Clone, Copy)]
pub(in crate::cli) struct Tested<'a> {
    pub(in crate::cli) bin: Option<&'a Path>,
    pub(in crate::cli) own: OwnNode<'a>,
    /// The arguments for the nodes.
    pub(in crate::cli) args: &'a [OsString],
    pub(in crate::cli) workload: &'static dyn Workload,
    pub(in crate::cli) is_virtual: bool,
    pub(in crate::cli) shows_stderr: bool,
}

/// The field `subject` of `results.json`.
#[derive(Deserialize, Serialize)]
pub(in crate::cli) struct SubjectRecord {
    /// See [`Tested::name`].
    pub(in crate::cli) name: String,
    /// See [`Tested::is_built_in`].
    pub(in crate::cli) is_built_in: bool,
    pub(in crate::cli) is_virtual: bool,
}

impl<'a> Tested<'a> {
    pub(in crate::cli) const fn driver(&self) -> Driver {
        Driver::new(self.is_virtual, self.bin.is_some())
    }

    /// Checks that there are such nodes, and that this system can run them.
    pub(in crate::cli) fn check(&self) -> io::Result<()> {
        if self.bin.is_none() {
            self.own.check(self.workload.name())?;
        }
        match self.driver() {
            Driver::Simulated if !self.args.is_empty() => {
                Err(invalid("with --sim, arguments for the nodes need --bin"))
            }
            Driver::Traced => traced::check()
                .map_err(|reason| invalid(format!("--sim cannot run programs in virtual time: {reason}"))),
            Driver::Simulated | Driver::RealTime => Ok(()),
        }
    }

    /// Returns the nodes for tests with these settings. Call [`check`](Self::check) first.
    pub(in crate::cli) fn subject(&self, settings: &Settings) -> io::Result<Subject<'a>> {
        let Self { own, shows_stderr, .. } = *self;
        Ok(match self.driver() {
            Driver::Simulated => Subject::Simulated(Box::new(move |world| {
                world.event_log().shows_stderr = shows_stderr;
                own.simulate(world);
            })),
            Driver::Traced => Subject::Traced(self.executable(settings)?, Mutex::default()),
            Driver::RealTime => Subject::RealTime(self.executable(settings)?),
        })
    }

    /// Returns the program of `--bin`, or this program with the arguments that make it a node.
    fn executable(&self, settings: &Settings) -> io::Result<Executable> {
        let mut args = Vec::new();
        let path = if let Some(path) = self.bin {
            path.to_owned()
        } else {
            args.extend(self.own.arguments(self.workload.name()));
            args.push("--answer-within".into());
            args.push(format!("{}ms", answer_within(self.workload.patience(settings)).as_millis()).into());
            env::current_exe()?
        };
        args.extend_from_slice(self.args);
        Ok(Executable { path, args, shows_stderr: self.shows_stderr })
    }

    /// Names the nodes: the command of the program, or a text such as `messenger's own node for echo`.
    pub(in crate::cli) fn name(&self) -> String {
        match self.bin {
            Some(path) => quoted_command(path, self.args),
            None => self.own.name(self.workload.name()),
        }
    }

    /// Names the nodes, and says how they run.
    pub(in crate::cli) fn describe(&self) -> String {
        let name = self.name();
        match self.driver() {
            Driver::Simulated => name + ", in virtual time",
            Driver::Traced => format!("{name}, {}", traced::NOTE),
            Driver::RealTime if self.is_built_in() => name + " (use --bin to test yours)",
            Driver::RealTime => name,
        }
    }

    /// Whether the nodes are those of `messenger`, and not a user's.
    pub(in crate::cli) const fn is_built_in(&self) -> bool {
        self.bin.is_none() && self.own.only.is_none()
    }

    /// Returns the contents of `results.json` for a test of these nodes.
    pub(in crate::cli) fn results(&self, report: &Report<'_>) -> Value {
        let subject =
            SubjectRecord { name: self.name(), is_built_in: self.is_built_in(), is_virtual: self.is_virtual };
        let mut results = report.json();
        results["subject"] = json!(subject);
        results
    }

    /// Returns the command that runs a plan with these nodes, quoted for a shell.
    pub(in crate::cli) fn command_for(&self, plan: &Path) -> String {
        let mut words = vec![self.own.command(), format!("test --plan {}", quoted(plan.as_os_str()))];
        words.extend(self.is_virtual.then(|| "--sim".to_owned()));
        // A project file would add its `sim` or its program.
        if self.driver() != Driver::Traced {
            words.extend(without_project(Path::new("")).map(str::to_owned));
        }
        words.extend(self.own.choice.option());
        words.extend(self.bin.map(|path| format!("--bin {}", quoted(path.as_os_str()))));
        if !self.args.is_empty() {
            words.push("--".to_owned());
            words.extend(self.args.iter().map(|word| quoted(word)));
        }
        after_build(words.join(" "))
    }
}
