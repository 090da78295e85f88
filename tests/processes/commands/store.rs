//! A store replaces only what Messenger wrote.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use crate::support::{numbered_folder, run_in};

const TEST: &str = "test -w echo --sim --time-limit 1";

#[test]
fn the_files_of_the_user_stay_in_the_folder_of_a_store() {
    let root = numbered_folder();
    let files = [
        "index.html",
        "grades.html",
        "failed-task",
        "latest",
        "current/notes",
        "class/20260101T000000Z/notes",
    ];
    for file in files {
        fs::create_dir_all(root.join(file).parent().unwrap()).unwrap();
        fs::write(root.join(file), "mine").unwrap();
    }
    fs::create_dir(root.join("echo")).unwrap();
    symlink("../class/20260101T000000Z", root.join("echo/latest")).unwrap();
    let talk = "about = ''\n[[task]]\nname = 'talk'\nabout = ''\nconversation = [{script = '== hello'}]";
    fs::write(root.join("talk.toml"), talk).unwrap();

    let output = run_in(&root, &format!("{TEST} --test-count 2 --store ."), 0);
    assert!(output.contains("note: no list of tests: ./index.html: messenger did not write"), "{output}");
    assert_eq!(output.matches("is not a link to a report").count(), 1, "{output}");
    run_in(&root, "grade talk.toml --bin true --store .", 1);
    assert!(
        run_in(&root, "grade talk.toml --bin true --submissions class --store .", 254)
            .contains("grades.html")
    );
    assert!(run_in(&root, "clean --store .", 0).starts_with("removed 2 reports"));

    assert!(files.iter().all(|file| fs::read_to_string(root.join(file)).unwrap() == "mine"));
    assert!(root.join("echo/latest/notes").exists() && !root.join(".gitignore").exists());
}

#[test]
fn a_new_store_keeps_itself_out_of_git() {
    for words in [TEST, "explore -w broadcast --planted --jobs 1", "grade gossip-glomers --sim --task 1"] {
        let root = numbered_folder();
        run_in(&root, words, words.starts_with("explore").into());
        assert!(fs::read_to_string(root.join("store/.gitignore")).unwrap().ends_with("\n*\n"));
        let report = fs::read_link(root.join("store/latest")).unwrap();
        assert!(
            fs::read_to_string(root.join("store/index.html")).unwrap().contains(report.to_str().unwrap())
        );
    }
}

#[test]
fn clean_removes_cut_reports_and_benchmarks() {
    let root = numbered_folder();
    let report = |words: &str| {
        run_in(&root, words, 0);
        root.join("store/latest").canonicalize().unwrap()
    };
    let [empty, cut, with_picture] = [(); 3].map(|()| report(TEST));
    for (folder, length) in [(&empty, 0), (&cut, 300), (&with_picture, 300)] {
        for entry in fs::read_dir(folder).unwrap().flatten().filter(|entry| entry.path().is_file()) {
            fs::File::options().write(true).open(entry.path()).unwrap().set_len(length).unwrap();
        }
    }
    fs::write(with_picture.join("mine.svg"), "<svg><circle/></svg>").unwrap();
    let benchmark = report("bench --flood --time-limit 0.1");
    report(TEST);

    assert!(run_in(&root, "clean", 0).starts_with("removed 3 reports"));
    assert!([empty, cut, benchmark].iter().all(|folder| !folder.exists()) && with_picture.exists());
}

#[test]
fn the_report_of_a_plan_stays_although_its_link_moves() {
    for words in [
        "test --sim --plan store/latest",
        "test --sim --plan store/latest/",
        "explore --seeds 1 --plan store/latest",
    ] {
        let root = numbered_folder();
        run_in(&root, TEST, 0);
        let first = root.join("store/latest").canonicalize().unwrap();
        run_in(&root, &format!("{words} --store-limit 0"), 0);
        assert!(first.join("plan.json").exists());
    }
}

#[test]
fn no_file_has_the_password() {
    let root = numbered_folder();
    fs::create_dir_all(&root).unwrap();
    let task = "[[task]]\nname = 'a'\nabout = ''\ntest = '-w echo --time-limit 1 --password hunter2'";
    fs::write(root.join("suite.toml"), format!("about = ''\n{task}")).unwrap();
    for (words, status) in [
        (format!("{TEST} --password hunter2"), 0),
        (format!("{TEST} --password=hunter2"), 0),
        ("test --password hunter2 echo".to_owned(), 254),
        ("explore -w echo --seeds 1 --summary summary.json --password hunter2".to_owned(), 0),
        ("grade suite.toml --sim --seeds 1".to_owned(), 0),
    ] {
        let output = run_in(&root, &format!("{words} --junit junit.xml"), status);
        let mut grep = Command::new("grep");
        let found = grep.args(["-rl", "--exclude=suite.toml", "hunter2"]).arg(&root).output().unwrap();
        assert!(found.stdout.is_empty() && !output.contains("hunter2"), "{words}: {found:?} {output}");
    }
}

#[test]
fn the_short_report_of_a_pass_has_the_command_for_the_full_one() {
    for words in ["test --task 1 --sim", "grade gossip-glomers --task 1 --sim"] {
        let root = numbered_folder();
        run_in(&root, words, 0);
        let short = root.join("store/latest").canonicalize().unwrap();
        let mut names: Vec<_> =
            fs::read_dir(&short).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        names.sort();
        let expected = "checksums.txt index.html jepsen.log node-logs plan.json results.edn results.json";
        assert_eq!(names, expected.split(' ').collect::<Vec<_>>());
        assert!(run_in(&root, "logs", 254).contains("has no events, because its test passed"));

        let page = fs::read_to_string(short.join("index.html")).unwrap();
        let (flags, _) = page.split_once("messenger test ").unwrap().1.split_once("</pre>").unwrap();
        assert!(page.len() < 20_000 && flags.contains("--plan"), "{page}");
        run_in(&root, &format!("test {flags}"), 0);
        assert!(run_in(&root, "logs", 0).contains("echo_ok"));
        let [before, after] =
            [short, root.join("store/latest")].map(|report| fs::read(report.join("plan.json")));
        assert!(before.unwrap() == after.unwrap());
    }
}
