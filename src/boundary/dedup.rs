//! A cache of responses for duplicate requests.
//!
//! A duplicate has the same sender, `msg_id` and content as an earlier request. By default, the cache has the newest 10,000
//! responses, each for five seconds. Errors are cached too, so the retry of a refused request needs a new `msg_id`.
//!
//! The retries of this library have new ids. With a cache, they run [exactly once](crate::node::Call::exactly_once).

use std::collections::HashMap;
use std::mem;
use std::num::NonZero;

use foldhash::fast::RandomState;
use lru::LruCache;
use twox_hash::XxHash3_128;

use crate::label::{SmallLabel, WHOLE};
use crate::time::{Duration, Instant};

/// The limits of the cache. Later versions can add fields, so end a literal with `..DedupConfig::default()`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DedupConfig {
    /// Maximum number of requests. The least recently seen request is removed first.
    ///
    /// Requests in progress are kept beyond this limit.
    pub entries: usize,
    /// Approximate maximum size in bytes. A response larger than half of this limit is not cached.
    pub bytes: usize,
    /// A request that was last seen longer ago than this counts as new, unless it is in progress.
    pub within: Duration,
}

impl Default for DedupConfig {
    /// 10,000 requests, 64 MiB, and 5 s, which is the timeout of clients.
    fn default() -> Self {
        Self { entries: 10_000, bytes: 64 * 1024 * 1024, within: Duration::from_secs(5) }
    }
}

/// Approximate bytes of an entry without its response.
const ENTRY_BYTES: usize = 160;

/// A reused buffer of a response has fewer unused bytes than this.
const SLACK: usize = 32;

/// Maximum bytes of `src` and `msg_id` together. Requests above this limit are not cached.
const NAME_MAX: usize = 1024;

/// Recent requests by `src`, `msg_id` and content, with their responses.
///
/// A restarted sender can use each `msg_id` again. If a known `msg_id` arrives with other content, the sender was
/// restarted, and its earlier requests are ignored. If a new request repeats both `msg_id` and content within
/// [`DedupConfig::within`], it is treated as a duplicate.
#[derive(Debug)]
pub(crate) struct Dedup {
    config: DedupConfig,
    seen: LruCache<Key, Entry, RandomState>,
    /// Requests in progress that have reached the end of `seen`. They stay here until their next use, outside the limits.
    parked: HashMap<Key, Entry, RandomState>,
    /// The number of the last restart of each restarted sender. Restarts are numbered across all senders.
    restarts: LruCache<Box<str>, u64, RandomState>,
    restarts_total: u64,
    /// Size of the entries in `seen`.
    bytes: usize,
    /// The sender and the `msg_id` of the last look-up, and their key. The response usually follows at once.
    last: (SmallLabel<WHOLE>, SmallLabel<WHOLE>, Key),
    /// The memory of a removed response, for the next one.
    spare: Vec<u8>,
}

/// Combines the [fingerprints](fingerprint) of the sender and the `msg_id` of a request.
type Key = u128;

#[derive(Debug)]
struct Entry {
    /// A hash of the request's body.
    content: u128,
    /// The number of the sender's last restart before this request.
    restart: u64,
    seen: Instant,
    response: Response,
}

#[derive(Debug)]
enum Response {
    /// The request is in progress. Keep the entry, because a duplicate of the request can arrive.
    Pending,
    /// The request was handled, but its response is not in the cache.
    Uncached,
    /// The bytes are the type of the response, and then the response.
    Cached { kind_length: usize, bytes: Vec<u8> },
}

impl Entry {
    const fn is_pending(&self) -> bool {
        matches!(self.response, Response::Pending)
    }

    const fn size(&self) -> usize {
        ENTRY_BYTES + if let Response::Cached { bytes, .. } = &self.response { bytes.len() } else { 0 }
    }
}

/// The result of a look-up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seen<'a> {
    /// The request is new.
    Never,
    /// The request is a duplicate, and its response is pending or was not cached.
    Uncached,
    /// The request is a duplicate with this response of this type.
    Cached { kind: &'a [u8], response: &'a [u8] },
}

impl Dedup {
    pub(crate) fn new(config: DedupConfig) -> Self {
        // A full cache reuses its oldest entry. `with_hasher` would allocate the whole table at once.
        let mut seen = LruCache::unbounded_with_hasher(RandomState::default());
        seen.resize(capacity(&config));
        Self {
            config,
            seen,
            parked: HashMap::default(),
            restarts: LruCache::unbounded_with_hasher(RandomState::default()),
            restarts_total: 0,
            bytes: 0,
            last: (SmallLabel::default(), SmallLabel::default(), key_of(b"", b"")),
            spare: Vec::new(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.seen.len() + self.parked.len()
    }

    /// Looks up a request, and adds it if it is new. A new request is in progress until a call of
    /// [`answered`](Self::answered) or [`mark_handled`](Self::mark_handled).
    pub(crate) fn see(&mut self, now: Instant, src: &str, msg_id: &str, content: u128) -> Seen<'_> {
        if src.len() + msg_id.len() > NAME_MAX {
            return Seen::Never;
        }
        let key = self.load(src, msg_id);
        let mut restart = self.restarts.get(src).copied().unwrap_or(0);

        let earlier = self.seen.peek(&key);
        let is_duplicate = earlier.is_some_and(|entry| {
            let is_recent = entry.is_pending() || now - entry.seen <= self.config.within;
            is_recent && entry.content == content && entry.restart == restart
        });
        if is_duplicate {
            return self.see_again(key, now);
        }

        let mut response = Response::Pending;
        if earlier.is_some()
            && let Some(earlier) = self.remove(key)
        {
            if earlier.content != content {
                restart = self.record_restart(src);
            }
            // If two requests with this `msg_id` are in progress, a response can belong to either request.
            if earlier.is_pending() {
                response = Response::Uncached;
            }
        }

        self.push(key, Entry { content, restart, seen: now, response });
        self.shrink();
        Seen::Never
    }

    /// Marks an entry as recently seen, and returns its response.
    fn see_again(&mut self, key: Key, now: Instant) -> Seen<'_> {
        let Some(entry) = self.seen.get_mut(&key) else { return Seen::Never };
        entry.seen = now;
        let Response::Cached { kind_length, bytes } = &entry.response else { return Seen::Uncached };
        let (kind, response) = bytes.split_at(*kind_length);
        Seen::Cached { kind, response }
    }

    /// Caches the response to a request, with its type. Later responses to the request are ignored.
    pub(crate) fn answered(
        &mut self,
        src: impl AsRef<[u8]>,
        msg_id: impl AsRef<[u8]>,
        kind: &[u8],
        response: &[u8],
    ) {
        let key = self.load(src, msg_id);
        let Some(entry) = self.seen.get_mut(&key) else { return };
        if !entry.is_pending() {
            return;
        }

        let length = kind.len() + response.len();
        if length <= self.config.bytes / 2 {
            let mut bytes = mem::take(&mut self.spare);
            if !(length..length + SLACK).contains(&bytes.capacity()) {
                bytes = Vec::with_capacity(length + SLACK / 2);
            }
            bytes.clear();
            bytes.extend_from_slice(kind);
            bytes.extend_from_slice(response);
            entry.response = Response::Cached { kind_length: kind.len(), bytes };
            self.bytes += length;
            self.shrink();
        } else {
            entry.response = Response::Uncached;
        }
    }

    /// Marks a request as handled, even if it has no response.
    pub(crate) fn mark_handled(&mut self, src: &str, msg_id: &str) {
        let key = self.load(src, msg_id);
        if let Some(entry) = self.seen.peek_mut(&key)
            && entry.is_pending()
        {
            entry.response = Response::Uncached;
        }
    }

    fn remove(&mut self, key: Key) -> Option<Entry> {
        let entry = self.seen.pop(&key)?;
        self.bytes -= entry.size();
        Some(entry)
    }

    /// Records the restart of a sender. The cache keeps this record longer than the sender's earlier requests.
    fn record_restart(&mut self, src: &str) -> u64 {
        self.restarts_total += 1;
        self.restarts.push(src.into(), self.restarts_total);
        if self.restarts.len() > self.config.entries {
            self.restarts.pop_lru();
        }
        self.restarts_total
    }

    /// Moves a parked request back to `seen`, and returns the key of the request.
    fn load(&mut self, src: impl AsRef<[u8]>, msg_id: impl AsRef<[u8]>) -> Key {
        let (src, msg_id) = (src.as_ref(), msg_id.as_ref());
        let (last_src, last_msg_id, key) = &mut self.last;
        if !(last_msg_id.is(msg_id) && last_src.is(src)) {
            last_src.set(src);
            last_msg_id.set(msg_id);
            *key = key_of(src, msg_id);
        }

        let key = *key;
        if !self.parked.is_empty() {
            self.unpark(key);
        }
        key
    }

    #[cold]
    fn unpark(&mut self, key: Key) {
        let Some(entry) = self.parked.remove(&key) else { return };
        // Only a new request or response removes another entry.
        if self.seen.len() == self.seen.cap().get() {
            self.seen.resize(self.seen.cap().saturating_add(1));
        }
        self.push(key, entry);
        if self.parked.is_empty() {
            self.parked.shrink_to_fit();
        }
    }

    /// Adds an entry with a new key.
    #[inline]
    fn push(&mut self, key: Key, entry: Entry) {
        self.bytes += entry.size();
        if let Some((key, oldest)) = self.seen.push(key, entry) {
            self.retire(key, oldest);
        }
    }

    /// Removes entries until the cache is within its limits.
    fn shrink(&mut self) {
        while (self.seen.len() > self.config.entries || self.bytes > self.config.bytes)
            && let Some((key, entry)) = self.seen.pop_lru()
        {
            self.retire(key, entry);
        }
        self.seen.resize(capacity(&self.config));
    }

    /// Takes an entry that has left `seen`. A request in progress is parked, because other limits apply to them.
    #[inline]
    fn retire(&mut self, key: Key, entry: Entry) {
        self.bytes -= entry.size();
        match entry.response {
            Response::Pending => _ = self.parked.insert(key, entry),
            Response::Cached { bytes, .. } => self.spare = bytes,
            Response::Uncached => {}
        }
    }
}

fn capacity(config: &DedupConfig) -> NonZero<usize> {
    NonZero::new(config.entries).unwrap_or(NonZero::<usize>::MIN)
}

fn key_of(src: &[u8], msg_id: &[u8]) -> Key {
    // The rotation keeps the key from being the same if both names change places.
    fingerprint(src).rotate_left(1) ^ fingerprint(msg_id)
}

/// Returns a hash of 128 bits. Texts with the same hash count as equal: no such pair occurs by accident.
///
/// A hash gives an entry a fixed size. XXH3 is not cryptographic, so a sender could search for such a pair.
pub(crate) fn fingerprint(text: &[u8]) -> u128 {
    XxHash3_128::oneshot(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dedup(entries: usize, bytes: usize) -> Dedup {
        Dedup::new(DedupConfig { entries, bytes, ..DedupConfig::default() })
    }

    /// Looks up a request. All requests have the same content and time.
    fn see<'a>(dedup: &'a mut Dedup, src: &str, msg_id: &str) -> Seen<'a> {
        dedup.see(Instant::START, src, msg_id, 0)
    }

    fn respond(dedup: &mut Dedup, src: &str, msg_id: &str, response: &str) {
        dedup.answered(src, msg_id, b"", response.as_bytes());
    }

    fn cached(response: &str) -> Seen<'_> {
        Seen::Cached { kind: b"", response: response.as_bytes() }
    }

    #[test]
    fn a_request_is_known_by_its_sender_and_number() {
        let mut dedup = dedup(9, 10_000);
        assert_eq!(see(&mut dedup, "c1", "1"), Seen::Never);
        assert_eq!(see(&mut dedup, "c1", "1"), Seen::Uncached);
        respond(&mut dedup, "c1", "1", "yes");
        respond(&mut dedup, "c1", "1", "no");
        assert_eq!(see(&mut dedup, "c1", "1"), cached("yes"));
        for (src, msg_id) in [("c1", "11"), ("c11", "1"), ("c1\"1", "1"), ("c", "11")] {
            assert_eq!(see(&mut dedup, src, msg_id), Seen::Never, "{src} {msg_id}");
        }
        respond(&mut dedup, "c2", "1", "without a request");
        assert_eq!(see(&mut dedup, "c2", "1"), Seen::Never);
    }

    #[test]
    fn the_least_recently_seen_request_is_removed_unless_it_is_in_progress() {
        let mut dedup = dedup(2, 10_000);
        see(&mut dedup, "open", "1");
        see(&mut dedup, "b", "1");
        dedup.mark_handled("b", "1");
        see(&mut dedup, "c", "1");
        see(&mut dedup, "d", "1");
        assert_eq!(see(&mut dedup, "open", "1"), Seen::Uncached);
        assert_eq!(see(&mut dedup, "b", "1"), Seen::Never);
        // All requests are in progress, so no request was removed at the limit.
        assert_eq!(dedup.len(), 4);
        for src in ["open", "b", "c", "d"] {
            dedup.mark_handled(src, "1");
        }
        see(&mut dedup, "e", "1");
        assert_eq!(dedup.len(), 2);
    }

    /// A node refuses a request because many others are in progress.
    #[test]
    fn requests_in_progress_do_not_displace_a_new_response() {
        let mut dedup = dedup(3, 10_000);
        for n in 0..100_000 {
            see(&mut dedup, "open", &n.to_string());
        }
        see(&mut dedup, "c1", "1");
        respond(&mut dedup, "c1", "1", "refused");
        see(&mut dedup, "c1", "2");
        assert_eq!(see(&mut dedup, "c1", "1"), cached("refused"));

        respond(&mut dedup, "open", "0", "at last");
        assert_eq!(see(&mut dedup, "open", "0"), cached("at last"));
    }

    #[test]
    fn bytes_are_limited() {
        let mut dedup = dedup(1000, 1000);
        for n in 0..50 {
            see(&mut dedup, "c1", &n.to_string());
            respond(&mut dedup, "c1", &n.to_string(), &"x".repeat(200));
            assert!(dedup.bytes <= 1000);
        }
        assert_eq!(dedup.len(), 2);
        // A large response is not cached, but its request is remembered.
        see(&mut dedup, "c1", "99");
        respond(&mut dedup, "c1", "99", &"x".repeat(600));
        assert_eq!(see(&mut dedup, "c1", "99"), Seen::Uncached);
        for n in (0..50).chain([99]) {
            let key = dedup.load("c1", n.to_string());
            dedup.remove(key);
        }
        assert_eq!((dedup.len(), dedup.bytes), (0, 0));
    }

    #[test]
    fn requests_of_a_restarted_sender_are_new() {
        let mut dedup = dedup(9, 10_000);
        for (msg_id, content) in [("1", 10), ("2", 20), ("3", 30)] {
            assert_eq!(dedup.see(Instant::START, "n2", msg_id, content), Seen::Never);
            respond(&mut dedup, "n2", msg_id, "old");
        }
        assert_eq!(dedup.see(Instant::START, "n3", "3", 30), Seen::Never);
        respond(&mut dedup, "n3", "3", "of n3");
        // A used `msg_id` with other content means that the sender was restarted.
        assert_eq!(dedup.see(Instant::START, "n2", "1", 11), Seen::Never);
        assert_eq!(dedup.see(Instant::START, "n2", "2", 20), Seen::Never);
        assert_eq!(dedup.see(Instant::START, "n2", "1", 11), Seen::Uncached);
        respond(&mut dedup, "n2", "2", "new");
        assert_eq!(dedup.see(Instant::START, "n2", "2", 20), cached("new"));
        assert_eq!(dedup.see(Instant::START, "n3", "3", 30), cached("of n3"));
    }

    #[test]
    fn two_requests_in_progress_under_one_number_share_no_response() {
        let mut dedup = dedup(9, 10_000);
        assert_eq!(dedup.see(Instant::START, "n2", "1", 10), Seen::Never);
        assert_eq!(dedup.see(Instant::START, "n2", "1", 11), Seen::Never);
        respond(&mut dedup, "n2", "1", "ambiguous");
        assert_eq!(dedup.see(Instant::START, "n2", "1", 11), Seen::Uncached);
    }

    #[test]
    fn an_old_request_is_new_again() {
        let mut dedup = dedup(9, 10_000);
        let at = |seconds| Instant::START + Duration::from_secs(seconds);
        dedup.see(at(0), "c1", "1", 0);
        assert_eq!(dedup.see(at(9), "c1", "1", 0), Seen::Uncached, "it is in progress");
        respond(&mut dedup, "c1", "1", "yes");
        assert_eq!(dedup.see(at(14), "c1", "1", 0), cached("yes"));
        assert_eq!(dedup.see(at(20), "c1", "1", 0), Seen::Never);
    }

    #[test]
    fn the_duplicate_of_a_parked_request_removes_no_response() {
        let mut dedup = Dedup::new(DedupConfig { entries: 2, ..DedupConfig::default() });
        for msg_id in ["1", "2", "3"] {
            assert_eq!(dedup.see(Instant::START, "c1", msg_id, 0), Seen::Never);
            if msg_id != "1" {
                dedup.answered("c1", msg_id, b"t", b"r");
            }
        }
        assert_eq!(dedup.see(Instant::START, "c1", "1", 0), Seen::Uncached);
        assert_eq!(dedup.see(Instant::START, "c1", "2", 0), Seen::Cached { kind: b"t", response: b"r" });
    }
}
