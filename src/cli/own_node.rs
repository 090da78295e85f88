//! The nodes in this program. Without `--bin`, the subcommands test these nodes.

use std::ffi::OsString;
use std::io;
use std::path::Path;

use super::shell::{called, program_name, quoted, quoted_command};
use super::terminal::invalid;
use crate::nodes::own::{self, OtherNode};
use crate::workbench::traced;
use crate::workbench::workload::Workload;
use crate::workbench::world::World;

/// The nodes of `messenger`, or the only node of a [`NodeProgram`](super::NodeProgram).
#[derive(Clone, Copy)]
pub struct OwnNode<'a> {
    pub workloads: &'a [&'static dyn Workload],
    /// Runs a test of a `NodeProgram`'s only node in virtual time. `None` in `messenger`, which has several nodes.
    pub only: Option<&'a (dyn Fn(&mut World) + Sync)>,
    /// The node of `--node`. If it is `None`, `messenger` runs the node with the workload's name.
    pub other: Option<OtherNode>,
}

impl OwnNode<'_> {
    /// Returns the command that starts this program, quoted for a shell.
    pub fn command(&self) -> String {
        if self.only.is_some() { quoted(&called()) } else { "messenger".to_owned() }
    }

    /// Describes the tested nodes for the user: the command of `program`, or this program's own nodes.
    pub fn describe(
        &self,
        program: Option<&Path>,
        args: &[OsString],
        workload: &str,
        is_planted: bool,
        is_virtual: bool,
    ) -> String {
        let name = match (program, self.other) {
            (Some(program), _) => {
                let command = quoted_command(program, args);
                return if is_virtual { format!("{command}, {}", traced::NOTE) } else { command };
            }
            (None, _) if is_planted => format!("a node for {workload} with a planted bug"),
            (None, _) if self.only.is_some() => program_name(),
            (None, Some(other)) => format!("messenger's node {} for {workload}", other.name),
            (None, None) => format!("messenger's own node for {workload}"),
        };
        let note = match self.only {
            _ if is_virtual => ", in virtual time",
            Some(_) => "",
            None => " (use --bin to test yours)",
        };
        name + note
    }

    /// Checks that there is a node for a workload, with a planted bug if `is_planted`.
    pub fn check(&self, workload: &str, is_planted: bool) -> io::Result<()> {
        if let Some(OtherNode { name, workload: of, .. }) = self.other {
            return match self.only {
                Some(_) => Err(invalid(format!("--node {name}: this program has only one node"))),
                None if of != workload => {
                    Err(invalid(format!("--node {name} is a node for {of}, not for {workload}")))
                }
                None => Ok(()),
            };
        }
        if self.only.map_or_else(|| own::has_node(workload, is_planted), |_| !is_planted) {
            return Ok(());
        }
        let kind = if is_planted { "node with a planted bug" } else { "node" };
        Err(invalid(format!("this program has no {kind} for {workload}: set yours with --bin")))
    }

    /// Runs a test of the node in virtual time. Panics if [`check`](Self::check) returns an error for the workload.
    pub fn simulate(&self, world: &mut World, is_planted: bool) {
        let is_there = match (self.only, self.other) {
            (Some(simulate), _) => {
                simulate(world);
                true
            }
            (None, Some(other)) => own::simulate_named(world, other.name),
            (None, None) if is_planted => own::simulate_planted(world),
            (None, None) => own::simulate(world),
        };
        assert!(is_there, "there is no such node");
    }

    /// Returns the arguments that make this program run the node for a workload.
    pub fn arguments(&self, workload: &str) -> Vec<OsString> {
        let arguments = match self.other {
            _ if self.only.is_some() => return Vec::new(),
            Some(other) => other.arguments,
            None => &[if workload == "echo" { "messenger" } else { workload }],
        };
        ["node"].iter().chain(arguments).map(OsString::from).collect()
    }
}
