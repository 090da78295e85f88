//! The options for the number, names and arguments of nodes. Maelstrom's SSH options are accepted, but have no effect.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

use clap::{ArgAction, Args};

use super::flags::GivenFlag;
use super::own_node::Choice;
use crate::args::whole_number;
use crate::cli::input::read_text;
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::invalid;
use crate::nodes::own::{OTHERS, OtherNode};
use crate::workbench::environment::fault::PlannedFault;
use crate::workbench::environment::settings::Settings;
use crate::workbench::text::flag::{NODE, NODE_COUNT, NODE_NAME, NODES, NODES_FILE, PLANTED};

/// The value of `--node` for the node that runs without any option.
const DEFAULT_NODE: &str = "default";

const NODES_FILE_MEBIBYTES_MAX: usize = 1;

#[derive(Args, PartialEq)]
pub(in crate::cli) struct NodesArgs {
    /// Number of nodes, named n0, n1 and so on [default: five, n1 to n5]
    #[arg(long, value_name = "COUNT", value_parser = whole_number(1..=Settings::NODES_MAX))]
    pub(in crate::cli) node_count: Option<usize>,
    /// Names of the nodes: n1,n2,n3
    #[arg(long, value_name = "NAMES", value_delimiter = ',', action = ArgAction::Set, num_args = 1)]
    nodes: Vec<String>,
    /// Name of a node; repeatable
    #[arg(short = 'n', value_name = "NAME")]
    names: Vec<String>,
    /// File with the names of the nodes, one per line; at most 1 MiB
    #[arg(long, value_name = "FILE")]
    nodes_file: Option<PathBuf>,
    /// Test one of messenger's own nodes: default, raft for lin-kv, g-counter-over-seq-kv for g-counter
    #[arg(long, value_name = "NAME", value_parser = node)]
    node: Vec<String>,

    #[arg(long = "username", aliases = ["password", "ssh-private-key"], hide = true)]
    _unused: Vec<OsString>,
    #[arg(long = "no-ssh", aliases = ["strict-host-key-checking", "leave-db-running", "logging-json"], hide = true)]
    _unused_flag: bool,
}

/// Parses `--node`: one of messenger's own nodes, or, as in Maelstrom, the name of a node in the test.
fn node(name: &str) -> Result<String, String> {
    if node_number(name).is_some() || is_own_name(name) {
        return Ok(name.to_owned());
    }
    let names = OTHERS.map(|node| node.name).join(", ");
    Err(format!("expected {DEFAULT_NODE}, {names}, or a name such as n1 (-n takes any name)"))
}

/// Returns 3 for `n3`.
fn node_number(name: &str) -> Option<usize> {
    name.strip_prefix('n')?.parse().ok()
}

fn is_own_name(name: &str) -> bool {
    name == DEFAULT_NODE || own_node(name).is_some()
}

fn own_node(name: &str) -> Option<OtherNode> {
    OTHERS.into_iter().find(|node| node.name == name)
}

/// Whether a flag sets the number or the names of the nodes.
pub(super) fn names_nodes(flag: &GivenFlag) -> bool {
    flag.is_any(&[NODE_COUNT, NODES, NODE_NAME, NODES_FILE]) || (flag.is(NODE) && !is_own_node(flag))
}

/// Whether a flag selects one of messenger's own nodes.
pub(super) fn is_own_node(flag: &GivenFlag) -> bool {
    let name = flag.value.as_ref().and_then(|name| name.to_str());
    flag.is(PLANTED) || (flag.is(NODE) && name.is_some_and(is_own_name))
}

impl NodesArgs {
    /// The ids of the options that only set the number or the names of the nodes.
    pub(super) const IDS: [&str; 4] = ["node_count", "nodes", "names", "nodes_file"];

    /// Returns the node of messenger that `--node` or `--planted` selects. Only one option may select the nodes.
    pub(in crate::cli) fn choice(&self, has_bin: bool, is_planted: bool) -> io::Result<Choice> {
        match self.node.iter().rev().find(|name| is_own_name(name)) {
            Some(_) if has_bin || is_planted => Err(invalid(
                "--node selects one of this program's nodes, so it cannot be used with --bin or --planted",
            )),
            Some(name) => Ok(own_node(name).map_or(Choice::Default, Choice::Named)),
            None if is_planted => Ok(Choice::Planted),
            None => Ok(Choice::Default),
        }
    }

    /// Whether an option gives the number of nodes or their names.
    pub(in crate::cli) fn is_given(&self) -> bool {
        let has_names = !self.nodes.is_empty() || !self.names.is_empty() || self.nodes_file.is_some();
        self.node_count.is_some() || has_names || self.node.iter().any(|name| !is_own_name(name))
    }

    /// Returns the flag with its value and the name, if the options name exactly one node.
    pub(super) fn only_name(&self) -> Option<(String, String)> {
        // A pipe can be read only once.
        let has_pipe = self.nodes_file.as_ref().is_some_and(|file| !file.is_file());
        if has_pipe || self.node_count.is_some() {
            return None;
        }
        let [name] = <[String; 1]>::try_from(self.names().ok()?).ok()?;
        let flag = match &self.nodes_file {
            Some(file) => format!("--nodes-file {}", quoted(file.as_os_str())),
            None if self.names.is_empty() => format!("--nodes {}", quoted(name.as_ref())),
            None => format!("-n {}", quoted(name.as_ref())),
        };
        Some((flag, name))
    }

    /// Sets the number of nodes and the number of the first node. Also sets the names, unless they are like `n1`, `n2`, `n3`.
    pub(in crate::cli) fn apply(&self, faults: &[PlannedFault], settings: &mut Settings) -> io::Result<()> {
        let names = self.names()?;
        if let Some(count) = self.node_count {
            settings.nodes = count;
        } else if names.is_empty() {
            // If a fault names n0, the nodes are numbered from 0.
            let has_n0 = faults.iter().any(|fault| fault.node_outside(&(1..usize::MAX)).is_some());
            settings.first_node = usize::from(!has_n0);
        } else {
            settings.nodes = names.len();
            settings.first_node = node_number(&names[0]).unwrap_or(1);

            let default_names = settings.node_numbers().map(|number| format!("n{number}"));
            if !default_names.eq(names.iter().cloned()) {
                settings.first_node = 1;
                settings.node_names = names;
            }
        }
        Ok(())
    }

    fn names(&self) -> io::Result<Vec<String>> {
        let file = match &self.nodes_file {
            Some(path) => read_nodes_file(path)?,
            None => String::new(),
        };

        let from_node_option = self.node.iter().filter(|name| !is_own_name(name));
        let given = self.nodes.iter().chain(&self.names).chain(from_node_option).map(String::as_str);
        let names = file.split(['\n', '\r']).chain(given).map(str::trim).filter(|name| !name.is_empty());
        Ok(names.map(str::to_owned).collect())
    }
}

fn read_nodes_file(path: &Path) -> io::Result<String> {
    let problem = match read_text(path, NODES_FILE_MEBIBYTES_MAX) {
        Ok(text) if !text.trim().is_empty() => return Ok(text),
        Ok(_) => "the file is empty: expected the name of a node on each line".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(invalid(format!("--nodes-file {}: {problem}", path.display())))
}

/// Checks that each `--fault` names only nodes of the test.
pub(in crate::cli) fn check_fault_nodes(settings: &Settings) -> io::Result<()> {
    let numbers = settings.node_numbers();
    for fault in &settings.planned_faults {
        if let Some(node) = fault.node_outside(&numbers) {
            let first = numbers.start;
            let last = numbers.end - 1;
            let text = format!("--fault '{fault}': no node n{node}; this test has n{first} to n{last}");
            return Err(invalid(text));
        }
    }
    Ok(())
}
