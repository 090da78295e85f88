//! Limits of a test.

/// The limits of a test. The report names each limit that was reached.
///
/// Later versions can have more fields: end a struct expression with `..Limits::DEFAULT`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum bytes of messages that a node has not read. The test ends if a node reaches this limit.
    pub inbox_bytes: usize,
    /// Maximum memory for messages in transit, in bytes. The test ends if it reaches this limit.
    pub under_way_bytes: usize,
    /// Maximum operations before the final phase, and in the final phase. A phase that reaches the limit ends early.
    pub operations: usize,
    /// Maximum values in the responses of a phase, such as elements of sets. A phase that reaches the limit ends early.
    pub values: usize,
    /// Maximum bytes of bodies in the journal. Later messages are only counted.
    pub journal_bytes: usize,
    /// Maximum turns of a node at one instant. Then virtual time advances, because the node may be in an endless loop.
    pub turns_per_instant: usize,
}

impl Limits {
    /// The default limits.
    pub const DEFAULT: Self = Self {
        inbox_bytes: 256 * 1024 * 1024,
        under_way_bytes: 256 * 1024 * 1024,
        operations: 5_000_000,
        values: 50_000_000,
        journal_bytes: 128 * 1024 * 1024,
        turns_per_instant: 1_000,
    };
}

impl Default for Limits {
    fn default() -> Self {
        Self::DEFAULT
    }
}
