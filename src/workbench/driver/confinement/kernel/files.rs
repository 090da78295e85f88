//! Restricts a thread and its later processes with Landlock.

use std::io;
use std::path::{Path, PathBuf};

use landlock::{
    ABI, Access as _, AccessFs, BitFlags, CompatLevel, Compatible as _, PathBeneath, Ruleset,
    RulesetAttr as _, RulesetCreated, RulesetCreatedAttr as _, RulesetError, Scope,
};
use rustix::fs::{Mode, OFlags, open};
use rustix::process::{DumpableBehavior, set_dumpable_behavior};
use rustix::thread::{CapabilitySet, remove_capability_from_bounding_set};

use crate::workbench::driver::confinement::permissions::Network;
use crate::workbench::driver::confinement::readable::SHARED_MEMORY;
use crate::workbench::text::format::with_path;

/// The first version that covers `rename` and `truncate`. Linux 6.2 has it.
const VERSION: ABI = ABI::V3;

const DEVICES: [&str; 5] = ["/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"];

/// What root keeps: the use of files that belong to a student, a change of its user, and low ports.
///
/// Other capabilities would let a process read the environment or the memory of the grade.
const CAPABILITIES: CapabilitySet = CapabilitySet::DAC_OVERRIDE
    .union(CapabilitySet::FOWNER)
    .union(CapabilitySet::CHOWN)
    .union(CapabilitySet::SETUID)
    .union(CapabilitySet::SETGID)
    .union(CapabilitySet::NET_BIND_SERVICE);

/// Lets this thread write only in the `writable` folders, and read only these and the `readable` paths.
pub(super) fn restrict_thread(
    writable: &[PathBuf],
    readable: &[PathBuf],
    has_shared_memory: bool,
    network: Network,
) -> io::Result<()> {
    let mut rules = new_rules(network).map_err(io::Error::other)?;
    for folder in writable {
        let access = (AccessFs::from_all(VERSION) | AccessFs::ResolveUnix)
            & !(AccessFs::MakeChar | AccessFs::MakeBlock);
        allow(&mut rules, folder, access).map_err(with_path(folder))?;
    }
    // A missing rule only forbids more, and a file can vanish at any time.
    let file_access = AccessFs::ReadFile | AccessFs::WriteFile | AccessFs::Truncate;
    for device in DEVICES {
        let _ = allow(&mut rules, device.as_ref(), file_access);
    }
    // Python lists a folder to import from it, and a rule for a folder holds for all that is below it.
    allow(&mut rules, "/".as_ref(), AccessFs::ReadDir.into())?;
    if has_shared_memory {
        let _ =
            allow(&mut rules, SHARED_MEMORY.as_ref(), file_access | AccessFs::MakeReg | AccessFs::RemoveFile);
    }
    for path in readable {
        let _ = allow(&mut rules, path, AccessFs::from_read(VERSION));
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

/// Returns what this kernel's Landlock cannot refuse, or an error without Landlock.
pub(in crate::workbench::driver::confinement) fn lacks() -> io::Result<Vec<&'static str>> {
    new_rules(Network::None)
        .map_err(|_| io::Error::other("Landlock is disabled, or the kernel is older than Linux 6.2"))?;
    let rules = || Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
    let trials = [
        (
            rules().scope(Scope::Signal),
            "signals to your processes and abstract Unix sockets, which need Linux 6.12",
        ),
        (
            rules().handle_access(AccessFs::ResolveUnix),
            "Unix sockets such as that of Docker, which need Linux 7.1",
        ),
    ];
    Ok(trials.into_iter().filter_map(|(rules, lack)| rules.is_err().then_some(lack)).collect())
}

fn new_rules(network: Network) -> Result<RulesetCreated, RulesetError> {
    // Abstract sockets belong to a network, and the tracer needs them for TCP and UDP.
    let scopes = if network == Network::None {
        Scope::Signal | Scope::AbstractUnixSocket
    } else {
        Scope::Signal.into()
    };
    Ruleset::default()
        .set_compatibility(CompatLevel::HardRequirement)
        .handle_access(AccessFs::from_all(VERSION))?
        // `lacks` lists the others. This level also adapts the rights of a folder to a file.
        .set_compatibility(CompatLevel::BestEffort)
        .handle_access(AccessFs::ResolveUnix)?
        .scope(scopes)?
        .create()
}

/// Allows access to a file, or to all files below a folder. The rule of a link does not apply to its target.
fn allow(rules: &mut RulesetCreated, path: &Path, access: BitFlags<AccessFs>) -> io::Result<()> {
    let file = open(path, OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())?;
    rules.add_rule(PathBeneath::new(file, access)).map(drop).map_err(io::Error::other)
}
