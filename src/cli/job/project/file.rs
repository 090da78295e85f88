//! Reads the keys of the project file.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::{io, slice};

use toml::de::{DeTable, DeValue};

use crate::cli::input::{line_at, read_text};
use crate::cli::print::terminal::invalid;
use crate::workbench::text::flag::Role;

const MEBIBYTES_MAX: usize = 1;

#[derive(Clone)]
pub(in crate::cli::job) struct Entry {
    /// The key with hyphens, as in a flag.
    pub(super) key: String,
    pub(super) value: Value,
    line: usize,
    file: PathBuf,
}

/// A value. Numbers are texts, as on the command line.
#[derive(Clone)]
pub(super) enum Value {
    Switch(bool),
    Text(String),
    List(Vec<String>),
}

impl Entry {
    /// Returns an error that names the file, the line and the key.
    pub(super) fn error(&self, problem: impl Display) -> io::Error {
        error_in(&self.file, self.line, format_args!("{}: {problem}", self.key))
    }

    pub(super) fn with_value(self, value: Value) -> Self {
        Self { value, ..self }
    }

    pub(super) fn words(&self) -> &[String] {
        match &self.value {
            Value::Text(word) => slice::from_ref(word),
            Value::List(words) => words,
            Value::Switch(_) => &[],
        }
    }

    pub(super) fn text(&self) -> io::Result<&str> {
        match &self.value {
            Value::Text(text) if !text.trim().is_empty() => Ok(text),
            _ => Err(self.error("expected one string that is not empty")),
        }
    }
}

pub(super) fn find<'a>(entries: &'a [Entry], key: &str) -> Option<&'a Entry> {
    entries.iter().find(|entry| entry.key == key)
}

/// Returns the entries in the order of their lines. A key that is not in `known` is an error.
pub(super) fn read(file: &Path, known: &[&str]) -> io::Result<Vec<Entry>> {
    let error_in = |line, problem: &dyn Display| error_in(file, line, problem);
    let text =
        read_text(file, MEBIBYTES_MAX).map_err(|error| invalid(format!("{}: {error}", file.display())))?;
    let table = DeTable::parse(&text).map_err(|error| {
        error_in(line_at(&text, error.span().map_or(0, |span| span.start)), &error.message())
    })?;
    let mut pairs: Vec<_> = table.get_ref().iter().collect();
    pairs.sort_by_key(|(key, _)| key.span().start);

    let mut entries: Vec<Entry> = Vec::new();
    for (written, value) in pairs {
        let line = line_at(&text, written.span().start);
        let key = written.get_ref().replace('_', "-");
        if Role::NoKey.keys().contains(&&*key) {
            return Err(error_in(line, &format_args!("--{key} has no key: pass it on the command line")));
        }
        if !known.contains(&&*key) {
            let nearest = nearest(&key, known);
            return Err(error_in(
                line,
                &format_args!("unknown key `{written}`: the nearest key is `{nearest}`"),
            ));
        }
        if let Some(earlier) = entries.iter().find(|entry| entry.key == key) {
            return Err(error_in(line, &format_args!("{key}: line {} has the same key", earlier.line)));
        }

        let value = convert(value.get_ref()).ok_or_else(|| {
            error_in(line, &format_args!("{key}: expected a string, a number, a list of them, true or false"))
        })?;
        entries.push(Entry { key, value, line, file: file.to_owned() });
    }
    Ok(entries)
}

fn error_in(file: &Path, line: usize, problem: impl Display) -> io::Error {
    invalid(format!("{}: line {line}: {problem}", file.display()))
}

fn nearest<'a>(key: &str, known: &[&'a str]) -> &'a str {
    // The first measure favours a common prefix, and the second one swapped letters.
    let similarity =
        |other| strsim::jaro_winkler(key, other) + strsim::normalized_damerau_levenshtein(key, other);
    known.iter().copied().max_by(|a, b| similarity(a).total_cmp(&similarity(b))).unwrap_or_default()
}

fn convert(value: &DeValue<'_>) -> Option<Value> {
    match value {
        DeValue::Boolean(is_set) => Some(Value::Switch(*is_set)),
        DeValue::Array(items) => {
            items.iter().map(|item| word(item.get_ref())).collect::<Option<_>>().map(Value::List)
        }
        _ => word(value).map(Value::Text),
    }
}

fn word(value: &DeValue<'_>) -> Option<String> {
    match value {
        DeValue::String(text) => Some(text.to_string()),
        DeValue::Integer(number) => Some(number.to_string()),
        DeValue::Float(number) => Some(number.to_string()),
        _ => None,
    }
}
