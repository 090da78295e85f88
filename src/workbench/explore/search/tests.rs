//! Searches of simulated `g-set` nodes, whose values reach the other nodes after a delay.

use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};

use super::*;
use crate::time::{Duration as Span, Instant as Time};
use crate::workbench::checker::Verdict;
use crate::workbench::driver::simulation::{self, ScriptedNode};
use crate::workbench::driver::subject::Subject;
use crate::workbench::environment::fault::{Fault, Group};
use crate::workbench::environment::settings::Settings;
use crate::workbench::explore::Swarm;
use crate::workbench::workload::g_set::GSet;
use crate::workbench::world::World;
use crate::workbench::world::origin::Origin;

const AT_ONCE: Span = Span::ZERO;
const SLOWLY: Span = Span::from_secs(60);
const NEVER: Span = Span::from_secs(10_000);

const OPTIONS: Options = Options {
    first_seed: 0,
    shard: Shard { part: 1, parts: 1 },
    seeds_max: 4,
    time_max: None,
    jobs: 1,
    keeps_going: false,
    checks_determinism: false,
    shares_starts: true,
    reports_simulated_failures: true,
};

const LIMITS: ReductionLimits = ReductionLimits { time: Duration::MAX, jobs: 1, keeps_nodes: false };

/// Returns nodes that share their values without messages. `delay` is called for each test.
fn nodes(delay: impl Fn(&World) -> Span + Sync + 'static) -> Subject<'static> {
    Subject::Simulated(Box::new(move |world| {
        let delay = delay(world);
        let added: Rc<RefCell<Vec<(Value, usize, Time)>>> = Rc::default();
        simulation::run(world, |node, _| {
            let added = Rc::clone(&added);
            Box::new(ScriptedNode::new(move |now, line: &str| {
                let Value::Object(request) = serde_json::from_str(line).unwrap() else { panic!("{line}") };
                let kind = request["body"]["type"].as_str().unwrap();
                let mut body =
                    json!({"type": format!("{kind}_ok"), "in_reply_to": request["body"]["msg_id"]});
                if kind == "add" {
                    added.borrow_mut().push((request["body"]["element"].clone(), node, now));
                } else if kind == "read" {
                    let added = added.borrow();
                    let visible =
                        added.iter().filter(|&&(_, origin, at)| origin == node || at + delay <= now);
                    body["value"] = visible.map(|(value, ..)| value.clone()).collect();
                }
                vec![(
                    AT_ONCE,
                    json!({"src": request["dest"], "dest": request["src"], "body": body}).to_string(),
                )]
            }))
        });
    }))
}

fn seeds(faults: &[Fault]) -> Seeds {
    let fixed = Settings {
        nodes: 3,
        workers: 3,
        rate: Some(20.0),
        time_limit: Span::from_secs(2),
        faults: faults.to_vec(),
        fault_interval: Span::from_millis(200),
        journal_size: 0,
        ..Settings::default()
    };
    let swarm = Swarm { workload: &GSet, fixed, drawn: NOTHING_DRAWN };
    Seeds {
        swarm,
        operations: None,
        origin: Origin::default(),
        planned_seed: None,
        clients_per_node: None,
        latency_spread: None,
    }
}

/// Records the seeds that end and those that get a report.
#[derive(Default)]
struct Recorder {
    ended: Mutex<Vec<u64>>,
    reported: Mutex<Vec<u64>>,
    /// The seed at which the observer returns an error.
    fails_at: Option<u64>,
}

impl Observer for Recorder {
    type Summary = u64;

    fn write_report(&self, run: &Run) -> (References, u64) {
        assert!(!run.world.journal().entries().is_empty(), "a report needs a journal");
        let seed = run.world.settings().seed;
        self.reported.lock().unwrap().push(seed);
        (References { command: None, report: Some(seed.to_string()) }, seed)
    }

    fn on_seed(&self, seed: &EndedSeed<'_>, _: &Findings) -> io::Result<()> {
        self.ended.lock().unwrap().push(seed.tried.seed);
        if self.fails_at == Some(seed.tried.seed) { Err(io::Error::other("disk full")) } else { Ok(()) }
    }
}

struct Searched {
    found: Vec<Found<u64>>,
    findings: Findings,
    ended: Vec<u64>,
    reported: Vec<u64>,
}

fn run_search(subject: &Subject<'_>, seeds: &Seeds, options: Options) -> Searched {
    let (recorder, mut findings) = (Recorder::default(), Findings::default());
    let found =
        search(&Runner::new(subject, Path::new("")), seeds, None, options, &recorder, &mut findings).unwrap();
    let [ended, reported] = [recorder.ended, recorder.reported].map(|seeds| seeds.into_inner().unwrap());
    Searched { found, findings, ended, reported }
}

/// Reduces the first failure of nodes that never share a value, with other nodes.
fn reduce_with(subject: &Subject<'_>) -> Reduction {
    let found = run_search(&nodes(|_| NEVER), &seeds(&[]), OPTIONS).found;
    let [Found::Failure { failure, .. }] = &found[..] else { panic!("expected one failure") };
    reduce(&Runner::new(subject, Path::new("")), failure, LIMITS).unwrap()
}

fn planned_operations(world: &World) -> usize {
    world.history().iter().filter(|invocation| !invocation.is_final && !invocation.is_probe).count()
}

#[test]
fn a_shard_runs_its_own_seeds_and_a_correct_node_gets_no_report() {
    let options = Options { first_seed: 10, shard: Shard { part: 2, parts: 3 }, ..OPTIONS };
    let searched = run_search(&nodes(|_| AT_ONCE), &seeds(&[]), options);
    assert_eq!(searched.ended, [11, 14, 17, 20]);
    assert!(searched.found.is_empty() && searched.reported.is_empty());
    assert_eq!((searched.findings.verdict(), searched.findings.slow_seeds), (Verdict::Valid, 0));
}

#[test]
fn the_first_seed_runs_even_without_time() {
    let options = Options { time_max: Some(Duration::ZERO), jobs: 3, ..OPTIONS };
    assert_eq!(run_search(&nodes(|_| AT_ONCE), &seeds(&[]), options).ended, [0]);
}

#[test]
fn the_search_ends_at_the_first_failure() {
    let subject = nodes(|world| if world.settings().seed < 2 { AT_ONCE } else { NEVER });
    let searched = run_search(&subject, &seeds(&[]), OPTIONS);
    assert_eq!((searched.ended, searched.reported), (vec![0, 1, 2], vec![2]));
    assert!(matches!(searched.found[..], [Found::Failure { summary: Some(2), .. }]));
    assert_eq!(searched.findings.verdict(), Verdict::Invalid);
}

#[test]
fn a_search_that_keeps_going_counts_all_failures_and_limits_their_reports() {
    let options = Options { keeps_going: true, seeds_max: REPORTS_MAX as u64 + 1, ..OPTIONS };
    let searched = run_search(&nodes(|_| NEVER), &seeds(&[]), options);
    assert_eq!((searched.found.len(), searched.reported.len()), (1, REPORTS_MAX));

    let groups = searched.findings.failures.by_frequency();
    assert_eq!((groups.len(), groups[0].count), (1, REPORTS_MAX + 1));
    assert_eq!(groups[0].references.report.as_deref(), Some("0"));
}

#[test]
fn nodes_that_are_only_slow_pass_and_are_counted() {
    let searched = run_search(&nodes(|_| SLOWLY), &seeds(&[]), OPTIONS);
    assert_eq!(searched.findings.verdict(), Verdict::Valid);
    assert_eq!(searched.findings.slow_seeds, 4);
    let stored = serde_json::to_value(&searched.findings).unwrap();
    assert!(stored["gap_kinds"].as_array().unwrap().contains(&"slow-recovery".into()), "{stored}");
}

#[test]
fn a_failure_that_does_not_repeat_is_not_taken_for_slowness() {
    let runs = AtomicU64::new(0);
    let subject = nodes(move |_| if runs.fetch_add(1, Ordering::Relaxed) == 0 { NEVER } else { AT_ONCE });
    let findings = run_search(&subject, &seeds(&[]), OPTIONS).findings;
    assert_eq!((findings.failures.count(), findings.slow_seeds), (1, 0));
}

#[test]
fn runs_that_differ_are_a_failure() {
    let runs = AtomicU64::new(0);
    let subject = nodes(move |_| Span::from_secs(runs.fetch_add(1, Ordering::Relaxed)));
    let found = run_search(&subject, &seeds(&[]), Options { checks_determinism: true, ..OPTIONS }).found;
    assert!(matches!(found[..], [Found::Difference { seed: 0, .. }]));
}

#[test]
fn an_error_of_the_observer_stops_the_search_and_keeps_the_findings() {
    let (subject, mut findings) = (nodes(|_| AT_ONCE), Findings::default());
    let recorder = Recorder { fails_at: Some(1), ..Recorder::default() };
    let ended =
        search(&Runner::new(&subject, Path::new("")), &seeds(&[]), None, OPTIONS, &recorder, &mut findings);
    assert_eq!(ended.err().unwrap().to_string(), "disk full");
    assert_eq!(findings.seeds, 2);
}

#[test]
fn a_reduction_ends_with_a_smaller_test_that_fails() {
    let Reduction::Reduced { run, shrunk, .. } = reduce_with(&nodes(|_| NEVER)) else {
        panic!("not reduced")
    };
    assert!(shrunk.is_minimal && !run.world.journal().entries().is_empty());
    assert_eq!((run.results.verdict, planned_operations(&run.world)), (Verdict::Invalid, 1));
}

#[test]
fn a_reduction_that_ends_at_slow_nodes_returns_the_whole_test() {
    let Reduction::OnlySlow(run) = reduce_with(&nodes(|_| SLOWLY)) else { panic!("expected slow nodes") };
    assert!(planned_operations(&run.world) > 10);
}

#[test]
#[ignore = "slow"]
fn a_reduction_says_if_the_test_does_not_fail_again() {
    assert!(matches!(reduce_with(&nodes(|_| AT_ONCE)), Reduction::NotRepeated));
}

#[test]
fn a_kind_of_fault_is_tried_only_if_it_had_an_effect() {
    let mut seeds = seeds(&[Fault::Partition, Fault::Pause]);
    let findings = run_search(&nodes(|_| AT_ONCE), &seeds, OPTIONS).findings;
    seeds.swarm.fixed.faults.push(Fault::Kill);

    let coverage = Coverage::new(&seeds.swarm.fixed, &findings);
    assert_eq!(coverage.tried, [Fault::Pause]);
    assert_eq!(coverage.ineffective, [Fault::Partition]);
    assert_eq!(coverage.idle_network, Some(IdleNetwork::NoMessages));
    assert_eq!(coverage.missed, [Fault::Kill]);
    assert_eq!(coverage.disabled.len(), Fault::EVERY.len() - 3);
}

#[test]
fn kills_are_a_default_only_for_nodes_that_use_their_data_folder() {
    use crate::workbench::driver::subject::Driver::{RealTime, Traced};

    let others = |driver, folder, stops_nodes| {
        let mut faults = default_faults(driver, folder, stops_nodes);
        faults.retain(|fault| fault.kind().group != Group::Network);
        faults
    };
    assert_eq!(others(Traced, DataFolder::Used, true), [Fault::Pause, Fault::Stall, Fault::Kill]);
    assert_eq!(others(RealTime, DataFolder::Empty, true), [Fault::Pause]);
    assert_eq!(others(Traced, DataFolder::Used, false), []);
}

#[test]
fn the_plan_of_a_cause_has_all_nodes_and_a_fault_that_began_after_its_message_was_sent() {
    let plan = json!({
        "workload": "g-set", "nodes": 3, "latency": "100ms", "latency_dist": "constant", "time_limit": "3s",
        "operations": [{"at": "1s", "worker": 0, "f": "add", "value": 175_840}],
        "faults": ["partition n0|n1,n2 at 0.2s for 0.1s", "partition n1|n0,n2 at 1.05s for 1s"],
    });
    let (world, results) =
        crate::workbench::explore::run_plan(Plan::from_json(&plan.to_string()).unwrap(), |world| {
            simulation::run(world, |_, _| {
                let mut values = Vec::new();
                Box::new(ScriptedNode::new(move |_, line: &str| {
                    let request: Value = serde_json::from_str(line).unwrap();
                    let (me, body) = (&request["dest"], &request["body"]);
                    let to = |dest: &Value, body| {
                        (AT_ONCE, json!({"src": me, "dest": dest, "body": body}).to_string())
                    };
                    values.extend(body.get("element").cloned());
                    let kind = body["type"].as_str().unwrap();
                    let mut reply = json!({"type": format!("{kind}_ok"), "in_reply_to": body["msg_id"]});
                    let mut sent = Vec::new();
                    match kind {
                        "copy" => return sent,
                        "add" => sent.extend(["n1", "n2"].map(|peer| {
                            to(&peer.into(), json!({"type": "copy", "element": body["element"]}))
                        })),
                        "read" => reply["value"] = values.clone().into(),
                        _ => {}
                    }
                    sent.push(to(&request["src"], reply));
                    sent
                }))
            });
        });

    let Settings { nodes, planned_faults, .. } =
        super::super::with_first_cause(&world, &results).unwrap().settings;
    let faults: Vec<_> = planned_faults.iter().map(|fault| fault.action.to_string()).collect();
    assert_eq!((nodes, faults), (3, vec!["partition n1|n0,n2".to_owned()]));
}
