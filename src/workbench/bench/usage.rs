//! CPU time and memory of a node and of the driver.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::Pid;

/// The unit of times in `/proc/PID/stat` (`USER_HZ`).
const TICK: Duration = Duration::from_millis(10);

/// The resources that processes have used since their start.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    /// User and system time, including that of threads and children that have exited.
    pub cpu: Duration,
    /// The sum of each process's peak resident memory.
    pub peak_bytes: u64,
}

impl Usage {
    /// Returns `None` on systems without Linux's `/proc`.
    pub(super) fn of_processes(pids: impl IntoIterator<Item = Pid>) -> Option<Self> {
        pids.into_iter().filter_map(Self::of_process).reduce(|sum, usage| Self {
            cpu: sum.cpu + usage.cpu,
            peak_bytes: sum.peak_bytes + usage.peak_bytes,
        })
    }

    fn of_process(pid: Pid) -> Option<Self> {
        let folder = PathBuf::from(format!("/proc/{pid}"));
        let stat = fs::read_to_string(folder.join("stat")).ok()?;
        let [user, system, children_user, children_system] = parse_times(&stat)?;

        let own = clock_of(pid).unwrap_or(user + system);
        Some(Self {
            cpu: own + children_user + children_system,
            peak_bytes: peak_bytes(&folder).unwrap_or(0),
        })
    }
}

/// Returns the CPU time of this process, or zero if the system has no such clock.
pub(super) fn driver_cpu() -> Duration {
    #[cfg(any(target_os = "linux", target_os = "macos", target_os = "freebsd"))]
    if let Ok(time) = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime).try_into() {
        return time;
    }
    Duration::ZERO
}

/// Whether a folder is on a tmpfs.
pub(super) fn is_in_memory(folder: &Path) -> bool {
    /// Its type in `statfs(2)`.
    const TMPFS: i128 = 0x0102_1994;

    rustix::fs::statfs(folder).is_ok_and(|system| i128::from(system.f_type) == TMPFS)
}

/// Returns the fields 14 to 17 of `stat`. Field 2 is a name in parentheses, with any characters.
fn parse_times(stat: &str) -> Option<[Duration; 4]> {
    let (_, after_name) = stat.rsplit_once(')')?;
    let mut fields = after_name.split_whitespace().skip(11);
    let mut next = || Some(TICK * fields.next()?.parse::<u32>().ok()?);
    Some([next()?, next()?, next()?, next()?])
}

/// Reads the CPU clock of a process. `stat` has the same time only in ticks.
#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
fn clock_of(pid: Pid) -> Option<Duration> {
    let clock = nix::time::clock_getcpuclockid(nix::unistd::Pid::from_raw(pid.as_raw_pid())).ok()?;
    clock.now().ok().map(Duration::from)
}

#[cfg(not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))))]
const fn clock_of(_: Pid) -> Option<Duration> {
    None
}

fn peak_bytes(process: &Path) -> Option<u64> {
    let status = fs::read_to_string(process.join("status")).ok()?;
    let value = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kib: u64 = value.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kib * 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_follow_a_name_with_any_characters() {
        let stat = "1 (a) b) S 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18";
        assert_eq!(parse_times(stat), Some([140, 150, 160, 170].map(Duration::from_millis)));
    }
}
