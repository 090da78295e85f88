//! The store: the folder with the reports of all commands.
//!
//! Commands share a store without a lock. Two rules make that safe: a command never reads a report after it has written
//! its page, and only a report with a page is removed.

pub(super) mod clean;
mod contents;
pub(super) mod failure;
mod folder;
mod grades;
mod leftovers;
pub(super) mod size;

pub(super) use self::folder::{FIRST_RUN, SUBMISSIONS, Store, StoreArgs, replace_file};
pub(super) use self::grades::add_grade;
