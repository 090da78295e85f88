//! `test --help`: all options under headings, the usual ones first.

use clap::Command;

/// The long names of the options under each heading. The first group has clap's heading, with `--help`.
const GROUPS: [(Option<&str>, &[&str]); 8] = [
    (None, &["task", "last", "workload", "bin", "sim", "no-sim"]),
    (Some("Nodes"), &["node-count", "nodes", "nodes-file", "node", "planted", "init-timeout", "no-project"]),
    (Some("Load"), &["time-limit", "rate", "concurrency"]),
    (
        Some("Network and faults"),
        &[
            "nemesis",
            "nemesis-interval",
            "fault",
            "latency",
            "latency-dist",
            "ordered-links",
            "hosts",
            "isolate",
        ],
    ),
    (
        Some("Workloads"),
        &[
            "availability",
            "consistency-models",
            "topology",
            "key-count",
            "max-txn-length",
            "max-writes-per-key",
            "zipf-writes",
            "no-cas",
        ],
    ),
    (Some("Repeating"), &["seed", "test-count", "plan"]),
    (
        Some("Output"),
        &["verbose", "log-stderr", "log-net-send", "log-net-recv", "open", "store", "store-limit"],
    ),
    (Some("Scripts and CI"), &["strict", "json", "junit", "junit-stable-names"]),
];

pub(in crate::cli) fn with_headings(mut test: Command) -> Command {
    let options = GROUPS.iter().flat_map(|&(heading, names)| names.iter().map(move |name| (heading, *name)));
    for (order, (heading, long)) in options.enumerate() {
        let arg = test.get_arguments().find(|arg| arg.get_long() == Some(long));
        let id = arg.expect("`test` has the option").get_id().clone();
        // This also moves the option to the end, which gives the headings their order.
        test = test.mut_arg(id, |arg| arg.help_heading(heading).display_order(order));
    }
    test
}

#[cfg(test)]
mod tests {
    use clap::Args as _;

    use super::*;
    use crate::cli::job::test_args::TestArgs;

    #[test]
    fn each_visible_option_is_in_a_group() {
        let test = TestArgs::augment_args(Command::new("test"));
        for long in test.get_arguments().filter(|arg| !arg.is_hide_set()).filter_map(clap::Arg::get_long) {
            assert!(GROUPS.iter().any(|(_, names)| names.contains(&long)), "{long}");
        }
    }
}
