//! The modules of `src` import downward only, and without cycles.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use crate::support::repository;

/// The layers of `src`, from the bottom up. Each may import those before it.
const LAYERS: [&str; 22] = [
    "time",
    "burst",
    "label",
    "assertions",
    "json",
    "messages",
    "wire",
    "services",
    "timer",
    "rpc",
    "telemetry",
    "boundary",
    "store",
    "node",
    "kv",
    "reactor",
    "args",
    "workbench",
    "nodes",
    "cli",
    "guide",
    "internals",
];

/// The folders of `src/workbench`, from the bottom up.
const WORKBENCH: [&str; 24] = [
    "text",
    "open_files",
    "search_path",
    "starter",
    "history",
    "checker",
    "trace",
    "environment",
    "relay",
    "cluster",
    "workload",
    "history_file",
    "world",
    "interrupt",
    "verdict",
    "events",
    "tracer",
    "driver",
    "program",
    "report",
    "explore",
    "test_cluster",
    "grade",
    "bench",
];

/// Finds the code of all files of a folder, without tests, comments and strings, by module path.
fn sources(folder: &Path, module: &str, found: &mut BTreeMap<String, String>) {
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let path = entry.path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        let inner = if module.is_empty() { name.to_owned() } else { format!("{module}::{name}") };
        if path.is_dir() {
            sources(&path, &inner, found);
        } else if path.extension().is_some_and(|of| of == "rs") && !["lib", "main", "tests"].contains(&name) {
            let text = fs::read_to_string(&path).unwrap();
            let text = text.split("#[cfg(test)]\nmod tests").next().unwrap();
            found.insert(if name == "mod" { module.to_owned() } else { inner }, code(text));
        }
    }
}

/// Returns a file without comments and strings. In inline modules, `super` becomes `self`.
fn code(text: &str) -> String {
    let (mut code, mut is_inline) = (String::new(), false);
    for line in text.lines() {
        let unquoted: Vec<_> = line.replace("\\\"", "").split('"').step_by(2).map(str::to_owned).collect();
        // A visibility is no import.
        let joined = unquoted.join("").replace("pub(in crate::node)", "pub(crate)");
        let bare = joined.split("//").next().unwrap();
        is_inline = line != "}"
            && (is_inline || !bare.starts_with(' ') && bare.contains("mod ") && bare.ends_with(" {"));
        code += &if is_inline { bare.replacen("super::", "self::", 1) } else { bare.to_owned() };
        code.push('\n');
    }
    code
}

/// Expands `a::{b, c::{d}}` to `a::b` and `a::c::d`.
fn expand(prefix: &str, tree: &str, paths: &mut Vec<String>) {
    let (mut start, mut depth) = (0, 0);
    for (at, c) in tree.char_indices().chain([(tree.len(), ',')]) {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => {
                let part = tree[start..at].trim();
                match part.split_once('{') {
                    Some((head, rest)) => {
                        let inner = rest.trim_end().strip_suffix('}').unwrap();
                        expand(&format!("{prefix}{head}"), inner, paths);
                    }
                    None if part.is_empty() => {}
                    None => paths.push(format!("{prefix}{part}")),
                }
                start = at + 1;
            }
            _ => {}
        }
    }
}

/// Returns a module's path from the root, or `None` if it is in another crate.
fn absolute(module: &str, path: &str, scope: &BTreeMap<String, String>) -> Option<String> {
    let mut segments = path.split("::");
    let mut at: Vec<_> = match segments.next()? {
        "crate" => Vec::new(),
        "self" => module.split("::").collect(),
        "super" => module.rsplit_once("::").map_or(Vec::new(), |(parent, _)| parent.split("::").collect()),
        name => scope.get(name)?.split("::").collect(),
    };
    for segment in segments {
        match segment {
            "super" => drop(at.pop()),
            "self" | "*" => {}
            name => at.push(name),
        }
    }
    Some(at.join("::"))
}

/// Returns the files that a file imports, by `use` or by a path in its code. Re-exports of the root belong to `lib`.
fn imports(module: &str, code: &str, files: &BTreeMap<String, String>) -> BTreeSet<String> {
    let (mut scope, mut trees, mut rest, mut in_use) = (BTreeMap::new(), String::new(), String::new(), false);
    for line in code.split_inclusive(['\n', ';']).map(str::trim) {
        let is_restricted = line.starts_with("pub(");
        let bare = if is_restricted { line.split_once(") ").map_or(line, |(_, bare)| bare) } else { line };
        let bare = bare.strip_prefix("pub ").unwrap_or(bare);
        if let Some(child) = bare.strip_prefix("mod ").and_then(|of| of.strip_suffix(';')) {
            scope.insert(child.to_owned(), format!("{module}::{child}"));
        }
        let tree = bare.strip_prefix("use ");
        in_use |= tree.is_some();
        let kept = if in_use { &mut trees } else { &mut rest };
        *kept += tree.unwrap_or(bare);
        kept.push(' ');
        in_use &= !line.ends_with(';');
    }
    let mut paths = Vec::new();
    for tree in trees.split(';') {
        expand("", tree, &mut paths);
    }
    for path in &mut paths {
        let (whole, alias) = path.split_once(" as ").unwrap_or((path, path));
        let names_parent = whole.strip_suffix("::self").unwrap_or(whole);
        let alias = if alias == whole { names_parent.rsplit("::").next().unwrap() } else { alias };
        if let Some(target) = absolute(module, names_parent, &scope) {
            scope.insert(alias.to_owned(), target);
        }
        *path = names_parent.to_owned();
    }
    let words = rest.split(|c: char| !(c.is_alphanumeric() || c == '_' || c == ':'));
    paths.extend(
        words.map(|word| word.trim_end_matches(':')).filter(|word| word.contains("::")).map(str::to_owned),
    );
    let file_of = |path: String| {
        let mut path = path.as_str();
        while !files.contains_key(path) {
            match path.rsplit_once("::") {
                Some((parent, _)) => path = parent,
                None => return "lib".to_owned(),
            }
        }
        path.to_owned()
    };
    let files = paths.iter().filter_map(|path| absolute(module, path, &scope)).map(file_of);
    files.filter(|file| file != module).collect()
}

#[test]
fn layers_import_downward_only_and_without_cycles() {
    let mut files = BTreeMap::new();
    sources(&repository().join("src"), "", &mut files);
    let layer = |module: &str| {
        let place = LAYERS.iter().position(|layer| Some(*layer) == module.split("::").next());
        place.unwrap_or_else(|| panic!("{module} is in no layer"))
    };
    let mut graph: BTreeMap<_, _> =
        files.iter().map(|(module, code)| (module.clone(), imports(module, code, &files))).collect();
    assert!(graph.values().map(BTreeSet::len).sum::<usize>() > 1_000, "too few imports were found");
    for (module, imports) in &graph {
        for import in imports {
            assert!(import != "lib", "{module} imports a re-export of the root instead of the file");
            assert!(layer(import) <= layer(module), "{module} imports {import}, which is above it");
        }
    }
    // Remove files without imports and files that no other imports, until only cycles are left.
    loop {
        let imported: BTreeSet<_> = graph.values().flatten().cloned().collect();
        let left: BTreeSet<_> = graph.keys().cloned().collect();
        for imports in graph.values_mut() {
            imports.retain(|import| left.contains(import));
        }
        graph.retain(|module, imports| !imports.is_empty() && imported.contains(module));
        if graph.len() == left.len() {
            break;
        }
    }
    assert!(graph.is_empty(), "these files have a cycle of imports: {graph:#?}");
}

#[test]
fn the_folders_of_the_workbench_import_downward_only() {
    let mut files = BTreeMap::new();
    sources(&repository().join("src"), "", &mut files);
    let level = |module: &str| {
        let folder = module.strip_prefix("workbench::")?.split("::").next()?;
        let level = WORKBENCH.iter().position(|known| *known == folder);
        Some(level.unwrap_or_else(|| panic!("{module} is in no folder of the workbench")))
    };

    let mut checked = 0;
    for (module, code) in &files {
        let Some(own) = level(module) else { continue };
        for import in imports(module, code, &files) {
            assert!(
                level(&import).is_none_or(|other| other <= own),
                "{module} imports {import}, which is above it"
            );
            checked += 1;
        }
    }
    assert!(checked > 500, "too few imports were found");
}

#[test]
fn the_pages_list_the_layers_from_the_bottom_up() {
    let listed = |page: &'static str, heading: &str| -> Vec<&str> {
        let (_, section) = page.split_once(heading).unwrap();
        let (table, _) = section.split_once("\n## ").unwrap();
        let rows = table.lines().filter_map(|line| line.strip_prefix("| `"));
        rows.map(|row| row.split('`').next().unwrap()).collect()
    };
    assert_eq!(listed(include_str!("../../docs/architecture.md"), "## Modules"), LAYERS);
    assert_eq!(
        listed(include_str!("../../.github/CONTRIBUTING.md"), "## Folders of the workbench"),
        WORKBENCH
    );
}

/// The core, the simulator and the checkers compile on other systems, which `.ci/run all` also checks with a compiler.
#[test]
fn only_the_shells_need_unix() {
    let mut files = BTreeMap::new();
    sources(&repository().join("src"), "", &mut files);
    let needs_unix = |text: &str| {
        ["mio::", "rustix::", "signal_hook", "os::unix", "os::fd"].iter().any(|word| text.contains(word))
    };
    let driver = [
        "confinement",
        "environment",
        "processes",
        "program",
        "running",
        "shutdown",
        "sparse",
        "start_error",
        "stderr",
        "storage",
        "traced",
        "unread",
    ];
    let driver = driver.map(|file| format!("workbench::driver::{file}"));
    let bench = ["flamegraph::perf", "process", "usage"].map(|file| format!("workbench::bench::{file}"));
    let shells = [
        &[
            "cli",
            "reactor",
            "store::mark",
            "store::private",
            "workbench::open_files",
            "workbench::program",
            "workbench::search_path",
            "workbench::tracer",
        ]
        .map(str::to_owned),
        &driver[..],
        &bench[..],
    ]
    .concat();
    let found: Vec<_> =
        files.iter().filter(|(_, text)| needs_unix(text)).map(|(module, _)| &**module).collect();
    assert!(found.len() > 3, "too few files were found");
    for module in found {
        assert!(shells.iter().any(|shell| module.starts_with(shell.as_str())), "{module} needs Unix");
    }
}
