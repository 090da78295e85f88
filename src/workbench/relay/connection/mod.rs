//! The state machine of one end of a TCP connection: its handshake, its timers and its error, as in tcp(7).
//!
//! The owner passes in the node's calls, the segments and the time. The bytes are in [`streams`](super::streams).
//! Acknowledgements and keepalive probes are no messages: when a timer is due, a [`PathState`] says what they would find.

pub(crate) mod requests;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::net::Shutdown;
use std::rc::Rc;

use super::Flow;
use crate::time::{Duration, Instant};

/// The wait for the response to the first SYN. It doubles with each retransmission, up to the maximum.
const BACKOFF_MIN: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(120);

/// Time for which a segment is retransmitted without `TCP_USER_TIMEOUT`: that of the default `tcp_retries2`.
const RETRANSMISSION_TIMEOUT: Duration = Duration::from_millis(924_600);

/// Time for which a host responds for a socket that is closed: the default `tcp_fin_timeout`.
const FIN_TIMEOUT: Duration = Duration::from_secs(60);

/// The options that change the state machine.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TcpSettings {
    /// `TCP_SYNCNT`.
    pub(crate) syn_retries: u32,
    /// `TCP_USER_TIMEOUT`.
    pub(crate) user_timeout: Option<Duration>,
    pub(crate) keepalive: Option<Keepalive>,
    /// Whether `SO_LINGER` is 0 s, so that `close` sends a reset.
    pub(crate) aborts: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Keepalive {
    pub(crate) idle: Duration,
    pub(crate) interval: Duration,
    pub(crate) probes: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// The client waits for the response to a SYN.
    Opening {
        retries: u32,
        retry_at: Instant,
    },
    /// The handshake has failed.
    Failed,
    Established,
    /// The node writes no more.
    OutputClosed,
    /// The peer writes no more.
    InputClosed {
        since: Instant,
    },
    /// Both directions have ended in order.
    Finished,
    /// A reset or a timeout has ended the connection. `has_eof` says whether the peer's bytes had ended in order.
    Aborted {
        has_eof: bool,
    },
}

/// The error of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    Refused,
    TimedOut,
    Reset,
    /// A reset after the end of the peer's bytes.
    BrokenPipe,
}

/// The result of `connect` for a socket that has begun a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Connect {
    Pending,
    Succeeded,
    /// An earlier call has succeeded, or the socket was accepted.
    Redundant,
    /// The error is [`Connection::take_error`], unless another call has taken it.
    Failed,
}

/// The network between a socket and its peer, at the time of a timer.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PathState {
    /// When the oldest segment without an acknowledgement was sent.
    pub(crate) unacknowledged_since: Option<Instant>,
    /// Since when bytes wait for room in the peer's socket.
    pub(crate) stalled_since: Option<Instant>,
    /// The time until the response to a probe, or `None` if there is none.
    pub(crate) round_trip: Option<Duration>,
    /// Whether the peer has neither a socket nor segments in transit.
    pub(crate) is_peer_gone: bool,
}

/// What the owner has to do after a timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Expiry {
    /// Send the SYN again.
    Retransmit,
    /// Let the peer's host send a reset, as its response to a probe.
    ProvokeReset,
    /// End the connection, and discard the segments that wait for a retransmission.
    TimeOut,
    /// End the connection, because probes had no response, and send one reset.
    Abort,
}

/// The state machine of a connection. The socket of a node and the tracer's end share it.
pub(crate) type SharedConnection = Rc<RefCell<Connection>>;

/// See the [module](self).
#[derive(Debug)]
pub(crate) struct Connection {
    /// The flow from this end.
    pub(crate) flow: Flow,
    state: State,
    settings: TcpSettings,
    /// The error that no call has returned yet.
    error: Option<Failure>,
    /// Whether `connect` or `accept` has reported the connection.
    is_reported: bool,
    has_shut_input: bool,
    /// No segment that was sent before this time lacks its acknowledgement. `None` if no segment does.
    sending_since: Option<Instant>,
    silence: Silence,
}

/// The time without a segment, and the keepalive probes in it.
#[derive(Clone, Copy, Debug)]
struct Silence {
    since: Instant,
    probes: u32,
    probed_at: Instant,
    /// When the first response to a probe arrives.
    response_at: Option<Instant>,
}

impl Silence {
    const fn new(since: Instant) -> Self {
        Self { since, probes: 0, probed_at: since, response_at: None }
    }

    fn deadline(&self, keepalive: Keepalive) -> Instant {
        let next_probe =
            if self.probes == 0 { self.since + keepalive.idle } else { self.probed_at + keepalive.interval };
        self.response_at.filter(|&at| at <= next_probe).map_or(next_probe, |at| at + keepalive.idle)
    }
}

impl Connection {
    /// The end of a client that has sent its first SYN.
    pub(crate) fn client(now: Instant, flow: Flow, settings: TcpSettings) -> Self {
        Self {
            state: State::Opening { retries: 0, retry_at: now + BACKOFF_MIN },
            is_reported: false,
            sending_since: Some(now),
            ..Self::server(now, flow, settings)
        }
    }

    /// The end of a server after the handshake.
    pub(crate) const fn server(now: Instant, flow: Flow, settings: TcpSettings) -> Self {
        Self {
            flow,
            state: State::Established,
            settings,
            error: None,
            is_reported: true,
            has_shut_input: false,
            sending_since: None,
            silence: Silence::new(now),
        }
    }

    pub(crate) const fn state(&self) -> State {
        self.state
    }

    /// Whether the connection stays within its node.
    pub(crate) const fn is_local(&self) -> bool {
        self.flow.from.node == self.flow.to.node
    }

    pub(crate) const fn is_opening(&self) -> bool {
        matches!(self.state, State::Opening { .. })
    }

    /// Whether the handshake has succeeded.
    pub(crate) const fn has_peer(&self) -> bool {
        !matches!(self.state, State::Opening { .. } | State::Failed)
    }

    /// Whether the connection has ended by an error.
    pub(crate) const fn is_broken(&self) -> bool {
        matches!(self.state, State::Failed | State::Aborted { .. })
    }

    pub(crate) const fn has_shut_output(&self) -> bool {
        matches!(self.state, State::OutputClosed | State::Finished)
    }

    /// Whether a hang-up of the node's socket is a reset. A socket also hangs up without `close`, when both directions end.
    pub(crate) const fn is_abort(&self) -> bool {
        let has_ended = match self.state {
            State::OutputClosed => self.has_shut_input,
            state => matches!(state, State::Finished),
        };
        self.settings.aborts && !has_ended
    }

    pub(crate) const fn configure(&mut self, now: Instant, settings: TcpSettings) {
        if self.settings.keepalive.is_none() {
            self.silence = Silence::new(now);
        }
        self.settings = settings;
    }

    /// Handles a call of `connect`.
    pub(crate) const fn connect(&mut self) -> Connect {
        match self.state {
            _ if self.is_reported => Connect::Redundant,
            State::Opening { .. } => Connect::Pending,
            State::Failed | State::Aborted { .. } => Connect::Failed,
            _ => {
                self.is_reported = true;
                Connect::Succeeded
            }
        }
    }

    /// Handles a call of `shutdown`. It ends a handshake.
    pub(crate) fn shut_down(&mut self, how: Shutdown) {
        self.has_shut_input |= how != Shutdown::Write;
        match self.state {
            State::Opening { .. } => self.fail(Failure::Reset),
            State::Established if how != Shutdown::Read => self.state = State::OutputClosed,
            State::InputClosed { .. } if how != Shutdown::Read => self.state = State::Finished,
            _ => {}
        }
    }

    /// Returns the error once, as `SO_ERROR` does.
    pub(crate) const fn take_error(&mut self) -> Option<Failure> {
        self.error.take()
    }

    /// Returns the error for a read that finds no bytes. After the peer's close, a read leaves the error.
    pub(crate) fn take_read_error(&mut self) -> Option<Failure> {
        self.error.take_if(|_| self.state != State::Aborted { has_eof: true })
    }

    /// Notes a segment that needs an acknowledgement.
    pub(crate) fn note_send(&mut self, now: Instant) {
        self.sending_since.get_or_insert(now);
        self.silence = Silence::new(now);
    }

    pub(crate) const fn handle_data(&mut self, now: Instant) {
        self.silence = Silence::new(now);
    }

    /// Handles the server's SYN. Returns `false` for a duplicate.
    pub(crate) const fn handle_acceptance(&mut self, now: Instant) -> bool {
        let is_opening = self.is_opening();
        if is_opening {
            self.state = State::Established;
            self.sending_since = Some(now);
            self.silence = Silence::new(now);
        }
        is_opening
    }

    /// Handles a reset in response to a SYN. After the handshake, it belongs to a duplicate.
    pub(crate) const fn handle_refusal(&mut self) {
        if self.is_opening() {
            self.fail(Failure::Refused);
        }
    }

    pub(crate) const fn handle_close(&mut self, now: Instant) {
        self.silence = Silence::new(now);
        match self.state {
            State::Established => self.state = State::InputClosed { since: now },
            State::OutputClosed => self.state = State::Finished,
            _ => {}
        }
    }

    pub(crate) const fn handle_reset(&mut self) {
        match self.state {
            State::Finished => self.state = State::Aborted { has_eof: true },
            State::InputClosed { .. } => self.fail(Failure::BrokenPipe),
            _ => self.fail(Failure::Reset),
        }
    }

    /// When to call [`handle_timeout`](Self::handle_timeout). No fault reaches a local connection, so it has no timers.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let user_deadline = || Some(self.sending_since? + self.settings.user_timeout?);
        match self.state {
            _ if self.is_local() => None,
            State::Failed | State::Finished | State::Aborted { .. } => None,
            State::Opening { retry_at, .. } => Some(user_deadline().map_or(retry_at, |at| at.min(retry_at))),
            _ => self.send_deadline().into_iter().chain(self.keepalive_deadline()).min(),
        }
    }

    /// Handles the timers that are due.
    pub(crate) fn handle_timeout(&mut self, now: Instant, path: PathState) -> Option<Expiry> {
        self.poll_timeout().filter(|&deadline| deadline <= now)?;
        let expiry = match self.state {
            State::Opening { retries, .. } => Some(self.retry(now, retries)),
            _ => self.check_sending(now, path).or_else(|| self.keep_alive(now, path)),
        };
        if matches!(expiry, Some(Expiry::TimeOut | Expiry::Abort)) {
            self.fail(Failure::TimedOut);
        }
        expiry
    }

    fn send_deadline(&self) -> Option<Instant> {
        Some(self.sending_since? + self.settings.user_timeout.unwrap_or(RETRANSMISSION_TIMEOUT))
    }

    fn keepalive_deadline(&self) -> Option<Instant> {
        Some(self.silence.deadline(self.settings.keepalive?))
    }

    fn retry(&mut self, now: Instant, retries: u32) -> Expiry {
        let is_overdue =
            self.settings.user_timeout.is_some() && self.send_deadline().is_some_and(|at| at <= now);
        if is_overdue || retries >= self.settings.syn_retries {
            return Expiry::TimeOut;
        }
        let backoff = (0..=retries).fold(BACKOFF_MIN, |backoff, _| (backoff + backoff).min(BACKOFF_MAX));
        self.state = State::Opening { retries: retries + 1, retry_at: now + backoff };
        Expiry::Retransmit
    }

    fn check_sending(&mut self, now: Instant, path: PathState) -> Option<Expiry> {
        // Only `TCP_USER_TIMEOUT` limits the wait for a peer that responds, but reads nothing.
        let stalled_since =
            path.stalled_since.map(|since| if self.settings.user_timeout.is_some() { since } else { now });
        self.sending_since = path.unacknowledged_since.into_iter().chain(stalled_since).min();
        self.send_deadline().filter(|&deadline| deadline <= now).map(|_| Expiry::TimeOut)
    }

    fn keep_alive(&mut self, now: Instant, path: PathState) -> Option<Expiry> {
        let keepalive = self.settings.keepalive?;
        if self.sending_since.is_some() {
            // The retransmissions take the place of probes.
            self.silence = Silence::new(now);
        } else if let Some(at) = self.silence.response_at.filter(|&at| at <= now) {
            self.silence = Silence::new(at);
        }
        if self.silence.deadline(keepalive) > now {
            return None;
        }

        let Silence { since, probes, response_at, .. } = self.silence;
        let has_expired = match self.settings.user_timeout {
            Some(timeout) => probes > 0 && since + timeout <= now,
            None => probes >= keepalive.probes,
        };
        if has_expired {
            return Some(Expiry::Abort);
        }

        let response_at = response_at.into_iter().chain(path.round_trip.map(|time| now + time)).min();
        self.silence = Silence { since, probes: probes + 1, probed_at: now, response_at };
        let is_remembered = matches!(self.state, State::InputClosed { since } if now < since + FIN_TIMEOUT);
        (path.round_trip.is_some() && path.is_peer_gone && !is_remembered).then_some(Expiry::ProvokeReset)
    }

    const fn fail(&mut self, failure: Failure) {
        self.error = Some(failure);
        self.state = match self.state {
            State::Opening { .. } => State::Failed,
            state => State::Aborted { has_eof: matches!(state, State::InputClosed { .. }) },
        };
    }
}
