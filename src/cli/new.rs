//! `messenger new`: creates a folder with a small node.

mod sources;
mod workload;

use std::env;
use std::fmt::Write as _;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};

use self::sources::{Language, write};
use crate::cli::job::project::PROJECT_FILE;
use crate::cli::print::shell::quoted;
use crate::cli::print::terminal::{invalid, print};

#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct NewArgs {
    /// Folder to create; the node gets the name of the folder
    #[arg(value_name = "FOLDER", required_unless_present = "workload")]
    folder: Option<PathBuf>,
    /// Language of the node [default: rust]
    #[arg(long, value_enum)]
    lang: Option<Language>,
    /// Add a workload program, with which you test your own requests; also to the project in the current folder
    #[arg(long)]
    workload: bool,
    /// For Rust: folder of messenger's sources [default: the sources of this program]
    #[arg(long, value_name = "FOLDER")]
    path: Option<PathBuf>,
}

const EXAMPLES: &str = "Examples:
  messenger new my-node
  messenger new my-node --lang python
  messenger new --workload

The folder has a node for echo and broadcast, a messenger.toml, and a README.md with the commands that test it.";

/// The files whose text depends on the folder. Source code is copied as it is, because it has braces of its own.
const MANIFESTS: [&str; 2] = ["Cargo.toml", "go.mod"];

/// The files of a node in one language. Names in braces, such as `{name}`, are replaced in commands and [`MANIFESTS`].
struct Template {
    files: &'static [File],
    /// The command that builds the program, if it needs one.
    build: Option<&'static str>,
    program: &'static str,
    /// The folder for the sources of further programs, if all exercises share one project.
    programs: Option<&'static str>,
    /// The keys for the optimised build that `bench` measures, if it is another one.
    bench_keys: &'static str,
    /// The sentence in the README that describes how to switch on retries.
    retry: &'static str,
    /// The example in the README that calls a service.
    kv: &'static str,
    /// The text of `.gitignore`.
    ignored: &'static str,
}

struct File {
    path: &'static str,
    about: &'static str,
    text: &'static str,
}

impl Language {
    const fn template(self) -> Template {
        match self {
            Self::Rust => Template {
                files: &[
                    File { path: "src/lib.rs", about: "the node", text: include_str!("new/rust/src/lib.rs") },
                    File {
                        path: "src/main.rs",
                        about: "the program that runs it",
                        text: include_str!("new/rust/src/main.rs"),
                    },
                    File {
                        path: "Cargo.toml",
                        about: "its name and dependencies",
                        text: include_str!("new/rust/Cargo.toml.txt"),
                    },
                    File {
                        path: "benches/node.rs",
                        about: "the time of a request, for `cargo bench`",
                        text: include_str!("new/rust/benches/node.rs"),
                    },
                ],
                // With `CARGO_TARGET_DIR`, the tests would run the program of an earlier build.
                build: Some("cargo build --target-dir target"),
                program: "target/debug/{name}",
                programs: Some("src/bin"),
                bench_keys: "bench-bin = \"target/release/{name}\"\nbench-build = \"cargo build --release --target-dir target\"\n",
                retry: "Set `ATTEMPTS` in `src/lib.rs` to 100.",
                kv: include_str!("new/rust/kv.txt"),
                ignored: "/target\n/store\n",
            },
            Self::Python => Template {
                files: &[File {
                    path: "node.py",
                    about: "the node",
                    text: include_str!("new/python/node.py"),
                }],
                build: None,
                program: "./node.py",
                programs: None,
                bench_keys: "",
                retry: "Set `RETRY_EVERY` in `node.py` to 0.5.",
                kv: include_str!("new/python/kv.txt"),
                ignored: "/store\n",
            },
            Self::Go => Template {
                files: &[
                    File { path: "main.go", about: "the node", text: include_str!("new/go/main.go") },
                    File {
                        path: "node.go",
                        about: "messages, calls, timers and services",
                        text: include_str!("new/go/node.go"),
                    },
                    File { path: "go.mod", about: "its name", text: include_str!("new/go/go.mod.txt") },
                ],
                build: Some("go build"),
                program: "./{name}",
                programs: None,
                bench_keys: "",
                retry: "Set `retryEvery` in `main.go` to `500 * time.Millisecond`.",
                kv: include_str!("new/go/kv.txt"),
                ignored: "/{name}\n/store\n",
            },
            Self::Js => Template {
                files: &[File { path: "node.js", about: "the node", text: include_str!("new/js/node.js") }],
                build: None,
                program: "./node.js",
                programs: None,
                bench_keys: "",
                retry: "Set `RETRY_EVERY` in `node.js` to 500.",
                kv: include_str!("new/js/kv.txt"),
                ignored: "/store\n",
            },
        }
    }
}

/// Creates the folder, and prints the next commands.
pub(super) fn run(args: &NewArgs) -> io::Result<()> {
    let folder = args.folder.as_deref().unwrap_or(Path::new("."));
    let is_existing = args.workload && (args.folder.is_none() || folder.join(PROJECT_FILE).exists());
    if !is_existing {
        create_node(folder, args.lang.unwrap_or_default(), args)?;
    }
    if args.workload {
        workload::add(folder, args.lang)?;
    }
    Ok(())
}

fn create_node(folder: &Path, lang: Language, args: &NewArgs) -> io::Result<()> {
    let name = program_name(folder, lang)?;
    let source = dependency_source(args.path.as_deref(), lang)?;
    let has_files = fs::read_dir(folder).is_ok_and(|mut files| files.next().is_some());
    if has_files || folder.is_file() {
        return Err(invalid(format!(
            "{} exists: expected a new or an empty folder; for an existing node, see `messenger help project`",
            folder.display()
        )));
    }

    if lang == Language::Go && is_gopath(folder) {
        return Err(invalid(format!("{} is the GOPATH, where Go builds no module", folder.display())));
    }

    let template = lang.template();
    let module = go_module(&name);
    let package = cargo_package(&name);
    let lang = lang.to_possible_value().expect("no language is hidden");
    let values = [
        ("{name}", &*name),
        ("{module}", &module),
        ("{package}", &package),
        ("{lang}", lang.get_name()),
        ("{source}", &source),
    ];
    let fill = |text: &str| values.iter().fold(text.to_owned(), |text, (from, to)| text.replace(from, to));
    for File { path, text, .. } in template.files {
        let text = if MANIFESTS.contains(path) { fill(text) } else { (*text).to_owned() };
        write(&folder.join(path), &text)?;
    }
    write(&folder.join(PROJECT_FILE), &fill(&template.project_file()))?;
    write(&folder.join(".gitignore"), &fill(template.ignored))?;
    write(&folder.join("README.md"), &fill(&template.readme()))?;

    let commands = if args.workload {
        "\n".to_owned()
    } else {
        "  messenger test --task 1\n\nTo measure its throughput:\n  messenger bench\n".to_owned()
    };
    print((template.instructions(folder) + &commands).replace("{name}", &name).as_bytes())
}

/// What the project file is for.
const PROJECT_ABOUT: &str = "the program to test, and defaults for flags";

const PROGRAMS_ABOUT: &str = "# A source in this folder with the name of a workload, such as g-counter.rs, is the program for that workload.";

/// The paragraph in the README about the program of the next exercise, unless the project has [`Template::programs`].
const NEXT_FOLDER: &str = "The counter has its own `read`, so it needs a node of its own: `messenger new ../4-counter --lang {lang}`.
In Docker, that command works only if you have mounted the folder above this project.";

impl Template {
    fn project_file(&self) -> String {
        let build = self.build.map(|build| format!("build = \"{build}\"\n")).unwrap_or_default();
        let programs = self.programs.map(|folder| format!("\n{PROGRAMS_ABOUT}\nprograms = \"{folder}\"\n"));
        let keys = build + self.bench_keys + &programs.unwrap_or_default();
        include_str!("new/messenger.toml.txt").replace("{bin}", self.program).replace("{build}", &keys)
    }

    fn readme(&self) -> String {
        let mut files = String::new();
        for File { path, about, .. } in self.files {
            // Writing to a string cannot fail.
            let _ = writeln!(files, "- `{path}`: {about}.");
        }
        let _ = writeln!(files, "- `{PROJECT_FILE}`: {PROJECT_ABOUT}.");
        files += "- `regressions/`: failures that `explore` has saved; commit them.\n";
        files +=
            "- `store/`: reports of tests; `store/latest` is the newest. Above 1 GB, the oldest are removed.";

        let builds = self.build.map(|build| format!(", and run `{build}` first")).unwrap_or_default();
        include_str!("new/README.md.txt")
            .replace("{files}", &files)
            .replace(
                "{next}",
                self.programs.map_or(NEXT_FOLDER, |_| include_str!("new/rust/next.txt").trim_end()),
            )
            .replace("{builds}", &builds)
            .replace("{kv}", self.kv.trim_end())
            .replace("{retry}", self.retry)
    }

    /// Returns the text for the terminal: the created files and the next commands.
    fn instructions(&self, folder: &Path) -> String {
        let mut text = format!("created {}\n", folder.display());
        let files = self.files.iter().map(|file| (file.path, file.about));
        let width = files.clone().map(|(path, _)| path.len()).fold(PROJECT_FILE.len(), usize::max);
        for (path, about) in
            files.chain([(PROJECT_FILE, PROJECT_ABOUT), ("README.md", "how to test it, and the next steps")])
        {
            let _ = writeln!(text, "  {path:<width$} {about}");
        }

        let _ = writeln!(text, "\nNext:\n  cd {}", quoted(folder.as_os_str()));
        text
    }
}

/// Names that Cargo refuses for a program.
const RESERVED: [&str; 4] = ["build", "deps", "examples", "incremental"];

/// Returns the name of the folder, or an error if the language does not accept it for a program.
fn program_name(folder: &Path, lang: Language) -> io::Result<String> {
    // The path `.` has no name, but its absolute path has one.
    let absolute = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
    let name = absolute.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    if lang == Language::Rust && RESERVED.contains(&name) {
        return Err(invalid(format!("folder {name:?}: Cargo reserves this name")));
    }

    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    if name.starts_with(|c: char| c.is_ascii_alphanumeric()) && name.chars().all(is_plain) {
        return Ok(name.to_owned());
    }
    let expected = "expected ASCII letters, digits, - and _ in its name, and a letter or a digit first";
    Err(invalid(format!("folder {:?}: {expected}", folder.display().to_string())))
}

/// Returns a name that Cargo accepts for a package. Only the name of its program can start with a digit.
fn cargo_package(name: &str) -> String {
    if name.starts_with(|c: char| c.is_ascii_digit()) { format!("node-{name}") } else { name.to_owned() }
}

/// Returns a module path from which `go build` makes a program with this name.
///
/// A path without a domain can conflict with a standard package, such as `go` or `time`. After a domain, Go reads a name such
/// as `v2` as a version.
fn go_module(name: &str) -> String {
    let is_version = name.strip_prefix('v').is_some_and(|number| number.parse::<u64>().is_ok());
    if is_version { name.to_owned() } else { format!("example.com/{name}") }
}

/// Whether the folder is in the variable `GOPATH`, or is its default, `~/go`.
fn is_gopath(folder: &Path) -> bool {
    let Ok(folder) = std::path::absolute(folder) else { return false };
    match env::var_os("GOPATH").filter(|paths| !paths.is_empty()) {
        Some(paths) => env::split_paths(&paths).any(|path| path == folder),
        None => env::var_os("HOME").is_some_and(|home| Path::new(&home).join("go") == folder),
    }
}

/// Returns the dependency on this crate for `Cargo.toml`. The crate is not in a registry, so the dependency is a path.
fn dependency_source(given: Option<&Path>, lang: Language) -> io::Result<String> {
    if lang != Language::Rust {
        if given.is_some() {
            return Err(invalid("--path: only a node in Rust needs messenger's sources"));
        }
        return Ok(String::new());
    }

    let sources = given.unwrap_or(Path::new(env!("CARGO_MANIFEST_DIR")));
    let manifest = fs::read_to_string(sources.join("Cargo.toml")).unwrap_or_default();
    if !manifest.contains(concat!("name = \"", env!("CARGO_PKG_NAME"), "\"")) {
        return Err(invalid(format!(
            "--path: expected the folder of messenger's sources; {} does not contain them. A node in Rust needs them; \
             --lang python, go and js do not",
            sources.display()
        )));
    }

    // In usual paths, Rust's debug format escapes the same characters as TOML.
    Ok(format!("path = {:?}", sources.canonicalize()?.to_string_lossy()))
}
