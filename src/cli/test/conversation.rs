//! One conversation of a grade with a submission. It has a process of its own, as each confined test has.

use std::io;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::cli::interrupt::{catch_signals, on_first_signal};
use crate::cli::job::options::JobArgs;
use crate::cli::print::terminal::print;
use crate::workbench::driver::confinement::Confinement;
use crate::workbench::grade::Conversation;

/// Reads the conversation as JSON, and prints a `Result<Option<Mismatch>, String>` as JSON.
pub(super) fn run(job: &JobArgs, timeout: Duration, confinement: &Confinement) -> io::Result<()> {
    let conversation: Conversation = serde_json::from_reader(io::stdin().lock())?;
    let is_stopped = Arc::new(AtomicBool::new(false));
    on_first_signal({
        let is_stopped = Arc::clone(&is_stopped);
        move || is_stopped.store(true, Ordering::SeqCst)
    });
    catch_signals()?;

    let command = Command::new(job.bin.clone().unwrap_or_default());
    let mut result = confinement.run(None, || conversation.run(command, &job.args, timeout, &is_stopped));
    if let Ok(Some(mismatch)) = &mut result {
        mismatch.add_hint(|stderr| confinement.explain_refusal(stderr));
    }
    print(&serde_json::to_vec(&result.map_err(|error| error.to_string()))?)
}
