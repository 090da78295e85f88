//! `same_order SEED` is a node with calls, retries, timers, `dedup` and a slow disk. At its end, it logs what it has sent.
//!
//! `same_order SEED cluster` runs two such nodes in a `TestCluster`.

use std::{env, io, thread};

use messenger::boundary::dedup::DedupConfig;
use messenger::workbench::Latency;
use messenger::workbench::test_cluster::TestCluster;
use messenger::{Config, Context, Duration, Handle, Handler, Policy, Request, RpcError};

const WRITE_TIME: Duration = Duration::from_millis(300);
const STEPS: usize = 12;
/// All steps have ended by then.
const END: Duration = Duration::from_secs(30);

struct Stepping {
    /// A linear congruential generator. That of the node has another seed in a process.
    random: u64,
    /// A test has no slow disk for a process, so the node sleeps where the reactor would commit.
    is_process: bool,
    has_records: bool,
}

impl Stepping {
    const fn choose<T: Copy>(&mut self, choices: [T; 4]) -> T {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        choices[(self.random >> 62) as usize]
    }

    fn persist(&mut self, cx: &mut Context<'_, Self>) {
        cx.persist("record");
        self.has_records = true;
    }

    /// Starts a timer, and returns the type of the step's call.
    fn start_step(&mut self, cx: &mut Context<'_, Self>) -> &'static str {
        if self.choose([true, true, true, false]) {
            self.persist(cx);
        }
        let delay = Duration::from_millis(self.choose([7, 33, 77, 133]));
        cx.after(delay, |_, cx| cx.message("n1", "timer").send().expect("n1 is a node"));
        self.choose(["accept", "refuse", "ignore", "store"])
    }
}

async fn take_steps(node: Handle<Stepping>) -> Result<(), RpcError> {
    for _ in 0..STEPS {
        node.sleep(Duration::from_secs(1)).await;
        let kind = node.with(Stepping::start_step).await;
        let attempts = if kind == "accept" { 1 } else { 3 };
        let outcome = node.call("n1", kind).policy(Policy::repeat(attempts, Duration::from_millis(50))).await;
        let result = if outcome.is_ok() { "succeeded" } else { "failed" };
        node.with(move |_, cx| cx.message("n1", result).send()).await?;
    }
    Ok(())
}

impl Handler for Stepping {
    fn config() -> Config {
        let chaos = "duplicate=1,peer=n1".parse().expect("these are faults");
        Config {
            dedup: Some(DedupConfig::default()),
            chaos: Some(chaos),
            trace_size: 1000,
            ..Config::default()
        }
    }

    fn on_init(&mut self, cx: &mut Context<'_, Self>) {
        if cx.id() == "n0" {
            cx.spawn(take_steps).expect("no other task runs");
        }
        cx.after(END, |_, cx| {
            let entries = cx.trace(usize::MAX);
            let sent = entries.iter().filter(|entry| entry.src == cx.id() && entry.dest.starts_with('n'));
            eprintln!("{} sent {}", cx.id(), sent.map(|entry| &*entry.kind).collect::<Vec<_>>().join(" "));
        });
    }

    fn on_request(&mut self, request: &Request<'_>, cx: &mut Context<'_, Self>) -> Result<(), RpcError> {
        // With `dedup`, the node commits an entry for each call with retries.
        if matches!(request.kind(), "refuse" | "ignore" | "store") {
            self.persist(cx);
        }
        match request.kind() {
            "echo" => return cx.reply(request, "echo_ok").field("echo", request.required("echo")?).send(),
            "refuse" => {
                cx.message("n0", "refusing").send()?;
                return Err(RpcError::temporarily_unavailable("not now"));
            }
            "store" | "accept" => {}
            _ => return Ok(()),
        }
        cx.message("n0", "handling").send()?;
        cx.reply(request, "ok").send()
    }

    fn on_turn_end(&mut self, _: &mut Context<'_, Self>) {
        if std::mem::take(&mut self.has_records) && self.is_process {
            thread::sleep(WRITE_TIME.into());
        }
    }
}

fn main() -> io::Result<()> {
    let random = env::args().nth(1).and_then(|seed| seed.parse().ok()).expect("a seed");
    let is_process = env::args().len() == 2;
    let new = || Stepping { random, is_process, has_records: false };
    if is_process {
        return messenger::run(new());
    }

    let latency = Latency::constant(Duration::from_millis(10));
    let mut cluster = TestCluster::of(["n0", "n1"]).with_network(0, latency).with_write_time(WRITE_TIME);
    cluster.start_all(new);
    cluster.pass(END + Duration::from_secs(1));
    Ok(())
}
