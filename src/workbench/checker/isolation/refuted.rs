//! The consistency models that a history does not satisfy.

use crate::workbench::checker::models::{Anomaly, Model};

/// The models that the anomalies of a history refute.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Refuted {
    /// The weakest refuted models, sorted by name: Elle's `:not`.
    pub not: Vec<Model>,
    /// The other refuted models, sorted by name.
    pub also_not: Vec<Model>,
}

impl Refuted {
    /// Returns the models that these anomalies refute.
    ///
    /// A garbage read refutes every model, but it shows corrupt data, not a missing guarantee. So if there are other anomalies,
    /// [`Refuted::not`] has only the models that these refute.
    pub(crate) fn by(anomalies: &[Anomaly]) -> Self {
        let has_others = anomalies.iter().any(|&anomaly| anomaly != Anomaly::GarbageRead);
        let mut weakest: Vec<Model> = Vec::new();
        for &anomaly in anomalies {
            if !has_others || anomaly != Anomaly::GarbageRead {
                weakest.extend(anomaly.refutes());
            }
        }
        weakest.sort_by_key(|model| model.name());
        weakest.dedup();

        let is_minimal =
            |model: &Model| !weakest.iter().any(|&other| other != *model && model.implies(other));
        let not: Vec<Model> = weakest.iter().copied().filter(is_minimal).collect();

        let is_refuted = |model: &Model| anomalies.iter().any(|&anomaly| model.forbids(anomaly));
        let mut also_not: Vec<Model> =
            Model::all().filter(|model| is_refuted(model) && !not.contains(model)).collect();
        also_not.sort_by_key(|model| model.name());
        Self { not, also_not }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workbench::checker::models::Model::{
        MonotonicView, ReadUncommitted, RepeatableRead, StrictSerializable,
    };
    use crate::workbench::checker::models::{Class, Order};

    fn names(models: &[Model]) -> Vec<&str> {
        models.iter().map(|model| model.name()).collect()
    }

    #[test]
    fn only_the_weakest_refuted_models_are_named() {
        let refuted = |anomalies: &[Anomaly]| Refuted::by(anomalies);
        let single = Anomaly::Cycle(Class::GSingle, Order::Data);
        let both = refuted(&[single, Anomaly::LostUpdate, Anomaly::Internal]);
        assert_eq!(names(&both.not), ["cursor-stability", "read-atomic"]);
        assert!(both.also_not.contains(&StrictSerializable) && both.also_not.contains(&RepeatableRead));
        assert!(!both.also_not.contains(&MonotonicView));
        assert_eq!(refuted(&[]), Refuted { not: vec![], also_not: vec![] });
        assert_eq!(names(&refuted(&[Anomaly::GarbageRead]).not), ["read-uncommitted"]);
        let garbage = refuted(&[Anomaly::GarbageRead, Anomaly::Internal]);
        assert_eq!(names(&garbage.not), ["read-atomic"]);
        assert!(garbage.also_not.contains(&ReadUncommitted));
    }
}
