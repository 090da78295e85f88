//! `messenger help`: prints the help of the program, a subcommand or a workload.

use std::fmt::Write as _;
use std::io;
use std::process::ExitCode;

use clap::builder::PossibleValuesParser;
use clap::{Args, Command};

use super::options::with_workloads;
use super::terminal::{invalid, print};
use crate::workbench::workload::Workload;
use crate::workbench::workload::manual::manual;

#[derive(Args, Default)]
pub(super) struct HelpArgs {
    /// A subcommand, or a workload to list its requests, responses and errors
    #[arg(value_name = "SUBCOMMAND|WORKLOAD")]
    topic: Option<String>,
}

/// Sets the workloads of all subcommands, and the topics that `help` accepts. Errors and shell completions list these names.
pub(super) fn with_topics(command: Command, all: &[&'static dyn Workload]) -> Command {
    let command = with_workloads(command, all);

    let subcommands = command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set());
    let mut topics: Vec<String> = subcommands.map(|subcommand| subcommand.get_name().to_owned()).collect();
    topics.extend(all.iter().map(|workload| workload.name().to_owned()));

    command.mut_subcommand("help", |help| {
        help.mut_arg("topic", |arg| {
            arg.value_parser(PossibleValuesParser::new(topics)).hide_possible_values(true)
        })
    })
}

pub(super) fn run(
    args: &HelpArgs,
    mut program: Command,
    all: &[&'static dyn Workload],
) -> io::Result<ExitCode> {
    program.build();
    let text = match &args.topic {
        None => overview(&mut program, all),
        Some(topic) => topic_help(topic, &mut program, all)?,
    };
    print(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// Returns the help of the program, and a list of its workloads.
fn overview(program: &mut Command, all: &[&'static dyn Workload]) -> String {
    let mut text =
        format!("{}\nWorkloads (`help WORKLOAD` lists its messages):\n", program.render_long_help());
    for workload in all {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "  {:<15} {}", workload.name(), workload.about());
    }
    text
}

fn topic_help(topic: &str, program: &mut Command, all: &[&'static dyn Workload]) -> io::Result<String> {
    if let Some(subcommand) = program.find_subcommand_mut(topic) {
        return Ok(subcommand.render_long_help().to_string());
    }
    match all.iter().find(|workload| workload.name() == topic) {
        Some(workload) => Ok(manual(*workload)),
        None => Err(invalid(format!("no help for {topic}"))),
    }
}
