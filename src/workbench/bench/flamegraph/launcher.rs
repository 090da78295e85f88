//! A thread that starts the processes of a node.
//!
//! perf attaches to this thread, and its events are inherited by all that the thread starts. So one perf records every
//! process of a node, with its threads and children, but not the driver.

use std::path::Path;
use std::sync::mpsc::{self, Receiver, Sender};
use std::{fs, io, thread};

use crate::workbench::bench::process;
use crate::workbench::driver::program::Program;
use crate::workbench::driver::running::Running;
use crate::workbench::text::format::with_path;

/// The thread ends when this is dropped.
pub(super) struct Launcher {
    thread_id: u32,
    /// The index of each node to start.
    requests: Sender<usize>,
    processes: Receiver<io::Result<Running>>,
}

impl Launcher {
    pub(super) fn start(program: Program, has_disk: bool) -> io::Result<Self> {
        let (id_sender, id) = mpsc::channel();
        let (requests, request_receiver) = mpsc::channel();
        let (process_sender, processes) = mpsc::channel();
        thread::Builder::new().spawn(move || {
            let _ = id_sender.send(current_thread_id());
            for node in request_receiver {
                let _ = process_sender.send(process::spawn(&program, node, has_disk));
            }
        })?;

        let thread_id = id.recv().map_err(io::Error::other)??;
        Ok(Self { thread_id, requests, processes })
    }

    /// The kernel's id of the thread.
    pub(super) const fn thread_id(&self) -> u32 {
        self.thread_id
    }

    pub(super) fn spawn(&self, node: usize) -> io::Result<Running> {
        self.requests.send(node).map_err(io::Error::other)?;
        self.processes.recv().map_err(io::Error::other)?
    }
}

fn current_thread_id() -> io::Result<u32> {
    // The link leads to `PID/task/TID`.
    let link = Path::new("/proc/thread-self");
    let folder = fs::read_link(link).map_err(with_path(link))?;
    folder.file_name().unwrap_or_default().to_string_lossy().parse().map_err(io::Error::other)
}
