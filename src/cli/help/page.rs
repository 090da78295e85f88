//! Prints a page of the manual as plain text.

use crate::cli::print::screen::Screen;
use crate::workbench::text::manual_table::{cells, without_links};

/// Adds a page without its markup. Code is indented, and each row of a table becomes a paragraph.
pub(super) fn add(screen: &mut Screen, page: &str) {
    let mut is_code = false;
    let mut lines = page.lines().peekable();
    while let Some(line) = lines.next() {
        if line.trim_start().starts_with("```") {
            is_code = !is_code;
        } else if is_code {
            screen.verbatim("", &format!("  {line}"));
        } else if line.starts_with('|') {
            // The header of a table is the row before the dashes.
            if lines.next_if(|next| next.starts_with("| ---")).is_none() {
                screen.item(&cells(line).map(plain).collect::<Vec<_>>().join(": "));
            }
        } else {
            // A link can continue in the next line.
            let mut text = line.to_owned();
            while let Some(next) = lines.next_if(|next| !line.is_empty() && continues(next)) {
                text = format!("{text} {}", next.trim_start());
            }
            screen.line(plain(&text).trim_start_matches('#').trim_start());
        }
    }
}

/// Whether a line belongs to the paragraph or item above it.
fn continues(line: &str) -> bool {
    let text = line.trim_start();
    let is_numbered = text.split_once(". ").is_some_and(|(number, _)| number.parse::<u8>().is_ok());
    !(text.is_empty() || is_numbered || ["- ", "```", "|"].iter().any(|start| text.starts_with(start)))
}

fn plain(text: &str) -> String {
    without_links(text).replace("**", "")
}
