//! The threads for [`Handle::blocking`](crate::Handle::blocking). They start on demand, and end with the node.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::{io, thread};

use crate::node::Job;

/// Maximum threads. Closures often wait for a disk, so the number does not depend on the processors.
const THREADS_MAX: usize = 16;

pub(super) struct Pool {
    jobs: Sender<Job>,
    shared: Arc<Shared>,
    threads: usize,
}

struct Shared {
    jobs: Mutex<Receiver<Job>>,
    /// Number of jobs that wait or run.
    unfinished: AtomicUsize,
}

impl Pool {
    pub(super) fn new() -> Self {
        let (sender, receiver) = channel();
        let shared = Shared { jobs: Mutex::new(receiver), unfinished: AtomicUsize::new(0) };
        Self { jobs: sender, shared: Arc::new(shared), threads: 0 }
    }

    /// Queues a job. Fails only if the pool has no thread and cannot start one.
    pub(super) fn spawn(&mut self, job: Job) -> io::Result<()> {
        let are_all_busy = self.shared.unfinished.load(Ordering::Relaxed) >= self.threads;
        if are_all_busy && self.threads < THREADS_MAX {
            let shared = Arc::clone(&self.shared);
            match thread::Builder::new().name("blocking".to_owned()).spawn(move || shared.work()) {
                Ok(_) => self.threads += 1,
                Err(error) if self.threads == 0 => return Err(error),
                Err(_) => {}
            }
        }

        self.shared.unfinished.fetch_add(1, Ordering::Relaxed);
        self.jobs.send(job).expect("the pool has the receiver");
        Ok(())
    }
}

impl Shared {
    fn work(&self) {
        while let Some(job) = self.next_job() {
            // A job catches the panic of its closure, but the destructor of an unused result can also panic.
            let _ = std::panic::catch_unwind(std::panic::AssertUnwindSafe(job));
            self.unfinished.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Waits for a job. Returns `None` when the pool is dropped.
    fn next_job(&self) -> Option<Job> {
        self.jobs.lock().ok()?.recv().ok()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[test]
    fn jobs_run_at_the_same_time_up_to_the_limit() {
        let mut pool = Pool::new();
        let all_run = Arc::new(Barrier::new(THREADS_MAX + 1));
        let (done, results) = channel();
        for number in 0..=THREADS_MAX {
            let (all_run, done) = (Arc::clone(&all_run), done.clone());
            let job = move || {
                if number < THREADS_MAX {
                    all_run.wait();
                }
                done.send(number).unwrap();
            };
            pool.spawn(Box::new(job)).unwrap();
        }

        assert_eq!(pool.threads, THREADS_MAX);
        assert!(results.try_recv().is_err(), "the last job has no thread");
        all_run.wait();
        assert_eq!(results.iter().take(THREADS_MAX + 1).sum::<usize>(), (0..=THREADS_MAX).sum::<usize>());
    }
}
