//! The links from `grades.html` to the reports of a store.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use percent_encoding::percent_decode_str;

use super::folder::{SUBMISSIONS, replace_file};
use crate::workbench::grade::page::{failure_links, without_removed};
use crate::workbench::report::files::check_own_page;
use crate::workbench::report::html::GRADES_PAGE;
use crate::workbench::text::format::with_path;

pub(super) struct Grades {
    folder: PathBuf,
    page: String,
}

impl Grades {
    /// Reads the page of a store. The store of a submission has that of its class.
    pub(super) fn of(store: &Path) -> Option<Self> {
        let store = store.canonicalize().ok()?;
        let class = store.parent().filter(|parent| parent.ends_with(SUBMISSIONS)).and_then(Path::parent);
        [Some(&*store), class].into_iter().flatten().find_map(|folder| {
            let path = folder.join(GRADES_PAGE);
            check_own_page(&path, "grades").ok()?;
            Some(Self { folder: folder.to_owned(), page: fs::read_to_string(path).ok()? })
        })
    }

    /// Returns the canonical paths of the pages of the tasks that did not pass.
    pub(super) fn failures(&self) -> impl Iterator<Item = PathBuf> {
        failure_links(&self.page).filter_map(|link| self.target(link).canonicalize().ok())
    }

    /// Replaces each link to a missing report with a note.
    pub(super) fn mark_removed_reports(&self) -> io::Result<()> {
        let page = without_removed(&self.page, |link| !self.target(link).exists());
        let path = self.folder.join(GRADES_PAGE);
        if page == self.page { Ok(()) } else { replace_file(&path, &page).map_err(with_path(&path)) }
    }

    fn target(&self, link: &str) -> PathBuf {
        self.folder.join(OsStr::from_bytes(&percent_decode_str(link).collect::<Vec<_>>()))
    }
}
