//! A file on a disk that follows Linux, with a fault at a chosen call.

use std::io;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

use fastrand::Rng;
use redb::{BackendError, StorageBackend};

const PAGE_LEN: usize = 4096;

type Page = [u8; PAGE_LEN];

/// What happens in place of a write, a sync or a change of the length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// The process ends. Its writes stay readable, and are not durable.
    Kill,
    /// The process ends. Each change since the last sync is saved, torn or lost.
    PowerLoss,
    /// The call fails. A write is short. The pages of a sync stay readable, but later syncs do not save them.
    Error,
}

/// A handle of the file.
#[derive(Clone, Debug)]
pub(super) struct SimulatedDisk(Arc<Mutex<State>>);

#[derive(Clone, Debug)]
struct State {
    /// What a process reads.
    cached: Vec<Arc<Page>>,
    /// What survives a power loss.
    saved: Vec<Arc<Page>>,
    /// What the next sync saves.
    unsynced: Vec<Change>,
    /// The next fault, and the number of calls before it.
    planned: Option<(Fault, usize)>,
    /// The fault that has hit the current process.
    happened: Option<Fault>,
    rng: Rng,
}

#[derive(Clone, Debug)]
enum Change {
    /// The number of a page, its contents after a write, and the range of that write.
    Page(usize, Arc<Page>, Range<usize>),
    /// The new number of pages.
    Length(usize),
}

impl SimulatedDisk {
    pub(super) fn new() -> Self {
        let (cached, saved, unsynced) = Default::default();
        let state = State { cached, saved, unsynced, planned: None, happened: None, rng: Rng::with_seed(0) };
        Self(Arc::new(Mutex::new(state)))
    }

    /// Returns an independent disk with the same contents.
    pub(super) fn copy(&self, seed: u64) -> Self {
        Self(Arc::new(Mutex::new(State { rng: Rng::with_seed(seed), ..self.state().clone() })))
    }

    pub(super) fn plan(&self, fault: Fault, calls_before: usize) {
        self.state().planned = Some((fault, calls_before));
    }

    /// Ends the process without a call.
    pub(super) fn crash(&self, fault: Fault) {
        self.state().happened = Some(fault);
    }

    pub(super) fn has_failed(&self) -> bool {
        self.state().happened.is_some()
    }

    /// Whether a planned fault has not happened yet.
    pub(super) fn has_plan(&self) -> bool {
        self.state().planned.is_some()
    }

    pub(super) fn cancel_plan(&self) {
        self.state().planned = None;
    }

    /// Prepares the disk for the next process.
    pub(super) fn restart(&self) {
        let mut state = self.state();
        if state.happened.take() == Some(Fault::PowerLoss) {
            state.lose_power();
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }
}

impl StorageBackend for SimulatedDisk {
    fn len(&self) -> Result<u64, BackendError> {
        Ok((self.state().cached.len() * PAGE_LEN) as u64)
    }

    fn read(&self, offset: u64, mut out: &mut [u8]) -> Result<(), BackendError> {
        let state = self.state();
        for (number, range) in parts(offset, out.len()) {
            let page = state.cached.get(number).ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?;
            out.split_off_mut(..range.len()).unwrap().copy_from_slice(&page[range]);
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut state = self.state();
        state.begin_call().map_err(failure)?;

        assert!(len.is_multiple_of(PAGE_LEN as u64));
        let change = Change::Length(usize::try_from(len).unwrap() / PAGE_LEN);
        change.apply(&mut state.cached);
        state.unsynced.push(change);
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let state = &mut *self.state();
        let result = state.begin_call();
        match result {
            Ok(()) => state.unsynced.drain(..).for_each(|change| change.apply(&mut state.saved)),
            Err(Fault::Error) => state.fail_sync(),
            Err(Fault::Kill | Fault::PowerLoss) => {}
        }
        result.map_err(failure)
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), BackendError> {
        let mut state = self.state();
        let result = state.begin_call();
        let written = match result {
            Ok(()) => bytes.len(),
            Err(Fault::Error) => state.rng.usize(..bytes.len()),
            Err(Fault::Kill | Fault::PowerLoss) => 0,
        };
        state.write(offset, &bytes[..written]);
        result.map_err(failure)
    }
}

impl State {
    /// Counts a call that changes the file. Returns the fault that stops it.
    fn begin_call(&mut self) -> Result<(), Fault> {
        if let Some(fault @ (Fault::Kill | Fault::PowerLoss)) = self.happened {
            return Err(fault);
        }

        let Some((fault, calls_before)) = self.planned.take() else { return Ok(()) };
        if calls_before > 0 {
            self.planned = Some((fault, calls_before - 1));
            return Ok(());
        }
        self.happened = Some(fault);
        Err(fault)
    }

    fn write(&mut self, offset: u64, mut bytes: &[u8]) {
        for (number, range) in parts(offset, bytes.len()) {
            let part = bytes.split_off(..range.len()).unwrap();
            Arc::make_mut(&mut self.cached[number])[range.clone()].copy_from_slice(part);
            self.unsynced.push(Change::Page(number, Arc::clone(&self.cached[number]), range));
        }
    }

    /// Saves none or some of the pages, and forgets the others. The next sync still saves the length.
    fn fail_sync(&mut self) {
        let saved_percent = self.rng.choice([0, 50]).unwrap();
        self.unsynced.retain(|change| {
            if matches!(change, Change::Page(..)) && self.rng.u8(..100) < saved_percent {
                change.apply(&mut self.saved);
            }
            matches!(change, Change::Length(_))
        });
    }

    fn lose_power(&mut self) {
        // With one rate for all power losses, a large commit would never be nearly complete.
        let saved_percent = self.rng.choice([0, 50, 50, 90]).unwrap();
        for change in self.unsynced.drain(..) {
            if self.rng.u8(..100) < saved_percent {
                change.apply(&mut self.saved);
            } else if let Change::Page(number, page, range) = change
                && let Some(saved) = self.saved.get_mut(number)
                && self.rng.bool()
            {
                let torn = range.start..self.rng.usize(range);
                Arc::make_mut(saved)[torn.clone()].copy_from_slice(&page[torn]);
            }
        }
        self.cached.clone_from(&self.saved);
    }
}

impl Change {
    /// A page beyond the end of the file is lost.
    fn apply(&self, file: &mut Vec<Arc<Page>>) {
        match self {
            Self::Page(number, page, _) if *number < file.len() => file[*number] = Arc::clone(page),
            Self::Page(..) => {}
            Self::Length(pages) => file.resize(*pages, Arc::new([0; PAGE_LEN])),
        }
    }
}

/// Cuts a range of the file into the numbers of its pages and the range in each.
fn parts(offset: u64, len: usize) -> impl Iterator<Item = (usize, Range<usize>)> {
    let start = usize::try_from(offset).unwrap();
    let end = start + len;
    let in_page = move |number, position: usize| position.saturating_sub(number * PAGE_LEN).min(PAGE_LEN);
    (start / PAGE_LEN..end.div_ceil(PAGE_LEN))
        .map(move |number| (number, in_page(number, start)..in_page(number, end)))
        .filter(|(_, range)| !range.is_empty())
}

fn failure(fault: Fault) -> BackendError {
    io::Error::other(format!("{fault:?}")).into()
}
