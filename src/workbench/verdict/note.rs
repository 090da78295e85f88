//! The notes of a test, and what each one is about. Commands select notes by their topic.

use std::collections::BTreeMap;

use super::gap_kind::GapKind;

/// What a note says that a test lacked or allowed. Other notes have no topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Topic {
    /// No operation has shown this effect, such as `a write`.
    Unobserved(String),
    /// The faults of the network had no message to act on.
    IdleNetwork,
    /// The power losses had no file to act on.
    EmptyDataFolders,
    /// Some nodes got no request.
    UnusedNodes,
    /// The requested models allow anomalies that the history has.
    AllowedAnomalies,
}

impl Topic {
    /// Whether the note says that something did not happen, so that another test can disprove it.
    pub(crate) const fn is_lack(&self) -> bool {
        !matches!(self, Self::AllowedAnomalies)
    }
}

/// A sentence with its topic.
#[derive(Clone, Debug)]
pub(super) struct Note {
    pub(super) text: String,
    pub(super) topic: Option<Topic>,
}

impl Note {
    pub(super) fn about(topic: Topic, text: impl Into<String>) -> Self {
        Self { text: text.into(), topic: Some(topic) }
    }

    /// `details` continue the sentence.
    pub(super) fn unobserved(effect: &str, details: &str) -> Self {
        let topic = Topic::Unobserved(effect.to_owned());
        Self::about(topic, format!("{}{effect}{details}", GapKind::Unobserved.label()))
    }

    /// No operation of this kind has succeeded.
    pub(super) fn without_success(kind: &str) -> Self {
        Self::unobserved(&format!("a successful {kind}"), "")
    }
}

impl From<String> for Note {
    fn from(text: String) -> Self {
        Self { text, topic: None }
    }
}

/// The topics of the public lists of notes, which have only sentences and which a caller can change.
#[derive(Debug, Default)]
pub(super) struct Topics(BTreeMap<String, Topic>);

impl Topics {
    /// Keeps the topic of a note, and returns its sentence.
    pub(super) fn keep(&mut self, Note { text, topic }: Note) -> String {
        self.0.extend(topic.map(|topic| (text.clone(), topic)));
        text
    }

    pub(super) fn of(&self, sentence: &str) -> Option<&Topic> {
        self.0.get(sentence)
    }

    /// Returns the effect that a note reports as unobserved.
    pub(super) fn unobserved_effect(&self, sentence: &str) -> Option<&str> {
        if let Some(Topic::Unobserved(effect)) = self.of(sentence) { Some(effect) } else { None }
    }
}
