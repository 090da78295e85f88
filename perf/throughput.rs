//! Measures the README's echo node through pipes: `cargo run --release -p perf --example throughput`.
//!
//! It uses the driver of `messenger bench`, and compiles no tracer, checker, search or report.

#[cfg(not(unix))]
compile_error!("the reactor needs Unix; elsewhere, use the library to test nodes in virtual time");

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use messenger::internals::measure_echo;
use serde_json::{Deserializer, Value};

const SOURCE: &str = "examples/typed_echo.rs";
const TIME_LIMIT: Duration = Duration::from_secs(10);

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> io::Result<()> {
    if std::env::args_os().len() > 1 {
        return Err(io::Error::other(
            "expected no arguments; for other nodes and loads, use `messenger bench`",
        ));
    }
    if cfg!(debug_assertions) {
        return Err(io::Error::other("a debug build is too slow to measure a node: add --release"));
    }

    let node = build_node()?;
    eprintln!("measuring for {} s", TIME_LIMIT.as_secs());
    writeln!(io::stdout(), "{}", measure_echo(SOURCE, &node, TIME_LIMIT)?)
}

/// Builds the node, and returns its path. It is in this package, so its libraries are compiled already.
fn build_node() -> io::Result<PathBuf> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args([
        "build",
        "--release",
        "--example",
        "readme_node",
        "--message-format",
        "json-render-diagnostics",
    ]);
    cargo.args(["--manifest-path", env!("CARGO_MANIFEST_PATH")]);
    let output = cargo.stderr(Stdio::inherit()).output()?;

    let mut products = Deserializer::from_slice(&output.stdout).into_iter::<Value>().map_while(Result::ok);
    let node = products.find_map(|product| product["executable"].as_str().map(PathBuf::from));
    node.ok_or_else(|| io::Error::other(format!("{SOURCE} cannot be built")))
}
