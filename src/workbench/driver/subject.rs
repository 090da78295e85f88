//! The nodes of a test, with the driver that runs them.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use super::admission::GATE;
use super::confinement::Confinement;
use super::processes::{self, Ending, interrupted};
use super::program::Program;
use super::speed_hints::{SpeedHints, Stopwatch};
use super::traced::{self, Originals};
use crate::time::Instant;
use crate::workbench::environment::fault::{Fault, Needs};
use crate::workbench::interrupt;
use crate::workbench::open_files::{self, Room};
use crate::workbench::world::World;

/// The nodes to test. `test` and `explore` run each of their tests through this type.
pub(crate) enum Subject<'a> {
    /// Nodes of this program, in virtual time. The closure runs them until the test is over.
    Simulated(Box<dyn Fn(&mut World) + Sync + 'a>),
    /// A program in virtual time.
    Traced(Executable<'a>, Mutex<SpeedHints>),
    /// A program in real time.
    RealTime(Executable<'a>),
}

/// A program and its arguments.
pub(crate) struct Executable<'a> {
    pub(crate) path: PathBuf,
    pub(crate) args: Vec<OsString>,
    /// Whether the stderr of its processes is also shown.
    pub(crate) shows_stderr: bool,
    /// A test with it cannot use copies, which keep the access of their originals to another data folder.
    pub(crate) confinement: Option<&'a Confinement>,
}

/// The kind of a [`Subject`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Driver {
    Simulated,
    Traced,
    RealTime,
}

impl Subject<'_> {
    pub(crate) const fn driver(&self) -> Driver {
        match self {
            Self::Simulated(_) => Driver::Simulated,
            Self::Traced(..) => Driver::Traced,
            Self::RealTime(_) => Driver::RealTime,
        }
    }

    /// Runs a test. Processes keep their data folders below `data`, and their stderr in `logs`, which must exist.
    ///
    /// `each_turn` is called while processes run or wait for their start, with the time of the test. For `originals`, see [`traced::run`].
    ///
    /// # Errors
    /// If a node cannot be started at the beginning. A later error, or a signal, is in [`Ending::cut_short`], and
    /// [abandons](World::abandon) the world.
    pub(crate) fn run(
        &self,
        world: &mut World,
        data: &Path,
        logs: &Path,
        originals: Option<&mut Originals>,
        mut each_turn: impl FnMut(&World, Instant),
    ) -> io::Result<Ending> {
        let (nodes, time_limit) = (world.settings().nodes, world.settings().time_limit.into());
        let is_needless = || {
            each_turn(world, Instant::START);
            world.is_abandoned() || interrupt::signal().is_some()
        };
        let mut place =
            (self.driver() == Driver::RealTime).then(|| GATE.enter(nodes, time_limit, is_needless)).flatten();
        if world.is_abandoned() {
            return Ok(Ending::default());
        }

        let _room = self.driver().open_files(nodes).map(Room::reserve);
        let each_turn = |world: &World, now| {
            if let Some(place) = place.as_mut().filter(|place| place.is_starting())
                && !world.is_starting()
            {
                place.end_start();
            }
            each_turn(world, now);
        };
        let driven = interrupt::run(world, |world| self.drive(world, data, logs, originals, each_turn));
        world.waits_mut().ran_beside_others = place.is_some_and(|place| !place.is_alone());
        let is_complete = matches!(&driven, Some(Ok(ending)) if ending.precedes_signals);
        let ending = match interrupt::signal().filter(|_| !is_complete) {
            None => driven.expect("only a signal prevents the start")?,
            // The signal can also have ended a node, or its start.
            Some(signal) => {
                let metrics = driven.and_then(Result::ok).map(|ending| ending.metrics).unwrap_or_default();
                Ending { cut_short: Some(interrupted(signal)), metrics, ..Ending::default() }
            }
        };
        if ending.cut_short.is_some() {
            world.abandon();
        }
        Ok(ending)
    }

    fn drive(
        &self,
        world: &mut World,
        data: &Path,
        logs: &Path,
        originals: Option<&mut Originals>,
        mut each_turn: impl FnMut(&World, Instant),
    ) -> io::Result<Ending> {
        match self {
            Self::Simulated(simulate) => {
                simulate(world);
                Ok(Ending::default())
            }
            Self::Traced(executable, hints) => {
                let program = executable.program(data, logs);
                let mut stopwatch = Stopwatch::start();
                let ending = executable.confine(data, logs, || {
                    traced::run(world, &program, originals, |world, now| {
                        stopwatch.update(world);
                        each_turn(world, now);
                    })
                });
                let mut hints = hints.lock().expect("no thread panicked");
                hints.add(&stopwatch, &program);
                hints.add_waits(world);
                ending
            }
            Self::RealTime(executable) => {
                if let Some(program) = world.workload().properties().program {
                    program.await_start(world.settings());
                }
                executable
                    .confine(data, logs, || processes::run(world, &executable.program(data, logs), each_turn))
            }
        }
    }

    /// Notes why the started nodes of a program are not copied, for the hint about slow starts.
    pub(crate) fn note_obstacle(&self, reason: &str) {
        if let Self::Traced(_, hints) = self {
            hints.lock().expect("no thread panicked").obstacle.get_or_insert_with(|| reason.to_owned());
        }
    }

    /// Returns what has made the tests slow so far, each hint at most once.
    pub(crate) fn take_speed_hints(&self) -> Vec<String> {
        let mut taken = Vec::from_iter(open_files::take_note());
        if let Self::Traced(_, hints) = self {
            taken.extend(hints.lock().expect("no thread panicked").take_hints());
        }
        taken
    }
}

impl Executable<'_> {
    fn confine(
        &self,
        data: &Path,
        logs: &Path,
        run: impl FnOnce() -> io::Result<Ending>,
    ) -> io::Result<Ending> {
        match &self.confinement {
            Some(confinement) => confinement.test(data, logs, run),
            None => run(),
        }
    }

    fn program(&self, data: &Path, logs: &Path) -> Program {
        Program {
            path: self.path.clone(),
            args: self.args.clone(),
            data: data.to_owned(),
            logs: logs.to_owned(),
            shows_stderr: self.shows_stderr,
        }
    }
}

impl Driver {
    pub(crate) const fn new(is_virtual: bool, has_program: bool) -> Self {
        match (is_virtual, has_program) {
            (false, _) => Self::RealTime,
            (true, false) => Self::Simulated,
            (true, true) => Self::Traced,
        }
    }

    /// Whether tests run in virtual time. Then a plan always gives the same test.
    pub(crate) const fn is_virtual(self) -> bool {
        !matches!(self, Self::RealTime)
    }

    /// Whether the nodes are processes, which have files and can keep them from one test to the next.
    pub(crate) const fn has_processes(self) -> bool {
        !matches!(self, Self::Simulated)
    }

    /// Estimates how many files this process has open for a test, if its nodes are processes.
    const fn open_files(self, nodes: usize) -> Option<u64> {
        /// The poll, the signals, the start of a process, and the files of a report.
        const PER_TEST: u64 = 16;

        let per_node = match self {
            Self::Simulated => return None,
            // Three pipes and the log.
            Self::RealTime => 4,
            // The tracer also has copies of some descriptors.
            Self::Traced => 8,
        };
        Some(PER_TEST + per_node * nodes as u64)
    }

    pub(crate) const fn can_inject(self, fault: Fault) -> bool {
        match fault.kind().group.needs() {
            Needs::Nothing => true,
            Needs::VirtualTime => self.is_virtual(),
            Needs::Tracer => matches!(self, Self::Traced),
        }
    }
}
