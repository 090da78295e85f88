//! `-h`: the common options of each command in groups, on about one screen of 80 columns.

use clap::{Arg, ArgAction, Command};

use crate::cli::print::shell::program_name;

/// A heading, and the long names of its options with their short texts.
type Group = (&'static str, &'static [(&'static str, &'static str)]);

/// The short help of a subcommand that has too many options for one screen.
struct ShortHelp {
    name: &'static str,
    about: &'static str,
    groups: &'static [Group],
    /// The arguments of an example.
    example: &'static str,
}

const BIN: (&str, &str) = ("bin", "Node to test: a file, or a program on PATH");
const NODE_COUNT: (&str, &str) = ("node-count", "Number of nodes");
const NEMESIS: (&str, &str) = ("nemesis", "Random faults: partition, loss, kill, all, ...");
const JSON: (&str, &str) = ("json", "Print the results as JSON");

/// The options of a node, which a program has without a subcommand.
const NODE_GROUPS: &[Group] = &[(
    "Node",
    &[
        ("data", "Folder for the state that survives a restart"),
        ("seed", "Seed of the random number generator"),
        ("log-level", "What to log to stderr"),
        ("trace", "Write all messages to this file"),
    ],
)];

const ALL: [ShortHelp; 7] = [
    ShortHelp {
        name: "test",
        about: "Run a workload, inject faults and check the results",
        groups: &[
            (
                "Tests",
                &[
                    ("task", "Exercises of Gossip Glomers: 3c, 3 or 1,3c"),
                    ("last", "Repeat the last failure, and then its task"),
                    ("workload", "Workload; `help` lists them"),
                    ("seed", "Seed of the test"),
                    ("plan", "Repeat a plan or a report"),
                ],
            ),
            (
                "Nodes, load and faults",
                &[
                    BIN,
                    NODE_COUNT,
                    ("sim", "Run in virtual time: quick and repeatable"),
                    ("time-limit", "Duration without final reads"),
                    ("rate", "Operations per second"),
                    ("latency", "Mean latency between nodes"),
                    NEMESIS,
                    ("fault", "One fault: 'kill n1 at 3s for 5s'"),
                ],
            ),
        ],
        example: "--task 3c --sim --bin ./node.py",
    },
    ShortHelp {
        name: "explore",
        about: "Run many seeds, and reduce the first failure to a small test",
        groups: &[
            ("Nodes", &[BIN, NODE_COUNT]),
            (
                "Load and faults",
                &[
                    ("workload", "Workload; `help` lists them"),
                    ("task", "Exercise of Gossip Glomers, such as 3c"),
                    NEMESIS,
                ],
            ),
            (
                "Search",
                &[
                    ("last", "Make a small test from the last failure"),
                    ("seeds", "Maximum seeds [default: 1000, unless --for]"),
                    ("for", "Stop after this time"),
                    ("keep-going", "Go on after a failure"),
                    ("shrink", "Maximum time of a reduction"),
                    ("jobs", "Tests in parallel [default: all cores]"),
                ],
            ),
        ],
        example: "-w broadcast --bin ./node.py --for 60",
    },
    ShortHelp {
        name: "logs",
        about: "Print the operations, messages, faults and stderr of a test",
        groups: &[
            (
                "Views",
                &[
                    ("moment", "Events around the moment of the damage"),
                    ("op", "Events that lead to an operation, or to `wrong`"),
                    ("at", "State of each node at this time"),
                ],
            ),
            (
                "Filters",
                &[
                    ("node", "Only these nodes, services or clients"),
                    ("from", "Only events from this time on"),
                    ("to", "Only events up to this time"),
                    ("type", "Only these types: stderr, drop, fault, read, ..."),
                    ("hide", "Not these types"),
                    ("grep", "Only events with this text"),
                ],
            ),
        ],
        example: "--node n2 --from 1.5 --to 2",
    },
    ShortHelp {
        name: "bench",
        about: "Measure the throughput, CPU time, memory and latency of a node",
        groups: &[
            ("Nodes", &[BIN, ("against", "Another node to measure in turns")]),
            (
                "Load",
                &[
                    ("workload", "Workload of the requests"),
                    ("time-limit", "Time for each program"),
                    ("flood", "Send as many requests as the node can handle"),
                    ("concurrency", "Keep this number of requests pending"),
                    ("rate", "Send this number of requests per second"),
                ],
            ),
            ("Output", &[("flamegraph", "Profile each node with Linux perf"), JSON]),
        ],
        example: "-w broadcast --bin ./node.py",
    },
    ShortHelp {
        name: "grade",
        about: "Grade programs with a suite of tasks, such as Gossip Glomers",
        groups: &[
            (
                "Programs",
                &[
                    ("bin", "Program; {name} becomes the name of the task"),
                    ("submissions", "Grade each subfolder of this folder"),
                ],
            ),
            (
                "Tasks",
                &[
                    ("task", "Grade only these tasks: 3b, 3 or 1,3b"),
                    ("list", "Print the tasks, without grading"),
                    ("sim", "Run the tests in virtual time"),
                ],
            ),
            ("Output", &[("csv", "Write the points to this file"), JSON]),
        ],
        example: "gossip-glomers --sim --bin './{name}'",
    },
    ShortHelp {
        name: "check",
        about: "Check a recorded history (Maelstrom, Jepsen, elle-cli)",
        groups: &[
            (
                "Checker",
                &[("workload", "Workload of the history"), ("initial-value", "First value of each register")],
            ),
            ("Output", &[("report", "Write a page with a timeline into this folder"), JSON]),
        ],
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
        with_groups(command, help.groups).about(help.about).after_help(footer)
    });

    // `messenger` lists the options of a node only for its subcommand `node`.
    let is_node = program.get_arguments().any(|arg| !arg.is_hide_set());
    let program = if is_node {
        with_groups(program, NODE_GROUPS)
    } else {
        program.help_template("{about}\n\n{usage-heading} {usage}\n\nCommands:\n{subcommands}{after-help}")
    };
    let name = program_name();
    program.after_help(format!("More: {name} --help, {name} COMMAND -h"))
}

/// Hides the options that are not in a group, and the arguments for the nodes.
fn with_groups(command: Command, groups: &[Group]) -> Command {
    let help = Arg::new("help").short('h').long("help").action(ArgAction::Help);
    let mut command = command.disable_help_flag(true).arg(help).mut_args(|arg| {
        let is_hidden = arg.is_hide_set() || arg.is_last_set() || !arg.is_positional();
        arg.hide(is_hidden).hide_possible_values(true)
    });

    let options =
        groups.iter().flat_map(|&(heading, options)| options.iter().map(move |option| (heading, option)));
    for (order, (heading, &(long, text))) in options.enumerate() {
        let arg = command.get_arguments().find(|arg| arg.get_long() == Some(long));
        let id = arg.expect("the command has the option").get_id().clone();
        command =
            command.mut_arg(id, |arg| arg.hide(false).help(text).help_heading(heading).display_order(order));
    }
    command
}
