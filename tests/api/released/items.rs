//! Public items of released versions are still at their paths.

/// Those of 8cc9a31 that a node can use.
mod v8cc9a31 {
    use messenger::fault::chaos::{Chaos as _, ChaosConfig as _, ChaosError as _, ChaosStats as _};
    use messenger::fault::dedup::DedupConfig as _;
    use messenger::node::{
        Answer as _, Call as _, CallError as _, Cluster as _, Config as _, Context as _, Deferred as _,
        Handle as _, Message as _, Node as _, Outcome as _, OwnedReply as _, Reply as _, Request as _,
        TimerId as _, WaitingCall as _, Workload as _,
    };
    use messenger::observe::diagram::diagram as _;
    use messenger::observe::metrics::{Metrics as _, Summary as _};
    use messenger::observe::recording::{RecordError as _, Recording as _};
    use messenger::observe::sequence::{
        Filter as _, Log as _, Transfer as _, mark_unanswered as _, start as _,
    };
    use messenger::observe::trace::{Direction as _, Entry as _, Trace as _};
    use messenger::reactor::{Options as _, log_to_stderr as _, run as _};
    use messenger::rpc::breaker::BreakerConfig as _;
    use messenger::rpc::retry::{Backoff as _, Policy as _, Retry as _};
    use messenger::service::{
        Cas as _, Creates as _, Kv as _, Lin as _, Lww as _, Seq as _, Service as _, timestamp as _,
    };
    use messenger::time::{Duration as _, Instant as _};
    use messenger::timer::{TimerKey as _, Wheel as _};
    use messenger::wire::decode::FromJson as _;
    use messenger::wire::encode::ToJson as _;
    use messenger::wire::error::{ErrorCode as _, RpcError as _};
    use messenger::wire::json::{Line as _, MAX_DEPTH as _, Parser as _, SyntaxError as _};
    use messenger::wire::line::{LineBuffer as _, Lines as _, NextLine as _, READ_SIZE as _};
    use messenger::wire::message::{
        Body as _, Envelope as _, Outline as _, OwnedBody as _, SchemaError as _,
    };
    use messenger::wire::out::{HIGH_WATER as _, LOW_WATER as _, OutBuffer as _};
    use messenger::wire::shape::{PIECE_MAX as _, Shapes as _};
    use messenger::wire::value::{Integer as _, Kind as _, OwnedValue as _, Value as _};
    use messenger::workload::broadcast::Broadcast as _;
    use messenger::workload::counter::Counter as _;
    use messenger::workload::g_set::GSet as _;
    use messenger::workload::lin_kv::{ANSWER_WITHIN as _, LinKv as _};
    use messenger::workload::messenger::Messenger as _;
    use messenger::workload::unique_ids::UniqueIds as _;
    use messenger::{
        Answer as _, Backoff as _, CallError as _, Config as _, Context as _, Duration as _, ErrorCode as _,
        Handle as _, Instant as _, Policy as _, Request as _, Retry as _, RpcError as _, Value as _,
        Workload as _, run as _,
    };
}

/// All of 406e9b6.
mod v406e9b6 {
    use messenger::args::{NodeArgs as _, millis as _, run as _, seconds as _, size as _};
    use messenger::assertions::{Told as _, WORKBENCH as _, Watch as _};
    use messenger::boundary::chaos::{Chaos as _, ChaosConfig as _, ChaosError as _, ChaosStats as _};
    use messenger::boundary::dedup::DedupConfig as _;
    use messenger::cli::{NodeProgram as _, main as _};
    use messenger::json::error::{SchemaError as _, SyntaxError as _};
    use messenger::json::read::FromJson as _;
    use messenger::json::text::MAX_DEPTH as _;
    use messenger::json::to_json::ToJson as _;
    use messenger::json::value::{Integer as _, Kind as _, OwnedValue as _, Value as _};
    use messenger::kv::{
        Cas as _, Creates as _, Kv as _, Lin as _, Lww as _, Seq as _, Service as _, timestamp as _,
    };
    use messenger::node::{
        Answer as _, Broadcast as _, Call as _, CallError as _, CallOutcome as _, Cluster as _, Config as _,
        Context as _, Deferred as _, Handle as _, Handler as _, HandlerFn as _, Message as _, Node as _,
        OwnedReply as _, Peers as _, Remote as _, RemoteError as _, Reply as _, Request as _, TimerId as _,
        WaitingCall as _, handler_fn as _,
    };
    use messenger::nodes::broadcast::Broadcast as _;
    use messenger::nodes::counter::Counter as _;
    use messenger::nodes::course::Messenger as _;
    use messenger::nodes::g_set::GSet as _;
    use messenger::nodes::kafka::Kafka as _;
    use messenger::nodes::lin_kv::{ANSWER_WITHIN as _, LinKv as _};
    use messenger::nodes::own::{
        OTHERS as _, OtherNode as _, has_node as _, node as _, planted as _, simulate as _,
        simulate_named as _, simulate_planted as _,
    };
    use messenger::nodes::planted::{ReadsThePast as _, TellsOnce as _};
    use messenger::nodes::raft::Raft as _;
    use messenger::nodes::seq_kv_counter::SeqKvCounter as _;
    use messenger::nodes::txn_list_append::TxnListAppend as _;
    use messenger::nodes::txn_rw_register::TxnRwRegister as _;
    use messenger::nodes::unique_ids::UniqueIds as _;
    use messenger::reactor::{Options as _, data_folder as _, log_to_stderr as _, run as _};
    use messenger::rpc::breaker::BreakerConfig as _;
    use messenger::rpc::retry::{Backoff as _, Policy as _, RetryOn as _};
    use messenger::store::{
        BadRecord as _, Folder as _, Memory as _, Records as _, Store as _, StoreError as _, TakeRecord as _,
    };
    use messenger::telemetry::metrics::{Metrics as _, Summary as _};
    use messenger::telemetry::trace::{Direction as _, Entry as _, Trace as _};
    use messenger::time::{Duration as _, Instant as _};
    use messenger::wire::error::{ErrorCode as _, OrCode as _, RpcError as _};
    use messenger::wire::lines::{Line as _, LineBuffer as _, Lines as _, NextLine as _, READ_SIZE as _};
    use messenger::wire::out::{HIGH_WATER as _, LOW_WATER as _, OutBuffer as _};
    use messenger::wire::{Body as _, OwnedBody as _};
    use messenger::workbench::checker::counter::{
        Add as _, CounterResults as _, RANGES_MAX as _, Read as _, check as _,
    };
    use messenger::workbench::checker::echo::{
        EchoResults as _, Exchange as _, Mismatch as _, Refused as _, check as _,
    };
    use messenger::workbench::checker::isolation::{
        Cycle as _, EXAMPLES as _, Example as _, Finding as _, IsolationResults as _, Member as _,
        Orders as _, Step as _, meaning as _,
    };
    use messenger::workbench::checker::kafka::{
        Action as _, Anomaly as _, Cause as _, Commit as _, History as _, KafkaResults as _, Key as _,
        Kind as _, Lag as _, LogOperation as _, Message as _, Payload as _, Start as _, check as _,
    };
    use messenger::workbench::checker::linearizable::{
        Action as _, Anomaly as _, LinearizableResults as _, Origin as _, RegisterOperation as _, check as _,
    };
    use messenger::workbench::checker::list_append::check as _;
    use messenger::workbench::checker::models::{
        Anomaly as _, Class as _, Model as _, ModelError as _, Order as _, Refuted as _,
    };
    use messenger::workbench::checker::rw_register::{Assumptions as _, check as _};
    use messenger::workbench::checker::set_full::{
        Add as _, Denied as _, Duplicate as _, Missing as _, Read as _, SetFullResults as _, Unexpected as _,
        check as _,
    };
    use messenger::workbench::checker::stats::{
        Availability as _, CountedOperation as _, Counts as _, Excuse as _, Stats as _, check as _,
    };
    use messenger::workbench::checker::transactions::Transactions as _;
    use messenger::workbench::checker::unique_ids::{
        Duplicate as _, Id as _, UniqueIdsResults as _, check as _,
    };
    use messenger::workbench::checker::{
        Completion as _, Findings as _, Interval as _, Place as _, Quantiles as _, UNKNOWN_NODE as _,
        Verdict as _,
    };
    use messenger::workbench::data::Data as _;
    use messenger::workbench::driver::processes::{Ending as _, Program as _, interrupted as _, run as _};
    use messenger::workbench::driver::simulation::{
        ScriptedNode as _, SimulatedNode as _, run as _, simulate as _,
    };
    use messenger::workbench::explore::{
        Drawn as _, FoundFailure as _, Swarm as _, Tried as _, difference as _, run_plan as _,
        signature as _, try_seed as _, try_settings as _,
    };
    use messenger::workbench::fault::{
        Action as _, Cut as _, Fault as _, FaultError as _, Links as _, PlannedFault as _,
    };
    use messenger::workbench::grade::{
        BUILT_IN as _, Conversation as _, Limit as _, Script as _, Suite as _, SuiteError as _, Task as _,
    };
    use messenger::workbench::history::{
        Invocation as _, NO_ANSWER as _, Operation as _, Outcome as _, answered_at as _, write_jsonl as _,
    };
    use messenger::workbench::history_file::{Limits as _, ReadError as _, read as _, write_edn as _};
    use messenger::workbench::journal::{
        Address as _, Dropped as _, Entry as _, Journal as _, Logging as _, Traffic as _,
    };
    use messenger::workbench::limits::Limits as _;
    use messenger::workbench::nemesis::{Fault as _, Nemesis as _, ProcessCommand as _, Window as _};
    use messenger::workbench::network::{
        Delivery as _, Distribution as _, Fate as _, Latency as _, Network as _,
    };
    use messenger::workbench::plan::{Plan as _, PlanError as _, PlannedOperation as _};
    use messenger::workbench::question::{Mark as _, Missed as _, Question as _};
    use messenger::workbench::report::junit::{Case as _, CaseOutcome as _, junit as _};
    use messenger::workbench::report::runs::{RUNS_MAX as _, write_index as _};
    use messenger::workbench::report::{Report as _, write_recordings as _};
    use messenger::workbench::services::{Service as _, Services as _};
    use messenger::workbench::settings::{
        InvalidSetting as _, Settings as _, Topology as _, TxnOptions as _,
    };
    use messenger::workbench::shrink::{Shrunk as _, shrink as _};
    use messenger::workbench::test_cluster::{
        PATIENCE as _, Said as _, TestCluster as _, Value as _, json as _,
    };
    use messenger::workbench::trace::recording::{RecordError as _, Recording as _};
    use messenger::workbench::trace::svg::diagram as _;
    use messenger::workbench::trace::transfer::{
        Filter as _, Log as _, Transfer as _, mark_unanswered as _, start as _,
    };
    use messenger::workbench::verdict::{Judgement as _, Results as _, SilentNode as _};
    use messenger::workbench::why::{Why as _, answer as _};
    use messenger::workbench::workload::broadcast::Broadcast as _;
    use messenger::workbench::workload::counter::{GCounter as _, PnCounter as _};
    use messenger::workbench::workload::echo::Echo as _;
    use messenger::workbench::workload::g_set::GSet as _;
    use messenger::workbench::workload::kafka::Kafka as _;
    use messenger::workbench::workload::lin_kv::LinKv as _;
    use messenger::workbench::workload::list_append::ListAppend as _;
    use messenger::workbench::workload::manual::manual as _;
    use messenger::workbench::workload::rw_register::RwRegister as _;
    use messenger::workbench::workload::unique_ids::UniqueIds as _;
    use messenger::workbench::workload::{
        ALL as _, CallFailure as _, Client as _, Data as _, ErrorReply as _, Fact as _, Field as _,
        FinalStep as _, Finding as _, Generator as _, GeneratorContext as _, Invocation as _,
        MalformedReply as _, Operation as _, Outcome as _, PATIENCE as _, Picture as _, Reply as _,
        RequestBody as _, Rpc as _, Shape as _, Step as _, Workload as _, by_name as _,
    };
    use messenger::workbench::world::{Failure as _, UnexpectedReplies as _, World as _};
    use messenger::workbench::{
        Fault as _, Latency as _, Results as _, Settings as _, TestCluster as _, Verdict as _, World as _,
        processes as _, simulate as _,
    };
    use messenger::{
        Answer as _, Backoff as _, CallError as _, Config as _, Context as _, Duration as _, ErrorCode as _,
        Handle as _, Handler as _, HandlerFn as _, Instant as _, Options as _, OrCode as _, OwnedValue as _,
        Policy as _, Remote as _, Request as _, RetryOn as _, RpcError as _, Value as _, handler_fn as _,
        main as _, run as _, run_with as _,
    };
}
