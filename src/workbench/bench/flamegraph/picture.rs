//! Folds and draws stacks with inferno.

use std::io;

use inferno::collapse::Collapse as _;
use inferno::collapse::perf::{self, Folder};
use inferno::flamegraph;

use super::stacks::Stacks;
use crate::workbench::text::format::printable;

/// Narrower frames are left out, in percent of the width. So a row has at most 1,000 frames.
const WIDTH_MIN: f64 = 0.1;

/// Returns an SVG file.
pub(super) fn draw(title: &str, stacks: &Stacks) -> io::Result<Vec<u8>> {
    let mut options = perf::Options::default();
    options.event_filter = Some(Stacks::EVENT.to_owned());
    let mut folded = Vec::new();
    Folder::from(options).collapse(stacks.script().as_bytes(), &mut folded)?;

    let mut options = flamegraph::Options::default();
    options.title = printable(title).into_owned();
    options.min_width = WIDTH_MIN;
    // Names are cut for a picture of 1,200 pixels, and the page shows it narrower.
    options.font_width = 0.72;
    // A function has the same colour in each picture.
    options.hash = true;
    let mut svg = Vec::new();
    flamegraph::from_lines(&mut options, String::from_utf8_lossy(&folded).lines(), &mut svg)?;
    Ok(svg)
}
