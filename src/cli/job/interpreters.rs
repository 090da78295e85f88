//! The interpreters that `--bin` can name, and the files that they run.

use std::ffi::OsStr;
use std::path::Path;

/// Programs apart from the interpreters whose arguments can name code by its folder, or within a command.
const LAUNCHERS: [&str; 9] = ["go", "sh", "bash", "env", "uv", "deno", "bun", "dotnet", "mix"];

/// The extensions of the files that any interpreter runs.
const CODE: &str = "py pyz js cjs mjs ts mts rb java jar class go sh bash ex exs erl escript clj bb kts scala groovy \
    pl php lua hs ml jl r rkt scm lisp tcl dart swift cr nim zig fsx csx dll wasm";

/// Programs whose first argument is a script, with the extensions of such scripts.
pub(super) const INTERPRETERS: [(&str, &[&str]); 5] = [
    ("python", &["py"]),
    ("pypy", &["py"]),
    ("node", &["js", "cjs", "mjs"]),
    ("ruby", &["rb"]),
    ("java", &["java"]),
];

/// Returns the extensions of the scripts of an interpreter, whose name can have a version, as in `python3.12`.
pub(in crate::cli) fn script_extensions(interpreter: &str) -> Option<&'static [&'static str]> {
    let name = interpreter.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    INTERPRETERS.iter().find(|(known, _)| *known == name).map(|&(_, extensions)| extensions)
}

/// Whether a program with this name runs the code that its arguments name.
pub(in crate::cli) fn runs_code(name: &str) -> bool {
    script_extensions(name).is_some() || LAUNCHERS.contains(&name)
}

/// Whether a file has the extension of a script, or of an archive with code.
pub(in crate::cli) fn is_code(file: &Path) -> bool {
    let extension = file.extension().and_then(OsStr::to_str);
    extension.is_some_and(|extension| CODE.split(' ').any(|known| known.eq_ignore_ascii_case(extension)))
}
