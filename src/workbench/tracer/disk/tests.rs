use std::collections::{BTreeMap, BTreeSet};
use std::fs::Permissions;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _, symlink};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime};

use rustix::fs::{CWD, RenameFlags, renameat_with};

use super::*;

const PAGE: usize = PAGE_BYTES as usize;

/// A real folder whose changes reach the model, as the tracer would pass them.
struct Machine {
    root: PathBuf,
    disk: Disk,
}

/// The bytes of each file and the target of each symbolic link. A folder has `None`.
type Tree = BTreeMap<String, Option<Vec<u8>>>;

impl Machine {
    fn new() -> Self {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let name = format!("messenger-disk-{}-{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed));
        let root = std::env::temp_dir().canonicalize().unwrap().join(name);
        fs::create_dir(&root).unwrap();
        Self { disk: Disk::new(&root, Loss::DataAndNames), root }
    }

    fn call(&mut self, change: Change, make: impl FnOnce() -> io::Result<usize>) -> bool {
        let begun = self.disk.begin(change);
        let result = make();
        self.disk.finish(&begun, result.as_ref().map_or(-1, |&count| count as i64));
        result.is_ok()
    }

    fn create(&mut self, name: &str) -> bool {
        let path = self.root.join(name);
        self.call(Change::Create(path.clone()), || File::create_new(path).map(|_| 0))
    }

    fn mkdir(&mut self, name: &str) -> bool {
        let path = self.root.join(name);
        self.call(Change::Create(path.clone()), || fs::create_dir(path).map(|()| 0))
    }

    fn link(&mut self, from: &str, to: &str) -> bool {
        let (from, to) = (self.root.join(from), self.root.join(to));
        self.call(Change::Link(to.clone()), || fs::hard_link(from, to).map(|()| 0))
    }

    fn remove(&mut self, name: &str) -> bool {
        let path = self.root.join(name);
        let remove = || fs::remove_file(&path).or_else(|_| fs::remove_dir(&path)).map(|()| 0);
        self.call(Change::Remove(path.clone()), remove)
    }

    fn rename(&mut self, from: &str, to: &str, flags: RenameFlags) -> bool {
        let (from, to) = (self.root.join(from), self.root.join(to));
        let is_exchange = flags == RenameFlags::EXCHANGE;
        let change = Change::Rename { from: Some(from.clone()), to: Some(to.clone()), is_exchange };
        self.call(change, || Ok(renameat_with(CWD, from, CWD, to, flags).map(|()| 0)?))
    }

    fn write(&mut self, name: &str, offset: usize, data: &[u8]) {
        self.write_with(name, offset, data, false);
    }

    fn write_with(&mut self, name: &str, offset: usize, data: &[u8], is_synchronous: bool) {
        let file = self.root.join(name);
        let bytes = offset as u64..(offset + data.len()) as u64;
        let change = Change::Write { file: file.clone(), bytes, is_synchronous };
        assert!(self.call(change, || open_to_write(&file)?.write_at(data, offset as u64)));
    }

    fn truncate(&mut self, name: &str, length: usize) {
        let file = self.root.join(name);
        let change = Change::Resize { file: file.clone(), cleared: length as u64..u64::MAX };
        assert!(self.call(change, || open_to_write(&file)?.set_len(length as u64).map(|()| 0)));
    }

    /// Creates a file that is completely durable.
    fn store(&mut self, name: &str, data: &[u8]) {
        assert!(self.create(name));
        self.write(name, 0, data);
        self.disk.sync_all();
    }

    fn sync(&mut self, name: &str) {
        self.disk.sync(&self.root.join(name), &WHOLE_FILE);
    }

    fn fail_sync(&mut self, name: &str) {
        self.disk.fail_sync(&self.root.join(name), &WHOLE_FILE);
    }

    fn lose_power(&mut self, loss: Loss, seed: u64) -> DiskEffect {
        self.disk.lose_power(loss, &mut Rng::with_seed(seed))
    }

    fn read(&self, name: &str) -> Vec<u8> {
        fs::read(self.root.join(name)).unwrap()
    }

    fn metadata(&self, name: &str) -> Metadata {
        fs::symlink_metadata(self.root.join(name)).unwrap()
    }

    fn tree(&self) -> Tree {
        let entry = |(path, metadata): (PathBuf, Metadata)| {
            let bytes = match path.read_link() {
                Ok(target) => Some(target.into_os_string().into_encoded_bytes()),
                Err(_) => metadata.is_file().then(|| fs::read(&path).unwrap()),
            };
            (path.strip_prefix(&self.root).unwrap().display().to_string(), bytes)
        };
        walk(&self.root).unwrap().into_iter().map(entry).collect()
    }

    /// The names, each with the text of its file.
    fn listing(&self) -> String {
        let entry = |(name, bytes): (String, Option<Vec<u8>>)| match bytes {
            Some(bytes) => format!("{name}={}", String::from_utf8_lossy(&bytes)),
            None => format!("{name}/"),
        };
        self.tree().into_iter().map(entry).collect::<Vec<_>>().join(" ")
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.root).unwrap();
    }
}

/// Returns all results of `examine` after power losses that follow `run`.
fn outcomes<T: Ord>(loss: Loss, run: impl Fn(&mut Machine), examine: impl Fn(&Machine) -> T) -> Vec<T> {
    let outcome = |seed| {
        let mut machine = Machine::new();
        run(&mut machine);
        assert_eq!(machine.lose_power(loss, seed).failure, None);
        examine(&machine)
    };
    (0..60).map(outcome).collect::<BTreeSet<_>>().into_iter().collect()
}

fn contents(run: impl Fn(&mut Machine)) -> Vec<Vec<u8>> {
    outcomes(Loss::Data, run, |machine| machine.read("file"))
}

fn listings(run: impl Fn(&mut Machine)) -> Vec<String> {
    outcomes(Loss::DataAndNames, run, Machine::listing)
}

#[test]
fn an_append_never_changes_synced_bytes() {
    let present: Vec<u8> = (1..=250).cycle().take(2_000).collect();
    let states = contents(|machine| {
        machine.store("file", &present[..700]);
        machine.write("file", 700, &present[700..]);
    });
    assert!(states.iter().all(|state| state.starts_with(&present[..700])));
    assert!(states.contains(&present[..700].to_vec()) && states.contains(&present));
    assert!(states.iter().any(|state| state.contains(&0)));
    assert!(states.iter().any(|state| (701..2_000).contains(&state.len())));
}

#[test]
fn a_file_grows_by_a_truncation_or_a_hole_in_one_step() {
    let lengths = |run: fn(&mut Machine)| {
        let run = |machine: &mut Machine| {
            machine.store("file", b"x");
            run(machine);
        };
        outcomes(Loss::Data, run, |machine| machine.read("file").len())
    };
    assert_eq!(lengths(|machine| machine.truncate("file", 9_000)), [1, 9_000]);
    assert_eq!(lengths(|machine| machine.write("file", 9_000, b"y")), [1, 9_001]);
}

#[test]
fn a_rewritten_file_can_be_empty_but_is_no_mix() {
    let states = contents(|machine| {
        machine.store("file", b"older");
        machine.truncate("file", 0);
        machine.write("file", 0, b"new");
    });
    assert_eq!(states, [&b""[..], b"\0\0\0", b"n", b"ne", b"new", b"older"]);
}

#[test]
fn only_a_new_write_saves_a_page_whose_sync_has_failed() {
    let states = contents(|machine| {
        machine.store("file", &[1; 3 * PAGE]);
        machine.write("file", 0, &[2; 4 * PAGE]);
        machine.fail_sync("file");
        machine.sync("file");
        assert_eq!(machine.read("file"), [2; 4 * PAGE]);

        machine.write("file", PAGE + 7, &[2]);
        machine.sync("file");
    });
    assert_eq!(states, [[[1; PAGE], [2; PAGE], [1; PAGE], [0; PAGE]].concat()]);
}

#[test]
fn a_failed_sync_does_not_undo_a_truncation() {
    let states = contents(|machine| {
        machine.store("file", &[1; 2 * PAGE]);
        machine.truncate("file", 0);
        machine.truncate("file", 2 * PAGE);
        machine.fail_sync("file");
        machine.sync("file");
    });
    assert_eq!(states, [[0; 2 * PAGE]]);
}

#[test]
fn a_synchronous_write_saves_only_its_pages() {
    let run = |machine: &mut Machine| {
        machine.store("file", &[1; 2 * PAGE]);
        machine.write("file", 0, &[2]);
        machine.write_with("file", PAGE, &[2], true);
    };
    let states = outcomes(Loss::Data, run, |machine| [0, PAGE].map(|offset| machine.read("file")[offset]));
    assert_eq!(states, [[1, 2], [2, 2]]);
}

#[test]
fn a_sync_of_a_mapped_file_saves_only_its_range() {
    let run = |machine: &mut Machine| {
        machine.store("file", &[1]);
        machine.truncate("file", 3 * PAGE);
        let path = machine.root.join("file");
        machine.disk.expect_unseen_writes(&path);
        for page in 0..3 {
            open_to_write(&path).unwrap().write_at(&[2], page * PAGE_BYTES).unwrap();
        }
        machine.disk.sync(&path, &(PAGE_BYTES..PAGE_BYTES + 1));
    };
    let states = outcomes(Loss::Data, run, |machine| [0, 1, 2].map(|page| machine.read("file")[page * PAGE]));
    assert_eq!(states, [[1, 2, 0], [1, 2, 2], [2, 2, 0], [2, 2, 2]]);
}

/// The reference has a copy of the whole file for each moment since its latest sync.
#[test]
fn each_byte_and_the_length_are_from_a_moment_since_the_latest_sync() {
    for seed in 0..300 {
        let mut rng = Rng::with_seed(seed);
        let mut machine = Machine::new();
        machine.store("file", b"");
        let mut moments = vec![Vec::new()];
        let mut appended = Vec::new();

        for value in 1..rng.u8(2..12) {
            let (offset, length) = (rng.usize(..3 * PAGE), machine.read("file").len());
            match rng.u8(..4) {
                0 => machine.truncate("file", offset),
                1 => {
                    machine.sync("file");
                    moments.clear();
                    appended.clear();
                }
                _ => {
                    let data = vec![value; rng.usize(1..2 * PAGE)];
                    machine.write("file", offset, &data);
                    appended.push(length.max(offset + 1)..offset + data.len());
                }
            }
            moments.push(machine.read("file"));
        }

        let effect = machine.lose_power(Loss::Data, seed);
        let left = machine.read("file");
        assert_eq!(effect.losses.is_empty(), moments.last() == Some(&left), "seed {seed}");
        assert!(
            moments.iter().any(|moment| moment.len() == left.len())
                || appended.iter().any(|lengths| lengths.contains(&left.len())),
            "seed {seed}"
        );
        for (index, byte) in left.iter().enumerate() {
            assert!(
                moments.iter().any(|moment| moment.get(index).unwrap_or(&0) == byte),
                "seed {seed}: {index}"
            );
        }
    }
}

#[test]
fn only_the_strict_kind_undoes_a_rename() {
    let replace = |machine: &mut Machine| {
        machine.store("state", b"old");
        machine.create("new");
        machine.write("new", 0, b"new");
        machine.sync("new");
        machine.rename("new", "state", RenameFlags::empty());
    };
    assert_eq!(outcomes(Loss::Data, replace, Machine::listing), ["state=new"]);
    assert_eq!(listings(replace), ["state=new", "state=old"]);

    let replace_durably = |machine: &mut Machine| {
        replace(machine);
        machine.sync("");
    };
    assert_eq!(listings(replace_durably), ["state=new"]);
}

#[test]
fn a_new_folder_needs_a_sync_of_its_parent() {
    let states = listings(|machine| {
        machine.mkdir("wal");
        machine.create("wal/log");
        machine.sync("wal");
    });
    assert_eq!(states, ["", "wal/ wal/log="]);
}

#[test]
fn a_file_that_moves_between_folders_has_one_of_its_names() {
    let moved = |synced: &'static [&str]| {
        listings(|machine| {
            machine.mkdir("a");
            machine.store("a/f", b"x");
            machine.mkdir("b");
            machine.rename("a/f", "b/f", RenameFlags::empty());
            for folder in synced {
                machine.sync(folder);
            }
        })
    };
    assert_eq!(moved(&[]), ["a/ a/f=x", "a/ b/ b/f=x"]);
    assert_eq!(moved(&["a"]), ["a/ b/ b/f=x"]);
    assert_eq!(moved(&["b"]), ["a/ b/ b/f=x"]);
}

#[test]
fn a_new_file_needs_a_sync_of_the_folder_that_it_moves_to() {
    let states = listings(|machine| {
        machine.mkdir("a");
        machine.sync("");
        machine.create("f");
        machine.rename("f", "a/f", RenameFlags::empty());
        machine.sync("");
    });
    assert_eq!(states, ["a/", "a/ a/f="]);
}

#[test]
fn removed_entries_return_with_their_inodes_links_modes_and_times() {
    let time = SystemTime::UNIX_EPOCH + Duration::from_secs(1_000);
    let mut returned = 0;
    for seed in 0..8 {
        let mut machine = Machine::new();
        machine.mkdir("d");
        machine.store("d/f", b"x");
        machine.link("d/f", "d/g");
        symlink("f", machine.root.join("d/s")).unwrap();
        for (name, mode) in [("d/f", 0o440), ("d", 0o750)] {
            File::open(machine.root.join(name)).unwrap().set_modified(time).unwrap();
            fs::set_permissions(machine.root.join(name), Permissions::from_mode(mode)).unwrap();
        }
        machine.disk.sync_all();
        let state = |machine: &Machine| {
            let [file, folder] = ["d/f", "d"].map(|name| machine.metadata(name));
            let times = [&file, &folder].map(|entry| entry.modified().unwrap());
            (
                machine.listing(),
                file.ino(),
                file.created().ok(),
                file.nlink(),
                file.mode(),
                folder.mode(),
                times,
            )
        };
        let before = state(&machine);

        machine.write("d/f", 0, b"unsynced");
        assert!(["d/f", "d/g", "d/s", "d"].iter().all(|name| machine.remove(name)));
        assert_eq!(machine.lose_power(Loss::DataAndNames, seed).failure, None);
        if !machine.tree().is_empty() {
            assert_eq!(state(&machine), before);
            returned += 1;
        }
        assert!(!machine.root.with_extension("removed").exists());
    }
    assert!(returned > 0);
}

const PLACES: [&str; 9] = ["a", "b", "c", "a/a", "a/b", "b/a", "b/b", "a/a/a", "b/a/b"];

/// Makes a random change of names that may fail. Only if `is_lossy`, it can remove a name or add a file.
fn change_a_name(machine: &mut Machine, rng: &mut Rng, is_lossy: bool) {
    let [one, other] = [(); 2].map(|()| PLACES[rng.usize(..PLACES.len())]);
    match rng.u8(..if is_lossy { 9 } else { 5 }) {
        0 => drop(machine.mkdir(one)),
        1..=3 => drop(machine.rename(one, other, RenameFlags::NOREPLACE)),
        4 => drop(machine.rename(one, other, RenameFlags::EXCHANGE)),
        5 => drop(machine.rename(one, other, RenameFlags::empty())),
        6 => drop(machine.link(one, other)),
        7 => drop(machine.remove(one)),
        _ if machine.create(one) => {
            machine.write(one, 0, rng.u32(..).to_string().as_bytes());
            machine.sync(one);
        }
        _ => {}
    }
}

fn sync_a_folder(machine: &mut Machine, rng: &mut Rng) {
    let folder = rng.choice(PLACES.into_iter().chain([""]).collect::<Vec<_>>()).unwrap();
    if machine.root.join(folder).is_dir() {
        machine.sync(folder);
    }
}

fn random_machine(rng: &mut Rng) -> Machine {
    let mut machine = Machine::new();
    (0..40).for_each(|_| change_a_name(&mut machine, rng, true));
    machine.disk.sync_all();
    machine
}

#[test]
fn without_syncs_all_changes_of_names_are_undone_or_none() {
    let mut undone = 0;
    for seed in 0..300 {
        let rng = &mut Rng::with_seed(seed);
        let mut machine = random_machine(rng);
        let synced = machine.tree();
        (0..30).for_each(|_| change_a_name(&mut machine, rng, true));
        let present = machine.tree();

        assert_eq!(machine.lose_power(Loss::DataAndNames, seed).failure, None, "seed {seed}");
        assert!([&synced, &present].contains(&&machine.tree()), "seed {seed}");
        undone += usize::from(machine.tree() != present);
    }
    assert!(undone > 100, "{undone}");
}

#[test]
fn renames_neither_lose_nor_duplicate_a_file() {
    let files = |machine: &Machine| {
        let mut files: Vec<_> = machine.tree().into_values().flatten().collect();
        files.sort();
        files
    };
    for seed in 0..300 {
        let rng = &mut Rng::with_seed(seed);
        let mut machine = random_machine(rng);
        let before = files(&machine);
        for _ in 0..20 {
            (0..3).for_each(|_| change_a_name(&mut machine, rng, false));
            sync_a_folder(&mut machine, rng);
        }

        assert_eq!(machine.lose_power(Loss::DataAndNames, seed).failure, None, "seed {seed}");
        assert_eq!(files(&machine), before, "seed {seed}");
    }
}

#[test]
fn a_path_whose_folders_are_synced_survives() {
    for seed in 0..300 {
        let rng = &mut Rng::with_seed(seed);
        let mut machine = random_machine(rng);
        for _ in 0..15 {
            (0..4).for_each(|_| change_a_name(&mut machine, rng, true));
            sync_a_folder(&mut machine, rng);
        }
        let tree = machine.tree();
        let Some((path, bytes)) = rng.choice(&tree) else { continue };
        Path::new(path).ancestors().skip(1).for_each(|folder| machine.sync(folder.to_str().unwrap()));

        assert_eq!(machine.lose_power(Loss::DataAndNames, seed).failure, None, "seed {seed}");
        assert_eq!(machine.tree().get(path), Some(bytes), "seed {seed}");
    }
}

#[test]
fn the_model_keeps_nothing_of_synced_or_removed_files() {
    let mut machine = Machine::new();
    machine.store("large", &vec![1; 100 * PAGE]);
    for _ in 0..10 {
        machine.create("new");
        machine.write("new", 0, b"x");
        machine.rename("new", "state", RenameFlags::empty());
        machine.sync("");
    }
    machine.write("large", 5, b"x");
    assert_eq!(machine.disk.files.len(), 2);
    assert!(machine.disk.bytes < 2 * PAGE_BYTES, "{}", machine.disk.bytes);

    machine.sync("large");
    machine.sync("state");
    assert_eq!((machine.disk.files.len(), machine.disk.bytes), (0, 0));
    assert_eq!(fs::read_dir(machine.root.with_extension("removed")).unwrap().count(), 0);
}

#[test]
fn a_power_loss_fails_above_the_limit_for_bytes() {
    let failure = |spare: u64| {
        let mut machine = Machine::new();
        machine.store("file", &vec![1; 300 * PAGE]);
        machine.disk.limits.bytes = 300 * (PAGE_BYTES + 64) - 1 + spare;
        machine.truncate("file", 0);
        let failure = machine.lose_power(Loss::Data, 0).failure;
        assert_eq!(machine.lose_power(Loss::Data, 0).failure, None, "the next one works");
        failure
    };
    assert_eq!(failure(1), None);
    assert_eq!(failure(0).unwrap(), "more than 1 MiB of synced data were overwritten, truncated or mapped");
}

#[test]
fn a_power_loss_fails_above_the_limit_for_entries() {
    let failure = |files: usize| {
        let mut machine = Machine::new();
        // Each file has a state and a name, and their folder has a state.
        machine.disk.limits.entries = 2 * 10 + 1;
        assert!((0..files).all(|number| machine.create(&number.to_string())));
        machine.lose_power(Loss::Data, 0).failure
    };
    assert_eq!(failure(10), None);
    assert_eq!(failure(11).unwrap(), "more than 21 files and names had no sync");
}
