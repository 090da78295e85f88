//! The links, anchors and file names in all Markdown files of the project lead somewhere.

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::repository;

/// Returns the project's files, without hidden folders other than its own, the output of builds and tests, and symbolic links.
fn files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let (path, kind) = (entry.path(), entry.file_type().unwrap());
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_foreign = (name.starts_with('.') && !matches!(&*name, ".ci" | ".github"))
            || matches!(&*name, "target" | "node_modules")
            || path == repository().join("store");
        if kind.is_file() {
            found.push(path);
        } else if kind.is_dir() && !is_foreign {
            found.extend(files(&path));
        }
    }
    found
}

/// Returns the name and the text of each Markdown file.
pub fn pages() -> Vec<(PathBuf, String)> {
    let is_markdown = |file: &PathBuf| file.extension().is_some_and(|extension| extension == "md");
    let pages = files(repository()).into_iter().filter(is_markdown);
    pages.map(|page| (page.clone(), fs::read_to_string(page).unwrap())).collect()
}

/// Returns the lines outside blocks of code.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    let mut is_code = false;
    page.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

/// Returns the anchors that GitHub gives to the headings of a page.
fn anchors(page: &str) -> Vec<String> {
    let mut anchors = Vec::new();
    for heading in prose(page).filter(|line| line.starts_with('#')) {
        let mut name = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        name.retain(|c| c.is_alphanumeric() || matches!(c, '-' | '_'));
        let mut anchor = name.clone();
        let mut repeats = 0;
        while anchors.contains(&anchor) {
            repeats += 1;
            anchor = format!("{name}-{repeats}");
        }
        anchors.push(anchor);
    }
    anchors
}

/// Returns the targets of the links and images in a line, except those on the web.
fn links(line: &str) -> impl Iterator<Item = &str> {
    let outside_code = line.split('`').step_by(2);
    let targets = outside_code.flat_map(|text| text.split("](").skip(1));
    targets.filter_map(|rest| rest.split(')').next()).filter(|target| !target.contains("://"))
}

/// Returns the words in backticks that name a Markdown file, or a path in a folder of the project.
fn file_names(line: &str) -> impl Iterator<Item = &str> {
    const FOLDERS: [&str; 10] =
        [".ci", ".github", "benches", "docs", "examples", "flamegraphs", "packaging", "perf", "src", "tests"];
    // `messenger new` creates these, or advises them.
    const OF_A_STARTER: [&str; 3] = ["src/main.rs", "benches/node.rs", "src/bin/g-counter.rs"];

    let words = line.split('`').skip(1).step_by(2).flat_map(str::split_whitespace);
    words.filter(|word| {
        let is_in_project = word.split_once('/').is_some_and(|(folder, _)| FOLDERS.contains(&folder));
        let is_page = Path::new(word).extension().is_some_and(|extension| extension == "md");
        let is_pattern = word.contains(['*', '{', '<', '…']) || word.contains("NAME");
        (is_in_project || is_page) && !is_pattern && !OF_A_STARTER.contains(word)
    })
}

#[test]
fn links_lead_to_files_and_headings() {
    let (mut count, mut broken) = (0, Vec::new());
    for (page, text) in pages() {
        for link in prose(&text).flat_map(links) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let has_anchor = || anchors(&fs::read_to_string(&target).unwrap()).iter().any(|it| it == anchor);
            if !(target.exists() && (anchor.is_empty() || has_anchor())) {
                broken.push(format!("{}: {link}", page.display()));
            }
            count += 1;
        }
    }
    assert!(count > 100, "only {count} links");
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn named_files_exist() {
    let (mut count, mut missing) = (0, Vec::new());
    for (page, text) in pages() {
        for name in prose(&text).flat_map(file_names) {
            if !repository().join(name).exists() && !page.with_file_name(name).exists() {
                missing.push(format!("{}: {name}", page.display()));
            }
            count += 1;
        }
    }
    assert!(count > 20, "only {count} names");
    assert!(missing.is_empty(), "missing files:\n{}", missing.join("\n"));
}

#[test]
fn the_contents_list_every_page() {
    let docs = repository().join("docs");
    let contents = fs::read_to_string(docs.join("README.md")).unwrap();
    let listed: Vec<_> = prose(&contents).flat_map(links).chain(["README.md"]).map(Path::new).collect();
    for (page, _) in pages() {
        let Ok(name) = page.strip_prefix(&docs) else { continue };
        assert!(listed.contains(&name), "docs/README.md lacks {}", name.display());
    }
}
