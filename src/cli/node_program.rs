//! A program that runs a node and can test it.

use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand};

use super::help;
use super::interrupt::survive_file_size_limit;
use super::workbench::WorkbenchCommand;
use crate::args::NodeFlags;
use crate::cli::job::command_line::CommandLine;
use crate::cli::job::own_node::{Choice, OwnNode};
use crate::cli::print::shell::program_name;
use crate::cli::print::terminal::{exit_code, log_usage_hint, node_exit_code};
use crate::node::{Config, Handler, Node};
use crate::reactor;
use crate::workbench::driver::simulation::run_handlers;
use crate::workbench::workload::{self, Workload};
use crate::workbench::world::World;

/// A program that runs a node on stdin and stdout, and has subcommands that test the node. Without workloads of your own, use
/// [`main`](crate::main).
///
/// ```no_run
/// # use messenger::nodes::broadcast::Broadcast as MyNode;
/// # use messenger::workbench::workload::echo::Echo as MyWorkload;
/// fn main() -> std::process::ExitCode {
///     // `my-node test -w my-workload` tests the node.
///     messenger::cli::NodeProgram::new(MyNode::default).workload(&MyWorkload).run()
/// }
/// ```
pub struct NodeProgram<F> {
    new: F,
    workloads: Vec<&'static dyn Workload>,
}

impl<H: Handler, F: Fn() -> H + Sync> NodeProgram<F> {
    /// Creates a program. `new` returns the handler of a node, and is called at each start of a node.
    pub fn new(new: F) -> Self {
        Self { new, workloads: workload::ALL.to_vec() }
    }

    /// Adds a workload for `-w`. It replaces a workload with the same name.
    #[must_use]
    pub fn workload(mut self, workload: &'static dyn Workload) -> Self {
        self.workloads.retain(|other| other.name() != workload.name());
        self.workloads.push(workload);
        self
    }

    /// Runs the node, or the subcommand on the command line.
    pub fn run(self) -> ExitCode {
        survive_file_size_limit();

        let command = help::with_topics(adapt_to_program(Cli::command()), &self.workloads);
        let simulate = |world: &mut World| run_handlers(world, &self.new);
        let own = OwnNode {
            workloads: &self.workloads,
            only: Some(&simulate),
            states_answer_within: H::config().answer_within != Config::default().answer_within,
            choice: Choice::Default,
        };
        let (cli, line): (Cli, _) = match CommandLine::read(&command, own) {
            Ok(parsed) => parsed,
            Err(code) => return code,
        };

        match cli.command {
            None => node_exit_code(self.serve(&cli.node)),
            Some(Command::Workbench(command)) => exit_code(command.run(&line)),
            Some(Command::Help(args)) => exit_code(help::run(&args, command, &self.workloads)),
        }
    }

    fn serve(&self, args: &NodeFlags) -> std::io::Result<()> {
        reactor::log_to_stderr(args.common.log_level);
        log_usage_hint();

        let mut node = Node::new((self.new)(), args.config());
        reactor::run(&mut node, &args.options())
    }
}

/// Adapts the command line to the name of this program and to its single node.
fn adapt_to_program(command: clap::Command) -> clap::Command {
    command
        .mut_subcommand("test", adapt_test)
        .mut_subcommand("explore", adapt_test)
        .mut_subcommand("bench", rename_examples)
        .bin_name(program_name())
}

/// Hides the options that select one of messenger's nodes, and renames the examples.
fn adapt_test(command: clap::Command) -> clap::Command {
    rename_examples(command).mut_arg("planted", |arg| arg.hide(true)).mut_arg("node", |arg| arg.hide(true))
}

fn rename_examples(command: clap::Command) -> clap::Command {
    let text = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    command.after_help(text.replace("messenger ", &format!("{} ", program_name())))
}

/// A node for Maelstrom, with subcommands that test it.
///
/// Without a subcommand, this program runs the node: it reads messages from stdin and writes messages to stdout, one JSON
/// object per line. It logs to stderr.
#[derive(Parser)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    node: NodeFlags,
}

#[derive(Subcommand)]
#[allow(clippy::large_enum_variant, reason = "a process has only one value of this type")]
enum Command {
    #[command(flatten)]
    Workbench(WorkbenchCommand),
    /// Explain a subcommand, a workload, or a word from the output
    Help(help::HelpArgs),
}
