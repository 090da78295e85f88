//! The workload of each mix.

use super::mix::Mix;
use super::settings::{Settings, Source};
use crate::workbench::workload::{self, Workload};

impl Mix {
    pub(crate) fn workload(self) -> &'static dyn Workload {
        match self {
            Self::Echo => &workload::echo::Echo,
            Self::UniqueIds => &workload::unique_ids::UniqueIds,
            Self::Broadcast => &workload::broadcast::Broadcast,
            Self::GCounter => &workload::counter::GCounter,
            Self::PnCounter => &workload::counter::PnCounter,
            Self::LinKv => &workload::lin_kv::LinKv,
            Self::Kafka => &workload::kafka::Kafka,
            Self::TxnRwRegister => &workload::rw_register::RwRegister,
        }
    }
}

impl Settings {
    /// The name of the workload in the store.
    pub(crate) fn name(&self) -> &'static str {
        if matches!(self.source, Source::File(_)) { "requests" } else { self.mix.workload().name() }
    }
}
