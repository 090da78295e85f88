//! The pipes to and from a node.

use std::io::{self, Write as _};
use std::os::fd::AsFd;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout};

use rustix::buffer::spare_capacity;
use rustix::fs::fstat;
use rustix::pipe::{fcntl_getpipe_size, fcntl_setpipe_size};

/// Maximum bytes of a node's stdout, and of its stderr, that are read before the node has to wait.
const OUTPUT_MAX: usize = 16 * 1024 * 1024;

/// Bytes of output at one time from which a pipe is enlarged. Each user has a budget for all pipes, so they start small.
const MUCH_OUTPUT: usize = 32 * 1024;

/// Bytes of an enlarged pipe. A thread that fills a pipe with small writes waits for the next tick.
const LARGE_PIPE: usize = 1024 * 1024;

pub(crate) struct Pipes {
    stdin: ChildStdin,
    stdout: ChildStdout,
    stderr: ChildStderr,
    /// The node's output to stdout and stderr that the driver has not taken.
    pub(crate) out: Vec<u8>,
    err: Vec<u8>,
    /// The places in this output at which a write to stderr follows a write to stdout.
    marks: Vec<Mark>,
    /// Whether the node's stdout is closed.
    pub(crate) is_closed: bool,
    /// Whether the pipes may have more output.
    pub(crate) has_output: bool,
}

/// What a node has written and the driver has not taken.
pub(crate) struct Output {
    out: Vec<u8>,
    err: Vec<u8>,
    marks: Vec<Mark>,
}

/// Numbers of bytes that a node had written at one moment.
#[derive(Clone, Copy, Default)]
struct Mark {
    out: usize,
    err: usize,
}

impl Pipes {
    /// Takes the pipes of a process, and makes the tracer's ends non-blocking.
    pub(crate) fn take(child: &mut Child) -> io::Result<Self> {
        let pipes = child.stdin.take().zip(child.stdout.take()).zip(child.stderr.take());
        let ((stdin, stdout), stderr) = pipes.expect("the process is started with pipes");
        Self::new(stdin, stdout, stderr)
    }

    pub(crate) fn new(stdin: ChildStdin, stdout: ChildStdout, stderr: ChildStderr) -> io::Result<Self> {
        Ok(Self {
            stdin: nonblocking(stdin)?,
            stdout: nonblocking(stdout)?,
            stderr: nonblocking(stderr)?,
            out: Vec::new(),
            err: Vec::new(),
            marks: Vec::new(),
            is_closed: false,
            has_output: true,
        })
    }

    pub(crate) fn stdin_inode(&self) -> io::Result<u64> {
        Ok(fstat(&self.stdin)?.st_ino)
    }

    /// The inodes of stdin, stdout and stderr.
    pub(crate) fn inodes(&self) -> io::Result<[u64; 3]> {
        Ok([self.stdin_inode()?, fstat(&self.stdout)?.st_ino, fstat(&self.stderr)?.st_ino])
    }

    pub(crate) fn output(&self) -> Output {
        Output { out: self.out.clone(), err: self.err.clone(), marks: self.marks.clone() }
    }

    /// Begins new pipes with the output of another node.
    pub(crate) fn begin_with(&mut self, output: &Output) {
        self.out.clone_from(&output.out);
        self.err.clone_from(&output.err);
        self.marks.clone_from(&output.marks);
    }

    /// Writes as many bytes to the node's stdin as fit. Returns the number of written bytes.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> usize {
        match self.stdin.write(bytes) {
            Ok(count) => count,
            // The node has closed its stdin.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => bytes.len(),
            Err(_) => 0,
        }
    }

    /// Number of unread bytes in the node's stdin.
    pub(crate) fn unread(&self) -> u64 {
        rustix::io::ioctl_fionread(&self.stdin).unwrap_or(0)
    }

    /// Notes that the node is about to write to stderr.
    pub(crate) fn mark(&mut self) {
        let out = self.out.len() + unread(&self.stdout);
        if out > self.marks.last().map_or(0, |mark| mark.out) {
            self.marks.push(Mark { out, err: self.err.len() + unread(&self.stderr) });
        }
    }

    /// Splits the output into pairs: a part of stderr, and the part of stdout that was written after it.
    pub(crate) fn parts(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        let end = Mark { out: self.out.len(), err: self.err.len() };
        self.marks.iter().copied().chain([end]).scan(Mark::default(), move |start, mark| {
            // At the limit of the output, a mark can be in the part that is still in the pipe.
            let mark =
                Mark { out: mark.out.clamp(start.out, end.out), err: mark.err.clamp(start.err, end.err) };
            let Mark { out, err } = std::mem::replace(start, mark);
            Some((&self.err[err..mark.err], &self.out[out..mark.out]))
        })
    }

    /// Removes the output that the driver has taken.
    pub(crate) fn clear(&mut self) {
        self.out.clear();
        self.err.clear();
        self.marks.clear();
    }

    /// Reads the node's stdout and stderr. Returns the number of new bytes.
    pub(crate) fn drain(&mut self) -> usize {
        let before = self.out.len() + self.err.len();
        self.is_closed |= read_pipe(&self.stdout, &mut self.out);
        read_pipe(&self.stderr, &mut self.err);

        // Below the limit, the pipes were read until they were empty.
        self.has_output = self.out.len().max(self.err.len()) >= OUTPUT_MAX;
        self.out.len() + self.err.len() - before
    }
}

fn unread(pipe: impl AsFd) -> usize {
    rustix::io::ioctl_fionread(pipe).unwrap_or(0) as usize
}

fn nonblocking<P: AsFd>(pipe: P) -> io::Result<P> {
    rustix::io::ioctl_fionbio(&pipe, true)?;
    Ok(pipe)
}

/// Appends the contents of a pipe, up to about [`OUTPUT_MAX`] bytes. Returns whether the pipe is closed.
fn read_pipe(pipe: impl AsFd, to: &mut Vec<u8>) -> bool {
    let before = to.len();
    let mut is_closed = false;
    while to.len() < OUTPUT_MAX {
        to.reserve(16 * 1024);
        is_closed = rustix::io::read(&pipe, spare_capacity(to)) == Ok(0);
        // After a short read, a pipe is empty.
        if to.len() < to.capacity() {
            break;
        }
    }

    if to.len() - before >= MUCH_OUTPUT && fcntl_getpipe_size(&pipe).is_ok_and(|bytes| bytes < LARGE_PIPE) {
        let _ = fcntl_setpipe_size(&pipe, LARGE_PIPE);
    }
    is_closed
}
