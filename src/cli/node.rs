//! `messenger node`: runs one of this crate's nodes.

use std::io;

use clap::ValueEnum;

use crate::args::NodeFlags;
use crate::cli::print::terminal::{invalid, log_usage_hint};
use crate::node::{Config, Handler, Node};
use crate::nodes::broadcast::Broadcast;
use crate::nodes::counter::Counter;
use crate::nodes::course::Messenger;
use crate::nodes::g_set::GSet;
use crate::nodes::kafka::Kafka;
use crate::nodes::lin_kv::{self, LinKv};
use crate::nodes::object::{Kind, Object};
use crate::nodes::raft::Raft;
use crate::nodes::seq_kv_counter::SeqKvCounter;
use crate::nodes::txn_list_append::TxnListAppend;
use crate::nodes::txn_rw_register::TxnRwRegister;
use crate::nodes::unique_ids::UniqueIds;
use crate::reactor::{self, Options};
use crate::store::MEMORY;

#[derive(Clone, Copy, Default, ValueEnum)]
pub(super) enum Workload {
    /// The messages of the course: echo, validate, proxy, relay and others
    #[default]
    Messenger,
    /// Echo: another name for the default node
    Echo,
    /// Unique ids
    UniqueIds,
    /// Broadcast with retries
    Broadcast,
    /// Grow-only set
    GSet,
    /// Grow-only counter
    GCounter,
    /// Counter
    PnCounter,
    /// Linearizable registers in Maelstrom's service lin-kv
    LinKv,
    /// Logs to which every node appends
    Kafka,
    /// Linearizable registers with Raft
    Raft,
    /// Strictly serializable transactions over lists, with a log in Maelstrom's service lin-kv
    TxnListAppend,
    /// Transactions over registers: read atomic, always available
    TxnRwRegister,
    /// Accounts with a constant total, stored in Maelstrom's service lin-kv
    Bank,
    /// A queue, stored in Maelstrom's service lin-kv
    Queue,
    /// A linearizable counter, stored in Maelstrom's service lin-kv
    Counter,
}

/// A service of Maelstrom in which a node keeps its state.
#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Service {
    /// For g-counter
    SeqKv,
    /// For txn-rw-register, whose transactions are then strictly serializable
    LinKv,
}

pub(super) fn run(workload: Workload, over: Option<Service>, args: &NodeFlags) -> io::Result<()> {
    reactor::log_to_stderr(args.common.log_level);
    log_usage_hint();

    let mut options = args.options();
    // Maelstrom gives no data folder.
    options.data.get_or_insert_with(|| MEMORY.into());
    let mut config = args.config();
    if args.common.answer_within.is_none() && matches!(workload, Workload::LinKv | Workload::Raft) {
        config.answer_within = lin_kv::ANSWER_WITHIN;
    }
    let answer_within = config.answer_within;

    if let Some(service) = over {
        return serve_over(service, workload, config, &options);
    }
    match workload {
        // In the course's examples, the first `msg_id` of a node is 0.
        Workload::Messenger | Workload::Echo => {
            serve(Messenger::default(), Config { first_call_id: Some(0), ..config }, &options)
        }
        Workload::UniqueIds => serve(UniqueIds::default(), config, &options),
        Workload::Broadcast => serve(Broadcast::default(), config, &options),
        Workload::GSet => serve(GSet::default(), config, &options),
        Workload::GCounter => serve(Counter::growing(), config, &options),
        Workload::PnCounter => serve(Counter::any(), config, &options),
        Workload::LinKv => serve(LinKv::new(answer_within), config, &options),
        Workload::Kafka => serve(Kafka::default(), config, &options),
        Workload::Raft => serve(Raft::new(answer_within), config, &options),
        Workload::TxnListAppend => serve(TxnListAppend::new(answer_within), config, &options),
        Workload::TxnRwRegister => serve(TxnRwRegister::default(), config, &options),
        Workload::Bank => serve(Object::new(Kind::Bank, answer_within), config, &options),
        Workload::Queue => serve(Object::new(Kind::Queue, answer_within), config, &options),
        Workload::Counter => serve(Object::new(Kind::Counter, answer_within), config, &options),
    }
}

fn serve_over(service: Service, workload: Workload, config: Config, options: &Options) -> io::Result<()> {
    let answer_within = config.answer_within;
    match (service, workload) {
        (Service::SeqKv, Workload::GCounter) => serve(SeqKvCounter::new(answer_within), config, options),
        (Service::SeqKv, _) => Err(invalid("--over seq-kv: only the workload g-counter supports it")),
        (Service::LinKv, Workload::TxnRwRegister) => {
            serve(TxnListAppend::for_registers(answer_within), config, options)
        }
        (Service::LinKv, _) => Err(invalid("--over lin-kv: only the workload txn-rw-register supports it")),
    }
}

fn serve(handler: impl Handler, config: Config, options: &Options) -> io::Result<()> {
    reactor::run(&mut Node::new(handler, config), options)
}
