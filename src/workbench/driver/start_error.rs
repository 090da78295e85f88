//! Explains why a program cannot be started.

use std::fs::File;
use std::io::{self, ErrorKind, Read as _};
use std::path::Path;

use rustix::io::Errno;

use crate::workbench::search_path;

/// Maximum bytes of the first line of a script, as in Linux.
const FIRST_LINE_MAX: u64 = 256;

const BLANKS: [char; 2] = [' ', '\t'];

const WINDOWS_LINE_ENDS: &str =
    "the script has Windows line ends (CRLF), so its first line names no interpreter: save it with LF";

/// Refuses a script whose first line makes `env` fail. The start itself succeeds, so the node would be blamed for its exit.
pub(crate) fn check_script(path: &Path) -> io::Result<()> {
    let line = first_line(path);
    let Some(reason) = env_argument(&line).and_then(env_error) else { return Ok(()) };
    Err(io::Error::new(ErrorKind::NotFound, format!("{}: cannot be started: {reason}", path.display())))
}

/// Returns the text after `#!/usr/bin/env`.
fn env_argument(line: &str) -> Option<&str> {
    let (launcher, argument) = line.strip_prefix("#!")?.trim_start_matches(BLANKS).split_once(BLANKS)?;
    launcher.ends_with("/env").then(|| argument.trim_matches(BLANKS))
}

/// Returns why `env` would find no program.
fn env_error(argument: &str) -> Option<String> {
    // With `-S`, `env` splits its argument at any white space, also at a carriage return.
    let split = argument.strip_prefix("-S");
    let program = split.unwrap_or(argument).split_whitespace().next()?;
    if program.starts_with('-') || program.contains(['=', '$', '"', '\'', '\\']) {
        return None;
    }

    if split.is_none() && argument.ends_with('\r') {
        Some(WINDOWS_LINE_ENDS.to_owned())
    } else if split.is_none() && program != argument && cfg!(target_os = "linux") {
        Some(format!("Linux passes `{argument}` to env as one name: write #!/usr/bin/env -S {argument}"))
    } else {
        is_missing(program)
            .then(|| format!("its first line names {program}, which is not installed or not on PATH"))
    }
}

/// Whether `env` is sure to miss a program. A relative path depends on where the node runs.
fn is_missing(program: &str) -> bool {
    let is_absolute = if program.contains('/') {
        program.starts_with('/')
    } else {
        search_path::folders().iter().all(|folder| folder.is_absolute())
    };
    let found = search_path::find(Path::new(program)).and_then(|path| path.metadata());
    is_absolute && found.is_err_and(|error| error.kind() == ErrorKind::NotFound)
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
    if is_script && line.ends_with('\r') && env_argument(&line).is_none() {
        return Some(WINDOWS_LINE_ENDS.to_owned());
    }
    if line.starts_with("\u{feff}#!") || line.starts_with("\u{fffd}\u{fffd}#\0!") {
        return Some(
            "the script begins with a byte order mark: save it as UTF-8 without one, and with LF".to_owned(),
        );
    }
    let is_not_executable = Errno::from_io_error(error) == Some(Errno::NOEXEC);
    if is_not_executable && line.contains('\0') && path.extension().is_none_or(|extension| extension != "jar")
    {
        return Some("it is a binary file, perhaps built for another system or processor".to_owned());
    }
    if !is_script && let Some(hint) = source_hint(path) {
        return Some(hint);
    }

    match error.kind() {
        ErrorKind::NotFound => Some("the interpreter in its first line does not exist".to_owned()),
        ErrorKind::PermissionDenied => {
            Some(format!("to make the file executable, run chmod +x {}", path.display()))
        }
        _ => is_not_executable.then(|| {
            "the first line of a script names its interpreter, such as #!/usr/bin/env python3".to_owned()
        }),
    }
}

/// Says how to run a source file that has no `#!` line.
fn source_hint(path: &Path) -> Option<String> {
    let build = |how: &str| format!("it is a source file: build it{how}, and pass the program to --bin");
    let interpret = |interpreter: &str, options: &str| {
        format!("it does not begin with #!, so name its interpreter: --bin {interpreter} -- {options}FILE")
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
pub(super) fn first_line(path: &Path) -> String {
    let mut start = Vec::new();
    if path.components().count() > 1 && path.is_file() {
        // The start of the program reports any error.
        let _ = File::open(path).and_then(|file| file.take(FIRST_LINE_MAX).read_to_end(&mut start));
    }
    String::from_utf8_lossy(&start).split('\n').next().unwrap_or_default().to_owned()
}
