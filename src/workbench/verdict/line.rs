//! A line of the summary of a test. The terminal, the pipe, the page, JSON and `JUnit` print the same lines.

use serde::{Deserialize, Serialize};

use super::note::{Note, Topic};
use super::why::reason::Why;

/// A sentence, and what it is for.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Line {
    pub(crate) kind: Kind,
    pub(crate) text: String,
    /// The part of the text that a short summary shows, if the finding already has the rest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    part: Option<String>,
    /// Whether this is the title of the operation that the verdict is about.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_wrong: bool,
    /// Whether the line only sums up others. Such lines end a full summary, whose first lines scripts read.
    #[serde(skip)]
    is_summary: bool,
    /// The evidence of a cause.
    #[serde(skip)]
    pub(crate) why: Option<Why>,
    #[serde(skip)]
    pub(crate) topic: Option<Topic>,
}

/// What a line is for. A short summary has the kinds up to `Help`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    /// What is wrong, and how often.
    Finding,
    /// One occurrence of the finding, or the evidence for it.
    Example,
    /// An earlier error on stderr. It can be the cause, but a correct node can write it too.
    Logged,
    /// A cause that the test has seen directly, such as an exception.
    Mistake,
    /// A cause that the journal proves.
    Cause,
    /// A message on the path of a slow value.
    Hop,
    /// The title of the messages of a wrong operation.
    Operation,
    /// One of these messages.
    Call,
    /// The number of all operations, or their latency.
    Overview,
    /// Another figure of the whole test.
    Total,
    /// How the test differs from the same test without one of its faults.
    Experiment,
    /// One of the last lines of the node that ended the test.
    Stderr,
    /// The moment of the states.
    Moment,
    State,
    /// A further reason of the verdict, or an observation that need not be its cause.
    Note,
    /// The next step.
    Help,

    FurtherCause,
    /// Errors that only a mistake of a node causes.
    Error,
    /// Errors that a correct node can cause.
    NormalError,
    /// A count, or another fact that the page has in a section of its own.
    Figure,
    /// Any other sentence. Later versions can write further kinds.
    #[default]
    #[serde(other)]
    Detail,
}

impl Line {
    pub(crate) fn new(kind: Kind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into(), ..Self::default() }
    }

    pub(crate) fn of_operation(title: String, is_wrong: bool) -> Self {
        Self { is_wrong, ..Self::new(Kind::Operation, title) }
    }

    pub(super) fn of_cause(kind: Kind, why: &Why) -> Self {
        Self { why: Some(why.clone()), ..Self::new(kind, &why.sentence) }
    }

    pub(super) fn of_note(Note { text, topic }: Note) -> Self {
        Self { topic, ..Self::new(Kind::Detail, text) }
    }

    /// Leaves the first bytes out of a short summary.
    pub(super) fn short_from(self, start: usize) -> Self {
        Self { part: Some(self.text[start..].to_owned()), ..self }
    }

    /// Moves the line to the end of the full summary.
    pub(crate) fn at_end(self) -> Self {
        Self { is_summary: true, ..self }
    }

    /// Whether a short summary has this line.
    pub(crate) fn is_short(&self) -> bool {
        self.kind <= Kind::Help
    }

    /// The text for a short summary, without a label.
    pub(crate) fn short(&self) -> &str {
        self.part.as_ref().unwrap_or(&self.text)
    }

    /// The text for a full summary, with its label.
    pub(crate) fn full(&self) -> String {
        match self.kind {
            Kind::Cause | Kind::FurtherCause => format!("why: {}", self.text),
            Kind::Help => format!("help: {}", self.text),
            _ => self.text.clone(),
        }
    }
}

/// The lines of a summary, in the order of the full one.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Lines(pub(crate) Vec<Line>);

impl Lines {
    pub(crate) fn add(&mut self, kind: Kind, texts: impl IntoIterator<Item = impl Into<String>>) {
        self.0.extend(texts.into_iter().map(|text| Line::new(kind, text)));
    }

    /// Adds a finding that counts what other lines describe.
    pub(super) fn add_headline(&mut self, headline: Option<&String>) {
        const LABEL: &str = "finding: ";
        let line = |headline| {
            Line::new(Kind::Finding, format!("{LABEL}{headline}")).short_from(LABEL.len()).at_end()
        };
        self.0.extend(headline.map(line));
    }

    /// Ends the summary with the lines that sum it up, and with the next step.
    pub(crate) fn finish(mut self, help: Option<String>) -> Self {
        self.0.sort_by_key(|line| line.is_summary);
        self.add(Kind::Help, help);
        self
    }

    pub(crate) fn of_kind(&self, kind: Kind) -> impl Iterator<Item = &Line> {
        self.0.iter().filter(move |line| line.kind == kind)
    }

    /// The lines that explain a missed limit, if the test is valid.
    pub(crate) fn of_limits(&self) -> impl Iterator<Item = &Line> {
        self.of_kind(Kind::Cause).chain(self.of_kind(Kind::Hop))
    }

    /// Returns what leads from a finding to its cause: the messages of the wrong operations, and the help.
    pub(crate) fn leads(&self) -> impl Iterator<Item = String> {
        self.of_operations().flatten().chain(self.of_kind(Kind::Help)).map(Line::full)
    }

    /// Returns the title and the messages of each wrong operation.
    pub(crate) fn of_operations(&self) -> impl Iterator<Item = &[Line]> {
        self.0.chunk_by(|_, next| next.kind == Kind::Call).filter(|lines| lines[0].kind == Kind::Operation)
    }

    pub(crate) fn first(&self, kind: Kind) -> Option<&str> {
        self.of_kind(kind).next().map(Line::short)
    }

    /// Makes the first line the finding, and the others its notes, unless a mistake explains them. An error on stderr and
    /// a cause keep their kinds.
    pub(crate) fn make_first_main(&mut self) {
        let further = if self.first(Kind::Mistake).is_some() { Kind::Detail } else { Kind::Note };
        let others =
            self.0.iter_mut().filter(|line| !matches!(line.kind, Kind::Logged | Kind::Mistake | Kind::Cause));
        for (number, line) in others.enumerate() {
            let kind = if number == 0 { Kind::Finding } else { further };
            *line = Line::new(kind, line.full());
        }
    }

    pub(crate) fn into_sentences(self) -> Vec<String> {
        self.0.iter().map(Line::full).collect()
    }
}
