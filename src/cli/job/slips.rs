//! Notes about options of `test` and `explore` that are valid, but probably not what the user means.

use std::ffi::OsString;

use crate::cli::job::nodes::NodesArgs;
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::print_note;

const SSH_OPTIONS: [&str; 7] = [
    "--username",
    "--password",
    "--ssh-private-key",
    "--no-ssh",
    "--strict-host-key-checking",
    "--leave-db-running",
    "--logging-json",
];

/// Prints the notes for the command line of this process.
pub(in crate::cli) fn note_slips(nodes: &NodesArgs) {
    let unused: Vec<_> = SSH_OPTIONS.into_iter().filter(|option| !values_of(option).is_empty()).collect();
    if !unused.is_empty() {
        let unused = unused.join(", ");
        print_note(&format_args!(
            "these options have no effect, because the nodes are local processes: {unused}"
        ));
    }

    if let Some(number) = nodes.number_as_name() {
        print_note(&format_args!(
            "--nodes {number} is one node with the name {number}: for a number of nodes, use --node-count {number}"
        ));
    }

    if let Some((last, earlier)) = values_of("--plan").split_last() {
        for ignored in earlier.iter().filter(|plan| *plan != last) {
            let [ignored, last] = [ignored, last].map(|plan| quoted(plan));
            print_note(&format_args!("--plan {ignored} is ignored: only the last plan runs, {last}"));
        }
    }
}

/// Returns the word after each use of an option, or the text after its `=`. clap keeps only the last one.
fn values_of(option: &str) -> Vec<OsString> {
    let words: Vec<_> = std::env::args_os().take_while(|word| word != "--").collect();
    let value = |(index, word): (usize, &OsString)| match word.to_string_lossy().strip_prefix(option)? {
        "" => Some(words.get(index + 1).cloned().unwrap_or_default()),
        rest => rest.strip_prefix('=').map(OsString::from),
    };
    words.iter().enumerate().filter_map(value).collect()
}
