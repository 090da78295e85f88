//! Public items of b64a6d1 that the documentation hides are still at their paths.

use messenger::args::{millis as _, seconds as _, size as _};
use messenger::assertions::{Told as _, Watch as _};
use messenger::cli::main as _;
use messenger::json::text::MAX_DEPTH as _;
use messenger::nodes::own::{
    OTHERS as _, OtherNode as _, has_node as _, node as _, planted as _, simulate as _, simulate_named as _,
    simulate_planted as _,
};
use messenger::nodes::planted::{ReadsThePast as _, TellsOnce as _};
use messenger::store::{
    Folder as _, Memory as _, Records as _, Store as _, StoreError as _, TakeRecord as _,
};
use messenger::telemetry::metrics::Metrics as _;
use messenger::telemetry::trace::Trace as _;
use messenger::wire::lines::{Line as _, LineBuffer as _, Lines as _, NextLine as _, READ_SIZE as _};
use messenger::wire::out::{HIGH_WATER as _, LOW_WATER as _, OutBuffer as _};
use messenger::workbench::World as _;
use messenger::workbench::checker::counter::{
    Add as _, CounterResults as _, RANGES_MAX as _, Read as _, check as _,
};
use messenger::workbench::checker::echo::{
    EchoResults as _, Exchange as _, Mismatch as _, Refused as _, check as _,
};
use messenger::workbench::checker::isolation::{
    Cycle as _, EXAMPLES as _, Example as _, Finding as _, IsolationResults as _, Member as _, Orders as _,
    Step as _, meaning as _,
};
use messenger::workbench::checker::kafka::{
    Action as _, Anomaly as _, Cause as _, Commit as _, History as _, KafkaResults as _, Key as _, Kind as _,
    Lag as _, LogOperation as _, Message as _, Payload as _, Start as _, check as _,
};
use messenger::workbench::checker::linearizable::{
    Action as _, Anomaly as _, LinearizableResults as _, Origin as _, RegisterOperation as _, check as _,
};
use messenger::workbench::checker::list_append::check as _;
use messenger::workbench::checker::models::{Anomaly as _, Class as _, Order as _, Refuted as _};
use messenger::workbench::checker::object::{
    Balances as _, CounterRead as _, Dequeue as _, Enqueue as _, ObjectResults as _, Wrong as _,
    check_bank as _, check_counter as _, check_queue as _,
};
use messenger::workbench::checker::rw_register::{Assumptions as _, check as _};
use messenger::workbench::checker::set_full::{
    Add as _, Denied as _, Duplicate as _, Missing as _, Read as _, SetFullResults as _, Unexpected as _,
    check as _,
};
use messenger::workbench::checker::stats::{CountedOperation as _, Excuse as _, check as _};
use messenger::workbench::checker::transactions::Transactions as _;
use messenger::workbench::checker::unique_ids::{Duplicate as _, Id as _, UniqueIdsResults as _, check as _};
use messenger::workbench::data::Data as _;
use messenger::workbench::driver::processes::{Ending as _, Program as _, interrupted as _, run as _};
use messenger::workbench::driver::simulation::{
    ScriptedNode as _, SimulatedNode as _, run as _, simulate as _,
};
use messenger::workbench::driver::traced::{NOTE as _, check as _, run as _};
use messenger::workbench::explore::{
    Drawn as _, FoundFailure as _, Swarm as _, Tried as _, difference as _, explained as _, run_plan as _,
    signature as _, try_seed as _, try_settings as _,
};
use messenger::workbench::grade::{
    BUILT_IN as _, Conversation as _, Limit as _, Script as _, Suite as _, SuiteError as _, Task as _,
};
use messenger::workbench::history::write_jsonl as _;
use messenger::workbench::history_file::{
    Limits as _, Names as _, ReadError as _, Recorded as _, read as _, read_all as _, write_edn as _,
};
use messenger::workbench::journal::Logging as _;
use messenger::workbench::nemesis::{Fault as _, Nemesis as _, ProcessCommand as _, Window as _};
use messenger::workbench::network::{Delivery as _, Fate as _, Network as _};
use messenger::workbench::plan::{Plan as _, PlanError as _, PlannedOperation as _};
use messenger::workbench::processes::{Ending as _, Program as _, interrupted as _, run as _};
use messenger::workbench::report::junit::{Case as _, CaseOutcome as _, junit as _};
use messenger::workbench::report::runs::{RUNS_MAX as _, write_index as _};
use messenger::workbench::report::{Report as _, last_line as _, write_recorded as _, write_recordings as _};
use messenger::workbench::services::{Service as _, Services as _};
use messenger::workbench::shrink::{Shrunk as _, shrink as _};
use messenger::workbench::simulation::{ScriptedNode as _, SimulatedNode as _, run as _, simulate as _};
use messenger::workbench::trace::recording::{RecordError as _, Recording as _};
use messenger::workbench::trace::svg::diagram as _;
use messenger::workbench::trace::transfer::{
    Filter as _, Log as _, Transfer as _, mark_unanswered as _, start as _,
};
use messenger::workbench::traced::{NOTE as _, check as _, run as _};
use messenger::workbench::verdict::Judgement as _;
use messenger::workbench::why::{Why as _, answer as _};
use messenger::workbench::workload::manual::manual as _;
use messenger::workbench::world::World as _;
