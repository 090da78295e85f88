//! The log line about options of the library that a node gets, but does not read.

/// The long options of `args::run`.
#[cfg(unix)]
pub(crate) const OPTIONS: [&str; 15] = [
    "answer-within",
    "breaker",
    "buffer-log",
    "chaos",
    "data",
    "dedup",
    "drain-timeout",
    "log-level",
    "max-line",
    "max-pending",
    "no-sort-tables",
    "seed",
    "stats-interval",
    "trace",
    "trace-size",
];

const START: &str = "the library has ignored ";

const END: &str = ", because `messenger::run` reads no options: to accept them, use `messenger::args::run`";

/// Returns the line for a command line, if that has any of the options.
#[cfg(unix)]
pub(crate) fn describe_ignored(words: impl Iterator<Item = String>) -> Option<String> {
    let words: Vec<_> = words.take_while(|word| word != "--").collect();
    let names: Vec<_> = words.iter().filter_map(|word| word.strip_prefix("--")?.split('=').next()).collect();
    let given: Vec<_> = OPTIONS.into_iter().filter(|option| names.contains(option)).collect();
    (!given.is_empty()).then(|| format!("{START}--{}{END}", given.join(", --")))
}

/// Finds the text of [`describe_ignored`] in a line with any prefix.
#[cfg(any(feature = "workbench", feature = "bench"))]
pub(crate) fn parse_ignored(line: &str) -> Option<&str> {
    line.ends_with(END).then(|| line.get(line.find(START)?..)).flatten()
}

#[cfg(all(test, unix, feature = "cli"))]
mod tests {
    use super::*;

    fn describe(line: &str) -> Option<String> {
        describe_ignored(line.split(' ').map(str::to_owned))
    }

    #[test]
    fn only_options_of_the_library_are_named() {
        assert_eq!(describe("--fanout 3 seed --chaos-monkey -- --dedup"), None);
        let text = describe("--fanout 3 --dedup=5 --chaos drop=1 --dedup").unwrap();
        assert!(text.starts_with("the library has ignored --chaos, --dedup, because"), "{text}");
        assert_eq!(parse_ignored(&format!("messenger: info: {text}")), Some(&*text));
    }
}
