//! Checks the reasons of broken nodes with `tests/reasons.py`, which shares no code with the workbench.
//!
//! `REASONS_SEEDS=50` checks more seeds than the first.

use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use messenger::Instant;
use messenger::workbench::network::Latency;
use messenger::workbench::workload::list_append::ListAppend;

use super::*;
use crate::isolation::broken_nodes::write_skew;
use crate::support::{folder, interpreter, repository};

const CUT: &str = "partition n0,n1|n2 at 1s for 1s";
const KILL: &str = "kill n1 at 1s for 500ms";
const LOSS: &str = "loss 0.3 at 0s for 2s";
const DUPLICATE: &str = "duplicate 0.3 at 0s for 2s";

/// The reports of one workload.
struct Reports {
    workload: &'static dyn Workload,
    folder: PathBuf,
    written: Vec<PathBuf>,
    reasons: usize,
}

impl Reports {
    fn new(workload: &'static dyn Workload) -> Self {
        Self::named(workload.name(), workload)
    }

    fn named(name: &str, workload: &'static dyn Workload) -> Self {
        Self { workload, folder: folder(name), written: Vec::new(), reasons: 0 }
    }

    /// Tests a node with each of these faults, or with none for `""`. Every other test has a latency.
    fn add<H: Handler>(mut self, faults: &[&str], node: impl Fn(usize) -> H) -> Self {
        let seeds = env::var("REASONS_SEEDS").map_or(1, |seeds| seeds.parse().unwrap());
        for seed in 0..seeds {
            for (index, fault) in (0..).zip(faults) {
                let settings = Settings {
                    rate: Some(30.0),
                    time_limit: Duration::from_secs(3),
                    latency: Latency::constant(Duration::from_millis((seed + index) % 2 * 30)),
                    planned_faults: (!fault.is_empty()).then(|| fault.parse().unwrap()).into_iter().collect(),
                    seed,
                    ..settings(&[])
                };
                self.write(&world_with(self.workload, settings, &node));
            }
        }
        self
    }

    /// Writes the files that the script reads.
    fn write(&mut self, world: &World) {
        let results = Results::of(world);
        self.reasons += results.why.len();

        let mut journal = Vec::new();
        world.journal().entries().iter().for_each(|entry| entry.write(&mut journal));
        let faults = world.faults().iter().map(|window| {
            json!({
                "fault": window.fault.name(),
                "target": window.target,
                "from_us": window.from.as_micros(),
                "to_us": window.to.map(Instant::as_micros),
            })
        });
        let results = json!({
            "verdict": format!("{:?}", results.verdict).to_lowercase(),
            "explanations": results.explain(),
            "faults": faults.collect::<Vec<_>>(),
        });

        let folder = self.folder.join(self.written.len().to_string());
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("journal.jsonl"), journal).unwrap();
        fs::write(folder.join("results.json"), results.to_string()).unwrap();
        self.written.push(folder);
    }

    /// The exit status and the output of the script. `None` if Python is missing.
    fn check(&self) -> Option<(bool, String)> {
        let script = repository().join("tests/reasons.py");
        let output = Command::new(interpreter()?).arg(script).args(&self.written).output().unwrap();
        Some((output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap()))
    }

    #[track_caller]
    fn assert_true(&self) {
        assert!(self.reasons > 0, "{} has no reasons", self.workload.name());
        let Some((is_true, output)) = self.check() else { return };
        assert!(is_true && output.contains(&format!(" {} reasons are true", self.reasons)), "{output}");
    }
}

fn without_n2<S: Default>(place: usize) -> Copies<S> {
    Copies { sends_to: |peer| peer != "n2", ..Copies::new(place) }
}

fn encoded<S: Default>(place: usize) -> Copies<S> {
    Copies { is_encoded: true, ..Copies::new(place) }
}

fn isolated<S: Default>(place: usize) -> Copies<S> {
    Copies { sends_to: |_| false, ..Copies::new(place) }
}

/// Sends each message three times.
#[derive(Default)]
struct Repeating(Vec<i64>);

impl Handler for Repeating {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        if request.kind() == "read" {
            return cx.reply(request, "read_ok").field("value", &self.0).send();
        }
        let element = request.integer("element")?;
        self.0.push(element);
        if request.kind() == "copy" {
            return Ok(());
        }
        for peer in (0..3).flat_map(|_| cx.peers()).collect::<Vec<_>>() {
            cx.message(&peer, "copy").field("element", element).send()?;
        }
        cx.reply(request, "add_ok").send()
    }
}

/// Keeps a set in lin-kv, and changes it without a `cas`.
struct OverwritingSet;

impl Handler for OverwritingSet {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let element = request.integer("element").ok();
        cx.wait(request, async move |node| {
            let kv = Kv::<Lin, Self>::new(&node);
            let mut set: Vec<i64> = kv.read_or("set", Vec::new()).await?;
            let Some(element) = element else { return Ok(Answer::new("read_ok").field("value", set)) };
            set.push(element);
            kv.write("set", set).await?;
            Ok(Answer::new("add_ok"))
        })
    }
}

/// Keeps registers in lin-kv, and does a `cas` as a read and a write.
struct SplitCas;

impl Handler for SplitCas {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let key = request.integer("key")?;
        let [value, from, to] = ["value", "from", "to"].map(|name| request.integer(name).ok());
        cx.wait(request, async move |node| {
            let kv = Kv::<Lin, Self>::new(&node);
            if let Some(value) = value {
                kv.write(key, value).await?;
                return Ok(Answer::new("write_ok"));
            }
            let stored: i64 = kv.read(key).await?;
            let Some(to) = to else { return Ok(Answer::new("read_ok").field("value", stored)) };
            if from != Some(stored) {
                return Err(RpcError::precondition_failed("the value is another"));
            }
            kv.write(key, to).await?;
            Ok(Answer::new("cas_ok"))
        })
    }
}

/// Responds to its first requests only.
struct Tiring(usize);

impl Handler for Tiring {
    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        let Some(left) = self.0.checked_sub(1) else { return Ok(()) };
        self.0 = left;
        cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send()
    }
}

#[test]
fn reasons_of_sets_are_true() {
    for name in ["broadcast", "g-set"] {
        Reports::new(workload::by_name(name).unwrap())
            .add(&[CUT, KILL, LOSS], |_| SendOnce::ALL)
            .add(&[""], |_| SendOnce { sends_to: |peer| peer == "n1", ..SendOnce::ALL })
            .add(&[""], |_| SendOnce { drops: |value| value % 10 == 7, ..SendOnce::ALL })
            .add(&[CUT], |_| SendOnce { sends_count: true, ..SendOnce::ALL })
            .assert_true();
    }
}

#[test]
fn reasons_of_repeated_and_stored_elements_are_true() {
    Reports::named("elements", workload::by_name("g-set").unwrap())
        .add(&[CUT], |_| Repeating::default())
        .add(&["", ""], |_| OverwritingSet)
        .assert_true();
}

#[test]
fn reasons_of_counters_are_true() {
    for workload in [&GCounter as &dyn Workload, &PnCounter] {
        Reports::new(workload)
            .add(&["", "partition n0,n1|n2 at 2s"], without_n2::<i64>)
            .add(&[DUPLICATE, CUT], Copies::<i64>::new)
            .add(&[KILL], isolated::<i64>)
            .add(&["", ""], |_| StaleSum)
            .assert_true();
    }
}

#[test]
fn reasons_of_registers_are_true() {
    for workload in [&LinKv as &dyn Workload, &RwRegister] {
        Reports::new(workload)
            .add(&[CUT, KILL, LOSS, DUPLICATE], Copies::<Registers>::new)
            .add(&[""], without_n2::<Registers>)
            .add(&[CUT], encoded::<Registers>)
            .assert_true();
    }
}

#[test]
fn reasons_of_lists_are_true() {
    let mut reports = Reports::new(&ListAppend);
    reports.write(&write_skew());
    reports
        .add(&[CUT, LOSS], Copies::<Lists>::new)
        .add(&["partition n0,n1|n2 at 1s", "", KILL], |place| Copies::<Lists> {
            is_read_only: place > 0,
            ..Copies::new(place)
        })
        .assert_true();
}

#[test]
fn reasons_of_logs_are_true() {
    Reports::new(&Kafka)
        .add(&[CUT, KILL, LOSS, DUPLICATE], Copies::<Logs>::new)
        .add(&[""], without_n2::<Logs>)
        .add(&[CUT], encoded::<Logs>)
        .add(&["", ""], |_| Forwarding { skipped: 1, ..Forwarding::default() })
        .add(&[DUPLICATE], |_| Forwarding::default())
        .add(&[""], |_| Forwarding { copies: 1, ..Forwarding::default() })
        .assert_true();
}

#[test]
fn reasons_of_ids_are_true() {
    Reports::new(&UniqueIds)
        .add(&[""], Copies::<u64>::new)
        .add(&[KILL], |place| Copies::<u64>::new(100 * place))
        .assert_true();
}

#[test]
fn reasons_of_unresponsive_nodes_are_true() {
    Reports::new(&Echo)
        .add(&[CUT, LOSS], |place| Blocking { place, waits: false })
        .add(&[""], |_| Tiring(5))
        .assert_true();
}

#[test]
fn reasons_of_stale_reads_of_a_service_are_true() {
    let mut reports = Reports::named("planted", &LinKv);
    let mut world = World::new(&LinKv, settings(&[])).unwrap();
    assert!(own::simulate_planted(&mut world));
    reports.write(&world);
    reports.add(&["", "", "", ""], |_| SplitCas).assert_true();
}

#[test]
fn a_changed_reason_is_false() {
    let offsets = Reports::named("changed-offsets", &Kafka).add(&[CUT], Copies::<Logs>::new);
    let missed =
        Reports::named("changed-missed", &ListAppend).add(&["partition n0,n1|n2 at 1s"], |place| Copies::<
            Lists,
        > {
            is_read_only: place > 0,
            ..Copies::new(place)
        });
    for (reports, right, wrong) in [
        (&offsets, "assigned offset 5", "assigned offset 7"),
        (&offsets, "assigned it at 1.", "assigned it at 0."),
        (&offsets, "of c", "of c9"),
        (&missed, "why: txn of n", "why: txn of n1"),
        (&missed, "acknowledged at 1.", "acknowledged at 0."),
    ] {
        let file = reports.written[0].join("results.json");
        let results = fs::read_to_string(&file).unwrap();
        assert!(results.contains(right), "{results}");
        fs::write(&file, results.replace(right, wrong)).unwrap();
        let Some((is_true, output)) = reports.check() else { return };
        assert!(!is_true && output.starts_with("false: "), "{wrong}: {output}");
        fs::write(&file, results).unwrap();
    }
}
