//! The sums of the results of all seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration as RealDuration;

use serde::{Deserialize, Serialize};

use super::unknown::UnknownSeeds;
use crate::workbench::explore::Tried;
use crate::workbench::text::format::counted;

#[derive(Default)]
pub(super) struct Counts {
    pub(super) seeds: usize,
    pub(super) unknown: UnknownSeeds,
    /// The number of injected faults of each kind.
    pub(super) faults: BTreeMap<&'static str, usize>,
    /// The kinds of faults that had an effect in any seed.
    pub(super) effective: BTreeSet<&'static str>,
    /// Whether nodes connected to each other by sockets in any seed.
    pub(super) has_connected_nodes: bool,
    pub(super) has_messages_between_nodes: bool,
    pub(super) messages: u64,
    simulated: RealDuration,
    /// The counts for each text of `sometimes!`.
    pub(super) sometimes: BTreeMap<String, Sometimes>,
}

/// The number of seeds that checked a condition, and the number of seeds in which it was true.
#[derive(Clone, Copy, Default, Deserialize, Serialize)]
pub(super) struct Sometimes {
    checked: u64,
    occurred: u64,
}

impl Sometimes {
    pub(super) const fn add(&mut self, other: Self) {
        self.checked = self.checked.saturating_add(other.checked);
        self.occurred = self.occurred.saturating_add(other.occurred);
    }
}

/// Returns a line for each text of `sometimes!`.
pub(super) fn sometimes_lines(all: &BTreeMap<String, Sometimes>) -> impl Iterator<Item = String> {
    all.iter().map(|(text, Sometimes { checked, occurred })| match occurred {
        0 => format!("  NEVER: {text} (checked in {checked} seeds)"),
        _ => format!("  sometimes: {text} (in {occurred} of {checked} seeds)"),
    })
}

/// Returns `3 loss, 1 pause`, or `none`.
pub(super) fn fault_list(faults: &BTreeMap<impl Display, usize>) -> String {
    let faults: Vec<_> = faults.iter().map(|(fault, count)| format!("{count} {fault}")).collect();
    if faults.is_empty() { "none".to_owned() } else { faults.join(", ") }
}

impl Counts {
    pub(super) fn add(&mut self, tried: Tried) {
        self.seeds += 1;
        self.messages += tried.messages;
        self.simulated += RealDuration::from(tried.simulated);

        self.has_connected_nodes |= tried.has_connected_nodes;
        self.has_messages_between_nodes |= tried.has_messages_between_nodes;
        self.effective
            .extend(tried.effects.into_iter().filter(|&(_, effect)| effect > 0).map(|(fault, _)| fault));
        for (fault, count) in tried.faults {
            *self.faults.entry(fault).or_default() += count;
        }
        for (text, occurred) in tried.sometimes {
            self.sometimes.entry(text).or_default().add(Sometimes { checked: 1, occurred: occurred.into() });
        }
    }

    pub(super) fn line(&self, elapsed: RealDuration) -> String {
        let Self { seeds, unknown, messages, simulated, faults, .. } = self;
        let elapsed = elapsed.as_secs_f64();
        #[allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
        let rate = *seeds as f64 / elapsed.max(0.001);
        let decimals = if rate < 10.0 { 2 } else { 0 };

        let unknown = match unknown.count() {
            0 => String::new(),
            count => format!(", {count} unknown"),
        };
        let faults = fault_list(faults);

        format!(
            "{}{unknown}, {rate:.decimals$} a second, {:.0} s simulated in {elapsed:.1} s, {messages} messages; faults: {faults}",
            counted(*seeds, "seed"),
            simulated.as_secs_f64(),
        )
    }
}
