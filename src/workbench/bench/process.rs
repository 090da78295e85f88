//! The process of a node, and its pipes.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::os::fd::AsFd;
use std::process::{ChildStderr, ChildStdin, ChildStdout};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use smallvec::SmallVec;

use super::error::{Error, NodeError};
use super::usage::Usage;
use crate::wire::envelope::Envelope;
use crate::wire::lines::{LineBuffer, READ_SIZE};
use crate::wire::out::OutBuffer;
use crate::wire::reader::{Read, Reader};
use crate::workbench::driver::running::Running;
use crate::workbench::driver::stderr::Stderr;
use crate::workbench::processes::Program;

/// The size to which this crate's nodes enlarge their pipes. All nodes get it, so that comparisons are fair.
const PIPE_BYTES: usize = 256 << 10;

/// Maximum bytes of a line on stdout, without its newline.
const LINE_MAX: usize = 16 << 20;

/// A running node. Dropping it kills the node and its children.
pub(super) struct Process<'a> {
    running: Running,
    stdin: ChildStdin,
    stdout: ChildStdout,
    /// `None` after the node has closed it.
    stderr: Option<ChildStderr>,
    stderr_buffer: Vec<u8>,
    log: &'a mut Stderr,
    lines: LineBuffer,
    /// Bytes on stdout after the last newline.
    partial_line_bytes: usize,
    reader: Reader,
}

impl<'a> Process<'a> {
    pub(super) fn start(program: &Program, log: &'a mut Stderr) -> io::Result<Self> {
        let mut command = program.command(0)?;
        // With this variable, nodes of this crate wait for the disk, unlike the nodes that they are compared with.
        command.env_remove("MESSENGER_DATA");
        let mut running = program.spawn_command(command)?;

        let (stdin, stdout, stderr) = running.pipes().expect("the process was started with pipes");
        configure(&stdin)?;
        configure(&stdout)?;
        configure(&stderr)?;

        Ok(Self {
            running,
            stdin,
            stdout,
            stderr: Some(stderr),
            stderr_buffer: vec![0; READ_SIZE],
            log,
            lines: LineBuffer::new(LINE_MAX),
            partial_line_bytes: 0,
            reader: Reader::new(),
        })
    }

    pub(super) fn usage(&self) -> Option<Usage> {
        Usage::of_processes(self.running.processes())
    }

    /// Writes as much of the inbox as the pipe has room for.
    pub(super) fn write(&mut self, inbox: &mut OutBuffer) -> io::Result<()> {
        if inbox.is_empty() {
            return Ok(());
        }
        match self.stdin.write(inbox.waiting()) {
            Ok(count) => inbox.consume(count),
            Err(error) if is_transient(&error) => {}
            // The node's exit status or a missing response is the better explanation.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => inbox.consume(inbox.len()),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Waits for output, or for room in stdin if `has_input`, and reads once. Returns the bytes read from stdout.
    pub(super) fn read(&mut self, timeout: Duration, has_input: bool) -> Result<usize, Error> {
        let mut pipes = SmallVec::<[_; 3]>::new();
        pipes.push(PollFd::new(&self.stdout, PollFlags::IN));
        if let Some(stderr) = &self.stderr {
            pipes.push(PollFd::new(stderr, PollFlags::IN));
        }
        if has_input {
            pipes.push(PollFd::new(&self.stdin, PollFlags::OUT));
        }
        wait(&mut pipes, timeout)?;

        let is_stdout_ready = !pipes[0].revents().is_empty();
        let is_stderr_ready = self.stderr.is_some() && !pipes[1].revents().is_empty();
        drop(pipes);

        if is_stderr_ready {
            self.read_stderr()?;
        }
        if is_stdout_ready { self.read_stdout() } else { Ok(0) }
    }

    /// Passes the messages of the last read to `handle`, until the first error.
    pub(super) fn for_each_message(
        &mut self,
        mut handle: impl FnMut(&Envelope<'_>) -> Result<(), NodeError>,
    ) -> Result<(), NodeError> {
        let mut result = Ok(());
        self.reader.read(&mut self.lines, |line| {
            let handled = match line {
                Read::Message(message) => handle(message),
                Read::NotMessage(_, error) => Err(NodeError::NotMessage(error)),
                Read::NotJson(error) => Err(NodeError::NotJson(error)),
                Read::TooLong(_) => Err(NodeError::LineTooLong { limit: LINE_MAX }),
            };
            let Err(error) = handled else { return true };
            result = Err(error);
            false
        });
        result
    }

    fn read_stdout(&mut self) -> Result<usize, Error> {
        let space = self.lines.space();
        let count = match self.stdout.read(space) {
            Ok(0) => {
                let status = self.running.wait_briefly()?;
                return Err(status.map_or(NodeError::ClosedStdout, NodeError::Exited).into());
            }
            Ok(count) => count,
            Err(error) if is_transient(&error) => return Ok(0),
            Err(error) => return Err(error.into()),
        };

        // The line buffer reports a long line only at its end, which may never come.
        self.partial_line_bytes = match memchr::memrchr(b'\n', &space[..count]) {
            Some(newline) => count - newline - 1,
            None => self.partial_line_bytes + count,
        };
        if self.partial_line_bytes > LINE_MAX {
            return Err(NodeError::LineTooLong { limit: LINE_MAX }.into());
        }

        self.lines.filled(count);
        Ok(count)
    }

    fn read_stderr(&mut self) -> io::Result<()> {
        let Some(stderr) = &mut self.stderr else { return Ok(()) };
        match stderr.read(&mut self.stderr_buffer) {
            Ok(0) => self.stderr = None,
            Ok(count) => self.log.append(&self.stderr_buffer[..count], |_| {})?,
            Err(error) if is_transient(&error) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

impl Drop for Process<'_> {
    /// Reads the rest of stderr, which can explain a failure.
    fn drop(&mut self) {
        for _ in 0..PIPE_BYTES / READ_SIZE {
            let _ = self.read_stderr();
        }
    }
}

/// Enlarges a pipe, and makes the driver's end of it non-blocking.
fn configure(pipe: &impl AsFd) -> io::Result<()> {
    // If the system refuses this size, it also refuses it to the node.
    #[cfg(target_os = "linux")]
    let _ = rustix::pipe::fcntl_setpipe_size(pipe, PIPE_BYTES);
    Ok(rustix::io::ioctl_fionbio(pipe, true)?)
}

/// Waits until a pipe is ready. mio would round the timeout up to a millisecond, which is too coarse for a schedule.
fn wait(pipes: &mut [PollFd<'_>], timeout: Duration) -> io::Result<()> {
    let timeout = Timespec::try_from(timeout).map_err(io::Error::other)?;
    match poll(pipes, Some(&timeout)) {
        Ok(_) | Err(Errno::INTR) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}
