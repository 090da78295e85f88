//! The keys `bench-bin` and `bench-build`, with which `bench` measures a program as it ships.

use std::io;
use std::path::Path;

use super::file::{Entry, find};
use super::keys::Given;
use crate::workbench::text::flag::BIN;

/// Each key, and the one that it replaces.
const KEYS: [(&str, &str); 2] = [("bench-bin", "bin"), ("bench-build", "build")];

/// Returns the entries that a command sees.
pub(super) fn select(mut entries: Vec<Entry>, given: &Given<'_>) -> io::Result<Vec<Entry>> {
    if let (Some(bin), Some(_), None) =
        (find(&entries, "bench-bin"), find(&entries, "build"), find(&entries, "bench-build"))
    {
        return Err(bin.error("this program could be stale: expected the key `bench-build` too"));
    }

    // A program of `--bin` in another folder is from the usual build.
    let folder = find(&entries, KEYS[0].0).and_then(|entry| Path::new(entry.text().ok()?).parent());
    let is_beside =
        |bin| folder.is_none_or(|folder| Path::new(bin).parent().is_some_and(|own| own.ends_with(folder)));
    let is_usual = |bin| {
        find(&entries, "bin").is_some_and(|entry| entry.text().is_ok_and(|usual| Path::new(usual) == bin))
    };
    let applies = given.command.get_name() == "bench"
        && given.flags.value(BIN).is_none_or(|bin| is_beside(bin) && !is_usual(Path::new(bin)));

    for (key, replaced) in KEYS {
        let Some(index) = entries.iter().position(|entry| entry.key == key) else { continue };
        let mut entry = entries.remove(index);
        if applies {
            entries.retain(|other| other.key != replaced);
            replaced.clone_into(&mut entry.key);
            entries.push(entry);
        }
    }
    Ok(entries)
}
