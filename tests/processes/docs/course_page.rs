//! `docs/course.md`: each task has a command, which prints the shown output, and a note, whose code compiles.

use std::env;
use std::path::Path;
use std::process::Command;

use super::examples::unindented;
use super::guide::blocks;
use crate::support::{example, folder, messenger, messenger_path, run_text};

const PAGE: &str = include_str!("../../../docs/course.md");
const LIBRARY: &str = include_str!("../../../docs/library.md");
const SOLUTION: &str = include_str!("../../../examples/course.rs");
const SUITE: &str = include_str!("../../../src/workbench/grade/suites/the-messenger.toml");

#[test]
fn each_task_has_a_section() {
    let suite: toml::Table = SUITE.parse().unwrap();
    let heading = |task: &toml::Value| ["name", "about"].map(|key| task[key].as_str().unwrap()).join(": ");
    let expected: Vec<_> = suite["task"].as_array().unwrap().iter().map(heading).collect();

    let headings: Vec<_> = PAGE.lines().filter_map(|line| line.strip_prefix("## ")).collect();
    assert_eq!(headings, expected);
}

#[test]
fn each_command_prints_the_shown_output() {
    let binaries = Path::new(messenger_path()).parent().unwrap();
    let path = format!("{}:{}", binaries.display(), env::var("PATH").unwrap());
    let mut sections = PAGE.split("\n## ");
    let (_, start) = sections.next().unwrap().split_once("this shell function").unwrap();
    let definitions = code_block(start, "sh");

    // The options of a node are shown with the same function.
    let options: Vec<_> = LIBRARY.split("\n### ").filter(|section| section.contains("FLAGS=")).collect();
    assert_eq!(options.len(), 2);

    for section in sections.chain(options) {
        let mut shell = Command::new("sh");
        shell.env("PATH", &path).arg("-c").arg([definitions, code_block(section, "sh")].concat());

        let (_, stdout, stderr) = run_text(shell, b"");
        assert!(matches(code_block(section, "text"), &stdout), "{section}\nfound:\n{stdout}{stderr}");
    }
}

#[test]
fn the_code_of_each_note_is_in_the_solution() {
    let solution = unindented(SOLUTION);
    for section in PAGE.split("\n## ").skip(1) {
        let (_, note) = section.split_once("\nLibrary: ").unwrap();
        let text = note.split("```").step_by(2);
        let spans = text.flat_map(|text| text.split('`').skip(1).step_by(2));
        let parts: Vec<_> =
            spans.filter(|span| !span.starts_with("--")).chain(blocks(note).map(|(_, code)| code)).collect();

        assert!(!parts.is_empty(), "{section}");
        for part in parts {
            assert!(solution.contains(&unindented(part)), "expected in examples/course.rs:\n{part}");
        }
    }
}

#[test]
fn the_page_has_the_imports_of_the_solution() {
    let imports = |code: &'static str| -> Vec<_> {
        code.lines().map(str::trim).filter(|line| line.starts_with("use messenger")).collect()
    };
    assert_eq!(imports(code_block(PAGE, "rust")), imports(SOLUTION));
}

#[test]
fn the_solution_passes_the_course() {
    let mut grade = messenger(&["grade", "the-messenger", "--patience", "30", "--jobs", "8", "--store"]);
    grade.arg(folder("solution")).arg("--bin").arg(example("course").get_program());

    let (_, stdout, stderr) = run_text(grade, b"");
    assert!(stdout.ends_with("\n15 of 15 passed\n"), "{stdout}{stderr}");
}

fn code_block<'a>(section: &'a str, language: &str) -> &'a str {
    let (_, rest) = section.split_once(&format!("```{language}\n")).unwrap();
    rest.split_once("```").unwrap().0
}

/// Compares two texts. `…` in the pattern matches a number or a time.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((literal, pattern)) = pattern.split_once('…') else { return pattern == text };
    let Some(value) = text.strip_prefix(literal) else { return false };
    let rest = value.trim_start_matches(|c: char| c.is_ascii_digit() || ".:+-TZ".contains(c));
    rest.len() < value.len() && matches(pattern, rest)
}
