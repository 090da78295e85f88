//! `messenger clean` and `--store-limit`.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, SystemTime};

use crate::support::{Node, folder, messenger, run_in};

const VALID: &str = "test -w echo --sim --time-limit 1";
const INVALID: &str = "test -w broadcast --sim --planted --time-limit 2 --rate 20 --nemesis loss --nemesis-interval 0.1 --seed 1";

/// Runs a test, and returns the folder of its report.
fn report(root: &Path, words: &str, status: i32) -> PathBuf {
    run_in(root, words, status);
    root.join("store/latest").canonicalize().unwrap()
}

fn name(report: &Path) -> &str {
    report.file_name().unwrap().to_str().unwrap()
}

#[test]
fn only_old_reports_without_foreign_files_are_removed() {
    let root = folder("foreign");
    let store = root.join("store");
    let older_failure = report(&root, INVALID, 1);
    let failure = report(&root, INVALID, 1);
    let [plain, with_data, with_plan, with_note, with_picture, with_log, linked, linked_file, renamed, moved] =
        [(); 10].map(|()| report(&root, VALID, 0));
    let latest = report(&root, "test -w broadcast --sim --time-limit 1 --seed 1", 0);
    let latest_echo = report(&root, VALID, 0);

    let maelstrom = store.join("echo/20200101T000000.000-0500");
    let outside = root.join("outside");
    for folder in [&maelstrom, &outside, &with_data.join("data/n1")] {
        fs::create_dir_all(folder).unwrap();
    }
    let files = [
        maelstrom.join("results.edn"),
        maelstrom.join("index.html"),
        outside.join("file"),
        store.join("notes.txt"),
        with_note.join("notes.txt"),
        with_picture.join("mine.svg"),
        with_log.join("node-logs/notes.log"),
    ];
    for file in &files {
        fs::write(file, "a text of the user").unwrap();
    }
    symlink(&outside, with_data.join("data/n1/link")).unwrap();
    let text = fs::read_to_string(with_plan.join("plan.json")).unwrap();
    fs::write(with_plan.join("plan.json"), text.replacen("echo", "ECHO", 1)).unwrap();
    symlink(&linked, store.join("good")).unwrap();
    symlink(linked_file.join("plan.json"), store.join("echo/plan")).unwrap();
    let keep = renamed.with_file_name(format!("{}-keep", name(&renamed)));
    fs::rename(&renamed, &keep).unwrap();

    let kept = store.join("kept").join(name(&moved));
    fs::create_dir(store.join("kept")).unwrap();
    fs::rename(&moved, &kept).unwrap();

    let old = [&older_failure, &plain];
    let listed = run_in(&root, "clean --dry-run", 0);
    assert!(listed.contains("would remove 2 reports"), "{listed}");
    assert!(old.iter().all(|report| report.exists() && listed.contains(name(report))), "{listed}");

    let output = run_in(&root, "clean", 0);
    assert!(output.starts_with("removed 2 reports, freed 0."), "{output}");
    let index = fs::read_to_string(store.join("index.html")).unwrap();
    assert!(old.iter().all(|report| !report.exists() && !index.contains(name(report))));
    for report in
        [failure, with_note, with_picture, with_log, linked, linked_file, keep, kept, latest, latest_echo]
    {
        assert!(report.join("history.jsonl").exists() && index.contains(name(&report)), "{report:?}");
    }
    assert!(files.iter().chain([&with_data, &with_plan]).all(|file| file.exists()));
}

#[test]
fn checksums_survive_a_copy_and_times_decide_without_them() {
    let root = folder("times");
    let [copied, old, old_with_plan, old_with_data, _] = [(); 5].map(|()| report(&root, VALID, 0));
    fs::create_dir(old_with_data.join("data")).unwrap();
    for report in [&old, &old_with_plan, &old_with_data] {
        fs::remove_file(report.join("checksums.txt")).unwrap();
    }
    for file in [copied.join("plan.json"), old_with_plan.join("plan.json"), old_with_data.join("data/notes")]
    {
        let file = fs::File::options().append(true).create(true).open(file).unwrap();
        file.set_modified(SystemTime::now() + Duration::from_secs(60)).unwrap();
    }

    run_in(&root, "clean", 0);
    let are_kept = [copied, old, old_with_plan, old_with_data].map(|report| report.exists());
    assert_eq!(are_kept, [false, false, true, true]);
}

#[test]
fn the_failures_of_a_grade_stay_and_its_removed_passes_are_marked() {
    let root = folder("grades");
    fs::create_dir_all(root.join("class/a b")).unwrap();
    let node = root.join("class/a b/node");
    fs::write(&node, format!("#!/bin/sh\nexec '{}' node echo\n", messenger(&[]).get_program().display()))
        .unwrap();
    fs::set_permissions(node, fs::Permissions::from_mode(0o755)).unwrap();
    let task = |name, limit| {
        format!(
            "[[task]]\nname = '{name}'\nabout = ''\ntest = '-w echo --node-count 1 --time-limit 1'\n{limit}\n"
        )
    };
    let limit = "[[task.limit]]\nwhat = 'nodes'\nvalue = '/nodes'\nmin = 2";
    let tasks = [task("a", ""), task("b", limit), task("c", limit), task("d", "")].concat();
    fs::write(root.join("suite.toml"), format!("about = ''\n{tasks}")).unwrap();
    run_in(&root, "grade suite.toml --submissions class --unconfined --bin ./node --seeds 1 --jobs 1", 1);

    run_in(&root, &format!("{VALID} --store-limit 0"), 0);
    let page = fs::read_to_string(root.join("store/grades.html")).unwrap();
    let document = roxmltree::Document::parse(page.trim_start_matches("<!DOCTYPE html>")).unwrap();
    let cells = document.descendants().filter(|node| node.has_tag_name("td") && node.has_attribute("class"));
    let links: Vec<_> = cells.map(|cell| cell.first_child().unwrap().attribute("href")).collect();
    assert!(
        matches!(links[..], [None, Some(_), Some(_), Some(_)]) && page.contains("(report removed)"),
        "{page}"
    );
    assert!(links.iter().flatten().all(|link| root.join("store").join(link.replace("%20", " ")).exists()));
}

/// Returns the names of the dated pages of grades, the oldest first.
fn dated_pages(store: &Path) -> Vec<String> {
    let names = fs::read_dir(store).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut pages: Vec<_> = names.filter(|name| name.starts_with("grades-")).collect();
    pages.sort();
    pages
}

#[test]
fn each_grade_keeps_its_page_and_each_submission_its_last_ten_failed_grades() {
    let root = folder("several-grades");
    let store = root.join("store");
    let read = |name: &str| fs::read_to_string(store.join(name)).unwrap();
    for submission in ["class/ann", "class/bob", "late/zoe"] {
        fs::create_dir_all(root.join(submission)).unwrap();
        fs::write(root.join(submission).join("node.sh"), "exit 1").unwrap();
    }
    let task = |name| format!("[[task]]\nname = '{name}'\nabout = ''\ntest = '-w echo --node-count 1'\n");
    fs::write(root.join("suite.toml"), format!("about = ''\n{}{}", task("a"), task("b"))).unwrap();
    let grade = |flags: &str| {
        run_in(&root, &format!("grade suite.toml {flags} --unconfined --seeds 1 --bin sh -- node.sh"), 1);
    };

    grade("--submissions class");
    let of_class = read("grades.html");
    // Version 0.2.0 writes only `grades.html`.
    fs::remove_file(store.join(&dated_pages(&store)[0])).unwrap();
    for _ in 0..11 {
        grade("--submissions late --task a");
    }
    fs::write(store.join("grades-20260101T000000.000.html.7.part"), "").unwrap();
    let output = run_in(&root, "clean", 0);
    assert!(output.starts_with("removed 1 report,") && output.contains("kept 14 reports"), "{output}");

    let pages = dated_pages(&store);
    assert_eq!(pages.len(), 12, "{pages:?}");
    assert_eq!([read(&pages[0]), read(&pages[11])], [of_class, read("grades.html")]);
    let index = read("index.html");
    for (number, page) in pages.iter().enumerate() {
        assert_eq!(read(page).contains("(report removed)"), number == 1, "{page}");
        assert!(index.contains(&format!("href=\"{page}\"")), "{page}");
    }
}

#[test]
fn a_running_test_stays() {
    let root = folder("running");
    let mut command = messenger(&["test", "-w", "echo", "--node-count", "1", "--time-limit", "60"]);
    let running = Node::spawn(command.current_dir(&root));
    let folder = (0..6_000).find_map(|_| {
        thread::sleep(Duration::from_millis(10));
        root.join("store/current/node-logs/n0.log").canonicalize().ok()
    });
    let log = folder.expect("the test starts");

    // These tests take the link `current`.
    let [old, _] = [(); 2].map(|()| report(&root, VALID, 0));
    assert!(run_in(&root, "clean", 0).starts_with("removed 1 report,"));
    assert!(log.exists() && !old.exists());
    drop(running);
}

#[test]
fn a_limit_removes_the_oldest_reports_of_earlier_commands() {
    let root = folder("limit");
    assert!(run_in(&root, "clean", 0).starts_with("removed 0 reports"));
    assert!(run_in(&root, "clean --keep 500", 254).contains("expected a size with a unit"));

    let reports = [(); 3].map(|()| report(&root, &format!("{VALID} --seed 1 --store-limit 1GB"), 0));
    let output = run_in(&root, "clean --keep 1GB", 0);
    let megabytes: f64 =
        output.split_once("kept 3 reports (").unwrap().1.split(' ').next().unwrap().parse().unwrap();
    run_in(&root, &format!("clean --keep {}MB", megabytes * 0.8), 0);
    assert_eq!(reports.each_ref().map(|report| report.exists()), [false, true, true]);

    run_in(&root, &format!("test --sim --store-limit 0 --plan store/echo/{}", name(&reports[1])), 0);
    assert_eq!(reports.each_ref().map(|report| report.exists()), [false, true, false]);

    let count = || fs::read_dir(root.join("store/echo")).unwrap().count() - 1;
    run_in(&root, &format!("{VALID} --test-count 3 --store-limit 0"), 0);
    assert_eq!(count(), 3);
    run_in(&root, "explore -w echo --seeds 1 --store-limit 0", 0);
    assert_eq!(count(), 1);

    let task = |name| format!("[[task]]\nname = '{name}'\nabout = ''\ntest = '-w echo --time-limit 1'\n");
    fs::write(root.join("suite.toml"), format!("about = ''\n{}{}", task("a"), task("b"))).unwrap();
    run_in(&root, "grade suite.toml --sim --seeds 1 --store-limit 0", 0);
    assert_eq!(count(), 2);
}
