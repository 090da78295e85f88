//! The names of Maelstrom's services.

/// A service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Service {
    /// Linearizable key-value store.
    LinKv,
    /// Sequentially consistent key-value store: reads can be stale.
    SeqKv,
    /// Key-value store in which the last of several writes wins.
    LwwKv,
    /// Timestamps that count up from 0.
    LinTso,
}

impl Service {
    /// All services.
    pub const ALL: [Self; 4] = [Self::LinKv, Self::SeqKv, Self::LwwKv, Self::LinTso];

    /// The service's name in messages.
    pub const fn name(self) -> &'static str {
        match self {
            Self::LinKv => "lin-kv",
            Self::SeqKv => "seq-kv",
            Self::LwwKv => "lww-kv",
            Self::LinTso => "lin-tso",
        }
    }

    /// The service with this name.
    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|service| service.name() == name)
    }
}
