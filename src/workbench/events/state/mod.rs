//! The state that a node reports with lines such as `state! role=leader term=3` on its stderr.
//!
//! No file has the states. They follow from the events: a line merges into the state of its node, and a kill clears it.

mod syntax;

use std::collections::BTreeSet;

pub(crate) use self::syntax::fields;
use crate::json::text::beginning;
use crate::workbench::cluster::DISK_EXIT_NOTE;
use crate::workbench::environment::journal::{EventKind, STDERR_GAP_NOTE};
use crate::workbench::world::World;

/// Maximum keys of a node.
const KEYS_MAX: usize = 64;

/// Maximum characters of a key.
const KEY_MAX: usize = 64;

/// Maximum characters of a value.
const VALUE_MAX: usize = 1_000;

/// What an event does to the state of a node.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Update<'a> {
    /// The text after `state!`.
    Fields(&'a str),
    Kill,
    /// The process starts again.
    Restart,
    /// Lines of the node's stderr are missing from here on.
    Gap,
}

impl<'a> Update<'a> {
    pub(crate) fn of_stderr(line: &'a str) -> Option<Self> {
        fields(line).map(Self::Fields)
    }

    pub(crate) fn of_note(note: &str) -> Option<Self> {
        match note {
            DISK_EXIT_NOTE => Some(Self::Restart),
            _ => note.starts_with(STDERR_GAP_NOTE).then_some(Self::Gap),
        }
    }
}

/// Calls `update` for each node whose state an event concerns.
pub(crate) fn for_each_update<'a>(
    event: EventKind<'a>,
    world: &World,
    mut update: impl FnMut(usize, Update<'a>),
) {
    let (node, found) = match event {
        EventKind::Stderr { node, text } => (node, Update::of_stderr(text)),
        EventKind::Note { node: Some(node), text } => (node, Update::of_note(text)),
        EventKind::FaultStart { fault } | EventKind::FaultEnd { fault } => {
            let window = &world.faults()[fault];
            if window.fault.kills() {
                let found =
                    if event == (EventKind::FaultStart { fault }) { Update::Kill } else { Update::Restart };
                window.nodes.iter().for_each(|&node| update(node, found));
            }
            return;
        }
        _ => return,
    };
    if let Some(found) = found {
        update(node, found);
    }
}

/// Whether any node of a test has reported its state.
pub(crate) fn is_reported(world: &World) -> bool {
    world.journal().events.stderr_lines().any(|(_, _, line)| fields(line).is_some())
}

/// Why a state lacks something that its node has written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Omission {
    Keys,
    LongKey,
    LongValue,
    Syntax,
    Gap,
}

impl Omission {
    pub(crate) const fn note(self) -> &'static str {
        match self {
            Self::Keys => "further keys of its state are left out: the limit is 64",
            Self::LongKey => "a key of its state is left out: the limit is 64 characters",
            Self::LongValue => "a value of its state is cut: the limit is 1,000 characters",
            Self::Syntax => "a line of its state is ignored: expected state! KEY=VALUE KEY=VALUE …",
            Self::Gap => "its state can be out of date: its stderr has reached the limit",
        }
    }
}

/// The state of one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct State {
    /// The keys in the order of their first values.
    fields: Vec<(String, String)>,
    pub(crate) is_killed: bool,
    pub(crate) omissions: BTreeSet<Omission>,
}

impl State {
    /// Applies an update. Calls `on_change` with each key that gets another value, and with that value.
    pub(crate) fn apply(&mut self, update: Update<'_>, on_change: impl FnMut(&str, &str)) {
        match update {
            // In real time, the last lines of a process can arrive after its kill.
            Update::Fields(_) if self.is_killed => {}
            Update::Fields(text) => self.merge(text, on_change),
            Update::Kill | Update::Restart => {
                self.is_killed = matches!(update, Update::Kill);
                self.fields.clear();
                self.omissions.retain(|omission| *omission == Omission::Gap);
            }
            Update::Gap => _ = self.omissions.insert(Omission::Gap),
        }
    }

    fn merge(&mut self, text: &str, mut on_change: impl FnMut(&str, &str)) {
        let mut fields = syntax::Fields::new(text);
        for (key, value) in &mut fields {
            let short = beginning(value, VALUE_MAX);
            match self.set(key, &short) {
                Ok(true) => on_change(key, &short),
                Ok(false) => {}
                Err(omission) => _ = self.omissions.insert(omission),
            }
            self.omissions.extend((short != value).then_some(Omission::LongValue));
        }
        self.omissions.extend((!fields.rest.is_empty()).then_some(Omission::Syntax));
    }

    /// Returns whether the value has changed.
    fn set(&mut self, key: &str, value: &str) -> Result<bool, Omission> {
        if let Some((_, old)) = self.fields.iter_mut().find(|(known, _)| known == key) {
            let is_changed = old != value;
            value.clone_into(old);
            return Ok(is_changed);
        }

        if key.chars().count() > KEY_MAX {
            return Err(Omission::LongKey);
        }
        if self.fields.len() == KEYS_MAX {
            return Err(Omission::Keys);
        }
        self.fields.push((key.to_owned(), value.to_owned()));
        Ok(true)
    }

    pub(crate) fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        self.fields.iter().map(|(key, value)| (&**key, &**value))
    }

    /// Returns `role=leader term=3`, with at most `value_max` characters of each value, and the notes of the omissions.
    pub(crate) fn describe(&self, value_max: usize) -> String {
        let fields = self.fields().map(|(key, value)| format!("{key}={}", beginning(value, value_max)));
        let none =
            self.fields.is_empty().then(|| if self.is_killed { "(killed)" } else { "(no state)" }.to_owned());
        let notes = self.omissions.iter().map(|omission| format!("({})", omission.note()));
        fields.chain(none).chain(notes).collect::<Vec<_>>().join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(lines: &[&str]) -> State {
        let mut state = State::default();
        for line in lines {
            state.apply(Update::Fields(line), |_, _| {});
        }
        state
    }

    #[test]
    fn keys_merge_and_only_other_values_are_changes() {
        let mut state = state(&["role=follower term=1", "term=2"]);
        let mut changes = Vec::new();
        state.apply(Update::Fields("term=2 vote=n1 role=leader"), |key, _| changes.push(key.to_owned()));
        assert_eq!(changes, ["vote", "role"]);
        assert_eq!(state.describe(4), "role=lead… term=2 vote=n1");
    }

    #[test]
    fn each_limit_has_a_note() {
        let keys = |count| (0..count).map(|key| format!("k{key}=1")).collect::<Vec<_>>().join(" ");
        let long_key = |length| format!("{}=1", "é".repeat(length));
        let long_value = |length| format!("a={}", "é".repeat(length));
        for (omission, limit, at_limit, above) in [
            (Omission::Keys, "64", keys(KEYS_MAX), keys(KEYS_MAX + 1)),
            (Omission::LongKey, "64", long_key(KEY_MAX), long_key(KEY_MAX + 1)),
            (Omission::LongValue, "1,000", long_value(VALUE_MAX), long_value(VALUE_MAX + 1)),
            (Omission::Syntax, "KEY=VALUE", "a=1".to_owned(), "leader a=1".to_owned()),
        ] {
            assert!(state(&[&at_limit]).omissions.is_empty());
            assert_eq!(state(&[&above]).omissions, [omission].into());
            assert!(omission.note().contains(limit));
        }
        assert!(state(&[&keys(KEYS_MAX + 1), "k0=2"]).describe(1).starts_with("k0=2 k1=1"));
    }

    #[test]
    fn a_kill_clears_all_but_a_gap() {
        let mut state = state(&["a=1", "?"]);
        state.apply(Update::Gap, |_, _| {});
        for (update, text) in
            [(Update::Kill, "killed"), (Update::Fields("a=2"), "killed"), (Update::Restart, "no state")]
        {
            state.apply(update, |_, _| {});
            assert_eq!(state.describe(1), format!("({text}) ({})", Omission::Gap.note()));
        }
    }
}
