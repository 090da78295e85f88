//! Keeps a submission from the network. Landlock's rules see only ports, so this needs seccomp and a namespace.

use std::collections::BTreeMap;
use std::env::consts::ARCH;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};

use nix::libc;
use nix::sched::{CloneFlags, unshare};
use rustix::net::{AddressFamily, SocketType, socket};
use rustix::process::{getegid, geteuid};
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, apply_filter,
};

use crate::workbench::driver::confinement::permissions::Network;
use crate::workbench::text::flag::ALLOW_NETWORK;

/// `io_uring` creates sockets without a system call, and the kernel's keyrings hold the user's secrets.
const REFUSED: [i64; 4] =
    [libc::SYS_io_uring_setup, libc::SYS_keyctl, libc::SYS_add_key, libc::SYS_request_key];

/// On x86-64, each call has a second number with this bit.
const X32: i64 = 0x4000_0000;

/// Installs the filter. Each confined process has one, by which the [watch](super::watch) finds it.
pub(super) fn restrict_thread(network: Network) -> io::Result<()> {
    apply_filter(&filter(network).map_err(io::Error::other)?).map_err(io::Error::other)
}

fn filter(network: Network) -> Result<BpfProgram, BackendError> {
    // A namespace does not separate some other families, such as `AF_VSOCK`.
    let families: &[i32] = match network {
        Network::None => &[libc::AF_UNIX],
        Network::Own | Network::Machine => &[libc::AF_UNIX, libc::AF_INET, libc::AF_INET6, libc::AF_NETLINK],
    };
    let is_not = |family: &i32| {
        SeccompCondition::new(0, SeccompCmpArgLen::Dword, SeccompCmpOp::Ne, family.unsigned_abs().into())
    };
    let is_other_family = SeccompRule::new(families.iter().map(is_not).collect::<Result<_, _>>()?)?;

    let calls =
        REFUSED.map(|call| (call, Vec::new())).into_iter().chain([(libc::SYS_socket, vec![is_other_family])]);
    let rules: BTreeMap<_, _> =
        calls.flat_map(|(call, rules)| [(call | X32, rules.clone()), (call, rules)]).collect();
    let refusal = SeccompAction::Errno(libc::EACCES.unsigned_abs());
    SeccompFilter::new(rules, SeccompAction::Allow, refusal, ARCH.try_into()?)?.try_into()
}

/// Moves this process into a network with only a loopback interface.
pub(in crate::workbench::driver::confinement) fn enter_own_network() -> io::Result<()> {
    // In a namespace of users, root would lose its access to the files of students.
    let entered = unshare(CloneFlags::CLONE_NEWNET).or_else(|_| enter_as_user());
    entered.and_then(|()| start_loopback()).map_err(|error| {
        io::Error::other(format!(
            "this task has sockets, but this system gives it no network namespace: {error}; \
             pass {ALLOW_NETWORK} to let submissions use the network of this machine"
        ))
    })
}

fn enter_as_user() -> io::Result<()> {
    let (user, group) = (geteuid().as_raw(), getegid().as_raw());
    unshare(CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWNET)?;
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{group} {group} 1"))
}

/// Does what `ip link set lo up` does: see `rtnetlink(7)`.
fn start_loopback() -> io::Result<()> {
    const REQUEST_BYTES: u32 = 32;
    const REQUEST_WITH_ACK: u16 = 1 | 4;
    const LOOPBACK_INDEX: u32 = 1;

    let request: &[&[u8]] = &[
        &REQUEST_BYTES.to_ne_bytes(),     // nlmsg_len
        &libc::RTM_NEWLINK.to_ne_bytes(), // nlmsg_type
        &REQUEST_WITH_ACK.to_ne_bytes(),  // nlmsg_flags
        &[0; 12],                         // nlmsg_seq, nlmsg_pid, ifi_family, ifi_type
        &LOOPBACK_INDEX.to_ne_bytes(),    // ifi_index
        &libc::IFF_UP.to_ne_bytes(),      // ifi_flags
        &libc::IFF_UP.to_ne_bytes(),      // ifi_change
    ];
    let mut kernel = File::from(socket(AddressFamily::NETLINK, SocketType::RAW, None)?);
    kernel.write_all(&request.concat())?;

    // A header of four words, and then the negative `errno`.
    let mut response = [[0; 4]; 5];
    kernel.read_exact(response.as_flattened_mut())?;
    match i32::from_ne_bytes(response[4]) {
        0 => Ok(()),
        error => Err(io::Error::from_raw_os_error(-error)),
    }
}
