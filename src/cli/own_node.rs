//! The nodes in this program. Without `--bin`, the subcommands test these nodes.

use std::ffi::OsString;
use std::io;
use std::path::Path;

use super::shell::{program_name, program_path, quoted, quoted_command};
use super::terminal::invalid;
use crate::nodes::own::{self, OtherNode};
use crate::workbench::environment::settings::Settings;
use crate::workbench::traced;
use crate::workbench::workload::Workload;
use crate::workbench::world::World;

/// The nodes of `messenger`, or the only node of a [`NodeProgram`](super::NodeProgram).
#[derive(Clone, Copy)]
pub(super) struct OwnNode<'a> {
    pub(super) workloads: &'a [&'static dyn Workload],
    /// Runs a test of a `NodeProgram`'s only node in virtual time. `None` in `messenger`, which has several nodes.
    pub(super) only: Option<&'a (dyn Fn(&mut World) + Sync)>,
    /// The node of `--node` or of [`for_test`](Self::for_test). If it is `None`, `messenger` runs the node with the workload's name.
    pub(super) other: Option<OtherNode>,
}

impl OwnNode<'_> {
    /// Selects a node that satisfies the consistency models of a test, unless `--node` has selected a node.
    pub(super) fn for_test(self, workload: &str, settings: &Settings) -> Self {
        if self.only.is_some() || self.other.is_some() {
            return self;
        }
        Self { other: own::stronger_node(workload, &settings.transactions.models), ..self }
    }

    /// Returns the command that starts this program, quoted for a shell.
    pub(super) fn command(&self) -> String {
        if self.only.is_some() { quoted(&program_path()) } else { "messenger".to_owned() }
    }

    /// Describes the tested nodes for the user: the command of `program`, or this program's own nodes.
    pub(super) fn describe(
        &self,
        program: Option<&Path>,
        args: &[OsString],
        workload: &str,
        is_planted: bool,
        is_virtual: bool,
    ) -> String {
        if let Some(program) = program {
            let command = quoted_command(program, args);
            return if is_virtual { format!("{command}, {}", traced::NOTE) } else { command };
        }

        let name = if is_planted {
            format!("a node for {workload} with a planted bug")
        } else if self.only.is_some() {
            program_name()
        } else if let Some(other) = self.other {
            format!("messenger's node {} for {workload}", other.name)
        } else {
            format!("messenger's own node for {workload}")
        };

        if is_virtual {
            name + ", in virtual time"
        } else if self.only.is_none() {
            name + " (use --bin to test yours)"
        } else {
            name
        }
    }

    /// Checks that there is a node for a workload, with a planted bug if `is_planted`.
    pub(super) fn check(&self, workload: &str, is_planted: bool) -> io::Result<()> {
        if let Some(OtherNode { name, workload: supported, .. }) = self.other {
            if self.only.is_some() {
                return Err(invalid(format!("--node {name}: this program has only one node")));
            }
            if supported != workload {
                return Err(invalid(format!("--node {name} is a node for {supported}, not for {workload}")));
            }
            return Ok(());
        }

        let has_node = if self.only.is_some() { !is_planted } else { own::has_node(workload, is_planted) };
        if !has_node {
            let kind = if is_planted { "node with a planted bug" } else { "node" };
            return Err(invalid(format!("this program has no {kind} for {workload}: set yours with --bin")));
        }
        Ok(())
    }

    /// Runs a test of the node in virtual time. Panics if [`check`](Self::check) returns an error for the workload.
    pub(super) fn simulate(&self, world: &mut World, is_planted: bool) {
        world.event_log().captures_log = true;
        if let Some(simulate) = self.only {
            return simulate(world);
        }

        let has_node = match self.other {
            Some(other) => own::simulate_named(world, other.name),
            None if is_planted => own::simulate_planted(world),
            None => own::simulate(world),
        };
        assert!(has_node, "there is no such node");
    }

    /// Returns the arguments that make this program run the node for a workload.
    pub(super) fn arguments(&self, workload: &str) -> Vec<OsString> {
        if self.only.is_some() {
            return Vec::new();
        }

        let arguments = match self.other {
            Some(other) => other.arguments,
            None if workload == "echo" => &["messenger"],
            None => &[workload],
        };
        ["node"].iter().chain(arguments).map(OsString::from).collect()
    }
}
