//! The environment of nodes in virtual time, which makes their runs repeatable.

use std::os::unix::fs::symlink;
use std::path::{self, Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use super::program::Program;
use crate::workbench::environment::settings::Settings;
use crate::workbench::relay::hosts::address_of;
use crate::workbench::starter;

/// A note for a test whose program takes random numbers from the processor.
pub(super) const HARDWARE_RANDOM_NOTE: &str = "note: a program of a node contains RDRAND or RDSEED, whose numbers \
     do not come from the seed: if it uses std::random_device, do not strip it; if it uses these instructions itself, \
     replace them with getrandom or /dev/urandom";

/// Creates the commands of nodes.
///
/// The nodes reach their data folders through a link whose path has a fixed length. The length of a path changes what
/// a program allocates, and so the times of its garbage collections.
pub(super) struct Environment {
    /// The program, with the link as its folder for data.
    program: Program,
    /// `None` if `/tmp` is not writable.
    link: Option<PathBuf>,
    /// The value of `MESSENGER_ADDRESSES`. Only isolated nodes have it: a further variable changes what a program
    /// allocates, and so could change the journal of a released plan.
    addresses: Option<String>,
}

impl Environment {
    /// `link` is a path from [`new_link`] that no running test has.
    pub(super) fn new(program: &Program, link: PathBuf, settings: &Settings) -> Self {
        let link = create_link(&link, &program.data).is_ok().then_some(link);
        let data = link.as_ref().unwrap_or(&program.data).clone();
        let entries =
            settings.node_numbers().map(|node| format!("{}={}", settings.node_name(node), address_of(node)));
        let addresses = settings.search.separation.has_hosts().then(|| entries.collect::<Vec<_>>().join(","));
        Self { program: Program { data, ..program.clone() }, link, addresses }
    }

    pub(super) const fn has_link(&self) -> bool {
        self.link.is_some()
    }

    /// Creates the data folder of a node, and the command that starts the node.
    pub(super) fn command(&self, node: usize) -> io::Result<Command> {
        let mut command = self.program.command(node)?;
        if let Some(addresses) = &self.addresses {
            command
                .env("MESSENGER_ADDRESS", address_of(node).to_string())
                .env("MESSENGER_ADDRESSES", addresses);
        }

        // Java nodes have the same process ids in all tests, and would share a file of performance data. In a short
        // test, the second compiler takes more time than it saves.
        append_to_variable(&mut command, "JAVA_TOOL_OPTIONS", " -XX:-UsePerfData -XX:TieredStopAtLevel=1");
        // Without these flags, Erlang's schedulers wait in busy loops, and poll stdin beside its thread for polling.
        append_to_variable(&mut command, "ERL_ZFLAGS", " +sbwt none +sbwtdcpu none +sbwtdio none +IOs false");
        // The diagnostics of .NET wait on FIFOs in `/tmp` that are named by process id.
        set_default(&mut command, "DOTNET_EnableDiagnostics", "0");
        Ok(command)
    }
}

impl Drop for Environment {
    fn drop(&mut self) {
        if let Some(link) = &self.link {
            let _ = fs::remove_file(link);
        }
    }
}

/// Returns a random path for a link. It is not in `TMPDIR`, whose length differs between shells.
pub(super) fn new_link() -> PathBuf {
    format!("/tmp/messenger-data-{:016x}", fastrand::u64(..)).into()
}

/// Creates a folder and a link to it.
fn create_link(link: &Path, folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    symlink(path::absolute(folder)?, link)
}

fn append_to_variable(command: &mut Command, name: &str, suffix: &str) {
    let mut value = starter::variable(name).unwrap_or_default();
    value.push(suffix);
    command.env(name, value);
}

fn set_default(command: &mut Command, name: &str, value: &str) {
    if starter::variable(name).is_none() {
        command.env(name, value);
    }
}
