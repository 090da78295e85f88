//! Prints the lines of a search.

use std::io::{self, Write as _};

use crate::cli::job::search_args::ExploreArgs;
use crate::cli::print::screen::Screen;
use crate::cli::print::summary::{REPEAT, REPORT};
use crate::cli::print::terminal::{ignore_broken_pipe, print_styled};
use crate::cli::print::text::Text;

/// Returns `None` if the output has its full form.
pub(super) fn screen(args: &ExploreArgs) -> Option<Screen> {
    Screen::of_stdout(args.job.logging.verbose || args.json)
}

pub(super) fn print_line(args: &ExploreArgs, line: &str) -> io::Result<()> {
    print_lines(args, &[line])
}

/// Prints lines as [`print_text`] does. On a terminal, wraps each that is not a command or a path.
pub(super) fn print_lines(args: &ExploreArgs, lines: &[impl AsRef<str>]) -> io::Result<()> {
    let lines = lines.iter().map(AsRef::as_ref);
    let Some(mut screen) = screen(args) else { return print_text(args, &lines.collect()) };
    for line in lines {
        match line.strip_prefix("    ") {
            Some(rest) if rest.starts_with(REPEAT) || rest.starts_with(REPORT) => {
                screen.verbatim("", &line[2..]);
            }
            _ => screen.line(line),
        }
    }
    print_text(args, &screen.finish())
}

/// Prints to stdout, or with `--json` to stderr.
pub(super) fn print_text(args: &ExploreArgs, text: &Text) -> io::Result<()> {
    if args.json {
        ignore_broken_pipe(anstream::stderr().write_all(text.as_bytes()))
    } else {
        print_styled(text)
    }
}
