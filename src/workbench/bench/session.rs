//! The event loop that sends loads to one process. All times count from the start of the process.

use std::thread;
use std::time::{Duration, Instant};

use super::clients::Response;
use super::error::{Error, NodeError};
use super::measurement::Measurement;
use super::network::Network;
use super::pacer::{Due, Pacer};
use super::process::Process;
use super::settings::{Observer, Settings};
use super::traffic::Traffic;
use super::usage::driver_cpu;
use crate::wire::error::ErrorCode;

/// Minimum timeout of `init`, which includes the start of the program.
const INIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Time between requests to a node that is not ready.
const RETRY_INTERVAL: Duration = Duration::from_millis(10);

/// Time after the end of a load in which a node can finish its queue.
const DRAIN_TIME: Duration = Duration::from_secs(1);

/// Maximum duration of a wait, and the interval of [`Observer::on_tick`].
const TICK: Duration = Duration::from_millis(50);

/// A sleep can be this much too long, so the driver spins for this time before a request is due.
const SPIN_TIME: Duration = Duration::from_micros(if cfg!(target_os = "linux") { 200 } else { 1500 });

/// Delay after which a request counts as sent late.
const LATE: Duration = Duration::from_millis(1);

pub(super) struct Session<'a> {
    process: Process<'a>,
    network: Network,
    observer: &'a dyn Observer,
    started: Instant,
    timeout: Duration,
    next_tick: Duration,
    /// The last time at which the node had no room for requests.
    blocked_at: Duration,
    requests_left: u64,
}

impl<'a> Session<'a> {
    /// Initialises the node, and waits until a request succeeds.
    pub(super) fn start(
        process: Process<'a>,
        settings: &Settings,
        observer: &'a dyn Observer,
    ) -> Result<Self, Error> {
        let mut session = Self {
            process,
            network: Network::new(Traffic::new(settings.mix, settings.echo_size)),
            observer,
            started: Instant::now(),
            timeout: settings.timeout.max(INIT_TIMEOUT),
            next_tick: Duration::ZERO,
            blocked_at: Duration::ZERO,
            requests_left: settings.mix.requests_per_process(),
        };
        session.round_trip()?;

        session.timeout = settings.timeout;
        session.wait_for_success()?;
        Ok(session)
    }

    /// Whether further loads need a new process.
    pub(super) const fn is_exhausted(&self) -> bool {
        self.requests_left == 0
    }

    /// Sends the measurement's load for `duration`, or until the session is exhausted.
    pub(super) fn measure(&mut self, duration: Duration, measurement: &mut Measurement) -> Result<(), Error> {
        let usage_before = self.process.usage();
        let driver_cpu_before = driver_cpu();
        let elapsed = self.run_load(duration, measurement)?;

        measurement.current.elapsed += elapsed;
        measurement.current.driver_cpu += driver_cpu().saturating_sub(driver_cpu_before);

        if let Some((before, after)) = usage_before.zip(self.process.usage()) {
            *measurement.current.node_cpu.get_or_insert_default() += after.cpu.saturating_sub(before.cpu);
            measurement.peak_bytes = measurement.peak_bytes.max(Some(after.peak_bytes));
        }
        Ok(())
    }

    /// Checks the node's output for `duration`, without new requests.
    pub(super) fn idle(&mut self, duration: Duration) -> Result<(), Error> {
        let end = self.now() + duration;
        while self.now() < end {
            self.exchange(Due::At(end), |_| {})?;
        }
        Ok(())
    }

    fn now(&self) -> Duration {
        self.started.elapsed()
    }

    fn wait_for_success(&mut self) -> Result<(), Error> {
        let deadline = self.now() + self.timeout;
        while let Some(code) = self.round_trip()? {
            if self.now() >= deadline {
                return Err(NodeError::NoSuccess { code, timeout: self.timeout }.into());
            }
            self.idle(RETRY_INTERVAL)?;
        }
        Ok(())
    }

    /// Sends one request that is not measured. Returns the error code of its response.
    fn round_trip(&mut self) -> Result<Option<ErrorCode>, Error> {
        let now = self.now();
        self.network.send_request(now, now);

        let mut error = None;
        while self.network.pending().len() > 0 {
            self.exchange(Due::Never, |response| error = response.error)?;
        }
        Ok(error)
    }

    /// Returns the time from the first request to the last response, or to the end of the schedule.
    fn run_load(&mut self, duration: Duration, measurement: &mut Measurement) -> Result<Duration, Error> {
        let start = self.now();
        let end = start + duration;
        let mut pacer = Pacer::new(measurement.load, start..end, self.requests_left);

        loop {
            let next = self.send_due_requests(&mut pacer, measurement);
            match self.network.pending().oldest() {
                None if next == Due::Never => {
                    self.requests_left -= pacer.sent();
                    break;
                }
                // Only a node that still responds gets here. A dropped request stays the oldest, and times out.
                Some(oldest) if oldest.since > end + DRAIN_TIME && measurement.current.responses > 0 => {
                    self.abandon_queue(&pacer, measurement);
                    break;
                }
                _ => {}
            }

            self.exchange(next, |response| {
                pacer.on_response(response.latency);
                measurement.record_response(response);
            })?;
        }

        let finished = self.now().max(pacer.end_of_schedule().unwrap_or(start));
        Ok(finished.saturating_sub(start))
    }

    /// Puts due requests into the inbox while it has room. Returns when the next one is due.
    fn send_due_requests(&mut self, pacer: &mut Pacer, measurement: &mut Measurement) -> Due {
        let now = self.now();
        let late_before = now.saturating_sub(LATE);
        loop {
            let due = match pacer.next_due(now, self.network.pending().len()) {
                Due::At(due) if due <= now && self.network.has_room() => due,
                next => return next,
            };
            self.network.send_request(due, now);
            pacer.on_request();

            if due < late_before && due > self.blocked_at {
                measurement.late += 1;
            }
        }
    }

    /// Ends the load of an overloaded node. Its queue would delay the next load, so the session is exhausted.
    fn abandon_queue(&mut self, pacer: &Pacer, measurement: &mut Measurement) {
        let now = self.now();
        for request in self.network.pending().iter() {
            measurement.record_unfinished(now.saturating_sub(request.due), 1);
        }
        for (due, count) in pacer.unsent() {
            measurement.record_unfinished(now.saturating_sub(due), count);
        }
        self.requests_left = 0;
    }

    /// Writes once, waits at most until the next request is due, and handles the messages of one read.
    fn exchange(&mut self, next: Due, mut on_response: impl FnMut(Response)) -> Result<(), Error> {
        self.process.write(self.network.inbox())?;

        let is_blocked = !self.network.has_room();
        let wait = match next {
            Due::At(due) if !is_blocked => self.wait_before(due).min(TICK),
            _ => TICK,
        };
        let bytes_read = self.process.read(wait, !self.network.inbox().is_empty())?;

        let now = self.now();
        if is_blocked {
            self.blocked_at = now;
        }
        self.process.for_each_message(|message| {
            if let Some(response) = self.network.deliver(message, now)? {
                on_response(response);
            }
            Ok(())
        })?;

        self.batch_output(bytes_read);
        self.tick(now)
    }

    /// Returns how long the driver can sleep before a request is due.
    fn wait_before(&self, due: Duration) -> Duration {
        let time_left = due.saturating_sub(self.now());
        if self.network.pending().len() == 0 {
            return time_left.saturating_sub(SPIN_TIME);
        }
        // Never spin while the node has work, because it may need this core. Its response ends the sleep.
        time_left.max(Duration::from_micros(1))
    }

    /// Lets the output of a busy node accumulate.
    fn batch_output(&self, bytes_read: usize) {
        const SHORT_READ: usize = 4096;
        const LONG_QUEUE: usize = 1024;
        const PAUSE: Duration = Duration::from_micros(100);

        if (1..SHORT_READ).contains(&bytes_read) && self.network.pending().len() >= LONG_QUEUE {
            // A node that writes single lines would spend processor time on waking the driver for each one.
            thread::sleep(PAUSE);
        }
    }

    /// Reports progress and checks the timeout, once in each [`TICK`].
    fn tick(&mut self, now: Duration) -> Result<(), Error> {
        if now < self.next_tick {
            return Ok(());
        }
        self.next_tick = now + TICK;
        self.observer.on_tick()?;

        let timeout = self.timeout;
        match self.network.pending().oldest() {
            Some(oldest) if now > oldest.since + timeout => {
                Err(NodeError::Missing { kind: oldest.rpc.request, msg_id: oldest.msg_id, timeout }.into())
            }
            _ => Ok(()),
        }
    }
}
