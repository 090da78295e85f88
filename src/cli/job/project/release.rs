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

    let applies = given.command.get_name() == "bench"
        && given.flags.value(BIN).is_none_or(|bin| is_of_bench_build(Path::new(bin), &entries));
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

/// Whether a program of `--bin` is beside that of `bench-bin`, and is not that of `bin`.
fn is_of_bench_build(program: &Path, entries: &[Entry]) -> bool {
    let path_of = |key| find(entries, key).and_then(|entry| entry.text().ok()).map(Path::new);
    let is_in = |folder| program.parent().is_some_and(|own| own.ends_with(folder));
    path_of("bench-bin").and_then(Path::parent).is_none_or(is_in) && path_of("bin") != Some(program)
}
