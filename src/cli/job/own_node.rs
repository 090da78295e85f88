//! The nodes in this program. Without `--bin`, the subcommands test these nodes.

use std::ffi::OsString;
use std::io;

use crate::cli::print::shell::{program_name, program_path, quoted};
use crate::cli::print::terminal::invalid;
use crate::nodes::own::{self, OtherNode};
use crate::telemetry::capture::Capture;
use crate::workbench::environment::settings::Settings;
use crate::workbench::workload::Workload;
use crate::workbench::world::World;

/// The nodes of `messenger`, or the only node of a [`NodeProgram`](crate::cli::NodeProgram).
#[derive(Clone, Copy)]
pub(in crate::cli) struct OwnNode<'a> {
    pub(in crate::cli) workloads: &'a [&'static dyn Workload],
    /// Runs a test of a `NodeProgram`'s only node in virtual time. `None` in `messenger`, which has several nodes.
    pub(in crate::cli) only: Option<&'a (dyn Fn(&mut World) + Sync)>,
    /// Whether that node states [`Config::answer_within`](crate::Config::answer_within), so that a test must not set it.
    pub(in crate::cli) states_answer_within: bool,
    pub(in crate::cli) choice: Choice,
}

/// Which of messenger's nodes runs a workload.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::cli) enum Choice {
    /// The node with the workload's name.
    Default,
    /// A node that replaces the default, which does not satisfy the consistency models of the test.
    Stronger(OtherNode),
    /// The node of `--node`.
    Named(OtherNode),
    /// The node of `--planted`.
    Planted,
}

impl OwnNode<'_> {
    /// Whether a command tests the nodes of `messenger`, and not a user's.
    pub(in crate::cli) const fn is_built_in(&self, has_bin: bool) -> bool {
        !has_bin && self.only.is_none()
    }

    /// Whether an option has selected the node.
    pub(super) const fn is_chosen(&self) -> bool {
        matches!(self.choice, Choice::Named(_) | Choice::Planted)
    }

    /// Selects a node that satisfies the consistency models of a test, unless an option has selected a node.
    pub(in crate::cli) fn for_test(self, workload: &str, settings: &Settings) -> Self {
        if self.only.is_some() || self.choice != Choice::Default {
            return self;
        }
        let stronger = own::stronger_node(workload, &settings.transactions.models);
        Self { choice: stronger.map_or(Choice::Default, Choice::Stronger), ..self }
    }

    /// Returns the command that starts this program, quoted for a shell.
    pub(in crate::cli) fn command(&self) -> String {
        if self.only.is_some() { quoted(&program_path()) } else { "messenger".to_owned() }
    }

    /// Names the node for the user.
    pub(in crate::cli) fn name(&self, workload: &str) -> String {
        match self.choice {
            Choice::Planted => format!("a node for {workload} with a planted bug"),
            _ if self.only.is_some() => program_name(),
            Choice::Stronger(node) | Choice::Named(node) => {
                format!("messenger's node {} for {workload}", node.name)
            }
            Choice::Default => format!("messenger's own node for {workload}"),
        }
    }

    /// Checks that this program has the chosen node for a workload.
    pub(in crate::cli) fn check(&self, workload: &str) -> io::Result<()> {
        let lacks = |kind: &str| format!("this program has no {kind} for {workload}: set yours with --bin");
        Err(invalid(match self.choice {
            Choice::Named(OtherNode { name, .. }) if self.only.is_some() => {
                format!("--node {name}: this program has only one node")
            }
            Choice::Named(OtherNode { name, workload: supported, .. }) if supported != workload => {
                format!("--node {name} is a node for {supported}, not for {workload}")
            }
            Choice::Planted if self.only.is_some() || !own::has_node(workload, true) => {
                lacks("node with a planted bug")
            }
            Choice::Default if self.only.is_none() && !own::has_node(workload, false) => lacks("node"),
            _ => return Ok(()),
        }))
    }

    /// Runs a test of the node in virtual time. Panics if [`check`](Self::check) returns an error for the workload.
    pub(in crate::cli) fn simulate(&self, world: &mut World) {
        world.event_log().capture = Capture::Log;
        if let Some(simulate) = self.only {
            return simulate(world);
        }

        let has_node = match self.choice {
            Choice::Default => own::simulate(world),
            Choice::Stronger(node) | Choice::Named(node) => own::simulate_named(world, node.name),
            Choice::Planted => own::simulate_planted(world),
        };
        assert!(has_node, "there is no such node");
    }

    /// Returns the arguments that make this program run the node for a workload.
    pub(in crate::cli) fn arguments(&self, workload: &str) -> Vec<OsString> {
        if self.only.is_some() {
            return Vec::new();
        }

        let arguments = match self.choice {
            Choice::Stronger(node) | Choice::Named(node) => node.arguments,
            // A planted node has no process, because `--planted` needs `--sim`.
            Choice::Default | Choice::Planted => &[workload],
        };
        ["node"].iter().chain(arguments).map(OsString::from).collect()
    }
}
