//! Runs any program as a node in virtual time, on Linux and x86-64.
//!
//! Time advances only while every node waits, so a test of a minute takes only as long as the nodes compute. Computing takes
//! no virtual time: only the network has latencies. The same seed gives the same test.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::process::Command;
use std::sync::LazyLock;
use std::{env, fs, io, thread};

use super::LINE_MAX;
use super::init_hint::Written;
use super::processes::{Ending, ended, remove_empty_folders};
use super::program::Program;
use super::stderr::Stderr;
use crate::assertions::WORKBENCH;
use crate::time::{Duration, Instant};
use crate::wire::lines::LineBuffer;
use crate::workbench::environment::nemesis::ProcessCommand;
use crate::workbench::environment::network::mix;
use crate::workbench::tracer::{Node, Tracer};
use crate::workbench::world::World;

/// A note for the reports of tests in virtual time.
pub const NOTE: &str = "in virtual time: computing takes no time, so only the network causes latency";

/// Minimum virtual time for each message of a node, after the first [`MESSAGES_FREE`] messages. Without it, time would
/// not advance if the nodes never wait.
const MESSAGE: Duration = Duration::from_micros(100);
const MESSAGES_FREE: u32 = 1_000;

/// Checks whether this system can run programs in virtual time. The first call runs a small program.
///
/// # Errors
/// The reason why the system cannot run them, and how to allow it.
pub fn check() -> Result<(), String> {
    static CHECKED: LazyLock<Result<(), String>> = LazyLock::new(|| {
        let sleeps = || {
            let mut tracer = Tracer::new(1)?;
            let mut command = Command::new("sleep");
            command.arg("1000");
            tracer.start(0, &command, 0)?;
            tracer.settle(0)?;
            Ok(tracer.next_due().is_some_and(|due| due > Instant::from_micros(999_000_000)))
        };
        let checked = thread::scope(|scope| scope.spawn(sleeps).join().expect("it does not panic"));
        match checked {
            Ok(true) => Ok(()),
            Ok(false) => Err("system calls cannot be traced here".to_owned()),
            Err(error) => Err(explain(&error)),
        }
    });
    CHECKED.clone()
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
        tracer: Tracer::new(nodes.end)?,
        outputs: BTreeMap::new(),
        now: Instant::START,
        messages: 0,
    };
    for node in nodes.clone() {
        test.outputs.insert(node, Output::new(program, node)?);
        test.start(node)?;
    }
    let driven = test.drive(world, &mut each_turn);
    let mut ending = Ending { cut_short: driven.err().map(|error| error.to_string()), ..Ending::default() };
    if let Some(node) = world.failure().map(|failure| failure.node)
        && let Some(Output { written, started, stderr, .. }) = test.outputs.get_mut(&node)
    {
        let unread = test.tracer.nodes[node].as_ref().map_or(0, Node::unread);
        ending.hints = written.hint(world, node, test.now - *started, unread).into_iter().collect();
        ending.last_words = stderr.last_words();
        ending.has_exited = test.tracer.nodes[node].as_ref().is_none_or(|node| node.status.is_some());
    }
    drop(test);
    remove_empty_folders(program, nodes);
    Ok(ending)
}

struct Test<'a> {
    program: &'a Program,
    seed: u64,
    tracer: Tracer,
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
}

impl Test<'_> {
    fn start(&mut self, node: usize) -> io::Result<()> {
        let mut command = self.program.command(node)?;
        set_environment(&mut command);
        let seed = mix(self.seed ^ mix(node as u64 ^ mix(self.now.as_micros())));
        self.tracer.start(node, &command, seed).map_err(|error| {
            // Start the program without a tracer to get the system's error for this program.
            self.program.spawn(node).err().unwrap_or(error)
        })?;
        let output = self.outputs.get_mut(&node).expect("each node has one");
        (output.started, output.lines) = (self.now, LineBuffer::new(LINE_MAX));
        output.written = Written::default();
        Ok(())
    }

    /// Runs the test to its end. An error ends it early.
    fn drive(&mut self, world: &mut World, each_turn: &mut dyn FnMut(&World, Instant)) -> io::Result<()> {
        while !world.is_over() {
            for command in world.take_commands() {
                let set_paused = |tracer: &mut Tracer, node: usize, is_paused| {
                    tracer.nodes[node].iter_mut().for_each(|node| node.is_paused = is_paused);
                };
                match command {
                    ProcessCommand::Kill(node) => self.tracer.nodes[node] = None,
                    ProcessCommand::Start(node) => self.start(node)?,
                    ProcessCommand::Pause(node) => set_paused(&mut self.tracer, node, true),
                    ProcessCommand::Resume(node) => set_paused(&mut self.tracer, node, false),
                }
            }
            if let Some(node) = self.settle(world)? {
                world.note_polling(node, self.now);
            }
            let due = self.tracer.next_due().into_iter().chain(world.poll_timeout()).min();
            let Some(due) = due.filter(|_| !world.is_over()) else { break };
            let earliest = Instant::START + MESSAGE * self.messages.saturating_sub(MESSAGES_FREE);
            self.now = self.now.max(due).max(earliest);
            self.tracer.advance(self.now);
            world.handle_timeout(self.now);
            each_turn(world, self.now);
        }
        Ok(())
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
    fn take_turn(&mut self, world: &mut World, place: usize) -> io::Result<bool> {
        let Some(node) = self.tracer.nodes[place].as_mut().filter(|node| !node.is_paused) else {
            return Ok(false);
        };
        let inbox = world.inbox(place);
        if inbox.is_empty() && node.is_idle() {
            return Ok(false);
        }
        let fed = if inbox.is_empty() { 0 } else { node.feed(inbox.waiting()) };
        inbox.consume(fed);
        self.tracer.settle(place)?;
        let Some(node) = &mut self.tracer.nodes[place] else { return Ok(false) };
        let output = self.outputs.get_mut(&place).expect("each node has one");
        let Output { lines, written, stderr, .. } = output;
        stderr.take(&node.err, world)?;
        written.count(&node.out);
        let mut rest = &*node.out;
        while !rest.is_empty() {
            let space = lines.space();
            let (read, after) = rest.split_at(rest.len().min(space.len()));
            space[..read.len()].copy_from_slice(read);
            lines.filled(read.len());
            rest = after;
            for line in lines.lines() {
                self.messages = self.messages.saturating_add(1);
                world.handle_line(self.now, place, line);
            }
        }
        let is_busy = fed > 0 || !node.out.is_empty();
        node.out.clear();
        node.err.clear();
        if let Some(call) = &node.unsupported {
            let text =
                format!("n{place} used {call}, which virtual time does not support: test it in real time");
            return Err(io::Error::other(text));
        }
        if node.status.is_some() || node.is_closed {
            world.fail(place, ended(node.status), None);
        }
        Ok(is_busy)
    }
}

/// Sets environment variables that make the runs of a program repeatable.
fn set_environment(command: &mut Command) {
    const JAVA: &str = "JAVA_TOOL_OPTIONS";
    const ERLANG: &str = "ERL_ZFLAGS";
    /// More bytes than any environment has, and fewer than a variable may have.
    const BYTES: usize = 64 * 1024;
    command.env(WORKBENCH, "1");
    // Java nodes have the same process ids in all tests, and would share a file of performance data. In a short test,
    // the second compiler takes more time than it saves.
    let mut java = env::var_os(JAVA).unwrap_or_default();
    java.push(" -XX:-UsePerfData -XX:TieredStopAtLevel=1");
    command.env(JAVA, java);
    // Without these flags, Erlang's schedulers wait in busy loops.
    let mut erlang = env::var_os(ERLANG).unwrap_or_default();
    erlang.push(" +sbwt none +sbwtdcpu none +sbwtdio none");
    command.env(ERLANG, erlang);
    // Pad the environment to a fixed size: its size moves the stack, and some programs sort objects by address.
    let size = |text: &OsStr| text.len() + 1;
    let variables: usize = env::vars_os().map(|(name, value)| size(&name) + size(&value)).sum();
    let changed: usize = command.get_envs().map(|(name, value)| size(name) + value.map_or(0, size)).sum();
    let args: usize = command.get_args().map(size).sum();
    command.env("MESSENGER_PADDING", "x".repeat(BYTES - (variables + changed + args) % BYTES));
}
