//! Runs `messenger bench` in a release build: `cargo bench -p perf -- --rate 50000`.
//!
//! Relative paths start at the root of the workspace.

use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::{env, io};

fn main() -> io::Result<()> {
    // `cargo bench` appends `--bench` to the user's arguments.
    let arguments = env::args_os().skip(1).filter(|argument| argument != "--bench");

    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."));
    cargo.args(["run", "--release", "--", "bench"]).args(arguments);
    Err(cargo.exec())
}
