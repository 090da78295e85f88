//! Redis and etcd behind the adapters of `docs/servers.md`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::support::{folder, installed, interpreter, messenger, run_text};

const ADAPTERS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/servers");

/// Runs three nodes. Returns the exit status and the output, or `None` if a program is missing.
fn run(
    server: &str,
    options: &str,
    faults: &[&str],
    adapter: &[&str],
    store: &Path,
) -> Option<(i32, String)> {
    installed(&[server])?;
    let mut command = messenger(&options.split(' ').collect::<Vec<_>>());
    command.args(faults.iter().flat_map(|fault| ["--fault", fault]));
    command.args(["--sim", "--node-count", "3", "--store", store.to_str().unwrap()]);
    command.args(["--bin", interpreter()?, "--", "-B"]).args(adapter);
    command.current_dir(ADAPTERS).env("PYTHONPATH", ADAPTERS);
    let (status, stdout, stderr) = run_text(command, b"");
    Some((status.unwrap(), stdout + &stderr))
}

#[test]
#[ignore = "slow"]
fn redis_with_sentinel_loses_writes_only_in_a_partition() {
    let options = "test --hosts -w g-set --time-limit 18 --rate 10 --seed 1";
    let test = |faults| run("redis-server", options, faults, &["redis_node.py"], &folder("sentinel"));
    let Some((status, output)) = test(&[]) else { return };
    assert_eq!(status, 0, "{output}");

    let (status, output) = test(&["partition n0|n1,n2 at 12s for 5s"]).unwrap();
    assert!(status == 1 && output.contains("lost value"), "{output}");
    assert!(output.contains("faults stopped all that n0 sent to n"), "{output}");
}

#[test]
#[ignore = "slow"]
fn redis_with_sentinel_also_runs_without_isolation() {
    let options = "test -w g-set --time-limit 3 --rate 10 --seed 1";
    let Some((status, output)) =
        run("redis-server", options, &[], &["redis_node.py"], &folder("sentinel-shared"))
    else {
        return;
    };
    assert_eq!(status, 0, "{output}");
}

#[test]
#[ignore = "slow"]
fn only_the_serializable_reads_of_etcd_are_stale() {
    let options = "test --hosts -w lin-kv --time-limit 8 --rate 20 --latency 10 --seed 1";
    let test = |options: &str, adapter| {
        run("etcd", options, &["partition n0|n1,n2 at 3s for 4s"], adapter, &folder("etcd-reads"))
    };
    let Some((status, output)) = test(options, &["etcd_node.py"]) else { return };
    assert_eq!(status, 0, "{output}");

    // In some seeds, the client of n0 waits for writes until the partition ends. Which seeds depends on the machine.
    let options = format!("{options} --test-count 10");
    let (status, output) = test(&options, &["etcd_node.py", "--serializable"]).unwrap();
    assert!(status == 1 && output.contains("not linearizable"), "{output}");
}

#[test]
#[ignore = "slow"]
fn etcd_runs_its_new_program_after_a_restart() {
    let store = folder("etcd-upgrade");
    let [old, new] = ["old", "new"].map(|name| {
        let path = store.join(name);
        fs::write(&path, format!("#!/bin/sh\necho the {name} program >&2\nexec etcd \"$@\"\n")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        path.to_str().unwrap().to_owned()
    });
    let options = "test --hosts -w lin-kv --time-limit 6 --rate 10 --seed 1";
    let adapter = ["etcd_node.py", "--old", &old, "--new", &new];
    let Some((status, output)) = run("etcd", options, &["kill n1 at 2s for 0.5s"], &adapter, &store) else {
        return;
    };
    assert_eq!(status, 0, "{output}");

    let starts = |node| {
        let log = fs::read_to_string(store.join(format!("latest/node-logs/{node}.log"))).unwrap();
        ["the old program", "the new program"].map(|line| log.matches(line).count())
    };
    assert_eq!(["n0", "n1"].map(starts), [[1, 0], [1, 1]]);
}

#[test]
#[ignore = "slow"]
fn etcd_repeats_its_seeds_side_by_side() {
    let options = "explore --hosts -w lin-kv --time-limit 6 --rate 10 --seeds 2 --jobs 2 --check-determinism";
    let faults =
        ["partition n0|n1,n2 at 2s for 1s", "kill n1 at 3s for 0.5s", "power-loss n2 at 4s for 0.5s"];
    let Some((status, output)) = run("etcd", options, &faults, &["etcd_node.py"], &folder("etcd-seeds"))
    else {
        return;
    };
    assert_eq!(status, 0, "{output}");
}

#[test]
#[ignore = "slow"]
fn etcd_stays_linearizable_while_its_members_change() {
    let options = "test --strict --hosts -w ./etcd_members.py --time-limit 15 --rate 20 --seed 1";
    let Some((status, output)) = run(
        "etcd",
        options,
        &["partition n0|n1,n2 at 12s for 2s"],
        &["etcd_node.py"],
        &folder("etcd-members"),
    ) else {
        return;
    };
    assert!(status == 0 && output.contains("steps: add_member"), "{output}");
}
