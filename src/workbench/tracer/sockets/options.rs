//! The options that a node has set for a TCP socket. They outlast each [replacement](super::stand_in) of the socket.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use nix::libc::{self, IPPROTO_TCP, SOL_SOCKET};

use crate::time::Duration;
use crate::workbench::relay::connection::{Keepalive, TcpSettings};

/// The values by level and name. That of `SO_LINGER` is its time, or [`NO_LINGER`].
pub(crate) type Options = BTreeMap<(i32, i32), i32>;

pub(crate) const NO_LINGER: i32 = -1;

/// The options of `SOL_SOCKET` that a Unix socket has, too, apart from the timeouts.
pub(crate) const COMMON: [i32; 7] = [
    libc::SO_KEEPALIVE,
    libc::SO_LINGER,
    libc::SO_SNDBUF,
    libc::SO_RCVBUF,
    libc::SO_RCVLOWAT,
    libc::SO_OOBINLINE,
    libc::SO_PRIORITY,
];

/// The options of TCP's timers, each with the default and the values of Linux.
const TIMERS: [(i32, i32, RangeInclusive<i32>); 5] = [
    (libc::TCP_KEEPIDLE, 7_200, 1..=32_767),
    (libc::TCP_KEEPINTVL, 75, 1..=32_767),
    (libc::TCP_KEEPCNT, 9, 1..=127),
    (libc::TCP_SYNCNT, 6, 1..=127),
    (libc::TCP_USER_TIMEOUT, 0, 0..=i32::MAX),
];

/// Minimum number of new sockets between two removals of the closed ones from [`Early`].
const SWEEP_AFTER: usize = 256;

fn timer(level: i32, name: i32) -> Option<(i32, RangeInclusive<i32>)> {
    let (_, default, values) = TIMERS.into_iter().find(|timer| (IPPROTO_TCP, timer.0) == (level, name))?;
    Some((default, values))
}

pub(crate) fn is_valid(level: i32, name: i32, value: i32) -> bool {
    timer(level, name).is_none_or(|(_, values)| values.contains(&value))
}

/// Returns the value of an option, or its default.
pub(crate) fn value(options: &Options, level: i32, name: i32) -> i32 {
    options.get(&(level, name)).copied().or_else(|| Some(timer(level, name)?.0)).unwrap_or(0)
}

pub(crate) fn settings(options: &Options) -> TcpSettings {
    let tcp = |name| value(options, IPPROTO_TCP, name).cast_unsigned();
    let keepalive = Keepalive {
        idle: Duration::from_secs(tcp(libc::TCP_KEEPIDLE).into()),
        interval: Duration::from_secs(tcp(libc::TCP_KEEPINTVL).into()),
        probes: tcp(libc::TCP_KEEPCNT),
    };
    let user_timeout = tcp(libc::TCP_USER_TIMEOUT);
    TcpSettings {
        syn_retries: tcp(libc::TCP_SYNCNT),
        user_timeout: (user_timeout > 0).then(|| Duration::from_millis(user_timeout.into())),
        keepalive: (value(options, SOL_SOCKET, libc::SO_KEEPALIVE) != 0).then_some(keepalive),
        aborts: options.get(&(SOL_SOCKET, libc::SO_LINGER)) == Some(&0),
    }
}

/// The options of a node's sockets that are not replaced yet. The node's limit of open files bounds their number.
#[derive(Default)]
pub(crate) struct Early {
    by_inode: BTreeMap<u64, Options>,
    /// Number of sockets that were open at the latest removal of closed ones.
    swept: usize,
}

impl Early {
    /// Adds the options of a socket. `open` returns the inodes of the node's open sockets, and is rarely called.
    pub(crate) fn insert(&mut self, inode: u64, options: Options, open: impl FnOnce() -> BTreeSet<u64>) {
        if self.by_inode.len() >= self.swept + SWEEP_AFTER.max(self.swept) {
            let open = open();
            self.by_inode.retain(|inode, _| open.contains(inode));
            self.swept = open.len();
        }
        self.by_inode.insert(inode, options);
    }

    pub(crate) fn take(&mut self, inode: u64) -> Options {
        self.by_inode.remove(&inode).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn early_options_stay_until_they_are_taken_or_their_socket_is_closed() {
        let options = Options::from([((SOL_SOCKET, libc::SO_KEEPALIVE), 1)]);
        let mut early = Early::default();
        for inode in 0..100_000 {
            early.insert(inode, options.clone(), || [0].into());
            assert!(early.by_inode.len() <= 1 + SWEEP_AFTER);
        }
        assert_eq!([1, 0, 0].map(|inode| early.take(inode)), [Options::new(), options, Options::new()]);
    }
}
