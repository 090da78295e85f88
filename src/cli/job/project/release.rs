//! The keys `bench-bin` and `bench-build`, with which `bench` measures a program as it ships.

use std::path::Path;

use super::file::{Entry, find};
use super::keys::Given;
use crate::workbench::text::flag::BIN;

/// Each key, and the one that it replaces.
const KEYS: [(&str, &str); 2] = [("bench-bin", "bin"), ("bench-build", "build")];

/// Returns the entries that a command sees.
pub(super) fn select(mut entries: Vec<Entry>, given: &Given<'_>) -> Vec<Entry> {
    // A program of `--bin` in another folder is from the usual build.
    let folder = find(&entries, KEYS[0].0).and_then(|entry| Path::new(entry.text().ok()?).parent());
    let is_beside =
        |bin| folder.is_none_or(|folder| Path::new(bin).parent().is_some_and(|own| own.ends_with(folder)));
    let applies = given.command.get_name() == "bench" && given.flags.value(BIN).is_none_or(is_beside);

    for (key, replaced) in KEYS {
        let Some(index) = entries.iter().position(|entry| entry.key == key) else { continue };
        let mut entry = entries.remove(index);
        if applies {
            entries.retain(|other| other.key != replaced);
            replaced.clone_into(&mut entry.key);
            entries.push(entry);
        }
    }
    entries
}
