//! Distinguishes the frames of a starter's runtime from those of the user's code, which can be in the same file.

use std::path::Path;

const PYTHON: &str = include_str!("../../cli/new/python/node.py");
const JAVASCRIPT: &str = include_str!("../../cli/new/js/node.js");

/// The runtime of these starters is above this text.
const END_OF_RUNTIME: &str = "---- Your code ----";

/// The functions from which the runtimes of Python, JavaScript and Go call the user's code.
const ENTRIES: [&str; 3] = ["attempt", "spawn", "main.attempt"];

/// Whether a runtime calls the user's code from a function of this name.
pub(super) fn is_entry(function: &str) -> bool {
    ENTRIES.contains(&function)
}

/// Whether a frame is of a runtime. `source` is its line of code, if the trace has it.
pub(super) fn is_of_runtime(path: &str, function: &str, source: &str) -> bool {
    let has = |starter: &str, text: &str| {
        starter.split(END_OF_RUNTIME).next().is_some_and(|part| part.contains(text))
    };
    let path = Path::new(path);
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("go") => path.ends_with("node.go"),
        Some("js" | "mjs" | "cjs") => {
            function.starts_with("Kv.") || has(JAVASCRIPT, &format!("function {function}("))
        }
        // A function of the user can have the name of a method of the runtime.
        _ => !source.is_empty() && has(PYTHON, &format!("def {function}(")) && has(PYTHON, source),
    }
}
