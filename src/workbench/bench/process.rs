//! The process of a node, and its pipes.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::fd::AsFd;
use std::process::{ChildStderr, ChildStdin, ChildStdout};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::process::Pid;
use smallvec::SmallVec;

use super::error::{Error, NodeError};
use super::usage::Usage;
use crate::assertions::WORKBENCH;
use crate::store::IN_MEMORY;
use crate::telemetry::ignored_options::parse_ignored;
use crate::wire::envelope::Envelope;
use crate::wire::lines::{LineBuffer, READ_SIZE};
use crate::wire::reader::{Read, Reader};
use crate::workbench::driver::load;
use crate::workbench::driver::program::Program;
use crate::workbench::driver::running::Running;
use crate::workbench::driver::stderr_log::StderrLog;

/// The size to which this crate's nodes enlarge their pipes. All nodes get it, so that comparisons are fair.
const PIPE_BYTES: usize = 256 << 10;

/// Maximum bytes of a line on stdout, without its newline.
const LINE_MAX: usize = 16 << 20;

/// A running node. Dropping it kills the node and its children.
pub(super) struct Process<'a> {
    /// The index of the node.
    node: usize,
    running: Running,
    pids: Vec<Pid>,
    stdin: ChildStdin,
    stdout: ChildStdout,
    /// Whether the last [`wait`] found output.
    is_stdout_ready: bool,
    /// `None` after the node has closed it.
    stderr: Option<ChildStderr>,
    stderr_buffer: Vec<u8>,
    stderr_lines: u64,
    /// The node's line about options that it does not read.
    pub(super) ignored_options: Option<String>,
    log: &'a mut StderrLog,
    lines: LineBuffer,
    /// Bytes on stdout after the last newline.
    partial_line_bytes: usize,
    reader: Reader,
}

/// Starts a node as it runs outside a test.
pub(super) fn spawn(program: &Program, node: usize, has_disk: bool) -> io::Result<Running> {
    let mut command = program.command(node)?;
    // With this variable, nodes of this crate write the lines of `state!` and `agree!`.
    command.env_remove(WORKBENCH);
    if !has_disk {
        command.env_remove("MESSENGER_DATA").env(IN_MEMORY, "1");
    }
    program.spawn_command(command, Running::OUTSIDE_TEST)
}

impl<'a> Process<'a> {
    /// Connects to the pipes of a process from [`spawn`].
    pub(super) fn new(node: usize, mut running: Running, log: &'a mut StderrLog) -> io::Result<Self> {
        let (stdin, stdout, stderr) = running.pipes().expect("the process was started with pipes");
        configure(&stdin)?;
        configure(&stdout)?;
        configure(&stderr)?;

        Ok(Self {
            node,
            running,
            pids: Vec::new(),
            stdin,
            stdout,
            is_stdout_ready: false,
            stderr: Some(stderr),
            stderr_buffer: vec![0; READ_SIZE],
            stderr_lines: 0,
            ignored_options: None,
            log,
            lines: LineBuffer::new(LINE_MAX),
            partial_line_bytes: 0,
            reader: Reader::new(),
        })
    }

    /// Finds the processes of the node, and returns their usage.
    pub(super) fn usage(&mut self) -> Option<Usage> {
        self.pids = self.running.processes().collect();
        self.known_usage()
    }

    /// The usage of the processes that [`usage`](Self::usage) has found. A search of all processes would delay a load.
    pub(super) fn known_usage(&self) -> Option<Usage> {
        Usage::of_processes(self.pids.iter().copied())
    }

    /// Whether a thread of those processes runs or waits for a processor.
    pub(super) fn is_runnable(&self) -> bool {
        self.pids.iter().any(|pid| load::is_runnable(pid.as_raw_pid()))
    }

    /// Reads what is in the pipe of stderr. Returns the number of lines that the node has written to it.
    pub(super) fn stderr_lines(&mut self) -> io::Result<u64> {
        for _ in 0..PIPE_BYTES / READ_SIZE {
            self.read_stderr()?;
        }
        Ok(self.stderr_lines)
    }

    /// Whether the pipe of stdin has bytes. Only Linux reports them to the writer.
    pub(super) fn has_unread_input(&self) -> bool {
        rustix::io::ioctl_fionread(&self.stdin).is_ok_and(|bytes| bytes > 0)
    }

    /// Writes as many bytes as the pipe has room for. Returns their number.
    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.is_empty() {
            return Ok(0);
        }
        match self.stdin.write(bytes) {
            Err(error) if is_transient(&error) => Ok(0),
            // The node's exit status or a missing response is the better explanation.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(bytes.len()),
            result => result,
        }
    }

    /// Reads once, if [`wait`] has found output. Returns the number of bytes.
    pub(super) fn read(&mut self) -> Result<usize, Error> {
        if !self.is_stdout_ready {
            return Ok(0);
        }
        let space = self.lines.space();
        let count = read_stdout(self.node, &mut self.stdout, &mut self.running, space)?;
        self.partial_line_bytes = partial_line_bytes(self.node, self.partial_line_bytes, &space[..count])?;
        self.lines.filled(count);
        Ok(count)
    }

    /// Like [`read`](Self::read), but only stores the bytes. They have to be passed to [`replay`](Self::replay) later.
    pub(super) fn read_into(&mut self, space: &mut [u8]) -> Result<usize, Error> {
        if !self.is_stdout_ready {
            return Ok(0);
        }
        read_stdout(self.node, &mut self.stdout, &mut self.running, space)
    }

    /// Takes some stored bytes as the last read. Returns the rest.
    pub(super) fn replay<'b>(&mut self, bytes: &'b [u8]) -> Result<&'b [u8], Error> {
        let space = self.lines.space();
        let (taken, rest) = bytes.split_at(bytes.len().min(space.len()));
        space[..taken.len()].copy_from_slice(taken);
        self.partial_line_bytes = partial_line_bytes(self.node, self.partial_line_bytes, taken)?;
        self.lines.filled(taken.len());
        Ok(rest)
    }

    /// Passes the messages of the last read to `handle`, until the first error.
    pub(super) fn for_each_message(
        &mut self,
        mut handle: impl FnMut(&Envelope<'_>) -> Result<(), NodeError>,
    ) -> Result<(), Error> {
        let mut result = Ok(());
        self.reader.read(&mut self.lines, &mut |line| {
            let handled = match line {
                Read::Message(message) => handle(message),
                Read::NotMessage(_, error) => Err(NodeError::NotMessage(error)),
                Read::NotJson(error) => Err(NodeError::NotJson(error)),
                Read::TooLong(_) => Err(NodeError::LineTooLong { limit: LINE_MAX }),
            };
            let Err(error) = handled else { return true };
            result = Err(Error::Node(self.node, error));
            false
        });
        result
    }

    fn read_stderr(&mut self) -> io::Result<()> {
        let Some(stderr) = &mut self.stderr else { return Ok(()) };
        match stderr.read(&mut self.stderr_buffer) {
            Ok(0) => self.stderr = None,
            Ok(count) => self.log.append(&self.stderr_buffer[..count], |line| {
                self.stderr_lines += 1;
                if let Some(text) = parse_ignored(&line.text) {
                    self.ignored_options = Some(text.to_owned());
                }
            })?,
            Err(error) if is_transient(&error) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

impl Drop for Process<'_> {
    /// Reads the rest of stderr, which can explain a failure.
    fn drop(&mut self) {
        let _ = self.stderr_lines();
    }
}

/// Waits until a node has output, or room in its stdin if it `has_input`. Reads stderr.
///
/// mio would round the timeout up to a millisecond, which is too coarse for a schedule.
pub(super) fn wait(
    processes: &mut [Process<'_>],
    timeout: Duration,
    has_input: impl Fn(usize) -> bool,
) -> io::Result<()> {
    let mut pipes = SmallVec::<[_; 16]>::new();
    pipes.extend(processes.iter().map(|process| PollFd::new(&process.stdout, PollFlags::IN)));
    pipes.extend(
        processes.iter().flat_map(|process| &process.stderr).map(|pipe| PollFd::new(pipe, PollFlags::IN)),
    );
    let writable = processes.iter().filter(|process| has_input(process.node));
    pipes.extend(writable.map(|process| PollFd::new(&process.stdin, PollFlags::OUT)));

    let timeout = Timespec::try_from(timeout).map_err(io::Error::other)?;
    match poll(&mut pipes, Some(&timeout)) {
        Ok(_) | Err(Errno::INTR) => {}
        Err(error) => return Err(error.into()),
    }
    let are_ready: SmallVec<[bool; 16]> = pipes.into_iter().map(|pipe| !pipe.revents().is_empty()).collect();

    let (stdouts, stderrs) = are_ready.split_at(processes.len());
    let mut stderrs = stderrs.iter();
    for (process, &is_ready) in processes.iter_mut().zip(stdouts) {
        process.is_stdout_ready = is_ready;
        if process.stderr.is_some() && stderrs.next() == Some(&true) {
            process.read_stderr()?;
        }
    }
    Ok(())
}

fn read_stdout(
    node: usize,
    stdout: &mut ChildStdout,
    running: &mut Running,
    space: &mut [u8],
) -> Result<usize, Error> {
    match stdout.read(space) {
        Ok(0) => {
            Err(Error::Node(node, running.wait_briefly()?.map_or(NodeError::ClosedStdout, NodeError::Exited)))
        }
        Ok(count) => Ok(count),
        Err(error) if is_transient(&error) => Ok(0),
        Err(error) => Err(error.into()),
    }
}

/// Counts the bytes after the last newline. The line buffer reports a long line only at its end, which may never come.
fn partial_line_bytes(node: usize, before: usize, read: &[u8]) -> Result<usize, Error> {
    let count = memchr::memrchr(b'\n', read).map_or(before + read.len(), |newline| read.len() - newline - 1);
    if count > LINE_MAX {
        Err(Error::Node(node, NodeError::LineTooLong { limit: LINE_MAX }))
    } else {
        Ok(count)
    }
}

/// Enlarges a pipe, and makes the driver's end of it non-blocking.
fn configure(pipe: &impl AsFd) -> io::Result<()> {
    // If the system refuses this size, it also refuses it to the node.
    #[cfg(target_os = "linux")]
    let _ = rustix::pipe::fcntl_setpipe_size(pipe, PIPE_BYTES);
    Ok(rustix::io::ioctl_fionbio(pipe, true)?)
}

fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}
