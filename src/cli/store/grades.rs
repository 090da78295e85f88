//! Adds [pages of grades](crate::workbench::report::grade_pages) to a store, and follows their links to its reports.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use percent_encoding::percent_decode_str;

use super::folder::{SUBMISSIONS, replace_file, time_in_name};
use crate::workbench::grade::page::{failure_links, without_removed};
use crate::workbench::report::grade_pages::{dated_name, dated_pages, read_page};
use crate::workbench::report::html::GRADES_PAGE;
use crate::workbench::text::format::with_path;

/// Maximum grades whose failures stay for one submission.
///
/// A limit for the whole store would let a few late submissions displace the grade of their class.
const FAILED_GRADES_MAX: usize = 10;

/// Writes the page of a new grade as a dated page and as `grades.html`.
pub(in crate::cli) fn add_grade(store: &Path, page: &str) -> io::Result<()> {
    let latest = store.join(GRADES_PAGE);
    let now = SystemTime::now();
    // Versions up to 0.2.0 write no dated page.
    if let Some(previous) = read_page(&latest)
        && !dated_pages(store).iter().any(|path| read_page(path).as_ref() == Some(&previous))
    {
        let written = latest.metadata().and_then(|file| file.modified()).unwrap_or(now);
        add_dated_page(store, written.max(SystemTime::UNIX_EPOCH).min(now), &previous)?;
    }
    add_dated_page(store, now, page)?;
    replace_file(&latest, page).map_err(with_path(&latest))
}

/// Writes a page with the first millisecond from `time` that no other page has.
fn add_dated_page(store: &Path, mut time: SystemTime, page: &str) -> io::Result<()> {
    loop {
        let path = store.join(dated_name(&time_in_name(time)));
        match File::create_new(&path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => time += Duration::from_millis(1),
            created => return created.and_then(|_| replace_file(&path, page)).map_err(with_path(&path)),
        }
    }
}

pub(super) struct Grades {
    folder: PathBuf,
    /// The path and the text of each page, the newest first.
    pages: Vec<(PathBuf, String)>,
}

impl Grades {
    /// Reads the pages of a store. The store of a submission has those of its class.
    pub(super) fn of(store: &Path) -> Option<Self> {
        let store = store.canonicalize().ok()?;
        let class = store.parent().filter(|parent| parent.ends_with(SUBMISSIONS)).and_then(Path::parent);
        [Some(&*store), class].into_iter().flatten().find_map(|folder| {
            let paths = [folder.join(GRADES_PAGE)].into_iter().chain(dated_pages(folder));
            let pages: Vec<_> = paths.filter_map(|path| read_page(&path).map(|page| (path, page))).collect();
            (!pages.is_empty()).then(|| Self { folder: folder.to_owned(), pages })
        })
    }

    /// Returns the canonical paths of the pages of the tasks that did not pass, up to [`FAILED_GRADES_MAX`].
    pub(super) fn failures(&self) -> Vec<PathBuf> {
        let mut by_submission = BTreeMap::<_, Vec<Vec<&str>>>::new();
        for (_, page) in &self.pages {
            let links: Vec<_> = failure_links(page).collect();
            for row in links.chunk_by(|one, other| submission_of(one) == submission_of(other)) {
                let grades = by_submission.entry(submission_of(row[0])).or_default();
                // A copy of a page is no further grade.
                if grades.len() < FAILED_GRADES_MAX && !grades.iter().any(|grade| grade == row) {
                    grades.push(row.to_vec());
                }
            }
        }
        let links = by_submission.into_values().flatten().flatten();
        links.filter_map(|link| self.target(link).canonicalize().ok()).collect()
    }

    /// Replaces each link to a missing report with a note. After an error, changes the other pages and returns it.
    pub(super) fn mark_removed_reports(&self) -> io::Result<()> {
        let mut result = Ok(());
        for (path, page) in &self.pages {
            let marked = without_removed(page, |link| !self.target(link).exists());
            if marked != *page {
                let replaced = replace_file(path, &marked).map_err(with_path(path));
                result = result.and(replaced);
            }
        }
        result
    }

    fn target(&self, link: &str) -> PathBuf {
        self.folder.join(OsStr::from_bytes(&percent_decode_str(link).collect::<Vec<_>>()))
    }
}

/// Returns `ann` for a link that starts with `submissions/ann/`.
fn submission_of(link: &str) -> Option<&str> {
    link.split('/').nth(1)
}
