//! Gaps in a file, or in the output of another process.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::gap::{Gap, Gaps};
use super::gap_kind::GapKind;

/// The kinds that a version without stored kinds had, as far as they matter and their label identifies them.
const LABELLED: [GapKind; 10] = [
    GapKind::WrongRefusal,
    GapKind::LateResponse,
    GapKind::Unobserved,
    GapKind::Unhandled,
    GapKind::Stopped,
    GapKind::Undecided,
    GapKind::Endless,
    GapKind::MissedFault,
    GapKind::OwnNode,
    GapKind::NoRaceDetector,
];

#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
struct StoredGaps {
    gaps: Vec<String>,
    /// The kind of each gap. The files of earlier versions lack them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    gap_kinds: Vec<GapKind>,
}

impl Serialize for Gaps {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        StoredGaps { gap_kinds: self.iter().map(Gap::kind).collect(), gaps: self.sentences() }
            .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Gaps {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let StoredGaps { gaps, gap_kinds } = StoredGaps::deserialize(deserializer)?;
        let mut kinds = gap_kinds.into_iter();
        let restore = |sentence: String| Gap {
            kind: kinds.next().unwrap_or_else(|| kind_from_sentence(&sentence)),
            sentence,
        };
        Ok(gaps.into_iter().map(restore).collect())
    }
}

/// Returns the kind of a gap from a version that stored no kinds.
fn kind_from_sentence(sentence: &str) -> GapKind {
    if sentence.starts_with("only ") && sentence.contains(" seeds ran; ") {
        return GapKind::FewSeeds;
    }
    if sentence.starts_with("exception: ") {
        return GapKind::FailedRequest;
    }
    LABELLED.into_iter().find(|kind| sentence.starts_with(kind.label())).unwrap_or(GapKind::Other)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::workbench::environment::fault::Fault;

    #[test]
    fn a_gap_keeps_its_kind_in_a_file() {
        let idle = Gap::of_idle_fault(Fault::Kill, false);
        let gaps =
            Gaps::from_iter([idle, GapKind::FewClients.into(), Gap::new(GapKind::Unobserved, "a write")]);
        let stored = serde_json::to_value(&gaps).unwrap();
        assert_eq!(stored["gap_kinds"], json!(["idle-fault", "few-clients", "unobserved"]));

        let restored: Gaps = serde_json::from_value(stored).unwrap();
        assert_eq!(restored.sentences(), gaps.sentences());
        assert!(restored.iter().map(Gap::kind).eq(gaps.iter().map(Gap::kind)));
    }

    #[test]
    fn the_stored_kind_decides_and_not_the_sentence() {
        let stored =
            json!({"gaps": ["exception: a", "other words"], "gap_kinds": ["few-clients", "endless"]});
        let gaps: Gaps = serde_json::from_value(stored).unwrap();
        assert!(gaps.iter().map(Gap::kind).eq([GapKind::FewClients, GapKind::Endless]));
        assert_eq!(gaps.sentences(), ["exception: a", "other words"]);
    }

    #[test]
    fn the_gaps_of_other_versions_are_read() {
        let sentences = ["never observed: a write", "a new gap"];
        for stored in
            [json!({"gaps": sentences}), json!({"gaps": sentences, "gap_kinds": ["unobserved", "new"]})]
        {
            let gaps: Gaps = serde_json::from_value(stored).unwrap();
            assert!(gaps.iter().map(Gap::kind).eq([GapKind::Unobserved, GapKind::Other]));
        }
    }
}
