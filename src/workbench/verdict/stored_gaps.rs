//! Gaps in a file, or in the output of another process.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::gap::{Gap, Gaps};
use super::gap_kind::GapKind;
use crate::workbench::environment::fault::Fault;

/// A gap whose sentence has a description after the label of its kind.
type Described = fn(String) -> Gap;

/// The kinds with a description. A command can extend it, for example by a seed.
const DESCRIBED: [(GapKind, Described); 8] = [
    (GapKind::WrongRefusal, Gap::WrongRefusal),
    (GapKind::LateResponse, Gap::LateResponse),
    (GapKind::Unobserved, Gap::Unobserved),
    (GapKind::Unhandled, Gap::Unhandled),
    (GapKind::Stopped, Gap::Stopped),
    (GapKind::Undecided, Gap::Undecided),
    (GapKind::Endless, Gap::Endless),
    (GapKind::Exception, Gap::Exception),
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
        let restore = |sentence: String| {
            restore(kinds.next().unwrap_or_else(|| kind_from_sentence(&sentence)), sentence)
        };
        Ok(gaps.into_iter().map(restore).collect())
    }
}

/// Returns the gap of this kind that has the sentence.
fn restore(kind: GapKind, sentence: String) -> Gap {
    let described = DESCRIBED.iter().find(|(other, _)| *other == kind);
    let gap = match (described, sentence.strip_prefix(kind.label())) {
        (Some((_, gap)), Some(description)) => Some(gap(description.to_owned())),
        _ => with_fixed_sentence(&sentence).filter(|gap| gap.kind() == kind),
    };
    gap.unwrap_or(Gap::Recorded(kind, sentence))
}

/// Finds a sentence among those of the gaps that later tests or commands look for.
fn with_fixed_sentence(sentence: &str) -> Option<Gap> {
    let faults = Fault::EVERY.iter().copied().map(Gap::MissedFault);
    faults.chain([Gap::OwnNode, Gap::NoRaceDetector]).find(|gap| gap.to_string() == sentence)
}

/// Returns the kind of a gap from a version that stored no kinds.
fn kind_from_sentence(sentence: &str) -> GapKind {
    if sentence.starts_with("only ") && sentence.contains(" seeds ran; ") {
        return GapKind::FewSeeds;
    }
    let described = DESCRIBED.iter().map(|&(kind, _)| kind).find(|kind| sentence.starts_with(kind.label()));
    described.or_else(|| Some(with_fixed_sentence(sentence)?.kind())).unwrap_or(GapKind::Other)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_gap_keeps_its_kind_in_a_file() {
        let idle = Gap::IdleFault { fault: Fault::Kill, is_from_search: false };
        let gaps = Gaps::from_iter([idle, Gap::FewClients, Gap::Unobserved("a write".to_owned())]);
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
