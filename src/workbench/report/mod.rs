//! The report of a test: a page, pictures, and the recorded operations and messages as files for programs.
//!
//! Files have no dates or machine names, so the same test writes the same bytes. Times count from the start of the nodes.

mod edn;
mod finished;
mod json;
pub mod junit;
mod over_time;
pub(super) mod page;
mod pictures;
pub mod runs;
mod timeline;

use std::borrow::Cow;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::Path;

pub use self::edn::last_line;
pub use self::finished::Report;
use crate::workbench::environment::journal::Entry;
use crate::workbench::history::data::Data;
use crate::workbench::history::{CUT, Invocation, write_jsonl};
use crate::workbench::history_file::{Names, write_edn};
use crate::workbench::text::format::with_path;
use crate::workbench::verdict::{Judgement, Results};
use crate::workbench::workload::Workload;
use crate::workbench::world::World;
use crate::workbench::world::plan::Plan;

/// Maximum operations in the history files.
const HISTORY_WRITTEN: usize = 1_000_000;

/// Maximum bytes of a history file. If operations are left out, the file ends with a line that says so.
const HISTORY_BYTES: usize = 128 << 20;

/// Maximum values in the results of operations that change no state. Further operations of this kind are left out, except
/// in the final phase: the history keeps its meaning without them.
const VALUES_WRITTEN: usize = 2_000_000;

/// Writes the recordings into an existing folder: `history.jsonl`, `history.edn`, `journal.jsonl` and `plan.json`.
///
/// `results.json` says that there is no verdict, until [`Report::write`] replaces it. There is no `plan.json` if the history
/// files do not have all operations.
///
/// # Errors
/// The first file that could not be written completely, with its name.
pub fn write_recordings(world: &World, folder: &Path) -> io::Result<()> {
    let written = written(world);
    let is_whole = world.history().len() <= HISTORY_WRITTEN;
    let history = write_whole(&folder.join("history.jsonl"), |file| {
        let mut file = Lines { file, left: HISTORY_BYTES };
        let result = write_jsonl(&written, &mut file);
        let cut = format!(r#"{{"type":"info","process":"nemesis","f":"{CUT}","value":null}}"#);
        file.end(result, is_whole, &cut)
    });
    let edn = write_whole(&folder.join("history.edn"), |file| {
        let mut file = Lines { file, left: HISTORY_BYTES };
        let result = write_edn(&written, world.workload(), &mut file);
        file.end(result, is_whole, &format!("{{:type :info, :process :nemesis, :f :{CUT}, :value nil}}"))
    });
    let journal = write_whole(&folder.join("journal.jsonl"), |file| {
        let mut line = Vec::new();
        world.journal().entries().iter().try_for_each(|entry| {
            line.clear();
            Entry::write(entry, &mut line);
            file.write_all(&line)
        })
    });
    // A plan without some of the operations would be another test.
    let plan = if is_whole {
        write_whole(&folder.join("plan.json"), |file| Plan::write_of(world, file))
    } else {
        Ok(())
    };
    let results =
        "{\n  \"valid\": \"unknown\",\n  \"verdict\": \"incomplete\",\n  \"cut_short\": \"not checked\"\n}\n";
    history.and(edn).and(journal).and(plan).and(write_texts(folder, [("results.json", results)]))
}

/// The operations for the history files.
fn written(world: &World) -> Cow<'_, [Invocation]> {
    let history = &world.history()[..world.history().len().min(HISTORY_WRITTEN)];
    let mut values = 0;
    let is_written = |of: &&Invocation| {
        let is_needed = of.is_final || !world.workload().is_idempotent(of.operation.f);
        values += if is_needed { 0 } else { of.answer().map_or(0, Data::weight) };
        is_needed || values <= VALUES_WRITTEN
    };
    let written: Vec<&Invocation> = history.iter().filter(is_written).collect();
    if written.len() == history.len() {
        Cow::Borrowed(history)
    } else {
        Cow::Owned(written.into_iter().cloned().collect())
    }
}

/// A file of a limited size. Each write is a line. A line beyond the limit is an error.
struct Lines<'a, W> {
    file: &'a mut W,
    /// Bytes until the limit. It is 0 after a line was left out.
    left: usize,
}

impl<W: Write> Lines<'_, W> {
    /// Writes `cut` as the last line if operations are missing. Returns the error in `result`, unless the limit caused it.
    fn end(self, result: io::Result<()>, is_whole: bool, cut: &str) -> io::Result<()> {
        if self.left > 0 {
            result?;
        }
        if is_whole && self.left > 0 { Ok(()) } else { writeln!(self.file, "{cut}") }
    }
}

impl<W: Write> Write for Lines<'_, W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.left = self.left.saturating_sub(line.len());
        if self.left == 0 {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.file.write_all(line)?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Writes a file. An error contains the path of the file.
fn write_whole(path: &Path, write: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>) -> io::Result<()> {
    let written = File::create(path).and_then(|file| {
        let mut file = BufWriter::with_capacity(64 << 10, file);
        write(&mut file)?;
        file.flush()
    });
    written.map_err(with_path(path))
}

/// Writes files with these names and texts. If a file fails, writes the others and returns the first error.
pub(super) fn write_texts<'a>(
    folder: &Path,
    files: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> io::Result<()> {
    let write = |(name, text): (&str, &str)| {
        let path = folder.join(name);
        fs::write(&path, text).map_err(with_path(&path))
    };
    files.into_iter().map(write).fold(Ok(()), io::Result::and)
}

/// Writes `index.html`, `results.json` and the pictures of a recorded history into a folder. `title` names the history.
///
/// # Errors
/// The first file that could not be written, by its name.
pub fn write_recorded(
    folder: &Path,
    title: &str,
    workload: &'static dyn Workload,
    history: &[Invocation],
    judgement: Judgement,
    names: &Names,
) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    let judgement = judgement.renamed(history, workload, names);
    let json = judgement.json();
    let world = World::recorded(workload, names.history(history)).map_err(io::Error::other)?;
    let results = Results::with(&world, judgement);
    let report = Report::new(&world, &results, title);
    let mut pictures = report.pictures();
    for (number, picture) in pictures.found.iter_mut().enumerate() {
        // The usual name of a file can contain a key, and the key of a recorded history can be any text.
        picture.file = format!("picture-{}.svg", number + 1);
    }
    let page = page::page(&report, &pictures, &[]);
    let drawn = pictures.all().map(|picture| write_texts(folder, [(&*picture.file, &*picture.svg)]));
    drawn
        .fold(Ok(()), io::Result::and)
        .and(write_texts(folder, [("results.json", &*format!("{json:#}\n")), ("index.html", &page)]))
}

impl Report<'_> {
    /// Writes the whole report into an existing folder: the [recordings](write_recordings), `index.html`, `results.json`,
    /// `results.edn`, `jepsen.log`, and the pictures that have data. The page links the logs in `node-logs`.
    ///
    /// # Errors
    /// The first file that could not be written completely, with its name. The other files are written if possible.
    pub fn write(&self, folder: &Path) -> io::Result<()> {
        write_recordings(self.world, folder).and(self.write_judged(folder))
    }

    /// Writes the report without the recordings.
    ///
    /// # Errors
    /// See [`write`](Self::write).
    pub fn write_judged(&self, folder: &Path) -> io::Result<()> {
        let (results, pictures) = (self.json(), self.pictures());
        let edn = edn::results(&results);
        let last = if self.cut_short.is_none() { last_line(self.results.verdict) } else { "" };
        let log = [&self.explain().join("\n"), "\n", &edn, "\n\n", last, "\n"].concat();
        let logs = self.world.settings().node_numbers().map(|node| format!("node-logs/n{node}.log"));
        let logs: Vec<_> = logs.filter(|log| folder.join(log).exists()).collect();
        let results = format!("{results:#}\n");
        let page = page::page(self, &pictures, &logs);
        let files =
            [("results.json", &*results), ("results.edn", &edn), ("jepsen.log", &log), ("index.html", &page)];
        let drawn = pictures.all().map(|picture| (&*picture.file, &*picture.svg));
        write_texts(folder, files.into_iter().chain(drawn))
    }

    /// The contents of `results.json`.
    pub fn json(&self) -> serde_json::Value {
        json::results(self)
    }
}
