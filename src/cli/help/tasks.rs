//! The help for a task of a built-in suite, such as `3d` or `1-2-1`, or for a group, such as `3`.

use super::page;
use super::words::hyphenated;
use crate::cli::job::task::test_count;
use crate::cli::print::screen::Screen;
use crate::cli::print::shell::program_name;
use crate::cli::print::text::Text;
use crate::workbench::grade::{BUILT_IN, Suite, Task};

/// The page with a section for each task of the course.
const COURSE: &str = include_str!("../../../docs/course.md");

/// Returns `None` if the words name no task.
pub(super) fn help(words: &[String], screen: Option<Screen>) -> Option<Text> {
    // A user can copy a name with its punctuation, or write `1.2.1` for `1-2-1`.
    let name = hyphenated(words.join(" ").trim_end_matches(':')).to_lowercase().replace(['.', '_'], "-");

    let mut screen = screen.unwrap_or_else(Screen::unlimited);
    let (suite, tasks) = BUILT_IN.into_iter().find_map(|(suite, _)| Some((suite, find(suite, &name)?)))?;
    for task in &tasks {
        screen.line(&format!("task {}: {}", task.name, task.about));
        match &task.test {
            Some(flags) => add_test(&mut screen, task, flags)?,
            None => add_conversations(&mut screen, task, suite)?,
        }
        screen.line("");
    }
    Some(screen.finish())
}

/// Returns the tasks of a suite with this name, number or title. The suite's name and `task` can precede it.
fn find(suite: &str, name: &str) -> Option<Vec<Task>> {
    let name = [suite, "task"].iter().fold(name, |name, word| {
        name.strip_prefix(word).and_then(|rest| rest.strip_prefix('-')).unwrap_or(name)
    });
    let suite = Suite::built_in(suite)?;
    // The title of a test can be the name of its workload, which has its own help.
    let has_title = |task: &&Task| task.test.is_none() && hyphenated(&task.about).eq_ignore_ascii_case(name);
    let tasks = match suite.tasks.iter().find(has_title) {
        Some(task) => vec![task],
        None => suite.select(&[name.to_owned()]).ok()?,
    };
    Some(tasks.into_iter().cloned().collect())
}

fn add_test(screen: &mut Screen, task: &Task, flags: &str) -> Option<()> {
    let program = program_name();
    screen.verbatim("flags", flags);
    let short =
        task.short_time_limit.map(|seconds| format!(" (all but two take {seconds} s)")).unwrap_or_default();
    screen.paragraph("tests", &format!("{}{short}", test_count(task)));
    task.requirements.iter().for_each(|requirement| screen.paragraph("requires", requirement.name()));
    if !task.hint.is_empty() {
        screen.paragraph("hint", &task.hint);
    }
    screen.verbatim("messages", &format!("{program} help {}", task.workload()?));
    screen.verbatim("run it with", &format!("{program} test --task {}", task.number()));
    Some(())
}

/// Adds the task's section of [`COURSE`], its hint and its command.
fn add_conversations(screen: &mut Screen, task: &Task, suite: &str) -> Option<()> {
    let heading = format!("{}: {}\n", task.name, task.about);
    page::add(screen, COURSE.split("\n## ").find_map(|section| section.strip_prefix(&heading))?);
    screen.line("");

    let program = program_name();
    screen.paragraph("hint", &task.hint);
    screen.verbatim("setup", &format!("{program} help course"));
    screen.verbatim("run it with", &format!("{program} grade {suite} --task {}", task.name));
    Some(())
}

/// Returns the part of [`COURSE`] that all tasks share, and the list of its tasks.
pub(super) fn course() -> String {
    let mut sections = COURSE.split("\n## ");
    let introduction = sections.next().unwrap_or_default();
    let titles: Vec<_> = sections.filter_map(|section| section.lines().next()).collect();
    format!("{introduction}\n`{} help TASK` describes one task:\n\n- {}", program_name(), titles.join("\n- "))
}
