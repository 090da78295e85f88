//! Reads lines such as `3 :invoke :read nil`: Jepsen's `history.txt` and `jepsen.log`, and Porcupine's logs.
//!
//! These files also have other text: messages of the log, and errors of several lines. Such text is skipped only after the
//! start of a message or an error, and only if it does not look like an operation.

use super::edn;
use super::error::ReadError;
use super::event::Members;
use crate::json::text::excerpt;
use crate::workbench::history::data::Data;
use crate::workbench::workload::properties::Form;
use crate::workbench::workload::{Workload, properties};

const TYPES: [&str; 4] = ["invoke", "ok", "fail", "info"];

const LEVELS: [&str; 7] = ["TRACE", "DEBUG", "INFO", "WARN", "WARNING", "ERROR", "FATAL"];

/// Maelstrom logs this message before the final reads. Its lines of operations do not have `:final?`.
const FINAL_PHASE: &str = "Waiting for recovery...";

/// The content of a line.
pub(super) enum Line<'a> {
    Event(Members),
    /// An operation in EDN or JSON.
    Map(&'a str),
    Other,
}

/// Reads the lines of a file in their order.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(super) struct Log {
    /// Whether each value of the workload is a number, as that of a counter is.
    has_only_numbers: bool,
    /// Whether the previous line belongs to a message or an error, which can continue.
    is_in_text: bool,
    is_final: bool,
    /// Whether a line had an operation in columns.
    has_events: bool,
    /// The first line with an operation in braces after other text.
    quoting_line: Option<u64>,
}

impl Log {
    pub(super) fn new(workload: &dyn Workload) -> Self {
        let has_only_numbers = matches!(properties(workload).form, Form::Object { has_elements: false });
        Self { has_only_numbers, ..Self::default() }
    }

    pub(super) fn read<'a>(&mut self, line: u64, text: &'a str) -> Result<Line<'a>, ReadError> {
        if text.trim_ascii_start().starts_with(';') {
            return Ok(Line::Other);
        }

        let Some(start) = operation_start(text) else {
            return self.read_without_columns(line, text);
        };

        let (prefix, operation) = text.split_at(start);
        let (mut members, error) = columns(line, operation)?;
        check_rest(line, &members, error, self.has_only_numbers)?;
        let error = error.trim();
        self.is_in_text = !error.is_empty() || !prefix.trim().is_empty();
        if !error.is_empty() {
            members.push(("error".into(), error_value(line, error)?));
        }
        if self.is_final {
            members.push(("final".into(), Data::Bool(true)));
        }
        self.has_events = true;
        Ok(Line::Event(members))
    }

    fn read_without_columns<'a>(&mut self, line: u64, text: &'a str) -> Result<Line<'a>, ReadError> {
        if let Some((before, map)) = text.split_once('{')
            && is_event_map(map)
        {
            if matches!(before, "" | "[" | "(" | "," | "#jepsen.history.Op") {
                return Ok(Line::Map(&text[before.len()..]));
            }
            self.quoting_line.get_or_insert(line);
        }
        if text.split('\t').any(|column| column.strip_prefix(':').is_some_and(|kind| TYPES.contains(&kind))) {
            return Err(ReadError::malformed(line, "a process, a type, f and a value", "something else"));
        }

        self.skip(line, text.trim())?;
        Ok(Line::Other)
    }

    /// Checks that no operation was skipped. Messages and results can quote operations, but only those of other lines.
    pub(super) fn finish(self) -> Result<(), ReadError> {
        match self.quoting_line {
            Some(line) if !self.has_events => {
                Err(ReadError::malformed(line, "an operation in braces to begin its line", "text before it"))
            }
            _ => Ok(()),
        }
    }

    /// Checks that a line without an operation is empty, or part of a message or an error.
    fn skip(&mut self, line: u64, text: &str) -> Result<(), ReadError> {
        if is_message(text) {
            self.is_in_text = true;
            self.is_final |= text.ends_with(FINAL_PHASE);
        }
        let Some(first) = text.chars().next().filter(|_| !self.is_in_text) else {
            return Ok(());
        };

        if words(text).skip(1).any(|(_, word)| word.starts_with(':')) {
            return Err(ReadError::malformed(line, "a process, a type, f and a value", "something else"));
        }
        let expected = "an operation, such as {\"type\":\"invoke\", …} or {:type :invoke, …}";
        Err(ReadError::malformed(line, expected, format!("`{}`", first.escape_debug())))
    }
}

/// Converts an entry of a log in JSON, as Jepsen writes it with `--logging-json`, to its first line in a plain log.
///
/// Returns `None` for an operation.
pub(super) fn json_message(members: &Members) -> Option<String> {
    let find = |wanted: &str| members.iter().find(|(name, _)| &**name == wanted).map(|(_, value)| value);
    if find("type").is_some() {
        return None;
    }
    let (message, logger) = (find("message")?.as_text()?, find("logger_name")?.as_text()?);
    Some(format!("INFO {logger}: {}", message.lines().next().unwrap_or_default()))
}

/// The words of a text, each with its position.
fn words(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut next = 0;
    let parts = text.split([' ', '\t']).map(move |word| {
        let start = next;
        next += word.len() + 1;
        (start, word)
    });
    parts.filter(|(_, word)| !word.is_empty())
}

/// Whether a line begins a message of a log.
fn is_message(text: &str) -> bool {
    let mut first_words =
        text.split(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty()).take(4);
    text.contains(" - ") || first_words.any(|word| LEVELS.contains(&word))
}

/// Returns the position of the process, if the line has an operation or a damaged operation.
fn operation_start(text: &str) -> Option<usize> {
    let mut words = words(text);
    let mut previous = None;
    let mut process = words.next()?;
    let mut kind = words.next()?;
    loop {
        let f = words.next();
        let place = match previous {
            None if process.0 == 0 => Place::Column,
            None => Place::Message,
            Some(word) => Place::after(word),
        };
        if is_operation(place, process.1, kind.1, f.map(|(_, f)| f)) {
            return Some(process.0);
        }
        (previous, process, kind) = (Some(process.1), kind, f?);
    }
}

/// The place of a word in its line. The more often operations begin at a place, the less else must agree.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    /// Where Jepsen writes the process: at the start of the line, or after its logger or a dash.
    Column,
    /// At the start of another message, or after indentation.
    Message,
    Within,
}

impl Place {
    fn after(word: &str) -> Self {
        match word.trim_end_matches(':') {
            "-" | "jepsen.util" | "jepsen.print" => Self::Column,
            name if name != word => Self::Message,
            _ => Self::Within,
        }
    }
}

/// Whether these words look like the first three columns of an operation.
fn is_operation(place: Place, process: &str, kind: &str, f: Option<&str>) -> bool {
    let is_type = TYPES.iter().any(|name| name.eq_ignore_ascii_case(kind.trim_matches([':', ',', '"'])));
    let is_keyword = kind.starts_with(':');
    let has_keywords = is_keyword && !kind.ends_with(',') && f.is_some_and(|f| f.starts_with(':'));

    if process.trim_end_matches(',').bytes().all(|byte| byte.is_ascii_digit()) {
        return match place {
            Place::Column => is_keyword || (is_type && f.is_some()),
            Place::Message | Place::Within => is_type && has_keywords,
        };
    }
    let is_name = process != ":type" && !process.contains(['{', '[', '(']);
    is_name && is_type && has_keywords && (place != Place::Within || process == ":nemesis")
}

/// Whether the text after an opening brace looks like an operation.
///
/// The options and results in a log are maps too, and so are the messages that an error quotes.
fn is_event_map(map: &str) -> bool {
    let names: Vec<_> = map.split(|c: char| !c.is_alphanumeric()).filter(|name| !name.is_empty()).collect();
    let begins_as_event = matches!(names[..], ["index" | "time" | "type" | "process" | "f" | "value", ..]);
    let has_type = names.windows(2).any(|pair| pair[0] == "type" && TYPES.contains(&pair[1]));
    begins_as_event && has_type && names.contains(&"process")
}

/// Reads the process, the type, `f` and the value. Also returns the rest of the line.
fn columns(line: u64, text: &str) -> Result<(Members, &str), ReadError> {
    let mut members = Members::new();
    let mut rest = text;
    for name in ["process", "type", "f"] {
        let (Some(value), after) = edn::first_form(line, rest)? else {
            return Err(ReadError::malformed(line, "a process, a type, f and a value", format!("no {name}")));
        };
        members.push((name.into(), value));
        rest = after;
    }

    // The value of a fault can be any object of Java.
    if members[0].1.as_text() == Some("nemesis") {
        return Ok((members, rest));
    }
    let (value, rest) = edn::first_form(line, rest)?;
    members.push(("value".into(), value.unwrap_or_default()));
    Ok((members, rest))
}

/// Refuses further words after the value of an `invoke` or an `ok`, if they can be a part of that value.
///
/// A tab ends a value, because Jepsen writes an error there. Only in an invocation can it separate a simple key from its value.
/// After `[key value]`, a name such as that of a node needs no tab.
fn check_rest(line: u64, members: &Members, rest: &str, has_only_numbers: bool) -> Result<(), ReadError> {
    let [process, kind] = [0, 1].map(|column| members[column].1.as_text().unwrap_or_default());
    let is_kind = |name: &str| name.eq_ignore_ascii_case(kind.trim_start_matches(':'));
    let (space, words) =
        rest.split_at(rest.find(|c: char| !c.is_whitespace() && c != ',').unwrap_or(rest.len()));
    if words.is_empty() || process == "nemesis" || !(is_kind("invoke") || is_kind("ok")) {
        return Ok(());
    }

    let value = &members[3].1;
    let can_be_key = value.item_count().is_none() && !matches!(value, Data::Null | Data::Map(_));
    let further = edn::first_form(line, words).ok().and_then(|(form, _)| form);
    let fits_workload = !has_only_numbers || matches!(further, Some(Data::Int(_) | Data::Null));
    let can_be_value = is_kind("invoke") && can_be_key && fits_workload;
    let is_name_after_pair = value.item_count() == Some(2) && matches!(further, Some(Data::Text(_)));
    if is_name_after_pair || (space.contains('\t') && !can_be_value) {
        return Ok(());
    }
    let remedy = if is_kind("ok") { ", or a tab before further text" } else { "" };
    let expected = format!("the line to end after one value (write a key and its value as [x 7]){remedy}");
    Err(ReadError::malformed(line, expected, format!("`{}`", excerpt(words.trim_end()))))
}

/// Reads an error, which is a value such as `:timeout`, or any text.
fn error_value(line: u64, text: &str) -> Result<Data, ReadError> {
    let has_operation = || {
        let words: Vec<_> = words(text).map(|(_, word)| word).collect();
        words.windows(3).any(|three| is_operation(Place::Within, three[0], three[1], Some(three[2])))
    };
    match edn::first_form(line, text) {
        Ok((Some(value), "")) => Ok(value),
        _ if has_operation() => Err(ReadError::malformed(line, "one operation in a line", "several")),
        _ => Ok(text.into()),
    }
}
