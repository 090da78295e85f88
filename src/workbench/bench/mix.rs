//! The workloads that a benchmark can measure.

use std::ops::RangeInclusive;

/// The allowed bytes of an echo request.
pub(crate) const ECHO_SIZES: RangeInclusive<usize> = 100..=1 << 20;

/// The mix of requests for a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mix {
    Echo,
    UniqueIds,
    Broadcast,
    GCounter,
    PnCounter,
    LinKv,
    Kafka,
    TxnRwRegister,
}

impl Mix {
    pub(crate) const ALL: [Self; 8] = [
        Self::Echo,
        Self::UniqueIds,
        Self::Broadcast,
        Self::GCounter,
        Self::PnCounter,
        Self::LinKv,
        Self::Kafka,
        Self::TxnRwRegister,
    ];

    /// Whether a request depends on earlier responses. Such a request cannot be prepared for a burst.
    pub(super) const fn follows_responses(self) -> bool {
        matches!(self, Self::Kafka)
    }

    /// Maximum measured requests to one process. It bounds the memory of nodes that have to keep every value.
    pub(super) const fn requests_per_process(self) -> u64 {
        match self {
            Self::Broadcast => 100_000,
            Self::Kafka => 500_000,
            Self::Echo
            | Self::UniqueIds
            | Self::GCounter
            | Self::PnCounter
            | Self::LinKv
            | Self::TxnRwRegister => u64::MAX,
        }
    }

    /// Whether all requests change one value, which a node can keep in one key of a service.
    pub(super) const fn has_one_key(self) -> bool {
        matches!(self, Self::GCounter | Self::PnCounter)
    }
}
