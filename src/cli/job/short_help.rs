//! `-h`: the common options of each command in groups, on about one screen of 80 columns.

use clap::{Arg, ArgAction, Command};

use crate::cli::print::shell::program_name;
use crate::workbench::text::flag::{
    AGAINST, AT, BIN, CONCURRENCY, CSV, DATA, FAULT, FLAMEGRAPH, FLOOD, FOR, FROM, Flag, GREP, HIDE,
    INITIAL_VALUE, JOBS, JSON, KEEP_GOING, LAST, LATENCY, LIST, LOG_LEVEL, MAX_SLOWDOWN, MOMENT, NEMESIS,
    NODE, NODE_COUNT, OP, PLAN, RATE, REPORT, SEED, SEEDS, SHRINK, SIM, SUBMISSIONS, TASK, TIME_LIMIT, TO,
    TRACE, TYPE, WORKLOAD,
};

/// A heading, and its options.
type Group = (&'static str, &'static [Flag]);

/// The short help of a subcommand that has too many options for one screen.
struct ShortHelp {
    name: &'static str,
    about: &'static str,
    groups: &'static [Group],
    /// The arguments of an example.
    example: &'static str,
}

/// The options of a node, which a program has without a subcommand.
const NODE_GROUPS: &[Group] = &[("Node", &[DATA, SEED, LOG_LEVEL, TRACE])];

const ALL: [ShortHelp; 7] = [
    ShortHelp {
        name: "test",
        about: "Run a workload, inject faults and check the results",
        groups: &[
            ("Tests", &[TASK, LAST, WORKLOAD, SEED, PLAN]),
            ("Nodes, load and faults", &[BIN, NODE_COUNT, SIM, TIME_LIMIT, RATE, LATENCY, NEMESIS, FAULT]),
        ],
        example: "--task 3c --sim --bin ./node.py",
    },
    ShortHelp {
        name: "explore",
        about: "Run many seeds, and reduce the first failure to a small test",
        groups: &[
            ("Nodes", &[BIN, NODE_COUNT]),
            ("Load and faults", &[WORKLOAD, TASK, NEMESIS]),
            ("Search", &[LAST, SEEDS, FOR, KEEP_GOING, SHRINK, JOBS]),
        ],
        example: "-w broadcast --bin ./node.py --for 60",
    },
    ShortHelp {
        name: "logs",
        about: "Print the operations, messages, faults and stderr of a test",
        groups: &[("Views", &[MOMENT, OP, AT]), ("Filters", &[NODE, FROM, TO, TYPE, HIDE, GREP])],
        example: "--node n2 --from 1.5 --to 2",
    },
    ShortHelp {
        name: "bench",
        about: "Measure the throughput, CPU time, memory and latency of nodes",
        groups: &[
            ("Nodes", &[BIN, NODE_COUNT, AGAINST, MAX_SLOWDOWN]),
            ("Load", &[WORKLOAD, TIME_LIMIT, FLOOD, CONCURRENCY, RATE]),
            ("Output", &[FLAMEGRAPH, JSON]),
        ],
        example: "-w broadcast --bin ./node.py",
    },
    ShortHelp {
        name: "grade",
        about: "Grade programs with a suite of tasks, such as Gossip Glomers",
        groups: &[("Programs", &[BIN, SUBMISSIONS]), ("Tasks", &[TASK, LIST, SIM]), ("Output", &[CSV, JSON])],
        example: "gossip-glomers --sim --bin './{name}'",
    },
    ShortHelp {
        name: "check",
        about: "Check a recorded history (Maelstrom, Jepsen, elle-cli)",
        groups: &[("Checker", &[WORKLOAD, INITIAL_VALUE]), ("Output", &[REPORT, JSON])],
        example: "-w lin-kv history.edn",
    },
    ShortHelp {
        name: "node",
        about: "Run one of messenger's own nodes on stdin and stdout",
        groups: NODE_GROUPS,
        example: "broadcast",
    },
];

/// Changes only the help of a program. The result accepts the same arguments.
pub(in crate::cli) fn shorten(program: Command) -> Command {
    let program = program.mut_subcommands(|command| {
        let Some(help) = ALL.iter().find(|help| help.name == command.get_name()) else { return command };
        let call = format!("{} {}", program_name(), help.name);
        let footer = format!("Example: {call} {}\nAll options: {call} --help", help.example);
        with_groups(command, help.name, help.groups).about(help.about).after_help(footer)
    });

    // `messenger` lists the options of a node only for its subcommand `node`.
    let is_node = program.get_arguments().any(|arg| !arg.is_hide_set());
    let program = if is_node {
        with_groups(program, "node", NODE_GROUPS)
    } else {
        program.help_template("{about}\n\n{usage-heading} {usage}\n\nCommands:\n{subcommands}{after-help}")
    };
    let name = program_name();
    program.after_help(format!("More: {name} --help, {name} COMMAND -h"))
}

/// Hides the options that are not in a group, and the arguments for the nodes.
fn with_groups(command: Command, subcommand: &str, groups: &[Group]) -> Command {
    let help = Arg::new("help").short('h').long("help").action(ArgAction::Help);
    let mut command = command.disable_help_flag(true).arg(help).mut_args(|arg| {
        let is_hidden = arg.is_hide_set() || arg.is_last_set() || !arg.is_positional();
        arg.hide(is_hidden).hide_possible_values(true)
    });

    let options =
        groups.iter().flat_map(|&(heading, options)| options.iter().map(move |option| (heading, option)));
    for (order, (heading, flag)) in options.enumerate() {
        let arg = command.get_arguments().find(|arg| arg.get_long() == Some(flag.key()));
        let text = flag.short_help(subcommand).expect("the row has a short help");
        let id = arg.expect("the command has the option").get_id().clone();
        command =
            command.mut_arg(id, |arg| arg.hide(false).help(text).help_heading(heading).display_order(order));
    }
    command
}
