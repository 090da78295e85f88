//! Names what an exercise requires of a history beyond the checker of its workload.

use serde::{Deserialize, Serialize};

/// A value of `require` in a task or a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Requirement {
    StoresWrites,
    ReplicatesWrites,
    StoresCommits,
}

impl Requirement {
    const ALL: [Self; 3] = [Self::StoresWrites, Self::ReplicatesWrites, Self::StoresCommits];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::StoresWrites => "stores-writes",
            Self::ReplicatesWrites => "replicates-writes",
            Self::StoresCommits => "stores-commits",
        }
    }

    /// Says what the request that broke the requirement has to return.
    pub(crate) const fn rule(self) -> &'static str {
        match self {
            Self::StoresWrites => {
                "a read in a `txn` has to return what earlier transactions of its node wrote"
            }
            Self::ReplicatesWrites => {
                "a read in a `txn` has to return the writes of other nodes too, at least after some time"
            }
            Self::StoresCommits => {
                "`list_committed_offsets` has to return the offsets that `commit_offsets` has acknowledged"
            }
        }
    }

    /// The workload whose histories the requirement can check.
    const fn workload(self) -> &'static str {
        match self {
            Self::StoresWrites | Self::ReplicatesWrites => "txn-rw-register",
            Self::StoresCommits => "kafka",
        }
    }
}

/// A set of requirements. Files have it as a list of names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(from = "Vec<Requirement>", into = "Vec<Requirement>")]
pub(crate) struct Requirements([bool; Requirement::ALL.len()]);

impl Requirements {
    pub(crate) fn is_empty(self) -> bool {
        self == Self::default()
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = Requirement> {
        Requirement::ALL
            .into_iter()
            .zip(self.0)
            .filter_map(|(requirement, is_set)| is_set.then_some(requirement))
    }

    /// Checks that each requirement is for this workload.
    pub(crate) fn check_workload(self, found: &str) -> Result<(), String> {
        match self.iter().find(|requirement| requirement.workload() != found) {
            Some(other) => Err(format!("{} needs -w {}, found {found}", other.name(), other.workload())),
            None => Ok(()),
        }
    }
}

impl From<Vec<Requirement>> for Requirements {
    fn from(list: Vec<Requirement>) -> Self {
        Self(Requirement::ALL.map(|requirement| list.contains(&requirement)))
    }
}

impl From<Requirements> for Vec<Requirement> {
    fn from(set: Requirements) -> Self {
        set.iter().collect()
    }
}
