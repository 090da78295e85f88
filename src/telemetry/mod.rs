//! Metrics, the trace and the reported state of a node.

#[cfg(feature = "workbench")]
pub(crate) mod capture;
mod histogram;
#[cfg(any(unix, feature = "workbench"))]
pub(crate) mod ignored_options;
pub(crate) mod line_limit;
pub mod metrics;
pub(crate) mod peer_calls;
// For the expansion of `state!`.
#[doc(hidden)]
pub mod state;
pub mod trace;

/// Logs a failure. A test in this process also gets it if there is no logger.
pub(crate) fn log_failure(level: log::Level, text: std::fmt::Arguments<'_>) {
    log::log!(level, "{text}");
    #[cfg(feature = "workbench")]
    capture::copy_failure(level, text);
}
