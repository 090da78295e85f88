//! The program of a test's nodes, and how it is started.

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::running::Running;
use super::start_error;
use crate::assertions::WORKBENCH;

/// How nodes are started.
#[derive(Clone, Debug)]
pub struct Program {
    /// The program.
    pub path: PathBuf,
    /// The program's arguments. `{data}` in an argument becomes the node's data folder.
    pub args: Vec<OsString>,
    /// Folder for the data folders of the nodes: `n0`, `n1` and so on. A node finds its data folder in
    /// `MESSENGER_DATA`, and keeps it after a restart. Empty data folders are removed at the end.
    pub data: PathBuf,
    /// Folder for the stderr of each node: `n0.log`, `n1.log` and so on.
    pub logs: PathBuf,
    /// Whether stderr is also shown.
    pub shows_stderr: bool,
}

impl Program {
    /// Creates the data folder of a node. The path is absolute, because the node may change its working directory.
    pub(super) fn data_folder(&self, node: usize) -> io::Result<PathBuf> {
        let data = self.data.join(format!("n{node}"));
        std::fs::create_dir_all(&data).map_err(|error| {
            io::Error::new(error.kind(), format!("data folder {}: {error}", data.display()))
        })?;
        std::path::absolute(&data)
    }

    /// Creates the data folder of a node, and the command that starts the node.
    pub(crate) fn command(&self, node: usize) -> io::Result<Command> {
        start_error::check_script(&self.path)?;
        let data = self.data_folder(node)?;
        let mut command = Command::new(&self.path);
        command.args(self.args.iter().map(|arg| with_data_folder(arg, &data)));
        command.env("MESSENGER_DATA", &data).env(WORKBENCH, "1");
        Ok(command)
    }

    /// Starts a node in real time.
    pub(super) fn spawn(&self, node: usize) -> io::Result<Running> {
        self.spawn_command(self.command(node)?, WORKBENCH)
    }

    /// Starts a [command](Self::command) of this program, with pipes for stdin, stdout and stderr. `variable` is as in
    /// [`Running::spawn`].
    pub(crate) fn spawn_command(&self, mut command: Command, variable: &str) -> io::Result<Running> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Running::spawn(&mut command, variable).map_err(|error| start_error::explain(&self.path, &error))
    }
}

/// Replaces `{data}` in an argument.
fn with_data_folder(arg: &OsStr, data: &Path) -> OsString {
    const PLACEHOLDER: &[u8] = b"{data}";

    let mut rest = arg.as_bytes();
    let mut replaced = Vec::new();
    while let Some(at) = memchr::memmem::find(rest, PLACEHOLDER) {
        replaced.extend_from_slice(&rest[..at]);
        replaced.extend_from_slice(data.as_os_str().as_bytes());
        rest = &rest[at + PLACEHOLDER.len()..];
    }
    replaced.extend_from_slice(rest);
    OsString::from_vec(replaced)
}
