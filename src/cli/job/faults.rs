//! The faults that `--nemesis` names.

use std::io;

use clap::builder::PossibleValue;

use crate::cli::print::terminal::invalid;
use crate::workbench::environment::fault::{Fault, Kind, Needs};

/// A value of `--nemesis`.
#[derive(Clone, Copy, PartialEq)]
pub(in crate::cli) enum Nemesis {
    Kind(Fault),
    /// Removes a kind from those of `All`.
    Without(Fault),
    All,
    None,
}

impl Nemesis {
    /// All values, by group.
    pub(in crate::cli) fn all() -> impl Iterator<Item = Self> {
        let mut faults = Fault::EVERY.to_vec();
        faults.sort_by_key(|fault| (fault.kind().group.needs(), fault.kind().group));
        let exclusions = faults.clone().into_iter().map(Self::Without);
        faults.into_iter().map(Self::Kind).chain([Self::All, Self::None]).chain(exclusions)
    }

    /// The name and the text for `--help`.
    pub(in crate::cli) fn value(self) -> PossibleValue {
        match self {
            Self::Kind(fault) => {
                let Kind { name, help, group, .. } = fault.kind();
                let needs = if group.needs() == Needs::Nothing { "" } else { " (virtual time)" };
                PossibleValue::new(name).help(format!("{help}{needs}"))
            }
            Self::Without(fault) => PossibleValue::new(format!("no-{}", fault.name())).hide(true),
            Self::All => {
                PossibleValue::new("all").help("Every kind that the test can inject; all,no-clock omits one")
            }
            Self::None => PossibleValue::new("none").help("No random faults"),
        }
    }
}

/// Returns the kinds that values of `--nemesis` name. `is_possible` selects those of `all`.
pub(in crate::cli) fn kinds(
    nemeses: &[Nemesis],
    is_possible: impl Fn(Fault) -> bool,
) -> io::Result<Vec<Fault>> {
    let (mut kinds, mut excluded) = (Vec::new(), Vec::new());
    for nemesis in nemeses {
        match *nemesis {
            Nemesis::Kind(fault) => kinds.push(fault),
            Nemesis::Without(fault) => excluded.push(fault),
            Nemesis::All => kinds.extend(Fault::EVERY.iter().filter(|&&fault| is_possible(fault))),
            Nemesis::None => {}
        }
    }

    kinds.retain(|kind| !excluded.contains(kind));
    if let (true, Some(fault)) = (kinds.is_empty(), excluded.first()) {
        let name = fault.name();
        return Err(invalid(format!("--nemesis no-{name} leaves no fault: expected all,no-{name}")));
    }
    Ok(kinds)
}
