//! Builds the programs that tests run. They are in other packages, so `cargo test --test NAME` does not build them.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::sync::{LazyLock, Mutex, PoisonError};

use serde_json::{Deserializer, Value};

/// The root of the repository.
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// Cargo in the root of the repository, where it selects the same packages and features as `cargo test`.
pub fn cargo() -> Command {
    let mut command = Command::new(env!("CARGO"));
    command.current_dir(repository());
    command
}

/// The path of the program `messenger`.
pub fn messenger_path() -> &'static str {
    // Without an example, Cargo would leave out the features of dev-dependencies, and compile the library again.
    static PATH: LazyLock<String> =
        LazyLock::new(|| build("messenger", &["--bin", "messenger", "--example", "typed_echo"]));
    &PATH
}

/// The command for a program of `examples` or `tests/nodes`.
pub fn example(name: &str) -> Command {
    static PATHS: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
    // A failed build of one program fails no test of another.
    let mut paths = PATHS.lock().unwrap_or_else(PoisonError::into_inner);
    Command::new(paths.entry(name.to_owned()).or_insert_with(|| build(name, &["--example", name])))
}

/// Builds these targets, and returns the path of the program `name`.
fn build(name: &str, targets: &[&str]) -> String {
    let profile = if cfg!(debug_assertions) { "test" } else { "release" };
    let args = ["build", "--quiet", "--profile", profile, "--message-format", "json-render-diagnostics"];
    let output = cargo().args(args).args(targets).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let products = Deserializer::from_slice(&output.stdout).into_iter::<Value>().map(Result::unwrap);
    let mut named = products.filter(|product| product["target"]["name"] == name);
    named.find_map(|product| product["executable"].as_str().map(str::to_owned)).unwrap()
}
