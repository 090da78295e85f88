//! Explains why a program cannot be started.

use std::env;
use std::fs::File;
use std::io::{self, ErrorKind, Read as _};
use std::path::Path;

use rustix::io::Errno;

/// Maximum bytes of the first line of a script, as in Linux.
const FIRST_LINE_MAX: u64 = 256;

const WINDOWS_LINE_ENDS: &str =
    "the script has Windows line ends (CRLF), so its first line names no interpreter: save it with LF";

/// Refuses a script whose first line makes `env` fail. The start itself succeeds, so the node would be blamed for its exit.
pub(crate) fn check_script(path: &Path) -> io::Result<()> {
    let line = first_line(path);
    let Some(words) = line.strip_prefix("#!") else { return Ok(()) };
    let words: Vec<_> = words.split([' ', '\t']).filter(|word| !word.is_empty()).collect();
    let [launcher, interpreter] = words[..] else { return Ok(()) };
    if !launcher.ends_with("/env") || interpreter.starts_with('-') || interpreter.contains(['/', '=']) {
        return Ok(());
    }

    let reason = if interpreter.ends_with('\r') {
        WINDOWS_LINE_ENDS.to_owned()
    } else if is_missing(interpreter) {
        format!("its first line names {interpreter}, which is not on PATH")
    } else {
        return Ok(());
    };
    Err(io::Error::new(ErrorKind::NotFound, format!("{}: cannot be started: {reason}", path.display())))
}

/// Whether no folder of `PATH` has this program. A relative folder depends on where the node runs, so it may have it.
fn is_missing(program: &str) -> bool {
    let has_program = |folder: &Path| folder.is_relative() || folder.join(program).exists();
    env::var_os("PATH").is_some_and(|paths| !env::split_paths(&paths).any(|folder| has_program(&folder)))
}

/// Adds the program and a likely reason to the error of a start.
pub(crate) fn explain(path: &Path, error: &io::Error) -> io::Error {
    let hint = hint(path, error).map(|hint| format!("; {hint}")).unwrap_or_default();
    io::Error::new(error.kind(), format!("{}: cannot be started: {error}{hint}", path.display()))
}

fn hint(path: &Path, error: &io::Error) -> Option<String> {
    if path.is_dir() {
        return Some("it is a folder: name the program in it".to_owned());
    }
    if !path.exists() {
        let (first, rest) = path.to_str()?.trim().split_once(' ')?;
        return Some(format!("arguments of the node go after --: --bin {first} -- {}", rest.trim_start()));
    }
    if error.kind() == ErrorKind::NotFound && path.components().count() == 1 {
        return Some(format!("a file of this folder is called ./{}", path.display()));
    }

    let line = first_line(path);
    let is_script = line.starts_with("#!");
    if is_script && line.ends_with('\r') {
        return Some(WINDOWS_LINE_ENDS.to_owned());
    }
    if line.starts_with("\u{feff}#!") || line.starts_with("\u{fffd}\u{fffd}#\0!") {
        return Some(
            "the script begins with a byte order mark: save it as UTF-8 without one, and with LF".to_owned(),
        );
    }
    if !is_script && let Some(hint) = source_hint(path) {
        return Some(hint);
    }

    match error.kind() {
        ErrorKind::NotFound => Some("the interpreter in its first line does not exist".to_owned()),
        ErrorKind::PermissionDenied => {
            Some(format!("to make the file executable, run chmod +x {}", path.display()))
        }
        _ => (Errno::from_io_error(error) == Some(Errno::NOEXEC)).then(|| {
            "the first line of a script names its interpreter, such as #!/usr/bin/env python3".to_owned()
        }),
    }
}

/// Says how to run a source file that has no `#!` line.
fn source_hint(path: &Path) -> Option<String> {
    let build = |how: &str| format!("it is a source file: build it{how}, and pass the program to --bin");
    let interpret = |interpreter: &str, options: &str| {
        format!(
            "it has no #! line, so name its interpreter: --bin {interpreter} -- {options}{}",
            path.display()
        )
    };
    Some(match path.extension()?.to_str()? {
        "go" => build(" with `go build`"),
        "rs" => build(" with `cargo build`"),
        "c" | "cc" | "cpp" | "cs" | "hs" | "kt" | "ml" | "scala" | "swift" | "ts" | "zig" => build(""),
        "py" => interpret("python3", ""),
        "js" | "cjs" | "mjs" => interpret("node", ""),
        "rb" => interpret("ruby", ""),
        "exs" => interpret("elixir", ""),
        "java" => interpret("java", ""),
        "jar" => interpret("java", "-jar "),
        _ => return None,
    })
}

/// Returns the first line of a regular file without its newline, or an empty text. A bare name means a program on `PATH`.
fn first_line(path: &Path) -> String {
    let mut start = Vec::new();
    if path.components().count() > 1 && path.is_file() {
        // The start of the program reports any error.
        let _ = File::open(path).and_then(|file| file.take(FIRST_LINE_MAX).read_to_end(&mut start));
    }
    String::from_utf8_lossy(&start).split('\n').next().unwrap_or_default().to_owned()
}
