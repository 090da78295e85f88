//! Divides the time of a benchmark among programs, rounds and loads.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io};

use super::error::{Error, Failure, NodeError};
use super::figures::{Disk, ProgramFigures};
use super::flamegraph::Profiler;
use super::measurement::{Measurement, Round};
use super::process::{self, Process};
use super::session::Session;
use super::settings::{Candidate, Load, Observer, Settings};
use crate::workbench::driver::stderr_log::StderrLog;
use crate::workbench::text::format::with_path;

/// Maximum bytes of a program's log. Many nodes log each message.
const LOG_MAX: u64 = 1 << 20;

/// Time after the last response of a turn in which a duplicate is still detected.
const LINGER_TIME: Duration = Duration::from_millis(50);

/// The time limit, divided by the length of a comparison's long round. That shows work which starts late, as on a timer.
const LONG_ROUND_DIVISOR: u32 = 3;

/// A load gets no further processes after this multiple of its time. Starts and waits for a quiet cluster can be slow.
const RESTARTS_FACTOR: u32 = 3;

/// The default rates, as fractions of the [`rate_limit`].
const RATE_FRACTIONS: [f64; 5] = [0.1, 0.25, 0.5, 0.75, 0.9];

/// The part of its own capacity that the driver uses for default rates. With the rest, it catches up after a delay.
const DRIVER_SHARE: f64 = 0.5;

/// Measures the candidates in turns. Returns the figures of all, or the first failure of a node.
///
/// The rounds of the settings are repeated while `needs_more` returns `true` for the figures so far.
///
/// # Errors
/// If a program cannot be started or profiled, its log cannot be written, or the observer ends the benchmark.
pub(super) fn run(
    candidates: &[Candidate],
    settings: &Settings,
    observer: &dyn Observer,
    needs_more: impl Fn(&[ProgramFigures]) -> bool,
) -> io::Result<Result<Vec<ProgramFigures>, Failure>> {
    let runners = candidates.iter().map(|candidate| Runner::new(candidate, settings, observer));
    let mut runners = runners.collect::<io::Result<Vec<_>>>()?;

    let mut order: Vec<_> = (0..runners.len()).collect();
    loop {
        for _ in 0..settings.rounds {
            // The speed of a machine can drift or have a rhythm, so any fixed order can favour one program.
            fastrand::shuffle(&mut order);
            for &index in &order {
                if let Some(failure) = runners[index].try_turn(settings.time_limit / settings.rounds)? {
                    return Ok(Err(failure));
                }
            }
        }
        if !needs_more(&runners.iter().map(Runner::figures).collect::<Vec<_>>()) {
            break;
        }
    }

    let mut programs = runners.iter_mut().map(Runner::finish).collect::<io::Result<Vec<_>>>()?;
    let has_long_round =
        runners.len() > 1 && settings.rounds > LONG_ROUND_DIVISOR && !settings.loads.is_empty();
    let failure = if has_long_round { run_long_round(&mut runners, &mut programs)? } else { None };
    Ok(failure.map_or(Ok(programs), Err))
}

/// Gives each program one long turn, and adds its CPU times to the figures. Returns the failure of a node.
fn run_long_round(
    runners: &mut [Runner<'_>],
    programs: &mut [ProgramFigures],
) -> io::Result<Option<Failure>> {
    let mut turns: Vec<_> = runners.iter_mut().zip(programs).collect();
    fastrand::shuffle(&mut turns);
    for (runner, program) in turns {
        if let Some(failure) = runner.try_turn(runner.settings.time_limit / LONG_ROUND_DIVISOR)? {
            return Ok(Some(failure));
        }
        for (figures, measurement) in program.loads.iter_mut().zip(&runner.measurements) {
            figures.long_round_cpu_us = measurement.rounds.last().and_then(Round::cpu_micros);
        }
    }
    Ok(None)
}

/// Measures one candidate.
struct Runner<'a> {
    candidate: &'a Candidate,
    settings: &'a Settings,
    observer: &'a dyn Observer,
    /// One for each node.
    logs: Vec<StderrLog>,
    profiler: Option<Profiler<'a>>,
    /// One for each stage that has started.
    measurements: Vec<Measurement>,
    /// Whether a node has written a file in its data folder.
    has_written: bool,
}

impl<'a> Runner<'a> {
    fn new(candidate: &'a Candidate, settings: &'a Settings, observer: &'a dyn Observer) -> io::Result<Self> {
        let folder = &candidate.program.logs;
        fs::create_dir_all(folder).map_err(with_path(folder))?;
        let logs = (0..settings.node_count()).map(|node| StderrLog::open(&candidate.program, node, LOG_MAX));
        let logs = logs.collect::<io::Result<_>>()?;
        let start_profiler = |picture| Profiler::start(candidate, picture, settings, observer);
        let profiler = candidate.flamegraph.as_deref().map(start_profiler).transpose()?;
        Ok(Self {
            candidate,
            settings,
            observer,
            logs,
            profiler,
            measurements: Vec::new(),
            has_written: false,
        })
    }

    /// Takes a turn of this length. Returns the failure of a node.
    fn try_turn(&mut self, length: Duration) -> io::Result<Option<Failure>> {
        match self.take_turn(length) {
            Ok(()) => Ok(None),
            Err(Error::Node(node, error)) => Ok(Some(self.failure(node, &error))),
            Err(Error::Io(error)) => Err(error),
        }
    }

    /// Runs all stages once. Each gets its share of the length, even if an earlier one has taken longer.
    fn take_turn(&mut self, length: Duration) -> Result<(), Error> {
        let Self { candidate, settings, observer, .. } = *self;
        let stages = stages(settings);
        let mut session =
            start_session(candidate, settings, observer, self.profiler.as_ref(), &mut self.logs)?;
        let all_shares: u32 = stages.iter().map(Stage::shares).sum();

        for (index, stage) in stages.iter().enumerate() {
            if index == self.measurements.len() {
                self.measurements.push(Measurement::new(stage.load(&self.measurements)));
            }
            let measurement = &mut self.measurements[index];
            observer.on_load(candidate, measurement.load);

            let planned = length * stage.shares() / all_shares;
            let mut duration = planned;
            let mut spent = Duration::ZERO;
            let deadline = Instant::now() + planned * RESTARTS_FACTOR;
            loop {
                if session.is_exhausted() {
                    drop(session);
                    session =
                        start_session(candidate, settings, observer, self.profiler.as_ref(), &mut self.logs)?;
                }
                let started = Instant::now();
                match &mut self.profiler {
                    Some(profiler) => profiler.record(|| session.measure(duration, measurement))?,
                    None => session.measure(duration, measurement)?,
                }

                // The wait for a quiet cluster is no part of its load.
                spent = if settings.node_count() > 1 {
                    measurement.current.elapsed
                } else {
                    spent + started.elapsed()
                };
                duration = planned.saturating_sub(spent);
                if duration.is_zero() || !session.is_exhausted() || Instant::now() > deadline {
                    break;
                }
            }

            measurement.finish_round();
        }
        session.idle(LINGER_TIME)?;
        self.has_written |= has_files(&candidate.program.data);
        Ok(())
    }

    fn figures(&self) -> ProgramFigures {
        ProgramFigures::new(&self.candidate.name, &self.measurements)
    }

    /// Returns the figures, and draws the flamegraph of a profiled program.
    fn finish(&mut self) -> io::Result<ProgramFigures> {
        let mut figures = self.figures();
        figures.disk = Disk::of(self.candidate, self.has_written);
        figures.debug_build = self.candidate.is_debug_build;
        if let Some(profiler) = self.profiler.take() {
            self.observer.on_flamegraph(self.candidate);
            figures.flamegraph = Some(profiler.finish()?);
        }
        Ok(figures)
    }

    fn failure(&mut self, node: usize, error: &NodeError) -> Failure {
        let explanation = if self.logs.len() > 1 { format!("n{node}: {error}") } else { error.to_string() };
        Failure { program: self.candidate.name.clone(), explanation, stderr: self.logs[node].last_lines() }
    }
}

impl Drop for Runner<'_> {
    fn drop(&mut self) {
        remove_data(self.candidate);
    }
}

/// A part of a turn with one load.
enum Stage {
    Fixed(Load),
    /// An open loop at this fraction of the first stage's [`rate_limit`].
    Relative(f64),
}

impl Stage {
    fn load(&self, earlier: &[Measurement]) -> Load {
        match *self {
            Self::Fixed(load) => load,
            Self::Relative(fraction) => {
                Load::Open { rate: round_to_two_digits(fraction * rate_limit(&earlier[0])) }
            }
        }
    }

    /// Returns the stage's weight in the time of a turn.
    const fn shares(&self) -> u32 {
        match self {
            Self::Fixed(_) => 5,
            Self::Relative(_) => 2,
        }
    }
}

/// Returns the requests per second that both the node and the driver can handle, from the first round of a flood.
fn rate_limit(flood: &Measurement) -> f64 {
    let round = &flood.rounds[0];
    // An open loop has no bursts.
    let driver_capacity =
        flood.rate_without_bursts.unwrap_or_else(|| 1e6 / round.micros_per_response(round.driver_cpu));
    round.throughput().min(DRIVER_SHARE * driver_capacity)
}

fn stages(settings: &Settings) -> Vec<Stage> {
    if !settings.loads.is_empty() {
        return settings.loads.iter().copied().map(Stage::Fixed).collect();
    }
    let mut stages = vec![Stage::Fixed(Load::Flood), Stage::Fixed(Load::Closed { concurrency: 1 })];
    stages.extend(RATE_FRACTIONS.map(Stage::Relative));
    stages
}

/// Starts the nodes without state.
fn start_session<'a>(
    candidate: &Candidate,
    settings: &Settings,
    observer: &'a dyn Observer,
    profiler: Option<&Profiler<'_>>,
    logs: &'a mut [StderrLog],
) -> Result<Session<'a>, Error> {
    remove_data(candidate);
    let start = |(node, log)| {
        let running = profiler.map_or_else(
            || process::spawn(&candidate.program, node, candidate.has_disk),
            |perf| perf.spawn(node),
        )?;
        Process::new(node, running, log)
    };
    let processes = logs.iter_mut().enumerate().map(start).collect::<io::Result<_>>()?;
    Session::start(processes, settings, observer)
}

fn remove_data(candidate: &Candidate) {
    // The folder does not exist before the first start.
    let _ = fs::remove_dir_all(&candidate.program.data);
}

/// Whether the data folder of a node has an entry.
fn has_files(data: &Path) -> bool {
    let folders = fs::read_dir(data).into_iter().flatten().flatten();
    folders.flat_map(|folder| fs::read_dir(folder.path())).any(|mut files| files.next().is_some())
}

fn round_to_two_digits(value: f64) -> f64 {
    let unit = 10_f64.powf(value.log10().floor() - 1.0);
    (value / unit).round() * unit
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_rate_is_below_the_flood_and_below_half_of_the_drivers_capacity() {
        for (driver_millis, rate_without_bursts, rate) in
            [(0, None, 900.0), (500, None, 900.0), (1000, None, 450.0), (100, Some(600.0), 270.0)]
        {
            let round = Round {
                responses: 1000,
                elapsed: Duration::from_secs(1),
                driver_cpu: Duration::from_millis(driver_millis),
                ..Round::default()
            };
            let flood =
                Measurement { rounds: vec![round], rate_without_bursts, ..Measurement::new(Load::Flood) };
            assert_eq!(Stage::Relative(0.9).load(&[flood]), Load::Open { rate });
        }
    }
}
