//! A timer that is set once for many polls. With a timeout instead, the kernel would set a timer for each poll.

use mio::{Poll, Token};

use crate::time::Duration;

/// Wakes the poll after a delay. This works only on Linux, which has file descriptors for timers.
#[derive(Debug)]
pub(super) struct Alarm {
    #[cfg(target_os = "linux")]
    timer: Option<std::os::fd::OwnedFd>,
    is_set: bool,
}

impl Alarm {
    /// Whether the alarm will wake the poll. If not, the poll needs a timeout.
    pub(super) const fn is_set(&self) -> bool {
        self.is_set
    }
}

#[cfg(target_os = "linux")]
impl Alarm {
    pub(super) fn new(poll: &Poll, token: Token) -> Self {
        Self { timer: Self::register_timer(poll, token).ok(), is_set: false }
    }

    fn register_timer(poll: &Poll, token: Token) -> std::io::Result<std::os::fd::OwnedFd> {
        use rustix::time::{TimerfdClockId, TimerfdFlags, timerfd_create};
        use std::os::fd::AsRawFd as _;

        let timer =
            timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC)?;
        // The timer is never read, because each expiry causes an event even without a read.
        poll.registry().register(
            &mut mio::unix::SourceFd(&timer.as_raw_fd()),
            token,
            mio::Interest::READABLE,
        )?;
        Ok(timer)
    }

    /// Sets the delay from now.
    pub(super) fn set(&mut self, after: Duration) {
        use rustix::time::{Itimerspec, TimerfdTimerFlags, Timespec, timerfd_settime};

        let it_value = Timespec::try_from(std::time::Duration::from(after));
        self.is_set = match (&self.timer, it_value) {
            (Some(timer), Ok(it_value)) => {
                let once = Itimerspec { it_interval: Timespec::default(), it_value };
                timerfd_settime(timer, TimerfdTimerFlags::empty(), &once).is_ok()
            }
            _ => false,
        };
    }
}

#[cfg(not(target_os = "linux"))]
impl Alarm {
    pub(super) fn new(_: &Poll, _: Token) -> Self {
        Self { is_set: false }
    }

    pub(super) fn set(&mut self, _: Duration) {}
}
