//! Properties of a workload for history files and verdicts.

use std::fmt;

use crate::workbench::environment::settings::Settings;
use crate::workbench::history::Operation;
use crate::workbench::history::data::Data;

/// The properties of a workload. The type is not exported.
#[derive(Clone, Copy, Debug, Default)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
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
    /// Whether the effect of each kind of request is unknown outside the checker.
    pub(crate) has_unknown_kinds: bool,
    /// Whether a correct node can refuse each request of one kind.
    pub(crate) may_refuse_a_kind: bool,
    /// The types of requests that no state of the data makes fail.
    pub(crate) never_refused: &'static [&'static str],
    /// Whether a node that depends on a leader has to serve its clients, although it gets no final read.
    pub(crate) needs_each_node: bool,
    /// Whether it is unknown if the nodes elect a leader.
    pub(crate) has_unknown_roles: bool,
    /// Whether a request can name a node, for example to remove it from its cluster.
    pub(crate) may_name_nodes: bool,
    /// Whether the checker gets the names of the clients.
    pub(crate) checks_clients: bool,
    /// Whether the generator has no state that a final phase needs, so that a plan can run without it.
    pub(crate) has_pure_generator: bool,
    /// The user's program, if the workload is one.
    pub(crate) program: Option<&'static dyn Programmed>,
}

/// What a test needs from a workload program, apart from its workload.
#[cfg_attr(not(all(unix, feature = "cli")), allow(dead_code, reason = "only commands run workload programs"))]
pub(crate) trait Programmed: fmt::Debug + Sync + std::panic::RefUnwindSafe {
    /// Starts the program, if the user has named it. Each command does this before its first test.
    ///
    /// `print_note` gets a sentence about the first call that takes long.
    fn start(&self, print_note: fn(&dyn fmt::Display)) -> Result<(), String>;

    /// Waits until the program responds. In real time, a slow start during a test would delay the clients.
    fn await_start(&self, settings: &Settings);

    /// Whether the program gets no further calls, after a mistake or a signal.
    fn has_ended(&self) -> bool;

    /// The number of calls of `step` so far.
    fn step_calls(&self) -> usize;

    /// Whether the field `workload` of a plan stands for this program.
    fn is_at(&self, path: &str) -> bool;

    /// Returns the kind of an operation in a recorded history, or what was expected.
    fn recorded_kind(&self, f: &str) -> Result<&'static str, String>;

    /// Checks an operation of a plan.
    fn operation(&self, kind: &str, fields: Data) -> Result<Operation, String>;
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
    /// The fields of a body, for a workload program. Any other value becomes the field `value`.
    #[cfg_attr(
        not(all(unix, feature = "cli")),
        allow(dead_code, reason = "only commands run workload programs")
    )]
    Fields,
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
