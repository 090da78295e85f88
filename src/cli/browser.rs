//! `--open`: shows one page of a command in the browser.

use std::ffi::OsString;
use std::os::unix::process::CommandExt as _;
use std::path::{self, Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::{env, io};

use clap::Args;

use super::interrupt::check_signal;
use crate::cli::print::terminal::print_note;
use crate::workbench::checker::Verdict;

#[derive(Args)]
pub(super) struct Browser {
    /// Show the report of the last failure, or else the last report, with $BROWSER or the system's browser
    #[arg(long)]
    open: bool,
    /// The last page with the worst verdict.
    #[arg(skip)]
    page: Mutex<Option<(Verdict, PathBuf)>>,
}

impl Browser {
    /// Selects a page, unless an earlier one has a worse verdict.
    pub(super) fn offer(&self, verdict: Verdict, page: &Path) {
        let mut selected = self.page.lock().expect("no thread panicked");
        if selected.as_ref().is_none_or(|(worst, _)| verdict >= *worst) {
            *selected = Some((verdict, page.to_owned()));
        }
    }

    /// With `--open`, shows the selected page, except after a signal. An error is only a note.
    pub(super) fn open(&self) {
        if !self.open || check_signal().is_err() {
            return;
        }
        match &*self.page.lock().expect("no thread panicked") {
            Some((_, page)) => start(page)
                .unwrap_or_else(|error| print_note(&format_args!("cannot open {}: {error}", page.display()))),
            None => print_note(&"--open has no effect: this command wrote no report"),
        }
    }
}

/// Starts the browser without waiting. It has its own process group, so that a Ctrl-C for this command does not end it.
fn start(page: &Path) -> io::Result<()> {
    let words =
        command_line().ok_or_else(|| io::Error::other("there is no display, and BROWSER is not set"))?;
    let mut command = Command::new(&words[0]);
    command.args(&words[1..]).arg(path::absolute(page)?).process_group(0);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.spawn().map(drop).map_err(|error| {
        io::Error::other(format!("{}: {error}; set BROWSER to the command of a browser", words[0].display()))
    })
}

/// Returns the program that opens a page, and its first arguments.
fn command_line() -> Option<Vec<OsString>> {
    let variable = |name| env::var_os(name).filter(|value| !value.is_empty());
    let Some(browser) = variable("BROWSER") else {
        if cfg!(target_os = "macos") {
            return Some(vec!["open".into()]);
        }
        // Without a display, `xdg-open` fails after this command has ended.
        return variable("DISPLAY").or_else(|| variable("WAYLAND_DISPLAY")).map(|_| vec!["xdg-open".into()]);
    };

    // The path of a program can have spaces.
    let words = browser.to_str().filter(|text| !Path::new(text).is_file()).and_then(shlex::split);
    Some(match words {
        Some(words) if !words.is_empty() => words.into_iter().map(OsString::from).collect(),
        _ => vec![browser],
    })
}
