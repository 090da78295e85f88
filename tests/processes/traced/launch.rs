//! How programs start in virtual time: the search for a program, its environment, and its sources of random numbers.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::{folder, installed, messenger, messenger_path, run_text};

const NODES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/nodes/traced");

/// Returns the command for a short test of a program.
fn test(store: &Path, options: &[&str], program: &[&str]) -> Command {
    let mut command = messenger(&["test", "-w", "unique-ids", "--node-count", "1", "--seed", "1"]);
    command.args(["--time-limit", "1", "--rate", "100", "--store"]).arg(store).args(options);
    command.args(["--bin", program[0], "--"]).args(&program[1..]);
    command
}

/// Runs a test that has to be valid. Returns its stdout.
#[track_caller]
fn valid(command: Command) -> String {
    let (status, stdout, stderr) = run_text(command, b"");
    assert_eq!(status, Some(0), "{stdout}{stderr}");
    stdout
}

fn write(path: &Path, text: &str, mode: u32) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
}

#[test]
fn the_path_needs_only_the_program() {
    let folder = folder("path");
    write(&folder.join("file/node"), "", 0o644);
    fs::create_dir_all(folder.join("folder/node")).unwrap();
    std::os::unix::fs::symlink(messenger_path(), folder.join("node")).unwrap();

    let mut command = test(&folder, &["--sim"], &["node", "node", "unique-ids"]);
    // The empty entry is the working directory.
    command.current_dir(&folder).env("PATH", "missing:file:folder:");
    valid(command);
}

#[test]
fn start_errors_are_those_of_real_time() {
    let folder = folder("errors");
    write(&folder.join("no-first-line"), "exit 0\n", 0o755);
    write(&folder.join("no-interpreter"), "#!/no/such/interpreter\n", 0o755);
    write(&folder.join("not-executable"), "#!/bin/sh\n", 0o644);

    for program in ["./no-first-line", "no-first-line", "./no-interpreter", "not-executable", "missing", "/"]
    {
        let [real, simulated] = [&[][..], &["--sim"]].map(|options| {
            let mut command = test(&folder, options, &[program]);
            command.current_dir(&folder).env("PATH", &folder);
            let (status, _, stderr) = run_text(command, b"");
            (status, stderr)
        });
        assert!(real.1.contains("cannot be started"), "{program}: {real:?}");
        assert_eq!(simulated, real, "{program}");
    }
}

#[test]
fn a_node_sees_the_variables_of_the_user_and_its_data_folder() {
    let folder = folder("variables");
    let script = r#"echo "$DOTNET_EnableDiagnostics $MESSENGER_DATA" > "$MESSENGER_DATA/seen"; exec "$0" node unique-ids"#;
    for (value, expected) in [(None, "0"), (Some("1"), "1")] {
        let mut command = test(&folder, &["--sim"], &["/bin/sh", "-c", script, messenger_path()]);
        command.env_remove("DOTNET_EnableDiagnostics");
        command.envs(value.map(|value| ("DOTNET_EnableDiagnostics", value)));
        valid(command);

        let seen = fs::read_to_string(folder.join("latest/data/n0/seen")).unwrap();
        let (diagnostics, data) = seen.trim_end().split_once(' ').unwrap();
        assert_eq!(diagnostics, expected);
        assert!(!Path::new(data).parent().unwrap().is_symlink(), "{data} outlives the test");
    }
}

/// Builds a Go node that makes garbage. Returns `None` without Go.
fn build_garbage_node(folder: &Path) -> Option<PathBuf> {
    let node = folder.join("node");
    let mut build = Command::new(installed(&["go"])?);
    assert!(
        build.args(["build", "-o"]).arg(&node).arg(format!("{NODES}/garbage.go")).status().unwrap().success()
    );
    Some(node)
}

#[test]
#[ignore = "slow"]
fn a_go_node_repeats_with_other_variables_and_another_store() {
    let folder = folder("go");
    let Some(node) = build_garbage_node(&folder) else { return };

    let journals = [1, 6, 70, 200].map(|length| {
        let store = folder.join("s".repeat(length));
        let mut command = test(&store, &["--sim"], &[node.to_str().unwrap()]);
        command.env_clear().env("GREETING", "hello");
        command.envs([("SHORT", "x".repeat(length)), ("LONG", "x".repeat(100 * length))]);
        valid(command);
        fs::read_to_string(store.join("latest/journal.jsonl")).unwrap()
    });
    assert!(journals[0].contains("hello"));
    assert!(journals.iter().all(|journal| *journal == journals[0]), "see {}", folder.display());
}

#[test]
#[ignore = "slow"]
fn a_go_node_with_garbage_repeats_its_seed_with_stalls() {
    let folder = folder("go-stalls");
    let Some(node) = build_garbage_node(&folder) else { return };

    let journals = [0; 6].map(|_| {
        let stdout =
            valid(test(&folder, &["--sim", "--fault", "stall n0 20ms at 0s"], &[node.to_str().unwrap()]));
        assert!(stdout.contains("stall (once): held"), "{stdout}");
        fs::read_to_string(folder.join("latest/journal.jsonl")).unwrap()
    });
    assert!(journals.iter().all(|journal| *journal == journals[0]), "see {}", folder.display());
}

#[test]
#[cfg(target_arch = "x86_64")]
#[ignore = "slow"]
fn random_numbers_of_the_processor_are_seeded_or_get_a_note() {
    let Some(compiler) = installed(&["g++"]) else { return };
    let folder = folder("hardware-random");
    let node = folder.join("node");
    for (flags, has_note) in [
        ("-DDEVICE", false),
        ("-DDEVICE -DLARGE -static-libstdc++", false),
        ("-DDEVICE -static", false),
        ("-DDEVICE -static -s", true),
        ("-DINSTRUCTION -DLARGE -mrdrnd", true),
        ("-static", false),
        ("-static -s", true),
    ] {
        let mut build = Command::new(&compiler);
        build.args(flags.split(' ')).arg("-o").arg(&node).arg(format!("{NODES}/random.cpp"));
        assert!(build.status().unwrap().success());

        let number = |seed| {
            let mut command =
                messenger(&["test", "-w", "echo", "--sim", "--node-count", "1", "--seed", seed]);
            command.args(["--time-limit", "1", "--bin", "sh", "--", "-c", r#"./node "$0" node echo; exit"#]);
            command.arg(messenger_path()).current_dir(&folder);
            let stdout = valid(command);
            assert_eq!(stdout.contains("RDRAND"), has_note, "{flags}: {stdout}");
            assert_eq!(stdout.contains("if it uses std::random_device"), has_note, "{flags}: {stdout}");
            fs::read_to_string(folder.join("store/latest/node-logs/n0.log")).unwrap()
        };
        let first = number("1");
        if flags.contains("DEVICE") && !has_note {
            assert_eq!(number("1"), first, "{flags}");
            assert_ne!(number("2"), first, "{flags}");
        }
    }
}
