//! `messenger new --workload`: adds a workload program to a project.

use std::path::Path;
use std::{fs, io};

use super::sources::{Language, write};
use crate::cli::job::project::PROJECT_FILE;
use crate::cli::print::terminal::{invalid, print};
use crate::cli::store::replace_file;
use crate::workbench::text::format::with_path;

/// The line of a new project that the workload replaces, and that line in projects of earlier versions.
const DEFAULT_TASKS: [&str; 2] = ["\ntask = \"last\"\n", "\ntask = \"1\"\n"];

/// Writes the program, and prints the next commands. Without a language, the files of the folder select one.
pub(super) fn add(folder: &Path, lang: Option<Language>) -> io::Result<()> {
    let signs = [("go.mod", Language::Go), ("node.js", Language::Js), ("package.json", Language::Js)];
    let found = signs.into_iter().find_map(|(file, lang)| folder.join(file).exists().then_some(lang));
    let files: &[(&str, &str)] = match lang.or(found).unwrap_or_default() {
        Language::Rust | Language::Python => &[("workload.py", include_str!("workload/workload.py"))],
        Language::Js => &[("workload.js", include_str!("workload/workload.js"))],
        Language::Go => &[
            ("workload.sh", include_str!("workload/workload.sh")),
            ("workload/main.go", include_str!("workload/main.go")),
        ],
    };
    if let Some((name, _)) = files.iter().find(|(name, _)| folder.join(name).symlink_metadata().is_ok()) {
        return Err(invalid(format!("--workload: {} exists already", folder.join(name).display())));
    }
    for (name, text) in files {
        write(&folder.join(name), text)?;
    }

    let (program, source) = (format!("./{}", files[0].0), files[files.len() - 1].0);
    let project = folder.join(PROJECT_FILE);
    let flags = match fs::read_to_string(&project).ok().and_then(|text| with_key(&text, &program)) {
        Some(text) => replace_file(&project, &text).map(|()| String::new()).map_err(with_path(&project))?,
        None if project.exists() => format!(" -w {program}"),
        None => format!(" -w {program} --bin YOUR_NODE"),
    };
    let key = if flags.is_empty() { format!(", and named it in {PROJECT_FILE}") } else { String::new() };
    let next = format!(
        "Edit its functions generate and step: see `messenger help workload`. To run it:\n  messenger test{flags}\n"
    );
    print(format!("added the workload program {source}{key}\n{next}").as_bytes())
}

/// Returns a project file with the key `workload`, unless the user has chosen a task or a workload in it.
fn with_key(text: &str, program: &str) -> Option<String> {
    let comment_out = |text: String, line: &str| text.replacen(line, &line.replace("task", "# task"), 1);
    let text = DEFAULT_TASKS.into_iter().fold(text.to_owned(), comment_out);
    let keys: toml::Table = text.parse().ok()?;
    let is_free = !keys.contains_key("task") && !keys.contains_key("workload");
    is_free.then(|| format!("{text}\n# The program that generates the requests of a test, and judges the responses.\nworkload = \"{program}\"\n"))
}
