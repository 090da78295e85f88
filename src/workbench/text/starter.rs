//! Tells the frames of a starter's runtime from those of the user's code, which can be in the same file.

use std::path::Path;

use super::stack_trace::Frame;

const PYTHON: &str = include_str!("../../cli/new/python/node.py");
const JAVASCRIPT: &str = include_str!("../../cli/new/js/node.js");

/// The runtime of these starters is above this text.
const END_OF_RUNTIME: &str = "---- Your code ----";

/// The functions from which the runtimes of Python, JavaScript and Go call the user's code.
const ENTRIES: [&str; 3] = ["attempt", "spawn", "main.attempt"];

/// Returns the innermost run of frames of the user's code, or all frames if there is none.
pub(super) fn frames_of_user<'a, 'b>(frames: &'a [Frame<'b>]) -> &'a [Frame<'b>] {
    if !frames.iter().any(|frame| ENTRIES.contains(&frame.function) && is_of_runtime(frame)) {
        return frames;
    }
    frames.split(is_of_runtime).find(|run| !run.is_empty()).unwrap_or(frames)
}

fn is_of_runtime(&Frame { path, function, source, .. }: &Frame<'_>) -> bool {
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
