//! Handles the signals that end a test, while no driver handles them. Also handles the signal of the file size limit.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use signal_hook::consts::SIGXFSZ;
use signal_hook::flag;
use signal_hook::iterator::{Handle, Signals};

use crate::reactor::ending_signals;

/// Makes a write above the file size limit return an error. Without this call, the write ends the process.
pub(super) fn survive_file_size_limit() {
    // The handler does nothing, but while it exists the signal does not end the process.
    let _ = flag::register(SIGXFSZ, Arc::default());
}

/// Gives signals their default effect, except while a [`Guard`] exists or [`suspend`](Self::suspend) runs.
///
/// The driver of processes installs signal handlers, which stay installed. Without this type, signals would have no effect
/// after the driver has returned.
pub(super) struct Interrupts {
    is_default: Arc<AtomicBool>,
}

impl Interrupts {
    pub(super) fn new() -> io::Result<Self> {
        let is_default = Arc::new(AtomicBool::new(true));
        for signal in ending_signals() {
            flag::register_conditional_default(signal, Arc::clone(&is_default))?;
        }
        Ok(Self { is_default })
    }

    /// Suspends the default effect until `run` returns.
    pub(super) fn suspend<T>(&self, run: impl FnOnce() -> T) -> T {
        self.is_default.store(false, Ordering::SeqCst);
        let returned = run();
        self.is_default.store(true, Ordering::SeqCst);
        returned
    }

    /// While the guard exists, the first signal only calls `callback`. The next signal has its default effect.
    pub(super) fn on_first_signal(
        &self,
        callback: impl FnOnce(i32) + Send + 'static,
    ) -> io::Result<Guard<'_>> {
        let mut signals = Signals::new(ending_signals())?;
        self.is_default.store(false, Ordering::SeqCst);

        let handle = signals.handle();
        let is_default = Arc::clone(&self.is_default);
        thread::spawn(move || {
            if let Some(signal) = signals.forever().next() {
                is_default.store(true, Ordering::SeqCst);
                callback(signal);
            }
        });
        Ok(Guard { is_default: &self.is_default, handle })
    }
}

/// Keeps the signal handler of [`Interrupts::on_first_signal`].
pub(super) struct Guard<'a> {
    is_default: &'a AtomicBool,
    handle: Handle,
}

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        self.handle.close();
        self.is_default.store(true, Ordering::SeqCst);
    }
}
