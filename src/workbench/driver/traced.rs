//! Runs any program as a node in virtual time, on Linux with x86-64 or ARM64.
//!
//! Time advances only while every node waits, so a test of a minute takes only as long as the nodes compute. Computing takes
//! no virtual time: only the network has latencies. The same seed gives the same test.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::{fs, io, thread};

use super::LINE_MAX;
use super::environment::{Environment, HARDWARE_RANDOM_NOTE};
use super::init_hint::Written;
use super::processes::{Ending, describe_exit, remove_empty_folders};
use super::program::Program;
use super::simulation::node_seed;
use super::stderr::Stderr;
use crate::time::{Duration, Instant};
use crate::wire::lines::LineBuffer;
use crate::workbench::environment::nemesis::ProcessCommand;
use crate::workbench::tracer::{Tracer, sleeper};
use crate::workbench::world::World;

/// A note for the reports of tests in virtual time.
pub const NOTE: &str = "in virtual time: computing takes no time, so only the network causes latency";

/// Minimum virtual time for each message of a node, after the first [`FREE_MESSAGES`] messages. Without it, time would
/// not advance if the nodes never wait.
const TIME_PER_MESSAGE: Duration = Duration::from_micros(100);
const FREE_MESSAGES: u32 = 1_000;

/// Checks whether this system can run programs in virtual time. The first call runs a small program.
///
/// # Errors
/// The reason why the system cannot run them, and how to allow it.
pub fn check() -> Result<(), String> {
    static CHECKED: LazyLock<Result<(), String>> = LazyLock::new(|| {
        // The tracer needs a thread without other child processes.
        let checked = thread::scope(|scope| scope.spawn(can_trace_sleep).join().expect("it does not panic"));
        match checked {
            Ok(true) => Ok(()),
            Ok(false) => Err("system calls cannot be traced here".to_owned()),
            Err(error) => Err(explain(&error)),
        }
    });
    CHECKED.clone()
}

/// Whether the tracer sees the deadline of a program that sleeps.
fn can_trace_sleep() -> io::Result<bool> {
    let mut tracer = Tracer::new(1, 0)?;
    tracer.start(0, &sleeper(), 0)?;
    tracer.settle(0)?;
    Ok(tracer.next_due().is_some_and(|due| due > Instant::from_micros(999_000_000)))
}

/// Returns the reason why processes cannot be traced.
fn explain(error: &io::Error) -> String {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let tracer = status.lines().find_map(|line| line.strip_prefix("TracerPid:")).unwrap_or("0").trim();
    let yama = fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope").unwrap_or_default();

    if tracer != "0" {
        format!(
            "process {tracer} traces this process, as debuggers and strace do: run messenger without a tracer"
        )
    } else if matches!(yama.trim(), "2" | "3") {
        format!("kernel.yama.ptrace_scope is {}: it has to be 0 or 1", yama.trim())
    } else if error.kind() == io::ErrorKind::PermissionDenied {
        "ptrace is forbidden here; in a container, allow it with --cap-add=SYS_PTRACE".to_owned()
    } else {
        format!("no process can be traced: {error}")
    }
}

/// Runs a test in virtual time. `each_turn` is called at each instant.
///
/// Call it on a thread that has no child processes of its own: their exit status would be lost.
///
/// # Errors
/// If a node cannot be started or traced at the beginning. A later error ends the test and is in [`Ending::cut_short`]. An
/// unsupported system call of a node is such an error.
pub fn run(
    world: &mut World,
    program: &Program,
    mut each_turn: impl FnMut(&World, Instant),
) -> io::Result<Ending> {
    let nodes = world.settings().node_numbers();
    let mut test = Test {
        program,
        seed: world.settings().seed,
        tracer: Tracer::new(nodes.end, world.settings().seed)?,
        environment: Environment::new(program),
        outputs: BTreeMap::new(),
        now: Instant::START,
        messages: 0,
    };
    for node in nodes.clone() {
        test.outputs.insert(node, Output::new(program, node)?);
        test.start(node)?;
    }

    let result = test.drive(world, &mut each_turn);
    let mut ending = test.ending(world);
    ending.cut_short = result.err().map(|error| error.to_string());
    if test.tracer.nodes.iter().flatten().any(|node| node.uses_hardware_random) {
        ending.hints.push(HARDWARE_RANDOM_NOTE.to_owned());
    }

    drop(test);
    remove_empty_folders(program, nodes);
    Ok(ending)
}

struct Test<'a> {
    program: &'a Program,
    seed: u64,
    tracer: Tracer,
    environment: Environment,
    outputs: BTreeMap<usize, Output>,
    now: Instant,
    /// Messages of the nodes so far.
    messages: u32,
}

/// What a node wrote.
struct Output {
    started: Instant,
    lines: LineBuffer,
    written: Written,
    stderr: Stderr,
}

impl Output {
    fn new(program: &Program, node: usize) -> io::Result<Self> {
        let stderr = Stderr::new(program, node)?;
        Ok(Self {
            started: Instant::START,
            lines: LineBuffer::new(LINE_MAX),
            written: Written::default(),
            stderr,
        })
    }

    /// Passes the complete lines of a node's stdout to the world. Returns their number.
    fn handle_stdout(&mut self, mut bytes: &[u8], world: &mut World, node: usize, now: Instant) -> u32 {
        self.written.count(bytes);

        let mut line_count = 0;
        while !bytes.is_empty() {
            let space = self.lines.space();
            let (chunk, rest) = bytes.split_at(bytes.len().min(space.len()));
            space[..chunk.len()].copy_from_slice(chunk);
            self.lines.filled(chunk.len());
            bytes = rest;

            for line in self.lines.lines() {
                line_count += 1;
                world.handle_line(now, node, line);
            }
        }
        line_count
    }
}

impl Test<'_> {
    fn start(&mut self, node: usize) -> io::Result<()> {
        let command = self.environment.command(node)?;
        if let Err(error) = self.tracer.start(node, &command, node_seed(self.seed, node, self.now)) {
            // Start the program without a tracer to get the system's error for this program.
            return Err(self.program.spawn(node).err().unwrap_or(error));
        }

        let output = self.outputs.get_mut(&node).expect("each node has one");
        output.started = self.now;
        output.lines = LineBuffer::new(LINE_MAX);
        output.written = Written::default();
        Ok(())
    }

    /// Runs the test to its end. An error ends it early.
    fn drive(&mut self, world: &mut World, each_turn: &mut dyn FnMut(&World, Instant)) -> io::Result<()> {
        while !world.is_over() {
            for command in world.take_commands() {
                match command {
                    ProcessCommand::Kill(node) => self.tracer.nodes[node] = None,
                    ProcessCommand::Start(node) => self.start(node)?,
                    ProcessCommand::Pause(node) => self.set_paused(node, true),
                    ProcessCommand::Resume(node) => self.set_paused(node, false),
                }
            }

            if let Some(node) = self.settle(world)? {
                world.note_polling(node, self.now);
            }
            if world.is_over() {
                break;
            }

            let Some(due) = self.tracer.next_due().into_iter().chain(world.poll_timeout()).min() else {
                break;
            };
            if self.tracer.needs_check_before(due) {
                continue;
            }

            let earliest = Instant::START + TIME_PER_MESSAGE * self.messages.saturating_sub(FREE_MESSAGES);
            self.now = self.now.max(due).max(earliest);
            self.tracer.advance(self.now);
            world.handle_timeout(self.now);
            each_turn(world, self.now);
        }
        Ok(())
    }

    fn set_paused(&mut self, number: usize, is_paused: bool) {
        if let Some(node) = &mut self.tracer.nodes[number] {
            node.is_paused = is_paused;
        }
    }

    /// Runs all nodes until they wait. Returns a node that is still busy after the maximum number of turns.
    fn settle(&mut self, world: &mut World) -> io::Result<Option<usize>> {
        let mut busy = None;
        for _ in 0..world.settings().limits.turns_per_instant {
            busy = None;
            for node in world.settings().node_numbers() {
                if self.take_turn(world, node)? {
                    busy = Some(node);
                }
            }
            if busy.is_none() || world.is_over() {
                return Ok(None);
            }
        }
        Ok(busy)
    }

    /// Lets a node read its input and run until it waits. Returns whether it read input or wrote to stdout.
    fn take_turn(&mut self, world: &mut World, number: usize) -> io::Result<bool> {
        let Some(node) = &mut self.tracer.nodes[number] else { return Ok(false) };
        if node.is_paused {
            return Ok(false);
        }
        let inbox = world.inbox(number);
        if inbox.is_empty() && node.is_idle() {
            return Ok(false);
        }

        let fed = if inbox.is_empty() { 0 } else { node.feed(inbox.waiting()) };
        inbox.consume(fed);
        self.tracer.settle(number)?;

        let Some(node) = &mut self.tracer.nodes[number] else { return Ok(false) };
        let output = self.outputs.get_mut(&number).expect("each node has one");
        output.stderr.handle_output(&node.pipes.err, world)?;
        let line_count = output.handle_stdout(&node.pipes.out, world, number, self.now);
        self.messages = self.messages.saturating_add(line_count);
        let is_busy = fed > 0 || !node.pipes.out.is_empty();
        node.pipes.out.clear();
        node.pipes.err.clear();

        if let Some(feature) = &node.unsupported {
            let text = format!(
                "n{number} used {feature}, which virtual time does not support: test it in real time"
            );
            return Err(io::Error::other(text));
        }
        if node.status.is_some() || node.pipes.is_closed {
            world.fail(number, describe_exit(node.status), None);
        }
        Ok(is_busy)
    }

    /// Describes the node that has failed, if there is one.
    fn ending(&mut self, world: &mut World) -> Ending {
        let Some(number) = world.failure().map(|failure| failure.node) else { return Ending::default() };
        let Some(output) = self.outputs.get_mut(&number) else { return Ending::default() };

        let node = self.tracer.nodes[number].as_ref();
        if let Some(limit) = output.stderr.reached_limit(self.program, node.and_then(|node| node.status)) {
            world.excuse_crash(&limit);
        }

        let unread = node.map_or(0, |node| node.pipes.unread());
        let hint = output.written.hint(world, number, self.now - output.started, unread);
        Ending {
            cut_short: None,
            hints: hint.into_iter().collect(),
            last_words: output.stderr.last_lines(),
            has_exited: node.is_none_or(|node| node.status.is_some()),
        }
    }
}
