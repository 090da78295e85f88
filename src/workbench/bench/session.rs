//! The event loop that sends loads to one process. All times count from the start of the process.

use std::ops::Range;
use std::thread;
use std::time::{Duration, Instant};

use super::burst::Burst;
use super::clients::Response;
use super::error::{Error, NodeError};
use super::measurement::Measurement;
use super::network::Network;
use super::pacer::{Due, Pacer};
use super::probe::{LATENCY_MAX, Probe, Times};
use super::process::Process;
use super::settings::{Load, Observer, Settings};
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

/// A burst has as many requests as the driver handles in this time without bursts.
const BURST_TIME: Duration = Duration::from_millis(10);

/// A burst ends early after this time, because a call of the node can be in the stored output.
const BURST_TIME_MAX: Duration = Duration::from_millis(30);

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
    allows_bursts: bool,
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
            network: Network::new(Traffic::new(settings.mix, settings.rpcs.clone(), settings.echo_size)),
            observer,
            started: Instant::now(),
            timeout: settings.timeout.max(INIT_TIMEOUT),
            next_tick: Duration::ZERO,
            blocked_at: Duration::ZERO,
            requests_left: settings.mix.requests_per_process(),
            allows_bursts: !settings.mix.follows_responses(),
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
        let lines_before = self.process.stderr_lines()?;
        let usage_before = self.process.usage();
        if measurement.load == Load::Flood && self.allows_bursts {
            self.run_flood(duration, measurement)?;
        } else {
            let start = self.now();
            self.timed(measurement, |session, measurement| {
                session.run_load(start..start + duration, None, measurement)
            })?;
        }

        if let Some((before, after)) = usage_before.zip(self.process.usage()) {
            *measurement.current.node_cpu.get_or_insert_default() += after.cpu.saturating_sub(before.cpu);
            measurement.peak_bytes = measurement.peak_bytes.max(Some(after.peak_bytes));
        }
        measurement.stderr_lines += self.process.stderr_lines()? - lines_before;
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

    fn times(&self) -> Times {
        Times { driver: driver_cpu(), node: self.process.known_usage().map_or(self.now(), |usage| usage.cpu) }
    }

    /// Adds the duration of `run` and the driver's CPU time for it to the measurement.
    fn timed(
        &mut self,
        measurement: &mut Measurement,
        run: impl FnOnce(&mut Self, &mut Measurement) -> Result<Duration, Error>,
    ) -> Result<(), Error> {
        let cpu_before = driver_cpu();
        let elapsed = run(self, measurement)?;
        measurement.current.elapsed += elapsed;
        measurement.current.driver_cpu += driver_cpu().saturating_sub(cpu_before);
        Ok(())
    }

    /// Sends a flood, in bursts whenever the conditions of the [`Probe`] hold.
    fn run_flood(&mut self, duration: Duration, measurement: &mut Measurement) -> Result<(), Error> {
        let span = self.now()..self.now() + duration;
        let mut burst = Burst::default();
        loop {
            let mut probe = Probe::new(self.times(), self.now());
            self.timed(measurement, |session, measurement| {
                session.run_load(span.clone(), Some(&mut probe), measurement)
            })?;
            let Some(rate) = probe.driver_rate else { return Ok(()) };

            #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a rate is positive")]
            let length = (rate * BURST_TIME.as_secs_f64()).ceil() as u64;
            // Requests are pending after a slow response, or a burst that has ended early.
            while self.network.pending().len() == 0 && !self.network.has_calls() {
                if self.is_exhausted() || self.now() >= span.end {
                    return Ok(());
                }
                measurement.rate_without_bursts = Some(rate);
                self.run_burst(&mut burst, length, measurement)?;
            }
        }
    }

    /// Sends a burst of at most `length` requests, and checks its responses. The time before and after it is not measured.
    fn run_burst(
        &mut self,
        burst: &mut Burst,
        length: u64,
        measurement: &mut Measurement,
    ) -> Result<(), Error> {
        self.network.prepare(burst, length.min(self.requests_left), self.now());
        let copied = self.timed(measurement, |session, _| session.copy_burst(burst));
        self.network.end(burst);
        self.requests_left -= self.network.pending().len() as u64;

        for (mut bytes, time) in burst.reads() {
            while !bytes.is_empty() {
                bytes = self.process.replay(bytes)?;
                self.deliver(time, |response| measurement.record_response(response))?;
            }
        }
        // A wrong response explains more than the exit after it.
        copied?;
        self.tick(self.now())
    }

    /// Writes the requests of a burst, and stores the output. Returns the time that this took.
    fn copy_burst(&mut self, burst: &mut Burst) -> Result<Duration, Error> {
        let start = self.now();
        let end = start + BURST_TIME_MAX;
        let mut now = start;
        while !burst.is_over() && now < end {
            let sent = burst.send(now);
            let written = self.process.write(sent)?;
            burst.on_written(written);

            let has_input = !burst.send(now).is_empty();
            let count = self.process.read_into(burst.space(), end.saturating_sub(now), has_input)?;
            now = self.now();
            if count > 0 {
                burst.on_read(count, now);
            }
            self.batch_output(count);
        }
        Ok(now.saturating_sub(start))
    }

    /// Returns the time from the first request to the last response, or to the end of the schedule.
    fn run_load(
        &mut self,
        span: Range<Duration>,
        mut probe: Option<&mut Probe>,
        measurement: &mut Measurement,
    ) -> Result<Duration, Error> {
        let start = self.now();
        let end = span.end;
        let mut pacer = Pacer::new(measurement.load, span, self.requests_left);
        pacer.include(self.network.pending().len());
        // A burst needs an empty queue. This is the end of the wait for it.
        let mut drain_until = None;

        loop {
            if let Some(probe) = &mut probe
                && !self.network.has_calls()
            {
                let now = self.now();
                let oldest_due = self.network.pending().iter().next().map_or(now, |request| request.due);
                if probe.starts_bursts(now, now.saturating_sub(oldest_due), || self.times()) {
                    pacer.stop();
                    drain_until = Some(now + LATENCY_MAX);
                }
            }

            let next = self.send_due_requests(&mut pacer, measurement);
            match self.network.pending().oldest() {
                None if next == Due::Never => {
                    self.requests_left -= pacer.sent();
                    break;
                }
                // A response is slow, so the flood continues without bursts.
                Some(_) if drain_until.is_some_and(|until| self.now() >= until) => {
                    self.requests_left -= pacer.sent();
                    break;
                }
                // Only a node that still responds gets here. A dropped request stays the oldest, and times out.
                Some(oldest)
                    if oldest.since > end + DRAIN_TIME
                        && measurement.current.responses > 0
                        && drain_until.is_none() =>
                {
                    self.abandon_queue(&pacer, measurement);
                    break;
                }
                _ => {}
            }

            self.exchange(drain_until.map_or(next, Due::At), |response| {
                pacer.on_response(response.latency);
                if let Some(probe) = &mut probe {
                    probe.on_response(response.latency);
                }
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
                next => {
                    measurement.is_throttled |=
                        matches!(next, Due::At(due) if due <= now) && self.network.is_throttled();
                    return next;
                }
            };
            self.network.send_request(due, now);
            pacer.on_request();

            if due < late_before && due > self.blocked_at {
                measurement.late += 1;
            } else if due < late_before {
                measurement.blocked += 1;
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
    fn exchange(&mut self, next: Due, on_response: impl FnMut(Response)) -> Result<(), Error> {
        let inbox = self.network.inbox();
        inbox.consume(self.process.write(inbox.waiting())?);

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
        self.deliver(now, on_response)?;

        self.batch_output(bytes_read);
        self.tick(now)
    }

    /// Delivers the messages of the last read, which was at `now`.
    fn deliver(&mut self, now: Duration, mut on_response: impl FnMut(Response)) -> Result<(), NodeError> {
        self.process.for_each_message(|message| {
            if let Some(response) = self.network.deliver(message, now)? {
                on_response(response);
            }
            Ok(())
        })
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
            // A node that writes single lines would spend CPU time on waking the driver for each one.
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

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::{env, fs, process};

    use super::*;
    use crate::workbench::bench::pacer::WINDOW_MAX;
    use crate::workbench::bench::process::spawn;
    use crate::workbench::bench::settings::NoObserver;
    use crate::workbench::bench::traffic::Mix;
    use crate::workbench::driver::program::Program;
    use crate::workbench::driver::stderr_log::StderrLog;

    /// More than fit into a window, or into both pipes.
    const REQUESTS: u64 = WINDOW_MAX as u64 + 1000;

    /// An echo node in sed.
    const ECHO: &str = concat!(
        r#"s/"node_id.*\],//; s/^[^,]*,"src":("c."),"dest":"n0"/{"src":"n0","dest":\1/;"#,
        r#"s/","msg_id":/_ok","in_reply_to":/"#
    );

    const MINUTE: Duration = Duration::from_secs(60);

    /// Passes a session of [`REQUESTS`] to `run`. The node runs `script` on each response.
    fn with_session<T>(name: &str, script: &str, run: impl FnOnce(&mut Session<'_>) -> T) -> T {
        let folder = env::temp_dir().join(format!("messenger-burst-{name}-{}", process::id()));
        fs::create_dir_all(&folder).unwrap();
        let args = ["-uE", "-e", ECHO, "-e", script].map(Into::into).into();
        let program = Program {
            path: "sed".into(),
            args,
            data: folder.clone(),
            logs: folder.clone(),
            shows_stderr: false,
        };
        let settings = Settings {
            mix: Mix::Echo,
            rpcs: Mix::Echo.workload().rpcs(),
            echo_size: 100,
            loads: Vec::new(),
            time_limit: MINUTE,
            rounds: 1,
            timeout: MINUTE,
        };

        let mut log = StderrLog::open(&program, 0, 1000).unwrap();
        let process = Process::new(spawn(&program).unwrap(), &mut log).unwrap();
        let mut session = Session::start(process, &settings, &NoObserver).unwrap();
        session.requests_left = REQUESTS;
        let result = run(&mut session);
        fs::remove_dir_all(folder).unwrap();
        result
    }

    /// Sends bursts of `length` until one ends early, and then a flood.
    fn flood(name: &str, length: u64, script: &str) -> Result<Measurement, Error> {
        with_session(name, script, |session| {
            let mut measurement = Measurement::new(Load::Flood);
            let mut burst = Burst::default();
            while session.network.pending().len() == 0 && !session.is_exhausted() {
                session.run_burst(&mut burst, length, &mut measurement)?;
                assert!(session.network.pending().len() <= WINDOW_MAX);
            }
            session.measure(MINUTE, &mut measurement)?;
            Ok(measurement)
        })
    }

    #[test]
    #[ignore = "slow"]
    fn requests_that_wait_for_a_node_that_does_not_read_are_blocked() {
        let mut measurement = Measurement::new(Load::Open { rate: 1e6 });
        with_session("blocked", r"/:5\}\}/e sleep 1", |session| session.measure(MINUTE, &mut measurement))
            .unwrap();
        assert!(measurement.blocked > 0);
    }

    #[test]
    #[ignore = "slow"]
    fn each_request_gets_one_response_in_whole_bursts_and_after_one_that_ends_early() {
        let call = r#"/:5\}\}/i {"src":"n0","dest":"lin-tso","body":{"type":"ts","msg_id":1}}"#;
        let call = format!("/lin-tso/d\n{call}");
        for (name, length, script) in
            [("whole", 50, ""), ("call", REQUESTS, &*call), ("pause", REQUESTS, r"/:5\}\}/e sleep 0.3")]
        {
            let measurement = flood(name, length, script).unwrap();
            assert_eq!(
                (measurement.current.responses, measurement.latency_nanos.len()),
                (REQUESTS, REQUESTS)
            );
        }
    }

    #[test]
    #[ignore = "slow"]
    fn each_response_of_a_burst_is_checked() {
        for (name, script, reason) in [
            ("echo", r"/:3\}\}/s/abc/cba/", "wrong echo"),
            ("last", r"/:9194\}\}/s/abc/cba/", "wrong echo"),
            ("exit", r"/:3\}\}/{s/abc/cba/;q}", "wrong echo"),
            ("duplicate", r"/:9\}\}/p", "duplicate response"),
            ("text", r"/:9\}\}/i hello", "not a JSON object"),
        ] {
            let error = flood(name, 50, script).err().expect(name).to_string();
            assert!(error.contains(reason), "{name}: {error}");
        }
    }
}
