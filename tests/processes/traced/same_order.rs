//! The same handlers send the same messages in the same order, in a process and in a `TestCluster`.

use std::fs;

use crate::support::{example, folder, messenger, run_text};

fn sent<'a>(log: &'a str, node: &str) -> &'a str {
    let prefix = format!("{node} sent ");
    log.lines().find_map(|line| line.strip_prefix(&prefix)).unwrap_or_else(|| panic!("{node}: {log}"))
}

#[test]
fn a_process_and_a_test_cluster_agree() {
    let folder = folder("same-order");
    let mut all = String::new();
    for seed in ["1", "2", "3", "4"] {
        let mut cluster = example("same_order");
        cluster.args([seed, "cluster"]);
        let (_, _, cluster_log) = run_text(cluster, b"");

        let flags =
            "test --sim -w echo --node-count 2 --time-limit 32 --rate 0.2 --latency 10 --seed 1 --bin";
        let mut test = messenger(&flags.split(' ').collect::<Vec<_>>());
        test.arg(example("same_order").get_program()).args(["--", seed]).current_dir(&folder);
        let (status, stdout, stderr) = run_text(test, b"");
        assert_eq!(status, Some(0), "{stdout}{stderr}");

        for node in ["n0", "n1"] {
            let log = fs::read_to_string(folder.join(format!("store/latest/node-logs/{node}.log"))).unwrap();
            assert_eq!(sent(&log, node), sent(&cluster_log, node), "{node}, seed {seed}");
            all += sent(&log, node);
        }
    }
    // A response, a timer between retries, and a duplicate that only the cache has responded to.
    for part in ["accept succeeded", "ignore timer ignore", "refusing error error", "handling ok ok"] {
        assert!(all.contains(part), "{part}: {all}");
    }
}
