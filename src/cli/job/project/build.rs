//! The key `build`, and the results of earlier commands that its failure must not leave behind.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};
use std::{fmt, fs, io, thread};

use rustix::process::{
    Pid, Signal, getpgid, getpgrp, kill_process, kill_process_group, test_kill_process,
    test_kill_process_group,
};

use crate::cli::interrupt::{catch_signals, check_signal, end_by_signal};
use crate::cli::job::flags::Flags;
use crate::cli::print::junit;
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::print_progress;
use crate::workbench::interrupt;
use crate::workbench::text::flag::{CSV, JUNIT, SUMMARY};
use crate::workbench::text::format::with_path;

const SHELL: &str = "/bin/sh";

/// Time in which a build can remove its unfinished files after a signal. Then it is killed.
const GRACE: Duration = Duration::from_secs(2);

/// Time between two checks whether the build has ended.
const INTERVAL: Duration = Duration::from_millis(2);

/// Time after which a line says that the build runs. `go build` prints nothing itself.
const QUIET_MAX: Duration = Duration::from_secs(1);

/// The commands that build the program of a project.
pub(in crate::cli) struct Build {
    text: String,
    /// `-c`, or `-ec` for several lines.
    option: &'static str,
    script: String,
    /// The folder of the project, unless it is the current one.
    pub(in crate::cli::job) folder: Option<PathBuf>,
}

impl Build {
    /// Creates a build that stops at its first failed line.
    pub(super) fn new(text: &str, folder: &Path) -> Self {
        let folder = (folder != Path::new("")).then(|| folder.to_owned());
        let text = text.replace("\r\n", "\n").trim().to_owned();
        if !text.contains('\n') {
            return Self { script: text.clone(), text, option: "-c", folder };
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
        Self { text, option: "-ec", script: script + &command, folder }
    }

    /// Runs the build. If it fails, replaces the results in the files of `flags`.
    pub(super) fn run(&self, flags: &Flags) -> io::Result<()> {
        let problem = match self.wait() {
            _ if check_signal().is_err() => "was interrupted".to_owned(),
            Ok(status) if status.success() => return Ok(()),
            Ok(status) => format!("ended with {status}"),
            Err(error) => format!("could not start: {error}"),
        };
        let error = io::Error::other(format!("the build failed, so no test ran: `{}` {problem}", self.text));

        for path in [SUMMARY, CSV]
            .into_iter()
            .filter_map(|name| flags.value(name))
            .map(Path::new)
            .filter(|path| path.is_file())
        {
            fs::write(path, "").map_err(with_path(path))?;
        }
        if let Some(path) = flags.value(JUNIT) {
            junit::write(Path::new(path), "build", &[junit::error("build", &error)])?;
        }
        end_by_signal(Some(&error));
        Err(error)
    }

    fn wait(&self) -> io::Result<ExitStatus> {
        catch_signals()?;
        let mut shell = Command::new(SHELL);
        shell.args([self.option, &self.script]).stdin(Stdio::null()).stdout(io::stderr());
        if let Some(folder) = &self.folder {
            shell.current_dir(folder);
        }
        // A signal can reach all commands of a group. But only this process's group can use its terminal, as `ssh` does.
        if File::open("/dev/tty").is_err() {
            shell.process_group(0);
        }
        let mut shell = shell.spawn()?;
        let mut quiet_since = Some(Instant::now());

        loop {
            if let Some(signal) = interrupt::signal() {
                end(&mut shell, Signal::from_named_raw(signal).unwrap_or(Signal::TERM));
                return shell.wait();
            }
            if let Some(status) = shell.try_wait()? {
                return Ok(status);
            }
            if quiet_since.take_if(|since| since.elapsed() >= QUIET_MAX).is_some() {
                print_progress(&format_args!("building with `{}`", self.text.replace('\n', "; ")));
            }
            thread::sleep(INTERVAL);
        }
    }
}

/// Sends a signal to a shell and to its commands. Kills what is left after [`GRACE`].
fn end(shell: &mut Child, signal: Signal) {
    let (id, started) = (Pid::from_child(shell), Instant::now());
    let mut processes = with_descendants(id);
    let send = |processes: &[Pid], signal| {
        let _ = kill_process_group(id, signal);
        for &process in processes {
            // Ctrl-C has reached the group of this process. A second signal would stop a command's clean-up.
            let has_signal =
                |group| group == id || (signal == Signal::INT && group == getpgrp() && process != id);
            if !getpgid(Some(process)).is_ok_and(has_signal) {
                let _ = kill_process(process, signal);
            }
        }
    };

    send(&processes, signal);
    while started.elapsed() < GRACE {
        let _ = shell.try_wait();
        processes.retain(|&process| test_kill_process(process).is_ok());
        if processes.is_empty() && test_kill_process_group(id).is_err() {
            return;
        }
        thread::sleep(INTERVAL);
    }
    send(&processes.into_iter().flat_map(with_descendants).collect::<Vec<_>>(), Signal::KILL);
}

/// Returns a process and, on Linux, its descendants. Each parent is before its children.
fn with_descendants(process: Pid) -> Vec<Pid> {
    let threads =
        fs::read_dir(format!("/proc/{}/task", process.as_raw_pid())).into_iter().flatten().flatten();
    let lists: String =
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok()).collect();
    let children = lists.split_whitespace().filter_map(|id| Pid::from_raw(id.parse().ok()?));
    [process].into_iter().chain(children.flat_map(with_descendants)).collect()
}

/// The build as one command for a shell.
impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { script, option, .. } = self;
        let quote = |text: &str| quoted(OsStr::new(text));
        // These commands would act on the user's shell.
        let is_plain = |word: &str| !["cd", "exec", "exit", "."].contains(&word);
        if script.contains('\n') {
            let lines = script.lines().map(quote).collect::<Vec<_>>().join(" ");
            write!(f, r#"sh {option} "$(printf '%s\n' {lines})""#)
        } else if script.split(' ').next().is_some_and(is_plain)
            && script.split(' ').all(|word| quote(word) == word)
        {
            f.write_str(script)
        } else {
            write!(f, "sh {option} {}", quote(script))
        }
    }
}

/// Whether lines end outside a quote, a here-document and a compound command.
fn is_complete(lines: &str) -> bool {
    let mut parser = Command::new(SHELL);
    parser.args(["-nc", &format!("{{\n{lines}}}")]).stderr(Stdio::null());
    lines.ends_with('\n') && parser.status().is_ok_and(|status| status.success())
}
