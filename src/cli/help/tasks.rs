//! The help for an exercise, such as `3d`, or for a group, such as `3`.

use crate::cli::job::task::{select, test_count};
use crate::cli::print::screen::Screen;
use crate::cli::print::shell::program_name;
use crate::cli::print::text::Text;

/// Returns `None` if the words name no task.
pub(super) fn help(words: &[String], screen: Option<Screen>) -> Option<Text> {
    let name = words.join(" ").to_lowercase();
    let tasks = select(&[name.trim_start_matches("task ").to_owned()]).ok()?;

    let program = program_name();
    let mut screen = screen.unwrap_or_else(Screen::unlimited);
    for task in tasks {
        screen.line(&format!("task {}: {}", task.name, task.about));
        screen.verbatim("flags", task.test.as_deref()?);
        let short = task
            .short_time_limit
            .map(|seconds| format!(" (all but two take {seconds} s)"))
            .unwrap_or_default();
        screen.paragraph("tests", &format!("{}{short}", test_count(task)));
        task.requirements.iter().for_each(|requirement| screen.paragraph("requires", requirement.name()));
        if !task.hint.is_empty() {
            screen.paragraph("hint", &task.hint);
        }
        screen.verbatim("messages", &format!("{program} help {}", task.workload()?));
        screen.verbatim("run it with", &format!("{program} test --task {}", task.number()));
        screen.line("");
    }
    Some(screen.finish())
}
