//! The default benchmark of an echo node, without a command line and without a report.

use std::path::Path;
use std::time::Duration;
use std::{fs, io, process};

use super::settings::{Candidate, NoObserver, Settings};
use super::{rounds, text};
use crate::workbench::driver::program::Program;
use crate::workbench::workload::{Field, Rpc, Shape};

/// The workload `echo` also describes this request, but it needs the checkers.
static ECHO: Rpc = Rpc::new("echo", "echo_ok", "").returns(&[Field::new("echo", Shape::Any, "", "")]);

const TIMEOUT: Duration = Duration::from_secs(5);
const COLUMNS: usize = 80;

/// Measures an echo node as `messenger bench` does, and returns the text of its figures.
///
/// # Errors
/// If the node cannot be started, or a response is wrong or missing.
pub fn measure_echo(name: &str, node: &Path, time_limit: Duration) -> io::Result<String> {
    let settings = Settings::of_echo(&ECHO, time_limit, TIMEOUT);
    let folder = node.with_file_name(format!("bench-{}", process::id()));
    let program = Program {
        path: node.to_owned(),
        args: Vec::new(),
        data: folder.join("data"),
        logs: folder.clone(),
        shows_stderr: false,
    };

    let candidate = Candidate {
        name: name.to_owned(),
        program,
        flamegraph: None,
        has_disk: false,
        is_debug_build: false,
    };
    let outcome = rounds::run(&[candidate], &settings, &NoObserver, |_| false);
    // The text of a failure has the last lines of the log.
    let _ = fs::remove_dir_all(folder);

    let outcome = outcome?;
    let text = text::report(&format!("echo of {} bytes", settings.echo_size), outcome.as_deref(), COLUMNS);
    let text = text.trim_end().to_owned();
    if outcome.is_ok() { Ok(text) } else { Err(io::Error::other(text)) }
}
