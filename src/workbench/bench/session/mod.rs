//! The event loop that sends loads to one node or cluster. All times count from its start.

mod quiet;

use std::ops::{Range, RangeInclusive};
use std::time::{Duration, Instant};
use std::{io, thread};

use super::burst::Burst;
use super::clients::{Purpose, Response};
use super::error::{Error, NodeError};
use super::measurement::{Measurement, add_each};
use super::mix::Mix;
use super::network::{INBOX_MAX, Network};
use super::pacer::{Due, Pacer};
use super::probe::{LATENCY_MAX, Probe, Times};
use super::process::{self, Process};
use super::settings::{Load, Observer, Settings, Source};
use super::traffic::Traffic;
use super::usage::{Usage, driver_cpu};
use crate::wire::error::ErrorCode;

/// Minimum timeout of `init`, which includes the start of the program.
const INIT_TIMEOUT: Duration = Duration::from_secs(10);

/// The codes of a node that has not handled a request. Any other error can be the right response to a user's request.
const UNHANDLED: RangeInclusive<i64> = ErrorCode::NOT_SUPPORTED.0..=ErrorCode::CRASH.0;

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
    processes: Vec<Process<'a>>,
    network: Network,
    mix: Mix,
    observer: &'a dyn Observer,
    started: Instant,
    timeout: Duration,
    next_tick: Duration,
    /// The last time at which a node had no room for requests.
    blocked_at: Duration,
    requests_left: u64,
    allows_bursts: bool,
}

impl<'a> Session<'a> {
    /// Initialises the nodes, and waits until a request succeeds at each one.
    pub(super) fn start(
        processes: Vec<Process<'a>>,
        settings: &Settings,
        observer: &'a dyn Observer,
    ) -> Result<Self, Error> {
        let network = Network::new(Traffic::new(settings));
        let mut session = Self {
            processes,
            mix: settings.mix,
            observer,
            started: Instant::now(),
            timeout: settings.timeout.max(INIT_TIMEOUT),
            next_tick: Duration::ZERO,
            blocked_at: Duration::ZERO,
            requests_left: settings.requests_per_process(),
            allows_bursts: !settings.mix.follows_responses() && !network.is_cluster(),
            network,
        };

        // Each node gets `init` before any message of another node.
        let now = session.now();
        for node in 0..settings.node_count() {
            session.network.send_to(node, Purpose::Init, now, now);
        }
        while session.network.pending().len() > 0 {
            session.exchange(Due::Never, |_| {})?;
        }

        session.timeout = settings.timeout;
        for node in 0..settings.node_count() {
            session.wait_for_success(node, &settings.source)?;
        }
        session.network.on_nodes_ready();
        Ok(session)
    }

    /// Whether further loads need new processes.
    pub(super) const fn is_exhausted(&self) -> bool {
        self.requests_left == 0
    }

    /// Sends the measurement's load for `duration`, or until the session is exhausted. Then waits until a cluster is quiet.
    pub(super) fn measure(&mut self, duration: Duration, measurement: &mut Measurement) -> Result<(), Error> {
        let lines_before = self.stderr_lines()?;
        let sent_before = self.network.sent().to_vec();
        let usage_before = self.usage()?;
        if measurement.load == Load::Flood && self.allows_bursts {
            self.run_flood(duration, measurement)?;
        } else {
            let start = self.now();
            self.timed(measurement, |session, measurement| {
                session.run_load(start..start + duration, None, measurement)
            })?;
        }

        let mut check_cpu = vec![Duration::ZERO; self.processes.len()];
        if self.network.is_cluster() {
            check_cpu = self.wait_until_quiet(measurement)?;
            let sent = self.network.sent().iter().zip(sent_before).map(|(after, before)| after - before);
            add_each(&mut measurement.current.sent, sent);
        }

        if let Some((before, after)) = usage_before.zip(self.usage()?) {
            let used =
                cpu_between(&before, &after).zip(check_cpu).map(|(cpu, check)| cpu.saturating_sub(check));
            add_each(&mut measurement.current.node_cpu, used);
            let peak_bytes = after.iter().map(|usage| usage.peak_bytes).sum();
            measurement.peak_bytes = measurement.peak_bytes.max(Some(peak_bytes));
        }
        measurement.stderr_lines += self.stderr_lines()? - lines_before;
        measurement.ignored_options =
            self.processes.iter().find_map(|process| process.ignored_options.clone());
        Ok(())
    }

    /// Checks and delivers the output of the nodes for `duration`, without new requests.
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

    fn stderr_lines(&mut self) -> io::Result<u64> {
        self.processes.iter_mut().map(Process::stderr_lines).sum()
    }

    /// The [usage](Process::usage) of each node.
    fn usage(&mut self) -> Result<Option<Vec<Usage>>, Error> {
        let mut usage = Vec::new();
        for node in 0..self.processes.len() {
            usage.push(self.processes[node].usage());
            // The search for the processes of all nodes could delay heartbeats until an election starts.
            if self.network.is_cluster() && !self.is_exhausted() {
                self.exchange(Due::At(Duration::ZERO), |_| {})?;
            }
        }
        Ok(usage.into_iter().collect())
    }

    fn wait_for_success(&mut self, node: usize, source: &Source) -> Result<(), Error> {
        // A refused write would make the later checks of a cluster fail.
        let purpose = if self.network.is_cluster() { Purpose::Check } else { Purpose::Load };
        let timeout = self.timeout;
        let deadline = self.now() + timeout;
        let is_unready = |code: &ErrorCode| !matches!(source, Source::File(_)) || UNHANDLED.contains(&code.0);
        while let Some(code) = self
            .round_trip(node, purpose, Duration::MAX)?
            .and_then(|response| response.error)
            .filter(is_unready)
        {
            if self.now() >= deadline {
                return Err(Error::Node(node, NodeError::NoSuccess { code, timeout }));
            }
            self.idle(RETRY_INTERVAL)?;
        }
        Ok(())
    }

    /// Sends one request that is not measured. Returns its response, unless the deadline comes first.
    fn round_trip(
        &mut self,
        node: usize,
        purpose: Purpose,
        deadline: Duration,
    ) -> Result<Option<Response>, Error> {
        let now = self.now();
        self.network.send_to(node, purpose, now, now);

        let mut result = None;
        while result.is_none() && self.now() < deadline {
            self.exchange(Due::At(deadline), |response| result = Some(response))?;
        }
        Ok(result)
    }

    /// The clocks of the driver and of a single node.
    fn times(&self) -> Times {
        let node = self.processes[0].known_usage().map_or(self.now(), |usage| usage.cpu);
        Times { driver: driver_cpu(), node }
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
                bytes = self.processes[0].replay(bytes)?;
                self.deliver(0, time, |response| measurement.record_response(response))?;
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
            let written = self.processes[0].write(sent)?;
            burst.on_written(written);

            let has_input = !burst.send(now).is_empty();
            process::wait(&mut self.processes, end.saturating_sub(now), |_| has_input)?;
            let count = self.processes[0].read_into(burst.space())?;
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
        // The requests of an open loop are due from the start of its schedule, also if this thread is late.
        let start = if measurement.load.rate().is_some() { span.start } else { self.now() };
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
                    if (oldest.since > end + DRAIN_TIME || self.network.has_overflowed())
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

    /// Puts due requests into the inboxes while they have room. Returns when the next one is due.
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

    /// Writes once to each node, waits at most until the next request is due, and handles the messages of one read of each.
    fn exchange(&mut self, next: Due, mut on_response: impl FnMut(Response)) -> Result<(), Error> {
        for (process, inbox) in self.processes.iter_mut().zip(self.network.inboxes()) {
            inbox.consume(process.write(inbox.waiting())?);
        }

        let is_blocked = !self.network.has_room();
        let wait = match next {
            Due::At(due) if !is_blocked => self.wait_before(due).min(TICK),
            _ => TICK,
        };
        let inboxes = self.network.inboxes();
        process::wait(&mut self.processes, wait, |node| !inboxes[node].is_empty())?;

        let mut bytes_read = 0;
        let mut read_at = None;
        for node in 0..self.processes.len() {
            let count = self.processes[node].read()?;
            if count > 0 {
                bytes_read += count;
                self.deliver(node, *read_at.insert(self.now()), &mut on_response)?;
            }
        }

        let now = read_at.unwrap_or_else(|| self.now());
        if is_blocked {
            self.blocked_at = now;
        }
        self.batch_output(bytes_read);
        self.tick(now)
    }

    /// Delivers the messages of a node's last read, which was at `now`.
    fn deliver(
        &mut self,
        node: usize,
        now: Duration,
        mut on_response: impl FnMut(Response),
    ) -> Result<(), Error> {
        self.processes[node].for_each_message(|message| {
            if let Some(response) = self.network.deliver(node, message, now)? {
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

    /// Lets the output of a busy node accumulate. In a cluster, this would delay the messages between nodes.
    fn batch_output(&self, bytes_read: usize) {
        const SHORT_READ: usize = 4096;
        const LONG_QUEUE: usize = 1024;
        const PAUSE: Duration = Duration::from_micros(100);

        let is_busy = self.network.pending().len() >= LONG_QUEUE;
        if (1..SHORT_READ).contains(&bytes_read) && is_busy && !self.network.is_cluster() {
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
        let Some(oldest) = self.network.pending().oldest().filter(|oldest| now > oldest.since + timeout)
        else {
            return Ok(());
        };
        let error = if self.network.has_overflowed() {
            NodeError::Overflow { limit: INBOX_MAX }
        } else {
            NodeError::Missing { kind: oldest.request.rpc.request, msg_id: oldest.msg_id, timeout }
        };
        Err(Error::Node(oldest.request.node.into(), error))
    }
}

/// Returns the CPU time that each node has used between two readings.
fn cpu_between(before: &[Usage], after: &[Usage]) -> impl ExactSizeIterator<Item = Duration> {
    before.iter().zip(after).map(|(before, after)| after.cpu.saturating_sub(before.cpu))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::{env, fs, process};

    use super::*;
    use crate::workbench::bench::pacer::WINDOW_MAX;
    use crate::workbench::bench::process::spawn;
    use crate::workbench::bench::settings::NoObserver;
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
        let settings = Settings::of_echo(Mix::Echo.workload().rpcs()[0], MINUTE, MINUTE);

        let mut log = StderrLog::open(&program, 0, 1000).unwrap();
        let process = Process::new(0, spawn(&program, 0, false).unwrap(), &mut log).unwrap();
        let mut session = Session::start(vec![process], &settings, &NoObserver).unwrap();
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
                (measurement.current.responses, measurement.current_latency_nanos.len()),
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
