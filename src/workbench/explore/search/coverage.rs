//! Sorts the kinds of faults by what a search has shown about them.

use super::findings::Findings;
use crate::workbench::environment::fault::{Fault, Group};
use crate::workbench::environment::settings::Settings;

/// Each kind of fault that the links allow is in one of the lists.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Coverage {
    /// The kinds that had an effect in a seed.
    pub(crate) tried: Vec<Fault>,
    /// The kinds that were injected, and never had an effect.
    pub(crate) ineffective: Vec<Fault>,
    /// The kinds that the settings have, and that no seed has injected.
    pub(crate) missed: Vec<Fault>,
    /// The kinds that the settings do not have.
    pub(crate) disabled: Vec<Fault>,
    /// Why faults of the network have missed the traffic between the nodes, if they have.
    pub(crate) idle_network: Option<IdleNetwork>,
    /// Whether a node has called a service in any seed.
    pub(crate) has_calls_to_services: bool,
    /// Whether any seed had a fault.
    pub(crate) has_injected: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum IdleNetwork {
    /// The nodes connect to each other by sockets.
    Sockets,
    /// No node has sent a message to another node.
    NoMessages,
}

impl Coverage {
    /// `fixed` are the settings of the search, before a seed draws some of them.
    pub(crate) fn new(fixed: &Settings, findings: &Findings) -> Self {
        let mut coverage = Self::of_injected(findings);
        let is_injected = |kind: &Fault| coverage.tried.contains(kind) || coverage.ineffective.contains(kind);
        let others = Fault::EVERY.iter().copied().filter(|kind| fixed.allows(*kind) && !is_injected(kind));
        (coverage.missed, coverage.disabled) =
            others.partition(|&kind| fixed.has_fault(|fault| fault == kind));
        coverage
    }

    /// Returns the injected kinds of merged shards. `None` if the summary of a shard lacks the effects.
    pub(crate) fn of_shards(findings: &Findings) -> Option<Self> {
        (findings.effects.seeds == findings.seeds).then(|| Self::of_injected(findings))
    }

    /// Leaves out the faults without an effect. Those of a task need not affect its intended solution.
    pub(crate) fn hide_idle_faults(&mut self) {
        self.ineffective.clear();
        self.missed.retain(|&fault| fault != Fault::Stall);
        self.idle_network.take_if(|idle| *idle == IdleNetwork::NoMessages);
    }

    fn of_injected(findings: &Findings) -> Self {
        let effects = &findings.effects;
        let was_injected = |fault: Fault| findings.tally.has_injected(fault);

        let mut coverage = Self {
            has_calls_to_services: effects.has_calls_to_services,
            has_injected: !findings.tally.faults.is_empty(),
            ..Self::default()
        };
        for &kind in Fault::EVERY {
            if effects.faults.contains(kind.name()) || (kind == Fault::Kill && was_injected(kind)) {
                coverage.tried.push(kind);
            } else if was_injected(kind) {
                coverage.ineffective.push(kind);
            }
        }

        if Group::Network.faults().any(was_injected) {
            if effects.has_connected_nodes {
                coverage.idle_network = Some(IdleNetwork::Sockets);
            } else if !effects.has_messages_between_nodes {
                coverage.idle_network = Some(IdleNetwork::NoMessages);
            }
        }
        coverage
    }
}
