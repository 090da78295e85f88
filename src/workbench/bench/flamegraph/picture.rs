//! Folds and draws stacks with inferno.

use std::io;

use inferno::collapse::Collapse as _;
use inferno::collapse::perf::{self, Folder};
use inferno::{differential, flamegraph};

use super::stacks::Stacks;
use crate::workbench::text::format::printable;

/// Narrower frames are left out, in percent of the width. So a row has at most 1,000 frames.
const WIDTH_MIN: f64 = 0.1;

/// Returns a line for each different stack: its thread and functions with semicolons between them, a space, and its samples.
pub(super) fn fold(stacks: &Stacks) -> io::Result<String> {
    let mut options = perf::Options::default();
    options.event_filter = Some(Stacks::EVENT.to_owned());
    let mut folded = Vec::new();
    Folder::from(options).collapse(stacks.script().as_bytes(), &mut folded)?;
    String::from_utf8(folded).map_err(io::Error::other)
}

/// Merges two folded profiles into one with two counts in each line. `scale` gives `before` as many requests as `after`.
///
/// A stack that has not changed gets equal counts, because the largest difference has the full colour, however small it is.
pub(super) fn difference(
    before: &str,
    scale: f64,
    after: &str,
    has_changed: impl Fn(&str) -> bool,
) -> io::Result<String> {
    let (before, after) = (comparable(before, scale), comparable(after, 1.0));
    let mut merged = Vec::new();
    differential::from_readers(
        differential::Options::default(),
        before.as_bytes(),
        after.as_bytes(),
        &mut merged,
    )?;
    let line = |line: &str| {
        let (start, after) = line.rsplit_once(' ')?;
        let (stack, before) = start.rsplit_once(' ')?;
        Some(format!("{stack} {} {after}\n", if has_changed(stack) { before } else { after }))
    };
    Ok(String::from_utf8_lossy(&merged).lines().filter_map(line).collect())
}

/// Scales the counts, and removes the threads, whose names are those of the programs.
fn comparable(folded: &str, scale: f64) -> String {
    // Most stacks have few samples, so each one passes its rounding error on.
    let mut error = 0.0;
    let line = |line: &str| {
        let (stack, count) = line.split_once(';')?.1.rsplit_once(' ')?;
        let scaled = count.parse::<f64>().ok()? * scale + error;
        error = scaled.fract();
        Some(format!("{stack} {}\n", scaled.trunc()))
    };
    folded.lines().filter_map(line).collect()
}

/// Returns an SVG file for the result of [`fold`] or [`difference`].
pub(super) fn draw(title: &str, folded: &str) -> io::Result<Vec<u8>> {
    let mut options = flamegraph::Options::default();
    options.title = printable(title).into_owned();
    options.min_width = WIDTH_MIN;
    // Names are cut for a picture of 1,200 pixels, and the page shows it narrower.
    options.font_width = 0.72;
    // A function has the same colour in each picture.
    options.hash = true;
    let mut svg = Vec::new();
    flamegraph::from_lines(&mut options, folded.lines(), &mut svg)?;
    Ok(svg)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_compares_equally_many_requests_of_programs_with_other_names() {
        let before = "old;main;parse 1\nold;main;sort 21\n";
        let merged =
            difference(before, 1.5, "new;main;parse 2\nnew;main;sort 5\n", |stack| stack.ends_with("sort"))
                .unwrap();
        let mut lines: Vec<_> = merged.lines().collect();
        lines.sort_unstable();
        assert_eq!(lines, ["main;parse 2 2", "main;sort 32 5"]);
    }
}
