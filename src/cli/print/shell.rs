//! Commands as the user types them into a shell.

use std::ffi::{OsStr, OsString};
use std::path::Path;

/// The path under which this program was called.
pub(in crate::cli) fn program_path() -> OsString {
    std::env::args_os().next().unwrap_or_else(|| "node".into())
}

/// The file name of this program, quoted for a shell.
pub(in crate::cli) fn program_name() -> String {
    let program = program_path();
    quoted(Path::new(&program).file_name().unwrap_or(&program))
}

/// Quotes a word for a shell. The word can have any bytes.
pub(in crate::cli) fn quoted(word: &OsStr) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./=:,@%+".contains(c);
    match word.to_str() {
        Some(word) if !word.is_empty() && word.chars().all(is_plain) => word.to_owned(),
        Some(word) if !word.contains(char::is_control) => format!("'{}'", word.replace('\'', r"'\''")),
        _ => format!("$'{}'", word.as_encoded_bytes().escape_ascii()),
    }
}

/// Quotes a program and its arguments for a shell.
pub(in crate::cli) fn quoted_command(program: &Path, args: &[OsString]) -> String {
    let mut words = vec![quoted(program.as_os_str())];
    words.extend(args.iter().map(|arg| quoted(arg)));
    words.join(" ")
}
