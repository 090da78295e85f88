//! Restricts a thread and its later processes with Landlock.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use landlock::{
    ABI, Access as _, AccessFs, BitFlags, CompatLevel, Compatible as _, PathBeneath, Ruleset,
    RulesetAttr as _, RulesetCreated, RulesetCreatedAttr as _, RulesetError, Scope,
};
use rustix::fs::{Mode, OFlags, open};
use rustix::process::{DumpableBehavior, set_dumpable_behavior};
use rustix::thread::{CapabilitySet, remove_capability_from_bounding_set};

use crate::workbench::text::format::with_path;

/// The first version that covers `rename` and `truncate`. Linux 6.2 has it.
const VERSION: ABI = ABI::V3;

const WRITABLE_DEVICES: [&str; 5] = ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"];

/// The folder of POSIX semaphores, such as the locks of Python's `multiprocessing`.
const SHARED_MEMORY: &str = "/dev/shm";

/// What root keeps: the use of files that belong to a student, a change of its user, and low ports.
///
/// Other capabilities would let a process read the environment or the memory of the grade.
const CAPABILITIES: CapabilitySet = CapabilitySet::DAC_OVERRIDE
    .union(CapabilitySet::FOWNER)
    .union(CapabilitySet::CHOWN)
    .union(CapabilitySet::SETUID)
    .union(CapabilitySet::SETGID)
    .union(CapabilitySet::NET_BIND_SERVICE);

/// Lets this thread write only in the `writable` folders, and read all other files but the `hidden` ones.
pub(super) fn restrict_thread(writable: &[PathBuf], hidden: &[OsString]) -> io::Result<()> {
    let mut rules = new_rules()
        .map_err(|_| io::Error::other("Landlock is disabled, or the kernel is older than Linux 6.2"))?;
    for folder in writable {
        let access = AccessFs::from_all(VERSION) & !(AccessFs::MakeChar | AccessFs::MakeBlock);
        allow(&mut rules, folder, access).map_err(with_path(folder))?;
    }
    // A missing rule only forbids more, and a file can vanish at any time.
    for device in WRITABLE_DEVICES {
        let _ = allow(&mut rules, device.as_ref(), AccessFs::WriteFile | AccessFs::Truncate);
    }
    // Python lists a folder to import from it, and a rule for a folder holds for all that is below it.
    allow(&mut rules, "/".as_ref(), AccessFs::ReadDir.into())?;
    if !hidden.iter().any(|path| Path::new(path).starts_with(SHARED_MEMORY)) {
        let access = AccessFs::WriteFile | AccessFs::Truncate | AccessFs::MakeReg | AccessFs::RemoveFile;
        let _ = allow(&mut rules, SHARED_MEMORY.as_ref(), access);
    }
    for path in all_but(hidden) {
        let _ = allow(&mut rules, &path, AccessFs::from_read(VERSION));
    }

    // Landlock lets the processes trace this thread, whose memory and descriptors are those of the whole process.
    set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    for capability in (0..u64::BITS).map(|bit| CapabilitySet::from_bits_retain(1 << bit)) {
        if !CAPABILITIES.contains(capability) {
            // This fails for unused numbers, and for other users than root, whose programs get no capability.
            let _ = remove_capability_from_bounding_set(capability);
        }
    }
    rules.restrict_self().map(drop).map_err(io::Error::other)
}

fn new_rules() -> Result<RulesetCreated, RulesetError> {
    Ruleset::default()
        .set_compatibility(CompatLevel::HardRequirement)
        .handle_access(AccessFs::from_all(VERSION))?
        // Signals need Linux 6.12. This level also adapts the rights of a folder to a file.
        .set_compatibility(CompatLevel::BestEffort)
        .scope(Scope::Signal)?
        .create()
}

/// Allows access to a file, or to all files below a folder. The rule of a link does not apply to its target.
fn allow(rules: &mut RulesetCreated, path: &Path, access: BitFlags<AccessFs>) -> io::Result<()> {
    let file = open(path, OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())?;
    rules.add_rule(PathBeneath::new(file, access)).map(drop).map_err(io::Error::other)
}

/// Returns the files and folders that cover all paths but the hidden ones and the folders above them.
///
/// A rule can only allow, and it applies to all that is below its folder.
fn all_but(hidden: &[OsString]) -> Vec<PathBuf> {
    let hidden: BTreeSet<_> = hidden.iter().map(Path::new).collect();
    let above: BTreeSet<_> = hidden.iter().flat_map(|path| path.ancestors().skip(1)).collect();
    let open = above.iter().filter(|folder| !folder.ancestors().any(|path| hidden.contains(path)));
    let entries = open.flat_map(|folder| entries_of(folder));
    entries.filter(|path| !hidden.contains(path.as_path()) && !above.contains(path.as_path())).collect()
}

/// Returns the entries of a folder. If it cannot be listed, as `/home` on a shared server, it returns those entries that
/// the arguments and the variables of this process name.
fn entries_of(folder: &Path) -> BTreeSet<PathBuf> {
    if let Ok(entries) = fs::read_dir(folder) {
        return entries.flatten().map(|entry| entry.path()).collect();
    }
    let words: Vec<_> = env::args_os().chain(env::vars_os().map(|(_, value)| value)).collect();
    let paths =
        words.iter().flat_map(env::split_paths).flat_map(|path| [path.canonicalize().ok(), Some(path)]);
    let entry =
        |path: PathBuf| path.ancestors().find(|entry| entry.parent() == Some(folder)).map(Path::to_owned);
    paths.flatten().filter_map(entry).filter(|entry| entry.file_name().is_some()).collect()
}
