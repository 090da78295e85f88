//! The ids of processes, and the times of files and loops in virtual time.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime};

use crate::support::{folder, interpreter};
use crate::test::workbench::assert_valid;
use crate::traced::scenarios::assert_scenarios_hold;

/// A node that responds to `init` and `echo`.
const ECHO: &str = r#"
for line in sys.stdin:
    message = json.loads(line)
    body = dict(message["body"], type=message["body"]["type"] + "_ok", in_reply_to=message["body"]["msg_id"])
    print(json.dumps(dict(src=message["dest"], dest=message["src"], body=body)), flush=True)
"#;

/// Tests an echo node that first runs these statements in `folder`.
fn run_before_echo(python: &str, folder: &Path, statements: &str, options: &[&str]) {
    let script = format!("import json, os, sys\nos.chdir(sys.argv[1])\n{statements}{ECHO}");
    let program = ["--bin", python, "--", "-c", &script, folder.to_str().unwrap()];
    assert_valid(folder, &[&["-w", "echo", "--sim", "--time-limit", "1"], options, &program].concat());
}

#[test]
#[ignore = "slow"]
fn a_program_that_calibrates_itself_in_its_start_computes_for_long_only_once() {
    const CALIBRATE: &str = "
import time
def steps_in_five_microseconds(steps=1):
    start = time.monotonic_ns()
    sum(range(steps))
    return steps if time.monotonic_ns() - start > 5000 else steps_in_five_microseconds(2 * steps)
steps_in_five_microseconds()
assert max(steps_in_five_microseconds() for _ in range(300)) == 1";

    let Some(python) = interpreter() else { return };
    run_before_echo(python, &folder("calibration"), CALIBRATE, &["--node-count", "1"]);
}

#[test]
#[ignore = "slow"]
fn process_ids_are_consistent() {
    assert_scenarios_hold("identity");
}

#[test]
fn file_times_follow_the_clock() {
    assert_scenarios_hold("file_times");
}

#[test]
#[ignore = "slow"]
fn process_ids_are_unique_and_repeat_with_the_seed() {
    let Some(python) = interpreter() else { return };
    let ids = |seed| {
        let folder = folder("unique");
        let options = ["--node-count", "2", "--fault", "kill n0 at 0.3s for 0.1s", "--seed", seed];
        run_before_echo(python, &folder, "os.system('echo $PPID $$ >> ids')", &options);
        let ids = fs::read_to_string(folder.join("ids")).unwrap();
        ids.split_whitespace().map(str::to_owned).collect::<BTreeSet<_>>()
    };

    let first = ids("1");
    assert_eq!(first.len(), 6, "three starts, each with a child: {first:?}");
    assert_eq!(ids("1"), first);
    assert!(ids("2").is_disjoint(&first));
}

#[test]
fn a_node_finds_another_node_in_proc() {
    let Some(python) = interpreter() else { return };
    let statements = r#"
if os.path.exists("holder"):
    assert os.path.isdir("/proc/" + open("holder").read())
else:
    with open("holder", "w") as holder:
        holder.write(str(os.getpid()))
"#;
    run_before_echo(python, &folder("other"), statements, &["--node-count", "2", "--seed", "1"]);
}

#[test]
fn results_of_a_build_keep_the_real_time() {
    let Some(python) = interpreter() else { return };
    // The folders of tests are in Cargo's cache.
    let folder = std::env::temp_dir().join(format!("messenger-identity-{}", std::process::id()));
    fs::create_dir_all(&folder).unwrap();
    let script = "mkdir obj cache; touch cache/CACHEDIR.TAG cache/a obj/a a.o lock; cp /bin/sh program";
    let start = SystemTime::now() - Duration::from_secs(2);
    run_before_echo(
        python,
        &folder,
        &format!("os.system('{script}')"),
        &["--node-count", "1", "--seed", "1"],
    );

    let is_real = |name| {
        (start..SystemTime::now()).contains(&fs::metadata(folder.join(name)).unwrap().modified().unwrap())
    };
    assert_eq!(["cache/a", "obj/a", "a.o", "program", "lock"].map(is_real), [true, true, true, true, false]);
    fs::remove_dir_all(&folder).unwrap();
}
