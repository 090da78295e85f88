//! `messenger new`: creates a folder with a small node.

use std::fmt::Write as _;
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};

use super::shell::quoted;
use super::terminal::{invalid, print};
use crate::workbench::text::format::with_path;

#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct NewArgs {
    /// Folder to create; the node gets the name of the folder
    #[arg(value_name = "FOLDER")]
    folder: PathBuf,
    /// Language of the node
    #[arg(long, value_enum, default_value_t)]
    lang: Language,
    /// For Rust: folder of messenger's sources [default: the sources of this program]
    #[arg(long, value_name = "FOLDER")]
    path: Option<PathBuf>,
}

const EXAMPLES: &str = "Examples:
  messenger new my-node
  messenger new my-node --lang python

The folder has a node for echo and broadcast, and a README.md with the commands that test it.";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Language {
    #[default]
    Rust,
    Python,
    Go,
    #[value(alias = "javascript")]
    Js,
}

/// The files of a node in one language. Names in braces, such as `{name}`, are replaced.
struct Template {
    /// The path, description and text of each file.
    files: &'static [(&'static str, &'static str, &'static str)],
    /// The command that builds the program, if it needs one.
    build: Option<&'static str>,
    program: &'static str,
    /// The command that measures the throughput of an optimised build.
    bench: &'static str,
    /// The sentence in the README that describes how to switch on retries.
    retry: &'static str,
    ignored: &'static str,
}

impl Language {
    const fn template(self) -> Template {
        match self {
            Self::Rust => Template {
                files: &[
                    ("src/main.rs", "the node", include_str!("new/rust/main.rs")),
                    ("Cargo.toml", "its name and dependencies", include_str!("new/rust/Cargo.toml.txt")),
                ],
                build: Some("cargo build"),
                program: "target/debug/{name}",
                bench: "cargo build --release && messenger bench --bin target/release/{name}",
                retry: "Set `ATTEMPTS` in `src/main.rs` to 100.",
                ignored: "/target\n/store\n",
            },
            Self::Python => Template {
                files: &[("node.py", "the node", include_str!("new/python/node.py"))],
                build: None,
                program: "./node.py",
                bench: "messenger bench --bin ./node.py",
                retry: "Set `RETRY_EVERY` in `node.py` to 0.5.",
                ignored: "/store\n",
            },
            Self::Go => Template {
                files: &[
                    ("main.go", "the node", include_str!("new/go/main.go")),
                    ("go.mod", "its name", include_str!("new/go/go.mod.txt")),
                ],
                build: Some("go build"),
                program: "./{name}",
                bench: "messenger bench --bin ./{name}",
                retry: "Set `retryEvery` in `main.go` to `500 * time.Millisecond`, and build it.",
                ignored: "/{name}\n/store\n",
            },
            Self::Js => Template {
                files: &[("node.js", "the node", include_str!("new/js/node.js"))],
                build: None,
                program: "./node.js",
                bench: "messenger bench --bin ./node.js",
                retry: "Set `RETRY_EVERY` in `node.js` to 500.",
                ignored: "/store\n",
            },
        }
    }
}

/// Creates the folder, and prints the next commands.
pub fn run(args: &NewArgs) -> io::Result<()> {
    let NewArgs { folder, lang, path } = args;
    let name = &name(folder, *lang)?;
    let source = source(path.as_deref(), *lang)?;
    if fs::read_dir(folder).is_ok_and(|mut files| files.next().is_some()) || folder.is_file() {
        return Err(invalid(format!("{} exists: expected a new or an empty folder", folder.display())));
    }
    let Template { files, build, program, bench, retry, ignored } = lang.template();
    let write = |path: &str, text: &str| {
        write(&folder.join(path), &text.replace("{name}", name).replace("{source}", &source))
    };
    let (mut list, mut made) = (String::new(), format!("created {}\n", folder.display()));
    for (path, about, text) in files {
        write(path, text)?;
        // Writing to a string cannot fail.
        let _ = writeln!(list, "- `{path}`: {about}.");
        let _ = writeln!(made, "  {path:<12} {about}");
    }
    write(".gitignore", ignored)?;
    let readme = include_str!("new/README.md.txt")
        .replace("{files}", &(list + "- `store/`: reports of tests; `store/latest` is the newest."))
        .replace("{build}", &build.map_or_else(String::new, |build| format!("Build it: `{build}`.\n\n")))
        .replace("{bench}", bench)
        .replace("{retry}", retry)
        .replace("{bin}", program);
    write("README.md", &readme)?;
    made += "  README.md    how to test it, and the next steps\n\nNext:\n";
    let cd = format!("cd {}", quoted(folder.as_os_str()));
    let test = format!("messenger test -w echo --bin {program} --time-limit 5");
    for command in [Some(&*cd), build, Some(&test)].into_iter().flatten() {
        let _ = writeln!(made, "  {command}");
    }
    let _ = writeln!(made, "\nTo measure its throughput:\n  {bench}");
    print(made.replace("{name}", name).as_bytes())
}

/// Names that Cargo refuses for a program.
const RESERVED: [&str; 4] = ["build", "deps", "examples", "incremental"];

/// Returns the name of the folder, or an error if the language does not accept it for a program.
fn name(folder: &Path, lang: Language) -> io::Result<String> {
    // The path `.` has no name, but its absolute path has one.
    let there = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
    let name = there.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    if lang == Language::Rust && RESERVED.contains(&name) {
        return Err(invalid(format!("folder {name:?}: Cargo reserves this name")));
    }
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    if name.starts_with(|c: char| c.is_ascii_alphabetic()) && name.chars().all(is_plain) {
        return Ok(name.to_owned());
    }
    let expected = "expected ASCII letters, digits, - and _ in its name, and a letter first";
    Err(invalid(format!("folder {:?}: {expected}", folder.display().to_string())))
}

/// Returns the dependency on this crate for `Cargo.toml`. The crate is not in a registry, so the dependency is a path.
fn source(given: Option<&Path>, lang: Language) -> io::Result<String> {
    if lang != Language::Rust {
        let text = "--path: only a node in Rust needs messenger's sources";
        return given.map_or_else(|| Ok(String::new()), |_| Err(invalid(text)));
    }
    let sources = given.unwrap_or(Path::new(env!("CARGO_MANIFEST_DIR")));
    let manifest = fs::read_to_string(sources.join("Cargo.toml")).unwrap_or_default();
    if !manifest.contains(concat!("name = \"", env!("CARGO_PKG_NAME"), "\"")) {
        return Err(invalid(format!(
            "--path: expected the folder of messenger's sources; {} does not contain them",
            sources.display()
        )));
    }
    // In usual paths, Rust's debug format escapes the same characters as TOML.
    Ok(format!("path = {:?}", sources.canonicalize()?.to_string_lossy()))
}

/// Writes a file, and makes it executable if it is a script.
fn write(path: &Path, text: &str) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all).map_err(with_path(path))?;
    fs::write(path, text).map_err(with_path(path))?;
    if text.starts_with("#!") {
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).map_err(with_path(path))?;
    }
    Ok(())
}
