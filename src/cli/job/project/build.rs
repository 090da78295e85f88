//! The key `build`, and the results of earlier commands that its failure must not leave behind.

use std::ffi::OsStr;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};
use std::{fmt, fs, io, thread};

use rustix::process::{Pid, Signal, kill_process_group};

use crate::cli::interrupt::{catch_signals, check_signal, end_by_signal};
use crate::cli::job::flags::Flags;
use crate::cli::print::junit;
use crate::cli::print::shell::quoted;
use crate::workbench::interrupt;
use crate::workbench::text::format::with_path;

const SHELL: &str = "/bin/sh";

/// Time in which a build can remove its unfinished files after a signal. Then it is killed.
const GRACE: Duration = Duration::from_secs(2);

/// Time between two checks whether the build has ended.
const INTERVAL: Duration = Duration::from_millis(2);

/// The commands that build the program of a project.
pub(in crate::cli) struct Build {
    text: String,
    /// `-c`, or `-ec` for several lines.
    option: &'static str,
    script: String,
}

impl Build {
    /// Creates a build that stops at its first failed line.
    pub(super) fn new(text: &str) -> Self {
        let text = text.replace("\r\n", "\n").trim().to_owned();
        if !text.contains('\n') {
            return Self { script: text.clone(), text, option: "-c" };
        }

        // `sh -e` goes on after `a && b` if `a` fails.
        let (mut script, mut command) = (String::new(), String::new());
        for line in text.split_inclusive('\n') {
            command += line;
            if command.contains("&&") && is_complete(&command) {
                script = format!("{script}{command}(exit $?)\n");
                command.clear();
            }
        }
        Self { text, option: "-ec", script: script + &command }
    }

    /// Runs the build. If it fails, replaces the results in the files of `flags`.
    pub(super) fn run(&self, flags: &Flags) -> io::Result<()> {
        forget_success(flags)?;
        let problem = match self.wait() {
            _ if check_signal().is_err() => "was interrupted".to_owned(),
            Ok(status) if status.success() => return Ok(()),
            Ok(status) => format!("ended with {status}"),
            Err(error) => format!("could not start: {error}"),
        };
        let error = io::Error::other(format!("the build failed, so no test ran: `{}` {problem}", self.text));

        for path in ["--summary", "--csv"].into_iter().filter_map(|name| earlier_file(flags, name)) {
            fs::write(path, "").map_err(with_path(path))?;
        }
        if let Some(path) = flags.value("--junit") {
            junit::write(Path::new(path), "build", &[junit::error("build", &error)])?;
        }
        end_by_signal(Some(&error));
        Err(error)
    }

    /// Runs the shell in a process group of its own, so that a signal can reach all its commands.
    fn wait(&self) -> io::Result<ExitStatus> {
        catch_signals()?;
        let mut shell = Command::new(SHELL);
        shell.args([self.option, &self.script]).stdin(Stdio::null()).stdout(io::stderr()).process_group(0);
        let mut shell = shell.spawn()?;
        let group = Pid::from_child(&shell);

        let mut interrupted = None;
        loop {
            if let Some(signal) = interrupt::signal().filter(|_| interrupted.is_none()) {
                let _ = kill_process_group(group, Signal::from_named_raw(signal).unwrap_or(Signal::TERM));
                interrupted = Some(Instant::now());
            }
            let status = shell.try_wait()?;
            if interrupted.is_some_and(|at| status.is_some() || at.elapsed() > GRACE) {
                let _ = kill_process_group(group, Signal::KILL);
            }
            if let Some(status) = status {
                return Ok(status);
            }
            thread::sleep(INTERVAL);
        }
    }
}

/// The build as one command for a shell.
impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_simple = self.script.split(' ').all(|word| quoted(OsStr::new(word)) == word);
        if is_simple {
            f.write_str(&self.script)
        } else {
            write!(f, "sh {} {}", self.option, quoted(OsStr::new(&self.script)))
        }
    }
}

/// Whether lines end outside a quote, a here-document and a compound command.
fn is_complete(lines: &str) -> bool {
    let mut parser = Command::new(SHELL);
    parser.args(["-nc", &format!("{{\n{lines}}}")]).stderr(Stdio::null());
    lines.ends_with('\n') && parser.status().is_ok_and(|status| status.success())
}

/// Replaces an earlier file of `--junit` with an error, which stays if this command ends before its results.
pub(in crate::cli) fn forget_success(flags: &Flags) -> io::Result<()> {
    let Some(path) = earlier_file(flags, "--junit") else { return Ok(()) };
    junit::write(
        path,
        "messenger",
        &[junit::error("messenger", &"the command is still running, or ended without results")],
    )
}

/// Returns the value of a flag if it is a regular file. `/dev/stdout` can lead to one, but has no earlier results.
fn earlier_file<'a>(flags: &'a Flags, name: &str) -> Option<&'a Path> {
    flags
        .value(name)
        .map(Path::new)
        .filter(|path| path.is_file() && !path.starts_with("/dev") && !path.starts_with("/proc"))
}
