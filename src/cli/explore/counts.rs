//! The sums of the results of all seeds.

use std::collections::BTreeMap;
use std::time::Duration as RealDuration;

use super::unknown::UnknownSeeds;
use crate::workbench::explore::Tried;
use crate::workbench::text::format::counted;

#[derive(Default)]
pub(super) struct Counts {
    pub(super) seeds: usize,
    pub(super) unknown: UnknownSeeds,
    /// The number of injected faults of each kind.
    pub(super) faults: BTreeMap<&'static str, usize>,
    messages: u64,
    simulated: RealDuration,
    /// The counts for each text of `sometimes!`.
    sometimes: BTreeMap<String, Sometimes>,
}

/// The number of seeds that checked a condition, and the number of seeds in which it was true.
#[derive(Default)]
struct Sometimes {
    checked: u64,
    occurred: u64,
}

impl Counts {
    pub(super) fn add(&mut self, tried: Tried) {
        self.seeds += 1;
        self.messages += tried.messages;
        self.simulated += RealDuration::from(tried.simulated);

        for (fault, count) in tried.faults {
            *self.faults.entry(fault).or_default() += count;
        }
        for (text, occurred) in tried.sometimes {
            let sometimes = self.sometimes.entry(text).or_default();
            sometimes.checked += 1;
            sometimes.occurred += u64::from(occurred);
        }
    }

    pub(super) fn sometimes_lines(&self) -> impl Iterator<Item = String> {
        self.sometimes.iter().map(|(text, Sometimes { checked, occurred })| match occurred {
            0 => format!("  NEVER: {text} (checked in {checked} seeds)"),
            _ => format!("  sometimes: {text} (in {occurred} of {checked} seeds)"),
        })
    }

    pub(super) fn line(&self, elapsed: RealDuration) -> String {
        let Self { seeds, unknown, messages, simulated, faults, .. } = self;
        let elapsed = elapsed.as_secs_f64();
        #[allow(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
        let rate = *seeds as f64 / elapsed.max(0.001);

        let unknown = match unknown.count() {
            0 => String::new(),
            count => format!(", {count} unknown"),
        };
        let faults: Vec<_> = faults.iter().map(|(fault, count)| format!("{count} {fault}")).collect();
        let faults = if faults.is_empty() { "none".to_owned() } else { faults.join(", ") };

        format!(
            "{}{unknown}, {rate:.0} a second, {:.0} s simulated in {elapsed:.1} s, {messages} messages; faults: {faults}",
            counted(*seeds, "seed"),
            simulated.as_secs_f64(),
        )
    }
}
