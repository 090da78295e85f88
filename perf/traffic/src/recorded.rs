//! The data that the nodes for recorded traffic share. The state never changes, so a recording can be repeated.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub type Offsets<'a> = BTreeMap<&'a str, u64>;
pub type Topology = BTreeMap<String, Vec<String>>;
pub type Operation = (Function, u64, Option<i64>);

#[derive(Deserialize, Serialize)]
pub enum Function {
    #[serde(rename = "r")]
    Read,
    #[serde(rename = "append")]
    Append,
}

/// The call whose response is the next line.
#[derive(Clone, Copy)]
pub enum Planned {
    BroadcastMany,
    RequestVote,
    AppendEntries,
    Read,
    Write,
    Cas,
}

pub struct State {
    pub values: Vec<i64>,
    pub log: Vec<(u64, i64)>,
    pub count: u64,
    plan: Vec<Option<(&'static str, Planned)>>,
    line: usize,
}

impl State {
    /// `plan` has a word for each line of the recording: `-`, or the receiver and the type of a call.
    pub fn new(plan: &str) -> Self {
        let step = |word: &str| {
            let (peer, kind) = word.split_once(':')?;
            let kind = match kind {
                "broadcast_many" => Planned::BroadcastMany,
                "request_vote" => Planned::RequestVote,
                "append_entries" => Planned::AppendEntries,
                "read" => Planned::Read,
                "write" => Planned::Write,
                // A recorded error can be the response to any call.
                _ => Planned::Cas,
            };
            Some((&*String::from(peer).leak(), kind))
        };
        let plan = plan.split_whitespace().map(step).collect();
        Self { values: (0..25).collect(), log: vec![(7, 21), (8, 24)], count: 0, plan, line: 0 }
    }

    /// Counts a line, and returns the call that it causes.
    #[inline(always)]
    pub fn next_call(&mut self) -> Option<(&'static str, Planned)> {
        let call = self.plan[self.line];
        self.line = if self.line + 1 == self.plan.len() { 0 } else { self.line + 1 };
        call
    }

    pub fn poll<'a>(&'a self, offsets: Offsets<'a>) -> BTreeMap<&'a str, &'a [(u64, i64)]> {
        offsets.into_keys().map(|key| (key, self.log.as_slice())).collect()
    }
}
