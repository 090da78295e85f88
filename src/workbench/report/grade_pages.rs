//! The pages of the grades in a store.
//!
//! Each grade of a class has a *dated page*, such as `grades-20261122T142536.123.html`. `grades.html` is a copy of the latest
//! one. All are in one folder, because the links in a page are relative.

use std::fs;
use std::path::{Path, PathBuf};

use super::files::check_own_page;

/// Returns the name of a dated page. `time` is as in the name of a report.
pub(crate) fn dated_name(time: &str) -> String {
    format!("grades-{time}.html")
}

pub(crate) fn is_dated_name(name: &str) -> bool {
    name.replace(|c: char| c.is_ascii_digit(), "0") == dated_name("00000000T000000.000")
}

/// Returns the paths in a store that have the name of a dated page, the newest first.
pub(crate) fn dated_pages(store: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(store).into_iter().flatten().flatten();
    let dated = entries.filter(|entry| entry.file_name().to_str().is_some_and(is_dated_name));
    let mut pages: Vec<_> = dated.map(|entry| entry.path()).collect();
    pages.sort_by(|one, other| other.cmp(one));
    pages
}

/// Returns the text of a page, or `None` if the file is not the page of a grade.
pub(crate) fn read_page(path: &Path) -> Option<String> {
    check_own_page(path, "grades").ok()?;
    fs::read_to_string(path).ok().filter(|page| !page.is_empty())
}

/// Returns the number of submissions in a page.
pub(super) fn submission_count(page: &str) -> usize {
    let rows = page.split_once("<tbody>").and_then(|(_, rest)| rest.split_once("</tbody>"));
    rows.map_or(0, |(rows, _)| rows.matches("</tr>").count())
}
