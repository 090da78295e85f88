//! Recognizes the lines of stack traces on a node's stderr.

/// Whether a line is neither empty nor indented.
pub(crate) fn is_plain(line: &str) -> bool {
    line.starts_with(|c: char| !c.is_whitespace())
}

/// Whether a line is a frame of a stack trace of the JVM, .NET, JavaScript or Ruby.
pub(crate) fn is_frame(line: &str) -> bool {
    !is_plain(line) && ["at ", "from "].iter().any(|word| line.trim_start().starts_with(word))
}

/// Whether a line has the form in which a runtime reports an uncaught error.
pub(crate) fn names_error(line: &str) -> bool {
    const PREFIXES: [&str; 12] = [
        "panic: ",
        "fatal error: ",
        "SIGSEGV: ",
        "SIGABRT: ",
        "Exception in thread ",
        "Caused by: ",
        "Fatal Python error: ",
        "FATAL ERROR: ",
        "Unhandled exception",
        "terminate called ",
        "** (",
        "Execution error ",
    ];
    if !is_plain(line) {
        return false;
    }

    let name = line.split([':', ' ']).next().unwrap_or_default();
    let is_exception = name.ends_with("Error") || name.ends_with("Exception");
    let is_rust =
        line.starts_with("thread '") && (line.contains(" panicked at ") || line.contains(" overflowed "));
    // Ruby: node.rb:7:in `add': undefined method `+' for nil (NoMethodError)
    let is_ruby =
        line.split_once(' ').is_some_and(|(place, rest)| place.ends_with(":in") && rest.contains("': "));
    is_exception || is_rust || is_ruby || PREFIXES.iter().any(|prefix| line.starts_with(prefix))
}
