//! Properties of a workload for history files and verdicts.

use crate::workbench::environment::settings::Settings;

/// The properties of a workload. The type is not exported.
#[derive(Clone, Copy, Debug, Default)]
pub struct Properties {
    /// Whether Maelstrom has a workload with this name.
    pub(crate) is_in_maelstrom: bool,
    /// The kinds of operations after whose timeout Maelstrom keeps the client. After any other, it closes the client.
    pub(crate) keeps_client_after: &'static [&'static str],
    pub(crate) order: Order,
    pub(crate) form: Form,
    /// The part of the state before the first operation that the checker takes from the settings.
    pub(crate) initial: Option<Initial>,
    /// Whether the checker copies the results of operations, which then take more memory.
    pub(crate) copies_results: bool,
}

/// Whether a checker needs the order of the operations in real time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Order {
    #[default]
    Needed,
    Ignored,
    /// It depends on the consistency models.
    ByModels,
}

/// The forms of values that a workload accepts in files.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Form {
    /// Registers with keys. A file can have one register without a key.
    Registers,
    Transactions,
    /// One set or counter. A file can have several, each with a key.
    Object {
        has_elements: bool,
    },
    /// The balances of accounts.
    Bank,
    /// One queue. A file can have several, with their keys in the values or in a separate field.
    Queues,
    /// The workload's own form `[key, value]`. A file can have the key in a separate field.
    OwnWithKey,
    /// Only the workload's own form.
    #[default]
    Own,
}

/// A part of `Settings::initial`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Initial {
    Register,
    /// The number of accounts, and their total.
    Accounts,
}

impl Properties {
    pub(crate) fn needs_realtime_order(self, settings: &Settings) -> bool {
        match self.order {
            Order::Needed => true,
            Order::Ignored => false,
            Order::ByModels => settings.transactions.models.iter().any(|model| model.needs_realtime_order()),
        }
    }
}
