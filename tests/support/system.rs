//! What tests need from the system, and the imitations of other systems.

use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

use super::{interpreter, repository, skip};

/// Docker's default profile refuses them.
static REFUSES_FIXED_ADDRESSES: LazyLock<bool> = LazyLock::new(|| {
    Command::new("setarch").args(["-R", "true"]).output().is_ok_and(|output| !output.status.success())
});

/// Something that a Mac lacks.
#[derive(Clone, Copy)]
pub enum Need {
    Proc,
    Sys,
    FullDevice,
    /// File names that are not UTF-8.
    ByteNames,
    MemoryLimit,
    LargePipes,
    VirtualTime,
    /// Virtual time in which a seed repeats exactly.
    FixedAddresses,
}

impl Need {
    /// Returns whether this system has it, and its name.
    fn look_up(self) -> (bool, &'static str) {
        let is_linux = cfg!(target_os = "linux");
        // The imitation of a Mac hides this file, and refuses `ptrace` and large pipes too.
        let has_proc = Path::new("/proc/self/status").exists();
        match self {
            Self::Proc => (has_proc, "/proc"),
            Self::Sys => (Path::new("/sys/kernel").exists(), "/sys"),
            Self::FullDevice => (Path::new("/dev/full").exists(), "/dev/full"),
            Self::ByteNames => (is_linux, "file names that are not UTF-8"),
            Self::MemoryLimit => (is_linux, "`ulimit -v`"),
            Self::LargePipes => (has_proc, "pipes above 64 KiB"),
            Self::VirtualTime => (
                has_proc && cfg!(any(target_arch = "x86_64", target_arch = "aarch64")),
                "virtual time for programs",
            ),
            Self::FixedAddresses => {
                (has(Self::VirtualTime) && !*REFUSES_FIXED_ADDRESSES, "seeds that repeat")
            }
        }
    }
}

pub fn has(need: Need) -> bool {
    need.look_up().0
}

/// Returns whether the test, or a part of it, has to be skipped. Prints the reason.
pub fn lacks(need: Need) -> bool {
    let (is_there, name) = need.look_up();
    if !is_there {
        skip(&format!("this system lacks {name}"));
    }
    !is_there
}

/// The flag for a test of a program in virtual time, if this system has it. A busy machine does not change such a test.
pub fn sim() -> &'static [&'static str] {
    if has(Need::VirtualTime) { &["--sim"] } else { &[] }
}

/// Returns the start of a command that runs as on a `mac` or in a `container`. Skips the test if that is not possible here.
pub fn imitation(system: &str) -> Option<Command> {
    /// The status of the script on a machine that forbids namespaces.
    const FORBIDDEN: i32 = 125;

    if lacks(Need::VirtualTime) {
        return None;
    }
    let python = interpreter()?;
    let command = || {
        let mut command = Command::new(python);
        command.arg(repository().join("tests/imitate")).arg(system);
        command
    };

    let trial = command().arg("true").output().unwrap();
    let error = String::from_utf8_lossy(&trial.stderr);
    if trial.status.code() == Some(FORBIDDEN) {
        skip(error.trim_end());
        return None;
    }
    assert!(trial.status.success(), "{error}");
    Some(command())
}
