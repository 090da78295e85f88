//! Task 1-3-3 (3-3): duplicate requests are handled once.

use crate::boundary::dedup::{Dedup, DedupConfig, Seen};
use crate::json::write::Raw;
use crate::node::{Context, Request};
use crate::time::Duration;
use crate::wire::error::RpcError;

const DEDUP: DedupConfig = DedupConfig { entries: 1000, bytes: 16 * 1024 * 1024, within: Duration::MAX };

/// Stands for the content of every `dedup_echo`, because duplicates are detected by sender and `msg_id` alone.
const ANY_ECHO: u128 = 0;

/// The recent `dedup_echo` requests, to detect duplicates.
#[derive(Debug)]
pub(super) struct Echoes {
    first: Dedup,
    /// Number of all `dedup_echo` requests, and number of duplicates among them.
    total: u64,
    duplicates: u64,
}

impl Default for Echoes {
    #[inline]
    fn default() -> Self {
        Self { first: Dedup::new(DEDUP), total: 0, duplicates: 0 }
    }
}

impl Echoes {
    /// `dedup_echo`: returns the value of the first request with this `msg_id`.
    pub(super) fn handle<H>(
        &mut self,
        request: &Request<'_>,
        cx: &mut Context<'_, H>,
    ) -> Result<(), RpcError> {
        let echo = request.required("echo")?.raw().as_bytes();
        self.total += 1;
        // A request without a `msg_id` has no duplicates and gets no response.
        let Some(msg_id) = request.msg_id else { return Ok(()) };

        let (first, is_duplicate) = match self.first.see(cx.now(), request.src(), msg_id.as_str(), ANY_ECHO) {
            Seen::Never => (echo, false),
            // The request is a duplicate, but the first value was too long for the cache.
            Seen::Uncached => (echo, true),
            Seen::Cached { response, .. } => (response, true),
        };
        if is_duplicate {
            self.duplicates += 1;
        }
        cx.reply(request, "dedup_echo_ok")
            .exact_field("echo", &Raw(first))
            .field("was_duplicate", is_duplicate)
            .send()?;

        self.first.answered(request.src(), msg_id.as_str(), b"", echo);
        self.first.mark_handled(request.src(), msg_id.as_str());
        Ok(())
    }

    /// `dedup_stats`: the number of requests and duplicates.
    pub(super) fn stats<H>(&self, request: &Request<'_>, cx: &mut Context<'_, H>) -> Result<(), RpcError> {
        cx.reply(request, "dedup_stats_ok")
            .field("total", self.total)
            .field("duplicates", self.duplicates)
            .field("cache_size", self.first.len())
            .send()
    }
}
