//! Keeps a panic of the handler from ending the node.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::context::Context;

/// Runs code of the handler. If the code panics, counts the panic and returns its text. The panic hook logs the panic.
///
/// A panic can leave the handler's state inconsistent, so a node that uses its log halts. The core's state is consistent
/// whenever code of the handler runs, and an unfinished message is never sent.
#[inline(always)]
pub(super) fn guard<H, T>(
    cx: &mut Context<'_, H>,
    run: impl FnOnce(&mut Context<'_, H>) -> T,
) -> Result<T, String> {
    cx.core.has_run_handler = true;
    catch_unwind(AssertUnwindSafe(|| run(cx))).map_err(|panic| cx.core.count_panic(&*panic))
}
