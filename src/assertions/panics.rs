//! A panic hook that stores the place of a panic. The code that catches the panic gets only its text.

use std::cell::Cell;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{panic, thread};

thread_local! {
    /// Whether this thread runs a simulated test that panics fail.
    static IS_WATCHING: Cell<bool> = const { Cell::new(false) };
    static PLACE: Cell<Option<String>> = const { Cell::new(None) };
    /// The last panic that the hook did not print.
    static UNPRINTED: Cell<Option<String>> = const { Cell::new(None) };
}

/// Adds the hook, which also calls the existing hook.
///
/// A search can repeat a panic hundreds of times, so only the first panic in a simulated test is printed.
pub(super) fn add_hook() {
    static HOOK: Once = Once::new();
    static HAS_PRINTED: AtomicBool = AtomicBool::new(false);

    HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            // The access fails while the thread ends.
            let _ = PLACE.try_with(|place| place.set(panic.location().map(ToString::to_string)));
            if IS_WATCHING.get() && HAS_PRINTED.swap(true, Ordering::Relaxed) {
                UNPRINTED.set(Some(panic.to_string()));
            } else {
                print(panic);
            }
        }));
    });
}

/// The file, line and column of the last panic on this thread. `None` if the program has replaced the hook.
pub(super) fn take_place() -> Option<String> {
    PLACE.take()
}

pub(super) fn is_watching() -> bool {
    IS_WATCHING.get()
}

#[cfg(feature = "workbench")]
pub(super) fn start_watching() {
    add_hook();
    IS_WATCHING.set(true);
}

/// Prints a panic that no node has caught.
pub(super) fn stop_watching() {
    IS_WATCHING.set(false);
    if let Some(panic) = UNPRINTED.take()
        && thread::panicking()
    {
        eprintln!("the simulation {panic}");
    }
}
