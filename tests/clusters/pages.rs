//! The list of tests, the grades and the layout of all pages on a phone, in Chromium.

use std::fs;
use std::path::Path;

use messenger::internals::report::runs::write_index;
use serde_json::json;

use crate::browser::{Page, browser};
use crate::report::write_run;
use crate::support::{folder, messenger, run_in};

const CHECKS: &str = include_str!("browser/pages.js");

/// The beginning of two names that differ only after it.
const LONG: &str =
    "2026-autumn-distributed-systems-assignment-three-group-of-the-tuesday-afternoon-class-number";

fn page(folder: &Path) -> Option<Page> {
    Some(Page { browser: browser()?, folder: folder.to_owned() })
}

/// Writes a store whose tests have the numbers from 1 as their seconds.
fn store(name: &str) -> Option<Page> {
    let store = folder(name);
    let comparison = [json!({"program": "./new"}), json!({"program": "./old"})];
    let results = [
        json!({"verdict": "valid", "seed": 2, "nodes": 3, "program": "./failed-once --seed 20"}),
        json!({"verdict": "invalid", "seed": 20, "nodes": 2, "program": format!("{LONG}-1/node"),
               "finding": "wrong-echo", "lines": [{"kind": "finding", "text": "7 responses <b>differ</b>"}]}),
        json!({"verdict": "unknown", "seed": 12, "nodes": 12, "program": format!("{LONG}-2/node"),
               "explanations": ["no cas succeeded for 1,500 ms. Maelstrom reports this as invalid"]}),
        json!({"verdict": "valid", "seed": 3, "task": "3c", "task_failure": "too slow", "program": "./zoë (c++)"}),
        json!({"verdict": "incomplete", "seed": 4, "program": "./node"}),
        json!({"verdict": "valid", "kind": "bench", "program": "./new", "programs": comparison}),
        json!({"verdict": "invalid", "kind": "bench", "program": "./old", "compared": ["./new", "./old"]}),
    ];
    for (second, mut results) in (1..).zip(results) {
        results["workload"] = json!({"name": "echo"});
        write_run(&store, "echo", &format!("20261122T14250{second}.000"), &results.to_string());
    }
    write_index(&store).unwrap();
    page(&store)
}

#[test]
#[ignore = "slow"]
fn the_filter_finds_failures_seeds_and_programs() {
    let Some(store) = store("filter") else { return };
    store.check(&format!("{CHECKS}checkFilter('{LONG}'); await checkLayout();"));
}

#[test]
#[ignore = "slow"]
fn a_new_tab_a_reload_and_back_restore_the_filter() {
    let Some(store) = store("filter-address") else { return };
    let report = "<script>onload = () => setTimeout(() => history.back())</script>";
    fs::write(store.folder.join("echo/20261122T142502.000/index.html"), report).unwrap();
    let checks = format!("{CHECKS}await checkFilterAddress();");
    store.check(&checks);
    store.check_served(&checks);
}

#[test]
#[ignore = "slow"]
fn the_grades_and_the_reports_of_submissions_link_each_other() {
    let root = folder("class-pages");
    let Some(store) = page(&root.join("store")) else { return };
    let names = [format!("{LONG}-1"), format!("{LONG}-2 <b> #&")];
    let scripts =
        [format!("exec '{}' node echo", messenger(&[]).get_program().display()), "exit 1".to_owned()];
    for (name, script) in names.iter().zip(scripts) {
        fs::create_dir_all(root.join("class").join(name)).unwrap();
        fs::write(root.join("class").join(name).join("node.sh"), script).unwrap();
    }
    let task = |name| {
        format!(
            "[[task]]\nname = '{name}'\nabout = ''\ntest = '-w echo --node-count 1 --time-limit 0.3 --rate 50'\n"
        )
    };
    let tasks = ["first-long-task", "second-long-task", "third-long-task"].map(task).concat();
    fs::write(root.join("suite.toml"), format!("about = ''\n{tasks}")).unwrap();
    run_in(&root, "grade suite.toml --submissions class --unconfined --seeds 1 --bin sh -- node.sh", 1);

    let submission = store.folder.join("submissions").join(&names[0]);
    for folder in ["", "latest", "echo/latest"] {
        page(&submission.join(folder)).unwrap().check(&format!(
            "{CHECKS}has(document.title, '{0}'); has(document.querySelector('h1').parentElement.textContent, '{0}');
            has($('grades-link').href, '/class-pages/store/grades.html'); await checkLayout();",
            names[0]
        ));
    }

    fs::create_dir_all(root.join("late/zoe")).unwrap();
    fs::write(root.join("late/zoe/node.sh"), "exit 1").unwrap();
    run_in(&root, "grade suite.toml --submissions late --unconfined --seeds 1 --bin sh -- node.sh", 1);
    let index = store.check(&format!("{CHECKS}await checkLayout(); checkGradeList();"));

    let (_, oldest) = index.rsplit_once("<li><a href=\"").unwrap();
    fs::copy(store.folder.join(oldest.split_once('"').unwrap().0), store.folder.join("index.html")).unwrap();
    store.check(&format!("{CHECKS}await checkLayout(); await checkGrades({names:?});"));
}

#[test]
#[ignore = "slow"]
fn the_page_of_a_benchmark_describes_its_chart_and_its_means() {
    let root = folder("bench-captions");
    let Some(latest) = page(&root.join("store/latest")) else { return };
    for (flags, caption, means) in [
        ("--rate 100,1000", "Solid: median.", 0),
        ("--rate 100 --node-count 2", "The chart has one load.", 2),
    ] {
        run_in(&root, &format!("bench -w echo --time-limit 0.05 --rounds 1 --timeout 60 {flags}"), 0);
        latest.check(&format!(
            "{CHECKS}has(document.querySelector('figcaption').textContent, '{caption}');
            const titles = [...document.querySelectorAll('h3')].map((title) => title.textContent);
            check(titles.filter((title) => title.includes('means over the rounds')).length === {means}, titles);
            await checkLayout();"
        ));
    }
}

#[test]
#[ignore = "slow"]
fn the_charts_and_the_tables_of_a_report_fit_a_phone() {
    let root = folder("phone-pages");
    let Some(latest) = page(&root.join("store/latest")) else { return };
    std::os::unix::fs::symlink(messenger(&[]).get_program(), root.join(LONG)).unwrap();
    for (command, charts) in [
        ("test -w kafka --sim --time-limit 10 --rate 50 --latency 5 --nemesis partition --seed 1", 2),
        ("test -w lin-kv --sim --time-limit 10 --rate 50 --latency 5 --nemesis pause --seed 1", 2),
        (
            &format!(
                "bench -w echo --time-limit 0.05 --rounds 1 --rate 100,1000 --bin ./{LONG} -- node echo"
            ),
            1,
        ),
    ] {
        run_in(&root, command, 0);
        latest.check(&format!(
            "{CHECKS}check(document.querySelectorAll('.axes').length >= {charts}, 'a chart is missing'); await checkLayout();"
        ));
    }
}
