//! The part of the seeds that one machine runs.

use std::fmt;

use serde::{Deserialize, Serialize};

/// One of several disjoint parts of the seeds.
#[derive(Clone, Copy, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Shard {
    /// From 1 to `parts`.
    pub(crate) part: u64,
    pub(crate) parts: u64,
}

impl Shard {
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        const EXPECTED: &str = "expected PART/PARTS, such as 3/16; the first part is 1";

        let (part, parts) = text.split_once('/').ok_or(EXPECTED)?;
        match (part.parse(), parts.parse()) {
            (Ok(part), Ok(parts)) if (1..=parts).contains(&part) => Ok(Self { part, parts }),
            _ => Err(EXPECTED),
        }
    }

    /// Returns the seed with this index in the part. From seed 0, part 3 of 16 has the seeds 2, 18, 34 and so on.
    pub(crate) const fn seed(self, first_seed: u64, index: u64) -> u64 {
        first_seed.wrapping_add(index.wrapping_mul(self.parts)).wrapping_add(self.part - 1)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.part, self.parts)
    }
}

impl TryFrom<String> for Shard {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse(&text)
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> Self {
        shard.to_string()
    }
}
