//! The error messages of a test, grouped by their route, code and text.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};

use memchr::memmem::Finder;
use serde::Deserialize;
use serde_json::Value;

use super::excuses::DATA_CODES;
use crate::json::text::beginning;
use crate::wire::error::ErrorCode;
use crate::workbench::environment::journal::{Address, Entry, Journal};
use crate::workbench::history::Names;
use crate::workbench::text::format::{counted, list};
use crate::workbench::text::pattern::pattern;

/// Maximum number of groups that are described. The errors of the others are counted.
const LISTED_MAX: usize = 5;

/// Maximum number of different texts. Beyond it, the errors of a route and code are one group.
const TEXTS_MAX: usize = 100;

/// Maximum characters of a text.
const TEXT_LENGTH_MAX: usize = 200;

/// Maximum errors of a group whose requests are looked up. They are spread over the whole test.
const SAMPLES_MAX: usize = 50;

/// Maximum messages of a link that are searched for the request of an error.
const SEARCHED_MAX: usize = 200;

/// A sentence about error messages.
#[derive(Clone, Debug, Default)]
pub(crate) struct ErrorLine {
    pub(crate) sentence: String,
    /// Whether the sentence is about errors that only a mistake of a node causes.
    pub(crate) is_suspicious: bool,
    pub(crate) is_to_clients: bool,
    /// Whether a service refused a change, and no client got an error with that code.
    pub(crate) is_absorbed: bool,
    /// The ids of its messages, in ascending order.
    pub(crate) messages: Vec<u64>,
}

/// Returns a sentence for each group of errors, the most suspicious group first.
pub(super) fn describe(journal: &Journal, names: &Names) -> Vec<ErrorLine> {
    let entries = journal.entries();
    let mut groups = group(entries);
    groups
        .sort_by_key(|group| (is_routine(group.error.code), Reverse(group.messages.len()), group.first().id));

    // Each route and code is listed once before any is listed with a second text.
    let mut ranks = BTreeMap::new();
    groups.sort_by_cached_key(|group| {
        *ranks.entry((Route::of(group.first()), group.error.code)).and_modify(|rank| *rank += 1).or_insert(0)
    });

    let (listed, others) = groups.split_at(groups.len().min(LISTED_MAX));
    let is_absorbed = |group: &Group<'_>| {
        let code = group.error.code;
        matches!(Route::of(group.first()), Route::FromService(_))
            && code != Some(ErrorCode::KEY_DOES_NOT_EXIST)
            && !groups.iter().any(|other| other.error.code == code && other.first().dest.is_client())
    };
    let line = |group: &Group<'_>| ErrorLine {
        sentence: group.describe(entries, names),
        is_suspicious: !is_routine(group.error.code),
        is_to_clients: group.first().dest.is_client(),
        is_absorbed: is_absorbed(group),
        messages: group.messages.iter().map(|entry| entry.id).collect(),
    };
    let mut notes = Vec::new();
    if let Some(Group { error, .. }) = others.iter().min_by_key(|group| Reverse(group.messages.len())) {
        let count = counted(others.iter().map(|group| group.messages.len()).sum(), "other error");
        notes.push(format!(
            "… and {count}, most often {}: \"{}\"",
            error.describe_code(),
            shortened(&error.text)
        ));
    }
    if !groups.is_empty() && !journal.is_complete() {
        notes.push(format!("errors are counted in the first {}", counted(entries.len(), "message")));
    }
    let notes = notes.into_iter().map(|sentence| ErrorLine { sentence, ..ErrorLine::default() });
    listed.iter().map(line).chain(notes).collect()
}

fn group(entries: &[Entry]) -> Vec<Group<'_>> {
    let error_type = Finder::new("\"error\"");
    let mut groups = BTreeMap::new();
    for entry in entries.iter().filter(|entry| error_type.find(entry.body.as_bytes()).is_some()) {
        let Some(error) = Error::parse(&entry.body) else { continue };

        // The code of a service says all about its error.
        let route = Route::of(entry);
        let has_own_text = !matches!(route, Route::FromService(_)) || !is_routine(error.code);
        let mut key = (route, error.code, has_own_text.then(|| ends(&error.text).map(pattern)));
        if groups.len() >= TEXTS_MAX && !groups.contains_key(&key) {
            key.2 = None;
        }

        let first = || Group { messages: Vec::new(), error: error.clone(), has_other_texts: false };
        let group = groups.entry(key).or_insert_with(first);
        group.has_other_texts |= group.error.text != error.text;
        group.messages.push(entry);
    }
    groups.into_values().collect()
}

/// Returns the first and the last line of a text. A stack trace names its error in one of them.
fn ends(text: &str) -> [&str; 2] {
    [text.lines().next(), text.lines().next_back()].map(Option::unwrap_or_default)
}

/// Whether correct nodes and services send this code because of the data or a fault.
pub(super) fn is_routine(code: Option<ErrorCode>) -> bool {
    matches!(code, Some(ErrorCode::TIMEOUT | ErrorCode::TEMPORARILY_UNAVAILABLE))
        || code.is_some_and(|code| DATA_CODES.contains(&code))
}

struct Group<'a> {
    messages: Vec<&'a Entry>,
    /// The error of the first message.
    error: Error,
    has_other_texts: bool,
}

impl<'a> Group<'a> {
    fn first(&self) -> &'a Entry {
        self.messages[0]
    }

    fn describe(&self, entries: &[Entry], names: &Names) -> String {
        let Self { messages, error, has_other_texts } = self;
        let first = self.first();
        let mut sentence = format!("error {} {}", error.describe_code(), Route::of(first));

        let samples = messages.iter().step_by(messages.len().div_ceil(SAMPLES_MAX));
        let requests: BTreeSet<_> = samples.filter_map(|sample| request_type(sample, entries)).collect();
        if !requests.is_empty() {
            let _ = write!(sentence, " for {}", beginning(&list(requests), TEXT_LENGTH_MAX));
        }
        let _ = write!(sentence, ", {}", times(messages.len()));
        if !error.text.is_empty() {
            let _ = write!(sentence, ": {}", quote(&error.text, *has_other_texts));
        }
        format!("{sentence}; first from {} to {} at {}", first.src, first.dest, names.time(first.sent))
    }
}

/// Returns the errors of each key in their order. Only the first `max` keys have a group.
pub(super) fn group_by<T, K: Ord>(errors: Vec<T>, max: usize, key: impl Fn(&T) -> K) -> Vec<Vec<T>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for error in errors {
        let key = key(&error);
        if groups.len() < max || groups.contains_key(&key) {
            groups.entry(key).or_default().push(error);
        }
    }
    groups.into_values().collect()
}

/// Quotes the first text of a group of errors.
pub(super) fn quote(text: &str, has_other_texts: bool) -> String {
    format!("\"{}\"{}", shortened(text), if has_other_texts { " and similar" } else { "" })
}

pub(super) fn times(count: usize) -> String {
    if count == 1 { "once".to_owned() } else { counted(count, "time") }
}

/// Returns the type of the request that a message responds to. A valid test has errors too, but no `CallIndex`.
fn request_type(response: &Entry, entries: &[Entry]) -> Option<String> {
    let key = response.response_key(&response.parse_header())?;
    let earlier = entries[..response.index()].iter().rev();
    let candidates = earlier
        .filter(|entry| entry.src == response.dest && (entry.src.is_client() || entry.dest == response.src));
    for request in candidates.take(SEARCHED_MAX) {
        let header = request.parse_header();
        if request.request_key(&header) == Some(key) {
            return Some(header.kind).filter(|kind| !kind.is_empty());
        }
    }
    None
}

#[derive(Clone)]
struct Error {
    code: Option<ErrorCode>,
    text: String,
}

impl Error {
    /// Returns `None` if the body has another type.
    fn parse(body: &str) -> Option<Self> {
        #[derive(Deserialize)]
        struct Body {
            #[serde(rename = "type")]
            kind: String,
            #[serde(default)]
            code: Value,
            #[serde(default)]
            text: Value,
        }

        let Body { code, text, .. } =
            serde_json::from_str(body).ok().filter(|body: &Body| body.kind == "error")?;
        let text = match text {
            Value::Null => String::new(),
            Value::String(text) => text,
            other => other.to_string(),
        };
        Some(Self { code: code.as_i64().map(ErrorCode), text: text.trim().to_owned() })
    }

    fn describe_code(&self) -> String {
        match self.code.map(|code| (code.0, code.name())) {
            Some((code, Some(name))) => format!("{code} ({name})"),
            Some((code, None)) => code.to_string(),
            None => "without a code".to_owned(),
        }
    }
}

/// Removes the middle of a long text. The text can be a stack trace, which names its error at either end.
pub(super) fn shortened(text: &str) -> String {
    let length = text.chars().count();
    if length <= TEXT_LENGTH_MAX {
        return text.to_owned();
    }
    let end: String = text.chars().skip(length - TEXT_LENGTH_MAX / 2).collect();
    format!("{}{end}", beginning(text, TEXT_LENGTH_MAX / 2))
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Route {
    ToClients,
    BetweenNodes,
    FromService(Address),
    ToService(Address),
}

impl Route {
    const fn of(entry: &Entry) -> Self {
        match (entry.src, entry.dest) {
            (_, Address::Client(_)) => Self::ToClients,
            (service @ Address::Service(_), _) => Self::FromService(service),
            (_, service @ Address::Service(_)) => Self::ToService(service),
            _ => Self::BetweenNodes,
        }
    }
}

impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ToClients => f.write_str("to clients"),
            Self::BetweenNodes => f.write_str("between nodes"),
            Self::FromService(service) => write!(f, "from {service}"),
            Self::ToService(service) => write!(f, "to {service}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::time::Instant;
    use crate::workbench::environment::journal::Logging;

    fn sentences(messages_max: usize, messages: &[(&str, &str, Value)]) -> Vec<String> {
        let mut journal = Journal::new(messages_max, usize::MAX, Logging::default());
        for (src, dest, body) in messages {
            let [src, dest] = [src, dest].map(|name| Address::parse(name).unwrap());
            journal.sent(Instant::START, src, dest, &body.to_string());
        }
        describe(&journal, &Names::default()).into_iter().map(|line| line.sentence).collect()
    }

    fn error(code: i64, text: &str) -> Value {
        json!({"type": "error", "in_reply_to": 1, "code": code, "text": text})
    }

    #[test]
    fn errors_are_grouped_by_route_code_and_text() {
        let messages = [
            ("n0", "seq-kv", json!({"type": "cas", "msg_id": 1})),
            ("seq-kv", "n0", error(22, "expected 1")),
            ("seq-kv", "n1", error(22, "expected -20")),
            ("n1", "n0", error(1000, "no term")),
            ("n0", "c1", json!({"type": "error"})),
            ("n0", "c1", json!({"type": "echo_ok", "echo": "error"})),
        ];
        let expected = [
            r#"error 1000 between nodes, once: "no term"; first from n1 to n0 at 0.000 s"#,
            "error without a code to clients, once; first from n0 to c1 at 0.000 s",
            "error 22 (precondition-failed) from seq-kv for cas, 2 times: \"expected 1\" and similar; first from seq-kv \
             to n0 at 0.000 s",
        ];
        assert_eq!(sentences(6, &messages), expected);
        assert_eq!(sentences(5, &messages)[3], "errors are counted in the first 5 messages");
    }

    #[test]
    fn many_texts_of_one_code_hide_no_other_code() {
        let mut messages: Vec<_> =
            (1..=TEXTS_MAX + 20).map(|length| ("n0", "c1", error(13, &"x".repeat(length)))).collect();
        messages.push(("lin-kv", "n0", error(20, "key does not exist")));

        let sentences = sentences(usize::MAX, &messages);
        assert!(sentences[0].starts_with("error 13 (crash) to clients, 20 times"), "{sentences:?}");
        assert!(sentences[1].starts_with("error 20 (key-does-not-exist) from lin-kv"), "{sentences:?}");
        assert_eq!(sentences[LISTED_MAX..], [r#"… and 97 other errors, most often 13 (crash): "xxxx""#]);
    }

    #[test]
    fn a_long_text_keeps_both_ends() {
        assert_eq!(shortened(&"é".repeat(TEXT_LENGTH_MAX)), "é".repeat(TEXT_LENGTH_MAX));
        let text = shortened(&format!("Traceback{}KeyError", "é".repeat(TEXT_LENGTH_MAX)));
        assert!(text.starts_with("Traceback") && text.ends_with("KeyError"), "{text}");
        assert_eq!(text.chars().count(), TEXT_LENGTH_MAX + 1);
    }
}
